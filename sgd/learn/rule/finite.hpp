#pragma once

#include <span>

namespace hogwild::sgd {

/// Returns true if none of `values` is infinite or NaN. Unlike std::all_of(), it is vectorized.
[[nodiscard]] bool are_finite(std::span<const float> values);
[[nodiscard]] bool are_finite(std::span<const double> values);

}  // namespace hogwild::sgd
