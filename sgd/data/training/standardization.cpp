#include "sgd/data/training/standardization.hpp"

#include <algorithm>
#include <atomic>
#include <cmath>
#include <map>
#include <numeric>
#include <ranges>
#include <utility>

#include "sgd/base/parallel.hpp"
#include "sgd/data/training/column_scale.hpp"

namespace hogwild::sgd {
namespace {

/// A feature of text is rescaled if its magnitude differs from the typical one by more than this
/// factor.
constexpr double kMaxScaleRatio = 8.0;
/// A column is far from zero if its mean exceeds this many standard deviations.
constexpr double kMaxOffset = 3.0;
/// A column that occurs in a smaller fraction of the rows is rare. It is rescaled only if a value
/// far exceeds the typical row norm, because the values of rare words vary naturally.
constexpr double kRareFraction = 0.01;
/// In sparse data, a column is centred only if more than this fraction of the rows has it. Centring
/// adds an entry to all other rows, and one frequent word among many does not slow training down.
constexpr double kMinCentredFraction = 0.999;
/// Row norms up to this value (about √2) count as unit norm.
constexpr double kMaxUnitNorm = 1.42;
constexpr std::size_t kRowsPerTask = 2048;
/// Sets of up to this many rows are cheap enough to scan in full for huge values.
constexpr std::uint64_t kMaxFullScanRows = 1'000'000;

/// The statistics of one column over a sample of the rows.
struct FeatureMoments {
  double rows = 0.0;  ///< the number of rows that have the column
  double sum = 0.0;
  double squares = 0.0;
  double max_square = 0.0;
  double mean = 0.0;       ///< mean over all sampled rows if it will be centred, else 0
  double magnitude = 0.0;  ///< root mean square of the entries, after centring
};

/// Returns the power of two nearest to `value` on a log scale. It is capped at 2^100, so that
/// multiplying by the common factor cannot overflow a float.
double nearest_power_of_two(double value) {
  return std::exp2(std::min(100.0, std::nearbyint(std::log2(value))));
}

/// Returns the number of rows to sample. With 8,192, a mean's standard error is about σ/90.
std::uint64_t sample_size(const TrainingRows& rows) {
  return std::min<std::uint64_t>(rows.row_count(), 8192);
}

/// Calls visit(feature, value) for each entry of the first `sample` rows.
template <class Visit>
void for_each_value(const TrainingRows& rows, std::uint64_t sample, const Visit& visit) {
  for (std::uint64_t row = 0; row < sample; ++row) {
    const auto features = rows.features(row);
    const auto values = rows.values(row);
    for (std::size_t i = 0; i < features.size(); ++i) {
      visit(features[i], static_cast<double>(values[i]));
    }
  }
}

/// Returns the statistics of the leading features, up to the last that can be frequent. Feature
/// indices are ordered by frequency, so all later features are rare.
std::vector<FeatureMoments> compute_moments(const TrainingRows& rows, bool may_centre = false,
                                            bool is_warm_start = false) {
  const std::uint64_t sample = sample_size(rows);
  const double per_row =
      static_cast<double>(rows.nonzero_count()) / static_cast<double>(rows.row_count());
  const auto frequent = static_cast<std::uint32_t>(
      std::min<double>(rows.feature_count(), per_row / kRareFraction + 1.0));
  std::vector<FeatureMoments> columns(frequent + 1);  // the last element pools all rare features
  for_each_value(rows, sample, [&](std::uint32_t feature, double value) {
    FeatureMoments& column = columns[std::min(feature, frequent)];
    column.rows += 1.0;
    column.sum += value;
    column.squares += value * value;
    column.max_square = std::max(column.max_square, value * value);
  });
  double entries = 0.0;
  for (const FeatureMoments& column : columns) entries += column.rows;
  columns.pop_back();
  const auto all = static_cast<double>(sample);
  double dense_entries = 0.0;  // entries of columns that more than half of the rows have
  for (const FeatureMoments& column : columns) {
    if (column.rows > all / 2.0) dense_entries += column.rows;
  }
  const double needed = dense_entries > entries / 2.0 ? all / 2.0 : all * kMinCentredFraction;
  for (FeatureMoments& column : columns) {
    if (column.rows == 0.0) continue;
    const double mean = column.sum / all;
    const double variance = std::max(0.0, column.squares / all - mean * mean);
    // A constant column has only rounding noise left after centring, so it keeps its magnitude.
    const bool is_constant = variance < 1e-12 * mean * mean;
    // Centre a frequent column if its mean exceeds its standard deviation.
    if (may_centre && column.rows > needed && mean * mean > variance &&
        !(is_constant && is_warm_start)) {
      column.mean = static_cast<double>(static_cast<float>(mean));
      column.magnitude = is_constant ? std::abs(mean) : std::sqrt(variance);
      column.rows = all;
    } else {
      column.magnitude = std::sqrt(column.squares / column.rows);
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

TypicalScale compute_typical_scale(const std::vector<FeatureMoments>& columns,
                                   std::uint64_t sample) {
  double entries = 0.0;
  double dense_entries = 0.0;
  double not_centred = 0.0;
  for (const FeatureMoments& column : columns) {
    if (column.magnitude == 0.0) continue;
    entries += column.rows;
    if (column.mean == 0.0) not_centred += column.rows;
    if (column.rows > static_cast<double>(sample) / 2.0) dense_entries += column.rows;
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
              .norm = magnitude * std::sqrt(std::max(1.0, entries / static_cast<double>(sample))),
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

/// Returns the power of two that brings the median norm of `rows` close to 1.
float compute_common_factor(const TrainingRows& rows) {
  std::vector<double> norms;
  for (std::uint64_t row = 0; row < rows.row_count(); ++row) {
    if (const double norm = l2_norm(rows.values(row)); norm > 0.0) norms.push_back(norm);
  }
  if (norms.empty()) return 1.0F;
  const auto median = norms.begin() + std::ssize(norms) / 2;
  std::ranges::nth_element(norms, median);
  return std::ldexp(0.5F, -std::ilogb(*median / kMaxUnitNorm));
}

/// Chooses the offset and the factor of each feature.
class StandardizationFitter {
 public:
  StandardizationFitter(const TrainingSet& set, const StandardizationOptions& options)
      : set_(set), options_(options) {}

  Standardization fit() && {
    for (std::uint32_t j = 0; j < columns_.size(); ++j) {
      if (!is_rare(j) && columns_[j].mean != 0.0) means_[j] = columns_[j].mean;
    }
    // With fewer rows than columns, the scale of a column is the best hint at its importance.
    const bool is_wide = rows_.row_count() < rows_.feature_count() &&
                         2 * rows_.nonzero_count() > rows_.row_count() * rows_.feature_count();
    if (options_.numeric_ids || (typical_.is_table && !is_wide)) {
      scale_numeric_columns();
      typical_ = {.magnitude = one_, .norm = one_ * typical_.norm / typical_.magnitude};
    } else {
      scale_unusual_features();
    }
    if (!options_.numeric_ids) scale_rare_huge_features();
    if (factors_.empty() && means_.empty()) return {};
    result_.mean.assign(rows_.feature_count(), 0.0F);
    result_.factor.assign(rows_.feature_count(), 1.0F);
    for (const auto& [j, mean] : means_) result_.mean[j] = static_cast<float>(mean);
    for (const auto& [j, factor] : factors_) result_.factor[j] = static_cast<float>(factor);
    result_.common_factor = compute_common_factor(standardize_sample(rows_, result_));
    for (float& factor : result_.factor) factor *= result_.common_factor;
    return std::move(result_);
  }

 private:
  [[nodiscard]] bool is_rare(std::uint32_t j) const {
    return j >= columns_.size() ||
           columns_[j].rows < kRareFraction * static_cast<double>(sample_size(rows_));
  }
  [[nodiscard]] bool is_numeric(std::uint32_t j) const {
    return !options_.numeric_ids || set_.feature_index.to_feature(j) < *options_.numeric_ids;
  }

  void scale_numeric_columns() {
    constexpr std::uint64_t kMaxMeasuredValues = 4'000'000;
    const std::uint64_t sample =
        std::clamp(kMaxMeasuredValues / (rows_.nonzero_count() / rows_.row_count() + 1),
                   sample_size(rows_), rows_.row_count());
    // A change within the error of the measurement is not worth a copy of the rows.
    const double tolerance = options_.is_warm_start       ? 3.0
                             : sample < rows_.row_count() ? 1.25
                                                          : 1.001;
    auto count = static_cast<std::uint32_t>(columns_.size());
    while (count > 0 && !is_numeric(count - 1)) --count;
    const std::vector<ColumnScale> scales =
        measure_column_scales(rows_, count > 0 ? sample : 0, count);
    for (std::uint32_t j = 0; j < count; ++j) {
      if (!is_numeric(j)) continue;
      const ColumnScale& scale = scales[j];
      const bool has_outliers = scale.deviation > scale.unit;
      if (has_outliers && options_.has_intercept &&
          2 * columns_[j].rows > static_cast<double>(sample_size(rows_))) {
        means_[j] = scale.centre;
      }
      const double factor = std::clamp(one_ / find_unit(scale), 0x1p-100, 0x1p100);
      if (factor > tolerance || factor < 1.0 / tolerance) factors_[j] = factor;
      if (has_outliers && options_.has_intercept)
        result_.outliers.push_back({j, static_cast<float>(scale.deviation / scale.unit)});
      if (factor > kMaxScaleRatio || factor < 1.0 / kMaxScaleRatio ||
          (means_.contains(j) && scale.unit > 0.0 &&
           std::abs(scale.centre) > kMaxOffset * scale.unit)) {
        result_.ill_scaled.push_back(j);
      }
    }
  }

  /// Returns the value of a numeric column that becomes 1.
  [[nodiscard]] double find_unit(const ColumnScale& scale) const {
    const double offset = std::abs(scale.centre);
    if (scale.unit == 0.0) return std::max(one_, offset);
    // Without an intercept, the offset stays in the values.
    return options_.has_intercept ? scale.unit
                                  : std::max(scale.unit, std::hypot(scale.deviation, offset));
  }

  void scale_unusual_features() {
    for (std::uint32_t j = 0; j < columns_.size(); ++j) {
      if (is_rare(j) || columns_[j].magnitude == 0.0) continue;
      const double ratio = typical_.magnitude / columns_[j].magnitude;
      if (ratio < 1.0 / kMaxScaleRatio) result_.ill_scaled.push_back(j);
      if (ratio > kMaxScaleRatio || ratio < 1.0 / kMaxScaleRatio) {
        factors_[j] = nearest_power_of_two(ratio);
      }
    }
  }

  // A rare feature with huge values may be missing from the sample, but it shows in the maximum
  // norm.
  void scale_rare_huge_features() {
    const double limit = kMaxScaleRatio * typical_.norm;
    // Scan a very large set only if the feature also stands out by its mean square.
    const auto stands_out = [this](std::uint32_t j) {
      return is_rare(j) && set_.mean_square[j] > kRareFraction * typical_.norm * typical_.norm;
    };
    const bool reads_all =
        set_.scale.max_norm * one_ > limit &&
        (rows_.row_count() <= kMaxFullScanRows ||
         std::ranges::any_of(std::views::iota(0U, rows_.feature_count()), stands_out));
    std::map<std::uint32_t, double> largest;
    for_each_value(rows_, reads_all ? rows_.row_count() : sample_size(rows_),
                   [&](std::uint32_t j, double value) {
                     if (std::abs(value) <= limit || !is_rare(j)) return;
                     largest[j] = std::max(largest[j], std::abs(value));
                   });
    for (const auto& [j, value] : largest) {
      const double factor = nearest_power_of_two(typical_.norm / value);
      if (factors_.try_emplace(j, factor).second) result_.ill_scaled.push_back(j);
    }
  }

  // Fixed after construction.
  const TrainingSet& set_;
  const StandardizationOptions& options_;
  const TrainingRows& rows_ = set_.rows;
  double one_ = set_.scale.factor;  ///< What the input value 1 has become in the rows.
  std::vector<FeatureMoments> columns_ =
      compute_moments(rows_, options_.has_intercept, options_.is_warm_start);
  // The choices so far.
  TypicalScale typical_ = compute_typical_scale(columns_, sample_size(rows_));
  std::map<std::uint32_t, double> factors_;  ///< Only factors other than 1.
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

 private:
  static inline const Standardization kNone{.mean = {0.0F}, .factor = {1.0F}};

  const Standardization& standardization_;
  std::vector<std::uint32_t> centred_;
  std::uint32_t uniform_from_ = 0;  ///< all features from this index on have the same transform
};

/// Transforms the values in place. Returns false and does nothing if a row lacks a centred column.
bool standardize_in_place(TrainingRows& rows, const ValueTransform& transform_value,
                          unsigned threads) {
  constexpr std::size_t kStep = std::size_t{1} << 16U;
  const std::span<const std::uint32_t> features = rows.sparse().all_features();
  std::atomic<std::uint64_t> centred{0};
  parallel_for_ranges(features.size(), kStep, threads, [&](std::size_t first, std::size_t last) {
    centred += transform_value.count_centred(features.subspan(first, last - first));
  });
  if (centred != rows.row_count() * transform_value.centred().size()) return false;
  const std::span<float> values = rows.mutable_values();
  parallel_for_ranges(features.size(), kStep, threads, [&](std::size_t first, std::size_t last) {
    for (std::size_t i = first; i < last; ++i) values[i] = transform_value(features[i], values[i]);
  });
  return true;
}

}  // namespace

Standardization fit_standardization(const TrainingSet& set, const StandardizationOptions& options) {
  return StandardizationFitter(set, options).fit();
}

TrainingRows copy_standardized(const TrainingRows& rows, std::span<const std::size_t> selected,
                               const Standardization& standardization, unsigned threads,
                               const TempFileFactory& create_file) {
  const ValueTransform transform_value(standardization);
  const std::vector<std::uint32_t> centred = transform_value.centred();
  std::vector<std::uint64_t> lengths(selected.size());  // including all centred columns
  parallel_for_ranges(
      selected.size(), kRowsPerTask, threads, [&](std::size_t first, std::size_t last) {
        for (std::size_t row = first; row < last; ++row) {
          const auto features = rows.features(selected[row]);
          lengths[row] = features.size() + centred.size() - transform_value.count_centred(features);
        }
      });
  const auto entries = std::accumulate(lengths.begin(), lengths.end(), std::uint64_t{0});
  CsrMatrix changed = allocate_rows(selected.size(), entries, create_file);
  std::inclusive_scan(lengths.begin(), lengths.end(), changed.starts().begin() + 1);
  parallel_for_ranges(
      selected.size(), kRowsPerTask, threads, [&](std::size_t first, std::size_t last) {
        // Per feature: 1 + the last row that had it. Centred features are frequent, so this is
        // short.
        std::vector<std::uint64_t> seen_in(centred.empty() ? 0 : centred.back() + 1);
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
  const std::vector<FeatureMoments> changed =
      compute_moments(standardize_sample(set.rows, standardization));
  const auto sample = static_cast<double>(sample_size(set.rows));
  for (std::size_t j = 0; j < set.mean_square.size(); ++j) {
    const auto factor = static_cast<double>(standardization.factor[j]);
    const bool is_centred = j < changed.size() && standardization.mean[j] != 0.0F;
    set.mean_square[j] =
        is_centred ? changed[j].squares / sample : set.mean_square[j] * (factor * factor);
  }
  set.scale.factor *= standardization.common_factor;
  standardize(set.rows, standardization, threads, spill);
}

}  // namespace hogwild::sgd
