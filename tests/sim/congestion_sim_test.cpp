// Tests the speed of runs whose updates are bursts of many datagrams, on networks that lose some.
// --log_level=message prints the simulated time of each run.
#include <boost/test/unit_test.hpp>

#include "tests/sim/sim_checks.hpp"
#include "tests/support/labels.hpp"

namespace hogwild::sim {

BOOST_AUTO_TEST_SUITE(bursts)

namespace {

/// Returns a short job in which each update changes most weights, and takes about 20 datagrams.
SimOptions make_bursty_job() {
  return {.rows = 6'000,
          .features = 30'000,
          .updates_per_second = 2'000,
          .expect = 16,
          .is_split = true,
          .loss_interval = 1h,
          .gradients_per_row = 470,
          .limits = {.cpu = CpuCosts::typical()}};
}

/// Calls `disturb` once all nodes train. Returns the seconds from then until the end of the run.
double measure_run_s(SimCluster& cluster, FunctionRef<void(SimCluster&)> disturb) {
  require_within(cluster, 30s, [&] { return cluster.all_training(); });
  const Instant start = cluster.now();
  disturb(cluster);
  require_consistent_result(cluster, 120s);

  const double seconds = sgd::seconds_between(start, cluster.now());
  BOOST_TEST_MESSAGE((cluster.options().is_sync ? "sync: " : "async: ") << seconds << " s");
  return seconds;
}

/// Checks in both modes that a run with `disturb` takes at most 1.5 times as long, plus a second.
/// The time depends on which datagrams are lost, and varies by half, so the median seed counts.
/// No seed may take over three times as long, plus a second, which would be a stall.
void check_costs_little(FunctionRef<void(SimCluster&)> disturb) {
  in_both_modes(make_bursty_job(), [&](SimCluster& undisturbed) {
    SimOptions options = undisturbed.options();
    const double undisturbed_s = measure_run_s(undisturbed, [](SimCluster&) {});

    std::vector<double> times;
    for (options.seed = 1; options.seed <= 11; ++options.seed) {
      StartedCluster cluster(options);
      times.push_back(measure_run_s(cluster, disturb));
    }
    std::ranges::sort(times);
    BOOST_TEST(times[times.size() / 2] <= 1.5 * undisturbed_s + 1);
    BOOST_TEST(times.back() <= 3 * undisturbed_s + 1);
  });
}

/// Loses the `fraction` of all datagrams for 300 ms.
void lose_briefly(SimCluster& cluster, double fraction) {
  cluster.options().drop = fraction;
  cluster.run_for(300ms);
  cluster.options().drop = 0;
}

}  // namespace

BOOST_AUTO_TEST_CASE(receive_buffers_that_hold_only_two_updates_cost_little, *expensive()) {
  check_costs_little(
      [](SimCluster& cluster) { cluster.options().limits.data_buffer_datagrams = 45; });
}

BOOST_AUTO_TEST_CASE(a_brief_loss_at_the_start_costs_little, *expensive()) {
  check_costs_little([](SimCluster& cluster) { lose_briefly(cluster, 1.0 / 3); });
}

BOOST_AUTO_TEST_CASE(a_brief_outage_in_the_middle_costs_little, *expensive()) {
  check_costs_little([](SimCluster& cluster) {
    require_within(cluster, 10s, [&] { return cluster.applied_updates(0) > 4'000; });
    lose_briefly(cluster, 0.9);
  });
}

// Each burst overflows the link's queue. These runs take 10 to 16 s, and 21 to 39 s if a backoff
// starts from the traffic in the pause after a burst.
BOOST_AUTO_TEST_CASE(slow_links_cause_neither_long_pauses_nor_suspicions, *expensive()) {
  for (const double bits_per_second : {10e6, 20e6}) {
    SimOptions options = make_bursty_job();
    options.limits.link_bytes_per_second = bits_per_second / 8;
    in_both_modes(options, [&](SimCluster& cluster) {
      const double seconds = measure_run_s(cluster, [](SimCluster&) {});
      BOOST_TEST(seconds < 20);
      BOOST_TEST(cluster.false_suspicions() == 0U);
    });
  }
}

// The daemon logs network_saturated once a node has waited for the network for about 0.7 seconds.
BOOST_AUTO_TEST_CASE(waiting_for_peers_that_are_cut_off_does_not_count_as_waiting_for_the_network) {
  for (const std::uint32_t nodes : {2U, 3U, 4U, 12U}) {
    StartedCluster cluster({.epochs = 1e4, .expect = nodes});
    cluster.run_for(3s);
    cluster.partition((1U << nodes / 2) - 1);

    std::vector<milliseconds> waited(nodes);
    for (int step = 0; step < 600; ++step) {
      cluster.run_for(10ms);
      for (std::size_t node = 0; node < nodes; ++node) {
        if (cluster.run(node).joined()->mode().is_waiting_for_network()) waited[node] += 10ms;
      }
    }
    BOOST_TEST(std::ranges::max(waited).count() < 500, nodes << " nodes");
  }
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace hogwild::sim
