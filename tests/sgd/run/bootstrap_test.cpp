#include "sgd/run/steps/bootstrap.hpp"

#include <chrono>
#include <map>
#include <optional>
#include <utility>
#include <vector>

#include "tests/sgd/run/toy_member.hpp"
#include "tests/support/function_ref.hpp"
#include "tests/support/unit_test.hpp"

namespace hogwild::sgd {

BOOST_AUTO_TEST_SUITE(bootstrap)

namespace {

using namespace std::chrono_literals;

/// Members start in the order of their ids, except that member 1 starts last.
constexpr PeerId kEarlier = 3;
constexpr PeerId kSelf = 10;
constexpr PeerId kLater = 12;

/// Returns the heartbeat of a member that has data and agrees with the settings of kSelf.
Heartbeat loaded() {
  Heartbeat heartbeat = make_heartbeat(0);
  heartbeat.names_training_data = true;
  heartbeat.decider = kSelf;
  return heartbeat;
}

Heartbeat in_run(RunId run, std::uint64_t updates, Phase phase = Phase::kTraining) {
  Heartbeat heartbeat = make_heartbeat(run);
  heartbeat.updates = updates;
  heartbeat.phase = phase;
  return heartbeat;
}

/// A member that has loaded its data, among peers that keep repeating their `heartbeats`.
struct NewMember {
  explicit NewMember(RunOptions options = {})
      : local(std::move(options), kSelf, /*start_time=*/10, /*seed=*/1, now) {
    LocalData data = toy_data();
    data.test_fingerprint = 5;
    local.set_data(std::move(data));
    bootstrap.on_data_loaded(now);
  }
  /// Advances time until this member creates a run, for at most an hour. Returns the elapsed time.
  std::chrono::nanoseconds create(FunctionRef<void()> on_tick = [] {}) {
    const Instant begin = now;
    for (; now - begin < 1h; now += 250ms) {
      on_tick();
      receive_heartbeats();
      if (const auto plan = bootstrap.plan_run(now)) {
        created = build_first_snapshot(*plan).value().spec;
        break;
      }
    }
    return now - begin;
  }
  void receive_heartbeats() {
    std::vector<MemberView> members;
    for (const auto& [id, heartbeat] : heartbeats)
      members.push_back({.id = id, .start_time = id == 1 ? 99 : id.bits, .name = "peer"});
    local.peers().set_members(members, now);
    for (const auto& [id, heartbeat] : heartbeats) {
      if (heartbeat) local.peers().record_heartbeat(id, *heartbeat, now);
    }
  }

