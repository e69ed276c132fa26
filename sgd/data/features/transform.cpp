// Applies a Recipe to CSV or text input; see feed_table().
#include <fmt/format.h>

#include <algorithm>
#include <cmath>
#include <cstddef>
#include <cstdint>
#include <expected>
#include <limits>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "sgd/base/block_hash.hpp"
#include "sgd/base/parallel.hpp"
#include "sgd/data/dataset/dataset_builder.hpp"
#include "sgd/data/dataset/labels.hpp"
#include "sgd/data/features/parse_values.hpp"
#include "sgd/data/features/recipe.hpp"
#include "sgd/data/features/table_reader.hpp"
#include "sgd/data/features/tokenizer.hpp"

namespace hogwild::sgd {
namespace {

/// Returns the inverse document frequency of each feature, or an empty vector without tf-idf.
std::vector<double> compute_idf(const Recipe& recipe) {
  if (recipe.weight != TermWeight::kTfIdf) return {};
  const auto texts = static_cast<double>(recipe.document_count);
  std::vector<double> inverse(std::size_t{1} << recipe.hash_bits, std::log(1.0 + texts) + 1.0);
  for (const auto& [feature, count] : recipe.document_frequency) {
    inverse[feature] = std::log((1.0 + texts) / (1.0 + count)) + 1.0;
  }
  return inverse;
}

/// A run of consecutive input records, which one thread converts.
struct RecordBatch {
  std::uint64_t first_row;
  std::uint64_t last_line;  ///< the line on which the previous record starts, or 0
  std::vector<TableRecord> records{};
};

/// The read-only state that all batches of one input share.
struct TransformPlan {
  const Recipe& recipe;
  const std::string& name;
  std::vector<FoundColumn> columns;
  std::size_t label;  ///< the index of the label field, or kNoField
  std::vector<double> inverse_frequency = compute_idf(recipe);

  [[nodiscard]] bool has_label(const TableRecord& record) const {
    if (label == kNoField) return false;
    const bool is_number = recipe.format == InputFormat::kCsv && recipe.classes.empty();
    return is_number ? !is_missing(record.fields[label]) : !record.fields[label].empty();
  }
};

/// Converts one batch of records into rows. Not thread-safe.
class BatchTransformer {
 public:
  explicit BatchTransformer(const TransformPlan& plan) : plan_(plan) {}

  Result<void> feed(const RecordBatch& batch, RowSink& sink) && {
    std::vector<std::uint64_t> starts{0};
    std::uint64_t last_line = batch.last_line;
    for (const TableRecord& record : batch.records) {
      const std::uint64_t line = record.positions[0].line;
      batch_.lines.skip(batch_.label.size(), line - std::exchange(last_line, line) - 1);
      batch_.record_hash.push_back(hash_record(record));
      if (auto added = append_label(record); !added) return added;
      if (auto added = append_row(record); !added) return added;
      starts.push_back(feature_.size());
    }
    batch_.rows = {Array<std::uint64_t>::copy_of(starts), Array<std::uint32_t>::copy_of(feature_),
                   Array<float>::copy_of(value_)};
    if (!feature_.empty()) batch_.feature_count = std::ranges::max(feature_) + 1;
    sink.take(std::move(batch_), batch.first_row);
    return {};
  }

 private:
  static std::uint64_t hash_record(const TableRecord& record) {
    std::uint64_t hash = 0;
    for (const std::string& field : record.fields) {
      hash = mix64(hash ^ hash_chunk(std::as_bytes(std::span(field))));
    }
    return hash;
  }

