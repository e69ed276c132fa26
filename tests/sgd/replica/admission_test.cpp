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

/// Members start in the order of their ids, except that member 1 starts last.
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
  explicit Newcomer(const RunSettings& settings = {}, const SettingTexts& given = {})
      : own{.id = kSelf, .start_time = 10, .options = {.settings = settings, .given = given}} {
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
    for (const auto& [id, status] : statuses)
      members.push_back({.id = id, .start_time = id == 1 ? 99 : id.bits});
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
  BOOST_CHECK(creation_beside(kEarlier, loaded()) == kMinLeaderTimeout);
  Status without_data = loaded();
  without_data.has_train = false;
  BOOST_CHECK(creation_beside(kEarlier, without_data) == 0s);
  Newcomer idle;
  idle.own.options.trains = false;
  BOOST_CHECK(idle.create() == 1h);
}

BOOST_AUTO_TEST_CASE(a_run_waits_for_the_expected_members_and_lists_those_with_the_same_data) {
  Newcomer member({.expect = 5});
  member.statuses = {
      {1, loaded()}, {kLater, loaded()}, {13, Status{}}, {14, loaded()}, {15, loaded()}};
  member.statuses[14]->is_part = true;
  member.statuses[15]->text_id = 7;  // it started later with other text, so it leaves
  BOOST_CHECK(member.create() == 1h);
  member.statuses[13]->is_loaded = true;
  BOOST_CHECK(member.create() == 0s);
  BOOST_CHECK((member.created.value().founders == std::vector<PeerId>{1, kSelf, kLater}));
}

BOOST_AUTO_TEST_CASE(data_contradict_a_run_by_their_content_and_not_by_their_name) {
  Newcomer member({}, {{"train", "here.svm"}});
  member.own.data->has_test = true;
  member.own.data->test_fingerprint = 5;
  RunInfo info{.id = 7, .settings = {}, .constants = toy_constants(), .founders = {}};
  BOOST_TEST(contradiction(member.own, info) == "");
  info.constants.test_fingerprint = 6;
  BOOST_TEST(contradiction(member.own, info).starts_with("the test data has fingerprint"));
  info.constants.train_fingerprint += 1;
  BOOST_TEST(contradiction(member.own, info).starts_with("the training data has fingerprint"));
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

BOOST_FIXTURE_TEST_CASE(a_run_is_not_wanted_before_it_trains_after_a_failure_or_beside_a_larger_one,
                        Newcomer) {
  const auto wants = [&](const Status& status, const JoinedRun* beside = nullptr) {
    statuses[kLater] = status;
    hear_all();
    admission.want_no_run();
    return admission.consider(*own.peers.find(kLater), beside, now);
  };
  BOOST_TEST(wants(in_run(8, 0)));
  BOOST_TEST(!wants(in_run(8, 0, Phase::kJoining)));
  const JoinedRun joined(
      own, {.id = 7, .settings = {}, .constants = toy_constants(), .founders = {}}, 0.0, now);
  BOOST_TEST(!wants(in_run(8, 0), &joined));
  BOOST_TEST(wants(in_run(8, 90'000), &joined));
  own.peers.find(kLater)->ask_again = now + 1s;
  BOOST_TEST(!wants(in_run(8, 0)));
}

BOOST_AUTO_TEST_CASE(a_checkpoint_is_kept_if_it_has_more_and_only_its_expect_changes) {
  Snapshot saved;
  saved.info.id = 7;
  saved.state.image.coverage = {{20, 5, {}}};
  saved.state.stop = StopOrder{100, kSelf, "epochs"};
  Newcomer member;
  member.admission.offer(saved);
  for (const std::uint64_t has : {4U, 5U}) {
    member.statuses[kLater] = in_run(7, 100);
    member.statuses[kLater]->coverage = {{20, has, {}}};
    member.hear_all();
    BOOST_TEST(member.admission.keeps_checkpoint_beside(*member.own.peers.find(kLater)) ==
               (has < 5));
  }
  BOOST_TEST(member.admission.take_checkpoint().state.stop.has_value());
  Newcomer other({.epochs = 9, .expect = 2}, {{"epochs", "9"}, {"expect", "2"}});
  other.admission.offer(saved);
  const Snapshot resumed = other.admission.take_checkpoint();
  BOOST_TEST(resumed.info.id == saved.info.id);
  BOOST_TEST(resumed.info.settings.expect == 2U);
  BOOST_TEST(resumed.info.settings.epochs == saved.info.settings.epochs);
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace hogwild::sgd
