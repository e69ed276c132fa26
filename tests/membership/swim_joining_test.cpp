// Tests of how a single node joins, admits other members, reconciles views, and leaves.
#include <boost/test/unit_test.hpp>
#include <set>

#include "tests/membership/one_node.hpp"

namespace hogwild::membership {

BOOST_AUTO_TEST_SUITE(swim_joining)

BOOST_AUTO_TEST_CASE(repeated_join_sends_no_second_request_while_the_first_is_pending) {
  OneNode node;
  node.swim.join(test_profile(2).gossip, node.now);
  node.swim.join(test_profile(2).gossip, node.now);
  node.fail(node.only_tcp_request(), TcpFailure::kRefused);
  node.swim.join(test_profile(2).gossip, node.now);
  BOOST_TEST(node.out.tcp_requests.size() == 2U);
}

BOOST_AUTO_TEST_CASE(joining_oneself_is_harmless_also_under_another_address) {
  OneNode node;
  node.swim.join(test_profile(1).gossip, node.now);
  BOOST_TEST(is_empty(node.out));
  const Endpoint alias = Endpoint::v4({127, 0, 0, 1}, 7420);
  node.swim.join(alias, node.now);
  const TcpRequest request = node.out.tcp_requests.at(0);
  const auto response = node.swim.on_tcp_request(alias, 1, request.bytes, node.now);
  node.swim.on_tcp_response(request.token, std::span<const std::byte>(response), node.now);
  BOOST_TEST(node.swim.members().size() == 1U);
  BOOST_TEST(node.swim.members().self().incarnation == 0U);
  BOOST_TEST(node.out.events.empty());
}

// A replayed or forged update about another process at the address must not evict a live member.
BOOST_AUTO_TEST_CASE(newcomer_gets_the_address_of_a_member_only_if_the_member_does_not_respond) {
  enum class Scenario { kHolderResponds, kNewcomerResponds, kRefused, kTimeout };
  for (const Scenario scenario : {Scenario::kHolderResponds, Scenario::kNewcomerResponds,
                                  Scenario::kRefused, Scenario::kTimeout}) {
    for (const std::uint64_t start_ms : {1U, 99'999'999U}) {
      OneNode node(4);
      MemberUpdate newcomer = alive_update(8);
      newcomer.profile->gossip = test_profile(3).gossip;
      newcomer.profile->start_time_unix_ms = start_ms;
      const auto packet = encode(Packet{.type = PacketType::kGossip, .updates = {newcomer}});
      for (int twice = 0; twice < 2; ++twice) {
        node.swim.on_packet(newcomer.profile->gossip, 8, packet, node.now);
      }
      BOOST_CHECK(node.state(3) == MemberState::kAlive);
      BOOST_TEST(node.swim.members().find(8) == nullptr);
      const TcpRequest probe = node.only_tcp_request();
      BOOST_CHECK(probe.to == test_profile(3).gossip);
      if (scenario == Scenario::kHolderResponds || scenario == Scenario::kNewcomerResponds) {
        node.respond(probe, {.type = TcpMessageType::kProbeResponse,
                             .member = scenario == Scenario::kHolderResponds ? 3U : 8U});
      } else {
        node.fail(probe,
                  scenario == Scenario::kRefused ? TcpFailure::kRefused : TcpFailure::kTimeout);
      }
      const bool holder_lives = scenario == Scenario::kHolderResponds;
      BOOST_TEST((node.state(3) == MemberState::kAlive) == holder_lives);
      BOOST_TEST((node.swim.members().find(8) == nullptr) == holder_lives);
    }
  }
}

BOOST_AUTO_TEST_CASE(address_conflicts_cause_a_bounded_number_of_tcp_requests) {
  OneNode node(100);
  for (std::uint64_t holder = 2; holder <= 100; ++holder) {
    MemberUpdate newcomer = alive_update(100 + holder);
    newcomer.profile->gossip = test_profile(holder).gossip;
    node.gossip(2, {newcomer});
  }
  BOOST_TEST(node.out.tcp_requests.size() == 64U);
}

BOOST_AUTO_TEST_CASE(only_updates_from_later_push_pulls_are_gossiped) {
  OneNode node;
  const auto push_pull = [&](std::uint64_t peer, std::vector<MemberUpdate> updates) {
    node.out.clear();
    node.respond(
        node.join(peer),
        {.type = TcpMessageType::kPushPullResponse, .member = peer, .updates = std::move(updates)});
    node.out.clear();
    node.tick_to_deadline();
    std::set<std::uint64_t> gossiped;
    for (const Packet& packet : node.sent(PacketType::kGossip)) {
      for (const MemberUpdate& update : packet.updates) gossiped.insert(update.subject);
    }
    return gossiped;
  };
  BOOST_TEST((push_pull(2, {alive_update(2), alive_update(3)}) == std::set<std::uint64_t>{1}));
  node.now += 50ms;
  BOOST_TEST(push_pull(4, {alive_update(4), alive_update(5)}).contains(5));
}

BOOST_AUTO_TEST_CASE(updates_requested_in_a_push_pull_response_are_sent) {
  OneNode node(4);
  node.respond(node.join(9),
               {.type = TcpMessageType::kPushPullResponse, .member = 9, .wanted = {3, 77, 4}});
  const auto gossip = node.sent(PacketType::kGossip);
  BOOST_TEST_REQUIRE(gossip.size() == 1U);
  BOOST_TEST_REQUIRE(gossip[0].updates.size() == 2U);
  BOOST_TEST(gossip[0].updates[0].subject == 3U);
  BOOST_TEST(gossip[0].updates[1].subject == 4U);
  BOOST_CHECK(node.out.datagrams[0].to == test_profile(9).gossip);
}

BOOST_AUTO_TEST_CASE(a_push_pull_response_from_id_zero_is_ignored) {
  OneNode node(4);
  node.respond(node.join(9),
               {.type = TcpMessageType::kPushPullResponse, .member = 0, .wanted = {3}});
  BOOST_TEST(node.out.datagrams.empty());
}

BOOST_AUTO_TEST_CASE(digest_mismatch_causes_at_most_one_push_pull_per_second) {
  OneNode node(4);
  node.now += 1s;
  std::size_t push_pulls = 0;
  for (int i = 0; i < 100; ++i) {  // ten seconds
    node.out.clear();
    node.swim.record_contact(3, node.now);
    node.receive(2, ping());
    for (const TcpRequest& request : node.out.tcp_requests) {
      const auto type = decode_tcp_message(request.bytes)->type;
      if (type != TcpMessageType::kPushPullRequest) continue;
      ++push_pulls;
      node.fail(request, TcpFailure::kClosed);
    }
    node.now += 100ms;
  }
  BOOST_TEST(push_pulls >= 5U);
  BOOST_TEST(push_pulls <= 10U);
}

// Two groups that both know this node may each agree internally, but differ from each other.
BOOST_AUTO_TEST_CASE(matching_digest_from_one_peer_does_not_hide_a_mismatch_with_another) {
  OneNode node(4);
  node.now += 1s;
  for (int i = 0; i < 10; ++i) {
    node.receive(2, ping());
    Packet agreeing = ping();
    agreeing.digest = node.swim.members().view_digest();
    node.receive(3, agreeing);
    node.now += 100ms;
  }
  BOOST_CHECK(node.only_tcp_request().to == test_profile(2).gossip);
}

BOOST_AUTO_TEST_CASE(ping_from_a_dead_member_causes_an_immediate_push_pull) {
  OneNode node(4);
  node.gossip(2, {dead_update(3, 0)});
  node.receive(3, ping());
  BOOST_CHECK(node.only_tcp_request().to == test_profile(3).gossip);
  const Packet ack = node.only(PacketType::kAck);
  BOOST_CHECK(ack.updates.at(0).state == MemberState::kDead);
}

BOOST_AUTO_TEST_CASE(after_5000_restarts_members_are_admitted_and_the_latest_is_looked_for) {
  OneNode node(2);
  Endpoint latest;
  for (std::uint64_t id = 10; id < 10 + 5500; ++id) {  // More than members and tombstones hold.
    MemberUpdate restarted = alive_update(3);
    restarted.subject = restarted.profile->id.low = id;
    restarted.profile->gossip.port = static_cast<std::uint16_t>(10'000 + id);
    latest = restarted.profile->gossip;
    node.now += 10ms;
    node.gossip(2, {restarted});
    BOOST_TEST_REQUIRE(node.swim.members().counts().alive == 3U);
    node.gossip(2, {dead_update(id, 0)});
    node.out.clear();
  }
  BOOST_TEST(node.swim.members().size() == SwimConfig().max_members);
  BOOST_TEST(node.swim.view().tombstones().size() == TombstoneSet::kMaxTombstones);
  node.tick_to_deadline();
  BOOST_TEST(std::ranges::count(node.out.tcp_requests, latest, &TcpRequest::to) == 1);
}

// memberlist#222: an isolated node never comes back.
BOOST_AUTO_TEST_CASE(reconnects_to_dead_members_continue_at_least_every_fifteen_seconds) {
  OneNode node(2);
  node.gossip(2, {dead_update(2, 0)});
  node.now += 1h;
  Instant last = node.now;
  node.out.clear();
  for (int probes = 0; probes < 10;) {
    node.tick_to_deadline();
    if (node.out.tcp_requests.empty()) continue;
    BOOST_CHECK(node.out.tcp_requests[0].to == test_profile(2).gossip);
    BOOST_CHECK(node.now - last < 15s);
    last = node.now;
    ++probes;
    node.fail(node.out.tcp_requests[0], TcpFailure::kTimeout);
    node.out.clear();
  }
}

// serf gossips a leave without acks, so some members see a node that has left as failed.
BOOST_AUTO_TEST_CASE(leave_is_sent_to_all_members_and_completes_after_three_acks) {
  OneNode node(7);
  node.swim.leave(node.now);
  const auto leaves = node.sent(PacketType::kLeave);
  BOOST_TEST_REQUIRE(leaves.size() == 6U);
  BOOST_CHECK(leaves[0].updates.at(0) == left_update(1));
  for (std::uint64_t member = 2; member <= 4; ++member) {
    BOOST_TEST(!node.swim.is_leave_complete(node.now));
    const Packet ack{.type = PacketType::kLeaveAck, .sequence = leaves[0].sequence};
    node.receive(member, ack);
    node.receive(member, ack);
  }
  BOOST_TEST(node.swim.is_leave_complete(node.now));
}

BOOST_AUTO_TEST_CASE(leave_without_acks_is_resent_and_completes_after_a_second) {
  OneNode node(3);
  node.swim.leave(node.now);
  const Instant start = node.now;
  while (node.now < start + 900ms) node.tick_to_deadline();
  BOOST_TEST(node.sent(PacketType::kLeave).size() >= 8U);
  BOOST_TEST(!node.swim.is_leave_complete(start + 999ms));
  BOOST_TEST(node.swim.is_leave_complete(start + 1s));
}

BOOST_AUTO_TEST_CASE(leave_does_not_wait_for_members_that_leave_at_the_same_time) {
  OneNode node(3);
  node.swim.leave(node.now);
  for (const std::uint64_t member : {2U, 3U}) {
    BOOST_TEST(!node.swim.is_leave_complete(node.now));
    node.receive(member, {.type = PacketType::kLeave, .updates = {left_update(member)}});
  }
  BOOST_TEST(node.swim.is_leave_complete(node.now));
}

BOOST_AUTO_TEST_CASE(last_node_leaves_at_once) {
  OneNode node;
  node.swim.leave(node.now);
  BOOST_TEST(node.swim.is_leave_complete(node.now));
}

BOOST_AUTO_TEST_CASE(node_that_has_left_reports_it_and_starts_no_requests) {
  OneNode node(3);
  node.swim.leave(node.now);
  node.out.clear();
  node.receive(2, ping({suspect_update(1, 0, 3)}));
  const Packet ack = node.only(PacketType::kAck);
  BOOST_CHECK(ack.updates.at(0) == left_update(1));
  BOOST_TEST(node.swim.members().self().incarnation == 0U);
  node.swim.join(test_profile(2).gossip, node.now);
  node.swim.on_port_unreachable(test_profile(2).gossip, node.now);
  BOOST_TEST(node.out.tcp_requests.empty());
  for (int i = 0; i < 200 && node.swim.next_deadline() != kNever; ++i) node.tick_to_deadline();
  BOOST_CHECK(node.swim.next_deadline() == kNever);
}

BOOST_AUTO_TEST_CASE(leave_of_another_member_is_acked_and_applied) {
  OneNode node(3);
  node.receive(2, {.type = PacketType::kLeave, .sequence = 4, .updates = {left_update(2)}});
  BOOST_TEST(node.sent(PacketType::kLeaveAck).at(0).sequence == 4U);
  BOOST_TEST(node.events(MemberEventType::kLeft) == 1U);
}

// This is serf's "force-leave": the operator knows that the process will not return.
BOOST_AUTO_TEST_CASE(removal_of_a_suspect_or_dead_member_is_final_and_gossiped) {
  for (const MemberUpdate& update : {suspect_update(3, 0, 2), dead_update(3, 0)}) {
    OneNode node(4);
    node.gossip(2, {update});
    node.out.clear();
    BOOST_TEST(node.swim.remove(3, node.now));
    BOOST_CHECK(node.state(3) == MemberState::kLeft);
    BOOST_TEST(node.events(MemberEventType::kLeft) == 1U);
    const auto gossiped = node.sent(PacketType::kGossip);
    BOOST_TEST_REQUIRE(!gossiped.empty());
    BOOST_TEST(
        (std::ranges::find(gossiped[0].updates, left_update(3)) != gossiped[0].updates.end()));
    node.gossip(3, {alive_update(3, 9)});
    BOOST_CHECK(node.state(3) == MemberState::kLeft);
  }
}

BOOST_AUTO_TEST_CASE(alive_unknown_and_left_members_and_this_node_cannot_be_removed) {
  OneNode node(4);
  node.receive(4, {.type = PacketType::kLeave, .sequence = 1, .updates = {left_update(4)}});
  node.out.clear();
  for (const std::uint64_t id : {1U, 2U, 4U, 77U}) {
    BOOST_TEST(!node.swim.remove(id, node.now));
  }
  BOOST_TEST(is_empty(node.out));
  BOOST_CHECK(node.state(2) == MemberState::kAlive);
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace hogwild::membership
