#include "sgd/learn/rule/solution.hpp"

#include <algorithm>
#include <cmath>

namespace hogwild::sgd {

bool LossExpansion::is_valid(std::size_t parameters) const {
  const auto has = [](const auto& values, std::size_t count) {
    return values.size() == count &&
           std::ranges::all_of(values, [](auto value) { return std::isfinite(value); });
  };
  return unit > 0 && width > 0 && std::isfinite(unit + width + loss + squared_slope) &&
         has(slopes, parameters) && has(spreads, parameters) && has(centres, parameters) &&
         head_size <= parameters && has(head, head_size * (std::size_t{head_size} + 1) / 2);
}

}  // namespace hogwild::sgd
