#include "sgd/data/features/table_reader.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <utility>

#include "sgd/base/strings.hpp"
#include "sgd/data/features/parse_values.hpp"

namespace hogwild::sgd {
namespace {

constexpr TextPosition kWholeFile{0, 0};

/// Returns true if `text` has non-ASCII bytes, but none of them starts a UTF-8 sequence, as in
/// Windows-1252. UTF-8 text with a few corrupt characters gives false.
bool looks_like_single_byte_encoding(std::string_view text) {
  bool has_non_ascii = false;
  for (std::size_t i = 0; i < text.size(); ++i) {
    const auto byte = static_cast<unsigned char>(text[i]);
    if (byte < 0x80) continue;
    const bool is_utf8 = byte >= 0xc2 && byte <= 0xf4 && i + 1 < text.size() &&
                         (static_cast<unsigned char>(text[i + 1]) & 0xc0U) == 0x80U;
    if (is_utf8) return false;
    has_non_ascii = true;
  }
  return has_non_ascii;
}

}  // namespace

TableReader::TableReader(const Recipe& recipe, const TextBuffer& text, std::string name)
    : recipe_(recipe),
      is_csv_(recipe.format == InputFormat::kCsv),
      reader_(text.view(), std::move(name), detect_delimiter(text.view(), recipe.delimiter)),
      rest_(text.view()) {
  if (is_csv_) read_header();
}

void TableReader::read_header() {
  TableRecord header;
  if (!read_fields(header)) {
    return reader_.fail(kWholeFile, "the file is empty; expected a header and rows");
  }
  if (looks_like_single_byte_encoding(rest_)) {
    return reader_.fail(kWholeFile,
                        "the text is not UTF-8 but probably Windows-1252; save it as \"CSV "
                        "UTF-8\", or convert it: iconv -f WINDOWS-1252 -t UTF-8 OLD.csv >NEW.csv");
  }
  header_ = std::move(header.fields);
  for (std::size_t i = 0; i < header_.size(); ++i) {
    if (header_[i].empty() || find_field(header_[i]) == i) continue;
    return reader_.fail(header.positions[i],
                        "duplicate column \"" + header_[i] + "\"; column names must be unique");
  }
}

bool TableReader::next(TableRecord& record) {
  if (is_csv_ ? read_fields(record) : read_line(record)) {
    has_records_ = true;
    if (is_csv_) resize_to_header(record);
    return status().has_value();
  }
  if (has_records_) return false;
  reader_.fail(kWholeFile, is_csv_ ? "no rows; expected records after the header"
                                   : "no rows; expected lines of LABEL<TAB>TEXT, or of TEXT");
  return false;
}

bool TableReader::read_line(TableRecord& record) {
  std::string_view line;
  for (; line.empty() && !rest_.empty(); ++line_) line = take_line(rest_);
  if (line.empty()) return false;
  record.positions = {{line_, 1}, {line_, line.find('\t') + 2}};  // npos + 2 is 1
  record.fields.resize(2);
  record.fields[0] = line.contains('\t') ? take_until(line, '\t') : "";
  record.fields[1] = line;
  return true;
}

bool TableReader::read_fields(TableRecord& record) {
  record.fields.reserve(header_.size());
  record.positions.reserve(header_.size());
  while (reader_.next(record)) {
    for (std::string& field : record.fields) {
      if (const auto text = trim(field); text.size() < field.size()) field = std::string(text);
    }
    if (!is_header(record)) return true;
  }
  return false;
}

/// Returns true if `record` repeats the header, possibly after a byte order mark. This needs at
/// least two columns, because a single column may have its own name as a value.
bool TableReader::is_header(const TableRecord& record) const {
  if (header_.size() < 2 || record.fields.size() != header_.size()) return false;
  std::string_view first = record.fields.front();
  if (first.starts_with(kByteOrderMark)) first.remove_prefix(kByteOrderMark.size());
  return first == header_.front() &&
         std::equal(header_.begin() + 1, header_.end(), record.fields.begin() + 1);
}

/// Pads or trims `record` to the header's length. Spreadsheets omit or add empty trailing fields.
void TableReader::resize_to_header(TableRecord& record) {
  std::vector<std::string>& fields = record.fields;
  while (fields.size() > header_.size() && fields.back().empty()) fields.pop_back();
  const std::size_t count = fields.size();
  const auto is_unnamed = [](const std::string& name) { return name.empty(); };
  if (count > header_.size() || !std::all_of(header_.begin() + static_cast<std::ptrdiff_t>(count),
                                             header_.end(), is_unnamed)) {
    const TextPosition position = record.positions[std::min(count - 1, header_.size())];
    return reader_.fail(
        position, fmt::format("{} fields; expected {}, as in the header", count, header_.size()));
  }
  fields.resize(header_.size());
  record.positions.resize(header_.size(), record.positions.back());
}

std::size_t TableReader::find_field(const std::string& name) const {
  const auto found = std::ranges::find(header_, name);
  return found == header_.end() ? kNoField : static_cast<std::size_t>(found - header_.begin());
}

std::size_t TableReader::label_field() const {
  if (!is_csv_) return 0;
  return recipe_.label_column.empty() ? kNoField : find_field(recipe_.label_column);
}

std::vector<FoundColumn> TableReader::columns() const {
  static const RecipeColumn kTextLineColumn{.kind = ColumnKind::kText};
  if (!is_csv_) return {{kTextLineColumn, 1}};
  std::vector<FoundColumn> found;
  for (const RecipeColumn& column : recipe_.columns) {
    if (const auto field = find_field(column.name); field != kNoField)
      found.push_back({column, field});
  }
  return found;
}

std::string format_invalid_value(std::string_view value, const RecipeColumn& column) {
  const bool is_date = column.kind == ColumnKind::kDate;
  return fmt::format(R"(found {} in the {} column "{}"; expected a {} or an empty field)",
                     quote_value(value), is_date ? "date" : "numeric", column.name,
                     is_date ? "date" : "number");
}

std::string format_column_names(const std::vector<std::string>& header, std::string_view wanted) {
  auto names = wanted.empty() ? header : find_similar_names(wanted, header, header.size());
  const std::size_t unnamed = std::erase(names, "");
  const bool may_be_title = names.size() <= std::max<std::size_t>(1, unnamed);
  return fmt::format(
      "{}{}", fmt::join(names, ", "),
      may_be_title ? "; if that is a title, delete the lines above the column names" : "");
}

}  // namespace hogwild::sgd
