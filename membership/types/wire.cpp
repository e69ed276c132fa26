#include "membership/types/wire.hpp"

#include <algorithm>
#include <array>
#include <bit>
#include <cassert>

namespace hogwild::membership {
namespace {

static_assert(std::endian::native == std::endian::little, "fields are copied as they are");

constexpr std::size_t kSummaryBytes = 13;
constexpr std::size_t kMaxPacketBytes = 65535;
constexpr std::uint8_t kFamilyV4 = 4;
constexpr std::uint8_t kFamilyV6 = 6;

void put_all(std::vector<std::byte>& bytes, const auto& values) {
  const auto raw = std::as_bytes(std::span(values));
  bytes.insert(bytes.end(), raw.begin(), raw.end());
}

/// Appends the bytes of each field, in the size of its type.
void put(std::vector<std::byte>& bytes, auto... fields) {
  (put_all(bytes, std::span(&fields, 1)), ...);
}

/// Reads fields from a message. It remembers the first error and reads nothing after it, so a
/// decoder can read all fields and check for an error once, with result().
class WireReader {
 public:
  explicit WireReader(std::span<const std::byte> bytes) : bytes_(bytes) {}

  void require(bool condition, DecodeError error) {
    if (condition || error_) return;
    error_ = error;
    bytes_ = {};
  }
  void read_bytes(std::span<std::byte> field) {
    require(field.size() <= bytes_.size(), DecodeError::kTruncated);
    if (error_) return;
    std::ranges::copy(bytes_.first(field.size()), field.begin());
    bytes_ = bytes_.subspan(field.size());
  }
  void get(auto&... fields) { (read_bytes(std::as_writable_bytes(std::span(&fields, 1))), ...); }
  template <typename Field>
  Field next() {
    Field field{};
    get(field);
    return field;
  }
  /// Reads a 32-bit item count, and checks that the rest of the message can hold that many items.
  std::size_t read_count(std::size_t item_bytes) {
    const auto items = next<std::uint32_t>();
    require(items <= bytes_.size() / item_bytes, DecodeError::kTruncated);
    return error_ ? 0 : items;
  }
  [[nodiscard]] bool empty() const { return bytes_.empty(); }
  template <typename Message>
  [[nodiscard]] std::expected<Message, DecodeError> result(Message message) const {
    if (error_) return std::unexpected(*error_);
    return message;
  }

