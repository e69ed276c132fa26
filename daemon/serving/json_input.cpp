#include "daemon/serving/json_input.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <cstddef>
#include <deque>
#include <iterator>
#include <numeric>
#include <set>
#include <unordered_map>
#include <utility>

#include "http/util/format.hpp"
#include "http/util/strings.hpp"
#include "sgd/base/strings.hpp"
#include "sgd/base/text_buffer.hpp"
#include "sgd/input/formats/svmlight.hpp"
#include "sgd/table/features/table_notes.hpp"

namespace hogwild::daemon {
namespace {

using JsonType = JsonField::Type;
using JsonShape = JsonRow::Shape;

/// Bounds the memory of a request: the row `{}` gives one field for each column of the model.
constexpr std::size_t kMaxJsonFields = std::size_t{1} << 22U;

std::unexpected<std::string> row_error(std::size_t index, std::string_view reason) {
  return std::unexpected(fmt::format("row {}: {}", index + 1, reason));
}

/// Lists names for a message. Each is quoted, and shortened if it is long.
std::string format_keys(std::span<const std::string> keys) {
  std::vector<std::string> quoted;
  for (const std::string& key : keys) quoted.push_back(sgd::quote_value(key));
  return sgd::format_name_list(quoted);
}

/// Finds the keys that a model does not know. A misspelled key would otherwise change the
/// prediction without notice.
class KeyAudit {
 public:
  /// Records that a row has `key`, which must outlive this object.
  void add(std::string_view key, bool is_known) {
    has_known_ |= is_known;
    if (!is_known) unknown_.insert(key);
  }

  /// Returns the warnings about unknown keys, or an error if all keys are unknown. `expected`
  /// describes the valid keys.
  [[nodiscard]] std::expected<std::vector<std::string>, std::string> finish(
      std::string_view expected) const {
    if (unknown_.empty()) return std::vector<std::string>();

    const std::string keys =
        format_keys(std::vector<std::string>(unknown_.begin(), unknown_.end()));
    if (has_known_) {
      return std::vector{"the model does not know these keys, and ignores them: " + keys};
    }
    return std::unexpected(
        fmt::format("the model knows none of the keys {}; expected an array of objects with {}",
                    keys, expected));
  }

 private:
  std::set<std::string_view> unknown_;
  bool has_known_ = false;
};

/// Arranges JSON rows by the columns of a recipe, and converts them. Numbers stay text, as in CSV.
class JsonTable final : public sgd::BatchReader {
 public:
  /// Sets up a table with one field for each input column of the recipe of `converter`.
  explicit JsonTable(const sgd::RowConverter& converter) : converter_(converter) {
    // The first field of a line of text is its label.
    if (is_text()) file_.names.emplace_back();

    for (const sgd::Column& column : recipe_.columns) {
      const std::string_view key = is_text() ? kTextKey : column.name;
      if (!column.traits().is_input()) {
        field_of_key_.emplace(key, sgd::kNoField);
        continue;
      }
      field_of_key_.emplace(key, file_.names.size());
      file_.fields.emplace(column.name, file_.names.size());
      file_.names.push_back(column.name);
      keys_.emplace_back(key);
    }

    // A row may include its label, which is ignored without a warning.
    if (!recipe_.label_column.empty()) field_of_key_.emplace(recipe_.label_column, sgd::kNoField);
  }

  /// Converts `rows` to features, and collects the warnings about their keys and values.
  std::expected<JsonInput, std::string> convert(std::span<const JsonRow> rows,
                                                bool keeps_terms) && {
    if (rows.size() * keys_.size() > kMaxJsonFields) {
      return std::unexpected(
          fmt::format("expected {} rows at most, since the model has {} columns; got {}",
                      kMaxJsonFields / keys_.size(), keys_.size(), rows.size()));
    }

    // Arrange the values by column.
    row_count_ = rows.size();
    values_.resize(row_count_ * file_.names.size());
    is_present_.resize(file_.names.size());
    for (std::size_t i = 0; i < rows.size(); ++i) {
      if (const auto added = add_row(rows[i], i); !added) return row_error(i, added.error());
    }

    // Unknown keys give a warning, or an error if no key at all is known.
    auto warnings = audit_.finish("the keys " + format_keys(keys_));
    if (!warnings) return std::unexpected(std::move(warnings.error()));
    warn_of_absent_columns(*warnings);

    // The converter fetches the columns through read(). Its line numbers are the rows, from 1.
    auto converted = converter_.convert(*this, keeps_terms);
    if (!converted) return row_error(converted.error().line - 1, converted.error().reason);
    for (const auto describe : {sgd::describe_invalid_values, sgd::describe_novel_values}) {
      std::ranges::move(describe(recipe_, converted->stats), std::back_inserter(*warnings));
    }
    return JsonInput{std::move(converted->rows), std::move(*warnings), std::move(converted->stats)};
  }

