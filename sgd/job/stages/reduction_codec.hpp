#pragma once

// Encodes the requests and answers of reductions, for messages and checkpoints.

#include <memory>

#include "sgd/base/array_pool.hpp"
#include "sgd/base/codec.hpp"
#include "sgd/job/stages/reduction.hpp"

namespace hogwild::sgd {

/// Describes the model that a reduction applies to. The model determines the shape of requests and
/// answers. Before a run exists, both pointers are null, and only kReading and kStatistics
/// reductions are possible.
struct ReduceFormat {
  std::shared_ptr<const RunSpec> spec{};
  std::shared_ptr<const UpdateRule> rule{};
  ArrayPool pool{};  ///< Allocates the vectors for decoded requests and answers.

  [[nodiscard]] RunId run() const { return spec ? spec->id : 0; }
};

/// Encodes or decodes `request`, which must match `format`.
void code(Codec& codec, ReduceRequest& request, const ReduceFormat& format);
/// Returns true if all sums in `answer` are finite (neither infinite nor NaN).
[[nodiscard]] bool has_finite_sums(const ReduceAnswer& answer);
/// Encodes or decodes `answer`, which must have the shape that `request` asks for.
void code(Codec& codec, ReduceAnswer& answer, const ReduceRequest& request,
          const ReduceFormat& format);

/// Encodes or decodes the `saved` request from which the refinement can resume, without the
/// solver's correction pairs. `saved` may be null.
void code_refinement(Codec& codec, std::shared_ptr<const ReduceRequest>& saved,
                     const RunSpec& spec);
/// Encodes or decodes the L-BFGS correction pairs of the request that code_refinement() has just
/// written or read.
void code_correction_pairs(Codec& codec, const ReduceRequest& saved, const RunSpec& spec);

}  // namespace hogwild::sgd
