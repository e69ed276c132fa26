#include "daemon/load/run_settings.hpp"

#include <fmt/core.h>

#include <chrono>

namespace hogwild::daemon {

sgd::RunSettings make_run_settings(const NodeOptions& options, const std::string& init_fingerprint,
                                   std::uint64_t seed) {
  const LearnOptions& learn = options.learn;
  sgd::RunSettings settings;
  if (options.mode == NodeMode::kSync) settings.mode = "sync";
  settings.solver = learn.solver;
  settings.loss = learn.loss.value_or(sgd::Loss::kLogistic);  // until the data are known
  settings.lambda = learn.lambda.value_or(sgd::kAutomaticLambda);
  settings.l1 = learn.l1.value_or(0);
  settings.class_weight = learn.class_weight;
  settings.labels = learn.labels;
  settings.init = init_fingerprint;
  settings.bias = learn.bias;
  settings.keeps_state = learn.keep_state;
  settings.threshold = learn.threshold;
  settings.recipe = sgd::hash_text(sgd::strip_observations(learn.recipe_text));
  settings.epochs = options.stop.epochs.value_or(0);
  settings.updates = options.stop.updates.value_or(0);
  settings.min_loss = options.stop.min_loss.value_or(0);
  if (options.stop.max_time) {
    settings.max_time_s = std::chrono::duration<double>(*options.stop.max_time).count();
  }
  settings.early_stopping = options.stop.early_stopping.value_or(0);
  settings.loss_interval = options.loss_interval;
  settings.broadcast_interval = options.broadcast_interval;
  settings.expect = options.expect;
  settings.is_sharded = options.shard;
  settings.is_split = options.split;
  settings.has_private_test = options.shard && learn.holdout_fraction();
  settings.seed = learn.seed.value_or(seed);
  return settings;
}

sgd::SettingValues find_explicit_settings(const NodeOptions& options,
                                          const sgd::RunSettings& settings) {
  sgd::SettingValues values;
  for (const auto& [name, value] : settings.items()) {
    // `--mode idle` describes only this node, so it cannot conflict with the mode of a run.
    const bool is_role = name == "mode" && options.mode == NodeMode::kIdle;
    const bool is_automatic = name == "lambda" && settings.lambda == sgd::kAutomaticLambda;
    if (options.explicit_options.contains(name) && !is_role && !is_automatic) values[name] = value;
  }
  // This follows from two options. Its share belongs to the job, because those rows are not
  // trained.
  if (settings.has_private_test)
    values["private-test"] = fmt::format("{:g}%", 100 * *options.learn.holdout_fraction());
  return values;
}

}  // namespace hogwild::daemon
