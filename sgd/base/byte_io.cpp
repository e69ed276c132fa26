#include "sgd/base/byte_io.hpp"

#include <algorithm>
#include <bit>

namespace hogwild::sgd {

static_assert(std::endian::native == std::endian::little, "raw() copies native integers");

/// Writes a varint of any length. The top bit of each byte says that another byte follows.
void ByteWriter::long_varint(std::uint64_t value) {
  while (value >= 0x80U) {
    u8(static_cast<std::uint8_t>(value | 0x80U));
    value >>= 7U;
  }
  u8(static_cast<std::uint8_t>(value));
}

/// Enlarges the buffer for `bytes` more bytes, and adds at least 1/16 as spare room. Otherwise, a
/// small field after a large array would make the buffer grow and copy that array again.
void ByteWriter::grow(std::size_t bytes) {
  const std::size_t needed = out_.size() + bytes;
  reserve_large(out_, std::max(2 * out_.capacity(), needed + needed / 16));
}

ByteReader::ByteReader(std::span<const Bytes> chunks) : later_chunks_(chunks) {
  for (const Bytes& chunk : chunks) later_bytes_ += chunk.size();
}

void ByteReader::read(std::span<std::byte> out) {
  if (out.size() > remaining()) {
    fail();
    return;
  }

  while (!out.empty()) {
    // Move on to the next chunk that has unread bytes.
    while (in_.empty()) {
      in_ = later_chunks_.front();
      later_chunks_ = later_chunks_.subspan(1);
      later_bytes_ -= in_.size();
    }

    const std::size_t count = std::min(out.size(), in_.size());
    std::memcpy(out.data(), in_.data(), count);
    in_ = in_.subspan(count);
    out = out.subspan(count);
  }
}

/// Reads a varint of any length, which may span chunks. This is the slow path of varint().
std::uint64_t ByteReader::long_varint() {
  std::uint64_t value = 0;
  for (unsigned shift = 0; shift < 64; shift += 7) {
    const std::uint8_t byte = u8();
    const std::uint64_t payload = byte & 0x7fU;
    if (shift == 63 && payload > 1) break;  // more than 64 bits
    value |= payload << shift;
    const bool is_last_byte = (byte & 0x80U) == 0;
    if (is_last_byte) return ok_ ? value : 0;
  }

  fail();
  return 0;
}

// The fast path for `count` ≤ 16 varints: if all are between 1 and 127, copies them to `out` and
// consumes them. Otherwise returns false and consumes nothing.
bool ByteReader::try_small_varints(unsigned count, std::array<std::uint8_t, 16>& out) {
  if (in_.size() < out.size()) return false;  // the caller reads the last varints one by one
  std::memcpy(out.data(), in_.data(), out.size());

  // A nonzero one-byte varint is a byte from 1 to 127. Test eight bytes at a time.
  constexpr std::uint64_t kOnes = 0x0101'0101'0101'0101U;
  constexpr std::uint64_t kTopBits = kOnes << 7U;
  std::array<std::uint64_t, 2> words;
  std::memcpy(words.data(), out.data(), out.size());
  std::uint64_t rejected = 0;
  for (unsigned i = 0; i < 2; ++i) {
    // Replace the bytes after the first `count` by 1, which passes the test.
    const unsigned used_bytes = std::clamp(count, 8 * i, 8 * i + 8) - 8 * i;
    const std::uint64_t mask =
        used_bytes == 8 ? ~std::uint64_t{0} : (std::uint64_t{1} << 8 * used_bytes) - 1;
    const std::uint64_t word = (words[i] & mask) | (kOnes & ~mask);

    // A byte above 127 has its top bit set, and a zero byte gets that bit when 1 is subtracted.
    rejected |= (word | (word - kOnes)) & kTopBits;
  }
  if (rejected != 0) return false;

  in_ = in_.subspan(count);
  return true;
}

bool ByteReader::has_only_zeros_left() const {
  const auto has_only_zeros = [](std::span<const std::byte> bytes) {
    return std::ranges::all_of(bytes, [](std::byte byte) { return byte == std::byte{0}; });
  };
  return has_only_zeros(in_) && std::ranges::all_of(later_chunks_, has_only_zeros);
}

}  // namespace hogwild::sgd
