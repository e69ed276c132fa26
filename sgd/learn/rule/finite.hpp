#pragma once

#include <span>

namespace hogwild::sgd {

/// Returns true if all `values` are finite. Unlike std::all_of(), this function is vectorized.
[[nodiscard]] bool are_finite(std::span<const float> values);
[[nodiscard]] bool are_finite(std::span<const double> values);

}  // namespace hogwild::sgd
