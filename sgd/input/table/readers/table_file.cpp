#include "sgd/input/table/readers/table_file.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <set>
#include <utility>

#include "sgd/base/strings.hpp"
#include "sgd/input/table/values/arrow_batch.hpp"

namespace hogwild::sgd {
namespace {

/// Returns true if `text` has non-ASCII bytes, but none of them starts a UTF-8 sequence, as in
/// Windows-1252. UTF-8 text with a few corrupt characters gives false.
bool looks_like_single_byte_encoding(std::string_view text) {
  bool has_non_ascii = false;
  for (std::size_t i = 0; i < text.size(); ++i) {
    const auto byte = static_cast<unsigned char>(text[i]);
    if (byte < 0x80) continue;
    // UTF-8 has a lead byte from C2 to F4, followed by a byte of the form 10xxxxxx.
    const bool is_utf8 = byte >= 0xc2 && byte <= 0xf4 && i + 1 < text.size() &&
                         (static_cast<unsigned char>(text[i + 1]) & 0xc0U) == 0x80U;
    if (is_utf8) return false;
    has_non_ascii = true;
  }
  return has_non_ascii;
}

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

/// Returns true if `record` has a column name of `first` in the same place, or two in any places.
bool shares_column_names(std::span<const std::string_view> record, const TableFile& first) {
  std::vector<std::string> names;
  for (const std::string& name : first.header) names.push_back(to_lower(name));
  const std::set<std::string> known(names.begin(), names.end());

  std::size_t shared = 0;
  for (std::size_t i = 0; i < std::min(record.size(), names.size()); ++i) {
    const std::string field = to_lower(record[i]);
    if (field.empty() || parse_formatted_number(field)) continue;
    if (field == names[i]) return true;
    shared += known.count(field);
  }
  return shared >= 2 || std::ranges::equal(record, first.header);
}

/// Decodes the escapes such as %2F in the name or the value of a partition.
std::string unescape_partition(std::string_view text) {
  const std::string plain = decode_percent_escapes(text);
  return plain == "__HIVE_DEFAULT_PARTITION__" ? "" : std::string(trim(plain));
}

/// Returns names for the `width` columns of a file without a header. These are the recipe's column
/// names, with or without the label, or else 1, 2, ….
Result<std::vector<std::string>> name_by_position(std::size_t width, const Recipe* recipe,
                                                  const std::string& file) {
  std::vector<std::string> names;
  if (recipe == nullptr) {
    while (names.size() < width) names.push_back(std::to_string(names.size() + 1));
    return names;
  }

  // Columns that come from directory names, such as year=2026, have no field in the records.
  TableFile partitions{.name = file};
  add_partition_columns(partitions);
  for (const Column& column : recipe->columns) {
    if (partitions.find_field(column.name) == kNoField) names.push_back(column.name);
  }
  if (width == names.size()) return names;

  // If there is one extra field, it is the label, in the same position as in training.
  if (width != names.size() + 1 || recipe->label_position >= width) {
    return error_at(
        file, {},
        fmt::format("found {}; a table without a header must have the {} of the "
                    "training data in the same order, with or without the label",
                    format_count(width, "field"), format_count(names.size(), "column")));
  }
  names.insert(names.begin() + static_cast<std::ptrdiff_t>(recipe->label_position),
               recipe->label_column);
  return names;
}

/// Fills in `file.fields`. Repeated names get the suffixes .1, .2, … as in pandas.
void index_names(TableFile& file) {
  std::vector<std::size_t> repeated;
  for (std::size_t i = 0; i < file.names.size(); ++i) {
    if (file.names[i].empty()) continue;
    if (!file.fields.emplace(file.names[i], i).second) repeated.push_back(i);
  }

  std::unordered_map<std::string, std::size_t> suffixes;
  for (const std::size_t i : repeated) {
    const std::string name = file.names[i];
    do {
      file.names[i] = fmt::format("{}.{}", name, ++suffixes[name]);
    } while (!file.fields.emplace(file.names[i], i).second);
  }

  if (repeated.empty()) return;
  file.notes.push_back(fmt::format("duplicate column names were renamed: column {} is \"{}\"",
                                   repeated.front() + 1, file.names[repeated.front()]));
}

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

/// Counts how the values of one column read with a decimal point and with a decimal comma.
struct SeparatorCounts {
  std::size_t point_only = 0;
  std::size_t comma_only = 0;
  std::size_t neither = 0;
  std::string ambiguous{};  ///< The first value that is a different number in each reading.
  /// How much closer to the training mean the ambiguous values are with a comma, in log distances.
  double comma_advantage = 0.0;

