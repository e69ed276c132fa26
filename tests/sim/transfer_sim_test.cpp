// Tests how fast joiners download the run's data.

#include <boost/test/unit_test.hpp>

#include "tests/sim/sim_checks.hpp"

namespace hogwild::sim {

BOOST_AUTO_TEST_SUITE(transfers)

// The donor has the daemon's rate limit.
BOOST_AUTO_TEST_CASE(thirty_megabytes_take_less_than_a_second_at_a_round_trip_of_30_ms) {
  StartedCluster cluster(
      {.delay = 10ms, .epochs = 1000, .data_bytes = 30'000'000, .donor_bytes_per_second = 62.5e6});
  const std::size_t joiner = cluster.start({0}, /*has_data=*/false);
  require_within(cluster, 5s, [&] { return cluster.run(joiner).spec() != nullptr; });
  require_within(cluster, 1s, [&] { return cluster.node(joiner).data.description().has_train; });
  check_invariants(cluster);
}

// The download takes longer than any timeout, but it makes progress.
BOOST_AUTO_TEST_CASE(no_chunk_is_sent_twice_over_a_slow_link) {
  StartedCluster cluster({.epochs = 1000,
                          .updates_per_second = 1'000,
                          .data_bytes = 24 * sgd::kMaxChunkBytes,
                          .limits = {.link_bytes_per_second = 150e3}});
  std::size_t chunks = 0;
  cluster.intercept = [&](std::size_t, Bytes& bytes) { chunks += bytes.size() > 100'000 ? 1 : 0; };
  const std::size_t joiner = cluster.start({0}, /*has_data=*/false);
  require_within(cluster, 100s, [&] { return cluster.node(joiner).data.description().has_train; });
  BOOST_TEST(chunks == 24U);
  check_invariants(cluster);
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace hogwild::sim
