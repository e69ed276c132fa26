#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "sgd/base/byte_io.hpp"

namespace hogwild::sgd {

/// Returns true if `kValue` has a name. GCC and Clang print any other value as a cast: `(Mode)7`.
template <auto kValue>
consteval bool is_enumerator() {
  return std::string_view(__PRETTY_FUNCTION__).find("= (") == std::string_view::npos;
}

/// Returns how many of `kValues` are enumerators. Fails to compile unless they are the first ones.
template <typename Enum, std::size_t... kValues>
consteval std::size_t count_enumerators(std::index_sequence<kValues...> /*candidates*/) {
  constexpr std::size_t kCount = (std::size_t{is_enumerator<static_cast<Enum>(kValues)>()} + ...);
  static_assert(((is_enumerator<static_cast<Enum>(kValues)>() == (kValues < kCount)) && ...),
                "the enumerators must be numbered from 0, without gaps");
  static_assert(kCount > 0 && kCount < sizeof...(kValues), "kEnumSize cannot count this enum");
  return kCount;
}

/// The number of values of a scoped enum. It follows the enum's definition, so a new value cannot
/// be forgotten in a codec or in a table of names.
template <typename Enum>
inline constexpr std::size_t kEnumSize = count_enumerators<Enum>(std::make_index_sequence<32>());

/// Serializes or deserializes a record, so that each wire format is described only once.
///
/// A record type provides `code(Codec&, Record&, context...)`, which lists its fields in order with
/// their limits and checks. encode() runs that function to write, and decode() runs it to read.
/// Both directions apply the same limits and checks, so any record that can be encoded can also be
/// decoded. After the first failure, all fields read as zero and the remaining checks are skipped.
class Codec {
 public:
  /// The size limit for fields whose size depends on user input or on the data. Such a large limit
  /// is safe because a reader allocates memory only for elements that are actually present in the
  /// input.
  static constexpr std::uint64_t kAnySize = ByteReader::kMaxCounter;

  /// Creates a Codec that writes records without modifying them. `writer` must outlive the Codec.
  explicit Codec(ByteWriter& writer) : writer_(&writer) {}
  /// Creates a Codec that reads records. `reader` must outlive the Codec.
  explicit Codec(ByteReader& reader) : reader_(&reader) {}

  /// Returns true if this Codec deserializes, and false if it serializes.
  [[nodiscard]] bool is_reading() const { return reader_ != nullptr; }
  /// Returns false once a limit or a check has failed.
  [[nodiscard]] bool ok() const { return is_reading() ? reader_->ok() : is_writable_; }
  /// Rejects the record if `predicate()` is false. The predicate runs only if all earlier limits
  /// and checks passed, so it may rely on them. It must not modify a record that is being written.
  void check(const auto& predicate) {
    if (ok()) require(predicate());
  }

