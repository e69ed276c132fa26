#pragma once

#include <span>

#include "sgd/learn/metrics/evaluate.hpp"

namespace hogwild::sgd {

/// Returns the metrics of `weights` on all `rows`, without the details. See sum_metrics().
[[nodiscard]] inline Metrics evaluate(const Weights& weights, const TrainingRows& rows, Loss loss,
                                      unsigned threads,
                                      std::span<const ClassWeight> class_weight = {}) {
  return compute_metrics(
      sum_metrics(weights, rows, {0, rows.row_count()}, {loss, threads, class_weight}));
}

/// Returns the objective that training minimizes. `mean_loss` comes from evaluate().
[[nodiscard]] inline double objective(const Weights& weights, const UpdateRule& rule,
                                      double mean_loss) {
  return penalty(weights, rule) + mean_loss;
}

}  // namespace hogwild::sgd
