// The parts of a run, each alone: what it says of members and states that the test makes up.
#include <boost/test/unit_test.hpp>
#include <chrono>
#include <functional>
#include <utility>
#include <vector>

#include "sgd/replica/ending.hpp"
#include "sgd/replica/round_work.hpp"
#include "tests/sgd/replica/toy_run.hpp"

namespace hogwild::sgd {

BOOST_AUTO_TEST_SUITE(parts)

namespace {

using namespace std::chrono_literals;

constexpr PeerId kSelf = 10;
constexpr RunId kRun = 5;

/// This member in a run with others, which say what the test lets them say.
struct Cluster {
  explicit Cluster(const RunSettings& settings = {})
      : run(own,
            {.id = kRun, .settings = settings, .constants = toy_constants(), .founders = {kSelf}},
            0.0, now) {
    own.data = LocalData{.has_train = true, .has_test = true, .constants = toy_constants()};
    own.peers.enter(kRun, {kSelf});
  }
  void meet(const std::vector<PeerId>& others) {
    std::vector<MemberView> members;
    for (const PeerId id : others) members.push_back({.id = id, .start_time = id.bits});
    own.peers.set(members, now);
    for (const PeerId id : others) say(id);
  }
  /// A member of the run that has all data, but for what `change` says.
  void say(
      PeerId from, const std::function<void(Status&)>& change = [](Status&) {}) {
    Status status = status_in(kRun, OriginId(10 * from.bits));
    status.number = ++number;
    change(status);
    own.peers.hear(from, status, now);
  }
  /// Applies a delta of so many updates.
  void train(OriginId origin, std::uint64_t seq, std::int64_t updates) {
    BOOST_TEST_REQUIRE(run.replica.apply(delta_of({kRun, origin, seq}, updates), now).value() ==
                       origin);
  }
  /// Calls `tick` every 100 ms until an event of this type, or for a minute. Returns that time.
  std::chrono::nanoseconds time_until(RunEventType type, auto&& tick) {
    out.events.clear();
    const Instant begin = now;
    for (tick(); std::ranges::count(out.events, type, &RunEvent::type) == 0; tick()) {
      if ((now += 100ms) - begin == 1min) break;
    }
    return now - begin;
  }

