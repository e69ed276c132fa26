#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

namespace hogwild::sgd {

/// The relative cost of leaving out one term of a table, or several that replace each other.
struct ColumnShare {
  std::string name{};
  double share = 0.0;
  std::vector<std::uint32_t> terms{};  ///< The terms of the recipe that `name` stands for.

  /// Returns true if the share is between 0 and 1, and all terms are below `term_count`.
  [[nodiscard]] bool is_valid(std::size_t term_count) const {
    return share >= 0.0 && share <= 1.0 && (terms.empty() || std::ranges::max(terms) < term_count);
  }
  friend bool operator==(const ColumnShare&, const ColumnShare&) = default;
};

/// The maximum number of ColumnShares of a model. The time to measure a row grows with its square.
inline constexpr std::size_t kMaxColumnShares = 129;

/// Weighted means over the training rows of a table or of text. They can reveal single rows.
struct RowMoments {
  std::vector<float> features{};  ///< One per feature of the run, in the units of the input.
  std::vector<float> pairs{};     ///< See CrossTable::find_moment().

  friend bool operator==(const RowMoments&, const RowMoments&) = default;
};

/// Holds what the end of a run has measured about the terms of its model.
struct TermStatistics {
  std::vector<double> means{};  ///< Like LinearModel::term_means, but they favour the larger label.
  /// The ascending indices of the features that only held-out rows have, or rows without a weight.
  std::vector<std::uint32_t> unseen_features{};
  std::vector<ColumnShare> shares{};  ///< In descending order.
  RowMoments moments{};               ///< Empty unless the model gets a TrainingState.
};

}  // namespace hogwild::sgd
