// Chooses how to centre and scale the features, because SGD is slow on columns of unequal scales.
//
// Each numeric column of a table gets its own scale. In text, however, the relative sizes of the
// values carry information, so a feature is rescaled only if it is far from the typical magnitude.
// That reference is the median of the columns' magnitudes. Each column counts by its density, the
// fraction of the rows that have it, so the densities add up to the length of a mean row.
//
// For example, a mean row of text has 15 words with the value 0.25, and one count with the
// magnitude 64. The typical magnitude is 0.25, and a row of 16 such entries has the typical norm
// 0.25·√16 = 1. The count gets the factor 0.25/64 = 1/256, and the words get the factor 1. Finally,
// one common factor brings the median norm of the rescaled rows close to 1.

#include "sgd/rows/training/standardization.hpp"

#include <algorithm>
#include <cmath>
#include <map>
#include <optional>
#include <utility>

#include "sgd/rows/training/column_scale.hpp"
#include "sgd/rows/training/column_summary.hpp"
#include "sgd/rows/training/placeholder_rule.hpp"

namespace hogwild::sgd {
namespace {

// Thresholds in this file are heuristics unless a derivation is given. Rescaling and centring speed
// up training on unevenly scaled columns, but would distort text and fill in sparse rows.

/// A text feature is rescaled if its magnitude differs from the typical magnitude by more than this
/// factor.
constexpr double kMaxScaleRatio = 8.0;
/// In sparse data, a column is centred only if more than this fraction of the rows has it. Centring
/// adds an entry to all other rows, and one frequent word among many does not slow training down.
constexpr double kMinCentredFraction = 0.999;
/// Row norms up to this value (about √2) count as unit norm.
constexpr double kMaxUnitNorm = 1.42;

/// The location and size of one column, over a sample of the rows.
struct FeatureMoments {
  double density = 0.0;    ///< the fraction of the rows that have the column
  double mean = 0.0;       ///< mean over all sampled rows if it will be centred, else 0
  double magnitude = 0.0;  ///< root mean square of the entries, after centring
};

/// Returns the power of two nearest to `value` on a log scale. It is capped at 2^100, so that
/// multiplying by the common factor cannot overflow a float.
double nearest_power_of_two(double value) {
  return std::exp2(std::min(100.0, std::nearbyint(std::log2(value))));
}

/// Returns the fraction of rows in which a column must occur to be centred. It is 0.5 if, as in a
/// table, most of the `row_length` entries of an average row are in frequent columns.
double choose_min_centred_density(const ColumnSummary& summary, double row_length) {
  double dense_length = 0.0;  // a row's entries in columns that more than half of the rows have
  for (const EntryStats& column : summary.entries) {
    if (column.density > 0.5F) dense_length += column.density;
  }
  return dense_length > row_length / 2.0 ? 0.5 : kMinCentredFraction;
}

/// Decides which columns to centre, and returns the magnitude of each column after any centring. A
/// column's `density` is the fraction of rows in which it is nonzero, which centring raises to 1.
/// The columns come by descending frequency, and the result ends with the last that can be
/// frequent.
std::vector<FeatureMoments> compute_moments(const ColumnSummary& summary,
                                            const StandardizationOptions& options) {
  // The densities of all columns add up to the mean row length, which bounds the number of columns
  // whose density reaches kRareFraction.
  const double row_length =
      static_cast<double>(summary.nonzeros) / static_cast<double>(summary.rows);
  const auto count = static_cast<std::size_t>(
      std::min(static_cast<double>(summary.entries.size()), row_length / kRareFraction + 1.0));
  const double min_centred_density = choose_min_centred_density(summary, row_length);

  std::vector<FeatureMoments> columns;
  for (const EntryStats& column : std::span(summary.entries).first(count)) {
    const double mean = column.density * column.mean;  // over all rows, with 0 for a missing entry
    const double variance = column.mean_square(mean);

    // Centre a frequent column if its mean exceeds its standard deviation.
    if (options.has_intercept && column.density > min_centred_density && mean * mean > variance) {
      // A constant column has only rounding noise left after centring, so it keeps its magnitude.
      const bool is_constant = variance < 1e-12 * mean * mean;
      const double magnitude = is_constant ? std::abs(mean) : std::sqrt(variance);
      columns.push_back({.density = 1.0, .mean = mean, .magnitude = magnitude});
    } else {
      const double root_mean_square = std::hypot(double{column.mean}, column.deviation);
      columns.push_back({.density = column.density, .mean = 0.0, .magnitude = root_mean_square});
    }
  }
  return columns;
}

/// The scale of typical columns and rows.
struct TypicalScale {
  double magnitude = 1.0;  ///< median column magnitude, weighted by entries
  double norm = 1.0;       ///< norm of an average-length row of such entries
  bool is_table = false;   ///< most entries are in columns that over half of the rows have
};

/// Returns the magnitude of a typical entry, and the norm of a row of such entries.
TypicalScale compute_typical_scale(const std::vector<FeatureMoments>& columns) {
  // Count the entries of a mean row. The `mean` of a column is 0 unless it is centred.
  double entries = 0.0;
  double dense_entries = 0.0;
  double uncentred_entries = 0.0;
  for (const FeatureMoments& column : columns) {
    if (column.magnitude == 0.0) continue;
    entries += column.density;
    if (column.mean == 0.0) uncentred_entries += column.density;
    if (column.density > 0.5) dense_entries += column.density;
  }

  // In text, words that occur in every row are nearly constant. Their magnitude after centring says
  // nothing about the scale of the informative words, so use their uncentred magnitude.
  const bool is_text_like = uncentred_entries > entries / 10.0;

  // Take the lower median of the magnitudes, which is minus the upper median of their negatives.
  ValueSketch negated;
  for (const FeatureMoments& column : columns) {
    if (column.magnitude == 0.0) continue;
    const double size = is_text_like ? std::hypot(column.magnitude, column.mean) : column.magnitude;
    negated.push_back({-size, column.density});
  }
  if (negated.empty()) return {};
  const double magnitude = -find_weighted_median(negated);

  // A row of n entries of equal magnitude has the norm magnitude · √n.
  return {.magnitude = magnitude,
          .norm = magnitude * std::sqrt(std::max(1.0, entries)),
          .is_table = dense_entries > entries / 2.0};
}

/// Returns `rows` values that are distributed like `sketch`, in an order that `seed` picks.
/// REQUIRES: `sketch` is not empty.
std::vector<double> simulate_column(const ValueSketch& sketch, std::size_t rows,
                                    std::uint64_t seed) {
  const double share_per_row = measure_moments(sketch).weight() / static_cast<double>(rows);
  std::vector<double> values(rows);
  std::size_t current = 0;
  double cumulative_share = sketch.front().weight;  // of the elements up to sketch[current]
  for (std::size_t row = 0; row < rows; ++row) {
    // Sample the cumulative distribution at evenly spaced points.
    const double quantile = (static_cast<double>(row) + 0.5) * share_per_row;
    while (cumulative_share < quantile && current + 1 < sketch.size()) {
      ++current;
      cumulative_share += sketch[current].weight;
    }
    values[row] = sketch[current].value;

    // Take one step of a Fisher-Yates shuffle. std::shuffle would differ between standard
    // libraries, but all nodes must get the same result.
    std::swap(values[row], values[mix64(seed * rows + row) % (row + 1)]);
  }
  return values;
}

/// Chooses the offset and the factor of each feature.
class StandardizationFitter {
 public:
  StandardizationFitter(const ColumnSummary& summary, const StandardizationOptions& options)
      : summary_(summary), options_(options) {}