  Instant now{1h};
  LocalMember own{.id = kSelf, .start_time = kSelf.bits, .options = {}};
  JoinedRun run;
  RowSupply supply{run};
  Monitor monitor{run};
  Recovery recovery{run};
  Ending ending{run, monitor, recovery, supply};
  RunOutbox out;
  std::uint64_t number = 0;
};

}  // namespace

BOOST_FIXTURE_TEST_CASE(members_that_answer_and_are_heard_are_asked_first, Cluster) {
  meet({1, 2, 3});
  std::mt19937_64 random(1);
  now += 10s;
  say(1);
  say(2);
  own.peers.note_answer(1, false, now);
  for (int i = 0; i < 20; ++i) BOOST_TEST(own.peers.choose({1, 2, 3}, random) == 2);
  BOOST_TEST(own.peers.choose({1, 3}, random) == 3);  // not heard lately, but not failing
  BOOST_TEST(own.peers.choose({1}, random) == 1);
  BOOST_TEST(own.peers.choose({}, random) == 0);
}

BOOST_FIXTURE_TEST_CASE(the_first_member_that_can_is_nominated, Cluster) {
  meet({3, 7, 12});
  BOOST_TEST(run.ranking().nominee() == 3);
  BOOST_TEST(run.ranking().ahead() == 2);
  say(3, [](Status& status) { status.has_test = false; });
  BOOST_TEST(run.ranking().nominee() == 7);
  say(7, [](Status& status) { status.phase = Phase::kJoining; });
  BOOST_TEST(run.ranking().nominee() == kSelf);
  BOOST_TEST(run.ranking().ahead() == 0);
}

BOOST_FIXTURE_TEST_CASE(a_member_that_lacks_much_of_the_work_does_not_end_the_run, Cluster) {
  meet({3, 12});
  say(12, [](Status& status) { status.examples = 100'000; });
  BOOST_TEST(run.ranking().nominee() == 3);
  run.phase = Phase::kStopped;
  BOOST_TEST(run.ranking().nominee() == 12);
}

BOOST_FIXTURE_TEST_CASE(a_member_measures_a_row_only_if_the_nominee_does_not, Cluster) {
  meet({3});
  const auto tick = [&] { monitor.on_tick(now, out); };
  BOOST_CHECK(time_until(RunEventType::kEvaluate, tick) == 1min);  // nothing is trained yet
  train(30, 1, 50);
  const auto beside_work = [&] {
    say(3, [](Status& status) { status.is_at_work = true; });
    tick();
  };
  BOOST_CHECK(time_until(RunEventType::kEvaluate, beside_work) == 1min);
  const auto beside_missing_rows = [&] {
    Status status;
    status.history_size = 9;
    status.first_point = 5;
    BOOST_TEST(!monitor.on_status(3, status, now, out));
    tick();
  };
  BOOST_CHECK(time_until(RunEventType::kEvaluate, beside_missing_rows) == 1min);
  own.data->has_test = false;  // its row would have no test loss
  BOOST_CHECK(time_until(RunEventType::kEvaluate, tick) == 1min);
  own.data->has_test = true;
  monitor.copy_rows(0, {{.updates = 50}}, now, out);
  BOOST_CHECK(time_until(RunEventType::kEvaluate, tick) == 1s + kMinLeaderTimeout);
}

// It may be of an older state than that row.
BOOST_FIXTURE_TEST_CASE(a_row_is_dropped_if_another_one_arrived_while_it_was_measured, Cluster) {
  train(30, 1, 500);
  monitor.on_tick(now, out);
  const std::uint64_t asked = out.events.at(0).evaluation->number;
  monitor.copy_rows(0, {{.updates = 900}}, now, out);
  monitor.row_measured(run.evaluator.complete({.number = asked}).value(), now, out);
  BOOST_TEST(run.evaluator.history().size() == 1U);
}

BOOST_AUTO_TEST_CASE(a_row_that_reaches_the_wanted_loss_stops_the_run) {
  for (const double loss : {0.31, 0.3}) {
    Cluster alone({.min_loss = 0.3});
    alone.train(30, 1, 500);
    alone.monitor.on_tick(alone.now, alone.out);
    const EvaluationReport report{.number = alone.out.events.at(0).evaluation->number,
                                  .test_loss = loss};
    alone.monitor.row_measured(alone.run.evaluator.complete(report).value(), alone.now, alone.out);
    BOOST_TEST((alone.run.stop && alone.run.stop->reason == "min_loss") == (loss == 0.3));
  }
}

BOOST_AUTO_TEST_CASE(the_finisher_uploads_and_the_next_member_only_if_no_links_are_known) {
  const auto upload_after = [](PeerId finisher, bool knows_links, bool uploads = true) {
    Cluster cluster;
    cluster.own.options.uploads = uploads;
    cluster.meet({3, 12});
    cluster.say(12, [&](Status& status) { status.knows_links = knows_links; });
    cluster.run.final_record.emplace().finisher = finisher;
    cluster.run.phase = Phase::kDone;
    return cluster.time_until(RunEventType::kUpload,
                              [&] { cluster.ending.on_tick(false, cluster.now, cluster.out); });
  };
  BOOST_CHECK(upload_after(kSelf, false) == 0s);
  BOOST_CHECK(upload_after(3, false) == kMinLeaderTimeout);
  BOOST_CHECK(upload_after(12, false) == 2 * kMinLeaderTimeout);
  BOOST_CHECK(upload_after(3, true) == 1min);
  // Its empty links would end the upload of the finisher.
  BOOST_CHECK(upload_after(3, false, /*uploads=*/false) == 1min);
}

BOOST_AUTO_TEST_CASE(rounds_have_their_length_in_updates_and_the_last_one_has_the_rest) {
  Cluster alone({.mode = "sync", .updates = 450, .broadcast_interval = {true, 200}});
  RoundWork work(alone.run, alone.supply, alone.monitor, alone.recovery);
  OwnWork own(alone.run.info.layout());
  RoundBoard board(1, [] {});
  alone.run.rounds->found(alone.now, alone.out);
  alone.supply.start(alone.now);
  std::vector<std::uint64_t> lengths;
  alone.time_until(RunEventType::kStopping, [&] {
    for (RunEvent& event : std::exchange(alone.out.events, {})) {
      if (event.evaluation)
        static_cast<void>(alone.run.evaluator.complete({event.evaluation->number}));
    }
    work.on_tick(alone.now, alone.out);
    work.work(own, board, /*may_send=*/true, alone.now, alone.out);
    if (!board.is_running() || !board.await(0)) return;
    while (const auto rows = board.next(0)) own.add_scalar(SumsLayout::kExamples, rows->count);
    lengths.push_back(static_cast<std::uint64_t>(own.unsent_scalar(SumsLayout::kExamples)));
    board.finish(0);
  });
  BOOST_TEST(lengths == (std::vector<std::uint64_t>{200, 200, 50}));
  BOOST_TEST(work.last().examples == 50U);
  BOOST_TEST(work.last().contributors == 1U);
  BOOST_TEST(work.complete_total() == 3U);
}

BOOST_FIXTURE_TEST_CASE(a_state_is_taken_if_nothing_is_lost_by_it, Cluster) {
  meet({3});
  train(30, 1, 5);
  RunState state;
  state.image = run.replica.image();
  train(30, 2, 5);
  BOOST_TEST(!recovery.take(state, 3, now, out));  // it has nothing new
  state.image.coverage.push_back({40, 1, {}});
  BOOST_TEST(recovery.take(state, 3, now, out));
  BOOST_TEST(run.examples() == 10U);  // the delta that it lacks is still kept here
  run.replica.forget_through(30, 2);
  state.image.coverage.push_back({50, 1, {}});
  BOOST_TEST(!recovery.take(state, 3, now, out));
  // No member that could merge was found in time, so the one with less gives in.
  recovery.fall_behind(3, now, out);
  state.image.sums.scalars[SumsLayout::kExamples] = 1'000;
  BOOST_TEST(!recovery.take(state, 3, now + 1s, out));
  BOOST_TEST(recovery.take(state, 3, now + 5s, out));
}

BOOST_FIXTURE_TEST_CASE(the_end_waits_for_members_that_train_and_names_those_that_were_not_reached,
                        Cluster) {
  meet({12, 17});
  run.request_stop("user", now, out);
  const auto stop = [](Status& status) { status.phase = Phase::kStopped; };
  const auto measures = [&] {
    ending.on_tick(false, now, out);
    return run.evaluator.is_busy();
  };
  say(12, stop);
  BOOST_TEST(!ending.sees_all());
  BOOST_TEST(!measures());
  BOOST_TEST(run.evaluator.append({}, run.replica.sums().image_scalars(), out));
  say(17, [&](Status& status) {
    stop(status);
    status.kept_rows = 1;  // a best state that this member has yet to fetch
  });
  BOOST_TEST(ending.sees_all());
  BOOST_TEST(!measures());
  say(17, stop);
  BOOST_TEST(measures());

  ending.measured({}, *run.evaluator.complete({.number = out.events.back().evaluation->number}),
                  now, out);
  say(12, [&](Status& status) {
    status.phase = Phase::kConfirmed;
    status.final_id = run.final_record.value().id();
  });
  ending.on_tick(false, now + 10s, out);
  BOOST_CHECK(run.phase == Phase::kConfirmed);
  ending.on_tick(false, now + 16s, out);
  BOOST_CHECK(run.phase == Phase::kDone);
  BOOST_TEST(ending.unreached() == std::vector<PeerId>{17});
}

BOOST_FIXTURE_TEST_CASE(a_member_with_other_deltas_holds_up_the_end_for_ten_seconds, Cluster) {
  meet({12});
  run.request_stop("user", now, out);
  say(12, [](Status& status) {
    status.phase = Phase::kStopped;
    status.applied_hash = 1;
  });
  BOOST_CHECK(time_until(RunEventType::kEvaluate, [&] { ending.on_tick(false, now, out); }) ==
              10'100ms);
}

BOOST_FIXTURE_TEST_CASE(a_finished_member_waits_a_minute_for_the_links_of_the_upload, Cluster) {
  run.set_phase(Phase::kDone, now);
  BOOST_TEST(!ending.may_exit(now + 60s));
  BOOST_TEST(ending.may_exit(now + 61s));
}

BOOST_FIXTURE_TEST_CASE(a_record_with_clearly_less_work_or_another_best_state_is_refused, Cluster) {
  meet({3});
  train(30, 1, 100'000);
  FinalRecord record{.run = kRun, .finisher = 3, .examples = 50'000, .stop = {}, .result = {}};
  ending.adopt(record, {}, now, out);
  BOOST_TEST(!run.final_record);
  Status status;
  status.final_id = record.id();
  BOOST_TEST(!ending.wants_report_of(status));
  record.examples = 90'000;
  record.digest = 1;
  record.kept_row = 0;
  const KeptState best{0, run.replica.sums().image()};
  ending.adopt(record, best, now, out);
  BOOST_TEST(!run.final_record);
  record.kept_digest = digest_of(best.image);
  ending.adopt(record, best, now, out);
  BOOST_TEST(run.final_record.has_value());
}

BOOST_FIXTURE_TEST_CASE(the_others_count_by_their_rates, Cluster) {
  meet({3, 7, 12});
  supply.start(now);
  BOOST_TEST(supply.lookahead(now) == 4.0);  // before any rate is known all count alike
  OwnWork work(run.info.layout());
  for (int i = 0; i <= 10; ++i) {
    work.add_scalar(SumsLayout::kExamples, 100);
    supply.publish(work, now + i * 100ms, out);
  }
  BOOST_TEST(supply.rate() == 1'000.0);
  say(3, [](Status& status) { status.rate = 500; });
  say(7, [](Status& status) { status.rate = 2'000; });
  // The third has none yet, and stands for the larger one of two in the middle.
  BOOST_TEST(supply.lookahead(now) == 1 + 0.5 + 2 + 2);
  say(12, [](Status& status) { status.has_train = false; });
  BOOST_TEST(supply.lookahead(now) == 1 + 0.5 + 2);
}

BOOST_FIXTURE_TEST_CASE(a_member_has_at_most_its_share_of_rows_in_flight, Cluster) {
  meet({3, 7, 12});
  supply.start(now);
  RowQueue queue(64);
  // Trains on all rows that are released, publishes them, and returns their number.
  const auto train_all = [&] {
    std::int64_t rows = 0;
    while (supply.feed(queue, now) == Supply::kHeldBack && queue.pushed() > queue.popped()) {
      OwnWork work(run.info.layout());
      while (const auto range = queue.pop()) work.add_scalar(SumsLayout::kExamples, range->count);
      const std::int64_t more = work.unsent_scalar(SumsLayout::kExamples);
      supply.publish(work, now, out);
      run.replica.sums().add({SumsLayout::kExamples, -more});  // the limit stays as it was
      rows += more;
    }
    return rows;
  };
  const auto is_quarter_of = [&](std::int64_t rows, std::int64_t all) {
    return rows <= all / 4 && rows + BlockPlan::block_rows(run.info.trained_rows()) > all / 4;
  };
  const auto acknowledge_all = [&] {
    for (const PeerId id : {3, 7}) {
      recovery.on_ack(id, {kRun, run.replica.self(), run.replica.last_seq()}, now, out);
    }
  };
  BOOST_TEST(is_quarter_of(train_all(), 1'000));
  now += 1min;
  for (const PeerId id : {3, 7, 12}) say(id);
  BOOST_TEST(train_all() == 0);  // neither time nor other messages release rows
  acknowledge_all();
  BOOST_TEST(is_quarter_of(train_all(), 1'000));
  // Later, when steps are short, there may be more.
  train(30, 1, 12'000);
  acknowledge_all();
  BOOST_TEST(is_quarter_of(train_all(), 1'500));
}

BOOST_AUTO_TEST_CASE(the_window_of_a_private_part_holds_one_of_its_own_blocks) {
  RunSettings settings;
  settings.is_sharded = true;
  Cluster cluster(settings);
  cluster.own.data->part = std::make_shared<const PartSummary>(PartSummary{.rows = 1'000'000});
  cluster.own.data->laid_out_for = kRun;
  cluster.meet({3, 7, 12, 13, 14});
  cluster.supply.start(cluster.now);
  RowQueue queue(64);
  BOOST_CHECK(cluster.supply.feed(queue, cluster.now) == Supply::kHeldBack);
  BOOST_TEST(queue.pop().value().count == 256U);  // the run's own blocks have 64 rows
  BOOST_CHECK(!queue.pop());
}

BOOST_FIXTURE_TEST_CASE(a_rate_limit_releases_so_many_rows, Cluster) {
  own.options.rate_limit = 1'000;
  supply.start(now);
  BOOST_TEST(supply.allowance(64, now) == 0.0);
  BOOST_TEST(supply.allowance(64, now + 100ms) == 100.0);
  BOOST_TEST(supply.take(60, now + 100ms).front().count == 60U);
  BOOST_TEST(supply.allowance(64, now + 100ms) == 40.0);
  BOOST_TEST(supply.allowance(64, now + 10s) == 264.0);  // a pause is not caught up with
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace hogwild::sgd