  /// Tallies whether `value` is a number only with a decimal point, only with a decimal comma, or
  /// with neither. Stops once the decisive values far outnumber the non-numbers. `column` provides
  /// the unit and the typical size of the training values, and is null if these are unknown.
  void add(std::string_view value, const NumericColumn* column) {
    constexpr std::size_t kDecisiveValues = 50;
    if (point_only + comma_only > kDecisiveValues + neither) return;
    if (!value.contains('.') && !value.contains(',')) return;
    if (is_ipv4_address(value)) return;

    const std::string_view number = strip_unit(value, column ? column->unit : find_unit(value));
    const auto point = parse_formatted_number(number, '.');
    const auto comma = parse_formatted_number(number, ',');
    if (!point || !comma) {
      if (point) {
        ++point_only;
      } else if (comma) {
        ++comma_only;
      } else {
        ++neither;
      }
      return;
    }

    // A value such as 2,125 is valid both ways, but its two readings differ by a factor of 1,000.
    // Compare each with the root mean square of the training values, on a log scale.
    if (ambiguous.empty()) ambiguous = value;
    if (column == nullptr || column->scale.deviation == 0.0) return;
    const double typical = std::hypot(column->scale.mean, column->scale.deviation);
    const auto distance = [&](double x) { return std::abs(std::log(std::abs(x) / typical)); };
    if (*point != 0.0) comma_advantage += distance(*point) - distance(*comma);
  }

