#include "sgd/input/table/readers/table_header.hpp"

#include <algorithm>
#include <cstdint>
#include <optional>
#include <span>
#include <tuple>
#include <unordered_map>
#include <utility>

#include "sgd/base/decimal.hpp"
#include "sgd/base/strings.hpp"
#include "sgd/base/unicode.hpp"
#include "sgd/input/table/readers/column_names.hpp"
#include "sgd/input/table/values/parse_values.hpp"

namespace hogwild::sgd {
namespace {

/// The number of rows below a header that serve as evidence.
constexpr std::size_t kEvidenceRows = 20;
constexpr std::size_t kMaxTitleLines = 30;

using CsvRecord = std::vector<std::string>;

/// Consumes a first line such as `sep=;`, which Excel understands, and returns its delimiter.
/// Returns '\0' if `head` starts otherwise.
char take_separator_line(std::string_view& head) {
  std::string_view rest = head;
  std::string_view line = take_line(rest);
  if (line.size() == 7 && line.starts_with('"') && line.ends_with('"')) line = line.substr(1, 5);
  if (line.size() != 5 || !line.starts_with("sep=") || rest.empty()) return '\0';

  const char delimiter = line.back();
  const bool is_control_or_non_ascii = static_cast<signed char>(delimiter) < ' ';
  if (delimiter == '"' || (is_control_or_non_ascii && delimiter != '\t')) return '\0';

  head = rest;
  return delimiter;
}

/// Returns the first `max_count` records of `text` that are not blank, and removes them from
/// `text`. Stops at a syntax error.
std::vector<CsvRecord> take_records(std::string_view& text, CsvDialect dialect,
                                    std::size_t max_count) {
  std::vector<CsvRecord> records;
  CsvReader reader(text, dialect);
  while (records.size() < max_count && reader.next()) {
    if (!reader.is_blank()) records.emplace_back(reader.fields().begin(), reader.fields().end());
  }
  text.remove_prefix(reader.offset());
  return records;
}

/// Returns the first record of `text` that is not blank, if any, and removes it from `text`.
CsvRecord take_record(std::string_view& text, CsvDialect dialect) {
  std::vector<CsvRecord> records = take_records(text, dialect, 1);
  return records.empty() ? CsvRecord() : std::move(records.front());
}

/// Returns the first rows of `text` if all of them have `width` fields, and otherwise no rows.
std::vector<CsvRecord> read_rows_of_width(std::string_view text, CsvDialect dialect,
                                          std::size_t width) {
  dialect.width = width;
  std::vector<CsvRecord> rows;
  while (rows.size() < kEvidenceRows) {
    CsvRecord row = take_record(text, dialect);
    if (row.empty()) break;
    if (row.size() != width) return {};
    rows.push_back(std::move(row));
  }
  return rows;
}

std::size_t count_filled_fields(const CsvRecord& record) {
  return record.size() - static_cast<std::size_t>(std::ranges::count(record, ""));
}

bool is_number_field(const std::string& field) {
  return parse_formatted_number(field, '.') || parse_formatted_number(field, ',');
}

/// Returns true if a column of `rows`, which are equally wide, has numbers and nothing else.
bool has_column_of_numbers(std::span<const CsvRecord> rows) {
  for (std::size_t i = 0; !rows.empty() && i < rows.front().size(); ++i) {
    const auto has_number = [i](const CsvRecord& row) { return is_number_field(row[i]); };
    const auto fits = [&](const CsvRecord& row) { return has_number(row) || is_missing(row[i]); };
    if (std::ranges::all_of(rows, fits) && std::ranges::any_of(rows, has_number)) return true;
  }
  return false;
}

/// Returns true if the first field of each of `rows` is one more than in the previous row.
bool start_with_row_numbers(std::span<const CsvRecord> rows) {
  const auto first = parse_number<std::uint64_t>(rows.front().front());
  for (std::size_t i = 0; first && i < rows.size(); ++i) {
    if (rows[i].front() != std::to_string(*first + i)) return false;
  }
  return first.has_value();
}

/// Returns the names of the columns of `table`; see read_column_names(). Removes the header from
/// `table`.
CsvRecord take_header(std::string_view& table, CsvDialect dialect) {
  const bool is_quoted = table.starts_with('"');
  const bool is_indented = dialect.delimiter == ' ' && table.starts_with(' ');
  CsvRecord header = take_record(table, dialect);

  const bool is_comment = dialect.delimiter == ' ' && header.size() > 1 && header.front() == "#";
  if (is_comment && read_rows_of_width(table, dialect, header.size()).empty()) {
    header.erase(header.begin());
    return header;
  }

  // R quotes its names and its row labels. pandas indents the names, and numbers the rows.
  const bool may_be_from_r = is_quoted && table.starts_with('"');
  if (!may_be_from_r && !is_indented) return header;
  const std::vector<CsvRecord> rows = read_rows_of_width(table, dialect, header.size() + 1);
  const auto fills_last_field = [](const CsvRecord& row) { return !row.back().empty(); };
  if (std::ranges::none_of(rows, fills_last_field)) return header;

  NameIndex row_labels;
  const auto has_new_label = [&](const CsvRecord& row) {
    return row_labels.emplace(row.front(), 0);
  };
  if (may_be_from_r ? std::ranges::all_of(rows, has_new_label) : start_with_row_numbers(rows)) {
    header.emplace(header.begin());
  }
  return header;
}

/// Returns true if `header` has several names, and is as wide as the first of `rows`, apart from
/// empty fields.
bool fits_next_row(const CsvRecord& header, std::string_view rows, CsvDialect dialect) {
  const std::size_t names = count_filled_fields(header);
  dialect.width = header.size();
  const CsvRecord row = take_record(rows, dialect);
  const bool fits = row.size() >= names && count_filled_fields(row) <= header.size();
  return names > 1 && (row.empty() || fits);
}

/// Finds the start of the table in one file.
class HeaderSearch {
 public:
  /// `delimiter` is the delimiter that the file declares, or '\0'. For the other arguments, see
  /// find_table_start().
  HeaderSearch(char delimiter, const TableHints& hints, const TableFile* first)
      : declared_delimiter_(delimiter), hints_(hints), first_(first) {
    if (hints.recipe != nullptr) expected_names_ = list_column_names(*hints.recipe);
    if (first != nullptr && hints.recipe == nullptr) expected_names_ = first->names;
    expected_names_.push_back(hints.label_column.empty() ? kDefaultLabelColumn
                                                         : hints.label_column);
  }

