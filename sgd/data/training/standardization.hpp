#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <vector>

namespace hogwild::sgd {

struct ColumnSummary;

/// The largest row norm that counts as 1. Unit rows
/// that are printed with few digits are slightly off.
inline constexpr double kUnitRowNorm = 1.001;

/// A column that occurs in a smaller fraction of the rows is rare. It is rescaled only if a value
/// far exceeds the typical row norm, because the values of rare words vary naturally.
inline constexpr double kRareFraction = 0.01;

/// Sparse rows with more features than this count as text.
inline constexpr std::uint32_t kMaxSparseTableColumns = 4096;

/// Returns true if sparse rows of numbers look like word frequencies, which need no scaling: they
/// have very many `features`, or they are normalized. The mean squared norm of normalized rows may
/// be well below 1, because some rows may be empty.
[[nodiscard]] constexpr bool look_like_text(std::size_t features, double mean_squared_norm) {
  return features > kMaxSparseTableColumns ||
         (mean_squared_norm > 0.5 && mean_squared_norm < kUnitRowNorm * kUnitRowNorm);
}

/// A feature with outliers, an isolated value or too little precision; see ColumnScale.
struct OutlierFeature {
  std::uint32_t index = 0;
  float ratio = 1.0F;       ///< The standard deviation divided by the unit.
  float extreme = 0.0F;     ///< In the unit of the input.
  float gap = 0.0F;         ///< See ColumnScale::gap.
  bool is_blurred = false;  ///< True if the spread is only a few steps of a float.

  friend bool operator==(const OutlierFeature&, const OutlierFeature&) = default;
};

/// A per-feature affine transform: training sees (x − mean[j])·factor[j] for value x of feature j.
///
/// The numeric columns of a table are divided by their spread (see ColumnScale), and regularization
/// applies to the weights of the result. Text stays unchanged, except for features whose scale is
/// far from that of the others. Centring only speeds up SGD: the intercept absorbs it.
struct Standardization {
  /// The offset of each feature index, in the units of the incoming rows; 0 if it is not centred. A
  /// centred feature gets an explicit entry in every row.
  std::vector<float> mean;
  /// The scale of each feature index. Empty if the rows are left unchanged.
  std::vector<float> factor;
  /// The scale of all features that are not rescaled individually, a power of two.
  float common_factor = 1.0F;
  std::vector<OutlierFeature> outliers{};

  /// Returns false if this is the identity transform.
  [[nodiscard]] bool changes_rows() const { return !factor.empty(); }
};

/// What fit_standardization() needs to know besides the rows.
struct StandardizationOptions {
  /// If false, nothing is centred, and columns are divided by at least their root mean square.
  bool has_intercept = true;
  /// If set, exactly the feature ids below it are numeric columns. Otherwise all features are,
  /// unless the rows look like text; see docs/reference/learning.md, "Column scales".
  std::optional<std::uint32_t> numeric_ids{};
};

/// Chooses the `columns` to centre or rescale. The result applies to rows in the units
/// of the input.
[[nodiscard]] Standardization fit_standardization(const ColumnSummary& columns,
                                                  const StandardizationOptions& options);

}  // namespace hogwild::sgd
