#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "sgd/data/bytes.hpp"

namespace hogwild::sgd {

/// Writes or reads a record, so that each record is described once.
///
/// A function `code(Codec&, Record&, context...)` names the fields in order, with their limits and
/// checks. encode() and decode() run it in one direction each. Limits and checks apply only to
/// reading. After the first failure, all fields read as zeros and no further check runs.
class Codec {
 public:
  /// Writing never changes a record. Both arguments must outlive this object.
  explicit Codec(ByteWriter& writer) : writer_(&writer) {}
  explicit Codec(ByteReader& reader) : reader_(&reader) {}

  [[nodiscard]] bool is_reading() const { return reader_ != nullptr; }
  [[nodiscard]] bool ok() const { return !is_reading() || reader_->ok(); }
  /// Refuses the bytes unless `holds()`. It may rely on all earlier limits and checks.
  void check(const auto& predicate) {
    if (is_reading() && ok() && !predicate()) reader_->fail();
  }

  /// One byte that must have this value.
  void tag(auto type) {
    auto found = type;
    fixed(found);
    check([&] { return found == type; });
  }
  /// Numbers in their full width.
  template <typename... T>
  void fixed(T&... values) {
    if (is_reading()) {
      ((values = reader_->fixed<T>()), ...);
    } else {
      (writer_->raw(std::span<const T>(&values, 1)), ...);
    }
  }
  /// A varint of at most `most`.
  template <typename T>
  void bounded(T& value, auto max) {
    if (!is_reading()) return writer_->varint(static_cast<std::uint64_t>(value));
    const std::uint64_t read = reader_->varint();
    check([&] { return read <= static_cast<std::uint64_t>(max); });
    value = static_cast<T>(ok() ? read : 0);
  }
  /// Varints of at most ByteReader::kMostCounted.
  void counter(std::same_as<std::uint64_t> auto&... values) {
    (bounded(values, ByteReader::kMaxCounter), ...);
  }
  /// A signed varint between -`most` and `most`.
  void zigzag(std::int32_t& value, std::int32_t max) {
    if (!is_reading()) return writer_->zigzag(value);
    const std::int64_t read = reader_->zigzag();
    check([&] { return -max <= read && read <= max; });
    value = static_cast<std::int32_t>(ok() ? read : 0);
  }
  /// The bits of one byte, lowest first. The bit of an optional shows whether it has a value.
  void flags(auto&... bits) {
    static_assert(sizeof...(bits) <= 8);
    unsigned byte = 0;
    if (!is_reading()) {
      unsigned bit = 0;
      ((byte |= (bits ? 1U : 0U) << bit++), ...);
      return writer_->u8(static_cast<std::uint8_t>(byte));
    }
    byte = reader_->u8();
    ((set(bits, (byte & 1U) != 0), byte >>= 1U), ...);
    check([&] { return byte == 0; });
  }
  /// The bytes of `count` values, if the reader knows that count.
  template <typename Values>
  void raw(Values& values, std::uint64_t count) {
    if (!is_reading()) return writer_->raw(std::span(std::as_const(values)));
    values = reader_->raw<Values>(count);
  }
  /// The size of a vector or a string, and its bytes.
  void array(auto& values, std::uint64_t max) { raw(values, code_size(values, max)); }
  /// The size of a vector, and `code(*this, value, context...)` of each value.
  void list(auto& values, std::uint64_t max, auto&&... context) {
    const std::uint64_t count = code_size(values, max);
    for (std::uint64_t i = 0; i < count && ok(); ++i) {
      code(*this, is_reading() ? values.emplace_back() : values[i], context...);
    }
  }
  /// At most `most` pairs of texts, none longer than `longest`.
  template <typename Pairs>
  void string_pairs(Pairs& pairs, std::size_t max, std::size_t max_length) {
    std::vector<StringPair> all(pairs.begin(), pairs.end());
    list(all, max, max_length);
    if (is_reading()) pairs = Pairs(all.begin(), all.end());
  }

 private:
  using StringPair = std::pair<std::string, std::string>;
  friend void code(Codec& codec, StringPair& pair, std::size_t max_length) {
    codec.array(pair.first, max_length);
    codec.array(pair.second, max_length);
  }
  friend void code(Codec& codec, std::uint64_t& count) { codec.counter(count); }

  static void set(bool& flag, bool is_set) { flag = is_set; }
  static void set(auto& optional, bool is_set) {
    if (is_set) optional.emplace();
  }
  std::uint64_t code_size(const auto& values, std::uint64_t max) {
    std::uint64_t size = values.size();
    bounded(size, max);
    return size;
  }

  ByteWriter* writer_ = nullptr;
  ByteReader* reader_ = nullptr;
};

/// Appends the bytes of `record` to `out`.
template <typename Record>
void encode_into(Bytes& out, const Record& record, const auto&... context) {
  ByteWriter writer(out);
  Codec codec(writer);
  code(codec, const_cast<Record&>(record), context...);  // a writing Codec only reads it
}

template <typename Record>
[[nodiscard]] Bytes encode(const Record& record, const auto&... context) {
  Bytes bytes;
  encode_into(bytes, record, context...);
  return bytes;
}

/// Returns nothing unless the untrusted `bytes` are exactly one valid record.
template <typename Record>
[[nodiscard]] std::optional<Record> decode(std::span<const std::byte> bytes,
                                           const auto&... context) {
  ByteReader reader(bytes);
  Codec codec(reader);
  Record record;
  code(codec, record, context...);
  return reader.done() ? std::optional(std::move(record)) : std::nullopt;
}

}  // namespace hogwild::sgd
