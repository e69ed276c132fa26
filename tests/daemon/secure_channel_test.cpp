#include "daemon/net/secure_channel.hpp"

#include <boost/test/unit_test.hpp>
#include <random>
#include <set>
#include <string>

#include "daemon/net/member_meta.hpp"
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
std::string text_in(std::span<const std::byte> view) {
  return {reinterpret_cast<const char*>(view.data()), view.size()};
}

Bytes datagram(SecureChannel& channel, std::string_view text, Channel to = Channel::kReplication,
               std::uint64_t addressee = 0) {
  Bytes message;
  BOOST_TEST_REQUIRE(channel.seal_datagram(to, addressee, bytes(text), message));
  return message;
}

Bytes request(SecureChannel& channel, std::string_view text, std::uint64_t addressee = 0) {
  Bytes message;
  BOOST_TEST_REQUIRE(channel.seal_request(Channel::kReplication, addressee, bytes(text), message));
  return message;
}

/// The text of a message, or the reason why it was refused.
std::string outcome(const std::expected<Opened, Refusal>& opened) {
  return opened ? text_in(opened->payload) : "refused: " + std::string(to_string(opened.error()));
}
std::string taken(SecureChannel& channel, const Bytes& message) {
  return outcome(channel.open_datagram(message));
}
std::string taken(SecureChannel&& channel, const Bytes& message) { return taken(channel, message); }

struct TwoMembers {
  SecureChannel a{"c", kA, {kOld}};
  SecureChannel b{"c", kB, {kOld}};
};

}  // namespace

BOOST_FIXTURE_TEST_SUITE(secure_channel, TwoMembers)

BOOST_AUTO_TEST_CASE(what_is_sealed_opens_elsewhere_and_cannot_be_read_on_the_way) {
  const std::string secret = "an integer for each cell";
  for (const Channel channel : {Channel::kMembership, Channel::kReplication}) {
    const Bytes message = datagram(a, secret, channel);
    BOOST_TEST(message.size() == secret.size() + a.overhead());
    BOOST_TEST(!text_in(message).contains(secret.substr(0, 8)));
    const Opened opened = b.open_datagram(message).value();
    BOOST_TEST((opened.envelope.sender == kA && opened.envelope.channel == channel));
    BOOST_TEST(text_in(opened.payload) == secret);
  }
  BOOST_TEST(taken(b, datagram(a, "")) == "");
}

BOOST_AUTO_TEST_CASE(without_a_key_nothing_is_sealed_and_only_the_two_channels_are_taken) {
  a.set_keys({});
  b.set_keys({});
  const Bytes message = datagram(a, "x");
  BOOST_TEST(message.size() == Envelope::kBytes + 1);
  BOOST_TEST(taken(b, message) + taken(b, message) == "xx");
  for (const Channel other : {Channel{0}, Channel{3}, Channel{4}}) {
    BOOST_TEST(taken(b, datagram(a, "x", other)) == "refused: bad_channel");
  }
}

BOOST_AUTO_TEST_CASE(any_changed_bit_or_length_is_refused_and_the_true_message_is_still_taken) {
  const auto check = [](const Bytes& message, auto open) {
    for (std::size_t bit = 0; bit < message.size() * 8; ++bit) {
      Bytes changed = message;
      changed[bit / 8] ^= std::byte{1} << (bit % 8);
      BOOST_TEST((!open(changed) && !open(std::span(message).first(bit / 8))), "bit " << bit);
    }
    BOOST_TEST(outcome(open(bytes(text_in(message) + '\0'))) == "refused: forged");
    BOOST_TEST(outcome(open(message)) == "payload");
  };
  check(datagram(a, "payload"), [&](auto message) { return b.open_datagram(message); });
  const Bytes asked = request(a, "payload");
  check(asked, [&](auto message) { return b.open_request(message); });
  const auto mark = SecureChannel::mark_of(asked);
  Bytes reply;
  BOOST_TEST_REQUIRE(b.seal_reply(mark, Channel::kMembership, kA, bytes("payload"), reply));
  check(reply, [&](auto message) { return a.open_reply(mark, message); });
  // A reply answers its own request alone, and a request is taken once.
  const auto other = SecureChannel::mark_of(request(a, "payload"));
  BOOST_TEST(outcome(a.open_reply(other, reply)) == "refused: forged");
  BOOST_TEST(outcome(a.open_request(reply)) == "refused: forged");
  BOOST_TEST(outcome(b.open_request(asked)) == "refused: replayed");
}