 private:
  const sgd::TableFile& file() const override { return file_; }

  /// Fills `batch` with the requested `fields` of the next rows. Returns false if no rows are left.
  bool read(std::span<const std::size_t> fields, sgd::RecordBatch& batch) override {
    batch_begin_ = batch_end_;
    const std::size_t rows =
        std::min(row_count_ - batch_begin_, batch.choose_row_limit(fields.size()));
    batch_end_ += rows;

    batch.columns.resize(fields.size());
    for (std::size_t i = 0; i < fields.size(); ++i) {
      batch.columns[i].assign_missing(rows);
      if (fields[i] != sgd::kNoField) {
        std::copy_n(values_.data() + fields[i] * row_count_ + batch_begin_, rows,
                    batch.columns[i].strings.data());
      }
    }

    batch.lines.resize(rows);
    std::iota(batch.lines.begin(), batch.lines.end(), batch_begin_ + 1);
    return rows > 0;
  }

  // The client knows rows, and not lines. So "row N" takes the place of the file's
  // name in messages.
  sgd::Occurrences locate(std::size_t row, std::size_t /*field*/) const override {
    return {.file = fmt::format("row {}", batch_begin_ + row + 1),
            .position = {batch_begin_ + row + 1}};
  }

  [[nodiscard]] bool is_text() const { return recipe_.format == sgd::InputFormat::kText; }

  /// Stores the values of `row` at position `index` of their columns. Fails if the row or one of
  /// its values has the wrong JSON type.
  std::expected<void, std::string> add_row(const JsonRow& row, std::size_t index) {
    // A model for text also accepts a plain string in place of an object.
    const bool is_bare_text = is_text() && row.shape == JsonShape::kScalar;
    if (row.shape != JsonShape::kObject && !is_bare_text) {
      return std::unexpected("expected an object with the keys " + format_keys(keys_));
    }

    for (const JsonField& field : row.fields) {
      // Skip unknown keys, of which `audit_` warns later, and columns without features, such as
      // the label.
      const auto known = field_of_key_.find(is_bare_text ? kTextKey : field.key);
      audit_.add(field.key, known != field_of_key_.end());
      if (known == field_of_key_.end() || known->second == sgd::kNoField) continue;
      if (field.type == JsonType::kNested) {
        return std::unexpected(fmt::format(
            "{} is an array or an object; expected a string, a number, a boolean or null",
            sgd::quote_value(field.key)));
      }

      const std::size_t column = known->second;
      is_present_[column] = true;
      std::string_view& value = values_[column * row_count_ + index];
      value = sgd::trim(field.text);

      // JSON has a decimal point, but the converter expects the separator of the training data.
      if (field.type == JsonType::kNumber && file_.decimal_separator != '.') {
        std::string& number = rewritten_.emplace_back(value);  // Keeps the text alive for the view.
        std::ranges::replace(number, '.', file_.decimal_separator);
        value = number;
      }
    }
    return {};
  }

  void warn_of_absent_columns(std::vector<std::string>& warnings) const {
    std::vector<std::string> absent;
    for (const std::string& key : keys_) {
      if (!is_present_[field_of_key_.at(key)]) absent.push_back(key);
    }
    if (absent.empty()) return;
    warnings.push_back("no row has these columns, so they count as missing: " +
                       format_keys(absent));
  }

