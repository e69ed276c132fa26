#pragma once

// sgd/table/stats/ holds what the columns of a table report about their values. TableStats covers
// every converted row, and leads to corrections and warnings. ColumnSample covers only the sample,
// and gives a column its parameters. Both can be merged across chunks and shards.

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
#include "sgd/data/dataset/labels.hpp"

namespace hogwild::sgd {

class Codec;

/// Counts the values of some kind in a table, and remembers the first one for a message.
struct Occurrences {
  std::uint64_t count = 0;
  std::string value{};
  std::string file{};  ///< Empty if the values are on other nodes.
  TextPosition position{};
  /// False if the line is unknown, or counts from the middle of a file.
  bool has_true_line = false;
  bool is_file_named = false;  ///< True if messages name the file, as it is one of several.

  /// Adds the occurrences of a later part of the input.
  void merge(const Occurrences& later);
  /// Returns "line 7", or "line 7 of FILE" if the input has several files.
  [[nodiscard]] std::string format_place() const;
  /// Returns `such as "VALUE" in PLACE`.
  [[nodiscard]] std::string format_example() const;
  /// Returns an error at the first occurrence.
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
  /// Returns true if `number` lies outside. NaN does not.
  [[nodiscard]] bool excludes(double number) const { return number < min || number > max; }
  /// Returns the nearest number in this range. NaN stays NaN.
  [[nodiscard]] double clamp(double number) const { return std::clamp(number, min, max); }

  friend bool operator==(const NumberRange&, const NumberRange&) = default;
};
/// The range of no values, which changes no other range in NumberRange::merge().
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

  /// Returns the statistics of those `values` that are not NaN.
  [[nodiscard]] static NumberStats measure(std::span<const double> values);
  /// Adds the values of `other`. Source: Chan, Golub and LeVeque (1979).
  void merge(const NumberStats& other);
  /// Returns the largest absolute value, or −∞ if there are no values.
  [[nodiscard]] double largest_magnitude() const { return std::max(-range.min, range.max); }
  /// Returns the population standard deviation, or 0 if there are no values.
  [[nodiscard]] double deviation() const {
    return count == 0 ? 0.0 : std::sqrt(squares / static_cast<double>(count));
  }
};

/// Merges each of `later` into the element of `all` with the same index, which is added if needed.
void merge_each(std::span<const NumberStats> later, std::vector<NumberStats>& all);
/// Encodes or decodes `numbers`, depending on the direction of `codec`.
void code(Codec& codec, NumberStats& numbers);

/// The distinct ways in which a column spells a missing value, such as "NA" and "?".
struct MissingSpellings {
  static constexpr std::size_t kMaxCount = 16;
  static constexpr std::size_t kMaxBytes = 20;

  std::set<std::string, std::less<>> texts{};

  /// Adds `text`, unless it is empty or too long, or there are enough already.
  void add(std::string_view text);
  void merge(const MissingSpellings& other);
};

/// The values of one column that are not what its kind reads.
struct UnexpectedValues {
  static constexpr std::size_t kMaxExamples = 1000;

  /// Values that do not parse as the column's kind, and any values of a column that was empty.
  Occurrences invalid{};
  /// Values of another type. Times count as they are written; all others are also `invalid`.
  Occurrences other_type{};
  std::uint64_t misfits = 0;            ///< The values that are in either of the two counts.
  std::vector<std::string> examples{};  ///< While fitting, the first of the misfits.
  MissingSpellings missing{};           ///< Only while fitting.
  /// In prediction: numbers and dates far outside the training range, and new categories.
  Occurrences novel{};
  /// In prediction: values that a curve or the trend of a date has clearly stopped following. They
  /// include the novel values of such a column.
  Occurrences clamped{};
  /// The novel values that may be mistakes, but whose predictions look harmless after clamping.
  Occurrences clamped_outliers{};
  /// In prediction: missing numbers or dates in a column that had none in training.
  Occurrences novel_missing{};
  /// Local times whose offset is not the one that their column has in place of a named zone.
  Occurrences other_offset{};

  /// Returns the values that are novel or clamped.
  [[nodiscard]] const Occurrences& out_of_reach() const {
    return clamped.count > 0 ? clamped : novel;
  }
  /// Returns the number of predicted values about which the model has learnt nothing.
  [[nodiscard]] std::uint64_t count_unknown() const {
    // An invalid value counts as missing, so `novel_missing` includes it unless that count is 0.
    return out_of_reach().count + std::max(novel_missing.count, invalid.count);
  }
  /// Adds the values of a later part of the input.
  void merge(UnexpectedValues later);
};

/// A view of all that a TableStats knows about one column.
struct ColumnStats {
  const NumberStats& numbers;
  const UnexpectedValues& unexpected;
  std::uint64_t unlisted;  ///< The number of hashed categories in training rows.
  std::uint64_t rows;      ///< The rows of the table.
};

/// The number of rows with each label.
using LabelOccurrences = std::map<std::string, Occurrences, KeyLess>;

/// Holds the statistics that a RowConverter has gathered from some or all records of a table.
struct TableStats {
  std::uint64_t rows = 0;                                ///< The number of rows produced.
  std::vector<NumberStats> numbers{};                    ///< Parallel to Recipe::columns, or empty.
  std::vector<std::uint64_t> unlisted{};                 ///< Parallel to `numbers`.
  std::map<std::size_t, UnexpectedValues> unexpected{};  ///< By index in Recipe::columns.
  Occurrences joined{};                                  ///< See RecordBatch::joined_rows.
  Occurrences unlabeled{};                               ///< Records without a label.
  /// While fitting classes, the distinct labels; otherwise the labels that the recipe lacks.
  LabelOccurrences labels{};
  NumberStats targets{};         ///< The labels that are numbers.
  Occurrences extreme_target{};  ///< The target with the largest magnitude.

  /// Returns the statistics of Recipe::columns[index]. They are empty if there were no rows.
  [[nodiscard]] ColumnStats column(std::size_t index) const;
  /// Adds the statistics of a later part of the input. The order fixes the rounding, so merge in
  /// input order to get the same result with any number of threads.
  void merge(TableStats later);
};

/// Adds the `later` labels to `labels`. New labels are dropped once there are more than a model can
/// have classes, which bounds the memory.
void merge_labels(const LabelOccurrences& later, LabelOccurrences& labels);

/// Returns `column "NAME": 3 of 100 values PROBLEM, such as "VALUE" in line 7`.
[[nodiscard]] std::string describe_values(const std::string& name, const Occurrences& values,
                                          std::uint64_t rows, std::string_view problem);

/// Returns "a, b, c", abbreviated after 20 names.
[[nodiscard]] std::string format_name_list(std::span<const std::string> names);

}  // namespace hogwild::sgd
