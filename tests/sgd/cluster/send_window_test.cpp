#include "sgd/cluster/train/send_window.hpp"

#include <boost/test/unit_test.hpp>
#include <chrono>
#include <vector>

#include "tests/sgd/cluster/toy_member.hpp"
#include "tests/support/print_ids.hpp"

namespace hogwild::sgd {

BOOST_AUTO_TEST_SUITE(send_window)

namespace {

using namespace std::chrono_literals;

constexpr RunId kRun = ToyMember::kRun;

/// Member 1 of an asynchronous run with the members 1 to `size`. Member n has the origin 10 n.
struct Sender : ToyMember {
  explicit Sender(std::uint64_t size) : ToyMember(1) {
    std::vector<MemberView> members;
    for (std::uint64_t id = 2; id <= size; ++id) members.push_back({.id = PeerId(id)});
    local.peers().set_members(members, now);
    for (const MemberView& member : members) {
      local.peers().record_heartbeat(member.id, make_heartbeat(kRun, OriginId(10 * member.id.bits)),
                                     now);
    }
  }

  /// Publishes one delta of `rows` rows.
  void publish(std::int64_t rows) {
    run.replica().publish(std::vector<CellDelta>{{SumsLayout::kUpdatesCell, rows}}, out.broadcasts);
    window.add_published(static_cast<std::uint64_t>(rows));
  }
  void receive_ack(PeerId from, std::uint64_t seq) {
    anti_entropy.on_ack(from, {kRun, run.replica().self(), seq}, now, out);
  }
  /// Returns the members to which a blocked sender sends an ack request now.
  std::vector<PeerId> request_acks() {
    out.datagrams.clear();
    window.request_acks(/*min_rows=*/1000, /*is_blocked=*/true, now, out);
    std::vector<PeerId> recipients;
    for (const PeerDatagram& datagram : out.datagrams) recipients.push_back(datagram.to);
    return recipients;
  }

  SendWindow window{local, run, coverage};
};

}  // namespace

BOOST_AUTO_TEST_CASE(rows_are_in_flight_until_a_majority_has_them) {
  Sender sender(4);
  sender.publish(100);
  sender.publish(30);
  sender.receive_ack(2, 2);
  BOOST_TEST(sender.window.update(sender.now) == 130U);  // two of four are no majority
  sender.receive_ack(3, 1);
  BOOST_TEST(sender.window.update(sender.now) == 30U);
  sender.receive_ack(4, 3);  // acknowledges a delta that does not exist
  BOOST_TEST(sender.window.update(sender.now) == 30U);
  sender.receive_ack(4, 2);
  BOOST_TEST(sender.window.update(sender.now) == 0U);
}

BOOST_AUTO_TEST_CASE(only_eight_ack_peers_get_ack_requests_and_unanswered_requests_are_repeated) {
  Sender sender(100);
  sender.publish(100);
  BOOST_TEST((sender.request_acks() == std::vector<PeerId>{2, 3, 4, 5, 6, 7, 8, 9}));
  BOOST_TEST(sender.request_acks().empty());
  for (const PeerId ack_peer : {2, 3, 4}) sender.receive_ack(ack_peer, 1);
  sender.now += sender.local.timeouts().retry_interval();
  BOOST_TEST((sender.request_acks() == std::vector<PeerId>{5, 6, 7, 8, 9}));
}

BOOST_AUTO_TEST_CASE(a_silent_ack_peer_stops_counting_but_not_because_this_process_was_paused) {
  Sender sender(2);
  sender.publish(100);
  sender.now += 1min;
  for (int request = 0; request < 3; ++request) {
    BOOST_TEST(sender.window.update(sender.now) == 100U);
    BOOST_TEST(sender.request_acks().size() == 1U);
    sender.now += sender.local.timeouts().retry_interval();
  }
  BOOST_TEST(sender.window.update(sender.now) == 0U);
}

BOOST_AUTO_TEST_CASE(an_ack_request_is_answered_when_the_missing_delta_arrives) {
  Sender receiver(2);
  const auto deliver = [&](std::uint64_t seq) {
    BOOST_TEST_REQUIRE(receiver.run.replica()
                           .apply(make_updates_delta({kRun, 20, seq}, 5), receiver.now)
                           .has_value());
    receiver.anti_entropy.send_requested_ack(20, receiver.out);
  };
  deliver(2);
  receiver.anti_entropy.on_ack(2, {kRun, 20, 2, /*is_request=*/true}, receiver.now, receiver.out);
  BOOST_TEST(receiver.out.datagrams.empty());
  deliver(1);
  deliver(3);
  BOOST_TEST_REQUIRE(receiver.out.datagrams.size() == 1U);
  const Ack ack = decode<Ack>(receiver.out.datagrams[0].bytes).value();
  BOOST_TEST((ack.origin == 20 && ack.seq == 2 && !ack.is_request));
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace hogwild::sgd
