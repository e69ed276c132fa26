#include "membership/types/wire.hpp"

#include <algorithm>
#include <bit>
#include <cassert>

#include "membership/types/config.hpp"

namespace hogwild::membership {
namespace {

static_assert(std::endian::native == std::endian::little, "fields are copied as they are");

constexpr std::size_t kSummaryBytes = 8 + 4 + 1;  // Short id, incarnation and state.
constexpr std::size_t kMaxPacketBytes = 65535;
constexpr std::uint8_t kFamilyV4 = 4;
constexpr std::uint8_t kFamilyV6 = 6;

/// Writes or reads the fields of a message, so that one function describes both directions. It
/// reads nothing after the first error, so one check at the end suffices.
class WireCodec {
 public:
  explicit WireCodec(std::vector<std::byte>* output) : output_(output) {}
  explicit WireCodec(std::span<const std::byte> input) : input_(input) {}

  [[nodiscard]] bool is_reading() const { return output_ == nullptr; }
  [[nodiscard]] bool has_input() const { return ok_ && !input_.empty(); }
  [[nodiscard]] bool ok() const { return ok_; }

  /// Rejects the message that is being read, unless `condition` is true.
  void require(bool condition) { ok_ &= condition; }

  /// Writes or reads the bytes of all elements of `values`.
  void raw(auto&& values) {
    const std::span<std::byte> bytes = std::as_writable_bytes(std::span(values));
    if (!is_reading()) {
      output_->insert(output_->end(), bytes.begin(), bytes.end());
      return;
    }

    require(bytes.size() <= input_.size());
    if (!ok_) return;
    std::ranges::copy(input_.first(bytes.size()), bytes.begin());
    input_ = input_.subspan(bytes.size());
  }

  /// Writes or reads each value, in the size of its type.
  void fields(auto&... values) { (raw(std::span(&values, 1)), ...); }

  /// Writes or reads the number of `items`, and returns `items` with that size. Allocates only if
  /// the input can hold that many items of `item_bytes` each.
  template <typename Count = std::uint8_t, typename Items>
  Items& counted(Items& items, std::size_t item_bytes = 1) {
    auto count = static_cast<Count>(items.size());
    fields(count);
    require(!is_reading() || count <= input_.size() / item_bytes);
    if (ok_) items.resize(count);
    return items;
  }

