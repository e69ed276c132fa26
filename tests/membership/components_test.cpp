// Tests of the small components: RTT estimate, broadcast queue, tombstones, probe order and
// counters.
#include <boost/test/unit_test.hpp>
#include <set>

#include "membership/prober.hpp"
#include "membership/types/counters.hpp"
#include "membership/types/member.hpp"
#include "membership/types/wire.hpp"
#include "membership/view/broadcast_queue.hpp"
#include "membership/view/member_table.hpp"
#include "tests/membership/test_members.hpp"

namespace hogwild::membership {

using namespace std::chrono_literals;

namespace {

/// Returns the updates that `queue` puts into a gossip packet of at most `bytes` bytes.
std::vector<MemberUpdate> take_updates(BroadcastQueue& queue, std::size_t bytes,
                                       std::uint32_t transmits, std::uint64_t excluded = 0) {
  auto packet = encode(Packet{.type = PacketType::kGossip});
  queue.fill_packet(packet, bytes, transmits, excluded);
  return decode_packet(packet)->updates;
}

}  // namespace

BOOST_AUTO_TEST_SUITE(components)

// ── RTT estimate ──

BOOST_AUTO_TEST_CASE(timeout_is_the_maximum_before_the_first_sample) {
  BOOST_CHECK(RttEstimator().timeout(30ms, 300ms) == 300ms);
  BOOST_TEST(!RttEstimator().smoothed().has_value());
}

BOOST_AUTO_TEST_CASE(timeout_is_smoothed_rtt_plus_four_deviations_within_bounds) {
  RttEstimator rtt;
  rtt.add(40ms);  // deviation 20 ms
  BOOST_CHECK(rtt.timeout(30ms, 300ms) == 120ms);
  BOOST_CHECK(rtt.timeout(200ms, 300ms) == 200ms);
  BOOST_CHECK(rtt.timeout(30ms, 100ms) == 100ms);
  rtt.add(48ms);  // deviation 20 - 20/4 + 8/4 = 17, smoothed 41
  BOOST_CHECK(rtt.timeout(30ms, 300ms) == 109ms);
  BOOST_CHECK(*rtt.smoothed() == 41ms);
}

// ── Broadcast queue ──

BOOST_AUTO_TEST_CASE(newer_rumor_about_a_subject_replaces_the_older) {
  BroadcastQueue queue;
  queue.enqueue(alive_update(3, 0));
  queue.enqueue(dead_update(3, 0));
  BOOST_CHECK(take_updates(queue, 1340, 10) == std::vector{dead_update(3, 0)});
}

// "... propagated via piggybacking on ping messages and acknowledgments" (SWIM, abstract).
BOOST_AUTO_TEST_CASE(packet_is_filled_with_the_least_sent_rumors_newest_first) {
  BroadcastQueue queue;
  for (std::uint64_t i = 1; i <= 3; ++i) queue.enqueue(left_update(i));  // 14 bytes each
  BOOST_CHECK(
      (take_updates(queue, 1 + 2 * 14 + 13, 10) == std::vector{left_update(3), left_update(2)}));
  queue.enqueue(left_update(4));
  BOOST_CHECK((take_updates(queue, 1 + 2 * 14, 10) == std::vector{left_update(4), left_update(1)}));
}

BOOST_AUTO_TEST_CASE(rumor_is_removed_at_the_retransmit_limit_and_an_excluded_rumor_is_skipped) {
  BroadcastQueue queue;
  queue.enqueue(left_update(1));
  BOOST_TEST(take_updates(queue, 1340, 3, /*excluded=*/1).empty());
  for (int i = 0; i < 3; ++i) BOOST_TEST(take_updates(queue, 1340, 3, /*excluded=*/2).size() == 1U);
  BOOST_TEST(queue.empty());
}

// ── Tombstones ──

BOOST_AUTO_TEST_CASE(oldest_tombstones_are_evicted_and_expired_tombstones_are_pruned) {
  TombstoneSet tombstones;
  for (std::uint64_t i = 1; i <= TombstoneSet::kMaxTombstones + 5; ++i) {
    tombstones.add({.short_id = i, .gossip = {}, .since = kTestStart + std::chrono::seconds(i)});
  }
  BOOST_TEST(tombstones.size() == TombstoneSet::kMaxTombstones);
  BOOST_TEST(tombstones.find(5) == nullptr);
  BOOST_TEST(tombstones.find(6) != nullptr);
  tombstones.remove(6);
  tombstones.remove(6);
  tombstones.prune(kTestStart + 10s);
  BOOST_TEST(tombstones.find(9) == nullptr);
  BOOST_TEST(tombstones.find(10) != nullptr);
}

// ── Probe order ──

namespace {

MemberTable make_table(std::uint64_t members) {
  MemberTable table(test_profile(100), kTestStart);
  for (std::uint64_t i = 1; i <= members; ++i) table.add(test_member(i));
  return table;
}

}  // namespace

// SWIM, 4.3: the time until a member is probed is bounded.
BOOST_AUTO_TEST_CASE(each_member_is_probed_once_per_cycle_in_an_order_that_differs_between_nodes) {
  std::set<std::vector<std::uint64_t>> orders;
  for (std::uint64_t seed = 0; seed < 20; ++seed) {
    MemberTable table = make_table(8);
    RandomEngine random(seed);
    std::vector<std::uint64_t> order;
    for (int i = 1; i <= 8; ++i) {
      order.push_back(next_to_probe(table, random));
      table.find(order.back())->last_probed = kTestStart + i * 1s;
    }
    BOOST_TEST(std::set(order.begin(), order.end()).size() == 8U);
    orders.insert(order);
  }
  BOOST_TEST(orders.size() > 15U);
}

BOOST_AUTO_TEST_CASE(members_with_recent_traffic_are_probed_last_and_dead_members_never) {
  MemberTable table = make_table(4);
  RandomEngine random(1);
  table.find(1)->last_contact = kTestStart + 1s;
  table.find(2)->last_contact = kTestStart + 2s;
  table.set_state(*table.find(3), MemberState::kDead, 0, kTestStart);
  BOOST_TEST(next_to_probe(table, random) == 4U);
  table.find(4)->last_probed = kTestStart + 3s;
  BOOST_TEST(next_to_probe(table, random) == 1U);
  BOOST_TEST(next_to_probe(make_table(0), random) == 0U);
}

// ── Counters ──

BOOST_AUTO_TEST_CASE(rtt_bucket_bounds_are_inclusive) {
  RttHistogram histogram;
  histogram.add(250us);
  histogram.add(251us);
  histogram.add(2s);
  BOOST_TEST(histogram.buckets[0] == 1U);
  BOOST_TEST(histogram.buckets[1] == 1U);
  BOOST_TEST(histogram.buckets.back() == 1U);
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace hogwild::membership