  /// Appends the record's label. Fails if the recipe has numeric labels and this one is not a
  /// number.
  Result<void> append_label(const TableRecord& record) {
    float& label = batch_.label.emplace_back(kNoLabel);
    if (!plan_.has_label(record)) return {};
    const std::string& text = record.fields[plan_.label];
    if (const auto& classes = recipe_.classes; !classes.empty()) {
      const auto found = std::ranges::equal_range(classes, text);
      label = static_cast<float>((found ? found.begin() : classes.end()) - classes.begin() + 1);
      return {};
    }
    const auto number =
        parse_formatted_number(strip_unit(text, recipe_.label_unit), recipe_.decimal_separator);
    if (!number || std::abs(*number) > std::numeric_limits<float>::max()) {
      return error_at(plan_.name, record.positions[plan_.label],
                      "found the label " + quote_value(text) +
                          "; expected a number, because the recipe was fitted on numeric labels");
    }
    label = static_cast<float>(*number);
    return {};
  }

  Result<void> append_row(const TableRecord& record) {
    entries_.clear();
    weight_.reset();
    for (const auto& [column, field] : plan_.columns) {
      if (auto added = add_field(column, record.fields[field], record.positions[field]); !added)
        return added;
    }
    if (weight_) batch_.weight.push_back(static_cast<float>(*weight_));
    std::sort(entries_.begin(), entries_.end(),
              [](const auto& a, const auto& b) { return a.first < b.first; });
    for (std::size_t i = 0; i < entries_.size();) {
      const std::uint32_t feature = entries_[i].first;
      double sum = 0.0;
      for (; i < entries_.size() && entries_[i].first == feature; ++i) sum += entries_[i].second;
      const auto value = static_cast<float>(sum);
      if (value == 0.0F) continue;
      feature_.push_back(feature);
      value_.push_back(value);
    }
    return {};
  }

  Result<void> add_field(const RecipeColumn& column, const std::string& value,
                         TextPosition position) {
    if (column.is_number()) return add_number(column, value, position);
    if (column.kind == ColumnKind::kText) add_text(column.name, value);
    if (column.kind == ColumnKind::kCategorical) add_category(column.name, value);
    if (column.kind != ColumnKind::kWeight) return {};
    const auto number = parse_formatted_number(value, recipe_.decimal_separator);
    if (!number)
      return error_at(plan_.name, position,
                      "found the weight " + quote_value(value) + "; expected a number");
    weight_ = weight_.value_or(1.0) * *number;
    return {};
  }

  void add_category(std::string_view column, std::string_view value) {
    entries_.emplace_back(hash_term(name_buffer_.assign(column).append(1, '=').append(value)), 1.0);
  }

  Result<void> add_number(const RecipeColumn& column, const std::string& value,
                          TextPosition position) {
    const auto number = column.parse_value(value, recipe_.decimal_separator);
    if (!number && (column.is_lenient || is_missing(value))) {
      if (column.kind == ColumnKind::kDate) add_category(column.name, "");
      return {};
    }
    const double scaled =
        number && column.deviation > 0.0 ? (*number - column.mean) / column.deviation : 0.0;
    constexpr double kMaxMagnitude = 1e30;  // so that sums of values still fit in a float
    if (!number || std::abs(scaled) > kMaxMagnitude) {
      return error_at(plan_.name, position, format_invalid_value(value, column));
    }
    entries_.emplace_back(hash_term(column.name), scaled);
    return {};
  }

  /// Adds the weighted terms of `text`, scaled to unit norm.
  void add_text(std::string_view column, std::string_view text) {
    terms_.clear();
    tokenizer_.for_each(column, text, [&](auto term) { terms_.push_back(hash_term(term)); });
    std::sort(terms_.begin(), terms_.end());
    const std::size_t first = entries_.size();
    double squares = 0.0;
    for (std::size_t i = 0; i < terms_.size();) {
      const std::uint32_t feature = terms_[i];
      const std::size_t begin = i;
      while (i < terms_.size() && terms_[i] == feature) ++i;
      const double weight = term_weight(feature, i - begin);
      entries_.emplace_back(feature, weight);
      squares += weight * weight;
    }
    const double length = std::sqrt(squares);
    for (std::size_t i = first; i < entries_.size(); ++i) entries_[i].second /= length;
  }

