// Tests the sums over all partitions with which a run finalizes, and failures during them.
#include <boost/test/unit_test.hpp>
#include <random>

#include "sgd/job/advice/advice.hpp"
#include "tests/sim/sim_checks.hpp"
#include "tests/support/labels.hpp"
#include "tests/support/seeds.hpp"

namespace hogwild::sim {

BOOST_AUTO_TEST_SUITE(sums)

namespace {

enum class Division : std::uint8_t { kReplicated, kSplit, kShards };

/// Returns a job with refinement that chooses λ. Replicated rows must be many to be shared.
SimOptions make_finished_job(Division division, std::uint32_t nodes = 3) {
  return {.rows = division == Division::kReplicated ? 36'000U : 1'500U,
          .features = 40,
          .epochs = 0,
          .updates_per_second = 400'000,
          .expect = nodes,
          .is_sharded = division == Division::kShards,
          .is_split = division == Division::kSplit,
          .text_segments = division == Division::kSplit ? 4 * nodes : 0,
          .is_learning = true,
          .configure = [](sgd::JobOptions& job) {
            job.solver = sgd::SolverKind::kAuto;
            job.loss = sgd::Loss::kLogistic;
            job.lambda = sgd::LambdaOption();
          }};
}

/// Runs the job to its end, and returns its result, which must have every planned step.
sgd::EvaluationReport require_refinement(SimCluster& cluster) {
  require_consistent_result(cluster, 200s);
  const sgd::Run& run = cluster.run(cluster.up_nodes().front());
  BOOST_TEST_REQUIRE(!run.outcome()->is_incomplete());
  BOOST_TEST_REQUIRE((run.solution() != nullptr && run.solution()->has_converged));
  return run.final_record()->result;
}

sgd::EvaluationReport finish_undisturbed(const SimOptions& options) {
  StartedCluster cluster(options);
  return require_refinement(cluster);
}

void check_same_quality(const sgd::EvaluationReport& result, const sgd::EvaluationReport& expected,
                        double tolerance = 1e-3) {
  BOOST_TEST(result.test_loss == expected.test_loss, boost::test_tools::tolerance(tolerance));
}

/// Returns false for a chunk of the body of a TCP request or response.
bool has_envelope(const Bytes& message) {
  return message[0] == std::byte{'h'} && message[1] == std::byte{'w'};
}

void await_sum(SimCluster& cluster, std::size_t number) {
  require_within(cluster, 100s, [&] { return cluster.started_sums() >= number; });
}

/// Kills `victim` at `delay` after the start of the sum `number`, and checks the price of that.
void check_crash(const SimOptions& options, const sgd::EvaluationReport& expected,
                 std::size_t victim, std::size_t number, milliseconds delay) {
  BOOST_TEST_CONTEXT("node " << victim << " dies in sum " << number) {
    StartedCluster cluster(options);
    await_sum(cluster, number);
    cluster.run_for(delay);
    cluster.crash(victim);
    if (options.is_sharded) {
      cluster.options().shard = victim;
      cluster.start(cluster.up_nodes());
    }
    const bool is_small = sgd::is_small_model(options.features, 1);
    const sgd::EvaluationReport result = require_refinement(cluster);
    check_same_quality(result, expected, is_small ? 1e-3 : 2e-2);
    // The last sum has the metrics.
    const std::size_t lost_sums = cluster.started_sums() - (result.solution->passes + 1);
    BOOST_TEST(lost_sums <= 5U);
    // A new coordinator also learns the curvature again.
    BOOST_TEST(result.solution->passes <= expected.solution->passes + 10);
  }
}

}  // namespace

BOOST_AUTO_TEST_CASE(several_members_reach_the_result_of_one) {
  for (const Division division : {Division::kReplicated, Division::kSplit}) {
    const sgd::EvaluationReport alone = finish_undisturbed(make_finished_job(division, 1));
    SimOptions options = make_finished_job(division, 2);
    options.is_encrypted = true;
    in_both_modes(options, [&](SimCluster& cluster) {
      await_sum(cluster, 2);
      for (const std::size_t node : cluster.up_nodes()) {
        BOOST_TEST(cluster.run(node).state()->refinement().last_pass() > 0U);
      }
      check_same_quality(require_refinement(cluster), alone);
    });
  }
}

// The objective includes λ, so it is only comparable if that is given.
BOOST_AUTO_TEST_CASE(several_members_reach_the_objective_of_one) {
  for (const Division division : {Division::kReplicated, Division::kSplit}) {
    const auto find_objective = [&](std::uint32_t nodes) {
      SimOptions options = make_finished_job(division, nodes);
      options.configure = [configure = options.configure](sgd::JobOptions& job) {
        configure(job);
        job.lambda = sgd::LambdaOption{1e-3};
      };
      return finish_undisturbed(options).objective;
    };
    BOOST_TEST(find_objective(2) == find_objective(1), boost::test_tools::tolerance(1e-4));
  }
}

BOOST_AUTO_TEST_CASE(the_death_of_any_node_in_any_sum_loses_at_most_five_sums) {
  const SimOptions options = make_finished_job(Division::kSplit);
  const sgd::EvaluationReport expected = finish_undisturbed(options);
  for (std::size_t number = 1; number <= expected.solution->passes + 1; ++number) {
    for (std::size_t victim = 0; victim < options.expect; ++victim) {
      check_crash(options, expected, victim, number, 21ms);
    }
  }
}

// SimCluster checks the rows of each total.
BOOST_AUTO_TEST_CASE(no_fault_at_any_place_in_the_tree_loses_a_partition_or_counts_it_twice) {
  constexpr std::uint32_t kNodes = 19;  // Three levels below the coordinator.
  SimOptions options = make_finished_job(Division::kSplit, kNodes);
  options.configure = [configure = options.configure](sgd::JobOptions& job) {
    configure(job);
    job.lambda = sgd::LambdaOption{1e-3};
  };
  StartedCluster undisturbed(options);
  const sgd::EvaluationReport expected = require_refinement(undisturbed);
  for (const std::uint64_t seed : seeds_to_run(2 * kNodes)) {
    BOOST_TEST_CONTEXT("HOGWILD_SIM_SEED=" << seed) {
      std::mt19937_64 random(seed);
      StartedCluster cluster(options);
      await_sum(cluster, 1 + random() % undisturbed.started_sums());
      cluster.run_for(milliseconds(random() % 400));
      const std::size_t victim = seed % kNodes;
      const std::uint64_t fault = seed / kNodes % 3;
      if (fault == 0) cluster.crash(victim);
      if (fault == 1) cluster.stall(victim, 1s * (1 + random() % 10));
      cluster.node(victim).hangs_in_sums = fault == 2;
      BOOST_TEST(require_refinement(cluster).objective == expected.objective,
                 boost::test_tools::tolerance(1e-5));
    }
  }
}

BOOST_AUTO_TEST_CASE(the_busiest_link_does_not_grow_with_the_cluster) {
  const auto find_max_bytes = [](std::uint32_t nodes) {
    StartedCluster cluster(make_finished_job(Division::kSplit, nodes));
    await_sum(cluster, 1);
    std::vector<std::size_t> bytes(nodes);
    cluster.intercept = [&](std::size_t to, Bytes& message) {
      if (!has_envelope(message)) bytes[to] += message.size();
    };
    await_sum(cluster, 5);
    return static_cast<double>(std::ranges::max(bytes));
  };
  BOOST_TEST(find_max_bytes(32) < 1.3 * find_max_bytes(8));
}

BOOST_AUTO_TEST_CASE(the_refined_model_reaches_each_member_once) {
  SimOptions options = make_finished_job(Division::kSplit);
  options.features = 20'000;
  StartedCluster cluster(options);
  require_within(cluster, 100s, [&] { return cluster.last_sum().model != nullptr; });
  std::vector<std::size_t> bytes(options.expect);
  cluster.intercept = [&](std::size_t to, Bytes& message) {
    if (!has_envelope(message)) bytes[to] += message.size();
  };
  const auto model = require_refinement(cluster).solution;
  const std::size_t head_bytes = sizeof(double) * model->expansion->head.size();
  BOOST_TEST(std::ranges::max(bytes) <= 14 * model->weights.w.size() + head_bytes);
}

BOOST_AUTO_TEST_CASE(a_successor_continues_the_refinement_of_a_hinge) {
  SimOptions options = make_finished_job(Division::kSplit);
  options.configure = [configure = options.configure](sgd::JobOptions& job) {
    configure(job);
    job.loss = sgd::Loss::kHinge;
  };
  StartedCluster undisturbed(options);
  const sgd::EvaluationReport expected = require_refinement(undisturbed);
  const std::size_t sums = undisturbed.started_sums();
  for (std::size_t number = 2; number <= sums; number += 1 + sums / 10) {
    StartedCluster cluster(options);
    await_sum(cluster, number);
    cluster.crash(*cluster.coordinator());
    BOOST_TEST(require_refinement(cluster).objective == expected.objective,
               boost::test_tools::tolerance(1e-3));
    BOOST_TEST(cluster.started_sums() <= sums + 10);
  }
}

BOOST_AUTO_TEST_CASE(every_seed_survives_a_death_in_a_sum) {
  for (const std::uint64_t seed : seeds_to_run(12, {740, 857})) {
    BOOST_TEST_CONTEXT("HOGWILD_SIM_SEED=" << seed) {
      std::mt19937_64 random(seed);
      SimOptions options = make_finished_job(static_cast<Division>(seed % 3));
      options.seed = seed;
      options.drop = static_cast<double>(random() % 2) / 10;
      options.is_sync = random() % 2 == 0;
      options.features = random() % 2 == 0 ? 40 : 2'000;
      const sgd::EvaluationReport expected = finish_undisturbed(options);
      const std::size_t victim = random() % options.expect;
      const std::size_t number = 1 + random() % expected.solution->passes;
      check_crash(options, expected, victim, number, milliseconds(random() % 40));
    }
  }
}

/// Returns a job with dozens of slow passes, in which only the coordinator has tasks.
SimOptions make_long_refinement(std::uint32_t nodes) {
  SimOptions options = make_finished_job(Division::kReplicated, nodes);
  options.rows = 1'500;
  options.features = 2'000;
  options.sum_time = 300ms;
  return options;
}

BOOST_AUTO_TEST_CASE(a_member_without_tasks_continues_the_refinement_after_all_others_have_died) {
  const SimOptions options = make_long_refinement(4);
  const sgd::EvaluationReport expected = finish_undisturbed(options);
  StartedCluster cluster(options);
  await_sum(cluster, 20);
  const std::size_t survivor =
      cluster
          .find([&](std::size_t node) {
            return cluster.run(node).state()->refinement().last_pass() == 0;
          })
          .value();
  for (const std::size_t node : cluster.up_nodes()) {
    if (node != survivor) cluster.crash(node);
  }
  check_same_quality(require_refinement(cluster), expected, 1e-2);
  BOOST_TEST(cluster.started_sums() <= expected.solution->passes + 11);
}

BOOST_AUTO_TEST_CASE(a_refinement_that_is_stopped_again_and_again_reaches_the_same_model) {
  const SimOptions options = make_long_refinement(1);
  const sgd::EvaluationReport expected = finish_undisturbed(options);
  for (const bool is_signal : {false, true}) {
    StartedCluster cluster(options);
    for (std::size_t node = 0; !cluster.run_until([&] { return cluster.all_done(); }, 3s); ++node) {
      BOOST_TEST_REQUIRE(node < expected.solution->passes / 3);
      if (is_signal) {
        cluster.leave(node);
        require_within(cluster, 5s, [&] { return cluster.node(node).model.has_value(); });
      }
      cluster.crash(node);
      cluster.start_process(cluster.node(node).process, cluster.checkpoint(node));
    }
    check_same_quality(require_refinement(cluster), expected, 1e-2);
  }
}

BOOST_AUTO_TEST_CASE(a_coordinator_with_an_old_checkpoint_continues_from_a_newer_one) {
  const SimOptions options = make_long_refinement(2);
  StartedCluster cluster(options);
  await_sum(cluster, 5);
  const sgd::Snapshot old = cluster.checkpoint(0);
  await_sum(cluster, 20);
  for (const std::size_t node : cluster.up_nodes()) cluster.crash(node);
  const std::size_t coordinator = cluster.start_process(cluster.node(0).process, old);
  cluster.run_for(1s);
  cluster.start_process(cluster.node(1).process, cluster.checkpoint(1));
  require_within(cluster, 4s,
                 [&] { return cluster.run(coordinator).state()->refinement().saved_pass() > 20; });
  require_refinement(cluster);
}

BOOST_AUTO_TEST_CASE(of_two_equally_fast_coordinators_after_a_restart_only_one_goes_on) {
  SimOptions options = make_long_refinement(2);
  options.sum_time = 1s;
  StartedCluster cluster(options);
  await_sum(cluster, 5);
  sgd::Snapshot checkpoint = cluster.checkpoint(0);
  for (const std::size_t node : cluster.up_nodes()) cluster.crash(node);

  // Both resume alone, and meet when each has begun.
  checkpoint.state.members.clear();
  checkpoint.spec.settings.expect = 1;
  checkpoint.spec.job.options.expect = cluster.options().expect = 1;
  const std::size_t older = cluster.start({}, /*has_data=*/true, checkpoint);
  cluster.run_for(10ms);
  const std::size_t younger = cluster.start({}, /*has_data=*/true, checkpoint);
  const auto leads = [&](std::size_t node) {
    return cluster.run(node).joined() != nullptr &&
           cluster.run(node).state()->evaluator().is_busy();
  };
  require_within(cluster, 20s, [&] { return leads(older) && leads(younger); });
  cluster.join(younger, older);

  cluster.run_for(5s);
  BOOST_TEST((leads(older) && !leads(younger)));
  require_refinement(cluster);
}

BOOST_AUTO_TEST_CASE(the_model_so_far_of_a_follower_has_the_passes_of_the_coordinator) {
  StartedCluster cluster(make_long_refinement(2));
  await_sum(cluster, 20);
  for (const std::size_t node : cluster.up_nodes()) cluster.leave(node);
  cluster.run_for(10s);
  for (const std::size_t node : {0U, 1U}) {
    BOOST_TEST_REQUIRE(cluster.node(node).model.value().solution != nullptr);
    BOOST_TEST(cluster.node(node).model->solution->passes >= 12U);
  }
}

BOOST_AUTO_TEST_CASE(a_refinement_needs_one_member_with_enough_memory) {
  SimOptions options = make_finished_job(Division::kSplit);
  options.small_nodes = 2;
  finish_undisturbed(options);

  options.small_nodes = 3;
  StartedCluster cluster(options);
  require_consistent_result(cluster, 20s);
  for (const std::size_t node : cluster.up_nodes()) {
    const sgd::Run& run = cluster.run(node);
    BOOST_TEST(run.outcome()->is_incomplete());
    BOOST_TEST(
        advise(*run.spec(), run.final_record()->result, {}, {}).value().contains("--solver sgd"));
  }
}

BOOST_AUTO_TEST_CASE(a_small_member_waits_for_a_large_one_that_still_downloads_the_rows) {
  SimOptions options = make_long_refinement(2);
  options.small_nodes = 1;
  options.data_bytes = 3'000'000;
  options.donor_bytes_per_second = 1e6;
  SimCluster cluster(options);
  cluster.start({cluster.start({})}, /*has_data=*/false);
  require_refinement(cluster);
}

BOOST_AUTO_TEST_CASE(other_readers_replace_a_member_that_hangs_is_unreachable_or_leaves) {
  const SimOptions options = make_finished_job(Division::kSplit);
  const sgd::EvaluationReport expected = finish_undisturbed(options);
  for (const std::string_view fault : {"hangs", "is unreachable", "leaves"}) {
    StartedCluster cluster(options);
    await_sum(cluster, 2);
    const std::size_t victim = (*cluster.coordinator() + 1) % cluster.size();
    cluster.node(victim).hangs_in_sums = fault == "hangs";
    if (fault == "is unreachable") cluster.block_tcp(victim);
    if (fault == "leaves") cluster.leave(victim);
    check_same_quality(require_refinement(cluster), expected, 1e-9);
  }
}

BOOST_AUTO_TEST_CASE(a_coordinator_that_cannot_connect_to_a_shard_hands_over) {
  const SimOptions options = make_finished_job(Division::kShards, 3);
  const sgd::EvaluationReport expected = finish_undisturbed(options);
  for (const std::size_t offset : {1U, 2U}) {
    for (const std::string_view direction : {"inbound", "outbound", "both"}) {
      BOOST_TEST_CONTEXT(direction << ", member " << offset) {
        StartedCluster cluster(options);
        await_sum(cluster, 2);
        const std::size_t coordinator = *cluster.coordinator();
        const std::size_t other = (coordinator + offset) % cluster.size();
        if (direction != "inbound") cluster.cut(coordinator, other);
        if (direction != "outbound") cluster.cut(other, coordinator);
        check_same_quality(require_refinement(cluster), expected, 1e-3);
      }
    }
  }
}

BOOST_AUTO_TEST_CASE(an_answer_that_is_not_finite_is_asked_for_again) {
  const SimOptions options = make_finished_job(Division::kShards, 2);
  StartedCluster undisturbed(options);
  const sgd::EvaluationReport expected = require_refinement(undisturbed);
  BOOST_TEST(undisturbed.events<notice::InvalidObject>().empty());
  // The last sum has the metrics. A sender that declares an overflow is believed the third time,
  // but only about the metrics or a gradient.
  for (const std::size_t number : {std::size_t{2}, std::size_t{3}, undisturbed.started_sums()}) {
    for (const auto& [is_declared, faults] : {std::pair(false, 5U), {true, 2U}, {true, 3U}}) {
      StartedCluster cluster(options);
      await_sum(cluster, number);
      const std::size_t coordinator = *cluster.coordinator();
      const auto pass = cluster.last_sum().pass;
      const bool is_believed =
          is_declared && faults == 3 && (!pass || pass->request.kind == sgd::PassKind::kGradient);
      unsigned left = faults;
      cluster.intercept = [&, declares = is_declared](std::size_t to, Bytes& message) {
        if (to != coordinator || has_envelope(message) || left == 0) return;
        --left;
        std::fill_n(message.begin() + 20 + sizeof(sgd::ShareTime), 16, std::byte{0xff});
        if (declares) message.back() = std::byte{0};
      };
      require_consistent_result(cluster, 20s);
      BOOST_TEST(cluster.events<notice::InvalidObject>().size() == (is_believed ? 2U : faults));
      if (!is_believed) BOOST_TEST(require_refinement(cluster).objective == expected.objective);
    }
  }
}

BOOST_AUTO_TEST_CASE(other_readers_sum_the_rows_of_a_coordinator_whose_own_sums_hang) {
  StartedCluster cluster(make_finished_job(Division::kSplit));
  await_sum(cluster, 2);
  cluster.node(*cluster.coordinator()).hangs_in_sums = true;
  require_refinement(cluster);
  BOOST_TEST(cluster.warnings("coordinator_skipped").empty());
}

BOOST_AUTO_TEST_CASE(a_joiner_takes_its_share_of_the_refinement_once_it_is_fast_enough) {
  SimOptions options = make_finished_job(Division::kSplit);
  options.features = 2'000;
  options.sum_time = 1s;
  StartedCluster cluster(options);
  await_sum(cluster, 2);
  SimNode& joiner = cluster.node(cluster.start({0}));
  joiner.sum_delay = 10s;  // It parses its share.
  await_sum(cluster, 3);
  require_within(cluster, 9s, [&] { return cluster.started_sums() == 6; });
  joiner.sum_delay = 200ms;
  await_sum(cluster, 14);
  cluster.run_for(1200ms);
  BOOST_TEST(cluster.started_sums() == 14U);  // This sum waits for the joiner.
  joiner.sum_delay = cluster.options().sum_time = options.sum_time = 0s;
  check_same_quality(require_refinement(cluster), finish_undisturbed(options), 1e-6);
}

BOOST_AUTO_TEST_CASE(a_slow_member_does_not_hold_up_the_sums_of_rows_that_all_have) {
  for (const std::size_t slow : {0U, 1U}) {
    StartedCluster cluster(make_finished_job(Division::kReplicated, 2));
    cluster.node(slow).sum_delay = 20s;
    require_consistent_result(cluster, 10s);
    require_refinement(cluster);
  }
}

/// Returns a job on divided rows with dozens of passes of a second.
SimOptions make_shared_refinement(std::uint32_t nodes, std::uint64_t seed) {
  SimOptions options = make_finished_job(Division::kSplit, nodes);
  options.seed = seed;
  options.features = 2'000;
  options.sum_time = 1s;
  return options;
}

BOOST_AUTO_TEST_CASE(a_member_with_a_slow_cpu_or_link_loses_its_rows_at_any_place_in_the_tree) {
  for (const std::uint64_t seed : seeds_to_run(24, {13})) {
    BOOST_TEST_CONTEXT("HOGWILD_SIM_SEED=" << seed) {
      std::mt19937_64 random(seed);
      const std::uint32_t nodes = seed % 2 == 0 ? 4 : 10;
      StartedCluster cluster(make_shared_refinement(nodes, seed));
      await_sum(cluster, 2);
      const std::size_t victim = random() % nodes;
      if (seed % 3 == 0 && victim != cluster.coordinator()) {
        cluster.node(victim).tcp_delay = 700ms;
      } else {
        cluster.node(victim).sum_delay = 1s * (2 + random() % 3);
      }
      int delayed_sums = 0;
      for (std::size_t next = 3; next <= 24; ++next) {
        const Instant start = cluster.now();
        await_sum(cluster, next);
        delayed_sums += cluster.now() - start > 1300ms ? 1 : 0;
      }
      BOOST_TEST(delayed_sums <= 4);
      cluster.options().sum_time = 0s;
      BOOST_TEST(cluster.warnings("slow_node").size() == 1U);
      require_refinement(cluster);
    }
  }
}

BOOST_AUTO_TEST_CASE(
    a_slow_coordinator_hands_over_the_refinement_and_ends_it_if_its_successors_die) {
  for (const std::uint64_t seed : seeds_to_run(6)) {
    BOOST_TEST_CONTEXT("HOGWILD_SIM_SEED=" << seed) {
      SimOptions options = make_shared_refinement(4, seed);
      options.is_sync = seed % 2 == 0;
      StartedCluster cluster(options);
      await_sum(cluster, 2);
      const std::size_t slow = *cluster.coordinator();
      cluster.node(slow).sum_delay = 3s;
      require_within(cluster, 30s, [&] { return cluster.coordinator().value_or(slow) != slow; });
      const std::size_t successor = *cluster.coordinator();
      require_within(cluster, 3 * 1500ms, [&, first = cluster.started_sums()] {
        return cluster.started_sums() >= first + 3;
      });
      for (const std::size_t node : cluster.up_nodes()) {
        if (seed % 3 == 0 && node != slow) cluster.crash(node);
      }
      cluster.node(slow).sum_delay = cluster.options().sum_time = 0s;
      require_refinement(cluster);
      BOOST_TEST((cluster.run(slow).final_record()->coordinator ==
                  cluster.peer_id(seed % 3 == 0 ? slow : successor)));
      BOOST_TEST(cluster.warnings("slow_node").size() == 1U);
    }
  }
}

BOOST_AUTO_TEST_CASE(a_slow_member_gets_its_rows_back_if_the_others_die) {
  StartedCluster cluster(make_shared_refinement(3, 1));
  await_sum(cluster, 2);
  const std::size_t coordinator = *cluster.coordinator();
  cluster.node(coordinator).sum_delay = 2s;
  require_within(cluster, 20s, [&] { return !cluster.warnings("slow_node").empty(); });
  for (const std::size_t node : cluster.up_nodes()) {
    if (node != coordinator) cluster.crash(node);
  }
  cluster.node(coordinator).sum_delay = cluster.options().sum_time = 0s;
  require_refinement(cluster);
}

BOOST_AUTO_TEST_CASE(rows_stay_with_a_slow_member_while_reading_them_would_cost_more) {
  SimOptions options = make_shared_refinement(4, 1);
  options.statistics_time = 25s;
  StartedCluster cluster(options);
  await_sum(cluster, 2);
  cluster.node((*cluster.coordinator() + 1) % cluster.size()).sum_delay = 1500ms;
  await_sum(cluster, 8);
  BOOST_TEST(cluster.warnings("slow_node").empty());
  await_sum(cluster, 18);
  BOOST_TEST(cluster.warnings("slow_node").size() == 1U);
}

BOOST_AUTO_TEST_CASE(a_stop_on_any_node_or_a_signal_to_all_interrupts_a_sum) {
  for (const bool is_signal : {false, true}) {
    StartedCluster cluster(make_finished_job(Division::kSplit));
    await_sum(cluster, 4);
    cluster.options().sum_time = 1h;
    cluster.run_for(1s);
    const std::size_t coordinator = *cluster.coordinator();
    for (const std::size_t node : cluster.up_nodes()) {
      if (is_signal) cluster.leave(node);
    }
    if (!is_signal) cluster.request_stop((coordinator + 1) % cluster.size());
    require_within(cluster, (is_signal ? 1 : 2) * sgd::kInterruptedReduceTimeout + 1s,
                   [&] { return cluster.node(coordinator).model.has_value(); });
    BOOST_TEST(cluster.run(coordinator).outcome()->is_incomplete());
    BOOST_TEST(cluster.node(coordinator).model->solution != nullptr);
  }
}

BOOST_AUTO_TEST_CASE(the_time_limit_interrupts_a_pass_but_does_not_count_the_wait_for_a_shard) {
  SimOptions options = make_finished_job(Division::kShards);
  options.epochs = 1;
  options.sum_time = 4s;
  options.configure = [configure = options.configure](sgd::JobOptions& job) {
    configure(job);
    job.max_time_s = 10;
  };
  for (const bool loses_shard : {false, true}) {
    StartedCluster cluster(options);
    await_sum(cluster, 2);
    const std::size_t coordinator = *cluster.coordinator();
    if (loses_shard) {
      cluster.options().shard = (coordinator + 1) % cluster.size();
      cluster.options().sum_time = 0s;
      cluster.leave(*cluster.options().shard);
      cluster.run_for(60s);
      cluster.start({coordinator});
    }
    require_consistent_result(cluster, 15s);
    BOOST_TEST(cluster.run(coordinator).final_record()->stop.text() ==
               (loses_shard ? "epochs" : "max_time"));
    BOOST_TEST(!cluster.run(coordinator).outcome()->is_incomplete());
  }
}

BOOST_AUTO_TEST_CASE(a_shard_that_does_not_answer_is_awaited_and_leaves_the_result_incomplete,
                     *expensive()) {
  for (const bool is_dead : {false, true}) {
    StartedCluster cluster(make_finished_job(Division::kShards));
    await_sum(cluster, 3);
    const std::size_t coordinator = *cluster.coordinator();
    const std::size_t victim = (coordinator + 1) % cluster.size();
    cluster.node(victim).hangs_in_sums = true;
    if (is_dead) cluster.crash(victim);
    cluster.run_for(60s);
    BOOST_TEST(cluster.run(coordinator).wait().value().text.contains(node_name(victim)));
    if (!is_dead) cluster.request_stop(coordinator);
    require_consistent_result(cluster, is_dead ? 600s : 5s);
    BOOST_TEST(cluster.run(coordinator).outcome()->is_incomplete());
    BOOST_TEST(std::isnan(cluster.run(coordinator).final_record()->result.objective));
  }
}

BOOST_AUTO_TEST_CASE(a_hundred_members_finish, *expensive()) {
  for (const Division division : {Division::kReplicated, Division::kSplit, Division::kShards}) {
    SimOptions options = make_finished_job(division, 100);
    options.rows = division == Division::kShards ? 100 : 10'000;
    BOOST_TEST(finish_undisturbed(options).train_accuracy > 0.9);
  }
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace hogwild::sim
