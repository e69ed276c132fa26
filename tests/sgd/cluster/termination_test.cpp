#include "sgd/cluster/end/termination.hpp"

#include <boost/test/unit_test.hpp>
#include <chrono>
#include <string>
#include <vector>

#include "tests/sgd/cluster/toy_cluster.hpp"

namespace hogwild::sgd {

BOOST_AUTO_TEST_SUITE(termination)

using namespace std::chrono_literals;

namespace {

/// A member that has confirmed a record, and has lost the members that a test does not mention.
struct ConfirmedMember : ToyCluster {
  explicit ConfirmedMember(const std::vector<PeerId>& others) {
    add_members(others);
    confirm(/*coordinator=*/others.front());
  }
  /// Confirms the record a second time, as after accepting another member's record.
  void change_record() {
    local.lifecycle().adopt_record(*local.lifecycle().final_record(), now);
    local.lifecycle().confirm(now, out);
  }
  /// Delivers a heartbeat in which `member` confirms the record. `ending` provides the other
  /// fields, and may name another record.
  void hear(PeerId member, Phase phase, EndingSection ending = {}, bool has_changed = false) {
    if (ending.final_record_id == 0) {
      ending.final_record_id = local.lifecycle().final_record()->id();
    }
    send_heartbeat(member, [&](Heartbeat& heartbeat) {
      set_phase(heartbeat, phase);
      heartbeat.running->has_withdrawn_confirmation = has_changed;
      heartbeat.ending = ending;
    });
  }
  /// Waits for the confirmations to time out, and returns true if the models may differ.
  bool warns() {
    BOOST_TEST_REQUIRE(!termination.await_confirmations(now + 16s, out));
    return termination.confirmation().may_differ;
  }
};

}  // namespace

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

BOOST_FIXTURE_TEST_CASE(a_stopped_member_announces_once_that_it_has_the_last_deltas, ToyCluster) {
  add_members({12, 17});
  stop_rules.request_stop(StopReason::kRequested, now, out);
  run.clock().note_stopped(now);
  const auto stop_after_one_delta = [](Heartbeat& heartbeat) {
    set_phase(heartbeat, Phase::kStopped);
    heartbeat.running.value().last_seq = 1;
  };
  const auto announces = [&] {
    local.ticks().clear_change();
    termination.await_record(now, out);
    return local.ticks().has_step();
  };

  send_heartbeat(12, stop_after_one_delta);
  send_heartbeat(17, stop_after_one_delta);
  train(OriginId(120), 1, 100);
  BOOST_TEST(!announces());
  train(OriginId(170), 1, 100);
  BOOST_TEST(announces());
  BOOST_TEST(!announces());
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

BOOST_AUTO_TEST_CASE(a_member_that_has_changed_its_record_counts_against_the_new_record) {
  for (const unsigned changed : {1U, 2U}) {
    ConfirmedMember member({12, 13, 14, 15});  // Member 15 is lost.
    for (const unsigned id : {12U, 13U, 14U}) {
      member.hear(PeerId(id), Phase::kConfirmed, {}, /*has_changed=*/id < 12 + changed);
    }
    BOOST_TEST(member.warns() == (changed == 2));
    BOOST_TEST(member.termination.confirmation().confirmed == 4U);
  }
}

BOOST_AUTO_TEST_CASE(changed_records_cause_no_warning_if_no_member_is_lost) {
  ConfirmedMember member({12});
  member.change_record();
  member.hear(12, Phase::kConfirmed, {}, /*has_changed=*/true);
  BOOST_TEST(!member.termination.await_confirmations(member.now, member.out));
  BOOST_TEST(!member.termination.confirmation().may_differ);
}

BOOST_AUTO_TEST_CASE(a_member_that_has_changed_its_record_leaves_the_count_to_another_member) {
  for (const bool may_differ : {false, true}) {
    ConfirmedMember member({12, 13, 14, 15});
    member.change_record();
    member.add_members({12, 13, 14});  // Member 15 has died.
    for (const unsigned id : {12U, 13U, 14U}) member.hear(PeerId(id), Phase::kConfirmed);
    BOOST_TEST(member.termination.await_confirmations(member.now, member.out).has_value());

    member.hear(12, Phase::kDone, {.may_differ = may_differ});
    BOOST_TEST(!member.termination.await_confirmations(member.now, member.out));
    BOOST_TEST(member.termination.confirmation().may_differ == may_differ);
  }
}

BOOST_AUTO_TEST_CASE(a_member_that_would_warn_after_a_withdrawal_waits_for_another_count) {
  ConfirmedMember member({12, 13});
  member.add_members({12});  // Member 13 is unreachable from here, but not from member 12.
  member.hear(12, Phase::kConfirmed, {}, /*has_changed=*/true);
  BOOST_TEST(member.termination.await_confirmations(member.now, member.out).has_value());

  member.hear(12, Phase::kDone, {}, /*has_changed=*/true);
  BOOST_TEST(!member.warns());
}

// Two slow members would otherwise both win the tie, each with its own record.
BOOST_AUTO_TEST_CASE(a_member_wins_a_tie_against_a_slow_member_only_if_it_is_not_slow_itself) {
  for (const bool is_slow : {false, true}) {
    ConfirmedMember member({12});
    member.election.set_slow(is_slow);
    member.send_heartbeat(12, [](Heartbeat& heartbeat) {
      set_phase(heartbeat, Phase::kStopped);
      heartbeat.running->is_slow = true;
    });
    BOOST_TEST(member.warns() == is_slow);
  }
}

BOOST_AUTO_TEST_CASE(a_majority_warns_if_a_member_has_finished_with_another_record_and_did_not) {
  for (const bool has_warned : {false, true}) {
    ConfirmedMember member({12, 13, 14});
    member.hear(12, Phase::kDone);
    member.hear(13, Phase::kDone);
    member.hear(14, Phase::kDone, {.may_differ = has_warned, .final_record_id = 77});
    BOOST_TEST(member.warns() == !has_warned);
    BOOST_TEST(member.termination.confirmation().lost == std::vector<std::string>{"node14"});
  }
}

// The finished member may warn because the two silent members have changed their record.
BOOST_AUTO_TEST_CASE(a_finished_member_vouches_for_a_majority_only_if_it_does_not_warn) {
  for (const bool has_warned : {false, true}) {
    ConfirmedMember member({12, 13, 14, 15});
    member.add_members({12, 13, 14});
    member.hear(12, Phase::kDone,
                {.is_barrier_complete = true, .may_differ = has_warned, .confirmed_members = 4});
    BOOST_TEST(member.warns() == has_warned);
  }
}

BOOST_AUTO_TEST_CASE(a_member_that_warns_anyway_does_not_list_a_vouched_member_as_lost) {
  ConfirmedMember member({12, 13, 14, 15, 16});
  member.add_members({12, 13});  // Half of the members have died.
  member.hear(12, Phase::kDone,
              {.is_barrier_complete = true, .may_differ = true, .confirmed_members = 3});
  BOOST_TEST(member.warns());
  BOOST_TEST(member.termination.confirmation().lost.size() == 3U);
}

BOOST_AUTO_TEST_CASE(a_member_that_leaves_still_counts_if_it_has_withdrawn_a_confirmation) {
  for (const bool has_withdrawn : {false, true}) {
    ConfirmedMember member({12});
    member.send_heartbeat(12, [&](Heartbeat& heartbeat) {
      set_phase(heartbeat, Phase::kStopped);
      heartbeat.running->has_withdrawn_confirmation = has_withdrawn;
      heartbeat.is_leaving = true;
    });
    BOOST_TEST(member.warns() == has_withdrawn);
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

BOOST_AUTO_TEST_SUITE_END()

}  // namespace hogwild::sgd
