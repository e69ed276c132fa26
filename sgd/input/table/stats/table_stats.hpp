#pragma once

// sgd/input/table/stats/ holds the statistics that columns collect about their values. TableStats
// is computed from every converted row, and is used for corrections and warnings. ColumnSample is
// computed from the sample only, and is used to fit a column's parameters. Both can be merged
// across chunks and shards.

#include <algorithm>
#include <cmath>
#include <cstddef>
#include <cstdint>
#include <limits>
#include <map>
#include <set>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "sgd/base/error.hpp"
#include "sgd/rows/dataset/labels.hpp"
#include "sgd/rows/training/extreme_values.hpp"

namespace hogwild::sgd {

class Codec;

/// Counts the values in a table that meet some condition, and records the first one for use in
/// messages.
struct Occurrences {
  std::uint64_t count = 0;
  std::string value{};
  /// The file that contains the first occurrence. Empty if the values were found on other nodes.
  std::string file{};
  TextPosition position{};
  /// True if the line number is known and is counted from the start of the file.
  bool has_true_line = false;
  /// True if messages should include the file name, because the input consists of several files.
  bool is_file_named = false;
  /// Orders the elements of LabelOccurrences by their first occurrence. Otherwise unused.
  std::uint64_t rank = 0;

  /// Adds the occurrences of a later part of the input.
  void merge(const Occurrences& later);
  /// Returns "line 7", or "line 7 of FILE" if the input has several files.
  [[nodiscard]] std::string format_place() const;
  /// Returns `such as "VALUE" in PLACE`.
  [[nodiscard]] std::string format_example() const;
  /// Returns an error that points to the location of the first occurrence.
  [[nodiscard]] std::unexpected<DataError> error(std::string reason) const {
    return error_at(file, has_true_line ? position : TextPosition{0, 0}, std::move(reason));
  }
};

/// The smallest and the largest value of a column.
struct NumberRange {
  double min = 0.0;
  double max = 0.0;

  /// Widens this range to include `other`.
  void merge(NumberRange other) { *this = {std::min(min, other.min), std::max(max, other.max)}; }
  [[nodiscard]] double width() const { return max - min; }
  /// Returns this range with `margin` added on both sides.
  [[nodiscard]] NumberRange widen(double margin) const { return {min - margin, max + margin}; }
  /// Returns true if `number` lies outside this range. Returns false for NaN.
  [[nodiscard]] bool excludes(double number) const { return number < min || number > max; }
  /// Returns `number` clamped to this range. NaN is returned unchanged.
  [[nodiscard]] double clamp(double number) const { return std::clamp(number, min, max); }

  friend bool operator==(const NumberRange&, const NumberRange&) = default;
};
/// An empty range, which is the identity element of NumberRange::merge().
inline constexpr NumberRange kEmptyRange{std::numeric_limits<double>::infinity(),
                                         -std::numeric_limits<double>::infinity()};

/// The count, mean, spread and range of the parsed values of one numeric or date column.
struct NumberStats {
  std::uint64_t count = 0;
  std::uint64_t zeros = 0;
  double mean = 0.0;
  double squares = 0.0;  ///< The sum of squared deviations from the mean.
  NumberRange range = kEmptyRange;
  std::uint64_t calendar = 0;  ///< Bit i is set if a date has the calendar value i.

  /// Returns the statistics of `values`, ignoring NaNs.
  [[nodiscard]] static NumberStats measure(std::span<const double> values);
  /// Adds the values of `other`. Source: Chan, Golub and LeVeque (1979).
  void merge(const NumberStats& other);
  /// Makes each value count `factor` times.
  void scale(double factor);
  /// Returns the largest absolute value, or −∞ if there are no values.
  [[nodiscard]] double largest_magnitude() const { return std::max(-range.min, range.max); }
  /// Returns the population standard deviation, or 0 if there are no values.
  [[nodiscard]] double deviation() const {
    return count == 0 ? 0.0 : std::sqrt(squares / static_cast<double>(count));
  }
};

/// Merges `later` into `all` element by element, and extends `all` if necessary.
void merge_each(std::span<const NumberStats> later, std::vector<NumberStats>& all);
/// Encodes or decodes `numbers`, depending on the direction of `codec`.
void code(Codec& codec, NumberStats& numbers);

/// The distinct spellings of a missing value in a column, such as "NA" and "?".
struct MissingSpellings {
  static constexpr std::size_t kMaxCount = 16;
  static constexpr std::size_t kMaxBytes = 20;

  std::set<std::string, std::less<>> texts{};

  /// Adds `text` to the set. Does nothing if `text` is empty or too long, or if the set is full.
  void add(std::string_view text);
  void merge(const MissingSpellings& other);
};

/// The values in one column that do not match the column's kind or its training data.
struct UnexpectedValues {
  static constexpr std::size_t kMaxExamples = 1000;

