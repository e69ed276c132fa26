#include "sgd/replica/admission.hpp"

#include <boost/test/unit_test.hpp>
#include <chrono>
#include <functional>
#include <map>
#include <vector>

#include "tests/sgd/replica/toy_run.hpp"

namespace hogwild::sgd {

BOOST_AUTO_TEST_SUITE(admission)

namespace {

using namespace std::chrono_literals;

/// Members start in the order of their ids.
constexpr PeerId kEarlier = 3;
constexpr PeerId kSelf = 10;
constexpr PeerId kLater = 12;

Status loaded() { return status_in(0); }

Status in_run(RunId run, std::uint64_t examples, Phase phase = Phase::kTraining) {
  Status status = status_in(run);
  status.examples = examples;
  status.phase = phase;
  return status;
}

/// A member that has loaded its data, and others that repeat their `statuses`.
struct Newcomer {
  explicit Newcomer(const RunSettings& settings = {})
      : own{.id = kSelf, .start_time = 10, .options = {.settings = settings, .given = {}}} {
    own.data = LocalData{.has_train = true, .constants = toy_constants(), .nonzeros = 500'000};
    admission.data_loaded(now);
  }
  /// Lets time pass until this member creates a run, or for an hour. Returns that time.
  std::chrono::nanoseconds create(const std::function<void()>& on_tick = [] {}) {
    const Instant begin = now;
    for (; now - begin < 1h; now += 250ms) {
      on_tick();
      hear_all();
      created = admission.create(now).value();
      if (created) break;
    }
    return now - begin;
  }
  void hear_all() {
    std::vector<MemberView> members;
    for (const auto& [id, status] : statuses) members.push_back({.id = id, .start_time = id.bits});
    own.peers.set(members, now);
    for (const auto& [id, status] : statuses) {
      if (status) own.peers.hear(id, *status, now);
    }
  }

  Instant now{1h};
  LocalMember own;
  Admission admission{own};
  std::map<PeerId, std::optional<Status>> statuses;  ///< nothing: that member is silent
  std::optional<RunInfo> created;
};

std::chrono::nanoseconds creation_beside(PeerId other, std::optional<Status> status) {
  Newcomer member;
  member.statuses[other] = std::move(status);
  return member.create();
}

}  // namespace

BOOST_AUTO_TEST_CASE(the_member_with_data_that_started_first_creates_the_run) {
  BOOST_CHECK(creation_beside(kLater, loaded()) == 0s);
  BOOST_CHECK(creation_beside(kEarlier, loaded()) == kPatience);
  Status without_data = loaded();
  without_data.has_train = false;
  BOOST_CHECK(creation_beside(kEarlier, without_data) == 0s);
}

BOOST_AUTO_TEST_CASE(a_run_waits_for_the_expected_members_and_lists_those_with_data) {
  Newcomer member({.expect = 3});
  member.statuses = {{kLater, loaded()}, {13, Status{}}};
  BOOST_CHECK(member.create() == 1h);
  member.statuses[13]->is_loaded = true;
  BOOST_CHECK(member.create() == 0s);
  BOOST_CHECK((member.created.value().founders == std::vector{kSelf, kLater}));
}

BOOST_AUTO_TEST_CASE(a_run_without_a_limit_has_the_epochs_that_are_enough) {
  for (const bool has_limit : {false, true}) {
    Newcomer member({.updates = has_limit ? 500U : 0U});
    member.create();
    BOOST_TEST(member.created.value().settings.epochs == (has_limit ? 0.0 : 100.0));
    BOOST_TEST(member.created.value().settings.early_stopping == (has_limit ? 0U : 60U));
  }
}

BOOST_AUTO_TEST_CASE(a_member_that_may_have_a_run_is_waited_for_but_not_forever) {
  BOOST_CHECK(creation_beside(kLater, std::nullopt) == 10s);
  BOOST_CHECK(creation_beside(kLater, in_run(99, 0, Phase::kJoining)) == kLongestTask);
  Status with_checkpoint;
  with_checkpoint.has_checkpoint = true;
  BOOST_CHECK(creation_beside(kLater, with_checkpoint) == kLongestTask);
}

BOOST_AUTO_TEST_CASE(a_run_is_waited_for_until_requests_for_its_state_have_failed_for_long) {
  BOOST_CHECK(creation_beside(kLater, in_run(99, 5)) == 1h);
  Newcomer member;
  member.statuses[kLater] = in_run(99, 5);
  member.hear_all();
  const auto fail = [&] { member.own.peers.note_answer(kLater, false, member.now); };
  BOOST_CHECK(member.create(fail) == kLongestTask);
}

BOOST_AUTO_TEST_CASE(silent_members_that_replace_each_other_are_not_waited_for_forever) {
  Newcomer member;
  std::uint64_t id = 100;
  BOOST_CHECK(member.create([&] {
    member.statuses = {{PeerId(++id), std::nullopt}};
  }) == kLongestTask);
}

BOOST_AUTO_TEST_CASE(a_finished_run_is_wanted_first_then_clearly_more_work_then_the_lower_id) {
  const auto wanted_of = [](const Status& first, const Status& second) {
    Newcomer member;
    member.statuses = {{kEarlier, first}, {kLater, second}};
    member.hear_all();
    for (const auto& [id, peer] : member.own.peers) {
      static_cast<void>(member.admission.consider(peer, nullptr, member.now));
    }
    return member.admission.wanted_run();
  };
  for (const auto& [winner, loser] : {std::pair(in_run(8, 5, Phase::kDone), in_run(7, 90'000)),
                                      std::pair(in_run(8, 90'000), in_run(7, 50'000)),
                                      std::pair(in_run(7, 80'000), in_run(8, 90'000))}) {
    BOOST_CHECK(wanted_of(winner, loser) == winner.run);
    BOOST_CHECK(wanted_of(loser, winner) == winner.run);
  }
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace hogwild::sgd
