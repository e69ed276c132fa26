#pragma once

#include <memory>
#include <string>

#include "daemon/training/training_data.hpp"
#include "sgd/learn/published_sums.hpp"
#include "sgd/model/model_file.hpp"
#include "sgd/replica/run_info.hpp"

namespace hogwild::daemon {

/// The model that training starts from (--init), as its file has it.
struct WarmStartModel {
  std::string path;
  sgd::LinearModel model;
  /// The value of RunSettings::init: a fingerprint of the model, equal for its text and its binary
  /// form, then a colon and the number of rows that it stands for.
  std::string id;
};

/// Reads the model of --init, or returns null without --init. Its labels become those of the run,
/// unless --labels is given. The new rows may lack some of its labels and features.
/// The loss of a model of classes replaces the default one.
/// Sets learn.recipe_text to the recipe of --recipe or of the model.
/// Errors: an unusable file (exit code 3); options that contradict the model's recipe (2).
[[nodiscard]] DataResult<std::shared_ptr<const WarmStartModel>> load_warm_start_model(
    LearnOptions& learn);

/// Adds to `data` what a run of these settings starts from: the weights of `initial`, and how large
/// gradients are there, by 10,000 rows at most. sgd::image_of() makes a state of it.
///
/// Sets data.column_warning if the model does not fit the rows at all.
/// Only the run's creator uses it; the others get its bits.
/// Errors: other labels, or weights that no sum can hold (exit 3); an intercept if `settings`
/// has none (exit 2).
/// REQUIRES: settings.init is set; data.train.
[[nodiscard]] DataResult<void> prepare_warm_start(const WarmStartModel& initial,
                                           const sgd::RunSettings& settings, TrainingData& data);

}  // namespace hogwild::daemon
