#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "sgd/base/error.hpp"
#include "sgd/input/table/columns/feature_block.hpp"
#include "sgd/input/table/stats/column_sample.hpp"
#include "sgd/input/table/stats/table_stats.hpp"
#include "sgd/input/table/values/parse_values.hpp"
#include "sgd/input/table/values/record_batch.hpp"

namespace hogwild::sgd {

/// The purpose of converting a table. It determines how values unknown to the recipe are handled.
///
///                an unknown class          an invalid number     a date outside the range
///   kFit         is recorded               is recorded           is used as it is
///   kTrain       is an error               is an error (1)       is used as it is
///   kTrainShare  is an error               is an error (1)       is clamped
///   kTest        is classes.size() + 1     is an error (1)       is clamped
///   kPredict     is classes.size() + 1     is an error (1)       is clamped
///
/// (1) If NumberScale::is_lenient is set, the value is recorded and treated as missing. Except for
///     kTrainShare, a value of another type also requires NumberScale::has_mixed_types.
///
/// For kTest and kPredict, a curve is extrapolated a limited distance beyond its range; see
/// NumericColumn.
enum class TableUse : std::uint8_t {
  kFit,  ///< Training rows on which the recipe is being fitted.
  /// The full training set, converted with an existing recipe. The recipe's ranges are widened
  /// afterwards.
  kTrain,
  kTrainShare,  ///< Part of the training rows (as with --split). The recipe must not change.
  kTest,        ///< Rows on which a model is evaluated.
  kPredict,     ///< Rows to predict. Every record produces a row, even if the record is empty.
};

/// Returns true if `use` denotes training rows.
[[nodiscard]] constexpr bool is_training(TableUse use) { return use <= TableUse::kTrainShare; }

/// Returns the order of day and month that a file shows in Recipe::columns[column], among its dates
/// with or without dots, or nullopt if it shows none; see DateOrderVote. Fails if the file cannot
/// be read.
using DateOrderFinder =
    std::function<Result<std::optional<DateOrder>>(std::size_t column, bool has_dots)>;

/// Provides an encoder with one column of a batch, and collects the statistics, unexpected values
/// and errors that the encoder reports. A single object is reused for all columns of a chunk.
/// Thread safety: not thread-safe.
class ColumnInput {
 public:
  /// Returns the file and position of a row's value in the current column. The `count` field of the
  /// result is 0.
  using Locator = std::function<Occurrences(std::size_t row)>;

  /// Creates an input that accumulates statistics in `stats`. `stats` must outlive this object and
  /// have an entry for every column.
  ColumnInput(TableUse use, bool is_part_of_sample, char decimal_separator, Locator locate,
              DateOrderFinder find_order, TableStats& stats)
      : use_(use),
        is_part_of_sample_(is_part_of_sample),
        decimal_separator_(decimal_separator),
        locate_(std::move(locate)),
        find_order_(std::move(find_order)),
        stats_(stats) {}

  /// Makes Recipe::columns[index] the current column. `sample_weights` has one element per row of
  /// `values`, or is empty. Both must stay valid until the next call.
  void select(std::size_t index, const ValueArray& values, std::span<const float> sample_weights);

  // ── The values ──

