#include "sgd/input/table/readers/record_boundary.hpp"

#include <algorithm>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <tuple>

#include "sgd/base/strings.hpp"
#include "sgd/rows/io/input_file.hpp"
#include "sgd/rows/io/input_sizes.hpp"

namespace hogwild::sgd {
namespace {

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
    if (reader.fields().size() != file.width()) return false;
    if (!file.has_bare_quotes && reader.has_bare_quote()) return false;
  }
  return true;
}

/// Removes leading lines from `text`, which may start inside a quoted field, until it starts at a
/// record. Returns false if more text is needed. `is_last` says that the file ends with `text`.
bool skip_to_records(std::string_view& text, bool is_last, const TableFile& file) {
  if (file.dialect.quoting == Quoting::kNone) return true;

  while (is_last || text.size() >= get_input_sizes().lookahead_bytes) {
    const std::optional<bool> is_well_formed = starts_records(text, is_last, file);
    if (!is_well_formed.has_value()) return false;

    if (*is_well_formed) {
      // The lines of a quoted field can look like records too. In that case the next quote closes
      // the field, and its line is malformed.
      const std::size_t quote = text.substr(0, get_input_sizes().lookahead_bytes).find('"');
      if (quote == std::string_view::npos) return true;
      const std::size_t line = text.rfind('\n', quote) + 1;  // npos + 1 is 0
      const std::optional<bool> is_confirmed = starts_records(text.substr(line), is_last, file);
      if (!is_confirmed.has_value()) return false;
      if (*is_confirmed) return true;
      text.remove_prefix(quote);
    }

    // No record starts here, so try the next line.
    std::ignore = take_until(text, '\n');
  }
  return false;
}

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
    const bool is_found = skip_to_records(rest, end == size, file);
    offset = end - rest.size();
    if (is_found) return offset;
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
