// Tests --split and --shard: each node reads only its share, and no row is missed when nodes join
// or leave.
#include <algorithm>
#include <boost/test/unit_test.hpp>
#include <random>

#include "sgd/job/data_summary.hpp"
#include "tests/sim/sim_checks.hpp"
#include "tests/support/function_ref.hpp"
#include "tests/support/seeds.hpp"

namespace hogwild::sim {

BOOST_AUTO_TEST_SUITE(split)

namespace {

/// Runs `test` with four initial members, in both modes, and with and without segments.
void in_each_mode_and_format(SimOptions options, FunctionRef<void(SimCluster&)> test) {
  options.expect = 4;
  options.is_split = true;
  for (const std::uint32_t segments : {0U, 200U}) {
    options.text_segments = segments;
    BOOST_TEST_CONTEXT("segments " << segments) { in_both_modes(options, test); }
  }
}

/// Returns the number of distinct rows that a node trained on.
std::size_t rows_read(SimCluster& cluster, std::size_t node) {
  const std::vector<std::uint32_t>& counts = cluster.node(node).row_counts;
  return counts.size() - static_cast<std::size_t>(std::ranges::count(counts, 0U));
}

}  // namespace

BOOST_AUTO_TEST_CASE(each_node_reads_its_share_and_each_row_counts_once_per_epoch_at_any_speed) {
  in_each_mode_and_format({.drop = 0.05, .epochs = 3, .slow_nodes = 1}, [](SimCluster& cluster) {
    require_consistent_result(cluster, 10s);
    BOOST_TEST(std::ranges::count(cluster.row_counts(), 3U) == 20'000);
    for (const std::size_t node : cluster.up_nodes()) BOOST_TEST(rows_read(cluster, node) < 5'300U);
  });
}

BOOST_AUTO_TEST_CASE(a_member_summarizes_trains_on_and_sums_the_same_segments) {
  const SimOptions options{
      .expect = 5, .is_split = true, .text_segments = 60, .layout_time = 300ms};
  in_both_modes(options, [&](SimCluster& cluster) {
    require_consistent_result(cluster, 20s);
    BOOST_TEST(cluster.events<command::ComputeStatistics>().size() == cluster.size());
    const sgd::Run& run = cluster.run(0);
    sgd::ReduceOwners owners(run.local(), *run.spec());
    owners.set_readers(run.joined()->coverage().find_readers());
    for (const std::size_t node : cluster.up_nodes()) {
      std::vector<std::uint32_t> visits(options.rows);
      for (const auto& segment : cluster.node(node).data.description().summary->segments) {
        BOOST_TEST(owners.owner(segment.index) == cluster.peer_id(node));
        std::fill_n(&visits[run.joined()->coverage().partitions()[segment.index].first_row],
                    segment.rows, 2U);
      }
      BOOST_CHECK(cluster.node(node).row_counts == visits);
    }
  });
}

BOOST_AUTO_TEST_CASE(only_the_segments_of_a_dead_member_are_summarized_again) {
  StartedCluster cluster({.expect = 4, .is_split = true, .text_segments = 100});
  require_within(cluster, 10s,
                 [&] { return cluster.events<command::ComputeStatistics>().size() == 4; });
  const std::size_t victim = *cluster.find([&](std::size_t node) {
    return cluster.peer_id(node) > cluster.run(node).local().peers().begin()->first;
  });
  const std::size_t lost = cluster.node(victim).data.description().summary->segments.size();
  cluster.crash(victim);  // The member with the lowest id creates the run, and survives.
  cluster.start(cluster.up_nodes());
  require_consistent_result(cluster, 60s);
  std::size_t summarized = 0;
  for (const auto& request : cluster.events<command::ComputeStatistics>()) {
    summarized += request.segments.size();
  }
  BOOST_TEST(summarized == 100 + lost);
  BOOST_TEST(cluster.run(cluster.size() - 1).spec()->constants.rows == 20'000U);
}

BOOST_AUTO_TEST_CASE(survivors_keep_their_shares_and_divide_that_of_a_dead_node) {
  in_each_mode_and_format({.epochs = 3, .updates_per_second = 10'000}, [](SimCluster& cluster) {
    require_within(cluster, 10s, [&] { return cluster.trained_updates(0) > 7'000U; });
    cluster.crash(0);
    require_consistent_result(cluster, 20s);
    BOOST_TEST(std::ranges::min(cluster.row_counts()) == 3U);
    for (const std::size_t node : cluster.up_nodes()) BOOST_TEST(rows_read(cluster, node) < 8'000U);
  });
}

BOOST_AUTO_TEST_CASE(a_joiner_takes_its_share_within_the_epoch) {
  in_each_mode_and_format({.epochs = 1, .updates_per_second = 2'000}, [](SimCluster& cluster) {
    require_within(cluster, 10s, [&] { return cluster.trained_updates(0) > 500U; });
    const std::size_t late = cluster.start({1});
    require_consistent_result(cluster, 10s);
    BOOST_TEST(rows_read(cluster, late) > 2'000U);
    BOOST_TEST(rows_read(cluster, late) < 4'300U);
    BOOST_TEST(std::ranges::min(cluster.row_counts()) == 1U);
  });
}

// Each joiner needs about five seconds for its share.
BOOST_AUTO_TEST_CASE(the_old_owners_keep_training_while_joiners_parse_their_shares) {
  const SimOptions options{.epochs = 1e6,
                           .updates_per_second = 10'000,
                           .expect = 2,
                           .is_split = true,
                           .text_segments = 40,
                           .reading_time_per_row = 1ms,
                           .gradients_per_row = 0.01};
  in_both_modes(options, [](SimCluster& cluster) {
    const auto count_updates_in_two_seconds = [&] {
      const std::uint64_t before = cluster.applied_updates(0);
      cluster.run_for(2s);
      return static_cast<double>(cluster.applied_updates(0) - before);
    };
    require_within(cluster, 30s, [&] { return cluster.applied_updates(0) > 40'000U; });
    const double usual_updates = count_updates_in_two_seconds();

    cluster.start({0});
    cluster.start({1});
    for (int i = 0; i < 5; ++i) BOOST_TEST(count_updates_in_two_seconds() > 0.8 * usual_updates);
    BOOST_TEST(count_updates_in_two_seconds() > 1.6 * usual_updates);
    for (const std::size_t joiner : {2U, 3U}) BOOST_TEST(rows_read(cluster, joiner) < 7'000U);
    check_invariants(cluster);
  });
}

BOOST_AUTO_TEST_CASE(a_run_ends_on_time_while_a_joiner_is_still_parsing) {
  in_both_modes({.epochs = 4, .expect = 2, .is_split = true, .text_segments = 40},
                [](SimCluster& cluster) {
                  require_within(cluster, 10s, [&] { return cluster.applied_updates(0) > 0; });
                  cluster.options().reading_time_per_row = 1s;
                  cluster.start({0});
                  require_consistent_result(cluster, 3s);
                  BOOST_TEST(std::ranges::count(cluster.row_counts(), 4U) == 20'000);
                });
}

BOOST_AUTO_TEST_CASE(others_train_on_the_share_of_a_node_whose_workers_hang) {
  StartedCluster cluster({.epochs = 1, .expect = 2, .is_split = true});
  cluster.node(1).speed = 0;
  require_consistent_result(cluster, sgd::PartitionSampler::kStallTimeout + 5s);
  BOOST_TEST(rows_read(cluster, 0) == 20'000U);
}

BOOST_AUTO_TEST_CASE(the_end_of_an_epoch_does_not_wait_for_a_full_broadcast_interval) {
  StartedCluster cluster(
      {.epochs = 3, .expect = 2, .is_split = true, .configure = [](sgd::JobOptions& job) {
         job.broadcast_interval = {true, 7'000};
       }});
  require_consistent_result(cluster, 10s);
}

BOOST_AUTO_TEST_CASE(no_shard_trains_while_others_still_lay_out_their_rows) {
  in_both_modes({.rows = 4'000, .epochs = 2, .expect = 3, .is_sharded = true, .layout_time = 12s},
                [](SimCluster& cluster) {
                  require_consistent_result(cluster, 40s);
                  for (const std::size_t node : cluster.up_nodes()) {
                    BOOST_TEST(cluster.trained_updates(node) == 8'000U);
                  }
                  BOOST_TEST(cluster.run(0).final_record()->rows_missing() == 0U);
                });
}

BOOST_AUTO_TEST_CASE(every_seed_ends_with_one_model_and_all_rows) {
  for (const std::uint64_t seed : seeds_to_run(50)) {
    BOOST_TEST_CONTEXT("HOGWILD_SIM_SEED=" << seed) {
      std::mt19937_64 random(seed);
      StartedCluster cluster({.seed = seed,
                              .drop = static_cast<double>(random() % 3) / 10,
                              .duplicate = 0.05,
                              .reorder = 0.1,
                              .rows = 8'000,
                              .features = 50,
                              .epochs = 4,
                              .updates_per_second = 5'000,
                              .expect = static_cast<std::uint32_t>(3 + random() % 3),
                              .is_sync = random() % 2 == 0,
                              .is_split = true,
                              .text_segments = std::array{0U, 2U, 100U}[random() % 3]});
      // Some faults hit the statistics pass. Each lost node is replaced, so that --expect is met.
      for (int fault = 0; fault < 2; ++fault) {
        cluster.run_for(std::chrono::milliseconds(100 + random() % 800));
        const std::vector<std::size_t> up = cluster.up_nodes();
        const std::size_t victim = up[random() % up.size()];
        const std::uint64_t kind = random() % 4;
        if (kind == 0) cluster.crash(victim);
        if (kind == 1) cluster.leave(victim);
        if (kind == 2) cluster.stall(victim, 1s);
        cluster.start(up);
      }
      require_consistent_result(cluster, 120s);
      BOOST_TEST(std::ranges::min(cluster.row_counts()) >= 4U);
    }
  }
}

BOOST_AUTO_TEST_CASE(a_slow_member_reads_fewer_segments_and_trains_on_those) {
  StartedCluster cluster({.rows = 340'000,
                          .epochs = 1,
                          .slow_nodes = 1,
                          .expect = 4,
                          .is_split = true,
                          .text_segments = 130});
  cluster.options().job_time = 1ms;
  require_consistent_result(cluster, 30s);
  for (const std::size_t node : cluster.up_nodes()) {
    const sgd::DataSummary& summary = *cluster.node(node).data.description().summary;
    BOOST_TEST(std::abs(std::ssize(summary.segments) - (node == 0 ? 10 : 40)) <= 5);
    BOOST_TEST(rows_read(cluster, node) == summary.rows());
  }
}

BOOST_AUTO_TEST_CASE(more_readers_need_larger_shares_to_read_in_batches) {
  const auto reads_in_batches = [](std::uint32_t nodes, std::uint64_t rows_per_node) {
    StartedCluster cluster({.rows = nodes * rows_per_node,
                            .expect = nodes,
                            .is_split = true,
                            .text_segments = 4 * nodes});
    require_within(cluster, 30s,
                   [&] { return !cluster.events<command::ComputeStatistics>().empty(); });
    return !cluster.events<command::ReadSegments>().empty();
  };

  // A row has about 100 bytes.
  BOOST_TEST(reads_in_batches(4, 90'000));
  BOOST_TEST(!reads_in_batches(10, 90'000));
  BOOST_TEST(reads_in_batches(10, 110'000));
}

BOOST_AUTO_TEST_CASE(a_death_during_the_reading_loses_no_segment) {
  for (const std::size_t victim : {0U, 1U, 2U}) {
    StartedCluster cluster(
        {.rows = 260'000, .epochs = 1, .expect = 3, .is_split = true, .text_segments = 60});
    require_within(cluster, 10s,
                   [&] { return cluster.events<command::ReadSegments>().size() > 8; });
    cluster.crash(victim);
    require_consistent_result(cluster, 60s);
    BOOST_TEST(std::ranges::count(cluster.row_counts(), 1U) == 260'000);
  }
}

BOOST_AUTO_TEST_CASE(only_the_segments_of_a_dead_member_or_for_a_joiner_change_their_owner) {
  std::vector<sgd::Partition> partitions;
  for (const std::uint64_t key : {1U, 2U, 3U}) {
    partitions.insert(partitions.end(), 40 * key, {.bytes = 100, .parsed_by = key});
  }
  const auto count_moves = [&](const sgd::MemberKeys& members) {
    int moves = 0;
    for (std::size_t i = 0; const std::uint64_t key : sgd::assign_owners(partitions, members)) {
      moves += key != partitions[i++].parsed_by ? 1 : 0;
    }
    return moves;
  };
  BOOST_TEST(count_moves({1, 2, 3}) == 0);
  BOOST_TEST(count_moves({1, 3}) == 80);
  BOOST_TEST(count_moves({1, 2, 3, 4}) == 60);
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace hogwild::sim
