#include "sgd/base/text_buffer.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <cstdint>
#include <cstring>
#include <new>
#include <span>

#include "sgd/base/unicode.hpp"

namespace hogwild::sgd {

std::string describe_excess_fields() {
  return fmt::format(
      "the row has more fields than the limit of {}; store so many features as svmlight text or as "
      "a NumPy array",
      kMaxFieldsPerRow);
}

TextBuffer TextBuffer::copy_of(std::string_view bytes) {
  TextBuffer text;
  if (bytes.starts_with(kByteOrderMark)) bytes.remove_prefix(kByteOrderMark.size());
  text.append(bytes);

  // If no LF occurs before the final line ending, assume that CR separates the lines.
  std::size_t final_ending_bytes = 0;
  if (bytes.ends_with('\n')) final_ending_bytes = bytes.ends_with("\r\n") ? 2 : 1;
  const std::span lines(text.data(), text.size() - final_ending_bytes);
  const bool has_line_feed = std::ranges::find(lines, '\n') != lines.end();
  if (!has_line_feed) std::ranges::replace(lines, '\r', '\n');
  return text;
}

void TextBuffer::resize(std::size_t size) {
  const std::size_t needed = size + kTextPadding;
  if (needed < size) throw std::bad_alloc();  // The sum has overflowed.

  if (needed > capacity_) {
    const std::size_t capacity = std::max(needed, capacity_ + capacity_ / 2);
    auto* const grown = static_cast<char*>(std::realloc(data_.get(), capacity));
    if (grown == nullptr) throw std::bad_alloc();
    (void)data_.release();  // realloc has freed or reused the old pointer
    data_.reset(grown);
    capacity_ = capacity;
  }

  size_ = size;
  std::memset(data() + size, 0, kTextPadding);
}

void TextBuffer::append(std::string_view bytes) {
  resize(size_ + bytes.size());
  bytes.copy(data() + size_ - bytes.size(), bytes.size());
}

std::string quote_value(std::string_view text, std::size_t max_length) {
  const std::string_view shown = truncate_utf8(text, max_length);
  std::string quoted = fmt::format("{:?}", shown);
  if (shown.size() < text.size()) quoted.insert(quoted.size() - 1, "…");
  return quoted;
}

std::uint64_t count_newlines(std::string_view text) {
  // Most fields have no newline, which memchr finds out fastest.
  text.remove_prefix(std::min(text.find('\n'), text.size()));

  // The count of a block fits into a byte, so the vectorized loop need not widen its comparisons.
  constexpr std::size_t kBlockBytes = 240;
  std::uint64_t count = 0;
  for (std::size_t first = 0; first < text.size(); first += kBlockBytes) {
    std::uint8_t block_count = 0;
    for (const char c : text.substr(first, kBlockBytes)) {
      block_count = static_cast<std::uint8_t>(block_count + (c == '\n' ? 1 : 0));
    }
    count += block_count;
  }
  return count;
}

TextPosition find_position(std::string_view before, std::uint64_t first_line) {
  const std::size_t line_start = before.rfind('\n') + 1;  // npos + 1 is 0
  return {.line = first_line + count_newlines(before), .column = before.size() - line_start + 1};
}

}  // namespace hogwild::sgd
