#include "membership/wire.hpp"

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

/// Appends each field in its own width.
void put(std::vector<std::byte>& bytes, auto... fields) {
  (put_all(bytes, std::span(&fields, 1)), ...);
}

/// Takes fields off a message. It remembers the first error, and reads zeros from then on. So a
/// decoder reads all fields and checks once.
class Reader {
 public:
  explicit Reader(std::span<const std::byte> bytes) : bytes_(bytes) {}

  void require(bool holds, DecodeError error) {
    if (holds || error_) return;
    error_ = error;
    bytes_ = {};
  }
  void fill(std::span<std::byte> field) {
    require(field.size() <= bytes_.size(), DecodeError::kTruncated);
    if (error_) return;
    std::ranges::copy(bytes_.first(field.size()), field.begin());
    bytes_ = bytes_.subspan(field.size());
  }
  void get(auto&... fields) { (fill(std::as_writable_bytes(std::span(&fields, 1))), ...); }
  template <typename Field>
  Field next() {
    Field field{};
    get(field);
    return field;
  }
  /// Reads a count of items that must all be there.
  std::size_t count(std::size_t item_bytes) {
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

Endpoint read_endpoint(Reader& reader) {
  const auto family = reader.next<std::uint8_t>();
  const bool is_v4 = family == kFamilyV4;
  reader.require(is_v4 || family == kFamilyV6, DecodeError::kBadValue);
  Endpoint endpoint = Endpoint::v4({}, 0);
  reader.fill(std::as_writable_bytes(std::span(endpoint.address).last(is_v4 ? 4 : 16)));
  reader.get(endpoint.port);
  // A v4-mapped address has one spelling on the wire, so that equal endpoints have equal bytes.
  reader.require(endpoint.is_v4() == is_v4 && !endpoint.is_unspecified(), DecodeError::kBadValue);
  return endpoint;
}

/// Reads what follows the incarnation of an alive claim.
void read_profile(Reader& reader, Profile& profile) {
  reader.get(profile.start_time_unix_ms);
  profile.gossip = read_endpoint(reader);
  profile.name.resize(reader.next<std::uint8_t>());
  reader.fill(std::as_writable_bytes(std::span(profile.name)));
  profile.meta.resize(reader.next<std::uint8_t>());
  reader.require(profile.meta.size() <= kMaxMetaBytes, DecodeError::kBadCount);
  reader.fill(profile.meta);
  reader.require(is_valid_name(profile.name), DecodeError::kBadName);
}

void read_accusations(Reader& reader, std::vector<Accusation>& accusations) {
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

/// Reads claims to the end of the message. There must be none unless `are_allowed`.
std::vector<Claim> read_claims(Reader& reader, bool are_allowed) {
  reader.require(are_allowed || reader.empty(), DecodeError::kTrailing);
  std::vector<Claim> claims;
  while (!reader.empty()) {
    Claim& claim = claims.emplace_back();
    reader.get(claim.state);
    reader.require(claim.state <= MemberState::kLeft, DecodeError::kUnknownType);
    reader.get(claim.subject);
    if (claim.state == MemberState::kAlive)
      claim.profile.emplace().id = {claim.subject, reader.next<std::uint64_t>()};
    reader.get(claim.incarnation);
    if (claim.profile) read_profile(reader, *claim.profile);
    if (claim.state == MemberState::kSuspect) read_accusations(reader, claim.accusations);
    if (claim.state == MemberState::kDead) reader.get(claim.declared_by);
    reader.require(claim.subject != 0 && claim.incarnation <= kMaxIncarnation,
                   DecodeError::kBadValue);
  }
  return claims;
}

bool has_digest(PacketType type) { return type == PacketType::kPing || type == PacketType::kAck; }

}  // namespace

bool has_claims(PacketType type) {
  return has_digest(type) || type == PacketType::kGossip || type == PacketType::kLeave;
}

std::string_view to_string(DecodeError error) {
  constexpr std::array<std::string_view, kDecodeErrorCount> kNames = {
      "truncated", "trailing", "unknown_type", "bad_count", "bad_value", "bad_name", "too_long"};
  return kNames[static_cast<std::size_t>(error)];
}

void append(std::vector<std::byte>& bytes, const Claim& claim) {
  assert(claim.profile.has_value() == (claim.state == MemberState::kAlive));
  assert(claim.accusations.empty() == (claim.state != MemberState::kSuspect));
  if (const auto& profile = claim.profile) {
    const bool is_v4 = profile->gossip.is_v4();
    put(bytes, claim.state, profile->id.low, profile->id.high, claim.incarnation,
        profile->start_time_unix_ms, is_v4 ? kFamilyV4 : kFamilyV6);
    put_all(bytes, std::span(profile->gossip.address).last(is_v4 ? 4 : 16));
    put(bytes, profile->gossip.port, static_cast<std::uint8_t>(profile->name.size()));
    put_all(bytes, profile->name);
    put(bytes, static_cast<std::uint8_t>(profile->meta.size()));
    return put_all(bytes, profile->meta);
  }
  put(bytes, claim.state, claim.subject, claim.incarnation);
  if (claim.state == MemberState::kDead) put(bytes, claim.declared_by);
  if (claim.state != MemberState::kSuspect) return;
  put(bytes, static_cast<std::uint8_t>(claim.accusations.size()));
  for (const Accusation& one : claim.accusations) put(bytes, one.accuser, one.refused);
}

std::vector<std::byte> encode(const Packet& packet) {
  std::vector<std::byte> bytes;
  put(bytes, packet.type);
  if (packet.type != PacketType::kGossip) put(bytes, packet.sequence);
  if (has_digest(packet.type)) put(bytes, packet.digest);
  if (packet.type == PacketType::kPingRequest) put(bytes, packet.target);
  for (const Claim& claim : packet.claims) append(bytes, claim);
  return bytes;
}

std::expected<Packet, DecodeError> decode_packet(std::span<const std::byte> bytes) {
  Reader reader(bytes);
  reader.require(bytes.size() <= kMaxPacketBytes, DecodeError::kTooLong);
  Packet packet{.type = reader.next<PacketType>()};
  reader.require(packet.type >= PacketType::kPing && packet.type <= PacketType::kLeaveAck,
                 DecodeError::kUnknownType);
  if (packet.type != PacketType::kGossip) reader.get(packet.sequence);
  if (has_digest(packet.type)) reader.get(packet.digest);
  if (packet.type == PacketType::kPingRequest) reader.get(packet.target);
  packet.claims = read_claims(reader, has_claims(packet.type));
  return reader.result(std::move(packet));
}

std::vector<std::byte> encode(const StreamMessage& message) {
  std::vector<std::byte> bytes;
  if (message.type == StreamType::kSyncRequest) {
    put(bytes, message.type, message.digest, static_cast<std::uint32_t>(message.summaries.size()));
    for (const Summary& one : message.summaries)
      put(bytes, one.short_id, one.incarnation, one.state);
  } else {
    put(bytes, message.type, message.member);
  }
  if (message.type == StreamType::kSyncReply) {
    put(bytes, static_cast<std::uint32_t>(message.wanted.size()));
    put_all(bytes, message.wanted);
  }
  for (const Claim& claim : message.claims) append(bytes, claim);
  return bytes;
}

std::expected<StreamMessage, DecodeError> decode_stream(std::span<const std::byte> bytes,
                                                        std::size_t max_bytes) {
  Reader reader(bytes);
  reader.require(bytes.size() <= max_bytes, DecodeError::kTooLong);
  StreamMessage message{.type = reader.next<StreamType>()};
  const StreamType type = message.type;
  reader.require(type >= StreamType::kSyncRequest && type <= StreamType::kProbeReply,
                 DecodeError::kUnknownType);
  reader.get(type == StreamType::kSyncRequest ? message.digest : message.member);
  if (type == StreamType::kSyncRequest) message.summaries.resize(reader.count(kSummaryBytes));
  for (Summary& one : message.summaries) {
    reader.get(one.short_id, one.incarnation, one.state);
    reader.require(
        one.short_id != 0 && one.incarnation <= kMaxIncarnation && one.state <= MemberState::kLeft,
        DecodeError::kBadValue);
  }
  if (type == StreamType::kSyncReply) message.wanted.resize(reader.count(sizeof(std::uint64_t)));
  for (std::uint64_t& id : message.wanted) reader.get(id);
  message.claims =
      read_claims(reader, type == StreamType::kSyncRequest || type == StreamType::kSyncReply);
  return reader.result(std::move(message));
}

}  // namespace hogwild::membership
