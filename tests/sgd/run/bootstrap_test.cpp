#include "sgd/run/steps/bootstrap.hpp"

#include <boost/test/unit_test.hpp>
#include <chrono>
#include <functional>
#include <map>
#include <vector>

#include "tests/sgd/run/toy_run.hpp"

namespace hogwild::sgd {

BOOST_AUTO_TEST_SUITE(bootstrap)

namespace {

using namespace std::chrono_literals;

/// Members start in the order of their ids, except that member 1 starts last.
constexpr PeerId kEarlier = 3;
constexpr PeerId kSelf = 10;
constexpr PeerId kLater = 12;

Heartbeat loaded() { return make_heartbeat(0); }

Heartbeat in_run(RunId run, std::uint64_t updates, Phase phase = Phase::kTraining) {
  Heartbeat heartbeat = make_heartbeat(run);
  heartbeat.updates = updates;
  heartbeat.phase = phase;
  return heartbeat;
}

/// A member that has loaded its data, among peers that keep repeating their `heartbeats`.
struct NewMember {
  explicit NewMember(const RunSettings& settings = {}, const SettingValues& explicit_settings = {})
      : local{.id = kSelf,
              .start_time = 10,
              .options = {.settings = settings, .explicit_settings = explicit_settings}} {
    local.data = LocalData{.has_train = true, .constants = toy_constants(), .nonzeros = 500'000};
    bootstrap.on_data_loaded(now);
  }
  /// Advances time until this member creates a run, for at most an hour. Returns the elapsed time.
  std::chrono::nanoseconds create(const std::function<void()>& on_tick = [] {}) {
    const Instant begin = now;
    for (; now - begin < 1h; now += 250ms) {
      on_tick();
      receive_heartbeats();
      created = bootstrap.create(now).value();
      if (created) break;
    }
    return now - begin;
  }
  void receive_heartbeats() {
    std::vector<MemberView> members;
    for (const auto& [id, heartbeat] : heartbeats)
      members.push_back({.id = id, .start_time = id == 1 ? 99 : id.bits});
    local.peers.set_members(members, now);
    for (const auto& [id, heartbeat] : heartbeats) {
      if (heartbeat) local.peers.record_heartbeat(id, *heartbeat, now);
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
  BOOST_CHECK(time_to_create_with(kEarlier, loaded()) == kMinLeaderTimeout);
  Heartbeat without_data = loaded();
  without_data.has_train = false;
  BOOST_CHECK(time_to_create_with(kEarlier, without_data) == 0s);
  NewMember idle;
  idle.local.options.is_trainer = false;
  BOOST_CHECK(idle.create() == 1h);
}

BOOST_AUTO_TEST_CASE(a_run_waits_for_the_expected_members_and_lists_only_compatible_members) {
  NewMember member({.expect = 5});
  member.heartbeats = {
      {1, loaded()}, {kLater, loaded()}, {13, Heartbeat{}}, {14, loaded()}, {15, loaded()}};
  member.heartbeats[14]->has_shard = true;
  member.heartbeats[15]->text_id = 7;  // a younger member with different text exits
  BOOST_CHECK(member.create() == 1h);
  member.heartbeats[13]->is_loaded = true;
  BOOST_CHECK(member.create() == 0s);
  BOOST_CHECK((member.created.value().initial_members == std::vector<PeerId>{1, kSelf, kLater}));
}

BOOST_AUTO_TEST_CASE(data_sets_are_compared_by_content_and_not_by_file_name) {
  NewMember member({}, {{"train", "here.svm"}});
  member.local.data->has_test = true;
  member.local.data->test_fingerprint = 5;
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
    NewMember member({.updates = has_limit ? 500U : 0U});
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
  const auto fail = [&] { member.local.peers.record_response(kLater, false, member.now); };
  BOOST_CHECK(member.create(fail) == kTaskTimeout);
}

BOOST_AUTO_TEST_CASE(a_succession_of_silent_members_cannot_block_creation_forever) {
  NewMember member;
  std::uint64_t id = 100;
  BOOST_CHECK(member.create([&] {
    member.heartbeats = {{PeerId(++id), std::nullopt}};
  }) == kTaskTimeout);
}

BOOST_AUTO_TEST_CASE(a_finished_run_wins_then_a_run_that_is_clearly_ahead_then_the_lower_id) {
  const auto choose_target = [](const Heartbeat& first, const Heartbeat& second) {
    NewMember member;
    member.heartbeats = {{kEarlier, first}, {kLater, second}};
    member.receive_heartbeats();
    for (const auto& [id, peer] : member.local.peers) {
      static_cast<void>(member.bootstrap.consider_run(peer, nullptr, member.now));
    }
    return member.bootstrap.target_run();
  };
  for (const auto& [winner, loser] : {std::pair(in_run(8, 5, Phase::kDone), in_run(7, 90'000)),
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
    bootstrap.clear_target_run();
    return bootstrap.consider_run(*local.peers.find(kLater), current, now);
  };
  BOOST_TEST(is_targeted(in_run(8, 0)));
  BOOST_TEST(!is_targeted(in_run(8, 0, Phase::kJoining)));
  const RunContext joined(
      local, {.id = 7, .settings = {}, .constants = toy_constants(), .initial_members = {}}, 0.0,
      now);
  BOOST_TEST(!is_targeted(in_run(8, 0), &joined));
  BOOST_TEST(is_targeted(in_run(8, 90'000), &joined));
  local.peers.find(kLater)->retry_at = now + 1s;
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
    BOOST_TEST(member.bootstrap.is_checkpoint_ahead_of(*member.local.peers.find(kLater)) ==
               (has < 5));
  }
  BOOST_TEST(member.bootstrap.take_checkpoint().state.stop.has_value());
  NewMember other({.epochs = 9, .expect = 2}, {{"epochs", "9"}, {"expect", "2"}});
  other.bootstrap.set_checkpoint(saved);
  const Snapshot resumed = other.bootstrap.take_checkpoint();
  BOOST_TEST(resumed.spec.id == saved.spec.id);
  BOOST_TEST(resumed.spec.settings.expect == 2U);
  BOOST_TEST(resumed.spec.settings.epochs == saved.spec.settings.epochs);
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace hogwild::sgd
