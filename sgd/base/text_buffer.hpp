#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdlib>
#include <memory>
#include <string>
#include <string_view>

#include "sgd/base/error.hpp"

namespace hogwild::sgd {

/// The number of zero bytes after a TextBuffer's contents, so parsers may load past the end.
inline constexpr std::size_t kTextPadding = 64;

/// The UTF-8 byte order mark, which some programs write at the start of a text file.
inline constexpr std::string_view kByteOrderMark = "\xef\xbb\xbf";

/// The maximum number of fields in a record of CSV or JSON. A field takes far more memory than
/// text.
inline constexpr std::size_t kMaxFieldsPerRow = 1'000'000;
/// Returns the reason to give for a record that exceeds kMaxFieldsPerRow.
[[nodiscard]] std::string describe_excess_fields();

/// A growable, move-only text buffer whose contents are followed by kTextPadding zero bytes.
///
/// It grows with realloc(), which remaps large buffers instead of copying them. Growing throws
/// std::bad_alloc if memory runs out.
class TextBuffer {
 public:
  TextBuffer() { resize(0); }
  /// Returns a copy of `bytes` without a leading byte order mark. If the text contains no LF other
  /// than a final one, it is assumed to use CR line endings, and each CR is replaced by LF.
  [[nodiscard]] static TextBuffer copy_of(std::string_view bytes);

  [[nodiscard]] std::string_view view() const { return {data_.get(), size_}; }
  [[nodiscard]] std::size_t size() const { return size_; }
  [[nodiscard]] char* data() { return data_.get(); }
  /// Sets the size to `size` bytes. Added bytes are uninitialized.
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

/// Returns the prefix of `text` before the first `separator`, and advances `text` past that
/// separator. Consumes and returns all of `text` if it has no separator.
[[nodiscard]] constexpr std::string_view take_until(std::string_view& text, char separator) {
  const std::string_view head = text.substr(0, text.find(separator));
  text.remove_prefix(std::min(head.size() + 1, text.size()));
  return head;
}

/// Returns the first line of `text` without its LF or CRLF, and advances `text` to the next line.
[[nodiscard]] constexpr std::string_view take_line(std::string_view& text) {
  const std::string_view line = take_until(text, '\n');
  return line.substr(0, line.size() - (line.ends_with('\r') ? 1 : 0));
}

/// Returns the number of LF characters in `text`.
[[nodiscard]] std::uint64_t count_newlines(std::string_view text);

/// Returns `text` in double quotes, for use in an error message. The text is truncated at a
/// character boundary to at most `max_length` bytes. Quotes, backslashes, invisible characters and
/// invalid UTF-8 are escaped as in C++.
[[nodiscard]] std::string quote_value(std::string_view text, std::size_t max_length = 32);

/// Returns the line and column just past the end of `before`, assuming that `before` starts at the
/// beginning of line `first_line`.
[[nodiscard]] TextPosition find_position(std::string_view before, std::uint64_t first_line = 1);

}  // namespace hogwild::sgd
