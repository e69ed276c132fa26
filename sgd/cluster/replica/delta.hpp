#pragma once

#include <cassert>
#include <cstddef>
#include <cstdint>
#include <expected>
#include <span>
#include <vector>

#include "sgd/base/ids.hpp"
#include "sgd/cluster/replica/wire.hpp"
#include "sgd/learn/rule/shared_sums.hpp"

namespace hogwild::sgd {

/// The header of a delta. A delta is a single datagram containing integers to add to cells of the
/// replicated state. Deltas are self-contained and commute, and each is applied exactly once.
///
/// Wire format:
///
///     u8       1 (MessageType::kDelta)
///     u64      run
///     u64      origin
///     varint   seq
///     items    in ascending order of cell. `next` is the cell after the previous item, initially
///              0. An item has one of two encodings:
///              * single cell: varint 2·(cell − next + 1), then the value as a zigzag varint
///              * group of cells 16g to 16g + 15: varint 2·(g − ⌊next / 16⌋ + 1) + 1, a u16 bitmap
///                of the cells that have a value, then these values as zigzag varints
///     padding  zero bytes. Full datagrams are padded to kMaxPayloadBytes, because the kernel can
///              send many datagrams of equal size in one system call
///
/// Values are never 0. The sender picks the shorter encoding for each group. Features are numbered
/// by descending document frequency, so most gaps between cells fit in one byte.
///
/// SumsLayout defines the cells. An entry past the last cell is not part of the model: it reports
/// training on the block with index `cell − cell_count()` (sgd/job/sampling/block_counts.hpp).
///
/// The validity of a delta depends only on its bytes and on the run's layout, never on earlier
/// deltas, so all nodes accept the same deltas.
struct DeltaHeader {
  RunId run = 0;
  OriginId origin = 0;    ///< the process that produced the delta, not necessarily its sender
  std::uint64_t seq = 0;  ///< the origin's sequence number for this delta, starting at 1
};

/// The maximum magnitude of a delta entry for the gradient sum of a feature.
inline constexpr std::int64_t kMaxSumDelta = std::int64_t{1} << 24;
/// The maximum magnitude of a delta entry for a scalar cell, such as an intercept or a loss sum.
inline constexpr std::int64_t kMaxScalarDelta = std::int64_t{1} << 50;
/// The maximum value of a delta entry for the update counter. A run has at most 2⁴⁷ updates.
inline constexpr std::int64_t kMaxUpdatesDelta = std::int64_t{1} << 24;
/// Returns the maximum magnitude that one delta may add to `cell`. The limit depends on whether
/// `layout` defines the cell as a counter, an intercept or a gradient sum.
[[nodiscard]] constexpr std::int64_t max_delta_magnitude(const SumsLayout& layout,
                                                         std::uint32_t cell) {
  if (cell == SumsLayout::kUpdatesCell) return kMaxUpdatesDelta;
  return cell < layout.scalar_count() ? kMaxScalarDelta : kMaxSumDelta;
}
/// The maximum value of a delta entry that reports training on a block of rows.
inline constexpr std::int64_t kMaxBlockDelta = 255;

/// Returns the number of updates (trained rows) that a delta with these entries represents.
/// REQUIRES: `entries` is not empty and is sorted by cell.
[[nodiscard]] inline std::uint64_t count_updates(std::span<const CellDelta> entries) {
  assert(!entries.empty());
  return entries.front().cell == SumsLayout::kUpdatesCell
             ? static_cast<std::uint64_t>(entries.front().value)
             : 0;
}

/// Encodes the longest prefix of `entries` that fits in kMaxPayloadBytes as one datagram, and
/// appends it to `out`. Never splits a group of 16 cells. Returns the number of entries encoded.
/// REQUIRES: `entries` is not empty and is sorted by cell.
/// All values are nonzero and within max_delta_magnitude().
std::size_t encode_delta(const DeltaHeader& header, std::span<const CellDelta> entries, Bytes& out);

/// Decodes and validates only the header of a delta.
/// REQUIRES: the caller has checked the type byte.
[[nodiscard]] std::expected<DeltaHeader, Rejection> decode_delta_header(
    std::span<const std::byte> datagram);

/// Decodes and validates a whole delta. `layout` determines which cell numbers and values are
/// valid. Replaces the contents of `entries` with the additions, and returns the header. After an
/// error, the contents of `entries` are unspecified.
[[nodiscard]] std::expected<DeltaHeader, Rejection> decode_delta(
    std::span<const std::byte> datagram, const SumsLayout& layout, std::vector<CellDelta>& entries);

/// A list of datagrams stored back to back in one buffer, to avoid an allocation per datagram. To
/// add a datagram, append its bytes to buffer() and call end_datagram().
class DatagramBatch {
 public:
  /// Returns the buffer to which the bytes of the next datagram must be appended.
  [[nodiscard]] Bytes& buffer() { return bytes_; }
  /// Ends the datagram that was appended since the previous call, and returns it. The span is valid
  /// until the buffer next changes.
  std::span<const std::byte> end_datagram() {
    ends_.push_back(bytes_.size());
    return (*this)[ends_.size() - 1];
  }

  [[nodiscard]] bool empty() const { return ends_.empty(); }
  /// Returns the number of datagrams.
  [[nodiscard]] std::size_t size() const { return ends_.size(); }
  /// Returns the combined size of all datagrams.
  [[nodiscard]] std::size_t total_bytes() const { return ends_.empty() ? 0 : ends_.back(); }
  /// Returns the datagram at `index`. REQUIRES: index < size().
  [[nodiscard]] std::span<const std::byte> operator[](std::size_t index) const {
    assert(index < size());
    const std::size_t begin = index == 0 ? 0 : ends_[index - 1];
    return std::span(bytes_).subspan(begin, ends_[index] - begin);
  }

 private:
  Bytes bytes_;
  std::vector<std::size_t> ends_;
};

}  // namespace hogwild::sgd
