#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <vector>

namespace hogwild::sgd {

struct ColumnSummary;

/// The largest row norm that is treated as 1. The tolerance allows for normalized rows that were
/// printed with few digits.
inline constexpr double kUnitRowNorm = 1.001;

/// A column is considered rare if it occurs in less than this fraction of the rows. A rare column
/// is rescaled only if a value far exceeds the typical row norm, because the values of rare words
/// vary naturally.
inline constexpr double kRareFraction = 0.01;

/// Sparse data with more features than this is treated as text.
inline constexpr std::uint32_t kMaxSparseTableColumns = 4096;

/// Returns true if sparse numeric rows look like word frequencies, which need no scaling. This is
/// the case if the number of `features` is very large, or if the rows are normalized. The mean
/// squared norm of normalized rows may be well below 1, because some rows may be empty.
[[nodiscard]] constexpr bool look_like_text(std::size_t features, double mean_squared_norm) {
  return features > kMaxSparseTableColumns ||
         (mean_squared_norm > 0.5 && mean_squared_norm < kUnitRowNorm * kUnitRowNorm);
}

/// Describes a feature that has outliers or a placeholder, or whose values have insufficient
/// precision; see ColumnScale.
struct OutlierFeature {
  std::uint32_t index = 0;
  float ratio = 1.0F;       ///< The standard deviation divided by ColumnScale::unit.
  float extreme = 0.0F;     ///< The most extreme value, in the units of the input.
  float gap = 0.0F;         ///< Placeholder::gap if `extreme` is a placeholder, and otherwise 0.
  bool is_blurred = false;  ///< True if the spread is close to the limit of float precision.

  friend bool operator==(const OutlierFeature&, const OutlierFeature&) = default;
};

/// A per-feature affine transform that maps the value x of feature j to (x − mean[j])·factor[j].
///
/// The numeric columns of a table are divided by their spread (see ColumnScale), and regularization
/// applies to the weights of the scaled columns. Text features are left unchanged, unless their
/// scale is very different from the rest. Centring only speeds up SGD, because the intercept
/// absorbs the shift.
struct Standardization {
  /// The offset for each feature index, in the units of the input, or 0 if the feature is not
  /// centred. A centred feature has an explicit entry in every row.
  std::vector<float> mean;
  /// The scale of each feature index. Empty if the rows are left unchanged.
  std::vector<float> factor;
  /// The scale factor shared by all features that are not rescaled individually. Always a power of
  /// two.
  float common_factor = 1.0F;
  std::vector<OutlierFeature> outliers{};

  /// Returns false if this is the identity transform.
  [[nodiscard]] bool changes_rows() const { return !factor.empty(); }
};

/// Options for fit_standardization().
struct StandardizationOptions {
  /// If false, no column is centred, and each column's divisor is at least its root mean square.
  bool has_intercept = true;
  /// If set, only features with an id below this value are numeric columns. If unset, all features
  /// are numeric columns unless the rows look like text; see docs/reference/learning.md, "Column
  /// scales".
  std::optional<std::uint32_t> numeric_ids{};
};

/// Chooses which `columns` to centre or rescale. The resulting transform applies to rows in the
/// units of the input.
[[nodiscard]] Standardization fit_standardization(const ColumnSummary& columns,
                                                  const StandardizationOptions& options);

}  // namespace hogwild::sgd