  Instant now{1h};
  LocalMember local;
  Bootstrap bootstrap{local};
  std::map<PeerId, std::optional<Heartbeat>> heartbeats;  ///< A peer without a value is silent.
  std::optional<RunSpec> created;
};

std::chrono::nanoseconds time_to_create_with(PeerId other, std::optional<Heartbeat> heartbeat) {
  NewMember member;
  member.heartbeats[other] = std::move(heartbeat);
  return member.create();
}

}  // namespace

BOOST_AUTO_TEST_CASE(the_oldest_member_with_data_creates_the_run) {
  BOOST_CHECK(time_to_create_with(kLater, loaded()) == 0s);
  BOOST_CHECK(time_to_create_with(kEarlier, make_decider_heartbeat(kEarlier)) == kMinLeaderTimeout);
  Heartbeat without_data = loaded();
  without_data.has_train = false;
  BOOST_CHECK(time_to_create_with(kEarlier, without_data) == 0s);
  NewMember idle({.settings = {}, .explicit_settings = {}, .is_trainer = false});
  BOOST_CHECK(idle.create() == 1h);
}

BOOST_AUTO_TEST_CASE(a_run_waits_for_the_expected_members_and_lists_only_compatible_members) {
  NewMember member({.settings = {.expect = 5}, .explicit_settings = {}});
  member.heartbeats = {
      {1, loaded()}, {kLater, loaded()}, {13, Heartbeat{}}, {14, loaded()}, {15, loaded()}};
  member.heartbeats[14]->shard = ShardKey{4, 10};
  member.heartbeats[15]->text_id = 7;  // a younger member with different text exits
  BOOST_CHECK(member.create() == 1h);
  member.heartbeats[13]->is_loaded = true;
  BOOST_CHECK(member.create() == 0s);
  BOOST_CHECK((member.created.value().initial_members == std::vector<PeerId>{1, kSelf, kLater}));
}

// The member may still refuse the settings, and must not count towards --expect then.
BOOST_AUTO_TEST_CASE(the_decider_waits_one_timeout_for_a_member_that_has_not_agreed) {
  Heartbeat undecided = loaded();
  undecided.decider = 0;
  BOOST_CHECK(time_to_create_with(kLater, undecided) == kMinLeaderTimeout + 250ms);
}

BOOST_AUTO_TEST_CASE(a_member_agrees_with_the_decider_unless_its_user_gave_another_value) {
  for (const double epochs : {3, 9}) {
    NewMember member({.settings = {.epochs = 3}, .explicit_settings = {{"epochs", "3"}}});
    member.heartbeats[kEarlier] = make_decider_heartbeat(kEarlier, {.epochs = epochs, .expect = 4});
    member.receive_heartbeats();
    const auto agreed = member.bootstrap.check_agreement(member.now);
    if (epochs == 3) {
      BOOST_TEST(agreed.has_value());
      BOOST_TEST(member.bootstrap.agreed_decider() == kEarlier);
      BOOST_TEST(member.bootstrap.count_attendance(member.now).expected == 4U);
    } else {
      BOOST_TEST_REQUIRE(!agreed);
      BOOST_TEST(agreed.error() == "--epochs is 3 here and 9 on peer, the oldest node with data");
      BOOST_TEST(member.bootstrap.agreed_decider() == 0);
    }
  }
}

BOOST_AUTO_TEST_CASE(the_settings_of_a_younger_member_or_a_member_without_data_have_no_effect) {
  NewMember member({.settings = {.epochs = 3}, .explicit_settings = {{"epochs", "3"}}});
  for (const PeerId id : {kEarlier, kLater})
    member.heartbeats[id] = make_decider_heartbeat(id, {.epochs = 9, .expect = 7});
  member.heartbeats[kEarlier]->has_train = false;
  member.create();
  BOOST_TEST(member.bootstrap.check_agreement(member.now).has_value());
  BOOST_TEST(member.bootstrap.agreed_decider() == kSelf);
  BOOST_TEST(member.created.value().settings.epochs == 3.0);
  BOOST_TEST(member.created.value().settings.expect == RunSettings().expect);
}

BOOST_AUTO_TEST_CASE(a_member_with_other_settings_takes_over_from_the_decider_as_late_as_possible) {
  BOOST_CHECK(time_to_create_with(kEarlier, make_decider_heartbeat(kEarlier, {.epochs = 9})) ==
              kTaskTimeout + kMinLeaderTimeout);
}

BOOST_AUTO_TEST_CASE(with_shards_only_members_that_name_distinct_training_data_are_counted) {
  for (const bool is_sharded : {false, true}) {
    NewMember member(
        {.settings = {.expect = 9, .is_sharded = is_sharded}, .explicit_settings = {}});
    member.heartbeats = {{12, loaded()}, {13, loaded()}, {14, loaded()}, {15, loaded()}};
    member.heartbeats[12]->has_train = false;  // its files are empty
    member.heartbeats[13]->has_train = member.heartbeats[13]->names_training_data = false;
    if (is_sharded) member.heartbeats[14]->shard = member.heartbeats[15]->shard = ShardKey{4, 10};
    member.receive_heartbeats();
    BOOST_TEST(member.bootstrap.count_attendance(member.now).present == (is_sharded ? 3U : 5U));
  }
}

BOOST_AUTO_TEST_CASE(data_sets_are_compared_by_content_and_not_by_file_name) {
  const NewMember member({.settings = {}, .explicit_settings = {{"train", "here.svm"}}});
  RunSpec spec{.id = 7, .settings = {}, .constants = toy_constants(), .initial_members = {}};
  BOOST_TEST(validate_compatibility(member.local, spec).has_value());
  spec.constants.test_fingerprint = 6;
  BOOST_TEST(validate_compatibility(member.local, spec)
                 .error()
                 .starts_with("the test data has fingerprint"));
  spec.constants.train_fingerprint += 1;
  BOOST_TEST(validate_compatibility(member.local, spec)
                 .error()
                 .starts_with("the training data has fingerprint"));
}

BOOST_AUTO_TEST_CASE(a_run_without_a_limit_gets_the_default_epochs_and_finish) {
  for (const bool has_limit : {false, true}) {
    NewMember member({.settings = {.updates = has_limit ? 500U : 0U}, .explicit_settings = {}});
    member.create();
    const RunSettings& settings = member.created.value().settings;
    BOOST_TEST(settings.epochs == (has_limit ? 0.0 : 5.0));
    BOOST_CHECK(settings.finish == (has_limit ? Finish::kNone : Finish::kExact));
    BOOST_TEST(settings.early_stopping == 0U);
  }
}

BOOST_AUTO_TEST_CASE(the_wait_for_a_member_that_may_have_a_run_times_out) {
  BOOST_CHECK(time_to_create_with(kLater, std::nullopt) == 10s);
  BOOST_CHECK(time_to_create_with(kLater, in_run(99, 0, Phase::kJoining)) == kTaskTimeout);
  Heartbeat with_checkpoint;
  with_checkpoint.has_checkpoint = true;
  BOOST_CHECK(time_to_create_with(kLater, with_checkpoint) == kTaskTimeout);
}

BOOST_AUTO_TEST_CASE(the_wait_for_an_existing_run_ends_when_its_snapshot_requests_keep_failing) {
  BOOST_CHECK(time_to_create_with(kLater, in_run(99, 5)) == 1h);
  NewMember member;
  member.heartbeats[kLater] = in_run(99, 5);
  member.receive_heartbeats();
  const auto fail = [&] { member.local.peers().record_response(kLater, false, member.now); };
  BOOST_CHECK(member.create(fail) == kTaskTimeout);
}

BOOST_AUTO_TEST_CASE(a_succession_of_silent_members_cannot_block_creation_forever) {
  NewMember member;
  std::uint64_t id = 100;
  BOOST_CHECK(member.create([&] {
    member.heartbeats = {{PeerId(++id), std::nullopt}};
  }) == kTaskTimeout);
}

BOOST_AUTO_TEST_CASE(a_run_that_is_clearly_ahead_wins_then_a_finished_run_then_the_lower_id) {
  const auto choose_target = [](const Heartbeat& first, const Heartbeat& second) {
    NewMember member;
    member.heartbeats = {{kEarlier, first}, {kLater, second}};
    member.receive_heartbeats();
    for (const auto& [id, peer] : member.local.peers()) {
      if (member.bootstrap.should_join(peer, nullptr, member.now))
        member.local.lifecycle().aim_at(peer.heartbeat.run, member.now);
    }
    return member.local.lifecycle().target_run();
  };
  for (const auto& [winner, loser] : {std::pair(in_run(8, 90'000), in_run(7, 5, Phase::kDone)),
                                      std::pair(in_run(8, 80'000, Phase::kDone), in_run(7, 90'000)),
                                      std::pair(in_run(8, 90'000), in_run(7, 50'000)),
                                      std::pair(in_run(7, 80'000), in_run(8, 90'000))}) {
    BOOST_CHECK(choose_target(winner, loser) == winner.run);
    BOOST_CHECK(choose_target(loser, winner) == winner.run);
  }
}

BOOST_FIXTURE_TEST_CASE(
    a_run_is_not_joined_before_it_trains_during_backoff_or_if_the_current_run_wins, NewMember) {
  const auto is_targeted = [&](const Heartbeat& heartbeat, const RunContext* current = nullptr) {
    heartbeats[kLater] = heartbeat;
    receive_heartbeats();
    return bootstrap.should_join(*local.peers().find(kLater), current, now);
  };
  BOOST_TEST(is_targeted(in_run(8, 0)));
  BOOST_TEST(!is_targeted(in_run(8, 0, Phase::kJoining)));
  const ToyMember joined(kSelf);
  Heartbeat rival = in_run(8, 0);
  rival.job_key = joined.run.job_key();
  BOOST_TEST(!is_targeted(rival, &joined.run));
  rival.updates = 90'000;
  BOOST_TEST(is_targeted(rival, &joined.run));
  rival.job_key += 1;
  BOOST_TEST(!is_targeted(rival, &joined.run));
  local.peers().find(kLater)->retry_at = now + 1s;
  BOOST_TEST(!is_targeted(in_run(8, 0)));
}

BOOST_AUTO_TEST_CASE(a_checkpoint_with_more_deltas_is_resumed_and_only_expect_may_change) {
  Snapshot saved;
  saved.spec.id = 7;
  saved.state.replica.version_vector = {{20, 5, {}}};
  saved.state.stop = StopOrder{100, kSelf, "epochs"};
  NewMember member;
  member.bootstrap.set_checkpoint(saved);
  for (const std::uint64_t has : {4U, 5U}) {
    member.heartbeats[kLater] = in_run(7, 100);
    member.heartbeats[kLater]->version_vector = {{20, has, {}}};
    member.receive_heartbeats();
    BOOST_TEST(member.bootstrap.is_checkpoint_ahead_of(*member.local.peers().find(kLater)) ==
               (has < 5));
  }
  BOOST_TEST(member.bootstrap.take_checkpoint().state.stop.has_value());
  NewMember other({.settings = {.epochs = 9, .expect = 2},
                   .explicit_settings = {{"epochs", "9"}, {"expect", "2"}}});
  other.bootstrap.set_checkpoint(saved);
  const Snapshot resumed = other.bootstrap.take_checkpoint();
  BOOST_TEST(resumed.spec.id == saved.spec.id);
  BOOST_TEST(resumed.spec.settings.expect == 2U);
  BOOST_TEST(resumed.spec.settings.epochs == saved.spec.settings.epochs);
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace hogwild::sgd
