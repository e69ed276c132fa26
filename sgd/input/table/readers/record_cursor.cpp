#include "sgd/input/table/readers/record_cursor.hpp"

#include <fmt/core.h>

#include <algorithm>
#include <vector>

#include "sgd/base/strings.hpp"
#include "sgd/input/table/readers/table_header.hpp"
#include "sgd/input/table/values/parse_values.hpp"

namespace hogwild::sgd {
namespace {

/// Returns true if `record`, which has a quoted field of several lines, is probably several rows
/// that stray quotes have joined. The test reads each line as a row and compares it with `fields`,
/// the fields of the whole record: the lines must have numbers in the same columns, or repeat a
/// value.
bool encloses_rows(std::string_view record, std::span<const std::string_view> fields,
                   char delimiter) {
  // A doubled quote shows that the writer has quoted the field on purpose.
  if (!has_lines_like_rows(record, delimiter, fields.size()) || record.contains("\"\"")) {
    return false;
  }

  std::vector<std::size_t> similar_values(fields.size());
  CsvReader lines(record, {delimiter, Quoting::kNone});
  while (lines.next()) {
    if (lines.fields().size() != fields.size()) continue;
    for (std::size_t i = 0; i < fields.size(); ++i) {
      const std::string_view value = lines.fields()[i];
      if (is_missing(value)) continue;
      const bool is_number = parse_formatted_number(fields[i]).has_value();
      if (is_number && !parse_formatted_number(value)) return false;
      if (is_number || value == fields[i]) ++similar_values[i];
    }
  }

  // Each field matches the line that it came from, so only a second match counts.
  return std::ranges::max(similar_values) > 1;
}

}  // namespace

RecordCursor::RecordCursor(const TableChunk& chunk)
    : file_(*chunk.file),
      rest_(chunk.text.view().substr(chunk.header_bytes)),
      line_(chunk.first_line + count_newlines(chunk.text.view().substr(0, chunk.header_bytes)) - 1),
      reader_(rest_, file_.dialect, line_ + 1) {}

bool RecordCursor::next() {
  return status_ && (file_.format == InputFormat::kTable ? next_csv_record() : next_line());
}

/// Advances to the next line of plain text, which is `LABEL<TAB>TEXT`, only `TEXT`, or in
/// fastText's format.
bool RecordCursor::next_line() {
  while (!rest_.empty()) {
    record_ = take_line(rest_);
    ++line_;
    line_fields_ = file_.is_fasttext ? fasttext_.split(record_) : split_labeled_line(record_);
    fields_ = line_fields_;
    // Concatenated files repeat their header.
    if (!std::ranges::equal(line_fields_, file_.header)) return true;
  }
  return false;
}

/// Advances to the next CSV record that is a row. Returns false at the end, or after setting
/// status_ to an error.
bool RecordCursor::next_csv_record() {
  while (reader_.next()) {
    // In a table of one column, an empty line is a missing value.
    const bool is_blank = reader_.is_blank() && file_.width() != 1;
    if (is_blank || is_repeated_header()) continue;
    line_ = reader_.line();

    // Two stray quotes, as in 5" disk, make the lines between them read as one record. Fail if that
    // is likely: the file is also a valid table without quoting, and these lines have similar
    // values.
    if (file_.dialect.is_also_valid_unquoted && reader_.has_quoted_field() &&
        encloses_rows(reader_.record(), reader_.fields(), file_.dialect.delimiter)) {
      status_ =
          error_at(file_.name, reader_.position(0),
                   fmt::format("a quoted field joins {} lines that look like rows; use --quoting "
                               "none if they are rows, or --quoting standard if they are not",
                               count_newlines(reader_.record()) + 1));
      return false;
    }

    // Weaker evidence only flags the record for a warning: the file had too few quotes to be sure
    // that it uses quoting, and most lines of the record have as many fields as a row.
    may_join_rows_ = file_.dialect.is_quoting_uncertain && reader_.has_quoted_field() &&
                     has_lines_like_rows(reader_.record(), file_.dialect.delimiter, file_.width());

    // Provide one field per column, including the columns that come from the path.
    if (reader_.fields().size() != file_.width() && !fit_to_header()) return false;
    for (const std::string& value : file_.partition_values) reader_.fields().emplace_back(value);
    fields_ = reader_.fields();
    record_ = reader_.record();
    return true;
  }

  status_ = reader_.status();
  if (!status_) status_.error().file = file_.name;
  return false;
}

/// Returns true if the current record equals the header, as in concatenated files. That takes at
/// least two columns, because a single column may have its own name as a value.
bool RecordCursor::is_repeated_header() {
  const std::vector<std::string>& header = file_.header;
  const std::vector<std::string_view>& fields = reader_.fields();
  if (header.size() < 2 || fields.size() != header.size() || fields[1] != header[1]) return false;

  std::string_view first = fields.front();
  if (first.starts_with(kByteOrderMark)) first.remove_prefix(kByteOrderMark.size());
  if (first.size() > 1 && first.starts_with('"') && first.ends_with('"')) {
    first = first.substr(1, first.size() - 2);  // The byte order mark has hidden these quotes.
  }
  return first == header.front() &&
         std::equal(header.begin() + 1, header.end(), fields.begin() + 1);
}

/// Adds or removes empty trailing fields, in which spreadsheets vary, so that the current record is
/// as wide as the header. For any other difference, sets status_ and returns false.
bool RecordCursor::fit_to_header() {
  const std::span names(file_.names.data(), file_.width());
  std::vector<std::string_view>& fields = reader_.fields();
  while (fields.size() > names.size() && fields.back().empty()) fields.pop_back();
  const std::size_t count = fields.size();
  if (count <= names.size() && std::ranges::all_of(names.subspan(count), &std::string::empty)) {
    fields.resize(names.size());
    return true;
  }

  const bool may_be_quoted =
      file_.dialect.quoting == Quoting::kNone && reader_.record().contains('"');
  status_ = error_at(file_.name, reader_.position(std::min(count - 1, names.size())),
                     fmt::format("{}; expected {}, as in the {}{}", format_count(count, "field"),
                                 names.size(), file_.header.empty() ? "first row" : "header",
                                 may_be_quoted ? ", or --quoting standard" : ""));
  return false;
}

}  // namespace hogwild::sgd
