#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <vector>

#include "sgd/data/dataset/spill.hpp"
#include "sgd/data/training/training_rows.hpp"

namespace hogwild::sgd {

/// A per-feature affine transform: training sees (x − mean[j])·factor[j] for value x of feature j.
///
/// SGD converges very slowly on a column that is far from zero or on a different scale from the
/// others. Only such columns are centred or rescaled, so sparse text data stays unchanged. The
/// reported objective is still that of the original data (see UpdateRule::penalty_factor).
struct Standardization {
  /// The offset of each feature index, in the units of the incoming rows; 0 if it is not centred. A
  /// centred feature gets an explicit entry in every row.
  std::vector<float> mean;
  /// The scale of each feature index, a power of two. Empty if the rows are left unchanged.
  std::vector<float> factor;
  /// The scale of all features that are not rescaled individually, a power of two.
  float common_factor = 1.0F;
  /// The feature indices that would slow training down badly without the transform, because they
  /// are far from zero, or much larger or smaller than the others.
  std::vector<std::uint32_t> ill_scaled{};

  /// Returns false if this is the identity transform.
  [[nodiscard]] bool changes_rows() const { return !factor.empty(); }
};

/// Returns true if `rows` has fewer rows than features and is more than half dense. Such data is
/// rescaled less eagerly: with so few rows, a column's scale is the only hint at its importance.
[[nodiscard]] bool is_wide_table(const TrainingRows& rows);

/// Returns the index of a feature with an extreme outlier, such as 99999 for "unknown", or nullopt.
/// A feature qualifies if it has at least 100 values in the first 8,192 rows, and one of them makes
/// up over 99% of the sum of squares. That value dominates the feature's scale and step size.
[[nodiscard]] std::optional<std::uint32_t> find_outlier_feature(const TrainingRows& rows);

/// Chooses the columns of `set` to centre or rescale, from its first 8,192 rows (a random sample).
///
/// Set `may_centre` only if the model has an intercept to absorb the means. With `is_warm_start`,
/// constant columns are not centred, because they may distinguish these rows from earlier ones.
/// If some row is much longer than usual, it may scan all rows for rare features with huge values.
[[nodiscard]] Standardization fit_standardization(const TrainingSet& set, bool may_centre,
                                                  bool is_warm_start = false);

/// Returns a centred and rescaled copy of those `rows` whose indices are in `selected`, in the
/// given order. The copy is on the heap, or in a temporary file if `create_file` is set. It grows
/// by 8 bytes for each row and centred feature that had no entry.
[[nodiscard]] TrainingRows copy_standardized(const TrainingRows& rows,
                                             std::span<const std::size_t> selected,
                                             const Standardization& standardization,
                                             unsigned threads,
                                             const TempFileFactory& create_file = {});

/// Centres and rescales the features of `rows` by `standardization`, in place if possible. Other
/// copies of `rows` are not affected. If a copy is needed and exceeds the memory limit of `spill`,
/// the rows are instead converted on first access.
/// REQUIRES: standardization.changes_rows(), and it covers all features of `rows`.
void standardize(TrainingRows& rows, const Standardization& standardization, unsigned threads,
                 const SpillPolicy& spill = {});
/// Applies `standardization` to the rows of `set`, and updates its scale and mean squares to match.
/// REQUIRES: standardization.changes_rows(), and it covers all features of `set`.
void standardize(TrainingSet& set, const Standardization& standardization, unsigned threads,
                 const SpillPolicy& spill = {});

}  // namespace hogwild::sgd
