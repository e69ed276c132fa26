#include "sgd/cluster/member/lifecycle.hpp"

#include <boost/test/unit_test.hpp>
#include <chrono>
#include <utility>
#include <vector>

#include "tests/sgd/cluster/toy_member.hpp"

namespace hogwild::sgd {

BOOST_AUTO_TEST_SUITE(lifecycle_transitions)

namespace {

using namespace std::chrono_literals;
using State = Lifecycle::State;
using Presence = Lifecycle::Presence;
using enum Lifecycle::State;

constexpr RunId kRun = 5;
constexpr RunId kOtherRun = 6;
const StopOrder kOrder{100, 3, StopReason::kEpochs};
const StopOrder kInterruption{50, 1, StopReason::kInterrupted};

FinalRecord make_record(PeerId coordinator) {
  return {.run = kRun, .coordinator = coordinator, .stop = kOrder, .result = {}};
}

/// A Lifecycle that has taken the shortest path to a state, one second ago.
struct Member {
  explicit Member(State state) {
    if (state >= kJoining) lifecycle.aim_at(kRun, now);
    if (state >= kFollowing) lifecycle.enter_run(SnapshotSource::kNewRun, now, out);
    if (state == kTraining || state == kDraining) lifecycle.start_workers(now, out);
    if (state == kDraining) lifecycle.stop_workers(now, out);
    if (state >= kStopped) lifecycle.adopt_stop(kOrder, now, out);
    if (state >= kConfirmed) {
      lifecycle.adopt_record(make_record(3), now);
      lifecycle.confirm(now, out);
    }
    if (state == kDone) lifecycle.finish(now, out);
    BOOST_REQUIRE(lifecycle.state() == state);
    advance();
  }
  /// Lets a second pass, in which the events are handled and the heartbeats are sent.
  void advance() {
    now += 1s;
    out = {};
    ticks.clear_deadline();
    ticks.clear_change();
  }
  /// Returns true if the next tick is due immediately and will send heartbeats.
  [[nodiscard]] bool has_announced() const { return ticks.has_change() && ticks.deadline() == now; }
  /// Returns true if the member has just entered `state`, and announces that.
  [[nodiscard]] bool has_become(State state) const {
    return lifecycle.state() == state && lifecycle.state_since() == now && has_announced();
  }
  /// Returns true if the member is still in `state`, without a transition since advance().
  [[nodiscard]] bool has_remained(State state) const {
    return lifecycle.state() == state && lifecycle.state_since() < now;
  }
  /// Returns true if the events since advance() have exactly the types `Events`, in this order.
  template <typename... Events>
  [[nodiscard]] bool has_emitted() const {
    [[maybe_unused]] std::size_t index = 0;
    return out.events.size() == sizeof...(Events) &&
           (std::holds_alternative<Events>(out.events[index++]) && ...);
  }