  /// When writing, writes the constant `type`, such as a message tag. When reading, rejects the
  /// record unless the input contains that constant.
  void tag(auto type) {
    auto found = type;
    fixed(found);
    check([&] { return found == type; });
  }
  /// Writes or reads each value as sizeof(T) little-endian bytes.
  template <typename... T>
  void fixed(T&... values) {
    if (is_reading()) {
      ((values = reader_->fixed<T>()), ...);
    } else {
      (writer_->fixed(values), ...);
    }
  }
  /// Writes or reads `value` as a varint. Rejects values above `max`.
  template <typename T>
  void bounded(T& value, auto max) {
    const std::uint64_t number =
        is_reading() ? reader_->varint() : static_cast<std::uint64_t>(value);
    require(number <= static_cast<std::uint64_t>(max));
    if (is_reading()) {
      value = static_cast<T>(ok() ? number : 0);
    } else {
      writer_->varint(number);
    }
  }
  /// Writes or reads `value` as a varint. Rejects numbers that are not values of its enum.
  template <typename Enum>
  void enumerator(Enum& value) {
    bounded(value, kEnumSize<Enum> - 1);
  }
  /// Writes or reads each value as a varint. Rejects values above ByteReader::kMaxCounter.
  void counter(std::same_as<std::uint64_t> auto&... values) {
    (bounded(values, ByteReader::kMaxCounter), ...);
  }
  /// Writes or reads `value` as a zigzag varint. Rejects values outside [-max, max].
  void zigzag(std::int32_t& value, std::int32_t max) {
    const std::int64_t number = is_reading() ? reader_->zigzag() : value;
    require(-max <= number && number <= max);
    if (is_reading()) {
      value = static_cast<std::int32_t>(ok() ? number : 0);
    } else {
      writer_->zigzag(number);
    }
  }
  /// Writes or reads up to 8 bools or optionals as one byte, lowest bit first. For an optional, the
  /// bit records whether it has a value. The caller must write or read the value separately.
  void flags(auto&... bits) {
    static_assert(sizeof...(bits) <= 8);
    unsigned byte = 0;
    if (is_reading()) {
      byte = reader_->u8();
      ((set(bits, (byte & 1U) != 0), byte >>= 1U), ...);
      check([&] { return byte == 0; });  // The unused bits must be clear.
    } else {
      unsigned bit = 0;
      ((byte |= (bits ? 1U : 0U) << bit++), ...);
      writer_->u8(static_cast<std::uint8_t>(byte));
    }
  }
  /// Writes or reads a vector or string of exactly `count` elements, without a length prefix.
  template <typename Values>
  void raw(Values& values, std::uint64_t count) {
    require(is_reading() || values.size() == count);
    if (is_reading()) {
      values = reader_->raw<Values>(count);
    } else {
      writer_->raw(std::span(std::as_const(values)));
    }
  }
  /// Writes or reads a length-prefixed vector or string of at most `max` trivial elements.
  void array(auto& values, std::uint64_t max) { raw(values, code_size(values, max)); }
  /// Writes or reads the elements of `values`, without a length prefix.
  template <typename T>
  void elements(std::span<T> values) {
    if (is_reading()) {
      reader_->read(std::as_writable_bytes(values));
    } else {
      writer_->raw(std::span<const T>(values));
    }
  }
  /// Rejects the input if fewer than `bytes` bytes remain. Call this before allocating memory for
  /// elements(), so that a forged size cannot exhaust memory.
  void expect(std::uint64_t bytes) { require(!is_reading() || bytes <= reader_->remaining()); }
  /// Reserves about `bytes` bytes of output space when writing; see ByteWriter::reserve().
  void reserve(std::size_t bytes) {
    if (!is_reading()) writer_->reserve(bytes);
  }
  /// Writes or reads a length-prefixed vector of at most `max` records, calling `code(*this,
  /// element, context...)` for each record.
  void list(auto& values, std::uint64_t max, auto&&... context) {
    const std::uint64_t count = code_size(values, max);
    for (std::uint64_t i = 0; i < count && ok(); ++i) {
      auto& element = is_reading() ? values.emplace_back() : values[i];
      code(*this, element, context...);
    }
  }
  /// Writes or reads at most `max` strings, each at most `max_length` bytes long.
  void strings(std::vector<std::string>& texts, std::uint64_t max, std::uint64_t max_length) {
    list(texts, max, max_length);
  }

 private:
  friend void code(Codec& codec, std::string& text, std::uint64_t max_length) {
    codec.array(text, max_length);
  }
  friend void code(Codec& codec, std::uint64_t& count) { codec.counter(count); }

  /// Rejects the record if `is_valid` is false.
  void require(bool is_valid) {
    if (is_valid) return;
    is_writable_ = false;
    if (is_reading()) reader_->fail();
  }
  static void set(bool& flag, bool is_set) { flag = is_set; }
  static void set(auto& optional, bool is_set) {
    if (is_set) optional.emplace();
  }
  /// Writes or reads the length prefix of `values`, and returns that length.
  std::uint64_t code_size(const auto& values, std::uint64_t max) {
    std::uint64_t size = values.size();
    bounded(size, max);
    return size;
  }

  ByteWriter* writer_ = nullptr;
  ByteReader* reader_ = nullptr;
  bool is_writable_ = true;
};

/// Serializes `record` with its `code()` function and appends the bytes to `out`. `context` is
/// passed on to that function. Returns false if decode() would reject the record.
template <typename Record>
bool encode_into(Bytes& out, const Record& record, const auto&... context) {
  ByteWriter writer(out);
  Codec codec(writer);
  code(codec, const_cast<Record&>(record), context...);  // a writing Codec never modifies it
  return codec.ok();
}

/// Serializes `record` with its `code()` function and returns the bytes. `context` is passed on to
/// that function. Returns an empty buffer if decode() would reject the record. An invalid record
/// does not trigger an assertion, because its values may have come from another node.
template <typename Record>
[[nodiscard]] Bytes encode(const Record& record, const auto&... context) {
  Bytes bytes;
  if (!encode_into(bytes, record, context...)) return {};
  return bytes;
}

/// Deserializes a record with its `code()` function from untrusted `bytes`, which may be a single
/// buffer or a list of chunks. `context` is passed on to `code()`. Returns nullopt unless the bytes
/// contain exactly one valid record.
template <typename Record, typename Input = std::span<const std::byte>>
[[nodiscard]] std::optional<Record> decode(const Input& bytes, const auto&... context) {
  ByteReader reader(bytes);
  Codec codec(reader);
  Record record;
  code(codec, record, context...);
  return reader.done() ? std::optional(std::move(record)) : std::nullopt;
}

}  // namespace hogwild::sgd
