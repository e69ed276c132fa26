#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <cstring>
#include <span>
#include <vector>

namespace hogwild::sgd {

using Bytes = std::vector<std::byte>;

/// Appends values to a message: fixed widths little-endian, counts as LEB128 varints.
class ByteWriter {
 public:
  explicit ByteWriter(Bytes& out) : out_(out) {}

  void u8(std::uint8_t value) { out_.push_back(static_cast<std::byte>(value)); }
  void u16(std::uint16_t value);
  void u64(std::uint64_t value);
  void varint(std::uint64_t value) {
    if (value < 0x80U) return u8(static_cast<std::uint8_t>(value));  // nearly all of a delta's
    long_varint(value);
  }
  /// Small magnitudes of either sign become small varints: 0, −1, 1, −2 … → 0, 1, 2, 3 …
  void zigzag(std::int64_t value) {
    varint((static_cast<std::uint64_t>(value) << 1U) ^ static_cast<std::uint64_t>(value >> 63));
  }
  /// The values' own bytes; every supported machine is little-endian.
  template <typename T>
  void raw(std::span<const T> values) {
    const auto bytes = std::as_bytes(values);
    out_.insert(out_.end(), bytes.begin(), bytes.end());
  }
  [[nodiscard]] std::size_t size() const { return out_.size(); }

 private:
  void long_varint(std::uint64_t value);

  Bytes& out_;
};

/// Reads the format of ByteWriter, from untrusted bytes.
///
/// A read past the end, or a varint that is too long, makes the reader fail. It then returns zeros,
/// and ok() stays false. So a decoder reads everything and checks once.
class ByteReader {
 public:
  explicit ByteReader(std::span<const std::byte> in) : in_(in) {}

  [[nodiscard]] std::uint8_t u8() { return fixed<std::uint8_t>(); }
  [[nodiscard]] std::uint16_t u16() { return fixed<std::uint16_t>(); }
  [[nodiscard]] std::uint64_t u64() { return fixed<std::uint64_t>(); }
  [[nodiscard]] std::uint64_t varint() {
    if (in_.empty() || (in_.front() & std::byte{0x80}) != std::byte{0}) return long_varint();
    const auto value = std::to_integer<std::uint64_t>(in_.front());
    in_ = in_.subspan(1);
    return value;
  }
  /// A varint of at most kMostCounted, so that sums of a few never wrap.
  [[nodiscard]] std::uint64_t counter() {
    const std::uint64_t value = varint();
    if (value <= kMaxCounter) return value;
    fail();
    return 0;
  }
  static constexpr std::uint64_t kMaxCounter = std::uint64_t{1} << 48U;
  [[nodiscard]] std::int64_t zigzag() {
    const std::uint64_t value = varint();
    return static_cast<std::int64_t>((value >> 1U) ^ (~(value & 1U) + 1U));
  }
  /// `count` varints of one byte each, none of them 0, into the first bytes of `out`; false, and
  /// nothing read, if the next ones are others. REQUIRES: 1 <= count <= 16.
  [[nodiscard]] bool try_small_varints(unsigned count, std::array<std::uint8_t, 16>& out);
  /// Whether only zero bytes are left.
  [[nodiscard]] bool has_only_zeros_left() const;
  template <typename T>
  T fixed() {
    T value{};
    if (in_.size() < sizeof value) {
      fail();
      return value;
    }
    std::memcpy(&value, in_.data(), sizeof value);
    in_ = in_.subspan(sizeof value);
    return value;
  }
  /// A vector or string of `count` values. Checked against what is left before anything is
  /// allocated.
  template <typename Values>
  [[nodiscard]] Values raw(std::uint64_t count) {
    constexpr std::size_t kWidth = sizeof(typename Values::value_type);
    if (count > in_.size() / kWidth) {
      fail();
      return {};
    }
    Values values;
    values.resize(count);
    if (count > 0) std::memcpy(values.data(), in_.data(), count * kWidth);
    in_ = in_.subspan(count * kWidth);
    return values;
  }

  [[nodiscard]] bool ok() const { return ok_; }
  /// True when all was read and nothing failed.
  [[nodiscard]] bool done() const { return ok_ && in_.empty(); }
  [[nodiscard]] std::size_t remaining() const { return in_.size(); }
  void fail() {
    ok_ = false;
    in_ = {};
  }

 private:
  std::uint64_t long_varint();

  std::span<const std::byte> in_;
  bool ok_ = true;
};

}  // namespace hogwild::sgd
