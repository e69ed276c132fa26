#include "daemon/net/envelope.hpp"

#include <algorithm>
#include <bit>

namespace hogwild::daemon {
namespace {

constexpr std::array<char, 2> kMagic{'h', 'w'};
constexpr std::uint8_t kSealedBit = 0x80;
constexpr std::uint8_t kHintChannel = 3;

/// An envelope as it is sent. A hint is its first 16 bytes, with the reason in place of the
/// cluster.
struct WireHead {
  std::array<char, 2> magic;
  std::uint8_t version;
  std::uint8_t channel;
  std::uint32_t cluster;
  std::uint64_t sender;
  std::uint64_t addressee;
};

/// Bytes that `message` lacks are 0.
WireHead wire_head_of(std::span<const std::byte> message) {
  EnvelopeBytes bytes{};
  std::copy_n(message.begin(), std::min(message.size(), bytes.size()), bytes.begin());
  return std::bit_cast<WireHead>(bytes);
}

}  // namespace

std::string_view to_string(Refusal refusal) {
  constexpr std::array<std::string_view, kRefusalCount> kNames = {
      "truncated", "not_ours",  "other_version", "other_cluster", "bad_channel",  "not_sealed",
      "sealed",    "other_key", "forged",        "replayed",      "other_process"};
  return kNames[static_cast<std::size_t>(refusal)];
}

std::uint32_t cluster_tag(std::string_view cluster_name) {
  std::uint64_t hash = 0xcbf29ce484222325U;
  for (const char c : cluster_name) {
    hash = (hash ^ static_cast<unsigned char>(c)) * 0x100000001b3U;
  }
  return static_cast<std::uint32_t>(hash ^ (hash >> 32U));
}

EnvelopeBytes encode(const Envelope& envelope, std::uint32_t cluster) {
  auto channel = static_cast<std::uint8_t>(envelope.channel);
  if (envelope.is_sealed) channel |= kSealedBit;
  return std::bit_cast<EnvelopeBytes>(
      WireHead{kMagic, protocol_version(), channel, cluster, envelope.sender, envelope.addressee});
}

std::expected<Envelope, Refusal> decode_envelope(std::span<const std::byte> message,
                                                 std::uint32_t cluster, std::uint64_t self) {
  const WireHead head = wire_head_of(message);
  const int channel = head.channel & ~kSealedBit;
  if (message.size() < sizeof(HintBytes)) return std::unexpected(Refusal::kTruncated);
  if (head.magic != kMagic) return std::unexpected(Refusal::kNotOurs);
  if (head.version != protocol_version()) return std::unexpected(Refusal::kOtherVersion);
  if (message.size() < Envelope::kBytes) return std::unexpected(Refusal::kTruncated);
  if (channel < 1 || channel > 2) return std::unexpected(Refusal::kBadChannel);
  if (head.cluster != cluster) return std::unexpected(Refusal::kOtherCluster);
  if (head.sender == 0) return std::unexpected(Refusal::kNotOurs);
  if (head.addressee != 0 && head.addressee != self) return std::unexpected(Refusal::kOtherProcess);
  return Envelope{static_cast<Channel>(channel), channel != head.channel, head.sender,
                  head.addressee};
}

HintBytes encode(const Hint& hint) {
  const WireHead head{
      kMagic, hint.version, kHintChannel, static_cast<std::uint32_t>(hint.reason), hint.about, 0};
  HintBytes bytes;
  std::copy_n(std::bit_cast<EnvelopeBytes>(head).begin(), bytes.size(), bytes.begin());
  return bytes;
}

std::optional<Hint> decode_hint(std::span<const std::byte> message) {
  const WireHead head = wire_head_of(message);
  const auto reason = static_cast<std::uint8_t>(head.cluster);
  const bool is_hint = message.size() == sizeof(HintBytes) && head.magic == kMagic &&
                       head.channel == kHintChannel && reason < kRefusalCount;
  if (!is_hint) return std::nullopt;
  return Hint{head.version, static_cast<Refusal>(reason), head.sender};
}

std::optional<Hint> hint_about(std::span<const std::byte> request, Refusal refusal) {
  using enum Refusal;
  constexpr std::array kCanBeMended{kOtherVersion, kOtherCluster, kNotSealed, kSealed, kUnknownKey};
  const WireHead head = wire_head_of(request);
  // Never longer than the request, and never about another hint.
  if (request.size() < sizeof(HintBytes) || head.channel == kHintChannel) return std::nullopt;
  if (std::ranges::count(kCanBeMended, refusal) == 0) return std::nullopt;
  return Hint{.reason = refusal, .about = head.sender};
}

}  // namespace hogwild::daemon
