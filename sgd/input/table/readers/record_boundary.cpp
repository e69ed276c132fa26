#include "sgd/input/table/readers/record_boundary.hpp"

#include <algorithm>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>

#include "sgd/base/strings.hpp"
#include "sgd/rows/io/input_file.hpp"
#include "sgd/rows/io/input_sizes.hpp"

namespace hogwild::sgd {
namespace {

/// Returns true if `fields` fit the columns of `file`. Empty fields at the end do not count, since
/// spreadsheets vary in them.
bool has_width_of(const TableFile& file, std::span<const std::string_view> fields) {
  const auto is_empty = [](std::string_view text) { return text.empty(); };
  const std::span names(file.names.data(), file.width());
  if (fields.size() > names.size()) {
    return std::ranges::all_of(fields.subspan(names.size()), is_empty);
  }
  return std::ranges::all_of(names.subspan(fields.size()), is_empty);
}

/// Returns whether `text`, which consists of whole lines, starts with well-formed records of
/// `file`. Returns nullopt if more text is needed to tell.
/// `is_last` says that the file ends with `text`.
std::optional<bool> starts_records(std::string_view text, bool is_last, const TableFile& file) {
  constexpr std::size_t kVerifiedRecords = 16;
  CsvReader reader(text, file.dialect);
  for (std::size_t i = 0; i < kVerifiedRecords; ++i) {
    const std::string_view rest = text.substr(reader.offset());
    if (!reader.next()) {
      // The text has ended or is malformed. An open quote may still be closed in later lines.
      const bool needs_more_text =
          !is_last && rest.size() <= kMaxQuotedBytes && find_whole_records(rest, file.dialect) == 0;
      if (needs_more_text) return std::nullopt;
      return reader.status().has_value();
    }
    if (reader.is_blank()) continue;

    // The last line of a quoted field can have the right width, but then it has a bare quote.
    if (!has_width_of(file, reader.fields()) || reader.has_bare_quote()) return false;
  }
  return true;
}

/// Returns true if a record ends with `line`, whether or not the line starts inside a quoted field.
/// That holds if its last quote is not escaped and cannot open a field, so that it is either bare
/// or closes a field.
bool surely_ends_record(std::string_view line, char delimiter) {
  const std::size_t quote = line.rfind('"');
  if (quote == std::string_view::npos) return false;

  std::string_view before = line.substr(0, quote);
  if (before.ends_with('"') || before.ends_with('\\')) return false;
  while (delimiter != ' ' && before.ends_with(' ')) before.remove_suffix(1);
  return !before.empty() && before.back() != delimiter && before.back() != '\r';
}

/// Returns the offset of the quote that would end a quoted field if `text` started inside one, or
/// npos. It stops at \" too, because backslashes may be escapes although the file's head has none.
std::size_t find_field_closer(std::string_view text) {
  std::size_t quote = text.find('"');
  while (quote != std::string_view::npos && text.substr(quote).starts_with(R"("")") &&
         !text.substr(0, quote).ends_with('\\')) {
    quote = text.find('"', quote + 2);
  }
  return quote;
}

/// Returns false if `quote`, the result of find_field_closer(), is followed by more text of its
/// field, as in `27" wide`. No quoted field ends like that.
bool may_close_field(std::string_view text, std::size_t quote, char delimiter) {
  if (text.substr(0, quote).ends_with('\\')) return true;

  std::string_view after = text.substr(quote + 1);
  while (delimiter != ' ' && after.starts_with(' ')) after.remove_prefix(1);
  return after.empty() || after.front() == delimiter || after.front() == '\n' ||
         after.front() == '\r';
}

/// Searches a CSV file for a line that starts a record, from a line that may lie in a quoted field.
///
/// A line is accepted if well-formed records follow it. Bare quotes and malformed rows fail that
/// test anywhere in the file, so a line is also accepted if the quotes around it prove that it is
/// outside of all quoted fields. The search thus never goes far beyond the next quote.
class RecordSearch {
 public:
  /// Creates a search in the file `path`, which has `size` bytes. `file` must outlive the search.
  RecordSearch(std::string path, std::uint64_t size, const TableFile& file)
      : path_(std::move(path)), size_(size), file_(file) {}

