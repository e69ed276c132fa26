#pragma once

#include <cstddef>
#include <cstdint>
#include <expected>
#include <span>
#include <vector>

#include "sgd/learn/published_sums.hpp"
#include "sgd/replica/ids.hpp"
#include "sgd/replica/wire.hpp"

namespace hogwild::sgd {

/// One datagram of deltas: "add these integers", by itself, in any order, once.
///
///     u8       1 (kDelta)
///     u64      run
///     u64      origin: the process that learned it, whoever sends the datagram
///     varint   seq: the origin's number of this datagram, from 1
///     items    ascending, each of one of two forms, in which `next` is the cell after the item
///              before, 0 at first:
///              one cell: varint 2·(cell − next + 1), zigzag varint value
///              a group, cells 16g to 16g + 15: varint 2·(g − ⌊next / 16⌋ + 1) + 1, u16 with the
///              bit of each that has a value, then their values as zigzag varints
///     fill     zero bytes until the end: a datagram that is full has kLargestPayload bytes, so
///              that the kernel can send many in one call
///
/// A value is never 0. The sender picks the shorter form of a group.
///
/// Cells are those of SumsLayout. An entry past them is no part of the state: "trained value times
/// on the block" cell − cell count of the run's walk (sgd/replica/block_tally.hpp). Features are
/// numbered by descending document frequency, so that gaps take one byte. Whether a datagram is
/// acceptable depends on it and on the run's layout alone, never on what arrived before: so all
/// nodes judge alike.
struct DeltaHeader {
  RunId run = 0;
  OriginId origin = 0;
  std::uint64_t seq = 0;
};

/// Largest magnitude of an entry for a feature (2²⁴ units), for an intercept or a sum of losses
/// (2⁵⁰), and for the examples (2²⁴): a run has 2⁴⁷ at most.
inline constexpr std::int64_t kMaxSumDelta = std::int64_t{1} << 24;
inline constexpr std::int64_t kMaxScalarDelta = std::int64_t{1} << 50;
inline constexpr std::int64_t kMaxUpdatesDelta = std::int64_t{1} << 24;
/// That of a cell of the state.
[[nodiscard]] constexpr std::int64_t max_delta_magnitude(const SumsLayout& layout, std::uint32_t cell) {
  if (cell == SumsLayout::kUpdatesCell) return kMaxUpdatesDelta;
  return cell < layout.scalar_count() ? kMaxScalarDelta : kMaxSumDelta;
}
/// Largest value of an entry for a block.
inline constexpr std::int64_t kMaxBlockDelta = 255;

/// The updates that a delta is of. REQUIRES: entries not empty, ascending by cell.
[[nodiscard]] inline std::uint64_t count_updates(std::span<const CellDelta> entries) {
  return entries.front().cell == SumsLayout::kUpdatesCell
             ? static_cast<std::uint64_t>(entries.front().value)
             : 0;
}

/// Appends one datagram to `out`, with as many of `entries` as fit into kLargestPayload, groups of
/// 16 whole; returns how many did. REQUIRES: entries not empty, ascending by cell, values within
/// the bounds and not 0.
std::size_t encode_delta(const DeltaHeader& header, std::span<const CellDelta> entries, Bytes& out);

/// Reads run, origin and seq only. The type byte was checked by the caller.
[[nodiscard]] std::expected<DeltaHeader, Rejection> decode_delta_header(
    std::span<const std::byte> datagram);

/// Reads and checks a whole datagram; `entries` is overwritten, and of no use after an error.
[[nodiscard]] std::expected<DeltaHeader, Rejection> decode_delta(
    std::span<const std::byte> datagram, const SumsLayout& layout, std::vector<CellDelta>& entries);

/// Datagrams one after the other in one array: those of a flush, without an allocation for each.
class DatagramBatch {
 public:
  /// Where the next one is to be appended, before end_datagram().
  [[nodiscard]] Bytes& buffer() { return bytes_; }
  /// Makes what was appended since the last call a datagram; gives it, until the next is begun.
  std::span<const std::byte> end_datagram() {
    ends_.push_back(bytes_.size());
    return (*this)[ends_.size() - 1];
  }

  [[nodiscard]] bool empty() const { return ends_.empty(); }
  [[nodiscard]] std::size_t size() const { return ends_.size(); }
  /// Of all datagrams together.
  [[nodiscard]] std::size_t total_bytes() const { return ends_.empty() ? 0 : ends_.back(); }
  /// REQUIRES: index < size().
  [[nodiscard]] std::span<const std::byte> operator[](std::size_t index) const {
    const std::size_t begin = index == 0 ? 0 : ends_[index - 1];
    return std::span(bytes_).subspan(begin, ends_[index] - begin);
  }

 private:
  Bytes bytes_;
  std::vector<std::size_t> ends_;
};

}  // namespace hogwild::sgd
