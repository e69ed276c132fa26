#include "sgd/data/training/standardization.hpp"

#include <algorithm>
#include <cmath>
#include <map>
#include <utility>

#include "sgd/data/training/column_scale.hpp"
#include "sgd/data/training/column_summary.hpp"

namespace hogwild::sgd {
namespace {

/// A feature of text is rescaled if its magnitude differs from the typical one by more than this
/// factor.
constexpr double kMaxScaleRatio = 8.0;
/// In sparse data, a column is centred only if more than this fraction of the rows has it. Centring
/// adds an entry to all other rows, and one frequent word among many does not slow training down.
constexpr double kMinCentredFraction = 0.999;
/// Row norms up to this value (about √2) count as unit norm.
constexpr double kMaxUnitNorm = 1.42;

/// The location and size of one column, over a sample of the rows.
struct FeatureMoments {
  double share = 0.0;      ///< the fraction of the rows that have the column
  double mean = 0.0;       ///< mean over all sampled rows if it will be centred, else 0
  double magnitude = 0.0;  ///< root mean square of the entries, after centring
};

/// Returns the power of two nearest to `value` on a log scale. It is capped at 2^100, so that
/// multiplying by the common factor cannot overflow a float.
double nearest_power_of_two(double value) {
  return std::exp2(std::min(100.0, std::nearbyint(std::log2(value))));
}

/// Decides which columns to centre, and returns their magnitudes after that. The result ends with
/// the last column that can be frequent.
std::vector<FeatureMoments> compute_moments(const ColumnSummary& summary,
                                            const StandardizationOptions& options) {
  const double row_length =
      static_cast<double>(summary.nonzeros) / static_cast<double>(summary.rows);
  const auto count = static_cast<std::size_t>(
      std::min(static_cast<double>(summary.entries.size()), row_length / kRareFraction + 1.0));
  double dense_length = 0.0;  // a row's entries in columns that more than half of the rows have
  for (const EntryStats& column : summary.entries) {
    if (column.share > 0.5F) dense_length += column.share;
  }
  const double needed = dense_length > row_length / 2.0 ? 0.5 : kMinCentredFraction;
  std::vector<FeatureMoments> columns;
  for (const EntryStats& column : std::span(summary.entries).first(count)) {
    const double mean = column.share * column.mean;
    const double variance = column.mean_square(mean);
    // A constant column has only rounding noise left after centring, so it keeps its magnitude.
    const bool is_constant = variance < 1e-12 * mean * mean;
    // Centre a frequent column if its mean exceeds its standard deviation.
    if (options.has_intercept && column.share > needed && mean * mean > variance) {
      columns.push_back({1.0, mean, is_constant ? std::abs(mean) : std::sqrt(variance)});
    } else {
      columns.push_back({column.share, 0.0, std::hypot(double{column.mean}, column.deviation)});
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

TypicalScale compute_typical_scale(const std::vector<FeatureMoments>& columns) {
  double entries = 0.0;
  double dense_entries = 0.0;
  double not_centred = 0.0;
  for (const FeatureMoments& column : columns) {
    if (column.magnitude == 0.0) continue;
    entries += column.share;
    if (column.mean == 0.0) not_centred += column.share;
    if (column.share > 0.5) dense_entries += column.share;
  }
  // In text, words that occur in every row are nearly constant. Their magnitude after centring says
  // nothing about the scale of the informative words, so use their uncentred magnitude.
  const bool is_text_like = not_centred > entries / 10.0;
  ValueSketch negated;  // Their upper median is the lower median of the magnitudes.
  for (const FeatureMoments& column : columns) {
    if (column.magnitude == 0.0) continue;
    const double size = is_text_like ? std::hypot(column.magnitude, column.mean) : column.magnitude;
    negated.push_back({-size, column.share});
  }
  if (negated.empty()) return {};
  const double magnitude = -find_weighted_median(negated);
  return {.magnitude = magnitude,
          .norm = magnitude * std::sqrt(std::max(1.0, entries)),
          .is_table = dense_entries > entries / 2.0};
}

/// Returns `rows` values that are distributed like `sketch`, in an order that `seed` picks.
/// REQUIRES: `sketch` is not empty.
std::vector<double> simulate_column(const ValueSketch& sketch, std::size_t rows,
                                    std::uint64_t seed) {
  const double weight_per_row = measure_moments(sketch).weight() / static_cast<double>(rows);
  std::vector<double> values(rows);
  std::size_t next = 0;
  double passed = sketch.front().weight;
  for (std::size_t row = 0; row < rows; ++row) {
    const double quantile = (static_cast<double>(row) + 0.5) * weight_per_row;
    while (passed < quantile && next + 1 < sketch.size()) passed += sketch[++next].weight;
    values[row] = sketch[next].value;
    // std::shuffle differs between libraries, but all members must get the same result.
    std::swap(values[row], values[mix64(seed * rows + row) % (row + 1)]);
  }
  return values;
}

/// Chooses the offset and the factor of each feature.
class StandardizationFitter {
 public:
  StandardizationFitter(const ColumnSummary& summary, const StandardizationOptions& options)
      : summary_(summary), options_(options) {}

  Standardization fit() && {
    for (std::uint32_t j = 0; j < columns_.size(); ++j) {
      if (!is_rare(j) && columns_[j].mean != 0.0) means_[j] = columns_[j].mean;
    }
    const std::size_t features = summary_.features.size();
    if (has_numeric_columns()) {
      scale_numeric_columns();
    } else {
      scale_unusual_features();
      scale_rare_huge_features();
    }
    if (factors_.empty() && means_.empty()) {
      return {.mean = {}, .factor = {}, .outliers = std::move(result_.outliers)};
    }
    result_.mean.assign(features, 0.0F);
    result_.factor.assign(features, 1.0F);
    for (const auto& [j, mean] : means_) result_.mean[j] = static_cast<float>(mean);
    for (const auto& [j, factor] : factors_) result_.factor[j] = static_cast<float>(factor);
    // The common factor is the power of two that brings the typical norm close to 1.
    if (const double norm = estimate_typical_norm(); norm > 0.0) {
      result_.common_factor = std::ldexp(0.5F, -std::ilogb(norm / kMaxUnitNorm));
    }
    for (float& factor : result_.factor) factor *= result_.common_factor;
    return std::move(result_);
  }

 private:
  [[nodiscard]] bool is_rare(std::uint32_t j) const {
    return j >= columns_.size() || columns_[j].share < kRareFraction;
  }
  [[nodiscard]] bool is_numeric(std::uint32_t j) const {
    return !options_.numeric_ids || summary_.features[j].id < *options_.numeric_ids;
  }

  [[nodiscard]] bool has_numeric_columns() const {
    if (options_.numeric_ids) return true;
    const bool has_unit_rows = std::ilogb(summary_.max_norm / kUnitRowNorm) == -1;
    double squares = 0.0;
    for (const EntryStats& column : summary_.entries) squares += column.mean_square();
    return typical_.is_table ||
           !look_like_text(summary_.features.size(), has_unit_rows ? squares : 0.0);
  }

  [[nodiscard]] ColumnScale measure_scale(std::uint32_t j) const {
    if (summary_.entry_stats(j).share > 0.0F) return measure_column_scale(summary_.describe(j));
    // A column that the sample lacks has few values, and its norm bounds them.
    const FeatureSize size = summary_.features[j];
    return {.unit = size.extreme != 0.0F
                        ? std::abs(size.extreme)
                        : size.root_mean_square * std::sqrt(static_cast<double>(summary_.rows))};
  }

  /// Returns the median norm of the standardized rows, or 0 if they are all zero.
  ///
  /// It simulates rows with independent numeric columns. Further columns, categories and words add
  /// nearly the same amount to every row, so their mean stands for them. The root mean square would
  /// be simpler, but it exceeds the median of skewed columns, and would often halve the steps.
  [[nodiscard]] double estimate_typical_norm() const {
    constexpr std::size_t kSimulatedRows = 1024;
    constexpr std::size_t kMaxSimulatedColumns = 32;
    std::vector<double> squared_norms(kSimulatedRows);
    double common_part = 0.0;
    std::size_t simulated = 0;
    for (std::uint32_t j = 0; j < summary_.entries.size(); ++j) {
      const double centre = result_.mean[j];
      const double factor = result_.factor[j];
      if (is_numeric(j) && simulated < kMaxSimulatedColumns) {
        const auto values = simulate_column(summary_.describe(j), kSimulatedRows, ++simulated);
        for (std::size_t row = 0; row < kSimulatedRows; ++row) {
          squared_norms[row] += std::pow(factor * (values[row] - centre), 2);
        }
      } else if (is_rare(j)) {
        common_part += factor * factor * summary_.entries[j].mean_square();
      } else {
        const ColumnScale scale = measure_scale(j);
        common_part +=
            std::pow(factor * std::hypot(scale.inlier_deviation, scale.centre - centre), 2);
      }
    }
    // Rows without entries do not count. Only a forged summary leads to NaN.
    std::erase_if(squared_norms, [&](double square) { return !(square + common_part > 0.0); });
    if (squared_norms.empty()) return 0.0;
    const auto median = squared_norms.begin() + std::ssize(squared_norms) / 2;
    std::ranges::nth_element(squared_norms, median);
    return std::sqrt(*median + common_part);
  }

  void scale_numeric_columns() {
    for (std::uint32_t j = 0; j < summary_.features.size(); ++j) {
      if (is_numeric(j)) scale_column(j, measure_scale(j));
    }
    const std::uint64_t sample = summary_.sampled_rows;
    // Changes that are all within the error of the measurement would only add noise.
    const double error =
        sample < summary_.rows ? 4 / std::sqrt(static_cast<double>(sample)) : 0.001;
    const auto is_negligible = [error](const auto& entry) {
      return std::abs(entry.second - 1) < error;
    };
    const auto is_centred = [&](const auto& entry) {
      return sample < summary_.rows && std::abs(entry.second) < 2 * error;
    };
    if (std::ranges::all_of(means_, is_centred) && std::ranges::all_of(factors_, is_negligible)) {
      means_.clear();
      factors_.clear();
    }
  }

  void scale_column(std::uint32_t j, const ColumnScale& scale) {
    factors_[j] = std::clamp(1.0 / find_unit(scale), 0x1p-100, 0x1p100);
    const bool has_outliers = options_.has_intercept && scale.deviation > scale.unit;
    // A recipe centres the same columns, so all formats give the same rows. Sparse rows would
    // grow, which is only worth it for the columns far from 0 that are already in `means_`.
    const bool is_dense =
        is_dense_enough(summary_.nonzeros, summary_.rows, summary_.features.size());
    const bool may_centre =
        has_outliers || (options_.has_intercept && (is_dense || means_.contains(j)));
    if (may_centre && !is_rare(j) && columns_[j].share > 0.5) means_[j] = scale.centre;
    const bool is_blurred = scale.unit > 0.0 && scale.unit < 0x1p-21 * std::abs(scale.centre);
    if (!has_outliers && scale.gap == 0.0 && !is_blurred) return;
    result_.outliers.push_back(
        {.index = j,
         .ratio = has_outliers ? static_cast<float>(scale.deviation / scale.unit) : 1.0F,
         .extreme = static_cast<float>(scale.extreme),
         .gap = static_cast<float>(scale.gap),
         .is_blurred = is_blurred});
  }

  /// Returns the value of a numeric column that becomes 1.
  [[nodiscard]] double find_unit(const ColumnScale& scale) const {
    const double offset = std::abs(scale.centre);
    if (scale.unit == 0.0) return offset == 0.0 ? 1.0 : offset;
    // Without an intercept, the offset stays in the values.
    return options_.has_intercept ? scale.unit
                                  : std::max(scale.unit, std::hypot(scale.deviation, offset));
  }

  void scale_unusual_features() {
    for (std::uint32_t j = 0; j < columns_.size(); ++j) {
      if (is_rare(j) || columns_[j].magnitude == 0.0) continue;
      const double ratio = typical_.magnitude / columns_[j].magnitude;
      if (ratio > kMaxScaleRatio || ratio < 1.0 / kMaxScaleRatio) {
        factors_[j] = nearest_power_of_two(ratio);
      }
    }
  }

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
  // The choices so far.
  TypicalScale typical_ = compute_typical_scale(columns_);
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