  /// Returns the transform of all features, which is empty if no feature needs a change.
  Standardization fit() && {
    for (std::uint32_t j = 0; j < columns_.size(); ++j) {
      if (!is_rare(j) && columns_[j].mean != 0.0) means_[j] = columns_[j].mean;
    }

    // Each numeric column gets its own scale. In text, only the exceptional features do.
    if (has_numeric_columns()) {
      scale_numeric_columns();
    } else {
      scale_unusual_features();
      scale_rare_huge_features();
    }

    if (factors_.empty() && means_.empty()) {
      return {.mean = {}, .factor = {}, .outliers = std::move(result_.outliers)};
    }
    expand_choices();
    apply_common_factor();
    return std::move(result_);
  }

 private:
  /// Gives every feature a mean and a factor in result_: the chosen ones, or else 0 and 1.
  void expand_choices() {
    const std::size_t features = summary_.features.size();
    result_.mean.assign(features, 0.0F);
    result_.factor.assign(features, 1.0F);
    for (const auto& [j, mean] : means_) result_.mean[j] = static_cast<float>(mean);
    for (const auto& [j, factor] : factors_) result_.factor[j] = static_cast<float>(factor);
  }

  /// Multiplies all factors by the power of two that brings the typical row norm close to 1.
  void apply_common_factor() {
    if (const double norm = estimate_typical_norm(); norm > 0.0) {
      // The factor 2^(−1 − ⌊log₂(norm / kMaxUnitNorm)⌋) gives a norm of 0.5 to 1 times
      // kMaxUnitNorm.
      result_.common_factor = std::ldexp(0.5F, -std::ilogb(norm / kMaxUnitNorm));
    }
    for (float& factor : result_.factor) factor *= result_.common_factor;
  }

