#include "sgd/cluster/start/bootstrap.hpp"

#include <boost/test/unit_test.hpp>
#include <chrono>
#include <map>
#include <optional>
#include <utility>
#include <vector>

#include "sgd/cluster/start/compatibility.hpp"
#include "tests/sgd/cluster/toy_member.hpp"

namespace hogwild::sgd {

BOOST_AUTO_TEST_SUITE(bootstrap)

namespace {

using namespace std::chrono_literals;

/// Members start in the order of their ids, except that member 1 starts last.
constexpr PeerId kEarlier = 3;
constexpr PeerId kSelf = 10;
constexpr PeerId kLater = 12;

Heartbeat in_run(RunId run, std::uint64_t updates, Phase phase = Phase::kTraining) {
  Heartbeat heartbeat = make_heartbeat(run);
  heartbeat.running->updates = updates;
  set_phase(heartbeat, phase);
  return heartbeat;
}

/// A member that has loaded its data, among peers that keep repeating their `heartbeats`.
struct NewMember {
  explicit NewMember(RunOptions options = {})
      : local(std::move(options), kSelf, /*start_time=*/10, /*seed=*/1, now) {
    LocalData data = toy_data();
    data.test_fingerprint = 5;
    local.set_data(std::move(data));
  }
  /// Returns the heartbeat of a joiner with data that accepts this member's job.
  [[nodiscard]] Heartbeat accepting() const {
    Heartbeat heartbeat = make_defining_heartbeat(local);
    heartbeat.job = {};
    return heartbeat;
  }
  [[nodiscard]] std::string awaited() {
    receive_heartbeats();
    return std::get<Wait>(bootstrap.step(now, out)).text;
  }
  /// Advances time until this member creates a run, for at most an hour. Returns the elapsed time.
  std::chrono::nanoseconds create() {
    const Instant begin = now;
    for (; now - begin < 1h; now += 250ms) {
      receive_heartbeats();
      const Bootstrap::Step step = bootstrap.step(now, out);
      if (const auto* plan = std::get_if<RunPlan>(&step)) {
        created = build_first_snapshot(*plan).value().spec;
        break;
      }
    }
    return now - begin;
  }
  void receive_heartbeats() {
    std::vector<MemberView> members;
    for (const auto& [id, heartbeat] : heartbeats) {
      members.push_back({.id = id, .start_time = id == 1 ? 99 : id.bits, .name = "peer"});
    }
    local.peers().set_members(members, now);
    for (const auto& [id, heartbeat] : heartbeats) {
      if (heartbeat) local.peers().record_heartbeat(id, *heartbeat, now);
    }
  }

