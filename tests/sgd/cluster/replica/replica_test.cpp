#include "sgd/cluster/replica/replica.hpp"

#include <boost/test/unit_test.hpp>
#include <map>
#include <set>

#include "sgd/learn/workers/pending_delta.hpp"
#include "tests/support/print_ids.hpp"

namespace hogwild::sgd {

BOOST_AUTO_TEST_SUITE(replica)

namespace {

using namespace std::chrono_literals;
using std::chrono::milliseconds;
using Seqs = std::vector<std::uint64_t>;
constexpr SumsLayout kLayout(100, 1);
constexpr RunId kRun = 9;
constexpr Instant kStart{1000s};

Replica make_replica(OriginId self) { return {kRun, self, kLayout, 1U << 20U}; }

/// Publishes one datagram that adds `value` to feature `index`.
Bytes publish(Replica& replica, std::uint32_t index, std::int64_t value) {
  const CellDelta delta{kLayout.scalar_count() + index, value};
  replica.sums().add(delta);
  DatagramBatch out;
  replica.publish(std::array{delta}, out);
  BOOST_TEST_REQUIRE(out.size() == 1U);
  return out.buffer();
}

/// Two replicas, where the test chooses which deltas of `from` reach `to`, and when.
struct LossyLink {
  /// Delivers the deltas with these sequence numbers at time `at`.
  void deliver(std::initializer_list<std::size_t> seqs, milliseconds at) {
    for (const std::size_t seq : seqs) {
      while (sent.size() < seq) sent.push_back(publish(from, 1, 1));
      BOOST_REQUIRE(to.apply(sent[seq - 1], kStart + at));
    }
  }
  /// Returns the sequence numbers that `to` requests at time `at`.
  Seqs requested(milliseconds at) {
    Seqs seqs;
    for (const RepairRequest& request : to.take_due_repairs(kStart + at)) {
      for (const SeqRange& range : request.missing) {
        for (std::uint64_t seq = range.first; seq <= range.last; ++seq) seqs.push_back(seq);
      }
    }
    return seqs;
  }

