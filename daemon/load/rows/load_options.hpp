#pragma once

#include <optional>

#include "daemon/load/memory_budget.hpp"
#include "daemon/load/read_retry.hpp"
#include "daemon/load/warm_start.hpp"
#include "sgd/input/table/recipe/input_schema.hpp"
#include "sgd/model/initial_model.hpp"

namespace hogwild::daemon {

/// Holds the parameters of a RowLoader that do not belong to the job.
struct LoadContext {
  sgd::ProgressMeter* progress = nullptr;  ///< A node must set it, and keep it alive with its rows.
  /// Set by a node, which can read segments while it trains. Otherwise even --split reads all rows.
  std::optional<ReadHandlers> handlers{};
  std::optional<sgd::Fold> fold{};  ///< If set, these are the test rows, whatever --test says.
  bool needs_fingerprint = true;    ///< False if no other process will compare its rows with these.
  sgd::OptionalFiles files{};       ///< The memory check leaves room for these.
  /// If set, these nodes train in place of this process, and the memory check covers all of them.
  std::optional<LocalNodes> local_nodes{};
  /// If true, the training rows are read as JobInputs::saved says, which must be set.
  bool repeats_saved_reading = false;
};

/// The constant configuration of a RowLoader and its inputs.
struct LoadOptions {
  LearnOptions learn;
  JobInputs inputs;
  LoadContext context;
  sgd::RunSettings settings = learn.settings();
  ReadHandlers handlers = context.handlers.value_or(ReadHandlers());

  [[nodiscard]] bool is_node() const { return context.handlers.has_value(); }
  /// Returns the recipe from --recipe, --init or the cluster's job. May be null.
  [[nodiscard]] const sgd::SharedRecipe& given_recipe() const { return learn.job.table.recipe; }
  /// Returns the recipe of a checkpoint, if the rows are converted as if it had just been fitted.
  [[nodiscard]] sgd::SharedRecipe saved_recipe() const {
    return context.repeats_saved_reading ? inputs.saved->recipe() : nullptr;
  }
  /// Returns the number of processes of this command that train on this machine.
  [[nodiscard]] unsigned count_trainers() const {
    return context.local_nodes ? context.local_nodes->count : inputs.local_node_count;
  }
  /// Returns the input schema of the --init model, if there is such a model.
  [[nodiscard]] std::optional<sgd::InputSchema> initial_schema() const {
    return inputs.initial ? std::optional(inputs.initial->model.input()) : std::nullopt;
  }
  /// Returns the rule that holds out training rows for testing, if the `run` has one.
  [[nodiscard]] std::optional<sgd::Holdout> holdout(const sgd::RunSettings& run) const {
    if (context.fold) return context.fold;
    return run.holdout > 0 ? std::optional(run.holdout) : std::nullopt;
  }
  /// Returns the same rule for this process's own settings.
  [[nodiscard]] std::optional<sgd::Holdout> holdout() const { return holdout(settings); }
};

}  // namespace hogwild::daemon
