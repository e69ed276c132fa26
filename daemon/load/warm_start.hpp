#pragma once

#include <memory>
#include <string>

#include "daemon/load/data_failure.hpp"
#include "daemon/options/options.hpp"
#include "sgd/job/local_data.hpp"
#include "sgd/job/run_spec.hpp"
#include "sgd/learn/rule/shared_sums.hpp"
#include "sgd/model/model_file.hpp"

namespace hogwild::daemon {

/// The model given with --init, from which training continues (a warm start).
struct WarmStartModel {
  std::string path;
  sgd::LinearModel model;  ///< In the feature ids and units of the input data.
};

struct TrainingData;

/// Holds the inputs of a job other than its options. Each member may be null.
struct JobInputs {
  std::shared_ptr<const WarmStartModel> initial{};
  sgd::SharedRecipe recipe{};  ///< From --recipe, or else from the --init model.
  /// The rows that `hogwild local` loaded before it forked its nodes, which thus share their pages.
  std::shared_ptr<const TrainingData> loaded{};
};

/// Loads the --init model and the --recipe, if they are given.
///
/// Fails with exit code 3 if a file is unusable or the model does not match --loss, and with exit
/// code 2 if an option contradicts the model's recipe.
/// `learn` gets the model's labels, loss, regularization, class weights and threshold, unless
/// `given`, the options that the user set, has them.
[[nodiscard]] DataResult<JobInputs> load_job_inputs(LearnOptions& learn,
                                                    const ExplicitOptions& given);

/// Returns the name of an option in `learn` that contradicts `recipe`, or "" if there is none.
/// `given` is the --recipe, or null.
[[nodiscard]] std::string_view find_conflicting_option(const sgd::SharedRecipe& recipe,
                                                       const sgd::SharedRecipe& given,
                                                       const LearnOptions& learn);

/// Adds to `summary` what the run needs of `model`: its features, even those that occur in no row,
/// its width and the offset of its targets.
void add_to_summary(const sgd::LinearModel& model, sgd::DataSummary& summary);

/// The starting point of a run that continues from a model.
struct WarmStart {
  std::shared_ptr<const sgd::InitialWeights> weights;
  std::string warning;  ///< Empty unless the model is much worse than a constant prediction.
};

/// Converts the model `initial` to the order and units of the run `spec`, and measures the size of
/// its gradients on the first 10,000 of the encoded `rows`.
///
/// Fails with exit code 3 if the labels differ or the weights are too large to represent, and with
/// exit code 2 if the model has an intercept but the run has none.
[[nodiscard]] DataResult<WarmStart> prepare_warm_start(const WarmStartModel& initial,
                                                       sgd::RunSpec spec,
                                                       const sgd::TrainingRows& rows);

}  // namespace hogwild::daemon
