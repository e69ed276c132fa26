// Tests the simulator's own model of cores, links and buffers, which the overload tests rely on.
#include <array>
#include <boost/test/unit_test.hpp>

#include "tests/sim/sim_checks.hpp"

namespace hogwild::sim {

BOOST_AUTO_TEST_SUITE(resources)

BOOST_AUTO_TEST_CASE(busy_threads_share_the_cores_equally_and_follow_a_change_of_the_limit) {
  EventQueue clock;
  Limits limits{.cores = 2};
  Scheduler scheduler(clock, limits);
  std::array<int, 5> steps{};
  for (int& count : steps) {
    scheduler.wake(scheduler.spawn([&count]() -> std::optional<Duration> {
      ++count;
      return 1ms;
    }));
  }
  const auto check_steps_in_a_second = [&](int expected) {
    steps = {};
    const Instant end = clock.now() + 1s;
    while (clock.run_next(end)) continue;
    for (const int count : steps) BOOST_TEST(std::abs(count - expected) <= 6);
  };
  check_steps_in_a_second(400);
  limits.cores.reset();
  check_steps_in_a_second(1000);
  limits.cores = 1;
  check_steps_in_a_second(200);
}

BOOST_AUTO_TEST_CASE(a_link_delays_datagrams_by_its_backlog_and_drops_them_when_its_queue_is_full) {
  constexpr std::size_t kBytes = 1'000 - Link::kHeaderBytes;
  const Limits limits{.link_bytes_per_second = 1e6, .link_queue_bytes = 2'500};
  const Instant start{1s};
  Link link;
  BOOST_TEST((link.send_datagram(kBytes, start, limits) == start + 1ms));
  BOOST_TEST((link.send_datagram(kBytes, start, limits) == start + 2ms));
  BOOST_TEST(!link.send_datagram(kBytes, start, limits).has_value());
  BOOST_TEST((link.send_tcp_message(kBytes, start, limits) == start + 3ms));
  BOOST_TEST((link.send_datagram(kBytes, start + 10ms, limits) == start + 11ms));
}

BOOST_AUTO_TEST_CASE(a_run_with_all_limits_and_real_learning_depends_only_on_its_seed) {
  const auto run_and_hash = [](std::uint64_t seed) {
    StartedCluster cluster({.seed = seed,
                            .rows = 5'000,
                            .features = 2'000,
                            .updates_per_second = 1e5,
                            .expect = 6,
                            .is_learning = true,
                            .limits = {.cpu = CpuCosts::typical(),
                                       .cores = 1,
                                       .link_bytes_per_second = 1e6,
                                       .link_queue_bytes = 4'000,
                                       .data_buffer_datagrams = 1}});
    require_consistent_result(cluster, 60s);
    BOOST_TEST(cluster.drops().link > 0U);
    BOOST_TEST(cluster.drops().data_buffer > 0U);
    BOOST_TEST(cluster.drops().gossip_buffer == 0U);
    return cluster.trace_hash();
  };
  const std::uint64_t first = run_and_hash(1);
  BOOST_TEST(run_and_hash(1) == first);
  BOOST_TEST(run_and_hash(2) != first);
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace hogwild::sim