  const sgd::RowConverter& converter_;
  const sgd::Recipe& recipe_ = converter_.recipe();
  sgd::TableFile file_{.format = recipe_.format, .decimal_separator = recipe_.decimal_separator};
  /// Maps each column of the training data to its field, or to kNoField if it gives no features.
  std::unordered_map<std::string_view, std::size_t> field_of_key_;
  std::vector<std::string> keys_;  ///< The keys of the columns that give features.
  // The request.
  KeyAudit audit_;
  std::size_t row_count_ = 0;
  std::vector<bool> is_present_;          ///< For each field, true if any row has its key.
  std::vector<std::string_view> values_;  ///< Of shape [fields, rows].
  std::deque<std::string> rewritten_;     ///< Numbers with a decimal comma.
  // The rows of the last batch.
  std::size_t batch_begin_ = 0;
  std::size_t batch_end_ = 0;
};

/// Appends ` ID:VALUE` to `line`, unless the value is null.
std::expected<void, std::string> append_svmlight_entry(std::string_view id, const JsonField& field,
                                                       std::string& line) {
  if (field.type == JsonType::kNull) return {};
  const bool is_number =
      field.type == JsonType::kNumber ||
      (field.type == JsonType::kString && http::parse_finite_double(field.text).has_value());
  if (!is_number && field.type != JsonType::kBoolean) {
    return std::unexpected(fmt::format("feature {}: expected a number, a boolean or null", id));
  }

  const std::string_view boolean = field.text == "true" ? "1" : "0";
  line.append(1, ' ').append(id).append(1, ':').append(is_number ? field.text : boolean);
  return {};
}

/// Returns the length of `row` if it is an array, and otherwise 0.
std::uint32_t count_array_columns(const JsonRow& row) {
  return row.shape == JsonShape::kArray ? static_cast<std::uint32_t>(row.fields.size()) : 0;
}

/// Appends `row` to `lines` as svmlight text: both [0.5, 2] and {"1": 0.5, "2": 2} give "0 1:0.5
/// 2:2". Records the keys in `keys`, which later warns of those that are not feature ids.
std::expected<void, std::string> append_svmlight_row(const JsonRow& row,
                                                     const sgd::InputSchema& trained,
                                                     KeyAudit& keys, std::string& lines) {
  const bool is_dense = row.shape == JsonShape::kArray;
  if (row.shape == JsonShape::kScalar || (is_dense && row.fields.empty())) {
    return std::unexpected(
        R"(expected an array of numbers, or an object keyed by feature id such as {"1": 0.5})");
  }
  if (auto valid = sgd::validate_input(trained, {.array_columns = count_array_columns(row)});
      !valid) {
    return valid;
  }

  lines += '0';  // The label keeps a row without features from being skipped as a blank line.
  for (std::size_t i = 0; i < row.fields.size(); ++i) {
    const JsonField& field = row.fields[i];

    // In an array, a feature's id is its position, from 1. In an object, the id is the key.
    const bool is_id =
        is_dense || (!field.key.empty() && std::ranges::all_of(field.key, http::is_digit));
    keys.add(field.key, is_id);
    if (!is_id) continue;
    auto added = append_svmlight_entry(is_dense ? std::to_string(i + 1) : field.key, field, lines);
    if (!added) return added;
  }
  lines += '\n';
  return {};
}

}  // namespace

std::expected<JsonInput, std::string> convert_json_records(std::span<const JsonRow> rows,
                                                           const sgd::RowConverter& converter,
                                                           bool keeps_terms) {
  return JsonTable(converter).convert(rows, keeps_terms);
}

// Converts JSON rows for a model with numbered features. `trained` describes its training data.
std::expected<JsonInput, std::string> convert_json_features(std::span<const JsonRow> rows,
                                                            const sgd::InputSchema& trained) {
  // Write the rows as svmlight text, so that they are parsed exactly like those of a file.
  KeyAudit keys;
  std::string lines;
  std::uint32_t max_array_columns = 0;
  for (std::size_t i = 0; i < rows.size(); ++i) {
    max_array_columns = std::max(max_array_columns, count_array_columns(rows[i]));
    const auto added = append_svmlight_row(rows[i], trained, keys, lines);
    if (!added) return row_error(i, added.error());
  }

  // Keys that are not ids give a warning. If no key is an id, the error says what was expected.
  auto warnings = keys.finish(
      R"(feature ids as keys, such as [{"1": 0.5}], because the model has no column names)");
  if (!warnings) return std::unexpected(std::move(warnings.error()));
  if (auto note = sgd::describe_input_assumption(trained, {.array_columns = max_array_columns})) {
    warnings->push_back(std::move(*note));
  }

  auto batch = sgd::parse_svmlight_lines(sgd::TextBuffer::copy_of(lines), "body");
  if (!batch) return row_error(batch.error().line - 1, batch.error().reason);
  if (auto valid = sgd::validate_input(trained, sgd::InputSchema::from_rows({&*batch, 1}));
      !valid) {
    return std::unexpected(valid.error());
  }
  return JsonInput{std::move(*batch), std::move(*warnings)};
}

}  // namespace hogwild::daemon