  [[nodiscard]] TableUse use() const { return use_; }
  /// Returns true if the rows only serve to fit a recipe, and may lack the rest of their file.
  [[nodiscard]] bool is_part_of_sample() const { return is_part_of_sample_; }
  [[nodiscard]] char decimal_separator() const { return decimal_separator_; }
  /// Returns the result of the DateOrderFinder for the current column. A failure sets status().
  [[nodiscard]] std::optional<DateOrder> find_date_order(bool has_dots);
  [[nodiscard]] const ValueArray& values() const { return *values_; }
  [[nodiscard]] std::size_t size() const { return values_->size(); }
  /// Returns each value as text, whatever its type. The views are valid until the next select().
  [[nodiscard]] std::span<const std::string_view> texts() {
    if (!texts_) texts_ = formatter_.format(*values_, decimal_separator_);
    return *texts_;
  }
  /// Returns the value of one row as text, for a message.
  [[nodiscard]] std::string format_text(std::size_t row) const;
  /// Returns a buffer with one number per row, which is valid until the next select().
  [[nodiscard]] std::span<double> make_numbers();
  /// Returns a 0 for each row, for the caller to replace by the row's CrossValue::placeholder.
  [[nodiscard]] std::span<std::uint8_t> make_placeholders();
  /// Returns the result of make_placeholders(), or an empty span if the column has not called it.
  [[nodiscard]] std::span<const std::uint8_t> placeholders() const { return placeholders_; }
  /// Returns the place where the encoder keeps a feature for each string of ValueArray::dictionary.
  /// It is empty at first, and lasts for all batches of the chunk, as the dictionary does.
  [[nodiscard]] std::vector<FeatureEntry>& dictionary_entries();
  /// Returns true if `row` is included in the statistics, that is, if it is a training row with a
  /// nonzero sample weight.
  [[nodiscard]] bool is_trained(std::size_t row) const {
    return is_training(use_) && (sample_weights_.empty() || sample_weights_[row] != 0.0F);
  }
  /// Returns is_missing(text). `text` must not be empty. During fitting, also records how the
  /// missing value is spelled.
  [[nodiscard]] bool check_missing(std::string_view text);

  // ── Reports ──

  /// Adds `numbers`, which has one element per row, to the column's statistics. Rows for which
  /// is_trained() is false are skipped. See NumberStats::calendar for `calendar`.
  void measure(std::span<const double> numbers, std::uint64_t calendar = 0);
  /// Works like measure(), but for the column's ExtremeValues.
  void measure_extremes(std::span<const double> numbers);
  /// Appends `numbers` to `collected`. Skips missing values, and rows for which is_trained() is
  /// false.
  void collect(std::span<const double> numbers, ColumnValues& collected) const;
  /// Records that the category in `row` was hashed.
  void count_unlisted(std::size_t row) { stats_.unlisted[index_] += is_trained(row) ? 1U : 0U; }
  /// Records the value in `row` as one more occurrence in `occurrences`.
  void count(Occurrences& occurrences, std::size_t row) const {
    if (occurrences.count++ == 0) describe_first(row, occurrences);
  }
  /// Records the value in `row` in the given field of the column's UnexpectedValues.
  void count(Occurrences UnexpectedValues::* member, std::size_t row) {
    count(stats_.unexpected[index_].*member, row);
  }
  /// Records all values of the batch as UnexpectedValues::empty.
  void count_all_empty();
  /// Like count(), but also increments UnexpectedValues::misfits.
  void count_misfit(Occurrences UnexpectedValues::* member, std::size_t row);
  /// Reports an error in `row`. Only the first error in the earliest row is kept.
  void fail(std::size_t row, std::string reason);
  /// Returns the error recorded by fail(), or success.
  [[nodiscard]] const Result<void>& status() const { return status_; }

 private:
  void describe_first(std::size_t row, Occurrences& occurrences) const;
  [[nodiscard]] std::span<const double> select_trained(std::span<const double> numbers);

  // Fixed after construction.
  TableUse use_;
  bool is_part_of_sample_;
  char decimal_separator_;
  Locator locate_;
  DateOrderFinder find_order_;
  TableStats& stats_;
  // The current column.
  std::size_t index_ = 0;
  const ValueArray* values_ = nullptr;
  std::span<const float> sample_weights_;
  std::optional<std::span<const std::string_view>> texts_;
  std::string last_missing_;  ///< Caches the last text that check_missing() accepted.
  /// Caches the results of find_date_order() for each value of its argument.
  std::array<std::optional<std::optional<DateOrder>>, 2> date_orders_;
  TextFormatter formatter_;
  std::vector<double> numbers_;
  std::vector<double> trained_numbers_;
  std::vector<std::uint8_t> placeholders_;

  Result<void> status_;
  std::vector<std::vector<FeatureEntry>> dictionary_entries_;  ///< By column.
};

}  // namespace hogwild::sgd
