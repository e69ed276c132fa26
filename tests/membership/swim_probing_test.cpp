// How one node finds out whether another one lives.
#include <boost/test/unit_test.hpp>
#include <set>

#include "tests/membership/one_node.hpp"

namespace hogwild::membership {

BOOST_AUTO_TEST_SUITE(swim_probing)

BOOST_AUTO_TEST_CASE(ping_is_acked_to_where_it_came_from_with_the_digest) {
  OneNode node;
  node.receive(2, ping());
  const Packet ack = node.only(PacketType::kAck);
  BOOST_TEST(ack.sequence == 77U);
  BOOST_TEST(ack.digest == node.swim.members().view_digest());
  BOOST_CHECK(node.out.datagrams[0].to == test_profile(2).gossip);
}

// Where nothing is sealed, what an earlier process was told must not answer this one.
BOOST_AUTO_TEST_CASE(pings_of_two_processes_have_other_numbers) {
  std::set<std::uint32_t> numbers;
  for (std::uint64_t seed = 0; seed < 20; ++seed) {
    OneNode node(1, seed);
    node.gossip(2, {alive_claim(2)});
    numbers.insert(node.await(PacketType::kPing).sequence);
  }
  BOOST_TEST(numbers.size() == 20U);
  BOOST_TEST(*numbers.begin() > 100U);
}

// SWIM, 3.1: direct, then through helpers, and only then a suspicion.
BOOST_AUTO_TEST_CASE(silent_member_is_pinged_twice_then_asked_through_helpers_and_tcp) {
  OneNode node(5);
  const std::uint64_t target = node.await(PacketType::kPing).target;
  node.await(PacketType::kPingRequest);
  BOOST_TEST(node.sent(PacketType::kPing).size() >= 3U);
  BOOST_TEST(node.sent(PacketType::kPingRequest).size() == 3U);
  BOOST_CHECK(node.only_stream().to == test_profile(target).gossip);
  BOOST_TEST(node.events(MemberEventType::kSuspected) == 0U);
  while (node.events(MemberEventType::kSuspected) == 0) node.tick_to_deadline();
  BOOST_CHECK(node.state(target) == MemberState::kSuspect);
}

BOOST_AUTO_TEST_CASE(silent_member_takes_no_other_members_turn) {
  OneNode node(3);
  std::set<std::uint64_t> targets;
  const Instant end = node.now + 4 * kProbeInterval;
  while (node.now < end) {
    node.tick_to_deadline();
    for (const Packet& ping : node.sent(PacketType::kPing)) targets.insert(ping.target);
  }
  BOOST_TEST(targets.size() == 2U);
}

BOOST_AUTO_TEST_CASE(traffic_keeps_a_member_from_being_probed_while_another_is_silent) {
  for (std::uint64_t silent = 2; silent <= 4; ++silent) {
    OneNode node(4);
    node.now += 1ms;
    for (std::uint64_t member = 2; member <= 4; ++member) {
      if (member != silent) node.swim.heard_from(member, node.now);
    }
    BOOST_TEST(node.await(PacketType::kPing).target == silent);
  }
}

BOOST_AUTO_TEST_CASE(tcp_reply_clears_a_probe_and_a_reset_or_another_process_accuses_at_once) {
  enum class End { kTargetAnswers, kOtherAnswers, kRefused };
  for (const End end : {End::kTargetAnswers, End::kOtherAnswers, End::kRefused}) {
    OneNode node(3);
    const StreamRequest request = node.tcp_probe();
    const std::uint64_t target = decode_stream(request.bytes, 1000)->member;
    const bool lives = end == End::kTargetAnswers;
    if (end == End::kRefused) {
      node.fail(request, StreamFailure::kRefused);
    } else {
      node.reply(request, {.type = StreamType::kProbeReply, .member = lives ? target : 42});
    }
    BOOST_TEST(node.swim.counters().probes_stream_total == (lives ? 1U : 0U));
    BOOST_TEST(node.events(MemberEventType::kSuspected) == (lives ? 0U : 1U));
    if (!lives) BOOST_TEST(node.swim.members().find(target)->suspected_by.at(0).refused);
  }
}

BOOST_AUTO_TEST_CASE(reset_from_an_address_that_the_member_has_left_is_no_evidence) {
  OneNode node(3);
  const StreamRequest request = node.tcp_probe();
  const std::uint64_t target = decode_stream(request.bytes, 1000)->member;
  Claim moved = alive_claim(target, 1);
  moved.profile->gossip.port = 7777;
  node.gossip(target, {moved});
  node.fail(request, StreamFailure::kRefused);
  BOOST_TEST(node.events(MemberEventType::kSuspected) == 0U);
}

BOOST_AUTO_TEST_CASE(accusation_by_another_is_verified_at_once_and_a_reset_by_tcp) {
  OneNode node(4);
  node.gossip(2, {suspect_claim(3, 0, 2)});
  BOOST_TEST(node.only(PacketType::kPing).target == 3U);
  BOOST_TEST(node.out.streams.empty());
  // The first to be refused needs a second observer.
  node.gossip(2, {suspect_claim(3, 0, 4, true)});
  BOOST_CHECK(node.only_stream().to == test_profile(3).gossip);
  node.out.clear();
  node.gossip(2, {suspect_claim(4, 0, 2, true)});
  BOOST_CHECK(node.only_stream().to == test_profile(4).gossip);
}

BOOST_AUTO_TEST_CASE(round_in_which_this_node_was_late_accuses_nobody) {
  OneNode node(4);
  node.await(PacketType::kPingRequest);
  const std::uint32_t health = node.swim.counters().health_score;
  node.now += 10s;
  node.swim.on_tick(node.now, node.out);
  BOOST_TEST(node.events(MemberEventType::kSuspected) == 0U);
  BOOST_TEST(node.swim.counters().probes_late_total == 1U);
  BOOST_TEST(node.swim.counters().health_score > health);
}

BOOST_AUTO_TEST_CASE(waking_begins_probes_anew_and_gives_suspects_time) {
  OneNode node(3);
  node.gossip(2, {suspect_claim(3, 0, 2)});
  node.await(PacketType::kPing);
  node.out.clear();
  node.swim.woke(node.now, node.out);
  BOOST_TEST(node.sent(PacketType::kPing).size() >= 1U);
  BOOST_TEST(node.swim.counters().probes_late_total >= 1U);
  BOOST_TEST(node.swim.counters().health_score == 1U);
  BOOST_CHECK(node.state(3) == MemberState::kSuspect);
}

// Lifeguard, nack: a helper that says no shows that this node's network works.
// "... consider that the local failure detector module may be at fault" (Lifeguard, abstract).
BOOST_AUTO_TEST_CASE(failed_probe_speaks_against_this_node_only_if_no_helper_answers) {
  for (const bool helpers_answer : {true, false}) {
    OneNode node(4);
    const Packet request = node.await(PacketType::kPingRequest);
    const std::uint32_t before = node.swim.counters().health_score;
    if (helpers_answer) node.nack_from_all(request);
    while (node.swim.counters().probes_failed_total == 0) node.tick_to_deadline();
    BOOST_TEST(node.swim.counters().health_score == before + (helpers_answer ? 0 : 1));
  }
}

// When many look suspect at once and nobody answers, it is this node that lost its network.
BOOST_AUTO_TEST_CASE(in_a_storm_node_that_nobody_answers_does_not_join_in) {
  for (const bool helpers_answer : {true, false}) {
    OneNode node(9);
    node.now += 1s;  // the last answers are old
    node.gossip(2, {suspect_claim(3, 0, 2), suspect_claim(4, 0, 2), suspect_claim(5, 0, 2)});
    while (node.swim.counters().probes_failed_total == 0) {
      node.tick_to_deadline();
      for (const Packet& request : node.sent(PacketType::kPingRequest)) {
        if (helpers_answer) node.nack_from_all(request);
      }
      node.out.clear();
    }
    BOOST_TEST((node.swim.counters().accusations_total > 0) == helpers_answer);
    BOOST_TEST((node.swim.counters().accusations_held_total > 0) == !helpers_answer);
  }
}

BOOST_AUTO_TEST_CASE(helper_pings_for_another_and_says_how_it_went) {
  for (const bool answers : {true, false}) {
    OneNode node(4);
    node.receive(2, {.type = PacketType::kPingRequest, .sequence = 5, .target = 3});
    const auto pings = node.sent(PacketType::kPing);
    BOOST_TEST_REQUIRE(pings.size() == 1U);
    if (answers) {
      node.receive(3, {.type = PacketType::kAck, .sequence = pings[0].sequence});
      BOOST_TEST(node.only(PacketType::kRelayedAck).sequence == 5U);
    } else {
      BOOST_TEST(node.await(PacketType::kNack).sequence == 5U);
    }
  }
}

BOOST_AUTO_TEST_CASE(helper_that_does_not_know_the_target_says_no_at_once) {
  OneNode node;
  node.receive(2, {.type = PacketType::kPingRequest, .sequence = 5, .target = 99});
  BOOST_TEST(node.sent(PacketType::kNack).size() == 1U);
  node.receive(2, {.type = PacketType::kPingRequest, .sequence = 6, .target = 1});
  BOOST_TEST(node.sent(PacketType::kNack).size() == 2U);
}

// Deltas go out hundreds of times a second, and each of them is refused.
BOOST_AUTO_TEST_CASE(refused_ports_are_looked_into_once_and_known_ones_not_again) {
  OneNode node(4);
  const Endpoint endpoint = test_profile(3).gossip;
  for (int i = 0; i < 5; ++i) node.swim.on_port_unreachable(endpoint, node.now, node.out);
  node.fail(node.only_stream(), StreamFailure::kRefused);
  BOOST_TEST(node.swim.members().find(3)->suspected_by.size() == 1U);
  for (int i = 0; i < 5; ++i) node.swim.on_port_unreachable(endpoint, node.now, node.out);
  BOOST_TEST(node.out.streams.size() == 1U);
}

// Anybody can send such words, about any member.
BOOST_AUTO_TEST_CASE(forged_words_of_a_refused_port_cost_one_question_a_probe_interval) {
  OneNode node(4);
  std::size_t questions = 0;
  for (int i = 0; i < 1000; ++i) {  // for ten probe intervals
    node.swim.on_port_unreachable(test_profile(3).gossip, node.now, node.out);
    for (const StreamRequest& request : std::exchange(node.out.streams, {})) {
      ++questions;
      node.reply(request, {.type = StreamType::kProbeReply, .member = 3});
    }
    node.now += kProbeInterval / 100;
  }
  BOOST_TEST(questions == 10U);
  BOOST_CHECK(node.state(3) == MemberState::kAlive);
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace hogwild::membership
