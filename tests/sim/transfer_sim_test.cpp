// Tests how fast joiners download the run's data.

#include <boost/test/unit_test.hpp>

#include "tests/sim/sim_checks.hpp"

namespace hogwild::sim {

BOOST_AUTO_TEST_SUITE(transfers)

// Latencies are random, so the chunks overtake each other. The donor has the daemon's rate limit.
// Each simulated request pays for a handshake, so it takes 40 to 80 ms.
BOOST_AUTO_TEST_CASE(thirty_megabytes_take_less_than_a_second_at_a_round_trip_of_30_ms) {
  StartedCluster cluster(
      {.delay = 10ms, .epochs = 1000, .data_bytes = 30'000'000, .donor_bytes_per_second = 62.5e6});
  const std::size_t joiner = cluster.start({0}, /*has_data=*/false);
  require_within(cluster, 5s, [&] { return cluster.run(joiner).spec() != nullptr; });
  require_within(cluster, 1s, [&] { return cluster.node(joiner).data.description().has_train; });
  check_invariants(cluster);
}

// A chunk takes 3.5 s, so a full window would exceed the timeout of a request.
BOOST_AUTO_TEST_CASE(no_chunk_is_sent_twice_over_a_slow_link) {
  StartedCluster cluster({.epochs = 1000,
                          .updates_per_second = 1'000,
                          .data_bytes = 6 * sgd::kMaxChunkBytes,
                          .limits = {.link_bytes_per_second = 600e3}});
  std::size_t chunks = 0;
  cluster.intercept = [&](std::size_t, Bytes& bytes) { chunks += bytes.size() > 100'000 ? 1 : 0; };
  const std::size_t joiner = cluster.start({0}, /*has_data=*/false);
  require_within(cluster, 25s, [&] { return cluster.node(joiner).data.description().has_train; });
  BOOST_TEST(chunks == 6U);
  check_invariants(cluster);
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace hogwild::sim
