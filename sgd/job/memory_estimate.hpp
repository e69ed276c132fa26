#pragma once

// Estimates how much memory a process needs for its model once its rows are loaded. A process with
// too little memory is rejected before it starts training. The process that leads the refinement
// needs additional memory; see estimate_refinement_bytes().

#include <cstdint>

#include "sgd/input/table/features/feature_names.hpp"
#include "sgd/learn/rule/sums_layout.hpp"

namespace hogwild::sgd {

/// The properties of a model that determine its memory usage.
struct ModelShape {
  SumsLayout layout;
  /// True if the input is a table or text, in which case the reports include feature names.
  bool has_recipe = false;
  bool is_update = false;  ///< True if the run also keeps the --init model in memory.
  NameSizes names{};
};

/// Selects the optional output files whose size grows with the model. Each is built in memory.
struct OptionalFiles {
  bool has_checkpoints = false;
  bool has_weights_csv = false;
};

/// Returns the peak memory in bytes needed to train with `threads` threads, to compute the
/// refinement passes, and to write the model.
[[nodiscard]] std::uint64_t estimate_learner_bytes(const ModelShape& model, std::uint64_t threads);
/// Returns the memory that `files` need in addition to estimate_learner_bytes().
[[nodiscard]] std::uint64_t estimate_file_bytes(const ModelShape& model, OptionalFiles files);
/// Returns the extra memory, beyond estimate_learner_bytes(), needed by a node that has not yet
/// joined its run.
[[nodiscard]] std::uint64_t estimate_joining_bytes(const ModelShape& model);

}  // namespace hogwild::sgd
