#pragma once

#include <memory>
#include <optional>

#include "daemon/load/data_failure.hpp"
#include "daemon/load/saved_reading.hpp"
#include "daemon/options/options.hpp"
#include "sgd/job/run_spec.hpp"

namespace hogwild::daemon {

struct TrainingData;

/// Holds the inputs of a job other than its options. Each member may be null.
struct JobInputs {
  std::shared_ptr<const sgd::InitialModel> initial{};
  /// The rows that `hogwild local` loaded before it forked its nodes, which thus share their pages.
  std::shared_ptr<const TrainingData> loaded{};
  /// True if the files were there at the start, which shows that their name is right.
  bool was_train_present = false;
  bool was_test_present = false;
  std::optional<SavedReading> saved{};  ///< Set if the node has a checkpoint of a table or text.
  unsigned local_node_count = 1;  ///< The nodes that `hogwild local` starts with these inputs.
};

/// Loads the --init model and the --recipe, if they are given, and adds them to `learn.job`.
///
/// If the node `defines_job`, the job also gets the model's labels, loss, regularization, class
/// weights, positive class and threshold, unless they are given. A joiner gets those from its job.
/// Fails with exit code 3 if a file is unusable or the model does not match --loss, and with exit
/// code 2 if an option contradicts the model's recipe.
[[nodiscard]] DataResult<JobInputs> load_job_inputs(LearnOptions& learn, bool defines_job = true);

}  // namespace hogwild::daemon
