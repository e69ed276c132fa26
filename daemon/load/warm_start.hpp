#pragma once

#include <memory>
#include <string>

#include "daemon/load/training_data.hpp"
#include "sgd/job/run_spec.hpp"
#include "sgd/learn/rule/shared_sums.hpp"
#include "sgd/model/model_file.hpp"

namespace hogwild::daemon {

/// The model given with --init, from which training continues (a warm start).
struct WarmStartModel {
  std::string path;
  sgd::LinearModel model;  ///< In the feature ids and units of the input data.
};

/// Loads the --init model, or returns null if there is none. Also updates `learn` so that the new
/// rows are read like the model's rows: it adopts the model's recipe (its conversion of CSV or text
/// to features) and features, its labels unless --labels is given, and a classifier's loss unless
/// --loss is given. Loads the --recipe file into learn.fitted_recipe even without --init.
///
/// Fails with exit code 3 if a file is unusable or the model does not match --loss, and with exit
/// code 2 if an option contradicts the model's recipe.
/// `learn` gets the model's loss, regularization, class weights and threshold, unless `given`,
/// the options that the user set, has them.
[[nodiscard]] DataResult<std::shared_ptr<const WarmStartModel>> load_warm_start_model(
    LearnOptions& learn, const ExplicitOptions& given);

/// Sets data.initial, the starting point of a run that continues from the model `initial`. It
/// consists of the weights in the run's order and units, and of the size of the gradients at these
/// weights, measured on up to 10,000 rows. Only the creator of a run uses it; the other members
/// receive the resulting training state.
///
/// Sets data.feature_warning if the model is much worse on these rows than a constant prediction.
/// Fails with exit code 3 if the labels differ or the weights are too large to represent, and with
/// exit code 2 if the model has an intercept but `settings` has none.
/// REQUIRES: settings.init and data.train are set.
[[nodiscard]] DataResult<void> prepare_warm_start(const WarmStartModel& initial,
                                                  const sgd::RunSettings& settings,
                                                  TrainingData& data);

}  // namespace hogwild::daemon