  [[nodiscard]] bool is_rare(std::uint32_t j) const {
    return j >= columns_.size() || columns_[j].density < kRareFraction;
  }
  [[nodiscard]] bool is_numeric(std::uint32_t j) const {
    return !options_.numeric_ids || summary_.features[j].id < *options_.numeric_ids;
  }

  /// Returns true if features are to be scaled like the columns of a table, and false for text.
  [[nodiscard]] bool has_numeric_columns() const {
    if (options_.numeric_ids) return true;

    // The rows can only be normalized if the longest has a norm of 0.5 to 1 times kUnitRowNorm.
    const bool has_unit_rows = std::ilogb(summary_.max_norm / kUnitRowNorm) == -1;
    double mean_squared_norm = 0.0;
    for (const EntryStats& column : summary_.entries) mean_squared_norm += column.mean_square();
    return typical_.is_table ||
           !look_like_text(summary_.features.size(), has_unit_rows ? mean_squared_norm : 0.0);
  }

  /// Returns the centre and the unit of the feature with the index `j`.
  [[nodiscard]] ColumnScale measure_scale(std::uint32_t j) const {
    if (summary_.entry_stats(j).density > 0.0F) return measure_column_scale(summary_.describe(j));

    // A column that is not in the sample has only a few values, so use the largest as its unit. If
    // that value is unknown, the column's norm, root_mean_square · √rows, is an upper bound.
    const FeatureSize size = summary_.features[j];
    if (size.extreme != 0.0F) return {.unit = std::abs(size.extreme)};
    return {.unit = size.root_mean_square * std::sqrt(static_cast<double>(summary_.rows))};
  }

  /// Returns the mean square of feature `j` after standardization. Outliers of a frequent feature
  /// are left out, because they do not affect a typical row.
  [[nodiscard]] double estimate_standardized_square(std::uint32_t j) const {
    const double centre = result_.mean[j];
    const double factor = result_.factor[j];
    if (is_rare(j)) return factor * factor * summary_.entries[j].mean_square();

    // E[(factor · (x − centre))²] = factor² · (deviation² + (mean − centre)²)
    const ColumnScale scale = measure_scale(j);
    return std::pow(factor * std::hypot(scale.inlier_deviation, scale.centre - centre), 2);
  }