// Recorded on its way to one process, it is of no use to any other, nor to the next one there.
BOOST_AUTO_TEST_CASE(a_message_for_one_process_is_taken_by_no_other) {
  for (const KeyRing& keys : {KeyRing{kOld}, KeyRing{}}) {
    a.set_keys(keys);
    b.set_keys(keys);
    SecureChannel successor("c", kB + 1, keys);
    const Bytes message = datagram(a, "for b", Channel::kMembership, kB);
    BOOST_TEST(taken(successor, message) == "refused: other_process");
    BOOST_TEST(taken(b, message) == "for b");
    BOOST_TEST(outcome(successor.open_request(request(a, "x", kB))) == "refused: other_process");
    BOOST_TEST(outcome(b.open_request(request(a, "x", kB))) == "x");
  }
}

// Both stand in clear, and the hash of the cluster's name is too short to keep anybody out.
BOOST_AUTO_TEST_CASE(a_message_cannot_be_given_another_addressee_or_cluster) {
  const auto taken_by = [&](const std::string& cluster, std::uint64_t self,
                            std::uint64_t addressee) {
    Bytes message = datagram(a, "for b", Channel::kMembership, kB);
    const Envelope envelope{Channel::kMembership, /*is_sealed=*/true, kA, addressee};
    std::ranges::copy(encode(envelope, cluster_tag(cluster)), message.begin());
    return taken({cluster, self, {kOld}}, message);
  };
  BOOST_TEST(taken_by("c", kB, kB) == "for b");
  BOOST_TEST(taken_by("c", kB + 1, kB + 1) == "refused: forged");
  BOOST_TEST(taken_by("c", kB + 1, 0) == "refused: forged");
  BOOST_TEST(taken_by("d", kB, kB) == "refused: forged");
}

BOOST_AUTO_TEST_CASE(each_socket_has_its_own_numbers_and_keys) {
  const Bytes asked = request(a, "request");
  BOOST_TEST(taken(b, asked) == "refused: forged");
  const Bytes data = datagram(a, "data");
  BOOST_TEST(outcome(b.open_request(data)) == "refused: forged");
  BOOST_TEST(taken(b, data) == "data");
  BOOST_TEST(taken(b, datagram(a, "gossip", Channel::kMembership)) == "gossip");
  BOOST_TEST(outcome(b.open_request(asked)) == "request");
}

BOOST_AUTO_TEST_CASE(other_keys_and_clusters_are_told_apart) {
  const Bytes message = datagram(a, "x");
  BOOST_TEST(taken({"c", kB, {kNew}}, message) == "refused: other_key");
  BOOST_TEST(taken({"d", kB, {kOld}}, message) == "refused: other_cluster");
  BOOST_TEST(taken({"c", kB, {key(9, kOld.id)}}, message) == "refused: forged");
  b.set_keys({});
  BOOST_TEST(taken(b, message) == "refused: sealed");
  BOOST_TEST(taken(a, datagram(b, "x")) == "refused: not_sealed");
}

BOOST_AUTO_TEST_CASE(keys_are_changed_without_a_message_lost) {
  const Bytes late = datagram(a, "late");
  BOOST_TEST(taken(b, datagram(a, "both old")) == "both old");
  b.set_keys({kOld, kNew});
  BOOST_TEST(taken(b, datagram(a, "accepted")) == "accepted");
  a.set_keys({kNew, kOld});
  BOOST_TEST(taken(b, datagram(a, "new")) == "new");
  BOOST_TEST(taken(a, datagram(b, "still old")) == "still old");
  BOOST_TEST(taken(b, late) == "late");
  BOOST_TEST(taken(b, late) == "refused: replayed");
  b.set_keys({kNew});
  BOOST_TEST(taken(b, datagram(a, "retired")) == "retired");
  a.set_keys({kOld});
  BOOST_TEST(taken(b, datagram(a, "x")) == "refused: other_key");
}

BOOST_AUTO_TEST_CASE(the_sealing_key_changes_in_time_and_messages_around_it_are_taken) {
  a = SecureChannel("c", kA, {kOld}, SecureChannel::kMessagesAKey - 2);
  const std::array messages{datagram(a, "0"), datagram(a, "1"), datagram(a, "2"), datagram(a, "3")};
  for (const unsigned i : {2U, 0U, 3U, 1U}) BOOST_TEST(taken(b, messages[i]) == std::to_string(i));
}

