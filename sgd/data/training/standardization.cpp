#include "sgd/data/training/standardization.hpp"

#include <algorithm>
#include <atomic>
#include <cmath>
#include <functional>
#include <map>
#include <numeric>
#include <ranges>
#include <utility>

#include "sgd/base/parallel.hpp"
#include "sgd/data/training/column_statistics.hpp"

namespace hogwild::sgd {
namespace {

/// A feature of text is rescaled if its magnitude differs from the typical one by more than this
/// factor.
constexpr double kMaxScaleRatio = 8.0;
/// A column that occurs in a smaller fraction of the rows is rare. It is rescaled only if a value
/// far exceeds the typical row norm, because the values of rare words vary naturally.
constexpr double kRareFraction = 0.01;
/// In sparse data, a column is centred only if more than this fraction of the rows has it. Centring
/// adds an entry to all other rows, and one frequent word among many does not slow training down.
constexpr double kMinCentredFraction = 0.999;
/// Row norms up to this value (about √2) count as unit norm.
constexpr double kMaxUnitNorm = 1.42;
/// With a sample of this many rows, a mean's standard error is about σ/90.
constexpr std::uint64_t kSampleRows = 8192;
/// Long rows get a smaller sample, but with this many rows the error is still only σ/32.
constexpr std::uint64_t kMinSampleRows = 1024;
constexpr std::size_t kRowsPerTask = 2048;
/// Sets of up to this many rows are cheap enough to scan in full for huge values.
constexpr std::uint64_t kMaxFullScanRows = 1'000'000;

/// The location and size of one column, over a sample of the rows.
struct FeatureMoments {
  double rows = 0.0;       ///< the number of rows that have the column
  double mean = 0.0;       ///< mean over all sampled rows if it will be centred, else 0
  double magnitude = 0.0;  ///< root mean square of the entries, after centring
};

/// Returns the power of two nearest to `value` on a log scale. It is capped at 2^100, so that
/// multiplying by the common factor cannot overflow a float.
double nearest_power_of_two(double value) {
  return std::exp2(std::min(100.0, std::nearbyint(std::log2(value))));
}

/// Returns the number of rows that hold about `values` values, within the given limits.
std::uint64_t count_sample_rows(std::uint64_t rows, std::uint64_t nonzeros, std::uint64_t values,
                                std::uint64_t max_rows) {
  return std::min(rows, std::clamp(values / (nonzeros / std::max<std::uint64_t>(rows, 1) + 1),
                                   kMinSampleRows, max_rows));
}

std::uint64_t sample_size(const TrainingRows& rows) {
  constexpr std::uint64_t kMaxSampleValues = 2'000'000;
  return count_sample_rows(rows.row_count(), rows.nonzero_count(), kMaxSampleValues, kSampleRows);
}

bool has_weight(const TrainingRows& rows, std::uint64_t row) {
  return rows.weights().empty() || rows.weights()[row] > 0.0F;
}

/// Calls visit(feature, value) for each nonzero of the first `sample` rows, unless its row has the
/// weight 0.
template <class Visit>
void for_each_value(const TrainingRows& rows, std::uint64_t sample, const Visit& visit) {
  for (std::uint64_t row = 0; row < sample; ++row) {
    if (!has_weight(rows, row)) continue;
    rows.for_each_nonzero(row, [&](std::uint32_t j, float x) { visit(j, static_cast<double>(x)); });
  }
}

/// Returns the number of leading columns, up to the last that can be frequent. Feature indices are
/// ordered by frequency, so all later features are rare.
std::uint32_t count_frequent_columns(std::uint64_t rows, std::uint64_t nonzeros,
                                     std::size_t features) {
  const double per_row = static_cast<double>(nonzeros) / static_cast<double>(rows);
  return static_cast<std::uint32_t>(
      std::min(static_cast<double>(features), per_row / kRareFraction + 1.0));
}

/// Returns the sums of the first `count` columns over a sample of `rows`.
SampleSums sum_sample(const TrainingRows& rows, std::uint32_t count) {
  const auto weighted_rows =
      std::ranges::count_if(std::views::iota(std::uint64_t{0}, sample_size(rows)),
                            [&](std::uint64_t row) { return has_weight(rows, row); });
  SampleSums sums{.rows = std::max(1.0, static_cast<double>(weighted_rows))};
  sums.columns.resize(count + 1);  // the last element pools all other features
  for_each_value(rows, sample_size(rows), [&](std::uint32_t feature, double value) {
    ColumnSums& column = sums.columns[std::min(feature, count)];
    column.rows += 1.0;
    column.sum += value;
    column.squares += value * value;
  });
  for (const ColumnSums& column : sums.columns) sums.entries += column.rows;
  sums.columns.pop_back();
  return sums;
}

/// Decides which columns to centre, and returns their magnitudes after that.
std::vector<FeatureMoments> compute_moments(const SampleSums& sums,
                                            const StandardizationOptions& options) {
  const double all = sums.rows;
  double dense_entries = 0.0;  // entries of columns that more than half of the rows have
  for (const ColumnSums& column : sums.columns) {
    if (column.rows > all / 2.0) dense_entries += column.rows;
  }
  const double needed = dense_entries > sums.entries / 2.0 ? all / 2.0 : all * kMinCentredFraction;
  std::vector<FeatureMoments> columns;
  for (const ColumnSums& column : sums.columns) {
    FeatureMoments& moments = columns.emplace_back();
    if (column.rows == 0.0) continue;
    const double mean = column.sum / all;
    const double variance = std::max(0.0, column.squares / all - mean * mean);
    // A constant column has only rounding noise left after centring, so it keeps its magnitude.
    const bool is_constant = variance < 1e-12 * mean * mean;
    // Centre a frequent column if its mean exceeds its standard deviation.
    if (options.has_intercept && column.rows > needed && mean * mean > variance &&
        !(is_constant && options.is_warm_start)) {
      moments = {.rows = all,
                 .mean = static_cast<double>(static_cast<float>(mean)),
                 .magnitude = is_constant ? std::abs(mean) : std::sqrt(variance)};
    } else {
      moments = {.rows = column.rows, .magnitude = std::sqrt(column.squares / column.rows)};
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

TypicalScale compute_typical_scale(const std::vector<FeatureMoments>& columns, double sample) {
  double entries = 0.0;
  double dense_entries = 0.0;
  double not_centred = 0.0;
  for (const FeatureMoments& column : columns) {
    if (column.magnitude == 0.0) continue;
    entries += column.rows;
    if (column.mean == 0.0) not_centred += column.rows;
    if (column.rows > sample / 2.0) dense_entries += column.rows;
  }
  // In text, words that occur in every row are nearly constant. Their magnitude after centring says
  // nothing about the scale of the informative words, so use their uncentred magnitude.
  const bool is_text_like = not_centred > entries / 10.0;
  std::vector<std::pair<double, double>> sizes;
  for (const FeatureMoments& column : columns) {
    if (column.magnitude == 0.0) continue;
    sizes.emplace_back(is_text_like ? std::hypot(column.magnitude, column.mean) : column.magnitude,
                       column.rows);
  }
  std::sort(sizes.begin(), sizes.end());
  double passed = 0.0;
  for (const auto& [magnitude, rows] : sizes) {
    passed += rows;
    if (passed >= entries / 2.0) {
      return {.magnitude = magnitude,
              .norm = magnitude * std::sqrt(std::max(1.0, entries / sample)),
              .is_table = dense_entries > entries / 2.0};
    }
  }
  return {};
}

std::vector<std::size_t> make_index_range(std::size_t first, std::size_t count) {
  std::vector<std::size_t> indices(count);
  std::iota(indices.begin(), indices.end(), first);
  return indices;
}

/// Returns a standardized copy of the sampled rows.
TrainingRows standardize_sample(const TrainingRows& rows, const Standardization& standardization) {
  return copy_standardized(rows, make_index_range(0, sample_size(rows)), standardization, 1);
}

/// Measures the rows of a TrainingSet, which must outlive this object. Large sets are sampled.
class RowStatistics final : public ColumnStatistics {
 public:
  explicit RowStatistics(const TrainingSet& set) : set_(set), rows_(set.rows) {}

  [[nodiscard]] DataShape shape() const override {
    return {.rows = rows_.row_count(),
            .nonzeros = rows_.nonzero_count(),
            .feature_ids = set_.feature_index.features(),
            .one = static_cast<double>(set_.scale.factor),
            .has_unit_rows = std::ilogb(set_.scale.max_norm / kUnitRowNorm) == -1};
  }

  [[nodiscard]] SampleSums sum_columns(std::uint32_t count) const override {
    return sum_sample(rows_, count);
  }

  [[nodiscard]] std::vector<ColumnScale> measure_scales(std::span<const std::uint32_t> columns,
                                                        std::uint64_t max_rows) const override {
    std::vector<ColumnScale> scales = measure_column_scales(rows_, max_rows, columns);
    if (max_rows == rows_.row_count()) return scales;
    // A column that the sample lacks has few values. Its norm bounds them, and takes no pass.
    for (std::size_t i = 0; i < columns.size(); ++i) {
      if (scales[i].unit != 0.0 || scales[i].centre != 0.0) continue;
      scales[i].unit =
          std::sqrt(set_.mean_square[columns[i]] * static_cast<double>(rows_.row_count()));
    }
    return scales;
  }

  // A rare feature with huge values may be missing from the sample, but it shows in the maximum
  // norm.
  [[nodiscard]] std::map<std::uint32_t, double> find_huge_values(
      double limit, const ColumnFilter& is_rare) const override {
    if (std::ranges::none_of(std::views::iota(0U, rows_.feature_count()), is_rare)) return {};
    // Scan a very large set only if the feature also stands out by its mean square.
    const double norm = limit / kMaxScaleRatio;
    const auto stands_out = [&](std::uint32_t j) {
      return set_.mean_square[j] > kRareFraction * norm * norm && is_rare(j);
    };
    const bool reads_all =
        set_.scale.max_norm * static_cast<double>(set_.scale.factor) > limit &&
        (rows_.row_count() <= kMaxFullScanRows ||
         std::ranges::any_of(std::views::iota(0U, rows_.feature_count()), stands_out));
    std::map<std::uint32_t, double> largest;
    for_each_value(rows_, reads_all ? rows_.row_count() : sample_size(rows_),
                   [&](std::uint32_t j, double value) {
                     if (std::abs(value) <= limit || !is_rare(j)) return;
                     largest[j] = std::max(largest[j], std::abs(value));
                   });
    return largest;
  }

  // Returns the median norm.
  [[nodiscard]] double measure_typical_norm(const Standardization& standardization) const override {
    const TrainingRows sample = standardize_sample(rows_, standardization);
    std::vector<double> norms;
    for (std::uint64_t row = 0; row < sample.row_count(); ++row) {
      if (!has_weight(sample, row)) continue;
      if (const double norm = l2_norm(sample.values(row)); norm > 0.0) norms.push_back(norm);
    }
    if (norms.empty()) return 0.0;
    const auto median = norms.begin() + std::ssize(norms) / 2;
    std::ranges::nth_element(norms, median);
    return *median;
  }

 private:
  const TrainingSet& set_;
  const TrainingRows& rows_;
};

/// Chooses the offset and the factor of each feature.
class StandardizationFitter {
 public:
  StandardizationFitter(const ColumnStatistics& statistics, const StandardizationOptions& options)
      : statistics_(statistics), options_(options) {}

  Standardization fit() && {
    for (std::uint32_t j = 0; j < columns_.size(); ++j) {
      if (!is_rare(j) && columns_[j].mean != 0.0) means_[j] = columns_[j].mean;
    }
    const std::size_t features = shape_.feature_ids.size();
    if (has_numeric_columns()) {
      scale_numeric_columns();
    } else {
      scale_unusual_features();
      scale_rare_huge_features();
    }
    if (factors_.empty() && means_.empty())
      return {.mean = {}, .factor = {}, .outliers = std::move(result_.outliers)};
    result_.mean.assign(features, 0.0F);
    result_.factor.assign(features, 1.0F);
    for (const auto& [j, mean] : means_) result_.mean[j] = static_cast<float>(mean);
    for (const auto& [j, factor] : factors_) result_.factor[j] = static_cast<float>(factor);
    // The common factor is the power of two that brings the typical norm close to 1.
    if (const double norm = statistics_.measure_typical_norm(result_); norm > 0.0)
      result_.common_factor = std::ldexp(0.5F, -std::ilogb(norm / kMaxUnitNorm));
    for (float& factor : result_.factor) factor *= result_.common_factor;
    return std::move(result_);
  }

 private:
  [[nodiscard]] bool is_rare(std::uint32_t j) const {
    return j >= columns_.size() || columns_[j].rows < kRareFraction * sums_.rows;
  }
  [[nodiscard]] bool is_numeric(std::uint32_t j) const {
    return !options_.numeric_ids || shape_.feature_ids[j] < *options_.numeric_ids;
  }

  [[nodiscard]] bool has_numeric_columns() const {
    if (options_.numeric_ids) return true;
    // So few new rows say little about the scales with which the model was trained.
    if (options_.is_warm_start && shape_.rows < shape_.feature_ids.size()) return false;
    if (typical_.is_table) return true;
    const auto features = static_cast<std::uint32_t>(shape_.feature_ids.size());
    double squares = 0.0;
    if (shape_.has_unit_rows && features <= kMaxSparseTableColumns) {
      for (const ColumnSums& column : statistics_.sum_columns(features).columns)
        squares += column.squares;
    }
    return !look_like_text(features, squares / sums_.rows / (one_ * one_));
  }

  [[nodiscard]] std::uint64_t count_measured_rows() const {
    constexpr std::uint64_t kMaxMeasuredValues = 4'000'000;
    const std::size_t features = shape_.feature_ids.size();
    const bool is_dense = is_dense_enough(shape_.nonzeros, shape_.rows, features);
    const std::uint64_t values = is_dense ? shape_.rows * features : shape_.nonzeros;
    // Training on that many dense values takes less time than measuring them.
    const std::uint64_t budget =
        kMaxMeasuredValues / (is_dense && values > kMaxMeasuredValues ? 3 : 1);
    return count_sample_rows(shape_.rows, values, budget, budget);
  }

  void scale_numeric_columns() {
    std::vector<std::uint32_t> numeric;
    for (std::uint32_t j = 0; j < shape_.feature_ids.size(); ++j) {
      if (is_numeric(j)) numeric.push_back(j);
    }
    const std::uint64_t sample = count_measured_rows();
    const std::vector<ColumnScale> scales = statistics_.measure_scales(numeric, sample);
    for (std::size_t i = 0; i < numeric.size(); ++i) scale_column(numeric[i], scales[i]);
    // Changes that are all within the error of the measurement are not worth a copy of the rows.
    const double error = sample < shape_.rows ? 4 / std::sqrt(static_cast<double>(sample)) : 0.001;
    const auto is_negligible = [error](const auto& entry) {
      return std::abs(entry.second - 1) < error;
    };
    const auto is_centred = [&](const auto& entry) {
      return sample < shape_.rows && std::abs(entry.second) < 2 * error * one_;
    };
    if (std::ranges::all_of(means_, is_centred) && std::ranges::all_of(factors_, is_negligible)) {
      means_.clear();
      factors_.clear();
    }
  }

  void scale_column(std::uint32_t j, const ColumnScale& scale) {
    constexpr double kWarmStartTolerance = 3;
    const double factor = std::clamp(one_ / find_unit(scale), 0x1p-100, 0x1p100);
    if (!options_.is_warm_start || std::max(factor, 1 / factor) > kWarmStartTolerance)
      factors_[j] = factor;
    const bool has_outliers = options_.has_intercept && scale.deviation > scale.unit;
    // A recipe centres the same columns, so all formats give the same rows. Sparse rows would have
    // to be copied, which is only worth it for the columns far from 0 that are already in `means_`.
    const bool is_dense = is_dense_enough(shape_.nonzeros, shape_.rows, shape_.feature_ids.size());
    const bool may_centre = has_outliers || (options_.has_intercept && !options_.is_warm_start &&
                                             (is_dense || means_.contains(j)));
    if (may_centre && !is_rare(j) && 2 * columns_[j].rows > sums_.rows) means_[j] = scale.centre;
    const bool is_blurred = scale.unit > 0.0 && scale.unit < 0x1p-21 * std::abs(scale.centre);
    if (!has_outliers && scale.gap == 0.0 && !is_blurred) return;
    result_.outliers.push_back(
        {.index = j,
         .ratio = has_outliers ? static_cast<float>(scale.deviation / scale.unit) : 1.0F,
         .extreme = static_cast<float>(scale.extreme / one_),
         .gap = static_cast<float>(scale.gap),
         .is_blurred = is_blurred});
  }

  /// Returns the value of a numeric column that becomes 1.
  [[nodiscard]] double find_unit(const ColumnScale& scale) const {
    const double offset = std::abs(scale.centre);
    if (scale.unit == 0.0)
      return options_.is_warm_start || offset == 0.0 ? std::max(one_, offset) : offset;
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
    const auto huge = statistics_.find_huge_values(kMaxScaleRatio * typical_.norm,
                                                   [this](std::uint32_t j) { return is_rare(j); });
    for (const auto& [j, value] : huge)
      factors_.try_emplace(j, nearest_power_of_two(typical_.norm / value));
  }

  // Fixed after construction.
  const ColumnStatistics& statistics_;
  const StandardizationOptions& options_;
  DataShape shape_ = statistics_.shape();
  double one_ = shape_.one;
  SampleSums sums_ = statistics_.sum_columns(
      count_frequent_columns(shape_.rows, shape_.nonzeros, shape_.feature_ids.size()));
  std::vector<FeatureMoments> columns_ = compute_moments(sums_, options_);
  // The choices so far.
  TypicalScale typical_ = compute_typical_scale(columns_, sums_.rows);
  std::map<std::uint32_t, double> factors_;  ///< The other features have the factor 1.
  std::map<std::uint32_t, double> means_;    ///< Only means other than 0.
  Standardization result_;
};

/// Applies a Standardization to single values. The long tail of rare features shares one transform,
/// so all of them use the same table entry, which stays in the CPU cache.
class ValueTransform {
 public:
  explicit ValueTransform(const Standardization& standardization)
      : standardization_(standardization.changes_rows() ? standardization : kNone) {
    for (std::uint32_t j = 0; j < standardization.factor.size(); ++j) {
      if (standardization.mean[j] != 0.0F) centred_.push_back(j);
      if (standardization.mean[j] != 0.0F ||
          standardization.factor[j] != standardization.common_factor)
        uniform_from_ = j + 1;
    }
  }

  [[nodiscard]] const std::vector<std::uint32_t>& centred() const { return centred_; }
  [[nodiscard]] std::size_t count_centred(std::span<const std::uint32_t> features) const {
    const auto is_centred = [this](std::uint32_t j) {
      return standardization_.mean[std::min(j, uniform_from_)] != 0.0F;
    };
    return static_cast<std::size_t>(std::ranges::count_if(features, is_centred));
  }
  [[nodiscard]] float operator()(std::uint32_t j, float value) const {
    const std::uint32_t column = std::min(j, uniform_from_);
    return (value - standardization_.mean[column]) * standardization_.factor[column];
  }

  /// Transforms the dense row `values` into `out`, which may be the same array.
  void apply(std::span<const float> values, std::span<float> out) const {
    const std::size_t individual = std::min<std::size_t>(uniform_from_, values.size());
    const float* const mean = standardization_.mean.data();
    const float* const factor = standardization_.factor.data();
    const float common_factor = standardization_.common_factor;
    for (std::size_t j = 0; j < individual; ++j) out[j] = (values[j] - mean[j]) * factor[j];
    for (std::size_t j = individual; j < values.size(); ++j) out[j] = values[j] * common_factor;
  }

 private:
  static inline const Standardization kNone{.mean = {0.0F}, .factor = {1.0F}};

  const Standardization& standardization_;
  std::vector<std::uint32_t> centred_;
  std::uint32_t uniform_from_ = 0;  ///< all features from this index on have the same transform
};

/// Sets each row i of `target` to the transformed row source_row(i) of `rows`. Both matrices are
/// dense, and may be the same.
template <class SourceRow>
void standardize_dense(const TrainingRows& rows, const SourceRow& source_row,
                       const ValueTransform& transform_value, unsigned threads, RowMatrix& target) {
  const RowMatrix& source = rows.unverified();
  const bool has_zeros = source.nonzero_count() < source.entry_count();
  std::atomic<std::uint64_t> nonzeros{0};
  const auto transform_rows = [&](std::size_t first, std::size_t last) {
    std::uint64_t count = 0;
    for (std::size_t row = first; row < last; ++row) {
      const std::span<float> values = target.mutable_values(row);
      transform_value.apply(source.values(source_row(row)), values);
      count += has_zeros ? count_nonzeros(values) : values.size();
    }
    nonzeros += count;
  };
  parallel_for_ranges(target.row_count(), kRowsPerTask, threads,
                      [&](std::size_t first, std::size_t last) {
                        rows.guard([&] { transform_rows(first, last); });
                      });
  target.set_nonzero_count(nonzeros);
}

/// Transforms the values in place. Returns false and does nothing if a row lacks a centred column.
bool standardize_in_place(TrainingRows& owner, const ValueTransform& transform_value,
                          unsigned threads) {
  RowMatrix& rows = owner.mutable_matrix();
  if (rows.is_dense()) {
    standardize_dense(owner, std::identity(), transform_value, threads, rows);
    return true;
  }
  constexpr std::size_t kStep = std::size_t{1} << 16U;
  const std::span<const std::uint32_t> features = rows.all_features();
  std::atomic<std::uint64_t> centred{0};
  parallel_for_ranges(features.size(), kStep, threads, [&](std::size_t first, std::size_t last) {
    centred += transform_value.count_centred(features.subspan(first, last - first));
  });
  if (centred != rows.row_count() * transform_value.centred().size()) return false;
  const std::span<float> values = rows.all_values();
  parallel_for_ranges(features.size(), kStep, threads, [&](std::size_t first, std::size_t last) {
    for (std::size_t i = first; i < last; ++i) values[i] = transform_value(features[i], values[i]);
  });
  return true;
}

/// Does the work of copy_standardized() for sparse rows, which get an entry for each centred
/// column.
RowMatrix copy_standardized_sparse(const TrainingRows& source,
                                   std::span<const std::size_t> selected,
                                   const ValueTransform& transform_value, unsigned threads,
                                   const TempFileFactory& create_file) {
  const RowMatrix& rows = source.unverified();
  const std::vector<std::uint32_t> centred = transform_value.centred();
  std::vector<std::uint64_t> lengths(selected.size());  // including all centred columns
  parallel_for_ranges(
      selected.size(), kRowsPerTask, threads, [&](std::size_t first, std::size_t last) {
        source.guard([&] {
          for (std::size_t row = first; row < last; ++row) {
            const auto features = rows.features(selected[row]);
            lengths[row] =
                features.size() + centred.size() - transform_value.count_centred(features);
          }
        });
      });
  const auto entries = std::accumulate(lengths.begin(), lengths.end(), std::uint64_t{0});
  RowMatrix changed = allocate_rows({selected.size(), entries}, create_file);
  std::inclusive_scan(lengths.begin(), lengths.end(), changed.starts().begin() + 1);
  parallel_for_ranges(
      selected.size(), kRowsPerTask, threads, [&](std::size_t first, std::size_t last) {
        // Per feature: 1 + the last row that had it. Centred features are frequent, so this is
        // short.
        std::vector<std::uint64_t> seen_in(centred.empty() ? 0 : centred.back() + 1);
        source.guard([&] {
          for (std::size_t row = first; row < last; ++row) {
            const auto features = rows.features(selected[row]);
            const auto values = rows.values(selected[row]);
            std::uint64_t entry = changed.starts()[row];
            const auto add = [&](std::uint32_t j, float value) {
              changed.all_features()[entry] = j;
              changed.all_values()[entry++] = transform_value(j, value);
            };
            for (std::size_t i = 0; i < features.size(); ++i) {
              add(features[i], values[i]);
              if (features[i] < seen_in.size()) seen_in[features[i]] = row + 1;
            }
            if (entry == changed.starts()[row + 1]) continue;
            for (const std::uint32_t j : centred) {
              if (seen_in[j] != row + 1) add(j, 0.0F);
            }
          }
        });
      });
  return changed;
}

}  // namespace

Standardization fit_standardization(const TrainingSet& set, const StandardizationOptions& options) {
  return fit_standardization(RowStatistics(set), options);
}

Standardization fit_standardization(const ColumnStatistics& statistics,
                                    const StandardizationOptions& options) {
  return StandardizationFitter(statistics, options).fit();
}

TrainingRows copy_standardized(const TrainingRows& rows, std::span<const std::size_t> selected,
                               const Standardization& standardization, unsigned threads,
                               const TempFileFactory& create_file) {
  const ValueTransform transform_value(standardization);
  for (const std::size_t row : selected) rows.verify(row, 1);
  const RowMatrix& source = rows.unverified();
  RowMatrix changed;
  if (source.is_dense()) {
    changed = allocate_rows(RowShape::like(source, selected.size(), 0), create_file);
    const auto source_row = [selected](std::size_t row) { return selected[row]; };
    standardize_dense(rows, source_row, transform_value, threads, changed);
  } else {
    changed = copy_standardized_sparse(rows, selected, transform_value, threads, create_file);
  }
  rows.verify_unchanged();
  return {std::move(changed), rows.labels().select_rows(selected), rows.feature_count()};
}

void standardize(TrainingRows& rows, const Standardization& standardization, unsigned threads,
                 const SpillPolicy& spill) {
  if (rows.owns_memory() && standardize_in_place(rows, ValueTransform(standardization), threads))
    return;
  if (rows.unverified().byte_count() <= spill.memory_bytes) {
    rows = copy_standardized(rows, make_index_range(0, rows.row_count()), standardization, threads);
    return;
  }
  const std::vector<std::uint64_t> segments =
      split_into_segments(rows.row_count(), rows.row_count());
  const auto make = [=](std::size_t i, const CancelCheck&) {
    const auto selected = make_index_range(i * segments.front(), segments[i]);
    return TrainingRows::build_segment(spill, [&](const TempFileFactory& create_file) {
      return copy_standardized(rows, selected, standardization, threads, create_file);
    });
  };
  rows = {rows, segments, rows.nonzero_count(), make, spill.on_corruption};
}

void standardize(TrainingSet& set, const Standardization& standardization, unsigned threads,
                 const SpillPolicy& spill) {
  const TrainingRows sample = standardize_sample(set.rows, standardization);
  const SampleSums changed = sum_sample(
      sample,
      count_frequent_columns(sample.row_count(), sample.nonzero_count(), sample.feature_count()));
  // The mean squares of the builder include rows of weight 0, whose values may be anything.
  const bool has_unused_rows = std::ranges::count(set.rows.weights(), 0.0F) > 0;
  for (std::size_t j = 0; j < set.mean_square.size(); ++j) {
    const auto factor = static_cast<double>(standardization.factor[j]);
    const bool is_stale =
        j < changed.columns.size() &&
        (standardization.mean[j] != 0.0F || (has_unused_rows && changed.columns[j].rows > 0));
    set.mean_square[j] = is_stale ? changed.columns[j].squares / changed.rows
                                  : set.mean_square[j] * (factor * factor);
  }
  set.scale.factor *= standardization.common_factor;
  standardize(set.rows, standardization, threads, spill);
}

}  // namespace hogwild::sgd