  /// Returns the median norm of the standardized rows, or 0 if they are all zero.
  ///
  /// Only the summary is available, so it simulates rows, with the first numeric columns drawn
  /// independently. All other features together add nearly the same amount to every row, and are
  /// replaced by their mean squares. Using mean squares throughout would be simpler, but
  /// overestimates the median for skewed columns, and would often halve the steps of SGD.
  [[nodiscard]] double estimate_typical_norm() const {
    constexpr std::size_t kSimulatedRows = 1024;
    constexpr std::size_t kMaxSimulatedColumns = 32;

    // The squared norm of a simulated row is squared_norms[row] + common_part.
    std::vector<double> squared_norms(kSimulatedRows);
    double common_part = 0.0;
    std::size_t simulated = 0;
    for (std::uint32_t j = 0; j < summary_.entries.size(); ++j) {
      if (is_numeric(j) && simulated < kMaxSimulatedColumns) {
        ++simulated;
        const auto values =
            simulate_column(summary_.describe(j), kSimulatedRows, /*seed=*/simulated);
        const double centre = result_.mean[j];
        const double factor = result_.factor[j];
        for (std::size_t row = 0; row < kSimulatedRows; ++row) {
          squared_norms[row] += std::pow(factor * (values[row] - centre), 2);
        }
      } else {
        common_part += estimate_standardized_square(j);
      }
    }

    // Ignore empty rows. The negated test also removes NaN, which only a forged summary can cause.
    std::erase_if(squared_norms, [&](double square) { return !(square + common_part > 0.0); });
    if (squared_norms.empty()) return 0.0;

    const auto median = squared_norms.begin() + std::ssize(squared_norms) / 2;
    std::ranges::nth_element(squared_norms, median);
    return std::sqrt(*median + common_part);
  }

  /// Chooses the mean and the factor of each numeric column, unless all are standardized already.
  void scale_numeric_columns() {
    for (std::uint32_t j = 0; j < summary_.features.size(); ++j) {
      if (is_numeric(j)) scale_column(j, measure_scale(j));
    }

    if (are_changes_within_sampling_error()) {
      means_.clear();
      factors_.clear();
    }
  }

  /// Returns true if all chosen factors are so close to 1, and all means so close to 0, that
  /// applying them would only add the noise of their measurement.
  [[nodiscard]] bool are_changes_within_sampling_error() const {
    // In a sample of n rows, the mean of a standardized column has the standard error 1/√n, and the
    // tolerance is a generous multiple of that. If all rows were measured, only factors get a small
    // tolerance, and every chosen mean counts as a change.
    const bool is_sampled = summary_.sampled_rows < summary_.rows;
    const double tolerance =
        is_sampled ? 4 / std::sqrt(static_cast<double>(summary_.sampled_rows)) : 0.001;

    const auto is_near_zero = [&](const auto& index_and_mean) {
      return is_sampled && std::abs(index_and_mean.second) < 2 * tolerance;
    };
    const auto is_near_one = [&](const auto& index_and_factor) {
      return std::abs(index_and_factor.second - 1) < tolerance;
    };
    return std::ranges::all_of(means_, is_near_zero) && std::ranges::all_of(factors_, is_near_one);
  }

  /// Chooses the factor and the mean of the numeric column `j`, which has the measured `scale`.
  void scale_column(std::uint32_t j, const ColumnScale& scale) {
    // The limits keep the factor well within the range of a float.
    factors_[j] = std::clamp(1.0 / find_unit(scale), 0x1p-100, 0x1p100);

    // Dense rows are centred as a table's recipe would centre them, so that all formats give the
    // same rows. Sparse rows grow by centring. That is only worth it for a column with outliers, or
    // for a column far from 0, which fit() has already put into `means_`.
    const bool has_outliers = options_.has_intercept && scale.deviation > scale.unit;
    const bool is_dense =
        is_dense_enough(summary_.nonzeros, summary_.rows, summary_.features.size());
    const bool is_worth_centring = is_dense || has_outliers || means_.contains(j);
    const bool is_in_most_rows = !is_rare(j) && columns_[j].density > 0.5;
    if (options_.has_intercept && is_worth_centring && is_in_most_rows) means_[j] = scale.centre;

    record_if_suspicious(j, scale, has_outliers);
  }