  /// Returns the start of the table in `text`, which is the first line unless that is a title.
  [[nodiscard]] TableStart run(std::string_view text) const {
    TableStart best{.delimiter = choose_delimiter(text)};
    if (!expects_header(hints_)) return best;

    std::string_view first_rows = text;
    const CsvRecord first_line = take_header(first_rows, {best.delimiter});
    const bool is_expected = names_expected_column(first_line);
    if (is_expected && fits_next_row(first_line, first_rows, {best.delimiter})) return best;

    // A line of a title can look like a header too, so prefer an expected name, and then more
    // names.
    std::pair<bool, std::size_t> best_score{is_expected, 0};
    std::string_view rest = text;
    std::ignore = take_line(rest);
    for (std::size_t line = 0; line < kMaxTitleLines && !rest.empty(); ++line) {
      const std::string_view title = text.substr(0, text.size() - rest.size());
      std::string_view rows = rest;
      if (trim(take_line(rest)).empty()) continue;

      const CsvDialect dialect{choose_delimiter(rows)};
      const CsvRecord header = take_header(rows, dialect);
      const std::pair score(names_expected_column(header), count_filled_fields(header));
      if (score <= best_score || !fits_next_row(header, rows, dialect)) continue;
      if (!is_title(title, dialect, header)) continue;
      if (!score.first && !stands_above_numbers(header, rows, dialect)) continue;

      best = {.offset = title.size(), .delimiter = dialect.delimiter, .has_title = true};
      best_score = score;
    }
    return best;
  }

