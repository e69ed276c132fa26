#pragma once

// A Poisson model predicts e^score, so one value far along a long-tailed column can give a rate
// that exceeds all training rows by many orders of magnitude. Predictions are therefore bounded.
// Training ignores the bound, so that the weights remain those of plain Poisson regression.

#include <optional>

#include "sgd/rows/training/value_sketch.hpp"

namespace hogwild::sgd {

struct LinearModel;

/// Returns LinearModel::max_rate for a model of the training `rates`, which are counts per unit of
/// exposure. For an update, `initial` is the earlier model, and `rates` include the summary of its
/// rows if it has one. Returns nullopt if no rate is positive, or if the earlier rates are unknown.
[[nodiscard]] std::optional<double> choose_max_rate(const ValueSketch& rates,
                                                    const LinearModel* initial);

}  // namespace hogwild::sgd