  /// Adds column `j` to result_.outliers if it has outliers, a placeholder or too little precision.
  void record_if_suspicious(std::uint32_t j, const ColumnScale& scale, bool has_outliers) {
    // Floats near x are up to 2⁻²³·|x| apart, so a spread of 2⁻²¹·|x| covers only a few of them.
    const bool is_blurred = scale.unit > 0.0 && scale.unit < 0x1p-21 * std::abs(scale.centre);
    const std::optional<Placeholder> placeholder = find_farthest_placeholder(j);
    if (!has_outliers && !placeholder && !is_blurred) return;

    result_.outliers.push_back(
        {.index = j,
         .ratio = has_outliers ? static_cast<float>(scale.deviation / scale.unit) : 1.0F,
         .extreme = static_cast<float>(placeholder ? placeholder->value : scale.extreme),
         .gap = static_cast<float>(placeholder ? std::min(placeholder->gap, 0x1p100) : 0.0),
         .is_blurred = is_blurred});
  }

  /// Returns the placeholder of column `j` with the widest gap, if it has one. A table has already
  /// been searched, before its values were standardized.
  [[nodiscard]] std::optional<Placeholder> find_farthest_placeholder(std::uint32_t j) const {
    const bool has_sketch = summary_.entry_stats(j).density >= kMinVaryingShare;
    if (options_.numeric_ids || !has_sketch) return std::nullopt;

    const std::vector<Placeholder> found =
        find_placeholders(ExtremeValues::from_sketch(summary_.describe(j), summary_.sampled_rows));
    if (found.empty()) return std::nullopt;
    return std::ranges::max(found, {}, &Placeholder::gap);
  }

  /// Returns the positive number by which a numeric column is divided.
  [[nodiscard]] double find_unit(const ColumnScale& scale) const {
    const double offset = std::abs(scale.centre);
    const bool is_constant = scale.unit == 0.0;
    if (is_constant) return offset == 0.0 ? 1.0 : offset;
    if (options_.has_intercept) return scale.unit;

    // Without an intercept, the column cannot be centred, so divide by at least its root mean
    // square.
    return std::max(scale.unit, std::hypot(scale.deviation, offset));
  }

  /// Rescales the frequent features of text whose magnitude is far from the typical magnitude.
  void scale_unusual_features() {
    for (std::uint32_t j = 0; j < columns_.size(); ++j) {
      if (is_rare(j) || columns_[j].magnitude == 0.0) continue;
      const double ratio = typical_.magnitude / columns_[j].magnitude;
      if (ratio > kMaxScaleRatio || ratio < 1.0 / kMaxScaleRatio) {
        factors_[j] = nearest_power_of_two(ratio);
      }
    }
  }

  /// Shrinks the rare features of text whose largest value far exceeds the norm of a typical row.
  void scale_rare_huge_features() {
    for (std::uint32_t j = 0; j < summary_.features.size(); ++j) {
      const double value = std::abs(summary_.features[j].extreme);
      if (value > kMaxScaleRatio * typical_.norm && is_rare(j)) {
        factors_.try_emplace(j, nearest_power_of_two(typical_.norm / value));
      }
    }
  }

  // Fixed after construction.
  const ColumnSummary& summary_;
  const StandardizationOptions& options_;
  std::vector<FeatureMoments> columns_ = compute_moments(summary_, options_);
  TypicalScale typical_ = compute_typical_scale(columns_);

  // The choices so far, by feature index.
  std::map<std::uint32_t, double> factors_;  ///< The other features have the factor 1.
  std::map<std::uint32_t, double> means_;    ///< Only means other than 0.
  Standardization result_;
};

}  // namespace

Standardization fit_standardization(const ColumnSummary& columns,
                                    const StandardizationOptions& options) {
  return StandardizationFitter(columns, options).fit();
}

}  // namespace hogwild::sgd