 private:
  std::span<const std::byte> bytes_;
  std::optional<DecodeError> error_;
};

Endpoint read_endpoint(WireReader& reader) {
  const auto family = reader.next<std::uint8_t>();
  const bool is_v4 = family == kFamilyV4;
  reader.require(is_v4 || family == kFamilyV6, DecodeError::kBadValue);
  Endpoint endpoint = Endpoint::v4({}, 0);
  reader.read_bytes(std::as_writable_bytes(std::span(endpoint.address).last(is_v4 ? 4 : 16)));
  reader.get(endpoint.port);
  // An IPv4 address has only one valid encoding, so that equal endpoints have equal bytes.
  reader.require(endpoint.is_v4() == is_v4 && !endpoint.is_unspecified(), DecodeError::kBadValue);
  return endpoint;
}

/// Reads the fields of an alive update that follow the incarnation.
void read_profile(WireReader& reader, Profile& profile) {
  reader.get(profile.start_time_unix_ms);
  profile.gossip = read_endpoint(reader);
  profile.name.resize(reader.next<std::uint8_t>());
  reader.read_bytes(std::as_writable_bytes(std::span(profile.name)));
  profile.meta.resize(reader.next<std::uint8_t>());
  reader.require(profile.meta.size() <= kMaxMetaBytes, DecodeError::kBadCount);
  reader.read_bytes(profile.meta);
  reader.require(is_valid_name(profile.name), DecodeError::kBadName);
}

void read_accusations(WireReader& reader, std::vector<Accusation>& accusations) {
  const auto count = reader.next<std::uint8_t>();
  reader.require(count > 0 && count <= kMaxAccusations, DecodeError::kBadCount);
  while (accusations.size() < std::min<std::size_t>(count, kMaxAccusations)) {
    const auto accuser = reader.next<std::uint64_t>();
    const auto refused = reader.next<std::uint8_t>();
    const bool is_repeated = std::ranges::count(accusations, accuser, &Accusation::accuser) > 0;
    reader.require(refused <= 1 && accuser != 0 && !is_repeated, DecodeError::kBadValue);
    accusations.push_back({accuser, refused == 1});
  }
}

void read_leave_reason(WireReader& reader, std::vector<std::byte>& leave_reason) {
  leave_reason.resize(reader.next<std::uint8_t>());
  reader.require(leave_reason.size() <= kMaxLeaveReasonBytes, DecodeError::kBadCount);
  reader.read_bytes(leave_reason);
}

/// Reads updates until the end of the message. If `are_allowed` is false, any remaining bytes are
/// an error.
std::vector<MemberUpdate> read_updates(WireReader& reader, bool are_allowed) {
  reader.require(are_allowed || reader.empty(), DecodeError::kTrailing);
  std::vector<MemberUpdate> updates;
  while (!reader.empty()) {
    MemberUpdate& update = updates.emplace_back();
    reader.get(update.state);
    reader.require(update.state <= MemberState::kLeft, DecodeError::kUnknownType);
    reader.get(update.subject);
    if (update.state == MemberState::kAlive)
      update.profile.emplace().id = {update.subject, reader.next<std::uint64_t>()};
    reader.get(update.incarnation);
    if (update.profile) read_profile(reader, *update.profile);
    if (update.state == MemberState::kSuspect) read_accusations(reader, update.accusations);
    if (update.state == MemberState::kDead) reader.get(update.declared_by);
    if (update.state == MemberState::kLeft) read_leave_reason(reader, update.leave_reason);
    reader.require(update.subject != 0 && update.incarnation <= kMaxIncarnation,
                   DecodeError::kBadValue);
  }
  return updates;
}

bool has_digest(PacketType type) { return type == PacketType::kPing || type == PacketType::kAck; }

}  // namespace

bool carries_updates(PacketType type) {
  return has_digest(type) || type == PacketType::kGossip || type == PacketType::kLeave;
}

std::string_view to_string(DecodeError error) {
  constexpr std::array<std::string_view, kDecodeErrorCount> kNames = {
      "truncated", "trailing", "unknown_type", "bad_count", "bad_value", "bad_name", "too_long"};
  return kNames[static_cast<std::size_t>(error)];
}

void append(std::vector<std::byte>& bytes, const MemberUpdate& update) {
  assert(update.profile.has_value() == (update.state == MemberState::kAlive));
  assert(update.accusations.empty() == (update.state != MemberState::kSuspect));
  if (const auto& profile = update.profile) {
    const bool is_v4 = profile->gossip.is_v4();
    put(bytes, update.state, profile->id.low, profile->id.high, update.incarnation,
        profile->start_time_unix_ms, is_v4 ? kFamilyV4 : kFamilyV6);
    put_all(bytes, std::span(profile->gossip.address).last(is_v4 ? 4 : 16));
    put(bytes, profile->gossip.port, static_cast<std::uint8_t>(profile->name.size()));
    put_all(bytes, profile->name);
    put(bytes, static_cast<std::uint8_t>(profile->meta.size()));
    return put_all(bytes, profile->meta);
  }
  put(bytes, update.state, update.subject, update.incarnation);
  if (update.state == MemberState::kDead) put(bytes, update.declared_by);
  if (update.state == MemberState::kLeft) {
    put(bytes, static_cast<std::uint8_t>(update.leave_reason.size()));
    put_all(bytes, update.leave_reason);
  }
  if (update.state != MemberState::kSuspect) return;
  put(bytes, static_cast<std::uint8_t>(update.accusations.size()));
  for (const Accusation& accusation : update.accusations)
    put(bytes, accusation.accuser, accusation.refused);
}

std::vector<std::byte> encode(const Packet& packet) {
  std::vector<std::byte> bytes;
  put(bytes, packet.type);
  if (packet.type != PacketType::kGossip) put(bytes, packet.sequence);
  if (has_digest(packet.type)) put(bytes, packet.digest);
  if (packet.type == PacketType::kPingRequest) put(bytes, packet.target);
  for (const MemberUpdate& update : packet.updates) append(bytes, update);
  return bytes;
}

std::expected<Packet, DecodeError> decode_packet(std::span<const std::byte> bytes) {
  WireReader reader(bytes);
  reader.require(bytes.size() <= kMaxPacketBytes, DecodeError::kTooLong);
  Packet packet{.type = reader.next<PacketType>()};
  reader.require(packet.type >= PacketType::kPing && packet.type <= PacketType::kLeaveAck,
                 DecodeError::kUnknownType);
  if (packet.type != PacketType::kGossip) reader.get(packet.sequence);
  if (has_digest(packet.type)) reader.get(packet.digest);
  if (packet.type == PacketType::kPingRequest) reader.get(packet.target);
  packet.updates = read_updates(reader, carries_updates(packet.type));
  return reader.result(std::move(packet));
}

std::vector<std::byte> encode(const TcpMessage& message) {
  std::vector<std::byte> bytes;
  if (message.type == TcpMessageType::kPushPullRequest) {
    put(bytes, message.type, message.digest, static_cast<std::uint32_t>(message.summaries.size()));
    for (const MemberSummary& summary : message.summaries)
      put(bytes, summary.short_id, summary.incarnation, summary.state);
  } else {
    put(bytes, message.type, message.member);
  }
  if (message.type == TcpMessageType::kPushPullResponse) {
    put(bytes, static_cast<std::uint32_t>(message.wanted.size()));
    put_all(bytes, message.wanted);
  }
  for (const MemberUpdate& update : message.updates) append(bytes, update);
  return bytes;
}

std::expected<TcpMessage, DecodeError> decode_tcp_message(std::span<const std::byte> bytes,
                                                          std::size_t max_bytes) {
  WireReader reader(bytes);
  reader.require(bytes.size() <= max_bytes, DecodeError::kTooLong);
  TcpMessage message{.type = reader.next<TcpMessageType>()};
  const TcpMessageType type = message.type;
  reader.require(
      type >= TcpMessageType::kPushPullRequest && type <= TcpMessageType::kLookupResponse,
      DecodeError::kUnknownType);
  reader.get(type == TcpMessageType::kPushPullRequest ? message.digest : message.member);
  if (type == TcpMessageType::kPushPullRequest)
    message.summaries.resize(reader.read_count(kSummaryBytes));
  for (MemberSummary& summary : message.summaries) {
    reader.get(summary.short_id, summary.incarnation, summary.state);
    reader.require(summary.short_id != 0 && summary.incarnation <= kMaxIncarnation &&
                       summary.state <= MemberState::kLeft,
                   DecodeError::kBadValue);
  }
  if (type == TcpMessageType::kPushPullResponse)
    message.wanted.resize(reader.read_count(sizeof(std::uint64_t)));
  for (std::uint64_t& id : message.wanted) reader.get(id);
  message.updates = read_updates(reader, type == TcpMessageType::kPushPullRequest ||
                                             type == TcpMessageType::kPushPullResponse ||
                                             type == TcpMessageType::kLookupResponse);
  return reader.result(std::move(message));
}

}  // namespace hogwild::membership
