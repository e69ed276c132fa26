#include "sgd/base/text_buffer.hpp"

#include <fmt/format.h>
#include <utf8proc.h>

#include <cstdint>
#include <cstring>
#include <new>
#include <span>

namespace hogwild::sgd {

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

std::string quote_value(std::string_view text, bool escape_non_ascii, std::size_t max_length) {
  std::string quoted = "\"";
  std::size_t at = 0;
  while (at < text.size()) {
    // Decode one character. The codes below ' ' and from 0x7f to 0x9f are control characters.
    utf8proc_int32_t code = 0;
    const auto decoded_bytes =
        utf8proc_iterate(reinterpret_cast<const utf8proc_uint8_t*>(text.data() + at),
                         static_cast<utf8proc_ssize_t>(text.size() - at), &code);
    const bool is_printable =
        decoded_bytes > 0 && code >= ' ' && (code < 0x7f || (code >= 0xa0 && !escape_non_ascii));

    // Copy the whole character, or escape a single byte.
    const std::size_t length = is_printable ? static_cast<std::size_t>(decoded_bytes) : 1;
    if (at + length > max_length) break;
    if (is_printable) {
      quoted += text.substr(at, length);
    } else {
      quoted += fmt::format("\\x{:02x}", static_cast<unsigned char>(text[at]));
    }
    at += length;
  }

  const bool is_truncated = at < text.size();
  return quoted + (is_truncated ? "…\"" : "\"");
}

std::uint64_t count_newlines(std::string_view text) {
  // memchr is several times as fast as std::count for lines of usual length.
  std::uint64_t count = 0;
  for (auto at = text.find('\n'); at != std::string_view::npos; at = text.find('\n', at + 1)) {
    ++count;
  }
  return count;
}

TextPosition find_position(std::string_view before, std::uint64_t first_line) {
  const std::size_t line_start = before.rfind('\n') + 1;  // npos + 1 is 0
  return {.line = first_line + count_newlines(before), .column = before.size() - line_start + 1};
}

}  // namespace hogwild::sgd
