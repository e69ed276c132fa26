#pragma once

// sgd/input/table/columns/ has one class for each kind of column. That class defines the column's
// parameters, features, feature names, charts and messages, and its section of the model file.
//
//   ValueArray -> ColumnInput -> ColumnEncoder -> FeatureBlock -> sparse rows
//                 also collects  one per column   lanes of
//                 TableStats     and recipe       entries
//
// Other code uses only Column, and queries its properties instead of switching on its kind. To add
// a kind, write its class, and list it in ColumnReading and ColumnKind. The class must define
// kTraits and make_encoder(). All other methods of Column are optional, and their defaults are
// documented here.
//
// Two terms are used throughout. A *lane* is an array with one entry per row of a batch; see
// FeatureBlock. A *misfit* is a value that does not match its column's kind, such as a word in a
// numeric column.

#include <array>
#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

#include "sgd/input/table/columns/categorical_column.hpp"
#include "sgd/input/table/columns/date_column.hpp"
#include "sgd/input/table/columns/embedding_column.hpp"
#include "sgd/input/table/columns/exposure_column.hpp"
#include "sgd/input/table/columns/group_column.hpp"
#include "sgd/input/table/columns/ignored_column.hpp"
#include "sgd/input/table/columns/numeric_column.hpp"
#include "sgd/input/table/columns/text_column.hpp"
#include "sgd/input/table/columns/weight_column.hpp"

namespace hogwild::sgd {

/// The kind of a column, together with the parameters for that kind.
using ColumnReading =
    std::variant<NumericColumn, DateColumn, CategoricalColumn, TextColumn, EmbeddingColumn,
                 IgnoredColumn, WeightColumn, ExposureColumn, GroupColumn>;
/// Identifies an alternative of the ColumnReading variant.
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

/// Returns a column of the given `kind` with default parameters.
[[nodiscard]] ColumnReading make_reading(ColumnKind kind);

/// Describes how the values of one column of a table are converted into features.
struct Column {
  std::string name{};
  ColumnReading reading = IgnoredColumn();
  /// True if some of the training values were empty, but fewer than half. Like the ranges, it only
  /// serves warnings, and hash_recipe() ignores it.
  bool is_rarely_empty = false;

  [[nodiscard]] ColumnKind kind() const { return static_cast<ColumnKind>(reading.index()); }
  [[nodiscard]] const ColumnTraits& traits() const { return kColumnTraits[reading.index()]; }
  /// Returns the column's NumberScale, or null if its value is not a single standardized feature.
  [[nodiscard]] const NumberScale* scale() const;
  [[nodiscard]] NumberScale* scale();

  // ── Converting ──

  /// Returns an encoder that refers to this column, or null if the column does not need to be read.
  [[nodiscard]] std::unique_ptr<ColumnEncoder> make_encoder(const EncoderSetup& setup) const;
  /// Returns the numeric value of `text`, or nullopt if it is invalid or the column has no scale().
  [[nodiscard]] std::optional<double> parse(std::string_view text, char decimal_separator) const;

  /// Returns true if the column's indicator of a missing or empty value is lowered by 1: it is 0
  /// for such a value, and −1 otherwise. Rows then have no features for the columns that they lack.
  /// The weights keep their meaning, because the intercept makes up for the difference.
  [[nodiscard]] bool is_sparse() const;
  /// Returns true if an empty value gives no feature and no error, so that it need not be encoded.
  [[nodiscard]] bool ignores_empty_values() const;

  // ── Fitting ──

  /// Fits the column's parameters to `sample`. `documents` is the number of rows in the sample.
  void fit(const ColumnSample& sample, std::uint64_t documents);
  /// Returns the number of empty values in the `sample` that has these `stats`. Returns 0 unless
  /// the column has numbers, dates or categories.
  [[nodiscard]] double count_empty(const ColumnSample& sample, const ColumnStats& stats) const;
  /// Returns true if the column can be made sparse, and is empty in most rows of the `sample` that
  /// has these `stats`.
  [[nodiscard]] bool is_mostly_empty(const ColumnSample& sample, const ColumnStats& stats) const;
  /// Sets is_sparse(). REQUIRES: `is_sparse` is false, or is_mostly_empty() has returned true.
  void set_sparse(bool is_sparse);
  /// Returns true if the current scale() is unsuitable for `numbers` and must be refitted.
  [[nodiscard]] bool is_scale_off(const NumberStats& numbers, bool has_intercept) const;
  /// Fits scale() to `numbers`. If `has_intercept` is false, the numbers are not centred.
  void fit_scale(const NumberStats& numbers, bool has_intercept);
  /// Returns true if `stats` suggests that the column has the wrong kind or format. This is the
  /// case if more than a fifth of the values are misfits. Each kind can add its own conditions.
  [[nodiscard]] bool is_contradicted_by(const ColumnStats& stats) const;