 private:
  /// Returns the delimiter of the table that starts with `table`.
  [[nodiscard]] char choose_delimiter(std::string_view table) const {
    if (declared_delimiter_ != '\0') return declared_delimiter_;

    // The option describes the training data. A test file or a later file may differ.
    char preferred = hints_.csv.delimiter;
    const std::string_view first_line = table.substr(0, table.find('\n'));
    if (preferred != '\0' && (hints_.recipe == nullptr || first_line.contains(preferred))) {
      return preferred;
    }

    if (preferred == '\0' && first_ != nullptr) preferred = first_->dialect.delimiter;
    if (preferred == '\0' && hints_.recipe != nullptr) preferred = hints_.recipe->delimiter;
    const char delimiter = detect_delimiter(table, preferred);
    const bool has_one_column = !first_line.contains(delimiter) && first_line.contains(' ');
    return has_one_column && is_separated_by_spaces(table) ? ' ' : delimiter;
  }

  /// Returns true if spaces separate the columns of `table`, rather than the words of one column.
  [[nodiscard]] bool is_separated_by_spaces(std::string_view table) const {
    const CsvDialect dialect{' '};
    if (!expects_header(hints_)) {
      if (hints_.recipe != nullptr && hints_.recipe->columns.size() == 1) return false;
      const std::size_t width = count_unnamed_columns(table, dialect);
      return width > 1 && has_column_of_numbers(read_rows_of_width(table, dialect, width));
    }

    std::string_view rows = table;
    if (names_expected_column(take_record(rows, {'\t'}))) return false;
    const CsvRecord header = take_header(table, dialect);
    if (header.size() < 2) return false;
    return names_expected_column(header) ||
           has_column_of_numbers(read_rows_of_width(table, dialect, header.size()));
  }

  [[nodiscard]] bool names_expected_column(const CsvRecord& record) const {
    const NameIndex names(record);
    const auto is_named = [&](const std::string& name) { return !names.respell(name).empty(); };
    return std::ranges::any_of(expected_names_, is_named);
  }

  /// Returns true if no record of `text` could be a row or a header of the table with `header`.
  static bool is_title(std::string_view text, CsvDialect dialect, const CsvRecord& header) {
    const auto could_be_row = [&](const CsvRecord& record) {
      return record.size() == header.size() &&
             count_filled_fields(record) >= count_filled_fields(header);
    };
    return std::ranges::none_of(take_records(text, dialect, kMaxTitleLines + 1), could_be_row);
  }

  /// Returns true if `header` has only names, and `rows` have as many fields and some numbers.
  static bool stands_above_numbers(const CsvRecord& header, std::string_view rows,
                                   CsvDialect dialect) {
    const auto is_name = [](const std::string& field) {
      return !is_missing(field) && !is_number_field(field);
    };
    const bool has_row_labels = header.front().empty();
    return std::all_of(header.begin() + (has_row_labels ? 1 : 0), header.end(), is_name) &&
           has_column_of_numbers(read_rows_of_width(rows, dialect, header.size()));
  }

