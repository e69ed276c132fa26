#include "sgd/job/stages/model_state.hpp"

#include <utility>

#include "sgd/job/stages/pruning.hpp"
#include "sgd/job/update/continuation.hpp"

namespace hogwild::sgd {

Weights ModelState::weights(const RunSpec& spec, const UpdateRule& rule) const {
  if (solution) return solution->weights;
  if (spec.initial) return import_weights(spec);

  // Refinement starts from all weights, and prunes its own result.
  Solution trained{compute_weights(*sums, rule)};
  if (spec.settings.refinement == Refinement::kNone) prune_weights(spec, trained);
  return std::move(trained.weights);
}

}  // namespace hogwild::sgd