  [[nodiscard]] double term_weight(std::uint32_t feature, std::size_t count) const {
    if (recipe_.weight == TermWeight::kBinary) return 1.0;
    const std::vector<double>& inverse = plan_.inverse_frequency;
    return static_cast<double>(count) * (inverse.empty() ? 1.0 : inverse[feature]);
  }

  [[nodiscard]] std::uint32_t hash_term(std::string_view term) const {
    return hashed_feature(term, recipe_.hash_bits);
  }

  const TransformPlan& plan_;
  const Recipe& recipe_ = plan_.recipe;
  // Scratch space for the current row.
  Tokenizer tokenizer_{recipe_.ngrams};
  std::string name_buffer_;
  std::vector<std::uint32_t> terms_;
  std::vector<std::pair<std::uint32_t, double>> entries_;
  std::optional<double> weight_;
  // The output for the current batch.
  Dataset batch_;
  std::vector<std::uint32_t> feature_;
  std::vector<float> value_;
};

}  // namespace

std::optional<double> RecipeColumn::parse_value(std::string_view value,
                                                char decimal_separator) const {
  return kind == ColumnKind::kDate
             ? parse_date(value, date_order)
             : parse_formatted_number(strip_unit(value, unit), decimal_separator);
}

Result<void> feed_table(const Recipe& recipe, const TextBuffer& text, const std::string& name,
                        unsigned threads, RowSink& sink, std::vector<std::string>* notes) {
  constexpr std::size_t kRecordsPerBatch = 1024;
  TableReader records(recipe, text, name);
  if (!records.status()) return records.status();
  for (const RecipeColumn& column : recipe.columns) {
    const bool is_needed = recipe.format == InputFormat::kCsv &&
                           column.kind != ColumnKind::kWeight &&
                           column.kind != ColumnKind::kIgnored;
    if (!is_needed || records.find_field(column.name) != kNoField) continue;
    return error_at(name, {},
                    fmt::format("no column \"{0}\", which the model was trained with; the header "
                                "has {1}; add it, even empty, or train a new model with "
                                "--columns '{0}=ignored'",
                                column.name, format_column_names(records.header(), column.name)));
  }
  const TransformPlan plan{recipe, name, records.columns(), records.label_field()};
  std::uint64_t skipped = 0;
  std::uint64_t first_skipped_line = 0;
  std::uint64_t rows = 0;
  std::uint64_t last_line = 0;
  // Reading is sequential, because quoted line breaks make it impossible to start mid-file.
  const auto next = [&] {
    RecordBatch batch{rows, last_line};
    for (TableRecord record; batch.records.size() < kRecordsPerBatch && records.next(record);) {
      if (notes == nullptr || plan.has_label(record)) {
        last_line = batch.records.emplace_back(std::move(record)).positions[0].line;
      } else if (skipped++ == 0) {
        first_skipped_line = record.positions[0].line;
      }
    }
    rows += batch.records.size();
    return batch.records.empty() || !records.status() ? std::nullopt
                                                      : std::optional(std::move(batch));
  };
  const auto feed = [&](const RecordBatch& batch, OrderedTicket&) {
    return BatchTransformer(plan).feed(batch, sink);
  };
  if (auto fed = parallel_for_ordered(threads, next, feed); !fed) return fed;
  if (skipped > 0) {
    notes->push_back(
        fmt::format("{}: rows without a label are left out: {}, the first is in line {}", name,
                    skipped, first_skipped_line));
  }
  if (rows > 0 || !records.status()) return records.status();
  const std::string expected = recipe.format == InputFormat::kText
                                   ? "lines of LABEL<TAB>TEXT"
                                   : "values in the column \"" + recipe.label_column + "\"";
  return file_error(name, "no row has a label; expected " + expected);
}

Result<Dataset> apply_recipe(const Recipe& recipe, const TextBuffer& text, const std::string& name,
                             unsigned threads) {
  DatasetBuilder builder;
  if (auto fed = feed_table(recipe, text, name, threads, builder); !fed) {
    return std::unexpected(fed.error());
  }
  return std::move(builder).finish(name, threads);
}

}  // namespace hogwild::sgd
