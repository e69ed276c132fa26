#pragma once

// Estimates of the memory that a process needs for its model, from the time when it has loaded its
// rows. A process that has less is refused before it trains. The one that leads the refinement
// needs more; see estimate_refinement_bytes().

#include <cstdint>

#include "sgd/learn/rule/sums_layout.hpp"
#include "sgd/table/features/feature_names.hpp"

namespace hogwild::sgd {

/// The properties of a model that determine its memory.
struct ModelShape {
  SumsLayout layout;
  bool has_recipe = false;  ///< True for tables and text, whose features get names in the reports.
  bool is_update = false;   ///< True if the run holds the model of --init as well.
  NameSizes names{};
};

/// The optional files of a process that grow with the model. Each is built in memory.
struct OptionalFiles {
  bool has_checkpoints = false;
  bool has_weights_csv = false;
};

/// Returns the peak memory in bytes to train with `threads` threads, to answer the passes of the
/// refinement, and to write the model.
[[nodiscard]] std::uint64_t estimate_learner_bytes(const ModelShape& model, std::uint64_t threads);
/// Returns the bytes that `files` add to that peak.
[[nodiscard]] std::uint64_t estimate_file_bytes(const ModelShape& model, OptionalFiles files);
/// Returns the bytes that a node adds to that peak if it has not entered its run yet.
[[nodiscard]] std::uint64_t estimate_joining_bytes(const ModelShape& model);

}  // namespace hogwild::sgd
