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
  text.append(bytes.substr(bytes.starts_with(kByteOrderMark) ? kByteOrderMark.size() : 0));
  const std::size_t last_line_end = bytes.ends_with("\r\n") ? 2 : bytes.ends_with('\n') ? 1 : 0;
  const std::span lines(text.data(), text.size() - last_line_end);
  if (std::ranges::find(lines, '\n') == lines.end()) std::ranges::replace(lines, '\r', '\n');
  return text;
}

void TextBuffer::resize(std::size_t size) {
  const std::size_t needed = size + kTextPadding;
  if (needed < size) throw std::bad_alloc();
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
    utf8proc_int32_t code = 0;
    const auto decoded =
        utf8proc_iterate(reinterpret_cast<const utf8proc_uint8_t*>(text.data() + at),
                         static_cast<utf8proc_ssize_t>(text.size() - at), &code);
    const bool is_plain =
        decoded > 0 && code >= ' ' && (code < 0x7f || (code >= 0xa0 && !escape_non_ascii));
    const std::size_t length = is_plain ? static_cast<std::size_t>(decoded) : 1;
    if (at + length > max_length) break;
    quoted += is_plain ? std::string(text.substr(at, length))
                       : fmt::format("\\x{:02x}", static_cast<unsigned char>(text[at]));
    at += length;
  }
  return quoted + (at < text.size() ? "…\"" : "\"");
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