  Replica from = make_replica(1);
  Replica to = make_replica(2);
  std::vector<Bytes> sent;
};

}  // namespace

BOOST_AUTO_TEST_CASE(the_same_deltas_in_any_order_give_equal_replicas) {
  Replica a = make_replica(1);
  Replica b = make_replica(2);
  Replica c = make_replica(3);
  const Bytes from_a1 = publish(a, 1, 5);
  const Bytes from_a2 = publish(a, 2, -5);
  const Bytes from_b1 = publish(b, 1, 7);
  for (const Bytes* d : {&from_b1, &from_a2, &from_a1}) {
    BOOST_TEST(c.apply(*d, kStart).value() != 0);
  }
  BOOST_TEST(a.apply(from_b1, kStart).value() != 0);
  BOOST_TEST(a.digest() == c.digest());
  BOOST_TEST(a.applied_hash() == c.applied_hash());
  BOOST_TEST(a.sums().sum(1) == 12);
  BOOST_TEST(b.applied_hash() != c.applied_hash());
}

BOOST_AUTO_TEST_CASE(a_replica_knows_whether_a_snapshot_would_gain_or_lose_deltas) {
  Replica a = make_replica(1);
  Replica b = make_replica(2);
  const Bytes from_a = publish(a, 1, 5);
  BOOST_TEST(b.would_gain_deltas(a.snapshot()));
  BOOST_TEST(!a.would_lose_deltas(b.snapshot()));  // its delta is restored from the log
  a.discard_up_to(1, 1);
  BOOST_TEST(a.would_lose_deltas(b.snapshot()));
  BOOST_TEST(b.apply(from_a, kStart).value() != 0);
  BOOST_TEST(!b.would_gain_deltas(a.snapshot()));
  BOOST_TEST(!a.would_lose_deltas(b.snapshot()));
}

// A hostile member could send any sequence number, and iterating up to it would take hours.
BOOST_AUTO_TEST_CASE(sequence_numbers_past_the_window_are_not_a_gain) {
  Replica a = make_replica(1);
  Replica b = make_replica(2);
  BOOST_TEST(b.apply(publish(a, 1, 5), kStart).value() != 0);
  ReplicaSnapshot snapshot = a.snapshot();
  snapshot.version_vector.front().selective_acks = {
      {std::uint64_t{1} << 47U, std::uint64_t{1} << 47U}};
  BOOST_TEST(!b.would_gain_deltas(snapshot));
}

BOOST_AUTO_TEST_CASE(in_sync_mode_a_received_but_uncommitted_delta_is_a_gain) {
  Replica a(kRun, 1, kLayout, 1U << 20U, ApplyMode::kOnCommit);
  Replica b(kRun, 2, kLayout, 1U << 20U, ApplyMode::kOnCommit);
  DatagramBatch out;
  a.publish(std::array{CellDelta{kLayout.scalar_count(), 5}}, out);
  BOOST_TEST(a.commit(std::array{OriginCut{1, 1}}));
  BOOST_TEST(b.apply(out.buffer(), kStart).value() != 0);
  BOOST_TEST(b.would_gain_deltas(a.snapshot()));
  BOOST_TEST(b.commit(std::array{OriginCut{1, 1}}));
  BOOST_TEST(!b.would_gain_deltas(a.snapshot()));
}

BOOST_AUTO_TEST_CASE(a_commit_whose_last_delta_is_missing_fails_and_changes_nothing) {
  Replica from = make_replica(1);
  Replica to(kRun, 2, kLayout, 1U << 20U, ApplyMode::kOnCommit);
  const std::array deltas{publish(from, 1, 1), publish(from, 2, 2)};
  const std::uint64_t before = to.digest();
  BOOST_REQUIRE(to.apply(deltas[0], kStart));
  BOOST_TEST(!to.commit(std::array{OriginCut{1, 2}}));
  BOOST_TEST(to.last_committed_seq(1) == 0U);
  BOOST_TEST(to.digest() == before);

  BOOST_REQUIRE(to.apply(deltas[1], kStart));
  BOOST_TEST(to.commit(std::array{OriginCut{1, 2}}));
  BOOST_TEST(to.digest() == from.digest());
}

BOOST_AUTO_TEST_CASE(a_delta_is_applied_only_once) {
  Replica a = make_replica(1);
  Replica b = make_replica(2);
  const Bytes datagram = publish(a, 3, 4);
  BOOST_TEST(b.apply(datagram, kStart).value() != 0);
  BOOST_TEST(b.apply(datagram, kStart).value() == 0);
  BOOST_TEST(a.apply(datagram, kStart).value() == 0);
  BOOST_TEST(b.sums().sum(3) == 4);
  BOOST_TEST(a.sums().sum(3) == 4);
}

BOOST_FIXTURE_TEST_CASE(a_gap_is_requested_after_the_reorder_delay_and_counted_as_lost, LossyLink) {
  deliver({1, 3}, 0ms);
  BOOST_TEST(to.gaps().at(0).count == 1U);
  BOOST_TEST(requested(0ms).empty());  // the delta may only be reordered
  BOOST_TEST(requested(5ms) == Seqs{2});
  BOOST_TEST(requested(6ms).empty());
  deliver({2}, 7ms);
  BOOST_TEST(to.counters().lost_total == 1U);
  BOOST_TEST(to.counters().repaired_total == 1U);
  BOOST_CHECK(to.next_repair_deadline() == Instant::max());
}

// On a lossy link there is always some gap, so a new gap must not wait for an old gap's backoff.
BOOST_FIXTURE_TEST_CASE(a_new_gap_does_not_wait_for_the_backoff_of_an_old_gap, LossyLink) {
  deliver({1, 3}, 0ms);
  BOOST_TEST(requested(4ms) == Seqs{2});
  deliver({2, 5}, 5ms);  // repairs take a millisecond, and 4 is lost again and again
  for (milliseconds at = 5ms; at < 300ms; at += 1ms) requested(at);
  deliver({7}, 300ms);
  BOOST_TEST(requested(304ms) == Seqs{6});
  deliver({4}, 305ms);
  BOOST_TEST(requested(320ms) == Seqs{6});
}

BOOST_FIXTURE_TEST_CASE(each_gap_has_its_own_retry_timer, LossyLink) {
  deliver({1, 3}, 0ms);
  BOOST_TEST(requested(4ms) == Seqs{2});
  deliver({5}, 3ms);
  BOOST_TEST(requested(7ms) == Seqs{4});
  BOOST_TEST(requested(9ms) == Seqs{2});
  BOOST_TEST(requested(11ms) == Seqs{4});
}

// At 30 % loss, every second attempt fails, because both the NACK and the delta must arrive.
BOOST_FIXTURE_TEST_CASE(backoff_starts_only_after_several_retries, LossyLink) {
  deliver({2}, 0ms);
  std::vector<milliseconds> times;
  for (milliseconds at{0}; at < 2s; at += 1ms) {
    if (!requested(at).empty()) times.push_back(at);
  }
  BOOST_TEST_REQUIRE(times.size() > 10U);
  for (std::size_t i = 1; i <= 4; ++i) BOOST_TEST((times[i] - times[i - 1] <= 5ms));
  BOOST_TEST((times.back() - times[times.size() - 2] >= 50ms));
}

// Every fourth of 400 datagrams is lost, and a repair takes 40 ms.
BOOST_FIXTURE_TEST_CASE(the_retry_interval_adapts_to_slow_repairs, LossyLink) {
  std::multimap<milliseconds, std::size_t> in_flight;
  for (std::size_t i = 0; i < 400; ++i) {
    if (i % 4 != 0) in_flight.emplace(20ms + i * 5ms, i + 1);
  }
  for (milliseconds at{0}; at < 2s; at += 1ms) {
    for (auto [next, end] = in_flight.equal_range(at); next != end; ++next) {
      deliver({next->second}, at);
    }
    for (const std::uint64_t seq : requested(at)) in_flight.emplace(at + 40ms, seq);
  }
  BOOST_TEST(in_flight.size() - 300 < 2 * 100U);  // some are requested twice before it adapts
}

BOOST_FIXTURE_TEST_CASE(tail_loss_is_detected_from_the_reports_of_other_members, LossyLink) {
  to.note_published(from.self(), 1, kStart);
  BOOST_TEST(requested(5ms) == Seqs{1});
}

BOOST_FIXTURE_TEST_CASE(a_gap_behind_many_unrepairable_gaps_is_still_requested, LossyLink) {
  std::set<std::uint64_t> all;
  for (std::size_t seq = 1; seq <= 199; seq += 2) deliver({seq}, 0ms);
  for (milliseconds at{0}; at < 5s; at += 1ms) {
    std::ranges::copy(requested(at), std::inserter(all, all.end()));
  }
  BOOST_TEST(all.size() == 99U);
  for (std::size_t seq = 200; seq <= 400; ++seq) deliver({seq == 300 ? 200 : seq}, 5s);
  for (milliseconds at{5s}; at < 10s; at += 1ms) {
    std::ranges::copy(requested(at), std::inserter(all, all.end()));
  }
  BOOST_TEST(all.contains(300));
}

BOOST_AUTO_TEST_CASE(a_rejected_delta_changes_nothing) {
  Replica a = make_replica(1);
  Replica b = make_replica(2);
  Bytes datagram = publish(a, 3, 4);
  const std::uint64_t before = b.digest();
  Bytes cut(datagram.begin(), datagram.end() - 1);
  BOOST_CHECK(b.apply(cut, kStart).error() == Rejection::kTruncated);
  Bytes far_ahead;
  encode_delta({kRun, 3, 100'000}, std::array{CellDelta{1, 4}}, far_ahead);
  far_ahead.pop_back();
  BOOST_CHECK(b.apply(far_ahead, kStart).error() == Rejection::kTruncated);
  datagram[1] ^= std::byte{1};  // changes the run id
  BOOST_TEST(b.apply(datagram, kStart).value() == 0);
  BOOST_TEST(b.digest() == before);
  BOOST_TEST(b.applied_hash() == 0U);
  BOOST_TEST(b.version_vector().empty());
}

BOOST_AUTO_TEST_CASE(installing_a_snapshot_keeps_the_local_deltas) {
  Replica a = make_replica(1);
  Replica b = make_replica(2);
  const Bytes from_a = publish(a, 1, 5);
  const Bytes from_b = publish(b, 2, 6);
  BOOST_TEST(b.install(a.snapshot()));
  BOOST_TEST(b.sums().sum(1) == 5);
  BOOST_TEST(b.sums().sum(2) == 6);  // restored from the log
  BOOST_TEST(b.apply(from_a, kStart).value() == 0);
  BOOST_TEST(a.apply(from_b, kStart).value() != 0);
  BOOST_TEST(a.digest() == b.digest());
  BOOST_TEST(a.applied_hash() == b.applied_hash());
}

BOOST_AUTO_TEST_CASE(a_snapshot_of_the_wrong_size_is_rejected_without_changes) {
  Replica a = make_replica(1);
  static_cast<void>(publish(a, 1, 5));
  Replica b = make_replica(2);
  ReplicaSnapshot snapshot = a.snapshot();
  snapshot.sums.sums.pop_back();
  BOOST_TEST(!b.install(snapshot));
  BOOST_TEST(b.sums().sum(1) == 0);
}

// Otherwise a hostile member could crash this node, whose next sequence number would be taken.
BOOST_AUTO_TEST_CASE(a_snapshot_with_local_deltas_that_were_never_published_is_rejected) {
  Replica a = make_replica(1);
  Replica b = make_replica(2);
  static_cast<void>(publish(b, 2, 6));
  for (const VersionVectorEntry& forged :
       {VersionVectorEntry{2, 50, {}}, VersionVectorEntry{2, 0, {{50, 50}}},
        VersionVectorEntry{2, 1, {{70, 90}}}, VersionVectorEntry{2, ~std::uint64_t{0} >> 1U, {}}}) {
    ReplicaSnapshot snapshot = a.snapshot();
    snapshot.version_vector.push_back(forged);
    BOOST_TEST(!b.install(snapshot));
    static_cast<void>(publish(b, 3, 1));
  }
  ReplicaSnapshot snapshot = a.snapshot();
  snapshot.version_vector.push_back({2, 1, {}});
  BOOST_TEST(b.install(snapshot));
}

BOOST_FIXTURE_TEST_CASE(a_frozen_replica_applies_nothing_and_requests_nothing, LossyLink) {
  deliver({2}, 0ms);
  BOOST_TEST((to.next_repair_deadline() < Instant::max()));
  to.freeze();
  BOOST_TEST((to.next_repair_deadline() == Instant::max()));
  BOOST_TEST(requested(1h).empty());
  deliver({1}, 1h);
  BOOST_TEST(to.sums().sum(1) == 1);
}

BOOST_AUTO_TEST_CASE(a_value_above_the_limit_is_split_over_several_datagrams) {
  Replica a = make_replica(1);
  Replica b = make_replica(2);
  const CellDelta large{kLayout.scalar_count() + 1, 3 * kMaxSumDelta - 5};
  a.sums().add(large);
  DatagramBatch out;
  a.publish(std::array{large}, out);
  BOOST_TEST(out.size() == 3U);
  for (std::size_t i = 0; i < out.size(); ++i) {
    BOOST_TEST(b.apply(out[i], kStart).value() != 0);
  }
  BOOST_TEST(a.digest() == b.digest());
}

// ── Retired origins ──

namespace {

/// Retires all but `keep` of the other origins.
void retire(Replica& replica, std::size_t keep = 0) {
  replica.retire_ended_origins(keep, [](OriginId) { return false; });
}

}  // namespace

BOOST_AUTO_TEST_CASE(the_longest_unchanged_origins_without_an_owner_are_retired) {
  Replica replica = make_replica(1);
  publish(replica, 1, 1);
  for (const OriginId id : {OriginId(5), OriginId(4), OriginId(3), OriginId(2)}) {
    Replica other = make_replica(id);
    BOOST_REQUIRE(replica.apply(publish(other, 1, 1), kStart));
  }
  replica.retire_ended_origins(2, [](OriginId origin) { return origin == 5; });
  const std::vector<VersionVectorEntry> active{{1, 1, {}}, {2, 1, {}}, {3, 1, {}}, {5, 1, {}}};
  BOOST_CHECK(replica.version_vector() == active);
  BOOST_TEST(replica.find_datagram(4, 1).empty());
  BOOST_TEST(replica.cumulative_ack(4) == 1U);
}

BOOST_AUTO_TEST_CASE(a_retired_origin_ignores_duplicates_and_is_revived_by_a_new_delta) {
  Replica from = make_replica(1);
  Replica to = make_replica(2);
  const std::array deltas{publish(from, 1, 1), publish(from, 2, 2), publish(from, 3, 3)};
  BOOST_REQUIRE(to.apply(deltas[0], kStart));
  BOOST_REQUIRE(to.apply(deltas[2], kStart));
  retire(to);
  BOOST_TEST(to.apply(deltas[0], kStart).value() == OriginId(0));
  BOOST_TEST(to.apply(deltas[2], kStart).value() == OriginId(0));
  to.note_published(1, 1, kStart);
  BOOST_TEST(!to.is_active(1));
  BOOST_TEST(to.is_settled({1, 1, {{3, 3}}}));
  BOOST_TEST(!to.is_settled({1, 3, {}}));
  BOOST_TEST(to.apply(deltas[1], kStart).value() == OriginId(1));
  BOOST_TEST(to.cumulative_ack(1) == 3U);
  BOOST_TEST(to.digest() == from.digest());

  retire(to);
  to.note_published(1, 4, kStart);
  BOOST_CHECK(to.gaps().at(0).missing == std::vector<SeqRange>({{4, 4}}));
}

BOOST_AUTO_TEST_CASE(snapshots_cover_retired_origins) {
  Replica from = make_replica(1);
  Replica donor = make_replica(2);
  Replica joiner = make_replica(3);
  const Bytes first = publish(from, 1, 1);
  BOOST_REQUIRE(donor.apply(first, kStart));
  retire(donor);
  BOOST_TEST(joiner.would_gain_deltas(donor.snapshot()));
  BOOST_TEST(donor.would_lose_deltas(joiner.snapshot()));
  BOOST_TEST(joiner.install(donor.snapshot()));
  BOOST_TEST(!joiner.is_active(1));
  BOOST_TEST(!joiner.would_gain_deltas(donor.snapshot()));
  BOOST_TEST(!joiner.would_lose_deltas(donor.snapshot()));
  BOOST_TEST(joiner.apply(first, kStart).value() == OriginId(0));

  // A logged delta of an origin that the snapshot lists as retired is restored.
  BOOST_REQUIRE(joiner.apply(publish(from, 2, 2), kStart));
  BOOST_TEST(joiner.install(donor.snapshot()));
  BOOST_TEST(joiner.digest() == from.digest());
}

BOOST_AUTO_TEST_CASE(an_origin_is_not_retired_while_a_round_could_commit_its_deltas) {
  Replica from = make_replica(1);
  Replica to(kRun, 2, kLayout, 1U << 20U, ApplyMode::kOnCommit);
  const std::array deltas{publish(from, 1, 1), publish(from, 2, 2), publish(from, 3, 3)};
  BOOST_REQUIRE(to.apply(deltas[0], kStart));
  BOOST_REQUIRE(to.apply(deltas[2], kStart));
  retire(to);
  BOOST_TEST(to.commit(std::array{OriginCut{1, 1}}));
  retire(to);
  BOOST_TEST(to.commit(std::array{OriginCut{1, 1}}));  // a repeated commit
  BOOST_TEST(!to.is_active(1));
  BOOST_TEST(to.last_committed_seq(1) == 1U);
  // The delta past the gap was dropped, so it is accepted a second time.
  for (const Bytes& delta : deltas) BOOST_REQUIRE(to.apply(delta, kStart));
  BOOST_TEST(to.commit(std::array{OriginCut{1, 3}}));
  BOOST_TEST(to.digest() == from.digest());
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace hogwild::sgd
