#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdlib>
#include <memory>
#include <string>
#include <string_view>

#include "sgd/data/loading.hpp"

namespace hogwild::sgd {

/// Readable zero bytes after every Text, so that a parser may load words at its end.
inline constexpr std::size_t kTextPadding = 64;

/// What some programs write before text in UTF-8.
inline constexpr std::string_view kByteOrderMark = "\xef\xbb\xbf";

/// Bytes in memory that grows without a copy: realloc moves the pages of large blocks.
///
/// Invariant: kTextPadding zero bytes follow view(). Throws std::bad_alloc.
class TextBuffer {
 public:
  TextBuffer() { resize(0); }
  /// A copy of `bytes`, without a byte order mark. If they have no LF before their
  /// end, lines end in CR: each CR then becomes LF.
  [[nodiscard]] static TextBuffer copy_of(std::string_view bytes);

  [[nodiscard]] std::string_view view() const { return {data_.get(), size_}; }
  [[nodiscard]] std::size_t size() const { return size_; }
  [[nodiscard]] char* data() { return data_.get(); }
  /// Bytes that are added have no contents yet.
  void resize(std::size_t size);
  void append(std::string_view bytes);

 private:
  struct Free {
    void operator()(char* data) const { std::free(data); }
  };

  std::unique_ptr<char, Free> data_;
  std::size_t size_ = 0;
  std::size_t capacity_ = 0;
};

/// Removes the text up to the first `separator` and returns it, without the separator.
[[nodiscard]] constexpr std::string_view take_until(std::string_view& text, char separator) {
  const std::string_view head = text.substr(0, text.find(separator));
  text.remove_prefix(std::min(head.size() + 1, text.size()));
  return head;
}

/// The same for a line, which ends in LF or CRLF.
[[nodiscard]] constexpr std::string_view take_line(std::string_view& text) {
  const std::string_view line = take_until(text, '\n');
  return line.substr(0, line.size() - (line.ends_with('\r') ? 1 : 0));
}

/// Text in quotes, as messages show it: cut after `longest` bytes, and with \xNN for control
/// characters. If it `is_ascii`, all other bytes are shown so too.
[[nodiscard]] std::string quote_value(std::string_view text, bool escape_non_ascii = false,
                                std::size_t max_length = 32);

/// An error at byte `offset` of `text`, with its line and column.
[[nodiscard]] DataError error_at_offset(std::string file, std::string_view text, std::size_t offset,
                                 std::string reason);

}  // namespace hogwild::sgd
