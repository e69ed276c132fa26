#pragma once

#include <boost/json/object.hpp>
#include <span>
#include <string>
#include <vector>

#include "daemon/training/local_trainer.hpp"
#include "daemon/training/training_data.hpp"

namespace hogwild::daemon {

/// Which settings are tried, on what, and how long each is trained.
struct GridSearchPlan {
  std::vector<double> lambdas;  ///< one at least
  /// Parts of the training rows of which each is measured by a model of the others; 0: all rows
  /// train, and the test rows measure.
  unsigned folds = 0;
  LocalLimits limits;
  unsigned threads = 1;
};

/// Scores of one setting, one per cross-validation fold.
struct GridSearchResult {
  double lambda = 0;
  std::vector<sgd::Evaluation> folds{};  ///< the loss is NaN if the sums have overflowed
};

/// Trains a model for each setting and fold, as many at a time as there are threads, each with one
/// thread on the same rows: with a seed the figures repeat bit for bit, for any number of threads.
///
/// A fold is a stretch of the training rows, which are shuffled. REQUIRES: as many rows as folds;
/// without folds, test rows. Memory: a learner of one thread for each model that trains at a time.
[[nodiscard]] std::vector<GridSearchResult> run_grid_search(const TrainingData& data, const sgd::RunSpec& spec,
                                               const sgd::Kernels& kernels, const GridSearchPlan& plan);

/// The setting of the smallest mean loss, the largest lambda of equal ones; nothing if none has
/// a finite one.
[[nodiscard]] const GridSearchResult* find_best_result(std::span<const GridSearchResult> results);

/// For people: a line per setting, in the order of `results`.
[[nodiscard]] std::string format_search_results(std::span<const GridSearchResult> results,
                                      const GridSearchResult* best);
/// For the report.
[[nodiscard]] boost::json::object search_results_to_json(std::span<const GridSearchResult> results,
                                              const GridSearchResult* best, unsigned folds);

}  // namespace hogwild::daemon