 private:
  std::vector<std::byte>* output_ = nullptr;
  std::span<const std::byte> input_;
  bool ok_ = true;
};

// These switches have no default, so a new enumerator does not compile until it is listed.
// clang-format off
bool is_enumerator(MemberState state) {
  switch (state) {
    using enum MemberState;
    case kAlive: case kSuspect: case kDead: case kLeft: return true;
  }
  return false;
}

bool is_enumerator(PacketType type) {
  switch (type) {
    using enum PacketType;
    case kPing: case kAck: case kPingRequest: case kNack: case kRelayedAck: case kGossip:
    case kLeave: case kLeaveAck: return true;
  }
  return false;
}

bool is_enumerator(TcpMessageType type) {
  switch (type) {
    using enum TcpMessageType;
    case kPushPullRequest: case kPushPullResponse: case kProbe: case kProbeResponse: case kLookup:
    case kLookupResponse: return true;
  }
  return false;
}
// clang-format on

/// Writes or reads an endpoint. Only the last 4 bytes of a v4-mapped address are sent.
void code(WireCodec& codec, Endpoint& endpoint) {
  std::uint8_t family = endpoint.is_v4() ? kFamilyV4 : kFamilyV6;
  codec.fields(family);

  if (codec.is_reading()) endpoint = Endpoint::v4({}, 0);  // Supplies the prefix of IPv4.
  codec.raw(std::span(endpoint.address).last(family == kFamilyV4 ? 4 : 16));
  codec.fields(endpoint.port);

  // An IPv4 address has only one valid encoding, so that equal endpoints have equal bytes.
  codec.require(family == (endpoint.is_v4() ? kFamilyV4 : kFamilyV6));
}

/// Writes or reads 1 to kMaxAccusations accusations, which must have distinct accusers.
void code(WireCodec& codec, std::vector<Accusation>& accusations) {
  for (Accusation& accusation : codec.counted(accusations)) {
    if (accusations.size() > kMaxAccusations) break;  // The search for repeats is quadratic.

    std::uint8_t refused = accusation.refused;
    codec.fields(accusation.accuser, refused);
    accusation.refused = refused == 1;

    codec.require(refused <= 1 && accusation.accuser != 0);
    codec.require(std::ranges::count(accusations, accusation.accuser, &Accusation::accuser) == 1);
  }
  codec.require(!accusations.empty() && accusations.size() <= kMaxAccusations);
}

/// Writes or reads an update. Its state decides which fields follow; wire.hpp shows the layouts.
void code(WireCodec& codec, MemberUpdate& update) {
  codec.fields(update.state, update.subject);
  if (update.state == MemberState::kAlive) {
    Profile& profile = codec.is_reading() ? update.profile.emplace() : *update.profile;
    profile.id.low = update.subject;  // The subject is the first half of the full id.
    codec.fields(profile.id.high, update.incarnation, profile.start_time_unix_ms);
    code(codec, profile.gossip);
    codec.raw(codec.counted(profile.name));
    codec.raw(codec.counted(profile.meta));
    codec.require(is_valid(profile));
  } else {
    codec.fields(update.incarnation);
  }

  if (update.state == MemberState::kSuspect) code(codec, update.accusations);
  if (update.state == MemberState::kDead) codec.fields(update.declared_by);
  if (update.state == MemberState::kLeft) codec.raw(codec.counted(update.leave_reason));

  codec.require(is_enumerator(update.state) && update.subject != 0 &&
                update.incarnation <= kMaxIncarnation &&
                update.leave_reason.size() <= kMaxLeaveReasonBytes);
}

bool has_digest(PacketType type) { return type == PacketType::kPing || type == PacketType::kAck; }

/// Writes or reads the fields of a packet that precede its updates.
void code_header(WireCodec& codec, Packet& packet) {
  codec.fields(packet.type);
  codec.require(is_enumerator(packet.type));

  if (packet.type != PacketType::kGossip) codec.fields(packet.sequence);
  if (has_digest(packet.type)) codec.fields(packet.digest);
  if (packet.type == PacketType::kPingRequest || packet.type == PacketType::kRelayedAck) {
    codec.fields(packet.target);
  }
  codec.require(carries_updates(packet.type) || !codec.has_input());
}

/// Writes or reads the fields of a TCP message that precede its updates.
void code_header(WireCodec& codec, TcpMessage& message) {
  using enum TcpMessageType;
  codec.fields(message.type, message.member);
  codec.require(is_enumerator(message.type));

  if (message.type == kPushPullRequest) {
    for (MemberSummary& summary : codec.counted<std::uint32_t>(message.summaries, kSummaryBytes)) {
      codec.fields(summary.short_id, summary.incarnation, summary.state);
      codec.require(summary.short_id != 0 && summary.incarnation <= kMaxIncarnation &&
                    is_enumerator(summary.state));
    }
  } else if (message.type == kPushPullResponse) {
    codec.raw(codec.counted<std::uint32_t>(message.wanted, sizeof(std::uint64_t)));
  } else {
    // Among the remaining types, only a lookup response has updates.
    codec.require(message.type == kLookupResponse || !codec.has_input());
  }
}

std::vector<std::byte> write_message(auto message) {
  std::vector<std::byte> bytes;
  WireCodec codec(&bytes);
  code_header(codec, message);
  for (MemberUpdate& update : message.updates) append(bytes, std::move(update));
  return bytes;
}

template <typename Message>
std::optional<Message> read_message(std::span<const std::byte> bytes, std::size_t max_bytes) {
  if (bytes.size() > max_bytes) return std::nullopt;

  WireCodec codec(bytes);
  Message message;
  code_header(codec, message);
  while (codec.has_input()) code(codec, message.updates.emplace_back());
  return codec.ok() ? std::optional(std::move(message)) : std::nullopt;
}

}  // namespace

bool carries_updates(PacketType type) {
  return has_digest(type) || type == PacketType::kGossip || type == PacketType::kLeave;
}

void append(std::vector<std::byte>& bytes, MemberUpdate update) {
  assert(update.profile.has_value() == (update.state == MemberState::kAlive));
  assert(update.accusations.empty() == (update.state != MemberState::kSuspect));
  WireCodec codec(&bytes);
  code(codec, update);
}

std::vector<std::byte> encode(const Packet& packet) { return write_message(packet); }

std::vector<std::byte> encode(const TcpMessage& message) { return write_message(message); }

std::optional<Packet> decode_packet(std::span<const std::byte> bytes) {
  return read_message<Packet>(bytes, kMaxPacketBytes);
}

std::optional<TcpMessage> decode_tcp_message(std::span<const std::byte> bytes) {
  return read_message<TcpMessage>(bytes, kMaxTcpMessageBytes);
}

}  // namespace hogwild::membership