  // ── Observed ranges, which continued training widens without changing the feature set ──

  /// Records the observed `stats`. `is_complete` is true if they were computed from all training
  /// rows.
  void record(const ColumnStats& stats, bool is_complete);
  /// Returns the range stored by record(), in the form that nodes exchange.
  [[nodiscard]] std::optional<ObservedRange> find_range() const;
  /// Widens the recorded range to include `seen`. Does nothing if the column has no range.
  void widen(const ObservedRange& seen);
  /// Records that --min-count has dropped some of the listed categories.
  void note_dropped_categories();
  [[nodiscard]] bool has_dropped_categories() const;
  /// Clears the range stored by record(), so that no value is clamped or dropped.
  void forget_range();
  /// Clears the parameters that depend on the local machine rather than on the data.
  void forget_local_state();
  /// Clears the hashes of the training values. They are needed only for --init, and could leak
  /// training data.
  void forget_values();
  /// Returns true if the column is ignored only because there was too little data to infer its
  /// kind; see take_up_columns().
  [[nodiscard]] bool is_undecided() const;

  // ── Describing ──

  [[nodiscard]] FeatureCounts count_features() const;
  /// Returns the scaling of a kDimension feature. `dimension` is the offset from the column's first
  /// feature.
  [[nodiscard]] FeatureScale find_dimension_scale(std::uint32_t dimension) const;
  /// Returns the role of the column's hashed features, or nullopt if it has none.
  [[nodiscard]] std::optional<FeatureRole> find_hashed_role() const;
  /// Sets the names and roles of the column's unhashed features, which start at `first`.
  void describe_features(const ColumnFeatures& first, std::span<FeatureDescription> features) const;
  /// Returns the name of each category or calendar value; see CrossValue::position.
  [[nodiscard]] std::vector<std::string> list_levels() const;
  /// Returns the additional weight table lines that are needed to reproduce the scores from that
  /// table.
  [[nodiscard]] std::vector<ScoreLine> list_score_lines(const ColumnFeatures& first) const;
  /// Returns one chart per CrossValue lane, in lane order. The charts add up to the column's
  /// contribution to the score. A column with a scale() is evaluated at the sorted `numbers`.
  [[nodiscard]] std::vector<ChartPlan> plan_charts(const ColumnFeatures& first,
                                                   std::span<const double> numbers) const;
  /// Returns the knots of the column's curve, if it has one.
  [[nodiscard]] std::vector<double> list_knots() const;
  /// Returns one warning for each type of unparsable value in `stats`.
  [[nodiscard]] std::vector<std::string> describe_invalid(const ColumnStats& stats) const;
  /// Returns a warning about the novel values in `stats`.
  /// REQUIRES: `stats` contains at least one novel value.
  [[nodiscard]] std::string describe_novel(const ColumnStats& stats) const;
  /// Returns the error message for a `text` that parse() has rejected.
  /// REQUIRES: the column has a scale().
  [[nodiscard]] std::string format_invalid(std::string_view text) const;
  /// Formats a result of parse() for a message, with about the precision of a float.
  [[nodiscard]] std::string format_number(double number) const;
  /// Formats a result of parse() for use in a feature name. Numbers are printed with full
  /// precision, and times to the second.
  [[nodiscard]] std::string format_exactly(double number) const;
  /// Returns a valid value to use in an example request, or "" if the column accepts any number or
  /// any text.
  [[nodiscard]] std::string format_example() const;
  /// Returns a word for the direction of a change, such as "higher", or "" if the column has no
  /// scale().
  [[nodiscard]] std::string_view name_direction(bool is_rising) const;

  friend bool operator==(const Column&, const Column&) = default;
};

/// Writes or reads the fields of `column` in a model file, and validates them.
void archive_column(Archive& archive, Column& column);

}  // namespace hogwild::sgd
