#pragma once

#include "sgd/base/error.hpp"
#include "sgd/model/model_file.hpp"

namespace hogwild::sgd {

/// Exports the labels, weights and intercepts of `model` in LIBLINEAR's text format, in chunks. All
/// numbers are exact. liblinear-predict can use the result if the labels are integers; for a
/// multilabel model, it prints only one label.
///
/// Returns the first error from `write`, if any. The format stores zero weights explicitly, so the
/// output can be very large. If it would contain more than 2²⁸ numbers, the function fails without
/// writing anything.
[[nodiscard]] WriteResult write_liblinear(const LinearModel& model, const ByteSink& write);

}  // namespace hogwild::sgd
