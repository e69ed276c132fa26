#include "sgd/cluster/train/row_feeder.hpp"

#include <boost/test/unit_test.hpp>
#include <chrono>
#include <limits>
#include <vector>

#include "tests/sgd/cluster/toy_cluster.hpp"

namespace hogwild::sgd {

BOOST_AUTO_TEST_SUITE(row_feeder)

using namespace std::chrono_literals;

BOOST_FIXTURE_TEST_CASE(the_lookahead_weights_other_members_by_their_rates, ToyCluster) {
  add_members({3, 7, 12});
  feeder.start(now);
  BOOST_TEST(feeder.lookahead(now) == 4.0);  // all members count equally until rates are known
  for (int i = 0; i <= 10; ++i) {
    workers.pending.scalars().add(SumsLayout::kUpdatesCell, 100);
    mode->publish_rest(workers, now + i * 100ms, out);
  }
  BOOST_TEST(feeder.rate() == 1'000.0);
  send_heartbeat(3, [](Heartbeat& heartbeat) { heartbeat.running->rate = 500; });
  send_heartbeat(7, [](Heartbeat& heartbeat) { heartbeat.running->rate = 2'000; });
  // The third peer has no rate yet, and counts as the upper median of the known rates.
  BOOST_TEST(feeder.lookahead(now) == 1 + 0.5 + 2 + 2);
  send_heartbeat(12, [](Heartbeat& heartbeat) { heartbeat.rows = RowState::kNone; });
  BOOST_TEST(feeder.lookahead(now) == 1 + 0.5 + 2);
}

BOOST_FIXTURE_TEST_CASE(the_applied_updates_correct_a_lookahead_from_old_heartbeats, ToyCluster) {
  add_members({3, 7, 12});
  feeder.start(now);
  for (const PeerId id : std::vector<PeerId>{3, 7, 12}) {
    send_heartbeat(id, [](Heartbeat& heartbeat) { heartbeat.running->rate = 10; });
  }
  for (int i = 0; i <= 10; ++i) {
    workers.pending.scalars().add(SumsLayout::kUpdatesCell, 100);
    mode->publish_rest(workers, now + i * 100ms, out);
    PendingDelta work_of_others(run.spec().layout(), 1, kPortableKernels.tile_access);
    work_of_others.scalars().add(SumsLayout::kUpdatesCell, 200);
    std::vector<CellDelta> entries;
    work_of_others.collect(run.replica().sums(), entries);
    run.replica().publish(entries, out.broadcasts);
  }
  BOOST_TEST(feeder.lookahead(now) == 3.0);
}

/// A ToyCluster whose epochs are too long to limit the rows in flight.
struct ClusterWithManyRows : ToyCluster {
  ClusterWithManyRows() : ToyCluster({}, {}, toy_constants(/*rows=*/4'000)) {}
};

BOOST_FIXTURE_TEST_CASE(a_member_has_at_most_its_share_of_rows_in_flight, ClusterWithManyRows) {
  add_members({3, 7, 12});
  start_workers();
  RowQueue& queue = workers.queue;
  // Trains on all rows that are released, publishes them, and returns their number.
  const auto train_all = [&] {
    std::int64_t rows = 0;
    for (drive_workers(); queue.pushed() > queue.popped(); drive_workers()) {
      PendingDelta& work = workers.pending;
      while (const auto range = queue.pop()) {
        work.scalars().add(SumsLayout::kUpdatesCell, range->count);
      }
      const std::int64_t more = work.scalars().unsent(SumsLayout::kUpdatesCell);
      mode->publish_rest(workers, now, out);
      run.replica().sums().add({SumsLayout::kUpdatesCell, -more});  // the limit stays as it was
      rows += more;
    }
    return rows;
  };
  const auto is_quarter_of = [&](std::int64_t rows, std::int64_t all) {
    const std::int64_t block = BlockSampler::rows_per_block(run.spec().constants.rows);
    return rows == (all / 4 + block - 1) / block * block;
  };
  const auto acknowledge_all = [&] {
    for (const PeerId id : {3, 7}) {
      anti_entropy.on_ack(id, {kRun, run.replica().self(), run.replica().last_seq()}, now, out);
    }
  };
  BOOST_TEST(is_quarter_of(train_all(), 2'000));
  now += 1min;
  for (const PeerId id : {3, 7, 12}) send_heartbeat(id);
  BOOST_TEST(train_all() == 0);  // neither time nor other messages release rows
  acknowledge_all();
  BOOST_TEST(is_quarter_of(train_all(), 2'000));
  // Later in the run, steps are shorter, so more rows may be in flight.
  train(30, 1, 5'000);
  acknowledge_all();
  BOOST_TEST(is_quarter_of(train_all(), 2'500));
}

BOOST_AUTO_TEST_CASE(the_rate_limit_releases_rows_in_proportion_to_time) {
  ToyCluster alone({}, {.rate_limit = 1'000});
  alone.start_workers();
  const auto tokens_after = [&](std::chrono::milliseconds time) {
    alone.feeder.refill_tokens(64, alone.now + time);
    return alone.feeder.tokens();
  };
  BOOST_TEST(tokens_after(0ms) == 0.0);
  BOOST_TEST(tokens_after(100ms) == 100.0);
  alone.now += 100ms;
  alone.drive_workers();
  const std::uint32_t rows = alone.workers.queue.pop().value().count;
  BOOST_CHECK(!alone.workers.queue.pop());
  BOOST_TEST(tokens_after(0ms) == 100.0 - rows);
  BOOST_TEST(tokens_after(10s) == 264.0);  // a pause causes no burst
}

BOOST_FIXTURE_TEST_CASE(a_late_joiner_is_limited_only_while_all_other_trainers_are, ToyCluster) {
  add_members({7, 8, 9});
  send_heartbeat(7, [](Heartbeat& heartbeat) { heartbeat.running->rate_limit = 100; });
  send_heartbeat(8, [](Heartbeat& heartbeat) { heartbeat.running->rate_limit = 300; });
  BOOST_CHECK(!RowFeeder(local, run, coverage, *commits, /*is_late_joiner=*/true).rate_limit());

  send_heartbeat(9, [](Heartbeat& heartbeat) { heartbeat.rows = RowState::kNone; });
  BOOST_CHECK(!RowFeeder(local, run, coverage, *commits, /*is_late_joiner=*/false).rate_limit());
  RowFeeder joiner(local, run, coverage, *commits, /*is_late_joiner=*/true);
  joiner.start(now);
  joiner.refill_tokens(1'000, now + 1s);
  BOOST_TEST(joiner.tokens() == 300.0);

  send_heartbeat(9);
  joiner.refill_tokens(1'000, now + 1s);
  BOOST_TEST(joiner.tokens() == std::numeric_limits<double>::infinity());
}

BOOST_AUTO_TEST_CASE(a_late_joiner_keeps_its_own_rate_limit) {
  ToyCluster cluster({}, {.rate_limit = 50});
  cluster.add_members({7});
  RowFeeder joiner(cluster.local, cluster.run, cluster.coverage, *cluster.commits,
                   /*is_late_joiner=*/true);
  joiner.start(cluster.now);
  joiner.refill_tokens(1'000, cluster.now + 1s);
  BOOST_TEST(joiner.tokens() == 50.0);
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace hogwild::sgd