  Instant now{1h};
  TickSchedule ticks{now};
  Lifecycle lifecycle{ticks, now};
  RunOutbox out;
};

}  // namespace

BOOST_AUTO_TEST_CASE(each_state_has_a_phase_and_only_two_states_have_workers) {
  for (const auto& [state, phase] : {std::pair{kWaiting, Phase::kNoRun},
                                     {kJoining, Phase::kJoining},
                                     {kFollowing, Phase::kTraining},
                                     {kTraining, Phase::kTraining},
                                     {kDraining, Phase::kTraining},
                                     {kStopped, Phase::kStopped},
                                     {kConfirmed, Phase::kConfirmed},
                                     {kDone, Phase::kDone}}) {
    const Member member(state);
    BOOST_CHECK(member.lifecycle.phase() == phase);
    BOOST_TEST(member.lifecycle.has_workers() == (state == kTraining || state == kDraining));
    BOOST_TEST(member.lifecycle.is_staying());
  }
}

BOOST_AUTO_TEST_CASE(the_next_tick_comes_at_the_earliest_requested_time) {
  Member member(kWaiting);
  for (const auto delay : {3s, 1s, 2s}) member.ticks.wake_at(member.now + delay);
  member.ticks.note_change();
  BOOST_CHECK(member.ticks.deadline() == member.now + 1s);
  BOOST_TEST(member.ticks.has_change());
}

// ── Entering a run ──

BOOST_AUTO_TEST_CASE(a_member_without_a_run_is_joining_as_long_as_it_has_a_target) {
  for (const State state : {kWaiting, kJoining}) {
    Member member(state);
    member.lifecycle.aim_at(kOtherRun, member.now);
    BOOST_TEST(member.has_become(kJoining));
    BOOST_TEST(member.lifecycle.target_run() == kOtherRun);
    BOOST_TEST(member.has_emitted<>());
    member.advance();
    member.lifecycle.drop_target(member.now);
    BOOST_TEST(member.has_become(kWaiting));
    BOOST_TEST(member.lifecycle.target_run() == 0);
  }
}

BOOST_AUTO_TEST_CASE(a_member_stays_in_its_run_while_it_aims_at_another_run) {
  for (const State state : {kFollowing, kTraining, kDraining, kStopped, kConfirmed}) {
    Member member(state);
    member.lifecycle.aim_at(kOtherRun, member.now);
    BOOST_TEST(member.lifecycle.target_run() == kOtherRun);
    member.lifecycle.drop_target(member.now);
    BOOST_TEST(member.lifecycle.target_run() == 0);
    BOOST_TEST(member.has_remained(state));
  }
}

BOOST_AUTO_TEST_CASE(entering_a_run_reports_the_source_of_its_snapshot) {
  for (const SnapshotSource source :
       {SnapshotSource::kNewRun, SnapshotSource::kCheckpoint, SnapshotSource::kDonor}) {
    Member member(kJoining);
    member.lifecycle.enter_run(source, member.now, member.out);
    BOOST_TEST(member.has_become(kFollowing));
    BOOST_TEST(member.has_emitted<notice::RunEntered>());
    BOOST_CHECK(last_event<notice::RunEntered>(member.out.events).source == source);
    BOOST_TEST(member.lifecycle.target_run() == 0);
  }
}

BOOST_AUTO_TEST_CASE(entering_another_run_forgets_the_end_of_the_abandoned_run) {
  for (const State state : {kFollowing, kStopped, kConfirmed}) {
    Member member(state);
    if (state == kStopped) member.lifecycle.adopt_record(make_record(3), member.now);
    member.lifecycle.aim_at(kOtherRun, member.now);
    member.lifecycle.enter_run(SnapshotSource::kDonor, member.now, member.out);
    BOOST_TEST(member.has_become(kFollowing));
    BOOST_TEST((member.has_emitted<notice::Warning, notice::RunEntered>()));
    BOOST_TEST(member.lifecycle.has_withdrawn_confirmation() == (state == kConfirmed));
    BOOST_TEST(
        std::get<std::string>(last_event<notice::Warning>(member.out.events).fields[0].second) ==
        hex(kOtherRun));
    BOOST_TEST(!member.lifecycle.stop_order());
    BOOST_TEST(!member.lifecycle.final_record());
  }
}

// ── Training ──

BOOST_AUTO_TEST_CASE(a_member_follows_again_if_its_workers_stop_without_a_stop_order) {
  Member member(kFollowing);
  member.lifecycle.start_workers(member.now, member.out);
  BOOST_TEST(member.has_become(kTraining));
  BOOST_TEST(member.has_emitted<command::StartWorkers>());
  member.advance();
  member.lifecycle.stop_workers(member.now, member.out);
  BOOST_TEST(member.has_become(kDraining));
  BOOST_TEST(member.has_emitted<command::StopWorkers>());
  member.advance();
  member.lifecycle.on_workers_stopped(member.now);
  BOOST_TEST(member.has_become(kFollowing));
}

// ── Ending the run ──

BOOST_AUTO_TEST_CASE(a_stop_order_stops_a_member_without_workers_at_once) {
  Member member(kFollowing);
  member.lifecycle.adopt_stop(kOrder, member.now, member.out);
  BOOST_TEST(member.has_become(kStopped));
  BOOST_TEST(member.has_emitted<notice::StopOrdered>());
  const auto ordered = last_event<notice::StopOrdered>(member.out.events);
  BOOST_TEST(ordered.peer == kOrder.peer);
  BOOST_TEST(ordered.reason == kOrder.text());
}

BOOST_AUTO_TEST_CASE(a_member_with_workers_is_stopped_only_when_they_have_exited) {
  for (const State state : {kTraining, kDraining}) {
    Member member(state);
    member.lifecycle.adopt_stop(kOrder, member.now, member.out);
    if (state == kTraining) {
      BOOST_TEST(member.has_become(kDraining));
      BOOST_TEST((member.has_emitted<notice::StopOrdered, command::StopWorkers>()));
    } else {
      BOOST_TEST(member.has_remained(kDraining));
      BOOST_TEST(member.has_emitted<notice::StopOrdered>());
    }
    member.advance();
    member.lifecycle.on_workers_stopped(member.now);
    BOOST_TEST(member.has_become(kStopped));
  }
}

BOOST_AUTO_TEST_CASE(only_an_earlier_stop_order_replaces_the_first_and_it_causes_no_transition) {
  for (const State state : {kStopped, kConfirmed, kDone}) {
    Member member(state);
    member.lifecycle.adopt_stop({kOrder.updates + 1, 1, StopReason::kRequested}, member.now,
                                member.out);
    member.lifecycle.adopt_stop(kOrder, member.now, member.out);
    BOOST_CHECK(member.lifecycle.stop_order() == kOrder);
    BOOST_TEST(!member.has_announced());
    const StopOrder earlier{kOrder.updates - 1, 9, StopReason::kRequested};
    member.lifecycle.adopt_stop(earlier, member.now, member.out);
    BOOST_CHECK(member.lifecycle.stop_order() == earlier);
    BOOST_TEST(member.has_announced());
    BOOST_TEST(member.has_remained(state));
    BOOST_TEST(member.has_emitted<>());
  }
}

BOOST_AUTO_TEST_CASE(the_model_is_exported_after_a_record_is_adopted_confirmed_and_finished) {
  Member member(kStopped);
  member.lifecycle.adopt_record(make_record(4), member.now);
  BOOST_TEST(member.has_remained(kStopped));
  BOOST_TEST(member.has_announced());
  member.advance();
  member.lifecycle.confirm(member.now, member.out);
  BOOST_TEST(member.has_become(kConfirmed));
  BOOST_TEST(member.has_emitted<notice::StateConfirmed>());
  BOOST_TEST(last_event<notice::StateConfirmed>(member.out.events).coordinator == 4);
  member.advance();
  member.lifecycle.finish(member.now, member.out);
  BOOST_TEST(member.has_become(kDone));
  BOOST_TEST(member.has_emitted<command::ExportModel>());
}

BOOST_AUTO_TEST_CASE(a_record_may_arrive_before_the_workers_have_exited) {
  Member member(kDraining);
  member.lifecycle.adopt_stop(kOrder, member.now, member.out);
  member.lifecycle.adopt_record(make_record(4), member.now);
  BOOST_TEST(member.has_remained(kDraining));
  member.lifecycle.on_workers_stopped(member.now);
  BOOST_TEST(member.lifecycle.final_record().value().coordinator == 4);
}

BOOST_AUTO_TEST_CASE(another_record_withdraws_the_confirmation) {
  Member member(kConfirmed);
  BOOST_TEST(!member.lifecycle.has_withdrawn_confirmation());
  member.lifecycle.adopt_record(make_record(4), member.now);
  BOOST_TEST(member.lifecycle.has_withdrawn_confirmation());
  BOOST_TEST(member.has_become(kStopped));
  BOOST_TEST(member.lifecycle.final_record().value().coordinator == 4);
}

BOOST_AUTO_TEST_CASE(abandoning_a_record_keeps_the_stop_order_and_restarts_the_waits) {
  Member member(kStopped);
  member.lifecycle.adopt_record(make_record(4), member.now);
  member.advance();
  member.lifecycle.abandon_record(member.now);
  BOOST_TEST(member.has_become(kStopped));
  BOOST_TEST(!member.lifecycle.final_record());
  BOOST_CHECK(member.lifecycle.stop_order() == kOrder);
}

BOOST_AUTO_TEST_CASE(a_member_that_confirms_no_longer_aims_at_another_run) {
  Member member(kStopped);
  member.lifecycle.aim_at(kOtherRun, member.now);
  member.lifecycle.adopt_record(make_record(4), member.now);
  member.lifecycle.confirm(member.now, member.out);
  BOOST_TEST(member.lifecycle.target_run() == 0);
}

// ── Leaving ──

BOOST_AUTO_TEST_CASE(a_member_can_leave_in_every_state) {
  for (const auto& [state, next] : {std::pair{kWaiting, kWaiting},
                                    {kJoining, kWaiting},
                                    {kFollowing, kFollowing},
                                    {kTraining, kDraining},
                                    {kDraining, kDraining},
                                    {kStopped, kStopped},
                                    {kConfirmed, kConfirmed},
                                    {kDone, kDone}}) {
    Member member(state);
    member.lifecycle.begin_leave(member.now, member.out);
    BOOST_CHECK(member.lifecycle.state() == next);
    BOOST_CHECK(member.lifecycle.presence() == Presence::kLeaving);
    BOOST_TEST(member.has_announced());
    BOOST_TEST(
        (state == kTraining ? member.has_emitted<command::StopWorkers>() : member.has_emitted<>()));
    BOOST_TEST(member.lifecycle.target_run() == 0);
    BOOST_TEST(!member.lifecycle.has_left());
    if (member.lifecycle.has_workers()) member.lifecycle.on_workers_stopped(member.now);
    member.lifecycle.complete_leave();
    BOOST_CHECK(member.lifecycle.presence() == Presence::kGone);
    BOOST_TEST(member.lifecycle.has_left());
    BOOST_TEST(!member.lifecycle.is_interrupted());
  }
}

BOOST_AUTO_TEST_CASE(the_wait_of_a_leaving_member_counts_from_the_exit_of_its_workers) {
  Member member(kTraining);
  member.lifecycle.begin_leave(member.now, member.out);
  BOOST_CHECK(member.lifecycle.leaving_since() == member.now);
  member.advance();
  member.lifecycle.on_workers_stopped(member.now);
  BOOST_CHECK(member.lifecycle.leaving_since() == member.now);
}

BOOST_AUTO_TEST_CASE(the_last_member_out_interrupts_the_run_and_exports_the_model) {
  Member member(kFollowing);
  member.lifecycle.begin_leave(member.now, member.out);
  member.advance();
  member.lifecycle.leave_as_last(kInterruption, member.now, member.out);
  BOOST_TEST(member.has_become(kStopped));
  BOOST_CHECK(member.lifecycle.presence() == Presence::kLastOut);
  BOOST_CHECK(member.lifecycle.stop_order() == kInterruption);
  BOOST_TEST(member.lifecycle.has_left());
  BOOST_TEST(member.lifecycle.is_interrupted());
  member.lifecycle.adopt_record(make_record(1), member.now);
  member.lifecycle.confirm(member.now, member.out);
  member.lifecycle.finish(member.now, member.out);
  BOOST_TEST(
      (member.has_emitted<notice::StopOrdered, notice::StateConfirmed, command::ExportModel>()));
}

// No other member is left to supply the state of an unconfirmed record.
BOOST_AUTO_TEST_CASE(the_last_member_out_of_a_stopped_run_keeps_only_a_confirmed_record) {
  for (const State state : {kStopped, kConfirmed}) {
    Member member(state);
    if (state == kStopped) member.lifecycle.adopt_record(make_record(4), member.now);
    member.lifecycle.begin_leave(member.now, member.out);
    member.advance();
    member.lifecycle.leave_as_last(kInterruption, member.now, member.out);
    BOOST_CHECK(member.lifecycle.state() == state);
    BOOST_TEST(member.lifecycle.final_record().has_value() == (state == kConfirmed));
    BOOST_CHECK(member.lifecycle.stop_order() == kOrder);
    BOOST_TEST(member.lifecycle.is_interrupted() == (state == kStopped));
    BOOST_CHECK(member.ticks.deadline() == member.now);
    BOOST_TEST(member.has_emitted<>());
  }
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace hogwild::sgd