// Equal numbers under two keys must not give equal streams of bits.
BOOST_AUTO_TEST_CASE(one_text_is_never_sealed_to_the_same_bytes_twice) {
  std::set<std::string> seen;
  const auto is_new = [&](const Bytes& message) {
    return seen.insert(text_in(message).substr(SecureChannel::kSealedHeadBytes, 8)).second;
  };
  for (const std::uint64_t self : {kA, kB}) {
    for (const std::uint64_t first : {std::uint64_t{0}, SecureChannel::kMessagesAKey}) {
      a = SecureChannel("c", self, {kOld}, first);
      for (int i = 0; i < 3; ++i) {
        BOOST_TEST((is_new(datagram(a, "the same")) && is_new(request(a, "the same"))));
        BOOST_TEST(is_new(datagram(a, "the same", Channel::kMembership)));
      }
    }
  }
}

BOOST_AUTO_TEST_CASE(a_process_that_used_up_its_numbers_sends_no_more) {
  a = SecureChannel("c", kA, {kOld}, SecureChannel::kMostMessages - 1);
  BOOST_TEST(taken(b, datagram(a, "last")) == "last");
  Bytes none;
  BOOST_TEST(!a.seal_datagram(Channel::kReplication, 0, bytes("x"), none));
  BOOST_TEST(none.empty());
  BOOST_TEST(taken(b, datagram(a, "gossip", Channel::kMembership)) == "gossip");
}

// Against a set of all numbers ever seen.
BOOST_AUTO_TEST_CASE(each_number_is_new_once_and_old_ones_never) {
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
      window.mark(number);
      seen.insert(number);
      largest = std::max(largest, number);
    }
  }
}

BOOST_AUTO_TEST_CASE(a_hint_has_the_reason_and_the_sender_and_the_same_bytes_in_every_version) {
  const HintBytes wire = encode(hint_about(request(a, ""), Refusal::kUnknownKey).value());
  Bytes future = bytes({"hw\x63\3\7\0\0\0\xaa\xaa\0\0\0\0\0\0", 16});
  const Hint read = decode_hint(future).value();
  BOOST_TEST((read.version == 0x63 && read.reason == Refusal::kUnknownKey && read.about == kA));
  future[2] = std::byte{protocol_version()};
  BOOST_TEST(std::ranges::equal(wire, future));
  BOOST_TEST((!decode_hint(std::span(wire).first(15)) && !decode_hint(datagram(a, ""))));
  future[4] = std::byte{kRefusalCount};
  BOOST_TEST(!decode_hint(future));
}

BOOST_AUTO_TEST_CASE(no_hint_answers_what_is_forged_replayed_or_a_hint_itself) {
  using enum Refusal;
  for (const Refusal silent :
       {kTruncated, kNotOurs, kBadChannel, kForged, kReplayed, kOtherProcess}) {
    BOOST_TEST(!hint_about(request(a, "x"), silent));
  }
  BOOST_TEST(!hint_about(encode(Hint{.about = kA}), kOtherVersion));
}

// Without a key, any bytes may come.
BOOST_AUTO_TEST_CASE(changed_envelopes_and_metas_are_read_or_refused) {
  a.set_keys({});
  b.set_keys({});
  const MemberMeta meta{0x0102, "h:1", "0.1", {3, 4}};
  const std::string meta_text("\2\1\3h:1\0030.1\3\0\4\0", 14);
  BOOST_TEST(text_in(encode_meta(meta)) == meta_text);
  BOOST_TEST((decode_meta(bytes(meta_text)) == meta && data_port_of(bytes(meta_text)) == 0x0102));
  fuzz(20'000, [&](FuzzRandom& random) -> std::string {
    std::string text = random.one_in(2) ? meta_text : text_in(datagram(a, meta_text));
    mutate(random, {"hw", "\x01", "\x02", "\x81", "\x82", "\xff"}, text);
    const Bytes message = bytes(text);
    static_cast<void>(taken(b, message) + outcome(b.open_request(message)));
    const auto hint = hint_about(message, Refusal::kOtherVersion);
    if (hint && encode(*hint).size() > message.size()) return "a hint is longer than its request";
    const auto read = decode_meta(message);
    return !read || decode_meta(encode_meta(*read)) == read ? "" : "a meta is written as another";
  });
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace hogwild::daemon
