#include "daemon/core/secure_channel.hpp"

#include <boost/test/unit_test.hpp>
#include <random>
#include <set>
#include <string>

#include "daemon/core/member_meta.hpp"
#include "membership/types/member.hpp"
#include "tests/support/fuzz.hpp"

namespace hogwild::daemon {
namespace {

using Bytes = SecureChannel::Bytes;

constexpr std::uint64_t kA = 0xaaaa;
constexpr std::uint64_t kB = 0xbbbb;

ClusterKey key(unsigned char fill, std::uint16_t id) {
  ClusterKey made;
  made.id = id;
  made.root.fill(std::byte{fill});
  return made;
}
const ClusterKey kOld = key(1, 0x0101);
const ClusterKey kNew = key(2, 0x0202);

Bytes bytes(std::string_view text) {
  const auto view = std::as_bytes(std::span(text));
  return {view.begin(), view.end()};
}
std::string as_string(std::span<const std::byte> view) {
  return {reinterpret_cast<const char*>(view.data()), view.size()};
}

Bytes datagram(SecureChannel& channel, std::string_view text, Channel to = Channel::kReplication,
               std::uint64_t recipient = 0) {
  Bytes message;
  BOOST_TEST_REQUIRE(channel.encrypt_datagram(to, recipient, bytes(text), message));
  return message;
}

/// Returns the payload of a message as a string, or "refused: " and the reason.
std::string outcome(const std::expected<DecryptedMessage, RefusalReason>& decrypted) {
  return decrypted ? as_string(decrypted->payload)
                   : "refused: " + std::string(to_string(decrypted.error()));
}
std::string receive(SecureChannel& channel, const Bytes& message) {
  return outcome(channel.decrypt_datagram(message));
}
std::string receive(SecureChannel&& channel, const Bytes& message) {
  return receive(channel, message);
}

struct TwoMembers {
  SecureChannel a{"c", kA, {kOld}};
  SecureChannel b{"c", kB, {kOld}};
};

}  // namespace

BOOST_FIXTURE_TEST_SUITE(secure_channel, TwoMembers)

BOOST_AUTO_TEST_CASE(encrypted_message_hides_its_payload_and_a_peer_decrypts_it) {
  const std::string secret = "an integer for each cell";
  for (const Channel channel : {Channel::kMembership, Channel::kReplication}) {
    const Bytes message = datagram(a, secret, channel);
    BOOST_TEST(message.size() == secret.size() + a.overhead());
    BOOST_TEST(!as_string(message).contains(secret.substr(0, 8)));
    const DecryptedMessage decrypted = b.decrypt_datagram(message).value();
    BOOST_TEST((decrypted.envelope.sender == kA && decrypted.envelope.channel == channel));
    BOOST_TEST(as_string(decrypted.payload) == secret);
  }
  BOOST_TEST(receive(b, datagram(a, "")) == "");
}

BOOST_AUTO_TEST_CASE(without_a_key_messages_are_plaintext_and_unknown_channels_are_refused) {
  a.set_keys({});
  b.set_keys({});
  const Bytes message = datagram(a, "x");
  BOOST_TEST(message.size() == Envelope::kBytes + 1);
  BOOST_TEST(receive(b, message) + receive(b, message) == "xx");
  for (const Channel other : {Channel{0}, Channel{3}, Channel{4}}) {
    BOOST_TEST(receive(b, datagram(a, "x", other)) == "refused: bad_channel");
  }
}

BOOST_AUTO_TEST_CASE(modified_or_truncated_message_is_refused_and_the_original_is_still_accepted) {
  const auto check = [](const Bytes& message, auto decrypt) {
    for (std::size_t bit = 0; bit < message.size() * 8; ++bit) {
      Bytes changed = message;
      changed[bit / 8] ^= std::byte{1} << (bit % 8);
      BOOST_TEST((!decrypt(changed) && !decrypt(std::span(message).first(bit / 8))), "bit " << bit);
    }
    BOOST_TEST(outcome(decrypt(bytes(as_string(message) + '\0'))) == "refused: forged");
    BOOST_TEST(outcome(decrypt(message)) == "payload");
  };
  check(datagram(a, "payload"), [&](auto message) { return b.decrypt_datagram(message); });
}

// A recorded message is useless at any other process, including a successor at the same address.
BOOST_AUTO_TEST_CASE(message_for_one_process_is_refused_by_other_processes) {
  for (const KeyRing& keys : {KeyRing{kOld}, KeyRing{}}) {
    a.set_keys(keys);
    b.set_keys(keys);
    SecureChannel successor("c", kB + 1, keys);
    const Bytes message = datagram(a, "for b", Channel::kMembership, kB);
    BOOST_TEST(receive(successor, message) == "refused: other_process");
    BOOST_TEST(receive(b, message) == "for b");
  }
}

// Both fields are plaintext, and the 32-bit hash of the cluster name alone is no protection.
BOOST_AUTO_TEST_CASE(recipient_and_cluster_of_a_message_are_authenticated) {
  const auto receive_as = [&](const std::string& cluster, std::uint64_t self,
                              std::uint64_t recipient) {
    Bytes message = datagram(a, "for b", Channel::kMembership, kB);
    const Envelope envelope{Channel::kMembership, /*is_encrypted=*/true, kA, recipient};
    std::ranges::copy(encode(envelope, hash_cluster_name(cluster)), message.begin());
    return receive({cluster, self, {kOld}}, message);
  };
  BOOST_TEST(receive_as("c", kB, kB) == "for b");
  BOOST_TEST(receive_as("c", kB + 1, kB + 1) == "refused: forged");
  BOOST_TEST(receive_as("c", kB + 1, 0) == "refused: forged");
  BOOST_TEST(receive_as("d", kB, kB) == "refused: forged");
}

BOOST_AUTO_TEST_CASE(each_socket_has_its_own_numbers_and_keys) {
  const Bytes data = datagram(a, "data");
  BOOST_TEST(receive(b, data) == "data");
  BOOST_TEST(receive(b, datagram(a, "gossip", Channel::kMembership)) == "gossip");
}

BOOST_AUTO_TEST_CASE(wrong_key_and_wrong_cluster_have_distinct_refusal_reasons) {
  const Bytes message = datagram(a, "x");
  BOOST_TEST(receive({"c", kB, {kNew}}, message) == "refused: other_key");
  BOOST_TEST(receive({"d", kB, {kOld}}, message) == "refused: other_cluster");
  BOOST_TEST(receive({"c", kB, {key(9, kOld.id)}}, message) == "refused: forged");
  b.set_keys({});
  BOOST_TEST(receive(b, message) == "refused: encrypted");
  BOOST_TEST(receive(a, datagram(b, "x")) == "refused: not_encrypted");
}

BOOST_AUTO_TEST_CASE(key_rotation_loses_no_message) {
  const Bytes late = datagram(a, "late");
  BOOST_TEST(receive(b, datagram(a, "both old")) == "both old");
  b.set_keys({kOld, kNew});
  BOOST_TEST(receive(b, datagram(a, "accepted")) == "accepted");
  a.set_keys({kNew, kOld});
  BOOST_TEST(receive(b, datagram(a, "new")) == "new");
  BOOST_TEST(receive(a, datagram(b, "still old")) == "still old");
  BOOST_TEST(receive(b, late) == "late");
  BOOST_TEST(receive(b, late) == "refused: replayed");
  b.set_keys({kNew});
  BOOST_TEST(receive(b, datagram(a, "retired")) == "retired");
  a.set_keys({kOld});
  BOOST_TEST(receive(b, datagram(a, "x")) == "refused: other_key");
}

BOOST_AUTO_TEST_CASE(replayed_message_is_refused_after_the_keys_are_reloaded) {
  const Bytes recorded = datagram(a, "recorded");
  BOOST_TEST(receive(b, recorded) == "recorded");
  b.set_keys({kOld, kNew});
  BOOST_TEST(receive(b, recorded) == "refused: replayed");
}

BOOST_AUTO_TEST_CASE(reordered_messages_are_accepted_across_a_change_of_the_derived_key) {
  a = SecureChannel("c", kA, {kOld}, SecureChannel::kMessagesPerKey - 2);
  const std::array messages{datagram(a, "0"), datagram(a, "1"), datagram(a, "2"), datagram(a, "3")};
  for (const unsigned i : {2U, 0U, 3U, 1U}) {
    BOOST_TEST(receive(b, messages[i]) == std::to_string(i));
  }
}

// Equal message numbers of different senders or sockets must not give the same keystream.
BOOST_AUTO_TEST_CASE(equal_plaintexts_never_give_equal_ciphertexts) {
  std::set<std::string> seen;
  const auto is_new = [&](const Bytes& message) {
    return seen.insert(as_string(message).substr(SecureChannel::kEncryptedHeaderBytes, 8)).second;
  };
  for (const std::uint64_t self : {kA, kB}) {
    for (const std::uint64_t first : {std::uint64_t{0}, SecureChannel::kMessagesPerKey}) {
      a = SecureChannel("c", self, {kOld}, first);
      for (int i = 0; i < 3; ++i) {
        BOOST_TEST(is_new(datagram(a, "the same")));
        BOOST_TEST(is_new(datagram(a, "the same", Channel::kMembership)));
      }
    }
  }
}

BOOST_AUTO_TEST_CASE(process_stops_sending_when_its_message_numbers_are_exhausted) {
  a = SecureChannel("c", kA, {kOld}, SecureChannel::kMaxMessages - 1);
  BOOST_TEST(receive(b, datagram(a, "last")) == "last");
  Bytes none;
  BOOST_TEST(!a.encrypt_datagram(Channel::kReplication, 0, bytes("x"), none));
  BOOST_TEST(none.empty());
  BOOST_TEST(receive(b, datagram(a, "gossip", Channel::kMembership)) == "gossip");
}

// Compares the window with a set of all numbers seen so far.
BOOST_AUTO_TEST_CASE(replay_window_accepts_each_number_once_and_rejects_old_numbers) {
  for (const std::uint64_t jump : {2U, 70U, 3000U, 9000U}) {
    std::mt19937_64 random(jump);
    ReplayWindow window;
    std::set<std::uint64_t> seen;
    std::uint64_t largest = 0;
    for (int i = 0; i < 20'000; ++i) {
      const std::uint64_t back = random() % (ReplayWindow::kWidth + 100);
      const std::uint64_t number =
          random() % 2 == 0 ? largest + random() % jump : largest - std::min(largest, back);
      const bool is_too_old = number + ReplayWindow::kWidth <= largest;
      BOOST_TEST_REQUIRE(window.is_new(number) == (!seen.contains(number) && !is_too_old));
      if (!window.is_new(number)) continue;
      window.mark_seen(number);
      seen.insert(number);
      largest = std::max(largest, number);
    }
  }
}

BOOST_AUTO_TEST_CASE(hint_carries_the_reason_and_the_requester_in_a_version_independent_encoding) {
  const HintBytes wire = encode(make_hint(datagram(a, ""), RefusalReason::kUnknownKey).value());
  Bytes future = bytes({"hw\x63\3\7\0\0\0\xaa\xaa\0\0\0\0\0\0", 16});
  const RefusalHint read = decode_hint(future).value();
  BOOST_TEST(
      (read.version == 0x63 && read.reason == RefusalReason::kUnknownKey && read.requester == kA));
  future[2] = std::byte{protocol_version()};
  BOOST_TEST(std::ranges::equal(wire, future));
  BOOST_TEST((!decode_hint(std::span(wire).first(15)) && !decode_hint(datagram(a, ""))));
  future[4] = std::byte{kRefusalReasonCount};
  BOOST_TEST(!decode_hint(future));
}

BOOST_AUTO_TEST_CASE(no_hint_is_sent_for_forged_or_replayed_requests_or_for_hints) {
  using enum RefusalReason;
  for (const RefusalReason silent :
       {kTruncated, kWrongProtocol, kBadChannel, kForged, kReplayed, kOtherProcess}) {
    BOOST_TEST(!make_hint(datagram(a, "x"), silent));
  }
  BOOST_TEST(!make_hint(encode(RefusalHint{.requester = kA}), kOtherVersion));
}

BOOST_AUTO_TEST_CASE(the_longest_meta_fits_into_a_profile) {
  const Bytes meta =
      encode_meta({std::string(MemberMeta::kMaxHttpBytes, 'h'), std::string(1000, 'v'),
                   std::vector<std::uint16_t>(kMaxKeys), true});
  BOOST_TEST(decode_meta(meta).has_value());
  BOOST_TEST(meta.size() <= membership::kMaxMetaBytes);
}

// Without a key, the decoders receive arbitrary bytes.
BOOST_AUTO_TEST_CASE(mutated_envelopes_and_metas_are_decoded_or_refused) {
  a.set_keys({});
  b.set_keys({});
  const MemberMeta meta{"h:1", "0.1", {3, 4}, true};
  const std::string meta_text("\3h:1\0030.1\2\3\0\4\0\1", 14);
  BOOST_TEST(as_string(encode_meta(meta)) == meta_text);
  BOOST_TEST((decode_meta(bytes(meta_text)) == meta));
  fuzz(20'000, [&](FuzzRandom& random) -> std::string {
    std::string text = random.one_in(2) ? meta_text : as_string(datagram(a, meta_text));
    mutate(random, {"hw", "\x01", "\x02", "\x81", "\x82", "\xff"}, text);
    const Bytes message = bytes(text);
    static_cast<void>(receive(b, message));
    const auto hint = make_hint(message, RefusalReason::kOtherVersion);
    if (hint && encode(*hint).size() > message.size()) return "a hint is longer than its request";
    const auto read = decode_meta(message);
    return !read || decode_meta(encode_meta(*read)) == read ? "" : "a meta does not round-trip";
  });
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace hogwild::daemon
