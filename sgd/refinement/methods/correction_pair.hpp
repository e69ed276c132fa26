#pragma once

#include <vector>

#include "sgd/refinement/passes/pass_vector.hpp"

namespace hogwild::sgd {

/// One step of L-BFGS, used to estimate the curvature. Both vectors hold floats.
struct CorrectionPair {
  PassVector step{};    ///< The change s in the parameters.
  PassVector change{};  ///< The change y in the gradient of (loss + l2/2·‖w‖²).
  double l2 = 0.0;      ///< The L2 strength that was used to compute `change`.
};

/// The most recent L-BFGS steps, ordered from oldest to newest.
using CorrectionPairs = std::vector<CorrectionPair>;

/// The maximum number of pairs that L-BFGS keeps. Nocedal and Wright (2006), section 7.2, suggest 3
/// to 20. More pairs save passes, but each pair stores two model-sized vectors.
inline constexpr std::size_t kMaxCorrectionPairs = 10;

/// Encodes or decodes `pair`. `parameters` is the number of parameters in the model.
inline void code(Codec& codec, CorrectionPair& pair, std::size_t parameters) {
  for (PassVector* vector : {&pair.step, &pair.change}) {
    code(codec, *vector, parameters, ArrayPool());
    codec.check([&] { return vector->has_floats() && vector->size() == parameters; });
  }
  codec.fixed(pair.l2);
}

}  // namespace hogwild::sgd
