// Tests the steps of a run, such as StopRules, RowFeeder and Termination, without the class Run
// that normally calls them. Each test calls the steps itself, with made-up heartbeats and deltas.

#include <boost/test/unit_test.hpp>
#include <chrono>
#include <string>
#include <utility>
#include <vector>

#include "tests/sgd/cluster/toy_cluster.hpp"

namespace hogwild::sgd {

BOOST_AUTO_TEST_SUITE(steps)

using namespace std::chrono_literals;

BOOST_FIXTURE_TEST_CASE(responsive_members_with_recent_heartbeats_are_preferred_as_sources,
                        ToyCluster) {
  add_members({1, 2, 3});
  std::mt19937_64 random(1);
  now += 10s;
  send_heartbeat(1);
  send_heartbeat(2);
  local.peers().record_response(1, false, now);
  for (int i = 0; i < 20; ++i) BOOST_TEST(local.peers().choose_source({1, 2, 3}, random) == 2);
  BOOST_TEST(local.peers().choose_source({1, 3}, random) == 3);  // silent lately, but not failing
  BOOST_TEST(local.peers().choose_source({1}, random) == 1);
  BOOST_TEST(local.peers().choose_source({}, random) == 0);
}

BOOST_FIXTURE_TEST_CASE(a_member_evaluates_only_if_the_coordinator_does_not, ToyCluster) {
  add_members({3});
  const auto tick = [&] { stop_rules.on_tick(now, out); };
  BOOST_CHECK(time_until<command::Evaluate>(tick) == 1min);  // nothing is trained yet
  train(30, 1, 50);
  const auto while_coordinator_is_active = [&] {
    send_heartbeat(3, [](Heartbeat& heartbeat) { heartbeat.has_coordinator_task = true; });
    tick();
  };
  BOOST_CHECK(time_until<command::Evaluate>(while_coordinator_is_active) == 1min);
  const auto while_rows_are_missing = [&] {
    BOOST_TEST(!stop_rules.on_heartbeat(3, {.history_size = 9}, now, out));
    tick();
  };
  BOOST_CHECK(time_until<command::Evaluate>(while_rows_are_missing) == 1min);
  set_has_test(false);  // its row would have no test loss
  BOOST_CHECK(time_until<command::Evaluate>(tick) == 1min);
  set_has_test(true);
  stop_rules.copy_rows(0, {{.updates = 50}}, now, out);
  BOOST_CHECK(time_until<command::Evaluate>(tick) == 1s + kMinCoordinatorTimeout);
}

// The local evaluation may be of an older state than the row that arrived.
BOOST_FIXTURE_TEST_CASE(an_evaluation_is_dropped_if_another_history_row_arrived_meanwhile,
                        ToyCluster) {
  train(30, 1, 500);
  stop_rules.on_tick(now, out);
  const std::uint64_t number = evaluation_number();
  stop_rules.copy_rows(0, {{.updates = 900}}, now, out);
  stop_rules.on_evaluated(run.evaluator().complete({.number = number}).value(), now, out);
  BOOST_TEST(run.evaluator().history().size() == 1U);
}

BOOST_AUTO_TEST_CASE(reaching_min_loss_stops_the_run) {
  for (const double loss : {0.31, 0.3}) {
    ToyCluster alone({.min_loss = 0.3});
    alone.train(30, 1, 500);
    alone.stop_rules.on_tick(alone.now, alone.out);
    const EvaluationReport report{.number = alone.evaluation_number(), .test_loss = loss};
    alone.stop_rules.on_evaluated(alone.run.evaluator().complete(report).value(), alone.now,
                                  alone.out);
    BOOST_TEST((alone.local.lifecycle().stop_order() &&
                alone.local.lifecycle().stop_order()->text() == "min_loss") == (loss == 0.3));
  }
}

BOOST_AUTO_TEST_CASE(rounds_have_the_configured_number_of_updates_and_the_last_round_has_the_rest) {
  ToyCluster alone({.mode = Mode::kSync, .updates = 450, .broadcast_interval = {true, 200}});
  PendingDelta& pending = alone.workers.pending;
  RoundBarrier& barrier = *alone.workers.barrier;
  alone.start_workers();
  std::vector<std::uint64_t> lengths;
  alone.time_until<notice::StopOrdered>([&] {
    if (alone.run.evaluator().is_busy()) {
      static_cast<void>(alone.run.evaluator().complete({alone.evaluation_number()}));
    }
    alone.mode->on_tick(alone.now, alone.out);
    alone.drive_workers();
    if (!barrier.is_running() || !barrier.wait_for_round(0)) return;
    while (const auto rows = barrier.next(0)) {
      pending.scalars().add(SumsLayout::kUpdatesCell, rows->count);
    }
    lengths.push_back(pending.unsent_updates());
    barrier.finish();
  });
  BOOST_TEST(lengths == (std::vector<std::uint64_t>{200, 200, 50}));
  BOOST_TEST(last_event<notice::RoundCommitted>(alone.out.events).summary.updates == 50U);
  BOOST_TEST(alone.mode->round_status()->contributors == 1U);
  BOOST_TEST(alone.mode->round_status()->complete_total == 3U);
}

BOOST_FIXTURE_TEST_CASE(a_snapshot_is_installed_if_no_work_is_lost, ToyCluster) {
  add_members({3});
  train(30, 1, 5);
  StateSnapshot state;
  state.replica = run.replica().snapshot();
  train(30, 2, 5);
  BOOST_TEST(!anti_entropy.try_install(state, 3, now, out));  // The snapshot has no new deltas.
  state.replica.version_vector.push_back({40, 1, {}});
  StateSnapshot installed = state;
  BOOST_TEST(anti_entropy.try_install(installed, 3, now, out));
  BOOST_TEST(run.updates() == 10U);  // the delta that the snapshot is missing is still in the log
  run.replica().discard_up_to(30, 2);
  state.replica.version_vector.push_back({50, 1, {}});
  BOOST_TEST(!anti_entropy.try_install(state, 3, now, out));
  // If no lossless snapshot arrives in time, the member with fewer updates yields.
  anti_entropy.fall_back_to_snapshot(3, now, out);
  state.replica.sums.scalars[SumsLayout::kUpdatesCell] = 1'000;
  state.replica.digest = compute_digest(state.replica.sums);
  BOOST_TEST(!anti_entropy.try_install(state, 3, now + 1s, out));
  BOOST_TEST(anti_entropy.try_install(state, 3, now + 5s, out));
}

BOOST_FIXTURE_TEST_CASE(termination_waits_for_training_members_and_lists_lost_members, ToyCluster) {
  add_members({12, 17});
  stop_rules.request_stop(StopReason::kRequested, now, out);
  run.clock().note_stopped(now);
  const auto stop = [](Heartbeat& heartbeat) { set_phase(heartbeat, Phase::kStopped); };
  const auto is_evaluating = [&] {
    termination.await_record(now, out);
    return run.evaluator().is_busy();
  };
  send_heartbeat(12, stop);
  BOOST_TEST(!termination.is_barrier_complete());
  BOOST_TEST(!is_evaluating());
  send_heartbeat(17, stop);
  BOOST_TEST(termination.is_barrier_complete());
  BOOST_TEST(is_evaluating());

  termination.on_evaluated({}, *run.evaluator().complete({.number = evaluation_number()}), now,
                           out);
  send_heartbeat(12, [&](Heartbeat& heartbeat) {
    set_phase(heartbeat, Phase::kConfirmed);
    heartbeat.ending->final_record_id = local.lifecycle().final_record().value().id();
  });
  termination.await_confirmations(now + 10s, out);
  BOOST_CHECK(local.lifecycle().phase() == Phase::kConfirmed);
  termination.await_confirmations(now + 16s, out);
  BOOST_CHECK(local.lifecycle().phase() == Phase::kDone);
  BOOST_TEST(termination.confirmation().lost == std::vector<std::string>{"node17"});
}

BOOST_AUTO_TEST_CASE(a_finished_member_vouches_for_a_silent_member_only_if_it_has_counted_it) {
  for (const unsigned counted : {3U, 2U}) {
    ToyCluster cluster;
    cluster.add_members({12, 17});
    cluster.confirm(/*coordinator=*/12);
    const auto finish = [&](Heartbeat& heartbeat) {
      set_phase(heartbeat, Phase::kDone);
      heartbeat.ending->final_record_id = cluster.local.lifecycle().final_record().value().id();
      heartbeat.ending->is_barrier_complete = true;
      heartbeat.ending->confirmed_members = counted;
    };
    cluster.send_heartbeat(12, finish);
    const auto wait = cluster.termination.await_confirmations(cluster.now, cluster.out);
    BOOST_TEST_REQUIRE(wait.has_value() == (counted == 2));

    if (wait) {
      cluster.add_members({12});  // The news arrives that member 17 has died.
      cluster.send_heartbeat(12, finish);
      BOOST_TEST(!cluster.termination.await_confirmations(cluster.now, cluster.out));
    }
    BOOST_TEST(cluster.termination.confirmation().confirmed == counted);
    BOOST_TEST(cluster.termination.confirmation().lost.size() == 3 - counted);
  }
}

BOOST_FIXTURE_TEST_CASE(a_member_with_different_deltas_delays_termination_for_ten_seconds,
                        ToyCluster) {
  add_members({12});
  stop_rules.request_stop(StopReason::kRequested, now, out);
  run.clock().note_stopped(now);
  send_heartbeat(12, [](Heartbeat& heartbeat) {
    set_phase(heartbeat, Phase::kStopped);
    heartbeat.running->applied_hash = 1;
  });
  BOOST_CHECK(time_until<command::Evaluate>([&] { termination.await_record(now, out); }) ==
              10'100ms);
}

BOOST_FIXTURE_TEST_CASE(a_finished_member_without_peers_exits_at_once, ToyCluster) {
  finish(kSelf);
  BOOST_TEST(termination.can_exit(now));
}

BOOST_FIXTURE_TEST_CASE(a_record_of_an_early_stop_with_far_fewer_updates_is_rejected, ToyCluster) {
  add_members({3});
  train(30, 1, 100'000);
  FinalRecord record{.run = kRun, .coordinator = 3, .updates = 50'000, .stop = {}, .result = {}};
  record.stop.reason = StopReason::kRequested;
  termination.adopt(record, now, out);
  BOOST_TEST(!local.lifecycle().final_record());
  Heartbeat heartbeat = make_heartbeat(kRun);
  set_phase(heartbeat, Phase::kStopped);
  heartbeat.ending->final_record_id = record.id();
  BOOST_TEST(!termination.needs_report_from(heartbeat));
  record.updates = 90'000;
  record.digest = 1;
  termination.adopt(record, now, out);
  BOOST_TEST(local.lifecycle().final_record().has_value());
}

BOOST_FIXTURE_TEST_CASE(the_lookahead_weights_other_members_by_their_rates, ToyCluster) {
  add_members({3, 7, 12});
  feeder.start(now);
  BOOST_TEST(feeder.lookahead(now) == 4.0);  // all members count equally until rates are known
  PendingDelta work(run.spec().layout(), 1, kPortableKernels.tile_access);
  for (int i = 0; i <= 10; ++i) {
    work.scalars().add(SumsLayout::kUpdatesCell, 100);
    mode->publish_rest(work, now + i * 100ms, out);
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
  PendingDelta work(run.spec().layout(), 1, kPortableKernels.tile_access);
  for (int i = 0; i <= 10; ++i) {
    work.scalars().add(SumsLayout::kUpdatesCell, 100);
    mode->publish_rest(work, now + i * 100ms, out);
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
      mode->publish_rest(work, now, out);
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
