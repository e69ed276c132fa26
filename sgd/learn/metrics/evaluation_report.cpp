#include "sgd/learn/metrics/evaluation_report.hpp"

#include <utility>

namespace hogwild::sgd {

void set_test_results(MetricSums test, EvaluationReport& report, std::size_t positive,
                      unsigned threads) {
  if (test.rows == 0) return;

  report.metrics = compute_metrics(std::move(test), positive, threads);
  const Metrics& metrics = report.metrics;
  report.test_loss = metrics.mean_loss;
  report.test_accuracy = metrics.accuracy();
  if (metrics.is_regression()) {
    report.test_rmse = metrics.regression.rmse;
    report.test_r2 = metrics.regression.r2;
  }
}

}  // namespace hogwild::sgd
