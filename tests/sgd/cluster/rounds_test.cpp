#include "sgd/cluster/train/rounds.hpp"

#include <array>
#include <boost/test/unit_test.hpp>
#include <memory>
#include <set>

#include "tests/sgd/cluster/replica/decoding.hpp"
#include "tests/support/print_ids.hpp"

namespace hogwild::sgd {

BOOST_AUTO_TEST_SUITE(rounds)

namespace {

using namespace std::chrono_literals;
constexpr SumsLayout kLayout(100, 1);
constexpr RunId kRun = 9;
constexpr Instant kStart{1000s};
/// A member of the cluster that is not in the run.
constexpr PeerId kNonMember = 99;

OriginId to_origin(PeerId peer) { return OriginId(10 * peer.bits); }

RoundCommit make_commit(std::size_t members) {
  RoundCommit commit{
      .number = 77, .term = 5, .round = 41, .round_us = 20'000, .has_started = true, .roster = {}};
  for (std::size_t i = 0; i < members; ++i) {
    commit.roster.push_back({OriginId(100 + i), PeerId(200 + i), i % 2 == 0, 1000 * i});
  }
  return commit;
}

/// One member of a synchronous run, with only its Rounds and its Replica.
struct Member {
  Member(PeerId id, RoundOptions options)
      : peer(id),
        replica(kRun, to_origin(id), kLayout, 1U << 20U, ApplyMode::kOnCommit),
        rounds(id, options, replica, timeouts, kStart) {}
  void set_inputs(const RoundInputs& new_inputs) { rounds.set_inputs(inputs = new_inputs); }

  PeerId peer;
  Replica replica;
  Timeouts timeouts;
  Rounds rounds;
  RoundInputs inputs;
  RunOutbox out;
  bool is_up = true;
};

/// The members of one run, driven by the test. Member 1 creates the run.
struct ToyCluster {
  explicit ToyCluster(std::size_t size, RoundOptions options = {}) {
    for (std::size_t i = 0; i < size; ++i) {
      members.push_back(std::make_unique<Member>(PeerId(i + 1), options));
      members.back()->set_inputs({.is_trainer = true, .initial_members = size});
    }
    set_live_members();
    at(1).rounds.create_run(now, at(1).out);
    for (auto& member : members) {
      if (member->peer != 1) member->rounds.follow(at(1).rounds.last_commit(), now);
    }
    for (int i = 0; i < 10 && !at(1).rounds.last_commit().has_started; ++i) {
      run(5ms, /*works=*/false);
    }
    for (const auto& member : members) {
      BOOST_TEST_REQUIRE(member->rounds.is_member());
      BOOST_TEST_REQUIRE(member->rounds.last_commit().has_started);
    }
  }

  Member& at(PeerId id) { return *members[id.bits - 1]; }
  void set_live_members() {
    for (auto& member : members) {
      std::map<PeerId, OriginId> live = {{kNonMember, 0}};
      for (const auto& other : members) {
        if (other->is_up && other != member) live.emplace(other->peer, to_origin(other->peer));
      }
      member->rounds.set_live_members(std::move(live), now);
    }
  }
  void kill(PeerId id) {
    at(id).is_up = false;
    set_live_members();
  }

  /// Delivers datagrams until all outboxes are empty.
  void deliver_all() {
    for (bool is_quiet = false; !is_quiet;) {
      is_quiet = true;
      for (auto& from : members) {
        for (const PeerDatagram& datagram : std::exchange(from->out.datagrams, {})) {
          if (datagram.to == kNonMember) continue;
          Member& to = at(datagram.to);
          if (!from->is_up || !to.is_up || cuts.contains({from->peer, to.peer})) continue;
          is_quiet = false;
          to.rounds.on_datagram(from->peer, datagram.bytes, now, to.out);
        }
      }
    }
  }
  /// Publishes a delta from member `id`, and immediately delivers it to all members except
  /// `without`.
  Bytes publish(PeerId id, std::int64_t value, const std::set<PeerId>& without = {}) {
    DatagramBatch published;
    at(id).replica.publish(std::array{CellDelta{kLayout.scalar_count(), value}}, published);
    for (auto& member : members) {
      if (member->peer == id || !member->is_up || without.contains(member->peer)) continue;
      if (drops_deltas.contains(member->peer)) continue;
      BOOST_REQUIRE(member->replica.apply(published.buffer(), now));
      member->rounds.on_delta(to_origin(id), now, member->out);
    }
    return published.buffer();
  }
  void contribute(PeerId id) {
    Member& member = at(id);
    member.rounds.on_contributed(member.rounds.last_commit().round + 1, now, member.out);
    deliver_all();
  }
  /// Advances time. If `works` is true, every member contributes to each round.
  void run(std::chrono::milliseconds time, bool works = true) {
    for (const Instant end = now + time; now < end; now += 5ms) {
      for (auto& member : members) {
        if (!member->is_up) continue;
        const Rounds& rounds = member->rounds;
        if (works && rounds.is_member() &&
            rounds.contributed_round() <= rounds.last_commit().round) {
          publish(member->peer, 1);
          contribute(member->peer);
        }
        RoundInputs inputs = member->inputs;  // the ranking is by id
        for (PeerId id = 1; id < member->peer; ++id.bits) {
          inputs.members_ahead += at(id).is_up && !cuts.contains({id, member->peer}) ? 1 : 0;
        }
        member->rounds.set_inputs(inputs);
        member->rounds.on_tick(now, member->out);
      }
      deliver_all();
    }
  }
  [[nodiscard]] std::uint64_t committed_round(PeerId id) {
    return at(id).rounds.last_commit().round;
  }
  [[nodiscard]] std::int64_t first_sum(PeerId id) { return at(id).replica.sums().sum(0); }

  Instant now = kStart;
  std::vector<std::unique_ptr<Member>> members;
  std::set<std::pair<PeerId, PeerId>> cuts;  ///< Directed links that drop all round messages.
  std::set<PeerId> drops_deltas;             ///< Members that receive round messages but no deltas.
};

}  // namespace

BOOST_AUTO_TEST_CASE(commits_and_reports_round_trip) {
  const RoundCommit commit = make_commit(5);
  const auto fragments = encode_commit(kRun, commit);
  BOOST_TEST_REQUIRE(fragments.size() == 1U);
  BOOST_CHECK(checked_decode<RoundMessage>(fragments[0]).commit == commit);
  const RoundReport report{.peer = 2,
                           .origin = 3,
                           .is_trainer = true,
                           .is_leaving = true,
                           .commit_number = 4,
                           .contributed_round = 5,
                           .last_seq = 600};
  const RoundReport got = checked_decode<RoundMessage>(encode_round_report(kRun, report)).report;
  BOOST_TEST(got.last_seq == 600U);
  BOOST_TEST(got.is_leaving);
}

BOOST_AUTO_TEST_CASE(a_large_roster_is_split_into_fragments_that_fit_into_datagrams) {
  RoundCommit commit = make_commit(300);
  for (RosterEntry& entry : commit.roster) entry.last_seq = ByteReader::kMaxCounter;
  commit.number = commit.term = commit.round = commit.round_us = ByteReader::kMaxCounter;
  const auto fragments = encode_commit(kRun, commit);
  BOOST_TEST(fragments.size() == 7U);
  std::size_t entries = 0;
  for (const Bytes& fragment : fragments) {
    BOOST_TEST(fragment.size() <= kMaxPayloadBytes);
    entries += decode<RoundMessage>(fragment).value().commit.roster.size();
  }
  BOOST_TEST(entries == 300U);
}

// The numbers after it would exceed the limit of every decoder.
BOOST_AUTO_TEST_CASE(an_implausibly_large_commit_number_is_rejected) {
  ToyCluster cluster(2);
  RoundCommit commit = cluster.at(2).rounds.last_commit();
  commit.number = ByteReader::kMaxCounter;
  Member& member = cluster.at(2);
  BOOST_TEST(
      !member.rounds.on_datagram(1, encode_commit(kRun, commit)[0], cluster.now, member.out));
}

BOOST_AUTO_TEST_CASE(a_forwarded_report_is_ignored_if_the_member_reports_directly) {
  ToyCluster cluster(3);
  const std::uint64_t round = cluster.committed_round(1);
  const Bytes forged = encode_round_report(kRun, {.peer = 2,
                                                  .origin = 20,
                                                  .is_trainer = true,
                                                  .commit_number = 0,
                                                  .contributed_round = round + 1'000,
                                                  .last_seq = 1'000});
  cluster.at(1).rounds.on_datagram(3, forged, cluster.now, cluster.at(1).out);
  cluster.run(1s);
  BOOST_TEST(cluster.committed_round(1) > round + 20);
  BOOST_TEST(cluster.committed_round(1) < round + 1'000);
  BOOST_TEST(cluster.at(1).rounds.counters().stragglers_total == 0U);
}

BOOST_AUTO_TEST_CASE(a_round_commits_only_complete_contributions_and_defers_late_contributions) {
  ToyCluster cluster(2);
  const std::uint64_t round = cluster.committed_round(1);
  cluster.publish(1, 5);
  cluster.contribute(1);
  cluster.publish(2, 7);
  const Bytes late = cluster.publish(2, 9, {1});
  cluster.contribute(2);  // only the first of its two deltas has arrived
  BOOST_TEST(cluster.committed_round(1) == round);
  cluster.run(100ms, /*works=*/false);  // the round expires
  BOOST_TEST(cluster.committed_round(1) > round);
  for (const PeerId id : {1, 2}) BOOST_TEST(cluster.first_sum(id) == 5);
  BOOST_TEST(cluster.at(1).rounds.counters().stragglers_total == 1U);
  BOOST_REQUIRE(cluster.at(1).replica.apply(late, cluster.now));
  cluster.contribute(2);
  cluster.contribute(1);
  cluster.run(100ms, /*works=*/false);
  for (const PeerId id : {1, 2}) BOOST_TEST(cluster.first_sum(id) == 21);
  BOOST_TEST(cluster.at(1).replica.applied_hash() == cluster.at(2).replica.applied_hash());
}

BOOST_AUTO_TEST_CASE(a_round_outlasts_its_deadline_until_half_of_the_contributions_have_arrived) {
  ToyCluster cluster(5);
  const std::uint64_t round = cluster.at(1).rounds.last_commit().round;
  for (const PeerId id : {1, 2}) cluster.contribute(id);
  cluster.run(500ms, /*works=*/false);
  BOOST_TEST(cluster.at(1).rounds.last_commit().round == round);
  cluster.contribute(3);
  cluster.run(20ms, /*works=*/false);
  BOOST_TEST(cluster.at(1).rounds.last_commit().round == round + 1);
  BOOST_CHECK(cluster.at(1).rounds.round_time() > 100ms);  // it has adapted despite the stragglers
}

BOOST_AUTO_TEST_CASE(a_commit_is_applied_when_all_of_its_deltas_have_arrived) {
  ToyCluster cluster(2);
  const std::uint64_t round = cluster.committed_round(2);
  const Bytes lost = cluster.publish(1, 5, {2});
  cluster.contribute(1);
  cluster.contribute(2);
  cluster.run(50ms, /*works=*/false);
  BOOST_TEST(cluster.committed_round(1) > round);
  BOOST_TEST(cluster.committed_round(2) == round);
  BOOST_REQUIRE(cluster.at(2).replica.apply(lost, cluster.now));
  cluster.at(2).rounds.on_delta(10, cluster.now, cluster.at(2).out);
  BOOST_TEST(cluster.committed_round(2) == cluster.committed_round(1));
  BOOST_TEST(cluster.first_sum(2) == 5);
}

// On a slow path, each delta arrives after the next round has begun.
BOOST_AUTO_TEST_CASE(a_member_that_always_misses_the_newest_deltas_keeps_up) {
  ToyCluster cluster(2);
  Bytes late;
  for (int i = 0; i < 20; ++i) {
    const Bytes next = cluster.publish(1, 1, {2});
    cluster.contribute(1);
    cluster.run(50ms, /*works=*/false);
    if (!late.empty()) BOOST_REQUIRE(cluster.at(2).replica.apply(late, cluster.now));
    late = next;
  }
  BOOST_TEST(cluster.committed_round(2) + 2 >= cluster.committed_round(1));
  BOOST_TEST(cluster.first_sum(2) >= cluster.first_sum(1) - 3);
}

// No live member has the deltas of the pending commit, so the next commit replaces it.
BOOST_AUTO_TEST_CASE(deltas_that_only_dead_members_had_are_dropped) {
  ToyCluster cluster(3);
  cluster.publish(1, 5, {2, 3});
  cluster.contribute(1);
  for (const PeerId id : {2, 3}) cluster.contribute(id);
  cluster.kill(1);
  cluster.run(1s);
  for (const PeerId id : {2, 3}) {
    BOOST_TEST(cluster.first_sum(id) ==
               static_cast<std::int64_t>(cluster.at(2).replica.last_committed_seq(20) +
                                         cluster.at(2).replica.last_committed_seq(30)));
    BOOST_TEST(cluster.committed_round(id) > 20U);
  }
}

BOOST_AUTO_TEST_CASE(the_next_member_takes_over_and_the_old_coordinator_follows_it) {
  ToyCluster cluster(3);
  cluster.run(200ms);
  const std::uint64_t round = cluster.committed_round(2);
  cluster.at(1).is_up = false;  // silent, but not yet declared dead
  cluster.run(1400ms);
  BOOST_TEST(cluster.at(2).rounds.coordinator() == 1);
  cluster.run(600ms);
  for (const PeerId id : {2, 3}) BOOST_TEST(cluster.at(id).rounds.coordinator() == 2);
  BOOST_TEST(cluster.committed_round(3) > round + 5);
  cluster.at(1).is_up = true;
  cluster.run(100ms);
  for (const PeerId id : {1, 2, 3}) BOOST_TEST(cluster.at(id).rounds.coordinator() == 2);
  BOOST_TEST(cluster.at(3).rounds.last_commit().term == 2U);
}

BOOST_AUTO_TEST_CASE(a_coordinator_that_wakes_just_after_a_takeover_follows_its_successor) {
  ToyCluster cluster(3);
  cluster.run(200ms);
  cluster.at(1).is_up = false;
  while (cluster.at(2).rounds.coordinator() != 2) cluster.run(5ms);
  cluster.at(1).is_up = true;
  for (int i = 0; i < 10; ++i) {  // it keeps coordinating until it receives a message
    cluster.now += 100ms;
    cluster.at(1).rounds.on_tick(cluster.now, cluster.at(1).out);
  }
  cluster.run(200ms);
  for (const PeerId id : {1, 2, 3}) BOOST_TEST(cluster.at(id).rounds.coordinator() == 2);
}

// The link between the coordinator and one member fails in one or both directions. A third member
// relays their messages.
BOOST_AUTO_TEST_CASE(a_broken_link_excludes_no_member) {
  for (const int directions : {1, 2, 3}) {
    ToyCluster cluster(4);
    if ((directions & 1) != 0) cluster.cuts.emplace(1, 3);
    if ((directions & 2) != 0) cluster.cuts.emplace(3, 1);
    cluster.run(1s);
    const std::uint64_t applied = cluster.at(1).replica.last_committed_seq(30);
    cluster.run(5s);
    for (const PeerId id : {1, 2, 3, 4}) BOOST_TEST(cluster.at(id).rounds.coordinator() == 1);
    BOOST_TEST(cluster.at(1).replica.last_committed_seq(30) > applied + 50);
    BOOST_TEST(cluster.committed_round(3) + 5 > cluster.committed_round(1));
  }
}

// The sender still receives commits, and they include all of its deltas, so only the round number
// shows that its report was lost.
BOOST_AUTO_TEST_CASE(an_empty_contribution_is_relayed_around_a_broken_link) {
  ToyCluster cluster(3, {.is_reproducible = true});
  const std::uint64_t round = cluster.committed_round(1);
  cluster.cuts.emplace(3, 1);
  for (const PeerId id : {1, 2, 3}) cluster.contribute(id);
  cluster.run(1s, /*works=*/false);
  BOOST_TEST(cluster.committed_round(1) > round);
}

BOOST_AUTO_TEST_CASE(rounds_stay_short_while_a_new_coordinator_has_no_report_from_a_member) {
  ToyCluster cluster(4);
  cluster.run(100ms);
  cluster.cuts = {{4, 2}, {4, 3}};
  cluster.kill(1);
  const std::uint64_t round = cluster.committed_round(2);
  cluster.run(5s);
  BOOST_TEST(cluster.committed_round(2) > round + 50);
  BOOST_TEST((cluster.at(2).rounds.round_time() < 50ms));
}

BOOST_AUTO_TEST_CASE(a_member_that_receives_nothing_does_not_take_over) {
  ToyCluster cluster(4);
  for (const PeerId id : {1, 3, 4}) cluster.cuts.emplace(id, 2);
  cluster.run(10s);
  for (const PeerId id : {1, 3, 4}) BOOST_TEST(cluster.at(id).rounds.coordinator() == 1);
  BOOST_TEST(cluster.at(2).rounds.coordinator() == 0);
}

BOOST_AUTO_TEST_CASE(healed_partitions_keep_the_work_of_both_sides) {
  ToyCluster cluster(4);
  const std::set<std::pair<PeerId, PeerId>> partition = {{1, 3}, {1, 4}, {2, 3}, {2, 4},
                                                         {3, 1}, {3, 2}, {4, 1}, {4, 2}};
  cluster.cuts = partition;
  cluster.run(5s);
  BOOST_TEST(cluster.at(1).rounds.coordinator() != cluster.at(3).rounds.coordinator());
  cluster.cuts.clear();
  cluster.run(500ms);
  for (const PeerId id : {1, 2, 3, 4}) {
    BOOST_TEST(cluster.at(id).rounds.coordinator() == cluster.at(1).rounds.coordinator());
  }
  for (auto& member : cluster.members) {
    member->set_inputs({.is_trainer = true, .is_stopping = true, .initial_members = 4});
  }
  cluster.run(500ms, /*works=*/false);
  std::uint64_t published = 0;
  for (const auto& member : cluster.members) published += member->replica.last_seq();
  for (const PeerId id : {1, 2, 3, 4}) {
    BOOST_TEST(cluster.first_sum(id) == static_cast<std::int64_t>(published));
  }
}

BOOST_AUTO_TEST_CASE(a_survivor_continues_alone) {
  ToyCluster cluster(2);
  cluster.run(100ms);
  cluster.kill(1);
  const std::uint64_t round = cluster.committed_round(2);
  cluster.run(5s);
  BOOST_TEST(cluster.committed_round(2) > round + 10);
  BOOST_TEST(!cluster.at(2).rounds.lacks_coordinator(cluster.now));
}

// A regression test for simulator seed 417, in which the coordinator committed one round forever.
BOOST_AUTO_TEST_CASE(a_coordinator_with_a_frozen_replica_commits_no_round) {
  ToyCluster cluster(2);
  const std::uint64_t round = cluster.committed_round(1);
  cluster.publish(2, 1);
  cluster.at(1).replica.freeze();
  cluster.at(1).set_inputs({.is_stopping = true});
  cluster.contribute(2);
  cluster.run(1s, /*works=*/false);
  BOOST_TEST(cluster.committed_round(1) == round);
  BOOST_TEST(cluster.at(2).rounds.coordinator() == 1);  // it still sends keep-alives
}

// Another member may have trained up to the stop order before this member has reached that state.
BOOST_AUTO_TEST_CASE(contributions_are_committed_until_the_state_is_final) {
  for (const bool is_final : {false, true}) {
    ToyCluster cluster(2, {.is_reproducible = true});
    const std::uint64_t before = cluster.at(1).replica.last_committed_seq(20);
    for (auto& member : cluster.members) {
      member->set_inputs({.is_stopping = true, .is_final = is_final});
    }
    cluster.publish(2, 1);
    cluster.contribute(2);
    cluster.run(1s, /*works=*/false);
    for (const PeerId id : {1, 2}) {
      BOOST_TEST(cluster.at(id).replica.last_committed_seq(20) == before + (is_final ? 0 : 1));
    }
  }
}

BOOST_AUTO_TEST_CASE(a_coordinator_that_gets_no_deltas_hands_over) {
  ToyCluster cluster(3);
  cluster.run(200ms);
  cluster.drops_deltas = {1};
  cluster.run(2s);
  for (const PeerId id : {1, 2, 3}) BOOST_TEST(cluster.at(id).rounds.coordinator() == 2);
  const std::uint64_t applied = cluster.at(2).replica.last_committed_seq(30);
  cluster.run(1s);
  BOOST_TEST(cluster.at(2).rounds.coordinator() == 2);
  BOOST_TEST(cluster.at(2).replica.last_committed_seq(30) > applied + 20);
}

// The coordinator's work per report must not grow with the roster, or this test takes minutes.
BOOST_AUTO_TEST_CASE(a_thousand_members_join_at_once_and_complete_rounds) {
  constexpr std::size_t kMembers = 1000;
  Instant now = kStart;
  Replica replica(kRun, 10, kLayout, 1U << 20U, ApplyMode::kOnCommit);
  Timeouts timeouts;
  timeouts.set_member_count(kMembers);
  Rounds rounds(1, {}, replica, timeouts, now);
  std::map<PeerId, OriginId> live;
  for (PeerId id = 2; id.bits <= kMembers; ++id.bits) live.emplace(id, to_origin(id));
  rounds.set_live_members(std::move(live), now);
  rounds.set_inputs({.is_trainer = true, .initial_members = kMembers});
  RunOutbox out;
  rounds.create_run(now, out);
  std::size_t datagrams = 0;
  const auto report_all = [&](std::uint64_t contributed_round) {
    for (PeerId id = 2; id.bits <= kMembers; ++id.bits) {
      const RoundReport report{.peer = id,
                               .origin = to_origin(id),
                               .is_trainer = true,
                               .commit_number = rounds.last_commit().number,
                               .contributed_round = contributed_round};
      rounds.on_datagram(id, encode_round_report(kRun, report), now, out);
      datagrams += std::exchange(out.datagrams, {}).size();
    }
  };
  report_all(0);
  now += 1s;
  rounds.on_tick(now, out);
  BOOST_TEST(rounds.last_commit().roster.size() == kMembers);
  BOOST_TEST_REQUIRE(rounds.last_commit().has_started);
  const std::uint64_t round = rounds.last_commit().round;
  for (std::uint64_t next = round + 1; next <= round + 3; ++next) {
    now += rounds.round_time();
    rounds.on_contributed(next, now, out);
    BOOST_TEST(rounds.last_commit().round == next - 1);
    report_all(next);
    BOOST_TEST(rounds.last_commit().round == next);
  }
  BOOST_TEST(datagrams < 5 * kMembers * 23);  // a commit has 23 fragments
}

BOOST_AUTO_TEST_CASE(a_coordinator_that_leaves_hands_over) {
  ToyCluster cluster(3);
  cluster.run(100ms);
  cluster.at(1).set_inputs({.is_leaving = true});
  cluster.run(100ms);
  BOOST_TEST(!cluster.at(1).rounds.is_member());
  for (const PeerId id : {1, 2, 3}) BOOST_TEST(cluster.at(id).rounds.coordinator() == 2);
  BOOST_TEST(cluster.at(2).rounds.counters().elections_total == 2U);
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace hogwild::sgd
