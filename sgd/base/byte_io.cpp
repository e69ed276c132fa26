#include "sgd/base/byte_io.hpp"

#include <algorithm>
#include <bit>

namespace hogwild::sgd {

static_assert(std::endian::native == std::endian::little, "raw() copies native integers");

void ByteWriter::long_varint(std::uint64_t value) {
  while (value >= 0x80U) {
    u8(static_cast<std::uint8_t>(value | 0x80U));
    value >>= 7U;
  }
  u8(static_cast<std::uint8_t>(value));
}

// Without spare room after a large array, the next small field would copy that array again.
void ByteWriter::grow(std::size_t bytes) {
  const std::size_t needed = out_.size() + bytes;
  reserve_large(out_, std::max(2 * out_.capacity(), needed + needed / 16));
}

ByteReader::ByteReader(std::span<const Bytes> chunks) : later_chunks_(chunks) {
  for (const Bytes& chunk : chunks) later_bytes_ += chunk.size();
}

void ByteReader::read(std::span<std::byte> out) {
  if (out.size() > remaining()) return fail();

  while (!out.empty()) {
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

std::uint64_t ByteReader::long_varint() {
  std::uint64_t value = 0;
  for (unsigned shift = 0; shift < 64; shift += 7) {
    const std::uint8_t byte = u8();
    const std::uint64_t payload = byte & 0x7fU;
    if (shift == 63 && payload > 1) break;  // more than 64 bits
    value |= payload << shift;
    if ((byte & 0x80U) == 0) return ok_ ? value : 0;
  }
  fail();
  return 0;
}

bool ByteReader::try_small_varints(unsigned count, std::array<std::uint8_t, 16>& out) {
  if (in_.size() < out.size()) return false;  // the caller reads the last varints one by one
  std::memcpy(out.data(), in_.data(), out.size());
  constexpr std::uint64_t kOnes = 0x0101'0101'0101'0101U;
  constexpr std::uint64_t kHigh = kOnes << 7U;
  std::array<std::uint64_t, 2> words;
  std::memcpy(words.data(), out.data(), out.size());
  std::uint64_t rejected = 0;  // marks each of the `count` bytes that is zero or not final
  for (unsigned i = 0; i < 2; ++i) {
    const unsigned used = std::clamp(count, 8 * i, 8 * i + 8) - 8 * i;
    const std::uint64_t mask = used == 8 ? ~std::uint64_t{0} : (std::uint64_t{1} << 8 * used) - 1;
    const std::uint64_t word = (words[i] & mask) | (kOnes & ~mask);
    rejected |= (word | (word - kOnes)) & kHigh;  // a zero byte borrows into its top bit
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
