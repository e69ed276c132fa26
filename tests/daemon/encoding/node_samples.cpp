#include <boost/test/unit_test.hpp>

#include "daemon/core/congestion.hpp"
#include "daemon/core/member_meta.hpp"
#include "daemon/core/secure_channel.hpp"
#include "daemon/node/context/failure_report.hpp"
#include "membership/types/wire.hpp"
#include "tests/daemon/encoding/samples.hpp"
#include "tests/membership/test_members.hpp"

namespace hogwild::samples {
namespace {

void add_envelopes(Fingerprints& fingerprints) {
  using namespace daemon;

  const auto add_datagram = [&](const std::string& name, Channel channel, const KeyRing& keys) {
    SecureChannel sender("cluster", /*self=*/1, keys, SecureChannel::kMessagesPerKey + 2);
    const sgd::Bytes payload(3, std::byte{4});
    sgd::Bytes datagram;
    BOOST_REQUIRE(sender.encrypt_datagram(channel, /*recipient=*/5, payload, datagram));
    fingerprints.add_bytes(name, datagram);
  };
  const KeyRing keys = parse_keys("AAECAwQFBgcICQoLDA0ODxAREhMUFRYXGBkaGxwdHh8=\n").value();
  add_datagram("envelope_plain", Channel::kMembership, {});
  add_datagram("envelope_encrypted", Channel::kReplication, keys);

  const RefusalHint hint{.version = 1, .reason = RefusalReason::kUnknownKey, .requester = 2};
  fingerprints.add_bytes("refusal_hint", encode(hint));
  const UnicastTrailer trailer{.sent = 1, .receipt = {.sent = 2, .arrived = 3}};
  fingerprints.add_bytes("unicast_trailer", std::as_bytes(std::span(&trailer, 1)));
}

std::vector<membership::MemberUpdate> make_member_updates() {
  using namespace membership;

  MemberUpdate alive_v6 = alive_update(3, 4);
  alive_v6.profile->gossip = v6_endpoint({0x2001, 0xdb8, 0, 0, 0, 0, 0, 1}, 7421);
  MemberUpdate left = left_update(11, 12);
  left.leave_reason = {std::byte{13}};
  return {alive_update(1, 2), alive_v6, suspect_update(5, 6, 7, /*refused=*/true),
          dead_update(8, 9, 10), left};
}

void add_swim_packets(Fingerprints& fingerprints) {
  using enum membership::PacketType;
  const auto add = [&](const std::string& name, const membership::Packet& packet) {
    fingerprints.add_message(name, membership::encode(packet), [](const sgd::Bytes& bytes) {
      return membership::decode_packet(bytes).has_value();
    });
  };

  const auto updates = make_member_updates();
  add("swim_ping", {.type = kPing, .sequence = 1, .digest = 2, .updates = updates});
  add("swim_ack", {.type = kAck, .sequence = 1, .digest = 2, .updates = updates});
  add("swim_ping_request", {.type = kPingRequest, .sequence = 1, .target = 2});
  add("swim_nack", {.type = kNack, .sequence = 1});
  add("swim_relayed_ack", {.type = kRelayedAck, .sequence = 1, .target = 2});
  add("swim_gossip", {.type = kGossip, .updates = updates});
  add("swim_leave", {.type = kLeave, .sequence = 1, .updates = {updates.back()}});
  add("swim_leave_ack", {.type = kLeaveAck, .sequence = 1});
}

void add_swim_tcp_messages(Fingerprints& fingerprints) {
  using enum membership::TcpMessageType;
  const auto add = [&](const std::string& name, const membership::TcpMessage& message) {
    fingerprints.add_message(name, membership::encode(message), [](const sgd::Bytes& bytes) {
      return membership::decode_tcp_message(bytes).has_value();
    });
  };

  const std::vector alive{membership::alive_update(4, 5)};
  const membership::MemberSummary summary{2, 6, membership::MemberState::kLeft};
  add("swim_push_pull",
      {.type = kPushPullRequest, .member = 1, .summaries = {summary}, .updates = alive});
  add("swim_push_pull_response",
      {.type = kPushPullResponse, .member = 1, .wanted = {2}, .updates = alive});
  add("swim_probe", {.type = kProbe, .member = 1});
  add("swim_probe_response", {.type = kProbeResponse, .member = 1});
  add("swim_lookup", {.type = kLookup, .member = 1});
  add("swim_lookup_response", {.type = kLookupResponse, .member = 1, .updates = alive});
}

}  // namespace

void add_node_messages(Fingerprints& fingerprints) {
  add_envelopes(fingerprints);
  add_swim_packets(fingerprints);
  add_swim_tcp_messages(fingerprints);

  // The membership protocol carries these two records without reading them.
  fingerprints.add("member_meta", daemon::MemberMeta{.http = "a:80",
                                                     .version = "1.2.3",
                                                     .keys = {4},
                                                     .has_upload_url = true,
                                                     .is_upload_over = true});
  fingerprints.add_bytes("failure_report",
                         daemon::encode_failure_report({.exit_code = 3, .reason = "no data"}));
}

}  // namespace hogwild::samples
