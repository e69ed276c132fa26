#include "sgd/input/table/readers/json_table.hpp"

#include <fmt/core.h>

#include <algorithm>
#include <utility>

#include "sgd/base/strings.hpp"
#include "sgd/input/table/readers/column_names.hpp"
#include "sgd/rows/io/file_type.hpp"

namespace hogwild::sgd {

void JsonKeys::add(std::span<const JsonKey> keys) {
  for (const JsonKey& key : keys) {
    if (const auto known = indices_.find(key.name); known != indices_.end()) {
      keys_[known->second].merge(key);
      continue;
    }

    std::size_t& count = key.is_nested ? nested_count_ : flat_count_;
    if (count >= kMaxKeys && !wanted_.contains(key.name)) continue;
    ++count;
    indices_.emplace(key.name, keys_.size());
    keys_.push_back(key);
  }
}

const JsonKey* JsonKeys::find(const std::string& name) const {
  const auto found = indices_.find(name);
  return found == indices_.end() ? nullptr : &keys_[found->second];
}

bool JsonKeys::has_column(const std::string& name) const {
  const JsonKey* const key = find(name);
  return key != nullptr && key->is_column();
}

std::vector<std::string> JsonKeys::list_columns() const {
  std::vector<std::string> names;
  for (const JsonKey& key : keys_) {
    if (key.is_column()) names.push_back(key.name);
  }
  return names;
}

JsonBatchReader::JsonBatchReader(const TableChunk& chunk, const NameIndex& wanted)
    : has_true_lines_(chunk.has_true_lines) {
  status_ = parse_json_lines(chunk.text.view(), chunk.file->name, chunk.first_line, rows_);
  respell_keys(wanted, rows_);
  file_ = describe_json_columns(*chunk.file, rows_.keys);
  map_keys_to_fields();

  // A directory such as year=2026 provides the value for all rows that do not have the key.
  path_.name = file_.name;
  add_partition_columns(path_);
  for (const std::string& name : std::span(file_.names).subspan(file_.width())) {
    rows_.keys.push_back({.name = name, .has_value = true});
  }
}

JsonBatchReader::JsonBatchReader(JsonRows rows, TableFile file)
    : rows_(std::move(rows)), file_(std::move(file)), is_request_(true) {
  map_keys_to_fields();
}

void JsonBatchReader::map_keys_to_fields() {
  for (const JsonKey& key : rows_.keys) field_of_key_.push_back(file_.find_field(key.name));
}

bool JsonBatchReader::read(std::span<const std::size_t> fields, RecordBatch& batch) {
  // A compact column has only the rows with its key, and so does not limit the size of a batch.
  batch.columns.resize(fields.size());
  const bool has_compact_columns = is_sparse(fields.size());
  const auto compact_count =
      has_compact_columns ? std::ranges::count(batch.columns, true, &ValueArray::may_be_compact)
                          : 0;
  const std::size_t row_limit =
      RecordBatch::choose_row_limit(fields.size() - static_cast<std::size_t>(compact_count));

  first_ = end_;
  end_ = std::min(rows_.rows.size(), first_ + row_limit);
  const std::span<const JsonRow> rows = std::span(rows_.rows).subspan(first_, end_ - first_);

  // Note which columns take each field. They start as missing, or with the value in the path.
  columns_of_field_.resize(file_.names.size());
  for (std::vector<ValueArray*>& columns : columns_of_field_) columns.clear();
  for (std::size_t i = 0; i < fields.size(); ++i) {
    const bool may_be_in_path = fields[i] != kNoField && !path_.names.empty();
    const std::size_t partition =
        may_be_in_path ? path_.find_field(file_.names[fields[i]]) : kNoField;

    ValueArray& column = batch.columns[i];
    const bool is_compact = has_compact_columns && column.may_be_compact && partition == kNoField;
    column.assign_missing(is_compact ? 0 : rows.size());
    column.is_compact = is_compact;
    if (fields[i] != kNoField) columns_of_field_[fields[i]].push_back(&column);
    if (partition != kNoField) {
      column.strings.assign(rows.size(), path_.partition_values[partition]);
    }
  }

  batch.lines.clear();
  batch.blank_rows.clear();
  batch.joined_rows.clear();
  for (std::uint32_t row = 0; row < rows.size(); ++row) {
    batch.lines.push_back(rows[row].line);
    for (const JsonField& value : rows_.list_fields(rows[row])) {
      const std::size_t field = field_of_key_[value.key];
      if (field == kNoField) continue;
      for (ValueArray* column : columns_of_field_[field]) store(value, row, *column);
    }
  }
  return !rows.empty();
}

/// Returns true if the rows have so few of `column_count` keys that compact columns are faster.
bool JsonBatchReader::is_sparse(std::size_t column_count) const {
  constexpr std::size_t kMinColumnsPerField = 8;
  return kMinColumnsPerField * rows_.fields.size() < column_count * rows_.rows.size();
}

/// Makes `value` the value of `column` in `row` of the batch.
void JsonBatchReader::store(const JsonField& value, std::uint32_t row, ValueArray& column) {
  if (column.is_compact) {
    if (column.records.empty() || column.records.back() != row) column.records.push_back(row);
    column.strings.resize(column.records.size());
    row = static_cast<std::uint32_t>(column.records.size() - 1);
  }

  // The row may have had this key already.
  for (std::vector<std::uint32_t>* nested : {&column.list_rows, &column.object_rows}) {
    if (!nested->empty() && nested->back() == row) nested->pop_back();
  }
  if (value.type == JsonField::Type::kList) column.list_rows.push_back(row);
  if (value.type == JsonField::Type::kObject) column.object_rows.push_back(row);

  column.strings[row] = rows_.text(value);
  if (column.is_verbatim) return;
  column.strings[row] = trim(column.strings[row]);

  // JSON has a decimal point, but the converter expects the separator of the training data.
  if (value.type == JsonField::Type::kNumber && file_.decimal_separator != '.') {
    std::string& number = rewritten_.emplace_back(column.strings[row]);
    std::ranges::replace(number, '.', file_.decimal_separator);
    column.strings[row] = number;
  }
}

Occurrences JsonBatchReader::locate(std::size_t row, std::size_t /*field*/) const {
  // The sender of a request knows rows and not lines, so "row N" takes the place of a file's name.
  const std::uint64_t line = rows_.rows[first_ + row].line;
  if (is_request_) return {.file = fmt::format("row {}", line), .position = {line}};

  return {.file = file_.name,
          .position = {line},
          .has_true_line = has_true_lines_,
          .is_file_named = file_.is_one_of_several};
}

TableFile describe_json_columns(const TableFile& file, std::span<const JsonKey> keys) {
  TableFile described{.name = file.name,
                      .is_one_of_several = file.is_one_of_several,
                      .is_json = true,
                      .dialect = file.dialect,
                      .decimal_separator = file.decimal_separator,
                      .has_header = true};
  for (const JsonKey& key : keys) {
    if (key.name.empty()) continue;
    described.fields.emplace(key.name, described.names.size());
    described.names.push_back(key.name);
    if (key.is_nested) described.nested_names.insert(key.name);
  }

  // Only a blank file has no columns, so rows such as {} get a column without a name.
  if (described.names.empty()) described.names.emplace_back();
  described.header = described.names;
  add_partition_columns(described);
  return described;
}

Result<TableFile> inspect_json_lines(std::string name, std::string_view head, bool is_whole,
                                     const TableHints& hints, const TableFile* first) {
  // A line break cannot be quoted in JSON, so every line starts a record. The delimiter serves only
  // for a table of predictions.
  const bool has_comma = hints.csv.decimal_separator != '\0'
                             ? hints.csv.decimal_separator == ','
                             : hints.recipe != nullptr && hints.recipe->decimal_separator == ',';
  const TableFile file{.name = std::move(name),
                       .is_json = true,
                       .dialect = {has_comma ? ';' : ',', Quoting::kNone},
                       .decimal_separator = has_comma ? ',' : '.'};
  if (head.find_first_not_of(" \t\r\n") == std::string_view::npos && is_whole) return file;
  if (starts_like_json_array(head)) return file_error(file.name, *describe_foreign_format(head));

  // Later files are not parsed here, which would double the work for a corpus of small files.
  JsonRows rows;
  if (first != nullptr) {
    for (std::size_t i = 0; i < first->width(); ++i) rows.keys.push_back({first->names[i]});
  } else if (const auto parsed = parse_json_lines(head, file.name, 1, rows); !parsed) {
    return std::unexpected(parsed.error());
  }

  std::erase_if(rows.keys, [](const JsonKey& key) { return !key.is_column(); });
  return describe_json_columns(file, rows.keys);
}

}  // namespace hogwild::sgd
