// How one node joins, admits others, compares views with them, and leaves.
#include <boost/test/unit_test.hpp>
#include <set>

#include "tests/membership/one_node.hpp"

namespace hogwild::membership {

BOOST_AUTO_TEST_SUITE(swim_joining)

BOOST_AUTO_TEST_CASE(joining_again_while_it_runs_opens_no_second_stream) {
  OneNode node;
  node.swim.join(test_profile(2).gossip, node.now, node.out);
  node.swim.join(test_profile(2).gossip, node.now, node.out);
  node.fail(node.only_stream(), StreamFailure::kRefused);
  node.swim.join(test_profile(2).gossip, node.now, node.out);
  BOOST_TEST(node.out.streams.size() == 2U);
}

BOOST_AUTO_TEST_CASE(joining_oneself_is_harmless_also_under_another_address) {
  OneNode node;
  node.swim.join(test_profile(1).gossip, node.now, node.out);
  BOOST_TEST(node.out.empty());
  const Endpoint alias = Endpoint::v4({127, 0, 0, 1}, 7420);
  node.swim.join(alias, node.now, node.out);
  const StreamRequest request = node.out.streams.at(0);
  const auto reply = node.swim.on_stream_request(alias, 1, request.bytes, node.now, node.out);
  node.swim.on_stream_reply(request.token, std::span<const std::byte>(reply), node.now, node.out);
  BOOST_TEST(node.swim.members().size() == 1U);
  BOOST_TEST(node.swim.members().self().incarnation == 0U);
  BOOST_TEST(node.out.events.empty());
}

// What was recorded of an earlier process there, or a lie, must not depose a living member.
BOOST_AUTO_TEST_CASE(newcomer_gets_the_address_of_a_member_only_if_that_one_does_not_answer) {
  enum class End { kHolderAnswers, kNewcomerAnswers, kRefused, kTimeout };
  for (const End end : {End::kHolderAnswers, End::kNewcomerAnswers, End::kRefused, End::kTimeout}) {
    for (const std::uint64_t start_ms : {1U, 99'999'999U}) {
      OneNode node(4);
      Claim newcomer = alive_claim(8);
      newcomer.profile->gossip = test_profile(3).gossip;
      newcomer.profile->start_time_unix_ms = start_ms;
      const auto packet = encode(Packet{.type = PacketType::kGossip, .claims = {newcomer}});
      for (int twice = 0; twice < 2; ++twice) {
        node.swim.on_packet(newcomer.profile->gossip, 8, packet, node.now, node.out);
      }
      BOOST_CHECK(node.state(3) == MemberState::kAlive);
      BOOST_TEST(node.swim.members().find(8) == nullptr);
      const StreamRequest question = node.only_stream();
      BOOST_CHECK(question.to == test_profile(3).gossip);
      if (end == End::kHolderAnswers || end == End::kNewcomerAnswers) {
        node.reply(question, {.type = StreamType::kProbeReply,
                              .member = end == End::kHolderAnswers ? 3U : 8U});
      } else {
        node.fail(question,
                  end == End::kRefused ? StreamFailure::kRefused : StreamFailure::kTimeout);
      }
      const bool holder_lives = end == End::kHolderAnswers;
      BOOST_TEST((node.state(3) == MemberState::kAlive) == holder_lives);
      BOOST_TEST((node.swim.members().find(8) == nullptr) == holder_lives);
    }
  }
}

BOOST_AUTO_TEST_CASE(claims_of_the_addresses_of_all_members_open_few_streams) {
  OneNode node(100);
  for (std::uint64_t holder = 2; holder <= 100; ++holder) {
    Claim newcomer = alive_claim(100 + holder);
    newcomer.profile->gossip = test_profile(holder).gossip;
    node.gossip(2, {newcomer});
  }
  BOOST_TEST(node.out.streams.size() == 64U);
}

BOOST_AUTO_TEST_CASE(first_sync_is_not_gossiped_on_and_later_ones_are) {
  OneNode node;
  const auto sync = [&](std::uint64_t peer, std::vector<Claim> claims) {
    node.out.clear();
    node.reply(node.join(peer),
               {.type = StreamType::kSyncReply, .member = peer, .claims = std::move(claims)});
    node.out.clear();
    node.tick_to_deadline();
    std::set<std::uint64_t> told;
    for (const Packet& packet : node.sent(PacketType::kGossip)) {
      for (const Claim& claim : packet.claims) told.insert(claim.subject);
    }
    return told;
  };
  BOOST_TEST((sync(2, {alive_claim(2), alive_claim(3)}) == std::set<std::uint64_t>{1}));
  node.now += 50ms;
  BOOST_TEST(sync(4, {alive_claim(4), alive_claim(5)}).contains(5));
}

BOOST_AUTO_TEST_CASE(what_a_sync_reply_asks_for_is_sent) {
  OneNode node(4);
  node.reply(node.join(9), {.type = StreamType::kSyncReply, .member = 9, .wanted = {3, 77, 4}});
  const auto gossip = node.sent(PacketType::kGossip);
  BOOST_TEST_REQUIRE(gossip.size() == 1U);
  BOOST_TEST_REQUIRE(gossip[0].claims.size() == 2U);
  BOOST_TEST(gossip[0].claims[0].subject == 3U);
  BOOST_TEST(gossip[0].claims[1].subject == 4U);
  BOOST_CHECK(node.out.datagrams[0].to == test_profile(9).gossip);
}

BOOST_AUTO_TEST_CASE(views_that_differ_with_nothing_to_gossip_are_compared_once_a_second) {
  OneNode node(4);
  node.now += 1s;
  std::size_t syncs = 0;
  for (int i = 0; i < 100; ++i) {  // ten seconds
    node.out.clear();
    node.swim.heard_from(3, node.now);
    node.receive(2, ping());
    for (const StreamRequest& request : node.out.streams) {
      const auto type = decode_stream(request.bytes, 10000)->type;
      if (type != StreamType::kSyncRequest) continue;
      ++syncs;
      node.fail(request, StreamFailure::kClosed);
    }
    node.now += 100ms;
  }
  BOOST_TEST(syncs >= 5U);
  BOOST_TEST(syncs <= 10U);
}

// Two islands that both know this node each agree within themselves.
BOOST_AUTO_TEST_CASE(agreement_with_one_does_not_hide_the_difference_from_another) {
  OneNode node(4);
  node.now += 1s;
  for (int i = 0; i < 10; ++i) {
    node.receive(2, ping());
    Packet agreeing = ping();
    agreeing.digest = node.swim.members().view_digest();
    node.receive(3, agreeing);
    node.now += 100ms;
  }
  BOOST_CHECK(node.only_stream().to == test_profile(2).gossip);
}

BOOST_AUTO_TEST_CASE(member_held_dead_that_speaks_is_synced_with_at_once) {
  OneNode node(4);
  node.gossip(2, {dead_claim(3, 0)});
  node.receive(3, ping());
  BOOST_CHECK(node.only_stream().to == test_profile(3).gossip);
  const Packet ack = node.only(PacketType::kAck);
  BOOST_CHECK(ack.claims.at(0).state == MemberState::kDead);
}

// memberlist#222: an isolated node never comes back.
BOOST_AUTO_TEST_CASE(dead_are_asked_again_for_ever_at_least_every_fifteen_seconds) {
  OneNode node(2);
  node.gossip(2, {dead_claim(2, 0)});
  node.now += 1h;
  Instant last = node.now;
  node.out.clear();
  for (int questions = 0; questions < 10;) {
    node.tick_to_deadline();
    if (node.out.streams.empty()) continue;
    BOOST_CHECK(node.out.streams[0].to == test_profile(2).gossip);
    BOOST_CHECK(node.now - last < 15s);
    last = node.now;
    ++questions;
    node.fail(node.out.streams[0], StreamFailure::kTimeout);
    node.out.clear();
  }
}

// serf leaves by a rumor, without acknowledgement: some hold who said goodbye for failed.
BOOST_AUTO_TEST_CASE(leave_is_told_to_all_and_over_with_three_acks) {
  OneNode node(7);
  node.swim.leave(node.now, node.out);
  const auto leaves = node.sent(PacketType::kLeave);
  BOOST_TEST_REQUIRE(leaves.size() == 6U);
  BOOST_CHECK(leaves[0].claims.at(0) == left_claim(1));
  for (std::uint64_t member = 2; member <= 4; ++member) {
    BOOST_TEST(!node.swim.leave_complete(node.now));
    const Packet ack{.type = PacketType::kLeaveAck, .sequence = leaves[0].sequence};
    node.receive(member, ack);
    node.receive(member, ack);
  }
  BOOST_TEST(node.swim.leave_complete(node.now));
}

BOOST_AUTO_TEST_CASE(leave_without_acks_is_told_again_and_over_after_a_second) {
  OneNode node(3);
  node.swim.leave(node.now, node.out);
  const Instant start = node.now;
  while (node.now < start + 900ms) node.tick_to_deadline();
  BOOST_TEST(node.sent(PacketType::kLeave).size() >= 8U);
  BOOST_TEST(!node.swim.leave_complete(start + 999ms));
  BOOST_TEST(node.swim.leave_complete(start + 1s));
}

BOOST_AUTO_TEST_CASE(last_node_leaves_at_once) {
  OneNode node;
  node.swim.leave(node.now, node.out);
  BOOST_TEST(node.swim.leave_complete(node.now));
}

BOOST_AUTO_TEST_CASE(who_has_left_answers_that_it_has_and_starts_nothing) {
  OneNode node(3);
  node.swim.leave(node.now, node.out);
  node.out.clear();
  node.receive(2, ping({suspect_claim(1, 0, 3)}));
  const Packet ack = node.only(PacketType::kAck);
  BOOST_CHECK(ack.claims.at(0) == left_claim(1));
  BOOST_TEST(node.swim.members().self().incarnation == 0U);
  node.swim.join(test_profile(2).gossip, node.now, node.out);
  node.swim.on_port_unreachable(test_profile(2).gossip, node.now, node.out);
  BOOST_TEST(node.out.streams.empty());
  for (int i = 0; i < 200 && node.swim.next_deadline() != kNever; ++i) node.tick_to_deadline();
  BOOST_CHECK(node.swim.next_deadline() == kNever);
}

BOOST_AUTO_TEST_CASE(leave_of_another_is_acked_and_believed) {
  OneNode node(3);
  node.receive(2, {.type = PacketType::kLeave, .sequence = 4, .claims = {left_claim(2)}});
  BOOST_TEST(node.sent(PacketType::kLeaveAck).at(0).sequence == 4U);
  BOOST_TEST(node.events(MemberEventType::kLeft) == 1U);
}

// "Force-leave": an operator knows that a process will not come back.
BOOST_AUTO_TEST_CASE(who_is_suspect_or_dead_can_be_removed_for_good_and_others_are_told) {
  for (const Claim& claim : {suspect_claim(3, 0, 2), dead_claim(3, 0)}) {
    OneNode node(4);
    node.gossip(2, {claim});
    node.out.clear();
    BOOST_TEST(node.swim.remove(3, node.now, node.out));
    BOOST_CHECK(node.state(3) == MemberState::kLeft);
    BOOST_TEST(node.events(MemberEventType::kLeft) == 1U);
    const auto told = node.sent(PacketType::kGossip);
    BOOST_TEST_REQUIRE(!told.empty());
    BOOST_TEST((std::ranges::find(told[0].claims, left_claim(3)) != told[0].claims.end()));
    node.gossip(3, {alive_claim(3, 9)});
    BOOST_CHECK(node.state(3) == MemberState::kLeft);
  }
}

BOOST_AUTO_TEST_CASE(who_is_alive_unknown_gone_or_this_node_cannot_be_removed) {
  OneNode node(4);
  node.receive(4, {.type = PacketType::kLeave, .sequence = 1, .claims = {left_claim(4)}});
  node.out.clear();
  for (const std::uint64_t id : {1U, 2U, 4U, 77U}) {
    BOOST_TEST(!node.swim.remove(id, node.now, node.out));
  }
  BOOST_TEST(node.out.empty());
  BOOST_CHECK(node.state(2) == MemberState::kAlive);
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace hogwild::membership
