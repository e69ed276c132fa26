#pragma once

#include <cstdint>

#include "sgd/job/run_spec.hpp"

// Detects divergence, so that `train` and nodes do not report a diverged model as a success. See
// docs/reference/results.md, "A diverged model".
namespace hogwild::sgd {

/// Properties of a run's final model, used as input to has_diverged().
struct FinalModel {
  double objective = 0;  ///< The mean loss on all training rows, plus the regularization.
  /// The total number of rows processed by SGD across all nodes. A row is counted each time it is
  /// processed.
  std::uint64_t updates = 0;
  bool is_refined = false;  ///< True if the refinement ran to completion.
};

/// Returns true if the objective of `model` is not finite, or is too high compared with `baseline`,
/// the objective of an untrained model in the run `spec`. A refined model must be about as good as
/// the baseline or better. SGD is noisy, so an unrefined model's objective may be up to twice the
/// baseline. After a short run of SGD, any finite objective is accepted.
[[nodiscard]] bool has_diverged(const FinalModel& model, double baseline, const RunSpec& spec);

}  // namespace hogwild::sgd
