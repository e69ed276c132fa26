// Tests clusters with too little CPU time, bandwidth or buffer space. Overload may slow a run, but
// must never break it: all nodes reach the update limit with one model that is as good as a single
// node's.
//
// HOGWILD_SIM_SEEDS=N runs N seeds. HOGWILD_SIM_SEED=S runs only the seed S, to replay a failure.
// With 100 seeds or more, the largest clusters have 100 nodes. --log_level=message prints the
// statistics of each run.
#include <algorithm>
#include <boost/test/unit_test.hpp>
#include <functional>
#include <iomanip>
#include <random>
#include <sstream>

#include "tests/sim/sim_checks.hpp"
#include "tests/support/labels.hpp"
#include "tests/support/seeds.hpp"

namespace hogwild::sim {

BOOST_AUTO_TEST_SUITE(overload)

namespace {

/// The factors by which a cluster's last state may be worse than a single node's model.
constexpr double kMaxObjectiveRatio = 1.10;
constexpr double kMaxTestLossRatio = 1.10;
constexpr milliseconds kMaxRunTime = 120s;

/// Returns the options of a run that learns at full speed, with the daemon's costs and buffers.
SimOptions full_speed(std::uint32_t nodes) {
  return {.delay = 50us,
          .rows = 40'000,
          .features = 16'384,
          .epochs = 5,
          .updates_per_second = 2e6,
          .expect = nodes,
          .loss_interval = 1s,
          .is_learning = true,
          .limits = {.cpu = CpuCosts::typical(),
                     .gossip_buffer_datagrams = 360,
                     .data_buffer_datagrams = 2'900}};
}

SimOptions on_two_cores(std::uint32_t nodes) {
  SimOptions options = full_speed(nodes);
  options.limits.cores = 2;
  return options;
}

std::uint64_t target_updates(const SimOptions& options) {
  return static_cast<std::uint64_t>(options.epochs * static_cast<double>(options.rows));
}

/// Returns the quality of the model that one node learns alone.
const sgd::EvaluationReport& single_node_result() {
  static const sgd::EvaluationReport result = [] {
    StartedCluster cluster(full_speed(1));
    require_consistent_result(cluster, 10s);
    return cluster.evaluate(0);
  }();
  return result;
}

/// Runs the cluster to its end, and checks everything that overload must not change.
void check_run(SimCluster& cluster) {
  const SimOptions& options = cluster.options();
  const std::uint64_t target = target_updates(options);
  const Instant start = cluster.now();
  const bool has_ended = cluster.run_until([&] { return cluster.all_done(); }, kMaxRunTime);
  const std::size_t first = cluster.up_nodes().front();
  BOOST_TEST_REQUIRE(cluster.run(first).spec() != nullptr, "no run began" << cluster.describe());

  const std::uint64_t updates = cluster.applied_updates(first);
  const sgd::EvaluationReport result = cluster.evaluate(first);
  const sgd::EvaluationReport& baseline = single_node_result();
  const SimCluster::Drops& drops = cluster.drops();
  std::ostringstream summary;
  summary << std::setprecision(3) << (options.is_sync ? "sync " : "async ") << cluster.size()
          << ": " << std::chrono::duration<double>(cluster.now() - start).count() << " s, "
          << cluster.run(first).spec()->to_epochs(updates) << " epochs, objective "
          << result.objective << " (alone " << baseline.objective << "), test loss "
          << result.test_loss << " (" << baseline.test_loss << "), accuracy "
          << result.test_accuracy << " (" << baseline.test_accuracy << "), drops " << drops.link
          << " link, " << drops.gossip_buffer << " gossip, " << drops.data_buffer << " data";
  BOOST_TEST_MESSAGE(summary.str());

  const std::uint64_t block_per_node =
      cluster.size() * sgd::BlockSampler::rows_per_block(options.rows);
  BOOST_TEST(updates >= target);
  BOOST_TEST(updates <= target + std::max(target / 20, block_per_node));
  BOOST_TEST(result.objective <= kMaxObjectiveRatio * baseline.objective);
  BOOST_TEST(result.test_loss <= kMaxTestLossRatio * baseline.test_loss);
  BOOST_TEST(cluster.false_deaths() == 0U);

  std::size_t idle_nodes = 0;
  std::size_t lost_live_nodes = 0;
  for (const std::size_t node : cluster.up_nodes()) {
    const auto misses_node = [&](std::size_t other) { return lists_as_lost(cluster, other, node); };
    idle_nodes += cluster.trained_updates(node) == 0;
    lost_live_nodes += cluster.find(misses_node).has_value();
  }
  BOOST_TEST(idle_nodes == 0U);
  BOOST_TEST(lost_live_nodes == 0U);
  // Only a crash may lose work, so each node's updates are part of the result.
  bool has_crash = false;
  for (std::size_t node = 0; node < cluster.size(); ++node) {
    has_crash |= !cluster.is_up(node) && cluster.node(node).leave_cause == LeaveCause::kNone;
  }
  if (!has_crash) BOOST_TEST(updates == cluster.total_trained_updates());

  BOOST_TEST(has_ended, "the run did not end" << cluster.describe());
  if (has_ended) {
    require_consistent_result(cluster, 0s);
  } else {
    check_invariants(cluster);
  }
}

/// Calls `test` with `options` for every 50th seed, because the runs are slow.
void with_some_seeds(SimOptions options, FunctionRef<void(const SimOptions&)> test) {
  const auto seeds = seeds_to_run(1);
  for (std::size_t i = 0; i < seeds.size(); i += 50) {
    options.seed = seeds[i];
    BOOST_TEST_CONTEXT("HOGWILD_SIM_SEED=" << options.seed << ", " << options.expect << " nodes") {
      test(options);
    }
  }
}

/// Runs `test` in both modes, for every 50th seed.
void for_some_seeds(SimOptions options, const std::function<void(SimCluster&)>& test = check_run) {
  with_some_seeds(options, [&](const SimOptions& seeded) { in_both_modes(seeded, test); });
}

/// Returns the size of the largest clusters: 24 in quick runs, as under the sanitizers, 48 by
/// default, and 100 with 100 seeds or more.
std::uint32_t max_nodes() {
  if (!is_thorough()) return 24;
  return seeds_to_run(1).size() >= 100 ? 100 : 48;
}

/// Crashes every second node, including the coordinator, once a third of the updates are done.
void kill_half(SimCluster& cluster) {
  const std::uint64_t third = target_updates(cluster.options()) / 3;
  require_within(cluster, kMaxRunTime, [&] { return cluster.applied_updates(0) >= third; });
  const std::size_t coordinator =
      cluster.round_coordinator().value_or(cluster.coordinator().value_or(0));
  for (std::size_t node = coordinator % 2; node < cluster.size(); node += 2) cluster.crash(node);
}

/// Returns the options of an endless synchronous run, whose CPU time goes into its datagrams.
SimOptions endless_rounds(std::uint32_t nodes) {
  SimOptions options = full_speed(nodes);
  options.features = 20;
  options.epochs = 10'000;
  options.updates_per_second = 400;
  options.is_sync = true;
  options.is_learning = false;
  options.limits.cpu.receive = options.limits.cpu.send = 45us;
  return options;
}

/// Slows down the network thread of the coordinator, once the rounds run. Returns its index.
std::size_t slow_down_coordinator(SimCluster& cluster, int factor) {
  require_within(cluster, 10s, [&] { return cluster.all_training(); });
  cluster.run_for(1s);
  const std::size_t coordinator = cluster.round_coordinator().value();
  cluster.node(coordinator).network_slowdown = factor;
  return coordinator;
}

/// Runs for `time`, and returns the number of committed updates as a fraction of what the workers
/// would achieve if they never waited.
double measure_efficiency(SimCluster& cluster, std::chrono::seconds time) {
  const std::size_t observer = cluster.size() - 1;
  const std::uint64_t before = cluster.applied_updates(observer);
  cluster.run_for(time);
  return static_cast<double>(cluster.applied_updates(observer) - before) /
         static_cast<double>(time.count()) / static_cast<double>(cluster.size()) /
         cluster.options().updates_per_second;
}

}  // namespace

BOOST_AUTO_TEST_CASE(a_single_node_learns_the_data) {
  BOOST_TEST(single_node_result().test_accuracy > 0.85);
  for_some_seeds(full_speed(1));
}

BOOST_AUTO_TEST_CASE(a_few_nodes_share_two_cores) {
  for (const std::uint32_t nodes : {2U, 8U}) for_some_seeds(on_two_cores(nodes));
}

BOOST_AUTO_TEST_CASE(many_nodes_share_two_cores, *expensive()) {
  for_some_seeds(on_two_cores(max_nodes()));
}

BOOST_AUTO_TEST_CASE(many_nodes_without_test_data_share_one_core, *expensive()) {
  SimOptions options = full_speed(std::min(48U, max_nodes()));
  options.limits.cpu.receive = options.limits.cpu.send = 7us;
  options.limits.cores = 1;
  options.nodes_with_test_data = 0;
  for_some_seeds(options);
}

BOOST_AUTO_TEST_CASE(links_are_slow, *expensive()) {
  SimOptions options = full_speed(12);
  options.limits.link_bytes_per_second = 250e3;
  options.limits.link_queue_bytes = 32'000;
  for_some_seeds(options, [](SimCluster& cluster) {
    check_run(cluster);
    BOOST_TEST(cluster.drops().link > 0U);
  });
}

// Long queues delay the deltas without dropping any, so only the send window limits the workers.
BOOST_AUTO_TEST_CASE(links_are_slow_but_drop_nothing) {
  SimOptions options = full_speed(10);
  options.limits.link_bytes_per_second = 1e6;
  options.limits.link_queue_bytes = 1'000'000;
  for_some_seeds(options, [](SimCluster& cluster) {
    check_run(cluster);
    BOOST_TEST(cluster.drops().link == 0U);
  });
}

BOOST_AUTO_TEST_CASE(receive_buffers_are_small, *expensive()) {
  SimOptions options = on_two_cores(16);
  options.limits.gossip_buffer_datagrams = 16;
  options.limits.data_buffer_datagrams = 16;
  for_some_seeds(options, [](SimCluster& cluster) {
    check_run(cluster);
    BOOST_TEST(cluster.drops().data_buffer > 0U);
  });
}

BOOST_AUTO_TEST_CASE(latency_is_high) {
  SimOptions options = full_speed(8);
  options.delay = 100ms;
  for_some_seeds(options);
}

BOOST_AUTO_TEST_CASE(latency_slows_asynchronous_runs_no_more_than_rounds) {
  const auto train = [](SimOptions options, bool is_sync) {
    options.is_sync = is_sync;
    StartedCluster cluster(options);
    require_within(cluster, 10s, [&] { return cluster.all_training(); });
    const Instant start = cluster.now();
    require_within(cluster, kMaxRunTime,
                   [&] { return cluster.applied_updates(0) >= target_updates(options); });
    const double seconds = sgd::seconds_between(start, cluster.now());
    require_consistent_result(cluster, 30s);
    return std::pair(seconds, cluster.evaluate(0).objective);
  };
  for (const SimTask task : {SimTask::kText, SimTask::kNoisyRegression}) {
    SimOptions options = full_speed(4);
    options.delay = 35ms;
    options.task = task;
    options.is_regression = task != SimTask::kText;
    with_some_seeds(options, [&](const SimOptions& seeded) {
      const auto [async_s, async_objective] = train(seeded, /*is_sync=*/false);
      const auto [sync_s, sync_objective] = train(seeded, /*is_sync=*/true);
      BOOST_TEST(async_s <= 1.1 * sync_s);
      BOOST_TEST(async_objective <= 1.01 * sync_objective);
    });
  }
}

BOOST_AUTO_TEST_CASE(deltas_become_rarer_as_a_run_ages_down_to_one_per_second) {
  // With so few features, each broadcast is one delta.
  StartedCluster cluster({.rows = 200'000,
                          .features = 20,
                          .epochs = 100,
                          .updates_per_second = 4'000,
                          .expect = 2,
                          .loss_interval = 1h});
  const auto count_deltas = [&](milliseconds time) {
    const std::uint64_t before = find_replica(cluster.run(1))->last_seq();
    cluster.run_for(time);
    return static_cast<double>(find_replica(cluster.run(1))->last_seq() - before);
  };
  cluster.run_for(20s);
  BOOST_TEST(std::abs(count_deltas(2s) - 10) <= 1);
  cluster.run_for(120s);
  BOOST_TEST(std::abs(count_deltas(10s) - 10) <= 1);
  cluster.request_stop(0);
  require_consistent_result(cluster, 10s);
  BOOST_TEST(cluster.applied_updates(0) == cluster.total_trained_updates());
}

// This coordinator can keep up with the rounds, but not with reports that repeat at a fixed rate.
BOOST_AUTO_TEST_CASE(rounds_stay_steady_under_a_slow_coordinator) {
  with_some_seeds(endless_rounds(30), [](const SimOptions& options) {
    StartedCluster cluster(options);
    slow_down_coordinator(cluster, 30);
    cluster.run_for(5s);
    for (int i = 0; i < 3; ++i) BOOST_TEST(measure_efficiency(cluster, 5s) > 0.4);
    cluster.request_stop(1);
    require_consistent_result(cluster, 60s);
  });
}

BOOST_AUTO_TEST_CASE(a_coordinator_that_cannot_keep_up_hands_over) {
  with_some_seeds(endless_rounds(30), [](const SimOptions& options) {
    for (const int factor : {38, 45}) {  // The others suspect it, and their probes add to its load.
      StartedCluster cluster(options);
      const std::size_t slow = slow_down_coordinator(cluster, factor);
      require_within(cluster, 10s,
                     [&] { return cluster.round_coordinator().value_or(slow) != slow; });
      BOOST_TEST(measure_efficiency(cluster, 5s) > 0.6);
      cluster.node(slow).network_slowdown = 1;
      cluster.request_stop(1);
      require_consistent_result(cluster, 60s);
    }
  });
}

BOOST_AUTO_TEST_CASE(equally_slow_members_keep_their_coordinator) {
  SimOptions delayed = endless_rounds(8);
  delayed.delay = 250ms;  // Its jitter gives all members a queueing delay of about 200 ms.
  with_some_seeds(delayed, [](const SimOptions& options) {
    StartedCluster cluster(options);
    require_within(cluster, kMaxRunTime, [&] { return cluster.applied_updates(0) > 0; });
    const std::uint64_t term = find_rounds(cluster.run(0))->last_commit().term;
    require_within(cluster, 30s,
                   [&] { return cluster.run(0).local().timeouts().queueing_delay() > 100ms; });
    cluster.run_for(30s);
    BOOST_TEST(find_rounds(cluster.run(0))->last_commit().term == term);
  });
}

BOOST_AUTO_TEST_CASE(a_fifth_of_the_datagrams_is_lost, *expensive()) {
  SimOptions options = on_two_cores(16);
  options.drop = 0.2;
  options.reorder = 0.1;
  for_some_seeds(options);
}

BOOST_AUTO_TEST_CASE(half_of_the_nodes_are_killed) {
  for_some_seeds(on_two_cores(max_nodes() / 2), [](SimCluster& cluster) {
    kill_half(cluster);
    check_run(cluster);
  });
}

BOOST_AUTO_TEST_CASE(a_cluster_slows_down_under_overload_and_recovers_afterwards, *expensive()) {
  const SimOptions options{.epochs = 100'000, .expect = 8};
  in_both_modes(options, [](SimCluster& cluster) {
    const auto deltas_in_a_second = [&] {
      const std::uint64_t before = find_replica(cluster.run(1))->last_seq();
      cluster.run_for(1s);
      return find_replica(cluster.run(1))->last_seq() - before;
    };
    cluster.run_for(2s);
    const std::uint64_t healthy = deltas_in_a_second();

    cluster.options().limits = {.cpu = {.receive = 500us, .send = 500us}, .cores = 1};
    cluster.run_for(10s);
    BOOST_TEST(deltas_in_a_second() < healthy / 3);
    BOOST_CHECK(cluster.run(1).local().timeouts().broadcast_interval(5ms) > 5ms);

    cluster.options().limits = {};
    cluster.run_for(10s);
    BOOST_TEST(deltas_in_a_second() > healthy * 3 / 4);
    BOOST_CHECK(cluster.run(1).local().timeouts().broadcast_interval(5ms) == 5ms);
    BOOST_TEST(cluster.false_deaths() == 0U);
    cluster.request_stop(0);
    require_consistent_result(cluster, 10s);
  });
}

BOOST_AUTO_TEST_CASE(the_control_traffic_of_a_node_does_not_grow_with_the_cluster, *expensive()) {
  const auto bytes_per_second = [](std::uint32_t nodes) {
    StartedCluster cluster({.epochs = 100'000, .expect = nodes});
    require_within(cluster, 10s, [&] { return cluster.applied_updates(1) > 50'000; });
    // Halt the workers, so that only control traffic remains.
    for (const std::size_t node : cluster.up_nodes()) cluster.node(node).speed = 0;
    cluster.run_for(2s);
    const std::uint64_t before = cluster.core(1).traffic().sent_bytes_total;
    cluster.run_for(4s);
    return (cluster.core(1).traffic().sent_bytes_total - before) / 4;
  };
  BOOST_TEST(bytes_per_second(is_thorough() ? 100 : 40) < bytes_per_second(20) * 5 / 4);
}

// Seed 474: most contributions of a round arrived after the end, because their members had crashed.
BOOST_AUTO_TEST_CASE(any_mix_of_limits_gives_a_good_model, *expensive()) {
  for (const std::uint64_t seed : seeds_to_run(3, {474})) {
    std::mt19937_64 random(seed);
    const auto random_below = [&](std::uint32_t end) {
      return static_cast<std::uint32_t>(random() % end);
    };
    SimOptions options = full_speed(2 + random_below(15));
    options.seed = seed;
    if (random_below(3) != 0) options.limits.cores = 1 + random_below(4);
    if (random_below(3) == 0) options.limits.link_bytes_per_second = 250e3 * (1 + random_below(8));
    if (random_below(3) == 0) options.limits.data_buffer_datagrams = 16U << random_below(4);
    if (random_below(3) == 0) options.delay = milliseconds(1 + random_below(50));
    if (random_below(3) == 0) options.drop = 0.05 * (1 + random_below(3));
    if (random_below(2) == 0) options.nodes_with_test_data = 0;
    const bool should_kill = random_below(4) == 0;
    BOOST_TEST_CONTEXT("HOGWILD_SIM_SEED=" << seed << ", " << options.expect << " nodes") {
      in_both_modes(options, [&](SimCluster& cluster) {
        if (should_kill) kill_half(cluster);
        check_run(cluster);
      });
    }
  }
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace hogwild::sim
