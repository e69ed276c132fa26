#include "daemon/core/envelope.hpp"

#include <algorithm>
#include <bit>
#include <utility>

namespace hogwild::daemon {
namespace {

constexpr std::array<char, 2> kMagic{'h', 'w'};
constexpr std::uint8_t kHintChannel = 3;

/// The wire layout of an envelope. A hint uses the first 16 bytes of the same layout, with the
/// reason in place of the cluster.
struct WireEnvelope {
  std::array<char, 2> magic;
  std::uint8_t version;
  std::uint8_t channel;
  std::uint32_t cluster;
  std::uint64_t sender;
  std::uint64_t recipient;
};
static_assert(offsetof(WireEnvelope, channel) == Envelope::kChannelOffset);

/// Reads the envelope at the start of `message`. Pads a short message with zeros.
WireEnvelope read_wire_envelope(std::span<const std::byte> message) {
  EnvelopeBytes bytes{};
  std::copy_n(message.begin(), std::min(message.size(), bytes.size()), bytes.begin());
  return std::bit_cast<WireEnvelope>(bytes);
}

}  // namespace

std::string_view to_string(RefusalReason refusal) {
  constexpr std::array<std::string_view, kRefusalReasonCount> kNames = {
      "truncated", "not_ours",  "other_version", "other_cluster", "bad_channel",  "not_encrypted",
      "encrypted", "other_key", "forged",        "replayed",      "other_process"};
  return kNames[static_cast<std::size_t>(refusal)];
}

std::uint32_t hash_cluster_name(std::string_view cluster_name) {
  std::uint64_t hash = 0xcbf29ce484222325U;
  for (const char c : cluster_name) {
    hash = (hash ^ static_cast<unsigned char>(c)) * 0x100000001b3U;
  }
  return static_cast<std::uint32_t>(hash ^ (hash >> 32U));
}

EnvelopeBytes encode(const Envelope& envelope, std::uint32_t cluster) {
  auto channel = static_cast<std::uint8_t>(envelope.channel);
  if (envelope.is_encrypted) channel |= Envelope::kEncryptedBit;
  return std::bit_cast<EnvelopeBytes>(WireEnvelope{kMagic, protocol_version(), channel, cluster,
                                                   envelope.sender, envelope.recipient});
}

// Decodes and checks the header of a message from another node. `cluster` is the hash of this
// cluster's name, and `self` is the id of this process.
std::expected<Envelope, RefusalReason> decode_envelope(std::span<const std::byte> message,
                                                       std::uint32_t cluster, std::uint64_t self) {
  const WireEnvelope header = read_wire_envelope(message);
  const int channel = header.channel & ~Envelope::kEncryptedBit;

  // Check the version before the full length, because another version may have a shorter envelope.
  // The shortest message of any version is a hint, which says why a request was refused.
  if (message.size() < sizeof(HintBytes)) return std::unexpected(RefusalReason::kTruncated);
  if (header.magic != kMagic) return std::unexpected(RefusalReason::kWrongProtocol);
  if (header.version != protocol_version()) return std::unexpected(RefusalReason::kOtherVersion);

  if (message.size() < Envelope::kBytes) return std::unexpected(RefusalReason::kTruncated);
  const bool is_known_channel = channel == std::to_underlying(Channel::kMembership) ||
                                channel == std::to_underlying(Channel::kReplication);
  if (!is_known_channel) return std::unexpected(RefusalReason::kBadChannel);
  if (header.cluster != cluster) return std::unexpected(RefusalReason::kOtherCluster);
  if (header.sender == 0) return std::unexpected(RefusalReason::kWrongProtocol);
  const bool is_for_any_process = header.recipient == 0;
  if (!is_for_any_process && header.recipient != self) {
    return std::unexpected(RefusalReason::kOtherProcess);
  }

  return Envelope{.channel = static_cast<Channel>(channel),
                  .is_encrypted = (header.channel & Envelope::kEncryptedBit) != 0,
                  .sender = header.sender,
                  .recipient = header.recipient};
}

HintBytes encode(const RefusalHint& hint) {
  const WireEnvelope header{.magic = kMagic,
                            .version = hint.version,
                            .channel = kHintChannel,
                            .cluster = static_cast<std::uint32_t>(hint.reason),
                            .sender = hint.requester,
                            .recipient = 0};
  HintBytes bytes;
  std::copy_n(std::bit_cast<EnvelopeBytes>(header).begin(), bytes.size(), bytes.begin());
  return bytes;
}

std::optional<RefusalHint> decode_hint(std::span<const std::byte> message) {
  const WireEnvelope header = read_wire_envelope(message);
  const auto reason = static_cast<std::uint8_t>(header.cluster);
  const bool is_hint = message.size() == sizeof(HintBytes) && header.magic == kMagic &&
                       header.channel == kHintChannel && reason < kRefusalReasonCount;
  if (!is_hint) return std::nullopt;
  return RefusalHint{header.version, static_cast<RefusalReason>(reason), header.sender};
}

std::optional<RefusalHint> make_hint(std::span<const std::byte> request, RefusalReason refusal) {
  using enum RefusalReason;
  constexpr std::array kMisconfigurations{kOtherVersion, kOtherCluster, kNotEncrypted, kEncrypted,
                                          kUnknownKey};
  const WireEnvelope header = read_wire_envelope(request);
  // A hint is never longer than the request, and never responds to another hint.
  if (request.size() < sizeof(HintBytes) || header.channel == kHintChannel) return std::nullopt;
  if (std::ranges::count(kMisconfigurations, refusal) == 0) return std::nullopt;
  return RefusalHint{.reason = refusal, .requester = header.sender};
}

}  // namespace hogwild::daemon
