#pragma once

// A problem is *tall* if it has so many rows per parameter that λ hardly changes the model. Its
// passes are costly, so the solver makes only those that can matter beside the sampling error.

#include <algorithm>
#include <cstdint>

#include "sgd/refinement/passes/problem.hpp"

namespace hogwild::sgd {

/// Returns true if the problem is tall. The limits are heuristics.
[[nodiscard]] inline bool is_tall(const ProblemSize& size) {
  constexpr std::uint64_t kRowsPerParameter = 1000;
  constexpr std::uint64_t kManyRows = 200'000;
  return size.rows >= std::max<std::uint64_t>(kManyRows, kRowsPerParameter * size.parameters());
}

/// Returns the number of rows that a census of a sample covers.
[[nodiscard]] inline std::uint64_t count_census_sample_rows(const ProblemSize& size) {
  return size.rows / 16;
}

}  // namespace hogwild::sgd
