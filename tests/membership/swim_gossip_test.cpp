// Tests of which updates a single node applies, refutes and gossips.

#include <boost/test/unit_test.hpp>

#include "tests/membership/one_node.hpp"

namespace hogwild::membership {

BOOST_AUTO_TEST_SUITE(swim_gossip)

// Lifeguard's "buddy system": a suspect learns of the suspicion from the next packet to it.
BOOST_AUTO_TEST_CASE(every_packet_to_a_suspect_carries_the_suspicion) {
  OneNode node(4);
  node.gossip(2, {suspect_update(3, 0, 2)});
  for (int i = 0; i < 200; ++i) {
    node.out.clear();
    node.receive(3, ping());
    const Packet ack = node.only(PacketType::kAck);
    BOOST_TEST(std::ranges::count(ack.updates, 3U, &MemberUpdate::subject) == 1);
  }
}

BOOST_AUTO_TEST_CASE(packets_from_this_node_or_from_id_zero_are_ignored) {
  OneNode node;
  node.receive(1, ping());
  node.receive(0, ping());
  BOOST_TEST(is_empty(node.out));
}

BOOST_AUTO_TEST_CASE(rumors_are_dropped_if_there_are_no_peers) {
  OneNode node;
  announce_meta(node.swim, {std::byte{1}}, node.now);
  BOOST_TEST(is_empty(node.out));
  BOOST_CHECK(node.swim.next_deadline() == kNever);
  BOOST_TEST(node.swim.members().self().incarnation == 1U);
}

// serf#185: "I would not expect other unrelated nodes to get problems."
BOOST_AUTO_TEST_CASE(accusation_from_a_suspect_is_forwarded_to_the_accused_and_not_applied) {
  OneNode node(5);
  node.gossip(2, {suspect_update(3, 0, 2)});
  node.out.clear();
  for (const MemberUpdate& accusation : {dead_update(4, 0, 3), suspect_update(5, 0, 3)}) {
    node.gossip(3, {accusation});
    BOOST_CHECK(node.state(accusation.subject) == MemberState::kAlive);
    BOOST_TEST_REQUIRE(node.out.datagrams.size() == 1U);
    BOOST_CHECK(node.out.datagrams[0].to == test_profile(accusation.subject).gossip);
    BOOST_CHECK(node.sent(PacketType::kGossip)[0].updates[0] == accusation);
    node.out.clear();
  }
  node.gossip(2, {dead_update(4, 0, 2)});
  BOOST_CHECK(node.state(4) == MemberState::kDead);
}

BOOST_AUTO_TEST_CASE(suspect_can_still_accuse_this_node_refute_and_report_a_leave) {
  OneNode node(5);
  node.gossip(2, {suspect_update(3, 0, 2)});
  node.gossip(3, {suspect_update(1, 0, 3)});
  BOOST_TEST(node.swim.members().self().incarnation == 1U);
  node.gossip(3, {left_update(4)});
  BOOST_CHECK(node.state(4) == MemberState::kLeft);
  node.gossip(3, {alive_update(3, 1)});
  BOOST_CHECK(node.state(3) == MemberState::kAlive);
}

// After a partition heals, the returning members still consider this side's members dead.
BOOST_AUTO_TEST_CASE(returned_member_is_trusted_after_two_seconds) {
  OneNode node(5);
  node.gossip(2, {dead_update(3, 0, 2)});
  node.gossip(3, {alive_update(3, 1)});
  node.gossip(3, {dead_update(4, 0, 3)});
  BOOST_CHECK(node.state(4) == MemberState::kAlive);
  node.now += 2s;
  node.gossip(3, {dead_update(4, 0, 3)});
  BOOST_CHECK(node.state(4) == MemberState::kDead);
}

BOOST_AUTO_TEST_CASE(accusation_gets_a_refutation_even_after_the_rumor_has_expired) {
  OneNode node(4);
  for (const std::uint64_t sender : {2U, 3U}) {
    node.receive(sender, ping({suspect_update(1, 0, 2)}));
    BOOST_CHECK(node.only(PacketType::kAck).updates == std::vector{alive_update(1, 1)});
    node.settle();
    BOOST_TEST_REQUIRE(node.swim.view().rumors().size() == 0U);
  }
  node.gossip(3, {suspect_update(1, 0, 2)});
  BOOST_CHECK(node.only(PacketType::kGossip).updates.at(0) == alive_update(1, 1));
}

BOOST_AUTO_TEST_CASE(death_is_applied_before_a_join_in_the_same_packet) {
  OneNode node(4);
  MemberUpdate later = alive_update(8);
  later.profile->name = test_profile(3).name;
  node.gossip(8, {later, dead_update(3, 0)});
  BOOST_TEST(node.swim.members().find(8) != nullptr);
}

BOOST_AUTO_TEST_CASE(suspicion_is_applied_after_a_join_in_the_same_packet) {
  OneNode node;
  node.gossip(2, {suspect_update(3, 0, 2), alive_update(3)});
  BOOST_CHECK(node.state(3) == MemberState::kSuspect);
}

BOOST_AUTO_TEST_CASE(packets_stay_within_the_size_limit_with_many_rumors) {
  OneNode node;
  for (std::uint64_t i = 2; i < 250; ++i) {
    MemberUpdate update = alive_update(i);
    update.profile->meta.assign(kMaxMetaBytes, std::byte{1});
    node.gossip(i, {update});
  }
  for (int i = 0; i < 50; ++i) node.tick_to_deadline();
  BOOST_TEST(node.out.datagrams.size() > 100U);
  std::size_t max_bytes = 0;
  for (const Datagram& datagram : node.out.datagrams) {
    max_bytes = std::max(max_bytes, datagram.bytes.size());
  }
  BOOST_TEST(max_bytes <= kMaxPayloadBytes);
  BOOST_TEST(max_bytes > kMaxPayloadBytes - 300);
}

BOOST_AUTO_TEST_CASE(undecodable_bytes_change_nothing) {
  OneNode node(4);
  const std::uint64_t digest = node.swim.members().view_digest();
  const std::vector<std::byte> bytes = {std::byte{1}, std::byte{2}};
  node.swim.on_packet(test_profile(2).gossip, 2, bytes, node.now);
  BOOST_TEST(node.swim.on_tcp_request(test_profile(2).gossip, 2, bytes, node.now).empty());
  node.swim.on_tcp_response(12345, std::span<const std::byte>(bytes), node.now);
  BOOST_TEST(is_empty(node.out));
  BOOST_TEST(node.swim.members().view_digest() == digest);
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace hogwild::membership