  char declared_delimiter_;
  const TableHints& hints_;
  const TableFile* first_;
  std::vector<std::string> expected_names_;
};

/// Returns true if `label` is a number, a class of the model, or the label of one of `later_lines`.
bool is_label_of_rows(std::string_view label, std::string_view later_lines,
                      const TableHints& hints) {
  if (parse_formatted_number(label)) return true;
  if (hints.recipe != nullptr && std::ranges::count(hints.recipe->classes, label) > 0) return true;
  while (!later_lines.empty()) {
    if (split_labeled_line(take_line(later_lines)).front() == label) return true;
  }
  return false;
}

/// Returns true if the first line of `head`, which has a label, is a header or a title.
bool starts_with_text_header(std::string_view head, const TableHints& hints) {
  const auto [label, padded_text] = split_labeled_line(take_line(head));
  const std::string_view text = trim(padded_text);
  if (hints.csv.has_header == false) return false;
  if (fold_text(label) == kDefaultLabelColumn && fold_text(text) == "text") return true;

  // Other names show only by contrast: one word, under a label that no row and no model has.
  const bool is_class =
      hints.recipe != nullptr && std::ranges::count(hints.recipe->classes, label) > 0;
  if (is_class || text.contains(' ') || parse_formatted_number(label)) return false;

  std::unordered_map<std::string_view, std::size_t> rows_by_label;
  std::size_t rows = 0;
  std::size_t longer_texts = 0;
  std::size_t repeats = 0;
  for (; !head.empty(); ++rows) {
    const auto [row_label, row_text] = split_labeled_line(take_line(head));
    if (row_label == label) {
      // Concatenated files repeat their header, but only once in many rows.
      ++repeats;
      if (row_text != padded_text || repeats * kEvidenceRows > rows) return false;
      continue;
    }
    ++rows_by_label[row_label];
    // Among lines without labels, a line with a tab is a row too.
    longer_texts += !row_label.empty() && row_text.size() > text.size() ? 1U : 0U;
  }

  // A class with a single row is unlikely if the others have many.
  const auto has_one_row = [](const auto& entry) { return entry.second == 1; };
  const bool has_rare_class = std::ranges::any_of(rows_by_label, has_one_row);
  const bool has_numbers = std::ranges::all_of(rows_by_label, [](const auto& entry) {
    return entry.first.empty() || parse_formatted_number(entry.first);
  });
  return rows >= kEvidenceRows && 2 * longer_texts > rows && (has_numbers || !has_rare_class);
}

}  // namespace

bool expects_header(const TableHints& hints) {
  return hints.csv.has_header.value_or(hints.recipe == nullptr || hints.recipe->has_header);
}

TableStart find_table_start(std::string_view head, const TableHints& hints,
                            const TableFile* first) {
  std::string_view text = head;
  const char delimiter = take_separator_line(text);
  // Empty lines are skipped only above a header. In a table of one column, they can be rows.
  std::string_view rest = text;
  while (expects_header(hints) && rest.contains('\n') && trim(take_line(rest)).empty()) text = rest;

  TableStart start = HeaderSearch(delimiter, hints, first).run(text);
  start.offset += head.size() - text.size();
  return start;
}

std::vector<std::string> read_column_names(std::string_view table, CsvDialect dialect) {
  return take_header(table, dialect);
}

std::size_t count_unnamed_columns(std::string_view table, CsvDialect dialect) {
  // Between spaces, an empty field looks like padding. So the first row may seem too short.
  std::size_t width = 0;
  for (const CsvRecord& row :
       take_records(table, dialect, dialect.delimiter == ' ' ? kEvidenceRows : 1)) {
    width = std::max(width, row.size());
  }
  return width;
}

std::array<std::string_view, 2> split_labeled_line(std::string_view line) {
  // Each of several concatenated files may start with a byte order mark.
  if (line.starts_with(kByteOrderMark)) line.remove_prefix(kByteOrderMark.size());
  const std::size_t tab = line.find('\t');
  if (tab == std::string_view::npos) return {line.substr(0, 0), line};
  return {trim(line.substr(0, tab)), line.substr(tab + 1)};
}

std::optional<std::size_t> find_text_header(std::string_view head, const TableHints& hints) {
  // A title or a header may have several lines, so find the last line above the rows.
  std::optional<std::size_t> header;
  std::string_view rest = head;
  for (std::size_t line = 0; line <= kMaxTitleLines && !rest.empty(); ++line) {
    const std::size_t offset = head.size() - rest.size();
    const auto [label, text] = split_labeled_line(take_line(rest));
    if (label.empty()) continue;  // This may be a title.

    if (starts_with_text_header(head.substr(offset), hints)) {
      header = offset;
    } else if (!trim(text).empty() && is_label_of_rows(label, rest, hints)) {
      break;
    }
  }
  return header;
}

}  // namespace hogwild::sgd
