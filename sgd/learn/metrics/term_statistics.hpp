#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

namespace hogwild::sgd {

/// The importance of one term in a model of tabular data, measured as the relative cost of removing
/// the term from the model. Terms that can substitute for each other are measured as one group.
struct ColumnShare {
  std::string name{};
  double share = 0.0;
  std::vector<std::uint32_t> terms{};  ///< The recipe terms that `name` refers to.

  /// Returns true if `share` is between 0 and 1 and every index in `terms` is less than
  /// `term_count`.
  [[nodiscard]] bool is_valid(std::size_t term_count) const {
    return share >= 0.0 && share <= 1.0 && (terms.empty() || std::ranges::max(terms) < term_count);
  }
  friend bool operator==(const ColumnShare&, const ColumnShare&) = default;
};

/// The maximum number of ColumnShares per model. Computing them takes time quadratic in this number
/// for each row.
inline constexpr std::size_t kMaxColumnShares = 129;

/// Weighted means over the training rows, for tabular or text data. These means can leak
/// information about individual rows.
struct RowMoments {
  /// The mean of each feature of the run, in the units of the input.
  std::vector<float> features{};
  std::vector<float> pairs{};  ///< The moments of the pairs; see CrossTable::find_moment().

  friend bool operator==(const RowMoments&, const RowMoments&) = default;
};

/// Statistics about a model's terms, computed at the end of a run.
struct TermStatistics {
  /// The means and effects of the terms, like LinearModel::term_means, except that positive values
  /// always favour the larger label.
  std::vector<double> means{};
  /// Sorted indices of the features that occur only in held-out rows or in rows with zero weight.
  std::vector<std::uint32_t> unseen_features{};
  std::vector<ColumnShare> shares{};  ///< The column importances, largest first.
  /// The means over the training rows. Empty unless the model will have a TrainingState.
  RowMoments moments{};
};

}  // namespace hogwild::sgd
