#pragma once

#include <span>
#include <vector>

#include "sgd/data/crosses/cross.hpp"

namespace hogwild::sgd {

/// Returns the charts whose sum is the contribution of the listed cells of `cross`. There are
/// several if a factor is a whole date, and none if all cells are hashed.
[[nodiscard]] std::vector<ChartPlan> plan_cross_charts(const Cross& cross,
                                                       std::span<const Column> columns,
                                                       CrossFeatures features);

}  // namespace hogwild::sgd