  /// Values that cannot be parsed as the column's kind. If the column was empty in training, all of
  /// its values are counted here. If its values seemed unique, those that it remembers are.
  Occurrences invalid{};
  /// Values whose type differs from the column's type. Times are still used as written. All other
  /// values counted here are also counted in `invalid`.
  Occurrences other_type{};
  std::uint64_t misfits = 0;  ///< The number of values counted in `invalid` or `other_type`.
  std::vector<std::string> examples{};  ///< The first misfits. Only collected while fitting.
  MissingSpellings missing{};  ///< The spellings of missing values. Only collected while fitting.
  /// New categories, texts without a known word, and numbers or dates far outside the training
  /// range. Only counted during prediction.
  Occurrences novel{};
  /// Values that were clamped by a significant amount during prediction, because they lie beyond
  /// the range of a curve or date trend. In such a column, this count includes the `novel` values.
  Occurrences clamped{};
  /// Novel values that were clamped and may be data errors. Clamping makes their predictions look
  /// normal.
  Occurrences clamped_outliers{};
  /// Missing values in a numeric or date column that had no missing values in training. Only
  /// counted during prediction.
  Occurrences novel_missing{};
  /// Empty texts, and the values of batches in which another column is entirely empty. Only counted
  /// during prediction.
  Occurrences empty{};
  /// Numbers that are much smaller than in training; see has_shrunk(). Only counted during
  /// prediction.
  Occurrences small{};
  /// Local times whose UTC offset differs from the column's fixed offset. Only counted if the
  /// column has no named time zone.
  Occurrences other_offset{};
  /// True if a file's dates have shown that order of day and month. Only set while fitting.
  bool has_day_first = false;
  bool has_month_first = false;

  /// Returns the values that are novel or clamped.
  [[nodiscard]] const Occurrences& out_of_reach() const {
    return clamped.count > 0 ? clamped : novel;
  }
  /// Returns the number of values in the prediction input that the model has learnt nothing about.
  [[nodiscard]] std::uint64_t count_unknown() const {
    // Invalid values are treated as missing, so if `novel_missing` is nonzero, it includes them.
    return out_of_reach().count + std::max(novel_missing.count, invalid.count);
  }
  /// Adds the values of a later part of the input.
  void merge(UnexpectedValues later);
};

/// A view of one column's statistics in a TableStats.
struct ColumnStats {
  const NumberStats& numbers;
  const ExtremeValues& extremes;
  const UnexpectedValues& unexpected;
  std::uint64_t unlisted;  ///< The number of hashed categories in training rows.
  std::uint64_t rows;      ///< The number of rows in the table.
};

/// The number of rows with each label.
using LabelOccurrences = std::map<std::string, Occurrences, KeyLess>;

/// Holds the statistics that a RowConverter has gathered from some or all records of a table.
struct TableStats {
  std::uint64_t rows = 0;  ///< The number of rows produced.
  /// The numeric statistics for each of Recipe::columns. May be empty.
  std::vector<NumberStats> numbers{};
  /// The number of hashed categories in each column, parallel to `numbers`.
  std::vector<std::uint64_t> unlisted{};
  /// The extremes of each column. Unlike `numbers`, they include the placeholders. May be empty.
  std::vector<ExtremeValues> extremes{};
  /// The unexpected values of each column, keyed by its index in Recipe::columns.
  std::map<std::size_t, UnexpectedValues> unexpected{};
  /// Records that stray quotes may have merged; see RecordBatch::joined_rows.
  Occurrences joined{};
  Occurrences unlabeled{};  ///< Records without a label.
  /// The label counts. While the classes are being fitted, all distinct labels are counted.
  /// Otherwise, only labels that are not in the recipe are counted.
  LabelOccurrences labels{};
  bool has_label_lists = false;  ///< True if some label is a list. Not sent to other nodes.
  NumberStats targets{};         ///< Statistics of the numeric labels.
  Occurrences extreme_target{};  ///< The target with the largest magnitude.

  /// Returns the statistics of Recipe::columns[index]. They are empty if there were no rows.
  [[nodiscard]] ColumnStats column(std::size_t index) const;
  /// Adds the statistics of a later part of the input. Rounding depends on the order, so merge in
  /// input order to get the same result with any number of threads.
  void merge(TableStats later);
};

/// Merges the label counts in `later` into `labels`. To bound memory use, new labels are dropped
/// once the number of labels exceeds the maximum number of classes.
void merge_labels(const LabelOccurrences& later, LabelOccurrences& labels);

/// Returns `column "NAME": 3 of 100 values PROBLEM, such as "VALUE" in line 7`.
[[nodiscard]] std::string describe_values(const std::string& name, const Occurrences& values,
                                          std::uint64_t rows, std::string_view problem);

/// Formats `names` as a comma-separated list, truncated after 20 names.
[[nodiscard]] std::string format_name_list(std::span<const std::string> names);

}  // namespace hogwild::sgd
