#pragma once

// sgd/table/columns/ has one class for each kind of column. The class owns the column's parameters,
// its features, their names, its charts, its messages and its part of the model file.
//
//   ValueArray -> ColumnInput -> ColumnEncoder -> FeatureBlock -> sparse rows
//                 also takes     one per column   lanes of
//                 TableStats     and recipe       entries
//
// Other code sees only a Column, and asks it for properties, never for its kind. To add a kind,
// write its class, and list it in ColumnReading and ColumnKind. It needs kTraits and
// make_encoder(). All other members of Column are optional, and have the defaults stated here.
//
// Two terms recur. A *lane* is an array with one entry per row of a batch; see FeatureBlock. A
// *misfit* is a value that does not suit the kind of its column, such as a word among numbers.

#include <array>
#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

#include "sgd/table/columns/categorical_column.hpp"
#include "sgd/table/columns/date_column.hpp"
#include "sgd/table/columns/embedding_column.hpp"
#include "sgd/table/columns/exposure_column.hpp"
#include "sgd/table/columns/group_column.hpp"
#include "sgd/table/columns/ignored_column.hpp"
#include "sgd/table/columns/numeric_column.hpp"
#include "sgd/table/columns/text_column.hpp"
#include "sgd/table/columns/weight_column.hpp"

namespace hogwild::sgd {

/// One of the kinds of columns, with its parameters.
using ColumnReading =
    std::variant<NumericColumn, DateColumn, CategoricalColumn, TextColumn, EmbeddingColumn,
                 IgnoredColumn, WeightColumn, ExposureColumn, GroupColumn>;
/// Names an alternative of ColumnReading.
enum class ColumnKind : std::uint8_t {
  kNumeric,
  kDate,
  kCategorical,
  kText,
  kEmbedding,
  kIgnored,
  kWeight,
  kExposure,
  kGroup
};

/// The traits of each ColumnKind.
inline constexpr auto kColumnTraits = []<typename... Kinds>(std::variant<Kinds...>* /*tag*/) {
  return std::array{Kinds::kTraits...};
}(static_cast<ColumnReading*>(nullptr));
/// The names of the ColumnKind values in options, model files and messages.
inline constexpr auto kColumnKindNames = [] {
  std::array<std::string_view, kColumnTraits.size()> names;
  for (std::size_t i = 0; i < names.size(); ++i) names[i] = kColumnTraits[i].name;
  return names;
}();

/// Returns a column of `kind` whose parameters have their defaults.
[[nodiscard]] ColumnReading make_reading(ColumnKind kind);

/// Describes how the values of one column of a table are converted into features.
struct Column {
  std::string name{};
  ColumnReading reading = IgnoredColumn();

  [[nodiscard]] ColumnKind kind() const { return static_cast<ColumnKind>(reading.index()); }
  [[nodiscard]] const ColumnTraits& traits() const { return kColumnTraits[reading.index()]; }
  /// Returns the member `scale` of a column whose value is one standardized feature, or else null.
  [[nodiscard]] const NumberScale* scale() const;
  [[nodiscard]] NumberScale* scale();

  // ── Converting ──

  /// Returns the encoder, which refers to this column, or null if its values need not be read.
  [[nodiscard]] std::unique_ptr<ColumnEncoder> make_encoder(const EncoderSetup& setup) const;
  /// Returns the number that `text` stands for in a column with a scale(), or else nullopt.
  [[nodiscard]] std::optional<double> parse(std::string_view text, char decimal_separator) const;

  // ── Fitting ──

  /// Sets the parameters that come from `sample`, which has `documents` rows.
  void fit(const ColumnSample& sample, std::uint64_t documents);
  /// Returns true if `numbers` need another scale() than the present one.
  [[nodiscard]] bool is_scale_off(const NumberStats& numbers, bool has_intercept) const;
  /// Sets the scale() from `numbers`. Without an intercept, numbers are not centred.
  void fit_scale(const NumberStats& numbers, bool has_intercept);
  /// Returns true if `stats` suggest that the column has the wrong kind or format. That is so if
  /// more than a fifth of its values are misfits, and a kind can add its own reasons.
  [[nodiscard]] bool is_contradicted_by(const ColumnStats& stats) const;

