#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "sgd/learn/metrics/evaluate.hpp"
#include "sgd/learn/metrics/history.hpp"
#include "sgd/learn/metrics/term_statistics.hpp"
#include "sgd/learn/metrics/update_test.hpp"
#include "sgd/learn/rule/shared_sums.hpp"
#include "sgd/learn/rule/solution.hpp"

namespace hogwild::sgd {

/// A request from a Run or from train() to compute the loss and other metrics of a model. The
/// response is an EvaluationReport, computed by finish_training() if `is_final` is true and by
/// evaluate_state() otherwise.
struct EvaluationRequest {
  /// Identifies the request. The report must carry the same number.
  std::uint64_t number = 0;
  bool is_final = false;  ///< True if the training set is evaluated too, to compute the objective.
  /// The state from which the model's weights are computed.
  std::shared_ptr<const SumsSnapshot> sums;
  bool skips_refinement = false;  ///< True if a final evaluation must skip all exact passes.
  bool lacks_memory = false;      ///< True if there is too little memory for the refinement.
};

/// The metrics of a model, in response to an EvaluationRequest. Unknown values are NaN.
struct EvaluationReport {
  std::uint64_t number = 0;  ///< A copy of EvaluationRequest::number.
  double test_loss = kUnknown;
  double test_accuracy = kUnknown;
  double test_rmse = kUnknown;  ///< Set only for regression.
  double test_r2 = kUnknown;    ///< Set only for regression.
  double objective = kUnknown;  ///< The regularized training loss. Set only in a final evaluation.
  /// The test metrics. Only a final evaluation includes the detailed metrics.
  Metrics metrics{};
  /// True if a final evaluation found that training diverged. The run then fails.
  bool has_diverged = false;
  /// The result of testing the --init model. Set only in a final evaluation.
  UpdateTest update_test{};
  /// True if the model has been checked for divergence on the training rows.
  bool is_checked = false;
  /// The refined model, or null. If it is not null, the metrics describe this model rather than the
  /// state in the request. Set only in a final evaluation.
  std::shared_ptr<const Solution> solution{};
  // The metrics over all training rows. Set only in a final evaluation.
  double train_loss = kUnknown;
  double train_accuracy = kUnknown;
  double train_rmse = kUnknown;
  /// Statistics about the model's terms, or null if the run has no recipe.
  std::shared_ptr<const TermStatistics> terms{};
  /// True if the refinement was interrupted by --max-time. Other nodes get this information from
  /// the stop reason.
  bool is_out_of_time = false;
  bool lacks_memory = false;  ///< True if the refinement was skipped due to insufficient memory.
};

/// Stores the metrics of the `test` rows in `report`. The metrics remain unknown if there are no
/// rows. `positive` is the index of the positive class; see Metrics::positive.
void set_test_results(MetricSums test, EvaluationReport& report, std::size_t positive = 1,
                      unsigned threads = 1);

}  // namespace hogwild::sgd
