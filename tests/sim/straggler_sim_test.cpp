// Tests that a slow member costs little more than a missing one, and that other members keep their
// work.
#include <algorithm>
#include <boost/test/unit_test.hpp>

#include "daemon/core/envelope.hpp"
#include "sgd/cluster/train/straggler_rule.hpp"
#include "tests/sim/sim_checks.hpp"
#include "tests/support/labels.hpp"

namespace hogwild::sim {

BOOST_AUTO_TEST_SUITE(stragglers)

namespace {

/// Returns a job with --split, in which four equal nodes need 20 s for the given number of epochs.
SimOptions make_split_job(std::uint64_t epochs = 8) {
  return {.rows = 160'000 / epochs,
          .epochs = static_cast<double>(epochs),
          .updates_per_second = 2'000,
          .expect = 4,
          .is_split = true,
          .text_segments = 60,
          .gradients_per_row = 0.01};
}

/// Runs until all nodes train, and then for `time`.
void train_for(SimCluster& cluster, milliseconds time) {
  require_within(cluster, 20s, [&] { return cluster.all_training(); });
  cluster.run_for(time);
}

bool is_on_standby(SimCluster& cluster, std::size_t node) {
  return cluster.run(node).status(cluster.now()).is_on_standby;
}

bool has_long_rows(SimCluster& cluster, std::size_t node) {
  return cluster.node(node).usage.nonzeros > 2 * cluster.node(node).usage.rows;
}

bool has_finished(SimCluster& cluster, std::size_t node) {
  return cluster.node(node).model.has_value();
}

/// Checks that all nodes end with one model, and that none of them reports a lost node.
void require_clean_result(SimCluster& cluster) {
  require_consistent_result(cluster, 200s);
  for (const std::size_t node : cluster.up_nodes()) {
    BOOST_TEST(cluster.run(node).confirmation().lost.empty());
    BOOST_TEST(!cluster.run(node).confirmation().may_differ);
  }
}

/// Returns the seconds from a fault of one node until the other nodes have the model. The node
/// drops to `speed`, or crashes if that is 0.
double time_with_fault(const SimOptions& options, bool hits_coordinator, double speed) {
  StartedCluster cluster(options);
  train_for(cluster, 6s);
  const std::size_t victim = (*cluster.coordinator() + (hits_coordinator ? 0 : 1)) % cluster.size();
  const Instant start = cluster.now();
  cluster.node(victim).speed = speed;
  if (speed == 0) cluster.crash(victim);

  require_within(cluster, 400s, [&] {
    return !cluster.find(
        [&](std::size_t node) { return node != victim && !has_finished(cluster, node); });
  });
  const double seconds = sgd::seconds_between(start, cluster.now());
  BOOST_TEST(std::ranges::min(cluster.row_counts()) >= options.epochs);
  if (speed == 0) return seconds;

  require_clean_result(cluster);
  BOOST_TEST(!cluster.warnings("slow_node").empty());
  BOOST_TEST(5 * cluster.trained_updates(victim) < cluster.total_trained_updates());
  return seconds;
}

/// Checks that node 0 keeps its rows to the end, although `fault` hits it.
void check_keeps_rows(const SimOptions& options, FunctionRef<void(SimCluster&)> fault) {
  in_both_modes(options, [&](SimCluster& cluster) {
    train_for(cluster, 4s);
    fault(cluster);
    require_consistent_result(cluster, 200s);
    BOOST_TEST(cluster.warnings("slow_node").empty());
    BOOST_TEST(5 * cluster.trained_updates(0) > cluster.total_trained_updates());
  });
}

/// Returns an endless job on `nodes` nodes, whose CPUs run in bursts. Each epoch needs less than
/// one period of their quota.
SimOptions make_bursty_job(std::uint32_t nodes, double cpu_quota) {
  return {.rows = 2'000,
          .epochs = 1e6,
          .updates_per_second = 50'000,
          .expect = nodes,
          .is_split = true,
          .text_segments = 40,
          .cpu_quota = cpu_quota,
          .gradients_per_row = 0.01,
          .limits = {.cpu = CpuCosts::typical()}};
}

/// Runs for `time`, and returns the number of updates that `node` has applied in that time.
double count_updates_in(SimCluster& cluster, std::size_t node, milliseconds time) {
  const std::uint64_t before = cluster.applied_updates(node);
  cluster.run_for(time);
  return static_cast<double>(cluster.applied_updates(node) - before);
}

/// Sends node 3 on standby, and runs until SGD ends. Each exact pass then takes three seconds.
void start_passes_without_node_3(SimCluster& cluster) {
  train_for(cluster, 1s);
  cluster.node(3).speed = 0.1;
  require_within(cluster, 20s, [&] { return is_on_standby(cluster, 3); });
  cluster.options().sum_time = 3s;
  require_within(cluster, 14s, [&] { return cluster.run(3).stop_order().has_value(); });
}

}  // namespace

BOOST_AUTO_TEST_CASE(the_speed_is_steady_between_batches_and_ignores_one_pause) {
  sgd::SpeedMeter meter;
  const auto work = [&](int batches, int tenths_per_batch, double min_speed, double max_speed) {
    for (int tenth = 1; tenth <= batches * tenths_per_batch; ++tenth) {
      meter.add(tenth % tenths_per_batch == 0 ? 100 : 0, /*busy_s=*/0.1, /*averaging_s=*/1);
      BOOST_TEST_REQUIRE((min_speed <= meter.speed() && meter.speed() <= max_speed));
    }
  };
  work(3, 10, 0, 1e9);
  BOOST_TEST(meter.completed_s() > 0);
  work(5, 10, 99, 101);
  work(100, 1, 99, 1'001);
  work(1, 30, 800, 1'001);
  work(1, 60, 1, 1'001);
  BOOST_TEST(meter.speed() < 20);
}

BOOST_AUTO_TEST_CASE(the_check_reports_a_standby_without_cause_and_a_standby_without_end) {
  const Instant start{1h};
  BOOST_TEST(StandbyCheck().observe({.is_on_standby = true}, start) != nullptr);

  StandbyCheck check;
  BOOST_TEST(check.observe({.is_impaired = true}, start) == nullptr);
  BOOST_TEST(check.observe({.is_impaired = true, .is_on_standby = true}, start + 10s) == nullptr);
  BOOST_TEST(check.observe({.is_on_standby = true}, start + 39s) == nullptr);
  BOOST_TEST(check.observe({.is_on_standby = true}, start + 41s) != nullptr);
  BOOST_TEST(check.observe({}, start + 42s) == nullptr);
  BOOST_TEST(check.observe({.is_on_standby = true}, start + 43s) != nullptr);
}

BOOST_AUTO_TEST_CASE(a_slow_member_costs_at_most_six_seconds_more_than_a_dead_one, *extended()) {
  for (const std::uint64_t epochs : {1U, 8U, 100U}) {
    for (const bool is_sync : {false, true}) {
      SimOptions options = make_split_job(epochs);
      options.is_sync = is_sync;
      const bool hits_coordinator = epochs == 8;
      const double dead_s = time_with_fault(options, hits_coordinator, 0);
      for (const double speed : {0.25, 0.05}) {
        BOOST_TEST_INFO_SCOPE(epochs << " epochs, sync " << is_sync << ", speed " << speed);
        BOOST_TEST(time_with_fault(options, hits_coordinator, speed) < dead_s + 6);
      }
    }
  }
}

BOOST_AUTO_TEST_CASE(a_slow_coordinator_steps_down_during_sgd_and_keeps_replicated_rows) {
  SimOptions options = make_split_job();
  options.is_split = false;
  options.text_segments = 0;
  in_both_modes(options, [](SimCluster& cluster) {
    train_for(cluster, 2s);
    const std::size_t slow = *cluster.coordinator();
    cluster.node(slow).speed = 0.25;
    cluster.run_for(3s);
    for (const std::size_t node : cluster.up_nodes()) {
      BOOST_TEST(cluster.run(node).status(cluster.now()).coordinator != cluster.peer_id(slow));
    }

    const std::uint64_t trained = cluster.trained_updates(slow);
    require_clean_result(cluster);
    BOOST_TEST(cluster.run(slow).final_record()->coordinator != cluster.peer_id(slow));
    BOOST_TEST(cluster.trained_updates(slow) > trained + 5'000);
  });
}

BOOST_AUTO_TEST_CASE(a_member_trains_again_soon_after_a_hiccup, *extended()) {
  SimOptions options = make_split_job();
  options.epochs = 1e6;
  for (const milliseconds age : {2s, 200s}) {
    in_both_modes(options, [&](SimCluster& cluster) {
      train_for(cluster, age);
      cluster.node(3).speed = 0.05;
      require_within(cluster, 30s, [&] { return is_on_standby(cluster, 3); });
      cluster.node(3).speed = 1;
      cluster.run_for(16s);
      BOOST_TEST(cluster.warnings("standby_ended").size() == 1U);

      BOOST_TEST(count_updates_in(cluster, 0, 10s) > 0.85 * 4 * 20'000);
      BOOST_TEST(!cluster.run(3).joined()->election().is_slow());
      check_invariants(cluster);
    });
  }
}

BOOST_AUTO_TEST_CASE(the_retries_of_a_slow_member_cost_little_and_never_make_it_coordinator,
                     *extended()) {
  SimOptions options = make_split_job(100);
  options.epochs = 1e6;
  in_both_modes(options, [](SimCluster& cluster) {
    train_for(cluster, 2s);
    const std::size_t slow = *cluster.coordinator();
    const std::size_t other = (slow + 1) % cluster.size();
    cluster.node(slow).speed = 0.1;
    require_within(cluster, 10s, [&] { return is_on_standby(cluster, slow); });
    cluster.run_for(2s);
    const double rate = count_updates_in(cluster, other, 10s) / 10;

    const std::uint64_t before = cluster.applied_updates(other);
    BOOST_TEST(!cluster.run_until([&] { return cluster.coordinator() == slow; }, 100s));
    BOOST_TEST(static_cast<double>(cluster.applied_updates(other) - before) > 0.95 * 100 * rate);
    BOOST_TEST(cluster.warnings("standby_ended").size() == 3U);
  });
}

// On a slow link, the first rows of a retry can be fast, because the queue is still empty.
BOOST_AUTO_TEST_CASE(a_retry_that_begins_well_does_not_make_a_slow_member_coordinator) {
  SimOptions options = make_split_job(100);
  options.epochs = 1e6;
  in_both_modes(options, [](SimCluster& cluster) {
    train_for(cluster, 2s);
    const std::size_t slow = *cluster.coordinator();
    cluster.node(slow).speed = 0.1;
    require_within(cluster, 10s, [&] { return is_on_standby(cluster, slow); });
    cluster.node(slow).speed = 1;
    require_within(cluster, 20s, [&] { return !is_on_standby(cluster, slow); });
    BOOST_TEST(!cluster.run_until([&] { return cluster.coordinator() == slow; }, 4s));
  });
}

BOOST_AUTO_TEST_CASE(a_member_whose_workers_hang_returns_to_standby_after_each_retry, *extended()) {
  SimOptions options = make_split_job(100);
  options.epochs = 1e6;
  in_both_modes(options, [](SimCluster& cluster) {
    train_for(cluster, 2s);
    cluster.node(3).speed = 0;
    require_within(cluster, 20s, [&] { return is_on_standby(cluster, 3); });
    cluster.run_for(2s);
    const double rate = count_updates_in(cluster, 0, 10s) / 10;
    BOOST_TEST(count_updates_in(cluster, 0, 400s) > 0.88 * 400 * rate);
  });
}

BOOST_AUTO_TEST_CASE(a_restarted_member_keeps_the_rows_that_it_must_parse_again) {
  SimOptions options = make_split_job();
  options.epochs = 16;
  options.reading_time_per_row = 2ms;
  in_both_modes(options, [](SimCluster& cluster) {
    train_for(cluster, 4s);
    cluster.crash(3);
    cluster.run_for(10s);
    const std::size_t restarted =
        cluster.start_process(make_process(cluster.options(), 3, {0}, true), std::nullopt);
    require_consistent_result(cluster, 200s);
    BOOST_TEST(cluster.warnings("slow_node").empty());
    BOOST_TEST(cluster.trained_updates(restarted) > 30'000U);
  });
}

BOOST_AUTO_TEST_CASE(long_rows_do_not_count_as_a_slow_machine_and_do_not_hide_one) {
  SimOptions options = make_split_job();
  options.rows = 4'000;
  options.epochs = 1e6;
  options.text_segments = 4;
  options.long_row_factor = 10;
  in_both_modes(options, [](SimCluster& cluster) {
    train_for(cluster, 20s);
    BOOST_TEST(cluster.warnings("slow_node").empty());

    const std::size_t owner =
        cluster.find([&](std::size_t node) { return has_long_rows(cluster, node); }).value();
    cluster.node(owner).speed = 0.2;
    require_within(cluster, 30s, [&] { return is_on_standby(cluster, owner); });
  });
}

BOOST_AUTO_TEST_CASE(costly_rows_of_the_usual_length_do_not_count_as_a_slow_machine_or_hide_one) {
  SimOptions options = make_bursty_job(4, 0.2);
  options.rows = 20'000;
  options.updates_per_second = 400'000;
  options.text_segments = 4;
  options.costly_row_factor = 10;
  in_both_modes(options, [](SimCluster& cluster) {
    train_for(cluster, 15s);
    BOOST_TEST(cluster.warnings("slow_node").empty());

    const std::uint64_t costly_row = locate_segment(cluster.node(0).data.files(), 2).first;
    const std::size_t owner =
        cluster
            .find([&](std::size_t node) { return cluster.node(node).row_counts[costly_row] > 0; })
            .value();
    cluster.node(owner).cpu_quota = 0.04;
    require_within(cluster, 30s, [&] { return is_on_standby(cluster, owner); });
  });
}

BOOST_AUTO_TEST_CASE(a_slow_node_goes_on_standby_if_its_long_and_short_rows_alternate) {
  SimOptions options = make_split_job();
  options.epochs = 1e6;
  options.updates_per_second = 20'000;
  options.text_segments = 40;
  options.long_row_factor = 10;
  for (std::size_t slow = 0; slow < options.expect; ++slow) {
    in_both_modes(options, [&](SimCluster& cluster) {
      BOOST_TEST_INFO_SCOPE("node " << slow);
      train_for(cluster, 5s);
      cluster.node(slow).speed = 0.2;

      // A node with mostly short rows still keeps up with the others.
      const bool is_late = has_long_rows(cluster, slow);
      BOOST_TEST(cluster.run_until([&] { return is_on_standby(cluster, slow); }, 15s) == is_late);
    });
  }
}

BOOST_AUTO_TEST_CASE(a_coordinator_with_a_quarter_of_the_cpu_quota_steps_down) {
  for (const std::uint32_t nodes : {2U, 3U, 4U}) {
    for (const bool is_split : {false, true}) {
      BOOST_TEST_INFO_SCOPE(nodes << " nodes, split " << is_split);
      SimOptions options = make_bursty_job(nodes, 0.2);
      options.is_sync = true;
      options.is_split = is_split;
      options.text_segments = is_split ? 40 : 0;
      StartedCluster cluster(options);
      train_for(cluster, 0s);
      const std::size_t slow = cluster.round_coordinator().value();
      cluster.node(slow).cpu_quota = 0.05;

      require_within(cluster, 5s,
                     [&] { return cluster.round_coordinator().value_or(slow) != slow; });
      if (is_split) require_within(cluster, 5s, [&] { return is_on_standby(cluster, slow); });
    }
  }
}

// The member with the most rows exhausts its quota, whereas the others always run at full speed.
BOOST_AUTO_TEST_CASE(members_with_equal_cpu_quotas_keep_their_rows_and_their_coordinator) {
  SimOptions options = make_bursty_job(4, 0.12);
  options.text_segments = 12;
  in_both_modes(options, [](SimCluster& cluster) {
    train_for(cluster, 1s);
    const std::size_t coordinator = cluster.coordinator().value();
    cluster.crash((coordinator + 1) % cluster.size());
    BOOST_TEST(!cluster.run_until([&] { return cluster.coordinator() != coordinator; }, 20s));
    BOOST_TEST(cluster.warnings("slow_node").empty());
  });
}

BOOST_AUTO_TEST_CASE(a_coordinator_behind_a_slow_link_steps_down) {
  SimOptions options = make_split_job();
  options.is_sync = true;
  options.is_split = false;
  options.text_segments = 0;
  options.epochs = 1e6;
  options.updates_per_second = 40'000;
  options.gradients_per_row = 0.25;
  StartedCluster cluster(options);
  train_for(cluster, 2s);
  const std::size_t slow = cluster.round_coordinator().value();
  cluster.node(slow).link_bytes_per_second = 2e4;
  require_within(cluster, 10s, [&] { return cluster.round_coordinator().value_or(slow) != slow; });
}

BOOST_AUTO_TEST_CASE(a_member_behind_a_slow_link_goes_on_standby_and_its_retries_cost_little,
                     *extended()) {
  SimOptions options = make_split_job();
  options.epochs = 1e6;
  options.updates_per_second = 40'000;
  options.gradients_per_row = 0.25;
  for (const std::uint32_t nodes : {3U, 4U}) {
    options.expect = nodes;
    in_both_modes(options, [](SimCluster& cluster) {
      BOOST_TEST_INFO_SCOPE(cluster.size() << " nodes");
      train_for(cluster, 2s);
      const std::size_t slow = (*cluster.coordinator() + 1) % cluster.size();
      // "What remains slow" in protocol.md explains why neither link suits the other mode.
      cluster.node(slow).link_bytes_per_second = cluster.options().is_sync ? 2e4 : 1e4;
      require_within(cluster, 15s, [&] { return is_on_standby(cluster, slow); });

      const std::size_t other = (slow + 1) % cluster.size();
      cluster.run_for(4s);
      const double rate = count_updates_in(cluster, other, 10s) / 10;
      BOOST_TEST(rate > 0.8 * 40'000 * static_cast<double>(cluster.size() - 1));
      BOOST_TEST(count_updates_in(cluster, other, 200s) > 0.95 * 200 * rate);
      check_invariants(cluster);
    });
  }
}

BOOST_AUTO_TEST_CASE(a_member_returns_to_the_exact_passes_only_if_it_has_recovered, *extended()) {
  SimOptions options = make_split_job(2);
  options.rows = 20'000;
  options.configure = [](sgd::JobOptions& job) { job.solver = sgd::SolverKind::kAuto; };
  for (const bool has_recovered : {false, true}) {
    StartedCluster cluster(options);
    start_passes_without_node_3(cluster);
    cluster.node(3).sum_delay = has_recovered ? -1s : 2s;
    require_within(cluster, 20s, [&] { return !is_on_standby(cluster, 3); });
    BOOST_TEST(cluster.warnings("slow_node").size() == 2U);  // The second is about the passes.
    cluster.run_for(7s);

    // From now on, a pass takes three seconds only without node 3.
    cluster.node(3).sum_delay = 2s;
    const auto time_next_pass = [&] {
      const Instant start = cluster.now();
      const std::size_t sums = cluster.started_sums();
      require_within(cluster, 10s, [&] { return cluster.started_sums() > sums; });
      return cluster.now() - start;
    };
    time_next_pass();
    BOOST_TEST((time_next_pass() > 4s) == has_recovered);
    cluster.options().sum_time = 1ms;
    cluster.node(3).sum_delay = 0s;
    require_clean_result(cluster);
  }
}

BOOST_AUTO_TEST_CASE(a_standby_does_not_expire_between_sgd_and_the_exact_passes) {
  SimOptions options = make_split_job(100);
  options.epochs = 1e6;
  options.configure = [](sgd::JobOptions& job) { job.solver = sgd::SolverKind::kAuto; };
  StartedCluster cluster(options);
  train_for(cluster, 1s);
  cluster.node(3).speed = 0.1;
  require_within(cluster, 20s, [&] { return is_on_standby(cluster, 3); });

  // The barrier waits for the stalled node until the 15 s of the standby are over.
  cluster.run_for(14'500ms);
  cluster.request_stop(0);
  cluster.stall(1, 1s);
  cluster.run_for(900ms);
  BOOST_TEST(is_on_standby(cluster, 3));
  require_clean_result(cluster);
}

// The download fills the donor's link, so all of its messages queue up.
BOOST_AUTO_TEST_CASE(a_member_that_serves_a_download_over_an_ordinary_link_keeps_its_rows) {
  SimOptions options = make_split_job(100);
  options.epochs = 1e6;
  options.updates_per_second = 40'000;
  options.gradients_per_row = 0.25;
  options.text_segments = 0;
  options.data_bytes = 10'000'000;
  options.limits.link_bytes_per_second = 1e6;
  options.limits.link_queue_bytes = 400'000;
  for (options.seed = 1; options.seed <= 3; ++options.seed) {
    in_both_modes(options, [](SimCluster& cluster) {
      train_for(cluster, 2s);
      const std::size_t joiner = cluster.start({0}, /*has_data=*/false);
      require_within(cluster, 120s, [&] { return cluster.trained_updates(joiner) > 0; });
      BOOST_TEST(cluster.warnings("slow_node").empty());
    });
  }
}

// Each batch of the slow member lasts for many rounds, in which the coordinator has no rows.
BOOST_AUTO_TEST_CASE(a_coordinator_that_waits_for_late_members_does_not_flood_them_with_commits) {
  SimOptions options = make_split_job();
  options.expect = 2;
  options.rows = 2'000;
  options.epochs = 1'000;
  options.updates_per_second = 100'000;
  options.is_sync = true;
  StartedCluster cluster(options);
  train_for(cluster, 500ms);
  const std::size_t coordinator = cluster.round_coordinator().value();
  cluster.node(1 - coordinator).speed = 0.001;

  const auto count_commits = [&] {
    return find_rounds(cluster.run(coordinator))->last_commit().number;
  };
  const std::uint64_t before = count_commits();
  cluster.run_for(1s);
  BOOST_TEST(count_commits() - before < 100U);
}

// A sender whose link has been congested repairs its lost deltas only slowly, although its
// heartbeats arrive. It is then idle, while the receiver cannot see that the epoch is over.
BOOST_AUTO_TEST_CASE(a_member_that_waits_for_lost_deltas_keeps_its_rows) {
  SimOptions options = make_split_job(40);
  options.expect = 2;
  options.updates_per_second = 20'000;
  options.epochs = 1e6;
  StartedCluster cluster(options);
  train_for(cluster, 2s);

  // Lose the last deltas with which node 1 completes its share, and delay the snapshots.
  const sgd::BlockCounts& counts = find_replica(cluster.run(0))->block_counts();
  require_within(cluster, 1s, [&] { return counts.progress().blocks == 0; });
  require_within(cluster, 1s,
                 [&] { return 2 * counts.progress().blocks > counts.blocks_per_epoch(); });
  cluster.options().transfer_time = 20s;
  cluster.intercept = [](std::size_t to, Bytes& message) {
    const bool is_delta = message.size() > daemon::Envelope::kBytes &&
                          message[daemon::Envelope::kBytes] ==
                              std::byte{std::to_underlying(sgd::MessageType::kDelta)};
    if (to == 0 && is_delta) message.clear();
  };
  BOOST_TEST(count_updates_in(cluster, 1, 12s) < 4'000);

  cluster.intercept = nullptr;
  BOOST_TEST(count_updates_in(cluster, 1, 30s) > 100'000);
  BOOST_TEST(cluster.warnings("slow_node").empty());
}

BOOST_AUTO_TEST_CASE(a_member_at_half_speed_keeps_its_rows) {
  check_keeps_rows(make_split_job(), [](SimCluster& cluster) { cluster.node(0).speed = 0.5; });
}

BOOST_AUTO_TEST_CASE(a_member_that_pauses_keeps_its_rows, *extended()) {
  for (const milliseconds pause : {1000ms, 1900ms, 3000ms}) {
    for (const std::uint64_t epochs : {8U, 100U}) {
      check_keeps_rows(make_split_job(epochs),
                       [&](SimCluster& cluster) { cluster.stall(0, pause); });
    }
  }
}

BOOST_AUTO_TEST_CASE(a_member_whose_workers_pause_keeps_its_rows) {
  for (const std::uint64_t epochs : {8U, 100U}) {
    check_keeps_rows(make_split_job(epochs), [](SimCluster& cluster) {
      cluster.node(0).speed = 0.04;  // A block takes three seconds.
      cluster.run_for(130ms);
      cluster.node(0).speed = 1;
    });
  }
}

BOOST_AUTO_TEST_CASE(a_member_on_standby_that_has_downloaded_its_rows_stays_to_the_end) {
  SimOptions options = make_split_job();
  options.text_segments = 0;
  options.expect = 1;
  options.data_bytes = 100'000;
  StartedCluster cluster(options);
  SimProcess process = make_process(options, 1, {0}, /*has_data=*/false);
  process.run.join_timeout = 3s;
  cluster.start_process(process, std::nullopt);
  train_for(cluster, 4s);
  cluster.node(1).speed = 0.1;
  require_within(cluster, 60s, [&] { return is_on_standby(cluster, 1); });
  require_clean_result(cluster);
  BOOST_TEST(has_finished(cluster, 1));
}

BOOST_AUTO_TEST_CASE(a_member_on_standby_can_leave) {
  in_both_modes(make_split_job(), [](SimCluster& cluster) {
    train_for(cluster, 4s);
    cluster.node(3).speed = 0.1;
    require_within(cluster, 10s, [&] { return is_on_standby(cluster, 3); });
    cluster.leave(3);
    require_within(cluster, 2s, [&] { return !cluster.is_up(3); });
    require_clean_result(cluster);
    BOOST_TEST(cluster.warnings("standby_ended").empty());
  });
}

BOOST_AUTO_TEST_CASE(a_slow_member_keeps_a_share_that_matches_its_speed) {
  SimOptions options = make_split_job(1);
  options.rows = 340'000;  // Enough input for the members to parse it at their own pace.
  options.updates_per_second = 10'000;
  options.text_segments = 130;
  options.slow_nodes = 1;
  options.job_time = 1ms;
  in_both_modes(options, [](SimCluster& cluster) {
    const sgd::PeerId slow = cluster.peer_id(0);
    require_within(cluster, 60s, [&] {
      const sgd::Peer* peer = cluster.run(1).local().peers().find(slow);
      return peer != nullptr && peer->heartbeat.is_slow();
    });
    require_clean_result(cluster);
    BOOST_TEST(cluster.warnings("slow_node").empty());
    BOOST_TEST(20 * cluster.trained_updates(0) > cluster.total_trained_updates());
  });
}

BOOST_AUTO_TEST_CASE(a_member_that_was_slow_during_sgd_delays_no_exact_pass, *extended()) {
  SimOptions options = make_split_job(1);
  options.rows = 340'000;
  options.updates_per_second = 10'000;
  options.text_segments = 130;
  options.slow_nodes = 1;
  options.job_time = 1ms;
  options.configure = [](sgd::JobOptions& job) { job.solver = sgd::SolverKind::kAuto; };
  StartedCluster cluster(options);
  train_for(cluster, 2s);
  cluster.node(0).sum_delay = 900ms;
  const std::size_t earlier_sums = cluster.started_sums();
  require_within(cluster, 60s, [&] { return cluster.started_sums() > earlier_sums; });
  BOOST_TEST(!is_on_standby(cluster, 0));

  require_within(cluster, 800ms, [&] { return cluster.started_sums() > earlier_sums + 1; });
  require_clean_result(cluster);
}

BOOST_AUTO_TEST_CASE(a_late_joiner_keeps_its_rows) {
  in_both_modes(make_split_job(), [](SimCluster& cluster) {
    train_for(cluster, 6s);
    const std::size_t joiner = cluster.start({0});
    require_clean_result(cluster);
    BOOST_TEST(cluster.warnings("slow_node").empty());
    BOOST_TEST(cluster.trained_updates(joiner) > 15'000U);
  });
}

BOOST_AUTO_TEST_CASE(shards_reproducible_runs_and_rate_limits_never_hand_over_rows, *extended()) {
  const auto slow_down = [](SimCluster& cluster) { cluster.node(0).speed = 0.2; };
  SimOptions shards = make_split_job();
  shards.is_split = false;
  shards.text_segments = 0;
  shards.is_sharded = true;
  shards.rows /= 4;
  check_keeps_rows(shards, slow_down);

  SimOptions reproducible = make_split_job();
  reproducible.is_sync = true;
  reproducible.round_updates = 200;
  StartedCluster rounds(reproducible);
  train_for(rounds, 4s);
  slow_down(rounds);
  require_clean_result(rounds);
  BOOST_TEST(rounds.warnings("slow_node").empty());

  for (const std::size_t limited : {0U, 3U}) {
    const SimOptions options = make_split_job();
    SimCluster cluster(options);
    for (std::size_t node = 0; node < options.expect; ++node) {
      const auto seeds = node == 0 ? std::vector<std::size_t>() : std::vector<std::size_t>{0};
      SimProcess process = make_process(options, node, seeds, /*has_data=*/true);
      if (node == limited) process.run.rate_limit = 1'900;
      cluster.start_process(process, std::nullopt);
    }
    train_for(cluster, 4s);
    slow_down(cluster);
    require_clean_result(cluster);
    BOOST_TEST(cluster.warnings("slow_node").empty());
  }
}

BOOST_AUTO_TEST_CASE(the_only_member_that_can_refine_keeps_its_rows) {
  SimOptions options = make_split_job();
  options.small_nodes = 3;
  options.configure = [](sgd::JobOptions& job) { job.solver = sgd::SolverKind::kAuto; };
  StartedCluster cluster(options);
  train_for(cluster, 4s);
  BOOST_TEST_REQUIRE(cluster.run(0).status(cluster.now()).lacks_memory);
  cluster.node(3).speed = 0.1;
  cluster.run_for(20s);
  BOOST_TEST(!is_on_standby(cluster, 3));
}

BOOST_AUTO_TEST_CASE(a_member_on_standby_takes_all_rows_if_the_others_die) {
  in_both_modes(make_split_job(), [](SimCluster& cluster) {
    train_for(cluster, 4s);
    cluster.node(3).speed = 0.1;
    require_within(cluster, 10s, [&] { return is_on_standby(cluster, 3); });
    cluster.run_for(3s);
    const std::uint64_t trained = cluster.trained_updates(3);
    cluster.run_for(3s);
    BOOST_TEST(cluster.trained_updates(3) == trained);

    for (const std::size_t node : {0U, 1U, 2U}) cluster.crash(node);
    cluster.node(3).speed = 1;
    require_consistent_result(cluster, 200s);
    BOOST_TEST(cluster.warnings("standby_ended").size() == 1U);
    BOOST_TEST(!cluster.run(3).outcome()->is_incomplete());
    BOOST_TEST(std::ranges::min(cluster.row_counts()) >= 8U);
  });
}

BOOST_AUTO_TEST_CASE(the_others_finish_without_a_slow_member_which_gets_their_model_later) {
  for (const std::uint32_t nodes : {2U, 4U}) {
    SimOptions options = make_split_job();
    options.expect = nodes;
    in_both_modes(options, [](SimCluster& cluster) {
      train_for(cluster, 4s);
      cluster.node(1).speed = 0.1;
      require_within(cluster, 20s, [&] { return is_on_standby(cluster, 1); });
      cluster.node(1).tcp_delay = 1200ms;
      require_within(cluster, 100s, [&] { return cluster.run(0).final_record().has_value(); });
      const std::size_t warnings = cluster.warnings("slow_node").size();

      require_within(cluster, 1500ms, [&] { return has_finished(cluster, 0); });
      BOOST_TEST(!has_finished(cluster, 1));
      BOOST_TEST(cluster.warnings("slow_node").size() > warnings);
      BOOST_TEST(cluster.run(0).confirmation().confirmed == cluster.size() - 1);
      require_clean_result(cluster);
    });
  }
}

BOOST_AUTO_TEST_CASE(a_slow_member_counts_as_confirmed_if_another_member_has_heard_from_it) {
  in_both_modes(make_split_job(), [](SimCluster& cluster) {
    train_for(cluster, 4s);
    const std::size_t slow = (*cluster.coordinator() + 1) % cluster.size();
    const std::size_t deaf = (slow + 1) % cluster.size();
    cluster.node(slow).speed = 0.1;
    require_within(cluster, 20s, [&] { return is_on_standby(cluster, slow); });
    require_within(cluster, 100s, [&] { return cluster.run(deaf).stop_order().has_value(); });
    cluster.cut(slow, deaf);
    const std::size_t warnings = cluster.warnings("slow_node").size();

    require_clean_result(cluster);
    BOOST_TEST(cluster.run(deaf).confirmation().confirmed == cluster.size());
    BOOST_TEST(cluster.warnings("slow_node").size() == warnings);
  });
}

// The simulator itself checks that one of two members with different models warns.
BOOST_AUTO_TEST_CASE(a_slow_member_that_is_cut_off_before_it_has_the_result_warns) {
  SimOptions options = make_split_job();
  options.expect = 2;
  in_both_modes(options, [](SimCluster& cluster) {
    train_for(cluster, 4s);
    cluster.node(1).speed = 0.1;
    require_within(cluster, 20s, [&] { return is_on_standby(cluster, 1); });
    cluster.block_tcp(0);
    require_within(cluster, 100s, [&] { return has_finished(cluster, 0); });
    cluster.partition(1);

    require_justified_results(cluster, 200s);
    BOOST_TEST(!cluster.run(0).confirmation().may_differ);
    BOOST_TEST(cluster.run(1).confirmation().may_differ);
  });
}

BOOST_AUTO_TEST_CASE(a_member_waits_for_a_slow_one_that_could_outnumber_it_with_a_joiner) {
  SimOptions options = make_split_job();
  options.expect = 2;
  options.text_segments = 0;
  StartedCluster cluster(options);
  train_for(cluster, 4s);
  cluster.node(1).speed = 0.1;
  require_within(cluster, 20s, [&] { return is_on_standby(cluster, 1); });
  SimProcess joiner = make_process(options, 2, {1}, /*has_data=*/true);
  joiner.load_time = 1h;
  cluster.start_process(joiner, std::nullopt);
  cluster.block_tcp(0);

  require_within(cluster, 200s, [&] { return cluster.run(0).final_record().has_value(); });
  BOOST_TEST_REQUIRE(cluster.run(2).joined() == nullptr);
  cluster.run_for(5s);
  BOOST_TEST(!has_finished(cluster, 0));
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace hogwild::sim
