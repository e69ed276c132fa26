#pragma once

#include <boost/json/object.hpp>
#include <span>
#include <string>
#include <vector>

#include "daemon/load/training_data.hpp"
#include "daemon/training/local_trainer.hpp"

namespace hogwild::daemon {

/// The configuration of a grid search over the L2 strength lambda.
struct GridSearchPlan {
  std::vector<double> lambdas;  ///< The values to try; at least one.
  /// The number of cross-validation folds. If it is 0, each model is trained on all training rows
  /// and scored on the test rows.
  unsigned folds = 0;
  unsigned threads = 1;  ///< The number of models to train in parallel.
};

/// The validation scores for one value of lambda in a grid search.
struct GridSearchResult {
  double lambda = 0;
  /// One evaluation per fold, or a single one on the test rows. Its loss is NaN if training
  /// overflowed.
  std::vector<sgd::Evaluation> folds{};
};

/// Trains and scores one model per L2 strength (lambda) and cross-validation fold in `plan`. `spec`
/// supplies all other training settings, and `kernels` the inner loops for this CPU. Returns one
/// result per lambda, in the order of plan.lambdas. A fold is a contiguous range of the training
/// rows, which are already shuffled.
///
/// Each model is trained by a single thread, so with a fixed seed the scores are reproducible for
/// any plan.threads. The threads share the rows, but each needs the memory for one model.
/// REQUIRES: `data` has at least plan.folds training rows, or has test rows if plan.folds is 0.
[[nodiscard]] std::vector<GridSearchResult> run_grid_search(const TrainingData& data,
                                                            const sgd::RunSpec& spec,
                                                            const sgd::Kernels& kernels,
                                                            const GridSearchPlan& plan);

/// Returns the result with the lowest mean loss, preferring the largest lambda in a tie. Returns
/// null if no result has a finite loss.
[[nodiscard]] const GridSearchResult* find_best_result(std::span<const GridSearchResult> results);

/// Formats grid search results as a human-readable table with one line per lambda, and marks the
/// line of `best`.
/// REQUIRES: `results` is not empty. `best` points into `results` or is null.
[[nodiscard]] std::string format_search_results(std::span<const GridSearchResult> results,
                                                const GridSearchResult* best);
/// Returns grid search results as the "search" object of report.json. `best` is the chosen result,
/// or null. `folds` is the number of cross-validation folds, or 0 if the test rows were used.
[[nodiscard]] boost::json::object search_results_to_json(std::span<const GridSearchResult> results,
                                                         const GridSearchResult* best,
                                                         unsigned folds);

}  // namespace hogwild::daemon