  /// Returns 1 if the column needs a decimal comma, −1 if it needs a point, and otherwise 0.
  [[nodiscard]] int vote() const {
    if (neither > point_only + comma_only) return 0;
    return int{comma_only > point_only} - int{point_only > comma_only};
  }
};

/// A field of a file that may hold numbers.
struct PossibleNumberField {
  std::size_t field;
  const NumericColumn* column = nullptr;  ///< Null unless the recipe has it as a numeric column.
};

/// Returns the fields of `file` in which `recipe` expects numbers, or all fields if it is null.
std::vector<PossibleNumberField> list_possible_number_fields(const Recipe* recipe,
                                                             const TableFile& file) {
  std::vector<PossibleNumberField> fields;
  if (recipe == nullptr) {
    for (std::size_t i = 0; i < file.names.size(); ++i) fields.push_back({i});
    return fields;
  }

  for (const Column& column : recipe->columns) {
    if (!column.traits().has_numbers) continue;
    fields.push_back({file.find_field(column.name), std::get_if<NumericColumn>(&column.reading)});
  }
  if (recipe->classes.empty()) fields.push_back({file.find_field(recipe->label_column)});
  std::erase_if(fields, [](const PossibleNumberField& each) { return each.field == kNoField; });
  return fields;
}

/// Counts, for each column that may hold numbers, how many values need a decimal point and how many
/// a decimal comma. Looks only at the first records of each chunk.
std::vector<SeparatorCounts> count_separator_uses(std::span<const TableChunk> chunks,
                                                  const Recipe* recipe, const TableFile& file) {
  constexpr std::size_t kMaxValues = 50'000;  // In all chunks together.
  constexpr std::size_t kMaxValueBytes = 40;
  const std::vector<PossibleNumberField> candidates = list_possible_number_fields(recipe, file);
  std::vector<SeparatorCounts> counts(candidates.size());
  if (candidates.empty()) return counts;

  for (const TableChunk& chunk : chunks) {
    RecordCursor records(chunk);
    std::size_t values_seen = 0;
    while (values_seen <= kMaxValues / chunks.size() && records.next()) {
      for (std::size_t i = 0; i < candidates.size(); ++i) {
        const std::string_view value = records.fields()[candidates[i].field];
        if (value.size() <= kMaxValueBytes) counts[i].add(value, candidates[i].column);
      }
      values_seen += candidates.size();
    }
  }
  return counts;
}

/// Sets the decimal separator of a `file` whose numbers do not decide it, and adds a note if the
/// guess may surprise. `ambiguous` is a value such as 2,125, or is empty if there is none.
/// `comma_advantage` is positive if a decimal comma brings such values closer to the training data.
void guess_decimal_separator(const std::string& ambiguous, double comma_advantage,
                             const Recipe* recipe, TableFile& file) {
  // By default, use the separator of the training data. The same delimiter confirms that.
  const char delimiter = file.dialect.delimiter;
  const bool had_comma = recipe != nullptr && recipe->decimal_separator == ',';
  const bool has_training_syntax = recipe != nullptr && delimiter == recipe->delimiter;
  if (has_training_syntax || ambiguous.empty()) {
    file.decimal_separator = had_comma ? ',' : '.';
    return;
  }

  bool is_comma = false;
  if (ambiguous.contains(',')) {
    // A semicolon is the delimiter of the countries that write a decimal comma.
    is_comma = comma_advantage != 0.0 ? comma_advantage > 0.0 : delimiter == ';';
  } else {
    // 2.125 means 2125 only if training had a decimal comma, and nothing speaks against it.
    is_comma = had_comma && delimiter != ',' && comma_advantage >= 0.0;
  }
  file.decimal_separator = is_comma ? ',' : '.';

  // A first training run, which has no recipe yet, gets a note only if it reads 2,125 as 2125 in a
  // file that is not comma-separated. With a recipe, the delimiter has changed, so always add one.
  const bool is_expected =
      recipe == nullptr && (is_comma || delimiter == ',' || !ambiguous.contains(','));
  if (is_expected) return;
  file.notes.push_back(
      fmt::format("numbers such as {} are ambiguous, and are read with a decimal {}; use --decimal "
                  "'{}' to override this",
                  quote_value(ambiguous), is_comma ? "comma" : "point", is_comma ? '.' : ','));
}

/// Returns the delimiter of the file that starts with `table`. `first` is the first file of the
/// same input, or null.
char choose_file_delimiter(std::string_view table, const TableHints& hints,
                           const TableFile* first) {
  const char given = hints.csv.delimiter;
  if (given != '\0') {
    // The option describes the training data. A test file or a later file may differ.
    const std::string_view first_line = table.substr(0, table.find('\n'));
    if (hints.recipe == nullptr || first_line.contains(given)) return given;
    return detect_delimiter(table, given);
  }

  if (first != nullptr) return detect_delimiter(table, first->dialect.delimiter);
  if (hints.recipe != nullptr) return detect_delimiter(table, hints.recipe->delimiter);
  return detect_delimiter(table);
}

/// Detects the delimiter and quoting of `file` from `head`, and returns `head` without any `sep=`
/// line. The other arguments are the same as for inspect_table().
std::string_view detect_file_dialect(std::string_view head, bool is_whole, const TableHints& hints,
                                     const TableFile* first, TableFile& file) {
  std::string_view table = head;
  char delimiter = take_separator_line(table);
  if (delimiter == '\0') delimiter = choose_file_delimiter(table, hints, first);

  std::optional<Quoting> quoting = hints.csv.quoting;
  if (!quoting && hints.recipe != nullptr) quoting = hints.recipe->quoting;
  file.dialect = {delimiter, quoting.value_or(Quoting::kStandard)};
  file.is_quoting_pending = !quoting;
  if (file.is_quoting_pending && table.contains('"')) settle_quoting(table, is_whole, file);
  return table;
}

/// Sets the column names of `file`. `reader` is at its first record, which may be a header or a
/// row. `first` is the first file of the same input, or null.
Result<void> name_file_columns(CsvReader& reader, const TableHints& hints, const TableFile* first,
                               TableFile& file) {
  const Recipe* const recipe = hints.recipe;
  const std::vector<std::string_view>& record = reader.fields();
  const bool expects_header =
      hints.csv.has_header.value_or(recipe == nullptr || recipe->has_header);
  if (!expects_header) {
    auto names = name_by_position(record.size(), recipe, file.name);
    if (!names) return std::unexpected(names.error());
    file.names = std::move(*names);
    return {};
  }

  // The Unix tool `split` leaves the header in the first file only.
  const bool continues_first_file =
      first != nullptr && record.size() == first->width() && !shares_column_names(record, *first);
  if (continues_first_file) {
    file.header = first->header;
    file.names = first->names;
    file.names.resize(first->width());  // Drops the columns that come from the first file's path.
    file.notes.push_back(fmt::format(
        "the first line has none of the column names of {}, so it is read as a row", first->name));
    return {};
  }

  file.has_header = true;
  file.header_bytes += reader.offset();
  file.names = file.header = {record.begin(), record.end()};
  return {};
}

}  // namespace

TableFile describe_binary_table(std::string name, const ArrowBatch& first,
                                const TableHints& hints) {
  TableFile file{.name = std::move(name),
                 .format = hints.format,
                 .is_binary = true,
                 .decimal_separator = hints.csv.decimal_separator == ',' ? ',' : '.',
                 .has_header = true,
                 .header = first.list_names(),
                 .names = first.list_names(),
                 .nested_names = first.list_nested_names()};
  index_names(file);
  return file;
}

void add_partition_columns(TableFile& file) {
  for (std::string_view path = file.name; path.contains('/');) {
    std::string_view directory = take_until(path, '/');
    if (!directory.contains('=')) continue;
    const std::string name = unescape_partition(take_until(directory, '='));
    if (name.empty() || !file.fields.emplace(name, file.names.size()).second) continue;
    file.names.push_back(name);
    file.partition_values.push_back(unescape_partition(directory));
  }
}

void settle_quoting(std::string_view text, bool is_whole, TableFile& file) {
  file.dialect = detect_quoting(text, file.dialect.delimiter, is_whole);
  file.is_quoting_pending = false;
  if (file.dialect.quoting == Quoting::kStandard || file.dialect.is_quoting_uncertain) return;
  file.notes.push_back(
      fmt::format("{}; use --quoting standard to override this",
                  file.dialect.quoting == Quoting::kNone
                      ? "quotes are read as text, because they do not enclose fields"
                      : "a backslash is read as an escape for quotes"));
}

Result<TableFile> inspect_table(std::string name, std::string_view head, bool is_whole,
                                const TableHints& hints, const TableFile* first) {
  TableFile file{.name = std::move(name), .format = hints.format};
  if (file.format == InputFormat::kText) {
    file.dialect = {'\t', Quoting::kNone};
    file.names.resize(2);  // The label and the text.
    file.has_labeled_lines = head.contains('\t');
    return file;
  }

  if (looks_like_single_byte_encoding(head)) {
    return file_error(file.name,
                      "the text is not UTF-8 (it is probably Windows-1252); save it as \"CSV "
                      "UTF-8\", or convert it: iconv -f WINDOWS-1252 -t UTF-8 OLD.csv >NEW.csv");
  }

  const std::string_view table = detect_file_dialect(head, is_whole, hints, first, file);
  file.header_bytes = head.size() - table.size();

  // Find the first record that is not blank. It is on line 2 or later if a `sep=` line was skipped.
  CsvReader reader(table, file.dialect, /*first_line=*/file.header_bytes > 0 ? 2 : 1);
  bool has_record = false;
  while (!has_record && reader.next()) has_record = !reader.record().empty();
  if (!reader.status()) {
    const DataError& error = reader.status().error();
    return error_at(file.name, {error.line, error.column}, error.reason);
  }
  if (!has_record) return file;

  if (auto named = name_file_columns(reader, hints, first, file); !named) {
    return std::unexpected(named.error());
  }
  index_names(file);
  add_partition_columns(file);

  // align_to_records() must know if quotes inside unquoted fields are normal in this file.
  if (table.contains('"')) {
    while (!file.has_bare_quotes && reader.next()) file.has_bare_quotes = reader.has_bare_quote();
  }
  return file;
}

Result<TableChunk> make_table_chunk(std::string name, TextBuffer text, const TableHints& hints) {
  auto inspected = inspect_table(std::move(name), text.view(), /*is_whole=*/true, hints);
  if (!inspected) return std::unexpected(inspected.error());
  const auto file = std::make_shared<TableFile>(std::move(*inspected));
  const std::uint64_t lines = count_newlines(text.view()) + 1;
  TableChunk chunk{.file = file,
                   .text = std::move(text),
                   .header_bytes = file->header_bytes,
                   .line_count = lines};
  detect_decimal_separator({&chunk, 1}, hints, *file);
  return chunk;
}

void detect_decimal_separator(std::span<const TableChunk> chunks, const TableHints& hints,
                              TableFile& file) {
  const Recipe* const recipe = hints.recipe;
  if (hints.csv.decimal_separator != '\0') {
    file.decimal_separator = hints.csv.decimal_separator;
    return;
  }
  if (file.format != InputFormat::kTable || file.is_json) return;

  // Each column votes +1 for a comma, −1 for a point, or 0. A tie is broken with the ambiguous
  // values, such as 2,125: `comma_advantage` is positive if a decimal comma brings them closer to
  // the training data.
  int votes = 0;
  double comma_advantage = 0.0;
  std::string ambiguous;
  for (const SeparatorCounts& column : count_separator_uses(chunks, recipe, file)) {
    votes += column.vote();
    comma_advantage += column.comma_advantage;
    // Keep an ambiguous value from a column of numbers, preferably one with a comma.
    const bool has_only_numbers = column.neither == 0;
    if (has_only_numbers && !ambiguous.contains(',') && !column.ambiguous.empty()) {
      ambiguous = column.ambiguous;
    }
  }

  if (votes != 0) {
    file.decimal_separator = votes > 0 ? ',' : '.';
  } else {
    guess_decimal_separator(ambiguous, comma_advantage, recipe, file);
  }
}

RecordCursor::RecordCursor(const TableChunk& chunk)
    : file_(*chunk.file),
      rest_(chunk.text.view().substr(chunk.header_bytes)),
      line_(chunk.first_line + count_newlines(chunk.text.view().substr(0, chunk.header_bytes)) - 1),
      reader_(rest_, file_.dialect, line_ + 1) {}

bool RecordCursor::next() {
  return status_ && (file_.format == InputFormat::kTable ? next_csv_record() : next_line());
}

/// Advances to the next line of plain text, which is `LABEL<TAB>TEXT` or only `TEXT`.
bool RecordCursor::next_line() {
  if (rest_.empty()) return false;
  record_ = take_line(rest_);
  std::string_view line = record_;
  ++line_;
  line_fields_[0] = line.contains('\t') ? take_until(line, '\t') : line.substr(0, 0);
  line_fields_[1] = line;
  fields_ = line_fields_;
  return true;
}

/// Advances to the next CSV record that is a row. Returns false at the end, or after setting
/// status_ to an error.
bool RecordCursor::next_csv_record() {
  while (reader_.next()) {
    // In a table of one column, an empty line is a missing value.
    const bool is_blank = reader_.record().empty() && file_.width() != 1;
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

std::string format_column_names(const std::vector<std::string>& names, std::string_view wanted) {
  constexpr std::size_t kMaxListed = 50;
  auto listed = wanted.empty() ? names : find_similar_names(wanted, names, names.size());
  std::erase(listed, "");

  // A title line has only one field, or at least as many empty fields as names.
  const std::size_t count = listed.size();
  const bool may_be_title = count <= std::max<std::size_t>(1, names.size() - count);
  listed.resize(std::min(count, kMaxListed));
  return fmt::format(
      "{}{}{}", fmt::join(listed, ", "), count > kMaxListed ? ", …" : "",
      may_be_title ? "; if that is a title, delete the lines above the column names" : "");
}

}  // namespace hogwild::sgd
