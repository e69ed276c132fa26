#pragma once

#include "sgd/base/error.hpp"
#include "sgd/model/model_file.hpp"

namespace hogwild::sgd {

/// Exports `model` in LIBLINEAR's text format, in chunks, so that liblinear-predict gives the
/// labels of a Predictor. That format has only weights and intercepts, so these also include the
/// threshold and the scores of values that training has not seen.
///
/// Returns the first error from `write`, if any. Fails without writing anything if the format
/// cannot express the model, or would have more than 2²⁸ numbers, as it also stores zero weights.
[[nodiscard]] WriteResult write_liblinear(const LinearModel& model, const ByteSink& write);

}  // namespace hogwild::sgd
