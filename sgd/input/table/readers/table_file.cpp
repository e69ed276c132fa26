#include "sgd/input/table/readers/table_file.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <set>
#include <unordered_map>
#include <utility>

#include "sgd/base/strings.hpp"
#include "sgd/base/unicode.hpp"
#include "sgd/input/table/readers/decimal_separator.hpp"
#include "sgd/input/table/readers/table_header.hpp"
#include "sgd/input/table/values/arrow_batch.hpp"
#include "sgd/input/table/values/fasttext_lines.hpp"

namespace hogwild::sgd {
namespace {

/// Returns true if `record` has a column name of `first` in the same place, or two in any places.
bool shares_column_names(std::span<const std::string_view> record, const TableFile& first) {
  std::vector<std::string> names;
  for (const std::string& name : first.header) names.push_back(fold_text(name));
  const std::set<std::string> known(names.begin(), names.end());

  std::size_t shared = 0;
  for (std::size_t i = 0; i < std::min(record.size(), names.size()); ++i) {
    const std::string field = fold_text(record[i]);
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
    if (!file.fields.emplace(file.names[i], i)) repeated.push_back(i);
  }

  std::unordered_map<std::string, std::size_t> suffixes;
  for (const std::size_t i : repeated) {
    const std::string name = file.names[i];
    do {
      file.names[i] = fmt::format("{}.{}", name, ++suffixes[name]);
    } while (!file.fields.emplace(file.names[i], i));
  }

  if (repeated.empty()) return;
  file.notes.push_back(fmt::format("duplicate column names were renamed: column {} is \"{}\"",
                                   repeated.front() + 1, file.names[repeated.front()]));
}

/// Sets the quoting of `file` to that of `detected`, and adds a note if it is unusual.
void adopt_quoting(CsvDialect detected, TableFile& file) {
  detected.width = file.dialect.width;
  file.dialect = detected;
  file.is_quoting_pending = false;
  if (file.dialect.quoting == Quoting::kStandard || file.dialect.is_quoting_uncertain) return;
  file.notes.push_back(
      fmt::format("{}; use --quoting standard to override this",
                  file.dialect.quoting == Quoting::kNone
                      ? "quotes are read as text, because they do not enclose fields"
                      : "a backslash is read as an escape for quotes"));
}

/// Detects the delimiter and quoting of `file` from `head`, and returns `head` from the table's
/// first record on. The other arguments are the same as for inspect_table().
std::string_view detect_file_dialect(std::string_view head, bool is_whole, const TableHints& hints,
                                     const TableFile* first, TableFile& file) {
  const TableStart start = find_table_start(head, hints, first);
  const std::string_view table = head.substr(start.offset);
  if (start.has_title) {
    file.notes.push_back(
        fmt::format("the column names are in line {}, so the lines above are skipped",
                    count_newlines(head.substr(0, start.offset)) + 1));
  }

  std::optional<Quoting> quoting = hints.csv.quoting;
  if (!quoting && hints.recipe != nullptr) quoting = hints.recipe->quoting;
  file.dialect = {.delimiter = start.delimiter,
                  .quoting = quoting.value_or(Quoting::kStandard),
                  .width = first != nullptr ? first->width() : 0};
  file.is_quoting_pending = !quoting;
  if (file.is_quoting_pending && table.contains('"')) {
    adopt_quoting(detect_quoting(table, start.delimiter, is_whole), file);
  }
  return table;
}

/// Sets the column names of `file`. `reader` is at the first record of `table`, which may be a
/// header or a row. `first` is the first file of the same input, or null.
Result<void> name_file_columns(std::string_view table, CsvReader& reader, const TableHints& hints,
                               const TableFile* first, TableFile& file) {
  if (!expects_header(hints)) {
    auto names =
        name_by_position(count_unnamed_columns(table, file.dialect), hints.recipe, file.name);
    if (!names) return std::unexpected(names.error());
    file.names = std::move(*names);
    return {};
  }

  // The Unix tool `split` leaves the header in the first file only.
  const std::vector<std::string_view>& record = reader.fields();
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
  file.names = file.header = read_column_names(table, file.dialect);
  return {};
}

/// Returns true if the plain text that starts with `head` is to be read in fastText's format.
bool is_fasttext_file(std::string_view head, const TableHints& hints) {
  if (hints.keeps_literal_classes) return false;
  if (hints.recipe == nullptr) return starts_like_fasttext(head);

  // A model may have been trained on `__label__a<TAB>TEXT`, with the prefix as part of the class.
  const std::vector<std::string>& classes = hints.recipe->classes;
  const auto has_prefix = [](const std::string& name) { return name.starts_with(kFastTextPrefix); };
  if (!hints.recipe->is_fasttext && std::ranges::any_of(classes, has_prefix)) return false;
  if (starts_like_fasttext(head)) return true;
  if (!hints.recipe->is_fasttext) return false;

  // Lines without labels have the format of the training data, in which a tab is only a blank.
  const auto is_labeled = [&](std::string_view line) {
    const std::string_view label = split_labeled_line(line).front();
    return classes.empty() ? parse_formatted_number(label).has_value()
                           : std::ranges::binary_search(classes, label);
  };
  while (!head.empty()) {
    if (is_labeled(take_line(head))) return false;
  }
  return true;
}

/// Describes `file` as plain text that starts with `head`.
void describe_text(std::string_view head, const TableHints& hints, TableFile& file) {
  file.dialect = {'\t', Quoting::kNone};
  file.names.resize(2);  // The label and the text.
  file.is_fasttext = is_fasttext_file(head, hints);
  file.has_labeled_lines = file.is_fasttext || head.contains('\t');
  if (file.is_fasttext) return;

  const std::optional<std::size_t> offset = find_text_header(head, hints);
  if (!offset) return;

  std::string_view rows = head.substr(*offset);
  const auto [label, text] = split_labeled_line(take_line(rows));
  file.header = {std::string(label), std::string(text)};
  file.header_bytes = head.size() - rows.size();
  file.notes.push_back(fmt::format("line {} is a header, so the rows start below it",
                                   count_newlines(head.substr(0, *offset)) + 1));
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
    if (name.empty() || !file.fields.emplace(name, file.names.size())) continue;
    file.names.push_back(name);
    file.partition_values.push_back(unescape_partition(directory));
  }
}

std::shared_ptr<const TableFile> revise_quoting(const TableFile& file, std::string_view text,
                                                bool is_whole) {
  CsvDialect dialect = file.dialect;
  if (file.is_quoting_pending && text.contains('"')) {
    dialect = detect_quoting(text, dialect.delimiter, is_whole);
  } else if (dialect.may_have_backslashes) {
    dialect = detect_late_backslashes(text, dialect, is_whole);
    if (dialect.may_have_backslashes) return nullptr;
  } else {
    return nullptr;
  }

  const auto revised = std::make_shared<TableFile>(file);
  adopt_quoting(dialect, *revised);
  return revised;
}

Result<TableFile> inspect_table(std::string name, std::string_view head, bool is_whole,
                                const TableHints& hints, const TableFile* first) {
  TableFile file{.name = std::move(name), .format = hints.format};
  if (file.format == InputFormat::kText) {
    describe_text(head, hints, file);
    return file;
  }

  const std::string_view table = detect_file_dialect(head, is_whole, hints, first, file);
  file.header_bytes = head.size() - table.size();

  // Find the first record that is not blank.
  CsvReader reader(table, file.dialect, count_newlines(head.substr(0, file.header_bytes)) + 1);
  bool has_record = false;
  while (!has_record && reader.next()) has_record = !reader.is_blank();
  const std::string_view inspected = head.substr(0, file.header_bytes + reader.offset());
  if (auto valid = validate_utf8(inspected, file.name); !valid) {
    return std::unexpected(valid.error());
  }
  if (!reader.status()) {
    const DataError& error = reader.status().error();
    return error_at(file.name, {error.line, error.column}, error.reason);
  }
  if (!has_record) return file;

  if (auto named = name_file_columns(table, reader, hints, first, file); !named) {
    return std::unexpected(named.error());
  }
  file.dialect.width = file.names.size();
  index_names(file);
  add_partition_columns(file);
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
