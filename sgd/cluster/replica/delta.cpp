#include "sgd/cluster/replica/delta.hpp"

#include <algorithm>
#include <bit>
#include <cassert>

namespace hogwild::sgd {
namespace {

/// The largest sequence number that a valid delta can have.
constexpr std::uint64_t kMaxDeltaSeq = (std::uint64_t{1} << 48U) - 1;

std::expected<DeltaHeader, Rejection> read_header(ByteReader& reader) {
  static_cast<void>(reader.u8());  // Skip the message type.
  DeltaHeader header;
  header.run = RunId(reader.fixed<std::uint64_t>());
  header.origin = OriginId(reader.fixed<std::uint64_t>());
  header.seq = reader.varint();

  if (!reader.ok()) return std::unexpected(Rejection::kTruncated);
  if (header.run == 0 || header.origin == 0 || header.seq == 0 || header.seq > kMaxDeltaSeq) {
    return std::unexpected(Rejection::kBadHeader);
  }
  return header;
}

/// The number of addresses that the cells of the state and the block indices share.
constexpr std::uint64_t kCellSpace = std::uint64_t{1} << 32U;
/// The number of cells in a group: one for each bit of its bitmap.
constexpr std::uint32_t kGroupCells = 16;

/// Returns the size of `value` as a varint, which holds 7 bits per byte.
std::size_t varint_bytes(std::uint64_t value) {
  return static_cast<std::size_t>(std::bit_width(value | 1U) + 6) / 7;
}

/// Returns the leading entries that belong to the same group of 16 cells as the first entry.
std::span<const CellDelta> first_group(std::span<const CellDelta> entries) {
  const std::uint32_t group = entries.front().cell / kGroupCells;
  std::size_t count = 1;
  while (count < entries.size() && entries[count].cell / kGroupCells == group) ++count;
  return entries.first(count);
}

/// Appends the entries of one group, either as single cells or with a bitmap, whichever is shorter.
/// DeltaHeader describes both encodings. `next` is the cell after the previous item, and its new
/// value is returned.
///
/// A cell is one integer of the replicated state, and a group is 16 consecutive cells. An item is
/// one encoded cell or group.
std::uint64_t write_group(std::span<const CellDelta> entries, std::uint64_t next,
                          ByteWriter& writer) {
  // An item's prefix is 2·distance for a cell, and 2·distance + 1 for a group. The distance is one
  // more than the number of cells or groups that are skipped.
  const std::uint64_t first = entries.front().cell;
  const std::uint64_t group = first / kGroupCells;
  const std::uint64_t cell_prefix = 2 * (first - next + 1);
  const std::uint64_t group_prefix = 2 * (group - next / kGroupCells + 1) + 1;

  // The values take the same space either way. Each cell after the first has a prefix of one byte.
  const std::size_t overhead_as_cells = varint_bytes(cell_prefix) + entries.size() - 1;
  const std::size_t overhead_as_group = varint_bytes(group_prefix) + sizeof(std::uint16_t);
  if (overhead_as_cells <= overhead_as_group) {
    for (const CellDelta& entry : entries) {
      writer.varint(2 * (entry.cell - next + 1));
      writer.zigzag(entry.value);
      next = std::uint64_t{entry.cell} + 1;
    }
    return next;
  }

  std::uint32_t present = 0;
  for (const CellDelta& entry : entries) present |= 1U << (entry.cell % kGroupCells);
  writer.varint(group_prefix);
  writer.fixed(static_cast<std::uint16_t>(present));
  for (const CellDelta& entry : entries) writer.zigzag(entry.value);
  return (group + 1) * kGroupCells;
}

/// Decodes a group of gradient sums whose values take one byte each, which is nearly always the
/// case. Such values need no range check. Returns false, and consumes nothing, if this fast path
/// does not apply. Bit i of `present` is set if the cell `first + i` has a value.
bool append_one_byte_group(ByteReader& reader, std::uint64_t first, std::uint32_t present,
                           std::vector<CellDelta>& entries) {
  static_assert(kMaxSumDelta >= 64);  // One byte holds the values from −64 to 63.
  std::array<std::uint8_t, kGroupCells> values;
  const auto count = static_cast<unsigned>(std::popcount(present));
  if (!reader.try_small_varints(count, values)) return false;

  const std::size_t size = entries.size();
  entries.resize(size + count);
  CellDelta* out = entries.data() + size;
  for (const std::uint8_t* zigzag = values.data(); present != 0; ++zigzag) {
    const auto offset = static_cast<std::uint32_t>(std::countr_zero(present));
    const int value = (*zigzag >> 1) ^ -(*zigzag & 1);  // Maps 0, 1, 2, 3 to 0, −1, 1, −2.
    *out++ = {static_cast<std::uint32_t>(first) + offset, value};
    present &= present - 1;  // Clear the lowest set bit.
  }
  return true;
}

/// Returns true if a correct node could have sent `entry`: its value is nonzero and within the
/// limit of its cell, and does not decrease a counter.
bool is_value_in_range(const SumsLayout& layout, CellDelta entry) {
  const bool is_block = entry.cell >= layout.cell_count();
  if (is_block) return entry.value > 0 && entry.value <= kMaxBlockDelta;

  const std::int64_t limit = max_delta_magnitude(layout, entry.cell);
  if (entry.value == 0 || entry.value > limit || entry.value < -limit) return false;
  return entry.value > 0 || !layout.is_counter(entry.cell);
}

/// Decodes the value of the cell `first + i` for each bit i that is set in `present`. Returns false
/// if a value is missing or out of range.
[[gnu::always_inline]] inline bool append_checked_values(ByteReader& reader, std::uint64_t first,
                                                         std::uint32_t present,
                                                         const SumsLayout& layout,
                                                         std::vector<CellDelta>& entries) {
  while (present != 0) {
    const auto offset = static_cast<std::uint32_t>(std::countr_zero(present));
    const CellDelta entry{static_cast<std::uint32_t>(first) + offset, reader.zigzag()};
    if (!is_value_in_range(layout, entry)) return false;
    entries.push_back(entry);
    present &= present - 1;  // Clear the lowest set bit.
  }
  return true;
}

}  // namespace

// Appends one datagram with as many `entries` as fit, and returns their number. An entry is an
// addition to one integer (cell) of the replicated state, and a group spans 16 consecutive cells.
std::size_t encode_delta(const DeltaHeader& header, std::span<const CellDelta> entries,
                         Bytes& out) {
  assert(!entries.empty());
  const std::size_t begin = out.size();

  ByteWriter writer(out);
  writer.u8(static_cast<std::uint8_t>(MessageType::kDelta));
  writer.fixed(header.run.bits);
  writer.fixed(header.origin.bits);
  writer.varint(header.seq);

  // Write group after group, and take back the first group that overflows the datagram.
  std::uint64_t next = 0;  // The cell after the previous item.
  std::size_t count = 0;
  while (count < entries.size()) {
    const std::size_t before = writer.size();
    const auto group = first_group(entries.subspan(count));
    next = write_group(group, next, writer);
    if (writer.size() - begin > kMaxPayloadBytes) {
      out.resize(before);
      break;
    }
    count += group.size();
  }

  // Pad a full datagram with zeros, because datagrams of equal size can share one system call.
  if (count < entries.size()) out.resize(begin + kMaxPayloadBytes);
  return count;
}

std::expected<DeltaHeader, Rejection> decode_delta_header(std::span<const std::byte> datagram) {
  ByteReader reader(datagram);
  return read_header(reader);
}

// Decodes a datagram into `entries`, each an addition to one integer (cell) of the replicated
// state.
std::expected<DeltaHeader, Rejection> decode_delta(std::span<const std::byte> datagram,
                                                   const SumsLayout& layout,
                                                   std::vector<CellDelta>& entries) {
  entries.clear();
  ByteReader reader(datagram);
  const auto header = read_header(reader);
  if (!header) return header;
  if (reader.remaining() == 0) return std::unexpected(Rejection::kEmpty);

  // Each item is a single cell or a group of cells. DeltaHeader describes the format.
  std::uint64_t next = 0;  // The smallest cell that the next item may have.
  while (reader.remaining() > 0) {
    const std::uint64_t prefix = reader.varint();
    const bool is_padding = prefix == 0 && reader.ok() && !entries.empty();
    if (is_padding) {
      if (!reader.has_only_zeros_left()) return std::unexpected(Rejection::kCellOutOfRange);
      break;
    }

    // prefix = 2·distance + is_group, where a distance of 1 means the cell or the group of `next`.
    // Bit i of `present` is set if the item's i-th cell has a value.
    const std::uint64_t distance = prefix / 2;
    const bool is_group = prefix % 2 == 1;
    const std::uint32_t present = is_group ? reader.fixed<std::uint16_t>() : 1;
    if (!reader.ok()) return std::unexpected(Rejection::kTruncated);
    if (distance == 0 || distance > kCellSpace || present == 0) {
      return std::unexpected(Rejection::kCellOutOfRange);
    }

    // Locate the item. Its values lie in the cells [begin, end), which must follow the previous
    // item.
    const std::uint64_t first =
        is_group ? (next / kGroupCells + distance - 1) * kGroupCells : next + distance - 1;
    const std::uint64_t begin = first + static_cast<unsigned>(std::countr_zero(present));
    const std::uint64_t end = first + static_cast<unsigned>(std::bit_width(present));
    if (begin < next || end > kCellSpace) return std::unexpected(Rejection::kCellOutOfRange);
    next = is_group ? first + kGroupCells : first + 1;

    // Read the values. The fast path takes a group of one-byte values that are all gradient sums,
    // whose cells follow the scalars (such as counters). Other values need a range check each.
    const bool has_only_sums = first >= layout.scalar_count() && end <= layout.cell_count();
    if (is_group && has_only_sums && append_one_byte_group(reader, first, present, entries)) {
      continue;
    }
    if (!append_checked_values(reader, first, present, layout, entries)) {
      return std::unexpected(reader.ok() ? Rejection::kValueOutOfRange : Rejection::kTruncated);
    }
  }
  return header;
}

}  // namespace hogwild::sgd
