#include "sgd/job/stages/model_state.hpp"

#include "sgd/job/update/continuation.hpp"

namespace hogwild::sgd {

Weights ModelState::weights(const RunSpec& spec, const UpdateRule& rule) const {
  if (solution) return solution->weights;
  if (spec.initial) return import_weights(spec);
  return compute_weights(*sums, rule);
}

}  // namespace hogwild::sgd
