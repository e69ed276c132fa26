#pragma once

#include <algorithm>
#include <vector>

#include "sgd/learn/metrics/metric_sums.hpp"

namespace hogwild::sgd {

/// Sums over the training rows, used to compute a model's objective and training metrics.
struct TrainingSums {
  MetricSums metrics{};
  double zero_loss = 0;                  ///< The weighted loss of a model whose weights are all 0.
  std::vector<double> column_moments{};  ///< See ColumnContributions.
  bool has_clamped_outliers = false;     ///< See RowBatch::has_clamped_outliers.

  /// Adds `other`, which must have been computed for the same model on different rows.
  void add(const TrainingSums& other) {
    metrics += other.metrics;
    zero_loss += other.zero_loss;
    has_clamped_outliers |= other.has_clamped_outliers;

    column_moments.resize(std::max(column_moments.size(), other.column_moments.size()));
    for (std::size_t i = 0; i < other.column_moments.size(); ++i) {
      column_moments[i] += other.column_moments[i];
    }
  }
};

}  // namespace hogwild::sgd
