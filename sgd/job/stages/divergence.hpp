#pragma once

#include <cstdint>

#include "sgd/job/run_spec.hpp"

// The check that keeps `train` and nodes from reporting a diverged model as a success.
// See docs/reference/results.md, "A diverged model".
namespace hogwild::sgd {

/// The facts that has_diverged() needs about the model at the end of a run.
struct FinalModel {
  double objective = 0;  ///< The mean loss on all training rows, plus the regularization.
  /// The number of rows that SGD trained on, on all nodes together, counting repeats.
  std::uint64_t updates = 0;
  bool is_refined = false;  ///< True if the refinement ran to its end.
};

/// Returns true if the objective of `model` is not finite, or is too high for the run `spec`, which
/// could have had the objective `baseline` without training. A refined model must reach the
/// baseline. SGD is noisy, so its model may have twice as much, or any value after a short run.
[[nodiscard]] bool has_diverged(const FinalModel& model, double baseline, const RunSpec& spec);

}  // namespace hogwild::sgd