  /// Removes leading lines from `text` until it starts at a record. Returns false if more text is
  /// needed. `text` consists of the whole lines before the offset `end`.
  Result<bool> skip_to_records(std::string_view& text, std::uint64_t end) {
    if (file_.dialect.quoting == Quoting::kNone) return true;

    const bool is_last = end == size_;
    const std::size_t lookahead_bytes = get_input_sizes().lookahead_bytes;
    while (is_last || text.size() >= lookahead_bytes) {
      const std::optional<bool> is_well_formed = starts_records(text, is_last, file_);
      if (!is_well_formed.has_value()) return false;

      // The lines of a quoted field can look like records too. In that case the next quote closes
      // the field, and its line is malformed.
      std::size_t suspect_line = 0;
      if (*is_well_formed) {
        const std::size_t quote = text.substr(0, lookahead_bytes).find('"');
        if (quote == std::string_view::npos) return true;
        suspect_line = text.rfind('\n', quote) + 1;  // npos + 1 is 0
        const auto is_confirmed = starts_records(text.substr(suspect_line), is_last, file_);
        if (!is_confirmed.has_value()) return false;
        if (*is_confirmed) return true;
      }

      const Result<bool> is_outside = is_outside_of_quotes(end - text.size());
      if (!is_outside || *is_outside) return is_outside;

      text.remove_prefix(suspect_line);
      if (surely_ends_record(take_until(text, '\n'), file_.dialect.delimiter)) return true;
    }
    return false;
  }

 private:
  /// Returns true if the line at `offset` cannot lie in a quoted field, because nothing would close
  /// that field. The offsets of successive calls must ascend.
  Result<bool> is_outside_of_quotes(std::uint64_t offset) {
    if (offset <= possible_closer_) return false;

    const std::uint64_t bytes = std::min<std::uint64_t>(size_ - offset, kMaxQuotedBytes);
    LineReader lines({.file = path_, .first = offset, .bytes = bytes},
                     get_input_sizes().lookahead_bytes);
    while (const std::optional<TextBuffer> text = lines.next()) {
      const std::size_t quote = find_field_closer(text->view());
      if (quote != std::string_view::npos) {
        possible_closer_ = offset + quote;
        return !may_close_field(text->view(), quote, file_.dialect.delimiter);
      }
      offset += text->size();
    }

    if (Result<void> read = lines.status(); !read) {
      read.error().file = file_.name;
      return std::unexpected(read.error());
    }
    return true;
  }

  std::string path_;
  std::uint64_t size_;
  const TableFile& file_;
  /// The offset of the last quote that was found. The lines up to there may lie in its field.
  std::uint64_t possible_closer_ = 0;
};

/// Returns the offset of the first line at or after `offset` from which `path` reads as records.
Result<std::uint64_t> find_record_start(const std::string& path, std::uint64_t offset,
                                        const TableFile& file) {
  if (offset == 0) return 0;
  InputFile input(path);
  const std::uint64_t size = regular_file_size(path);
  if (input.status() && size < offset) {
    return file_error(path, "was truncated while it was being read");
  }

  // Start at the beginning of a line, after the header and a possible byte order mark.
  const auto find_line = [&](std::uint64_t at) {
    return std::min(size, input.find_line_start(at));
  };
  offset = find_line(std::max<std::uint64_t>(offset, file.header_bytes + kByteOrderMark.size()));

  // Search the window from `offset` to `end`, and extend it for as long as it is inconclusive.
  RecordSearch search(path, size, file);
  std::uint64_t end = offset;
  while (true) {
    const std::uint64_t wanted_end =
        end + std::max<std::uint64_t>(get_input_sizes().lookahead_bytes, end - offset);
    end = find_line(wanted_end);
    if (end > wanted_end + LineReader::kMaxLineBytes) {
      // Let a LineReader report the long line, instead of loading it. Its lines may also end in CR.
      LineReader lines({.file = path, .first = offset, .bytes = end - offset});
      while (lines.next()) continue;
      if (Result<void> read = lines.status(); !read) {
        read.error().file = file.name;
        return std::unexpected(read.error());
      }
    }

    std::string window(end - offset, '\0');
    if (const auto done = input.read_at(offset, std::as_writable_bytes(std::span(window))); !done) {
      return std::unexpected(done.error());
    }

    std::string_view rest = window;
    const Result<bool> is_found = search.skip_to_records(rest, end);
    if (!is_found) return std::unexpected(is_found.error());
    offset = end - rest.size();
    if (*is_found) return offset;
  }
}

}  // namespace

Result<TextSegment> align_to_records(const TextSegment& segment, const TableFile& file) {
  const auto first = find_record_start(segment.file, segment.first, file);
  if (!first) return std::unexpected(first.error());
  const auto last = find_record_start(segment.file, segment.first + segment.bytes, file);
  if (!last) return std::unexpected(last.error());
  return TextSegment{segment.file, *first, *last - *first};
}

}  // namespace hogwild::sgd
