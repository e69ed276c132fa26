#include "sgd/replica/transfer.hpp"

#include <algorithm>
#include <cstring>
#include <memory>
#include <utility>

#include "sgd/data/mix64.hpp"

namespace hogwild::sgd {
namespace {

enum Reply : std::uint8_t { kAbsent = 0, kBusy = 1, kGiven = 2 };

/// Who begins within this time gets what was made for the first.
constexpr std::chrono::seconds kShared{1};
/// Who reads on asks sooner than this.
constexpr std::chrono::seconds kLongestPause{10};
/// Replies one after the other that are of other contents than what was fetched before.
constexpr std::uint32_t kMostDisagreed = 8;
/// The largest size that a member may announce for data.
constexpr std::uint64_t kMostBytes = std::uint64_t{1} << 50U;

}  // namespace

void code(Codec& codec, PieceRequest& request) {
  codec.bounded(request.content, Content::kTest);
  codec.fixed(request.run, request.id, request.offset);
}

// ── Giving ──

bool Donor::Offer::is_read(Instant now) const {
  return !readers.empty() && now - read_at < kLongestPause;
}

void Donor::offer(RunId run, Content content, OfferedData data) {
  offers_[content] = {.run = run, .data = std::move(data), .made_at = {}, .readers = {}};
}

Donor::Offer Donor::image_of(RunId run, Bytes content, Instant now) {
  last_id_ = mix64(last_id_ + 1) | 1U;
  const auto image = std::make_shared<const Bytes>(std::move(content));
  return {.run = run,
          .data = {last_id_, image->size(),
                   [image](std::uint64_t offset, std::span<std::byte> out) {
                     std::memcpy(out.data(), image->data() + offset, out.size());
                   }},
          .made_at = now,
          .readers = {}};
}

// Saved up for a tenth of a second at most; a piece may overdraw.
bool Donor::has_allowance(Instant now) {
  if (bytes_per_second_ <= 0) return true;
  const double passed = seconds_between(allowance_at_, now);
  allowance_ = std::min(allowance_ + passed * bytes_per_second_, bytes_per_second_ / 10);
  allowance_at_ = now;
  return allowance_ >= 0;
}

Bytes Donor::on_request(PeerId from, const PieceRequest& request, const Make& make, Instant now) {
  if (!has_allowance(now)) return {std::byte{kBusy}};
  auto at = offers_.find(request.content);
  if (at != offers_.end() && at->second.run != request.run) at = offers_.end();
  const bool reads_on = at != offers_.end() && at->second.data.id == request.id;
  if (make && !reads_on) {
    const bool is_read = at != offers_.end() && at->second.is_read(now);
    if (is_read && now - *at->second.made_at > kShared) return {std::byte{kBusy}};
    if (!is_read) {
      auto content = make();
      if (!content) return {std::byte{kAbsent}};
      Offer image = image_of(request.run, std::move(*content), now);
      at = offers_.insert_or_assign(request.content, std::move(image)).first;
    }
  }
  if (at == offers_.end()) return {std::byte{kAbsent}};
  Offer& offer = at->second;
  const std::uint64_t total = offer.data.bytes;
  const std::uint64_t offset = reads_on && request.offset < total ? request.offset : 0;
  const std::size_t size = std::min<std::uint64_t>(piece_bytes_, total - offset);
  allowance_ -= static_cast<double>(size);
  given_bytes_total_ += size;
  Bytes reply;
  reply.reserve(25 + size);
  ByteWriter writer(reply);
  writer.u8(kGiven);
  writer.u64(offer.data.id);
  writer.u64(total);
  writer.u64(offset);
  const std::size_t head = reply.size();
  reply.resize(head + size);
  offer.data.read(offset, std::span(reply).subspan(head));
  offer.read_at = now;
  if (offset + size < total) {
    offer.readers.insert(from);
  } else {
    offer.readers.erase(from);
    if (offset == 0) tidy(now);  // a small one is made again for each
  }
  return reply;
}

bool Donor::is_read(Instant now) const {
  return std::ranges::any_of(offers_, [now](const auto& entry) {
    return entry.second.made_at && entry.second.is_read(now);
  });
}

void Donor::tidy(Instant now) {
  std::erase_if(offers_, [now](const auto& entry) {
    return entry.second.made_at && !entry.second.is_read(now);
  });
}

// ── Fetching ──

std::expected<Fetch::Piece, Fetch::Failure> Fetch::on_reply(
    std::optional<std::span<const std::byte>> reply) {
  if (!reply) return std::unexpected(Failure::kBad);
  ByteReader reader(*reply);
  const std::uint8_t kind = reader.u8();
  if (reader.done()) return std::unexpected(kind == kBusy ? Failure::kBusy : Failure::kAbsent);
  const std::uint64_t id = reader.u64();
  const std::uint64_t total = reader.u64();
  const std::uint64_t offset = reader.u64();
  const std::span<const std::byte> bytes = reply->subspan(std::min<std::size_t>(25, reply->size()));
  if (!reader.ok() || kind != kGiven || total > kMostBytes || (offset != 0 && offset != have_) ||
      bytes.empty() || bytes.size() > Donor::kPieceBytes || offset > total ||
      bytes.size() > total - offset) {
    return std::unexpected(Failure::kBad);
  }
  const bool is_other = id != id_ || offset != have_ || (total_ != 0 && total != total_);
  if (is_other && total_ != 0 && ++disagreed_ < kMostDisagreed) {
    return std::unexpected(Failure::kBad);  // another donor may agree with the one before
  }
  disagreed_ = 0;
  id_ = id;
  total_ = total;
  have_ = offset + bytes.size();
  return Piece{offset, bytes, is_other};
}

}  // namespace hogwild::sgd
