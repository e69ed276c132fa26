// Which claims one node believes, answers and passes on.
#include <boost/test/unit_test.hpp>

#include "tests/membership/one_node.hpp"

namespace hogwild::membership {

BOOST_AUTO_TEST_SUITE(swim_gossip)

// Lifeguard, "buddy system": a suspect learns of it with the next packet to it.
BOOST_AUTO_TEST_CASE(what_is_held_against_a_member_rides_on_every_packet_to_it) {
  OneNode node(4);
  node.gossip(2, {suspect_claim(3, 0, 2)});
  for (int i = 0; i < 200; ++i) {
    node.out.clear();
    node.receive(3, ping());
    const Packet ack = node.only(PacketType::kAck);
    BOOST_TEST(std::ranges::count(ack.claims, 3U, &Claim::subject) == 1);
  }
}

BOOST_AUTO_TEST_CASE(own_packets_that_come_back_are_ignored) {
  OneNode node;
  node.receive(1, ping());
  node.receive(0, ping());
  BOOST_TEST(node.out.empty());
}

BOOST_AUTO_TEST_CASE(news_with_nobody_to_tell_is_dropped) {
  OneNode node;
  node.swim.set_meta({std::byte{1}}, node.now, node.out);
  BOOST_TEST(node.out.empty());
  BOOST_CHECK(node.swim.next_deadline() == kNever);
  BOOST_TEST(node.swim.members().self().incarnation == 1U);
}

// serf#185: "I would not expect other unrelated nodes to get problems."
BOOST_AUTO_TEST_CASE(doubt_that_a_suspect_sends_is_told_to_its_subject_and_not_believed) {
  OneNode node(5);
  node.gossip(2, {suspect_claim(3, 0, 2)});
  node.out.clear();
  for (const Claim& doubt : {dead_claim(4, 0, 3), suspect_claim(5, 0, 3)}) {
    node.gossip(3, {doubt});
    BOOST_CHECK(node.state(doubt.subject) == MemberState::kAlive);
    BOOST_TEST_REQUIRE(node.out.datagrams.size() == 1U);
    BOOST_CHECK(node.out.datagrams[0].to == test_profile(doubt.subject).gossip);
    BOOST_CHECK(node.sent(PacketType::kGossip)[0].claims[0] == doubt);
    node.out.clear();
  }
  BOOST_TEST(node.swim.counters().accusations_doubted_total == 2U);
  node.gossip(2, {dead_claim(4, 0, 2)});
  BOOST_CHECK(node.state(4) == MemberState::kDead);
}

BOOST_AUTO_TEST_CASE(suspect_is_still_heard_on_this_node_on_itself_and_on_who_has_left) {
  OneNode node(5);
  node.gossip(2, {suspect_claim(3, 0, 2)});
  node.gossip(3, {suspect_claim(1, 0, 3)});
  BOOST_TEST(node.swim.members().self().incarnation == 1U);
  node.gossip(3, {left_claim(4)});
  BOOST_CHECK(node.state(4) == MemberState::kLeft);
  node.gossip(3, {alive_claim(3, 1)});
  BOOST_CHECK(node.state(3) == MemberState::kAlive);
}

// The other side of a healed partition holds this one's members dead, and has just come back.
BOOST_AUTO_TEST_CASE(who_has_just_come_back_is_trusted_after_two_seconds) {
  OneNode node(5);
  node.gossip(2, {dead_claim(3, 0, 2)});
  node.gossip(3, {alive_claim(3, 1)});
  node.gossip(3, {dead_claim(4, 0, 3)});
  BOOST_CHECK(node.state(4) == MemberState::kAlive);
  node.now += 2s;
  node.gossip(3, {dead_claim(4, 0, 3)});
  BOOST_CHECK(node.state(4) == MemberState::kDead);
}

BOOST_AUTO_TEST_CASE(accusation_is_answered_with_the_refutation_also_when_that_is_no_news) {
  OneNode node(4);
  for (const std::uint64_t sender : {2U, 3U}) {
    node.receive(sender, ping({suspect_claim(1, 0, 2)}));
    BOOST_CHECK(node.only(PacketType::kAck).claims == std::vector{alive_claim(1, 1)});
    node.settle();
    BOOST_TEST_REQUIRE(node.swim.load().rumors == 0U);
  }
  node.gossip(3, {suspect_claim(1, 0, 2)});
  BOOST_CHECK(node.only(PacketType::kGossip).claims.at(0) == alive_claim(1, 1));
}

BOOST_AUTO_TEST_CASE(end_in_a_packet_makes_room_for_the_newcomer_in_it) {
  OneNode node(4);
  Claim later = alive_claim(8);
  later.profile->name = test_profile(3).name;
  node.gossip(8, {later, dead_claim(3, 0)});
  BOOST_TEST(node.swim.members().find(8) != nullptr);
}

BOOST_AUTO_TEST_CASE(suspicion_before_the_introduction_in_a_packet_counts) {
  OneNode node;
  node.gossip(2, {suspect_claim(3, 0, 2), alive_claim(3)});
  BOOST_CHECK(node.state(3) == MemberState::kSuspect);
}

BOOST_AUTO_TEST_CASE(packets_stay_within_their_bound_however_much_there_is_to_tell) {
  OneNode node;
  for (std::uint64_t i = 2; i < 250; ++i) {
    Claim claim = alive_claim(i);
    claim.profile->meta.assign(kMaxMetaBytes, std::byte{1});
    node.gossip(i, {claim});
  }
  for (int i = 0; i < 50; ++i) node.tick_to_deadline();
  BOOST_TEST(node.out.datagrams.size() > 100U);
  std::size_t longest = 0;
  for (const Datagram& datagram : node.out.datagrams)
    longest = std::max(longest, datagram.bytes.size());
  BOOST_TEST(longest <= kMaxPayloadBytes);
  BOOST_TEST(longest > kMaxPayloadBytes - 300);
}

BOOST_AUTO_TEST_CASE(undecodable_bytes_change_nothing_but_their_counter) {
  OneNode node(4);
  const std::uint64_t digest = node.swim.members().view_digest();
  const std::vector<std::byte> bytes = {std::byte{1}, std::byte{2}};
  node.swim.on_packet(test_profile(2).gossip, 2, bytes, node.now, node.out);
  BOOST_TEST(
      node.swim.on_stream_request(test_profile(2).gossip, 2, bytes, node.now, node.out).empty());
  node.swim.on_stream_reply(12345, std::span<const std::byte>(bytes), node.now, node.out);
  BOOST_TEST(node.out.empty());
  BOOST_TEST(node.swim.members().view_digest() == digest);
  const auto& errors = node.swim.counters().decode_errors_total;
  BOOST_TEST(errors[static_cast<std::size_t>(DecodeError::kTruncated)] == 2U);
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace hogwild::membership
