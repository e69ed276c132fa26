#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <cstring>
#include <span>
#include <vector>

#include "sgd/base/array.hpp"

namespace hogwild::sgd {

/// An owned buffer of raw bytes, such as an encoded message.
using Bytes = std::vector<std::byte>;

/// Appends values to a byte buffer. Fixed-width integers are little-endian; varints are LEB128.
/// The buffer must outlive the writer.
class ByteWriter {
 public:
  /// Creates a writer that appends to `out`. The buffer must outlive the writer.
  explicit ByteWriter(Bytes& out) : out_(out) {}

  /// Appends one byte.
  void u8(std::uint8_t value) { out_.push_back(static_cast<std::byte>(value)); }
  /// Appends `value` as sizeof(value) little-endian bytes.
  void fixed(const auto& value) { raw(std::span(&value, 1)); }
  /// Appends `value` as a LEB128 varint of 1 to 10 bytes, with 7 bits per byte, lowest first.
  void varint(std::uint64_t value) {
    if (value < 0x80U) {
      u8(static_cast<std::uint8_t>(value));  // the common case in deltas
    } else {
      long_varint(value);
    }
  }
  /// Writes a signed value as a zigzag varint (0, −1, 1, −2 … become 0, 1, 2, 3 …), so that small
  /// magnitudes take one byte.
  void zigzag(std::int64_t value) {
    varint((static_cast<std::uint64_t>(value) << 1U) ^ static_cast<std::uint64_t>(value >> 63));
  }
  /// Writes the in-memory bytes of `values` without a length. The host must be little-endian.
  template <typename T>
  void raw(std::span<const T> values) {
    const auto bytes = std::as_bytes(values);
    reserve(bytes.size());
    out_.insert(out_.end(), bytes.begin(), bytes.end());
  }
  /// Reserves space for `bytes` additional bytes. Call it before writing several large arrays, so
  /// that the buffer is reallocated only once.
  void reserve(std::size_t bytes) {
    if (bytes > out_.capacity() - out_.size()) grow(bytes);
  }
  /// Returns the size of the whole output buffer in bytes.
  [[nodiscard]] std::size_t size() const { return out_.size(); }

 private:
  void long_varint(std::uint64_t value);
  void grow(std::size_t bytes);

  Bytes& out_;
};

/// Decodes data written by a ByteWriter. The input is untrusted, and must outlive the reader.
///
/// Reading past the end or reading an overlong varint puts the reader in a failed state. All later
/// reads return zero and ok() stays false, so a decoder can read every field and check once.
class ByteReader {
 public:
  /// Creates a reader positioned at the start of `in`. The input must outlive the reader.
  explicit ByteReader(std::span<const std::byte> in) : in_(in) {}
  /// Creates a reader over the concatenation of `chunks`, which must outlive the reader.
  explicit ByteReader(std::span<const Bytes> chunks);

  /// Reads one byte. At the end of the input, returns 0 and makes ok() false.
  [[nodiscard]] std::uint8_t u8() { return fixed<std::uint8_t>(); }
  /// Reads a LEB128 varint. If it is truncated or exceeds 64 bits, returns 0 and makes ok() false.
  [[nodiscard]] std::uint64_t varint() {
    const bool is_single_byte = !in_.empty() && (in_.front() & std::byte{0x80}) == std::byte{0};
    if (!is_single_byte) return long_varint();

    const auto value = std::to_integer<std::uint64_t>(in_.front());
    in_ = in_.subspan(1);
    return value;
  }
  /// The largest accepted counter value. It is small enough that sums of counters cannot overflow.
  static constexpr std::uint64_t kMaxCounter = std::uint64_t{1} << 48U;
  /// Reads a signed zigzag varint (0, 1, 2, 3 … decode to 0, −1, 1, −2 …). If it is malformed,
  /// returns 0 and makes ok() false.
  [[nodiscard]] std::int64_t zigzag() {
    const std::uint64_t value = varint();
    const std::uint64_t sign_mask = ~(value & 1U) + 1U;  // all ones if the number is negative
    return static_cast<std::int64_t>((value >> 1U) ^ sign_mask);
  }
  /// Reads `count` nonzero one-byte varints into the front of `out` in a single step (a fast path
  /// for deltas). Returns false and consumes nothing if any varint is zero or longer than one byte,
  /// or if fewer than 16 bytes remain in the current chunk. REQUIRES: 1 <= count <= 16.
  [[nodiscard]] bool try_small_varints(unsigned count, std::array<std::uint8_t, 16>& out);
  /// Returns true if all unread bytes are zero.
  [[nodiscard]] bool has_only_zeros_left() const;
  /// Reads sizeof(T) bytes as a little-endian T.
  /// If fewer bytes remain, returns zero and makes ok() false.
  template <typename T>
  T fixed() {
    T value{};  // NOLINT(bugprone-invalid-enum-default-initialization): callers validate enums.
    if (in_.size() < sizeof value) {
      // The value continues in the next chunk, or the input is truncated.
      read(std::as_writable_bytes(std::span(&value, 1)));
      return value;
    }

    std::memcpy(&value, in_.data(), sizeof value);
    in_ = in_.subspan(sizeof value);
    return value;
  }
  /// Reads out.size() bytes into `out`. If too few bytes remain, leaves `out` unchanged and makes
  /// ok() false.
  void read(std::span<std::byte> out);
  /// Reads `count` elements into a new vector or string. If the input is too short, returns an
  /// empty container and makes ok() false. The length is checked before allocating, so a forged
  /// count cannot exhaust memory.
  template <typename Values>
  [[nodiscard]] Values raw(std::uint64_t count) {
    constexpr std::size_t kWidth = sizeof(typename Values::value_type);
    if (count > remaining() / kWidth) {
      fail();
      return {};
    }

    Values values;
    reserve_large(values, count);
    values.resize(count);
    read(std::as_writable_bytes(std::span(values)));
    return values;
  }

  /// Returns true if no read has failed.
  [[nodiscard]] bool ok() const { return ok_; }
  /// Returns true if the whole input was consumed and no read failed.
  [[nodiscard]] bool done() const { return ok_ && remaining() == 0; }
  /// Returns the number of unread bytes.
  [[nodiscard]] std::size_t remaining() const { return in_.size() + later_bytes_; }
  /// Puts the reader in the failed state and discards the unread bytes.
  void fail() {
    ok_ = false;
    in_ = {};
    later_chunks_ = {};
    later_bytes_ = 0;
  }

 private:
  std::uint64_t long_varint();

  std::span<const std::byte> in_;  ///< The unread part of the current chunk.
  std::span<const Bytes> later_chunks_;
  std::size_t later_bytes_ = 0;  ///< The total size of `later_chunks_`.
  bool ok_ = true;
};

}  // namespace hogwild::sgd