  Instant now{1h};
  LocalMember local;
  ReduceServer sum_server{local};
  ReduceCollector collector{local, sum_server};
  Bootstrap bootstrap{local, collector};
  RunOutbox out;
  std::map<PeerId, std::optional<Heartbeat>> heartbeats;  ///< A peer without a value is silent.
  std::optional<RunSpec> created;
};

std::chrono::nanoseconds time_to_create_with(PeerId other, std::optional<Heartbeat> heartbeat) {
  NewMember member;
  member.heartbeats[other] = std::move(heartbeat);
  return member.create();
}

}  // namespace

// tests/sim/traces/defining.txt shows which job the members choose.

BOOST_AUTO_TEST_CASE(the_oldest_member_that_states_the_job_creates_the_run_first) {
  const NewMember twin;
  BOOST_CHECK(time_to_create_with(kLater, make_defining_heartbeat(twin.local)) == 0s);
  BOOST_CHECK(time_to_create_with(kEarlier, make_defining_heartbeat(twin.local)) ==
              kMinCoordinatorTimeout);
  BOOST_CHECK(time_to_create_with(kEarlier, twin.accepting()) == 0s);
}

BOOST_AUTO_TEST_CASE(a_joiner_never_creates_a_run) {
  NewMember joiner({.must_meet_peer = true});
  joiner.bootstrap.allow_start(joiner.now);
  joiner.heartbeats[kLater] = make_defining_heartbeat(NewMember().local);
  BOOST_CHECK(joiner.create() == 1h);
  BOOST_TEST(joiner.awaited() == "peer to create the run");
}

BOOST_AUTO_TEST_CASE(only_members_that_have_accepted_the_job_count_for_expect) {
  NewMember member({.job = {.expect = 3}});
  member.heartbeats = {{1, member.accepting()}};
  BOOST_TEST(member.awaited() == "1 more node (2 of 3, see --expect)");
  member.heartbeats[kLater] = std::nullopt;
  BOOST_TEST(member.awaited().starts_with("a heartbeat from peer"));
  member.heartbeats[kLater] = make_loading_heartbeat();
  BOOST_TEST(member.awaited() == "peer to load its data");
  member.heartbeats[kLater] = make_heartbeat(0);
  BOOST_CHECK(member.create() == 1h);
  BOOST_TEST(member.awaited() == "peer to accept the job");
  member.heartbeats[13] = member.accepting();
  BOOST_CHECK(member.create() == 0s);
  BOOST_CHECK((member.created.value().initial_members == std::vector<PeerId>{1, kSelf, 13}));
}

BOOST_AUTO_TEST_CASE(with_shards_only_members_that_name_distinct_training_data_are_counted) {
  for (const bool is_sharded : {false, true}) {
    NewMember member({.job = {.expect = 9, .is_sharded = is_sharded}});
    for (const std::uint64_t id : {12U, 13U, 14U, 15U}) {
      member.heartbeats[PeerId(id)] = member.accepting();
    }
    member.heartbeats[12]->rows = RowState::kEmpty;  // its files are empty
    member.heartbeats[13]->rows = RowState::kNone;
    if (is_sharded) member.heartbeats[14]->shard = member.heartbeats[15]->shard = ShardKey{4, 10};
    BOOST_TEST(member.awaited().contains(is_sharded ? "3 of 9" : "5 of 9"));
  }
}

BOOST_AUTO_TEST_CASE(a_run_gets_a_refinement_and_without_a_limit_the_default_epochs) {
  for (const bool has_limit : {false, true}) {
    NewMember member({.job = {.updates = has_limit ? std::optional(500U) : std::nullopt}});
    member.create();
    const RunSettings& settings = member.created.value().settings;
    BOOST_TEST(settings.epochs == (has_limit ? 0.0 : 5.0));
    BOOST_CHECK(settings.refinement == Refinement::kExactWithLambda);
  }
}

BOOST_AUTO_TEST_CASE(no_run_is_created_beside_a_member_that_has_one_or_is_about_to) {
  BOOST_CHECK(time_to_create_with(kLater, std::nullopt) == kMaxSilenceWait);
  BOOST_CHECK(time_to_create_with(kLater, in_run(99, 5)) == 1h);
  BOOST_CHECK(time_to_create_with(kLater, in_run(99, 0, Phase::kJoining)) == 1h);
  const Heartbeat with_checkpoint{.waiting = WaitingSection{.has_checkpoint = true}};
  BOOST_CHECK(time_to_create_with(kLater, with_checkpoint) == 1h);
}

BOOST_AUTO_TEST_CASE(a_run_that_has_reached_its_goal_wins_then_a_run_that_is_clearly_ahead) {
  Heartbeat at_goal = in_run(8, 5, Phase::kDone);
  at_goal.ending->has_reached_goal = true;
  const auto choose_target = [](const Heartbeat& first, const Heartbeat& second) {
    NewMember member;
    member.heartbeats = {{kEarlier, first}, {kLater, second}};
    member.receive_heartbeats();
    for (const auto& [id, peer] : member.local.peers()) {
      if (member.bootstrap.should_join(peer, nullptr, member.now)) {
        member.local.lifecycle().aim_at(peer.heartbeat.run, member.now);
      }
    }
    return member.local.lifecycle().target_run();
  };
  for (const auto& [winner, loser] : {std::pair(at_goal, in_run(7, 90'000)),
                                      std::pair(in_run(8, 90'000), in_run(7, 5, Phase::kDone)),
                                      std::pair(in_run(8, 80'000, Phase::kDone), in_run(7, 90'000)),
                                      std::pair(in_run(8, 90'000), in_run(7, 50'000)),
                                      std::pair(in_run(7, 80'000), in_run(8, 90'000))}) {
    BOOST_CHECK(choose_target(winner, loser) == winner.run);
    BOOST_CHECK(choose_target(loser, winner) == winner.run);
  }
}

BOOST_FIXTURE_TEST_CASE(
    a_run_is_not_joined_before_it_trains_during_backoff_or_if_the_current_run_wins, NewMember) {
  const auto is_targeted = [&](const Heartbeat& heartbeat, const RunState* current = nullptr) {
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
  rival.running->updates = 90'000;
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
  saved.state.stop = StopOrder{100, kSelf, StopReason::kEpochs};
  NewMember member;
  member.bootstrap.set_checkpoint(saved);
  for (const std::uint64_t has : {4U, 5U}) {
    member.heartbeats[kLater] = in_run(7, 100);
    member.heartbeats[kLater]->running->version_vector = {{20, has, {}}};
    member.receive_heartbeats();
    BOOST_TEST(member.bootstrap.is_checkpoint_ahead_of(*member.local.peers().find(kLater)) ==
               (has < 5));
  }
  BOOST_TEST(member.bootstrap.take_checkpoint().state.stop.has_value());
  NewMember other({.job = {.epochs = 9, .expect = 2}});
  other.bootstrap.set_checkpoint(saved);
  const Snapshot resumed = other.bootstrap.take_checkpoint();
  BOOST_TEST(resumed.spec.id == saved.spec.id);
  BOOST_TEST(resumed.spec.settings.expect == 2U);
  BOOST_TEST(resumed.spec.settings.epochs == saved.spec.settings.epochs);
}

BOOST_AUTO_TEST_CASE(a_run_keeps_its_guessed_task_if_a_member_guesses_another) {
  const RowIdentity as_classes{.loss = Loss::kLogistic};
  RunSpec spec;
  spec.job = define_job({}, RowIdentity{.loss = Loss::kSquared});
  spec.settings.loss = Loss::kSquared;
  spec.settings.is_loss_automatic = true;
  const auto has_conflict = [&](const JobOptions& options) {
    const Job job = define_job(options, as_classes);
    return find_run_conflict(job, spec, /*is_finished=*/false).has_value();
  };
  BOOST_TEST(!has_conflict({}));
  BOOST_TEST(has_conflict({.loss = Loss::kLogistic}));

  spec.settings.is_loss_automatic = false;
  BOOST_TEST(has_conflict({}));
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace hogwild::sgd