  // ── Observed ranges, which further training widens without changing the set of features ──

  /// Records `stats`, which cover all training rows if `is_complete`.
  void record(const ColumnStats& stats, bool is_complete);
  /// Returns what record() has recorded, in the form in which nodes exchange it.
  [[nodiscard]] std::optional<ObservedRange> find_range() const;
  /// Widens the recorded range to include `seen`. A column without a range does not get one.
  void widen(const ObservedRange& seen);
  /// Records that --min-count has dropped some of the listed categories.
  void note_dropped_categories();
  [[nodiscard]] bool has_dropped_categories() const;
  /// Forgets what record() has recorded, so that no value is clamped or dropped.
  void forget_range();
  /// Forgets the parameters that come from the machine, and not from the data.
  void forget_local_state();
  /// Forgets the hashes of training values, which only --init needs and which may reveal data.
  void forget_values();
  /// Returns true if the column is ignored only for lack of evidence; see take_up_columns().
  [[nodiscard]] bool is_undecided() const;

  // ── Describing ──

  [[nodiscard]] FeatureCounts count_features() const;
  /// Returns how a feature with the role kDimension, counted from the column's first, is scaled.
  [[nodiscard]] FeatureScale find_dimension_scale(std::uint32_t dimension) const;
  /// Returns the role of the column's hashed features, or nullopt if it has none.
  [[nodiscard]] std::optional<FeatureRole> find_hashed_role() const;
  /// Sets the names and roles of the column's unhashed features, which start at `first`.
  void describe_features(const ColumnFeatures& first, std::span<FeatureDescription> features) const;
  /// Returns the name of each category or calendar value; see CrossValue::position.
  [[nodiscard]] std::vector<std::string> list_levels() const;
  /// Returns the lines that a weight table needs besides the weights, to reproduce the scores.
  [[nodiscard]] std::vector<ScoreLine> list_score_lines(const ColumnFeatures& first) const;
  /// Returns the charts whose sum is the column's contribution, one for each of its lanes of
  /// CrossValue and in their order. A column with a scale() is shown at the ascending `numbers`.
  [[nodiscard]] std::vector<ChartPlan> plan_charts(const ColumnFeatures& first,
                                                   std::span<const double> numbers) const;
  /// Returns the corners of the column's curve, if it has one.
  [[nodiscard]] std::vector<double> list_knots() const;
  /// Returns one line for the user for each sort of value in `stats` that did not parse.
  [[nodiscard]] std::vector<std::string> describe_invalid(const ColumnStats& stats) const;
  /// Returns a line on the novel values in `stats`. REQUIRES: there are some.
  [[nodiscard]] std::string describe_novel(const ColumnStats& stats) const;
  /// Returns the error for a `text` that parse() rejects. REQUIRES: the column has a scale().
  [[nodiscard]] std::string format_invalid(std::string_view text) const;
  /// Formats a result of parse() for a message, with about the precision of a float.
  [[nodiscard]] std::string format_number(double number) const;
  /// Formats a result of parse() for the name of a feature: with all digits, or to the second.
  [[nodiscard]] std::string format_exactly(double number) const;
  /// Returns a valid value for a sample request, or "" if a number or any text will do.
  [[nodiscard]] std::string format_example() const;
  /// Returns a word such as "higher" for a change of a column with a scale(), or else "".
  [[nodiscard]] std::string_view name_direction(bool is_rising) const;

  friend bool operator==(const Column&, const Column&) = default;
};

/// Writes or reads the fields of `column` in a model file, and validates them.
void archive_column(Archive& archive, Column& column);

}  // namespace hogwild::sgd
