#pragma once

#include <memory>

#include "sgd/job/run_spec.hpp"
#include "sgd/learn/metrics/term_statistics.hpp"
#include "sgd/learn/rule/solution.hpp"
#include "sgd/learn/rule/weights.hpp"

namespace hogwild::sgd {

/// A copy of a node's model, which is cheap to take on the network thread and can be exported on
/// another thread.
struct ModelState {
  std::shared_ptr<const SumsSnapshot> sums{};  ///< The SGD state; ignored if `solution` is set.
  std::shared_ptr<const Solution> solution{};  ///< The result of the refinement, or null.
  /// The term statistics from the final evaluation, or null.
  std::shared_ptr<const TermStatistics> terms{};

  /// Returns the model's weights. `spec` describes the run, and `rule` is its update rule.
  [[nodiscard]] Weights weights(const RunSpec& spec, const UpdateRule& rule) const;
};

}  // namespace hogwild::sgd
