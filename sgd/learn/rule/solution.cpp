#include "sgd/learn/rule/solution.hpp"

#include <algorithm>
#include <cmath>

#include "sgd/base/finite.hpp"

namespace hogwild::sgd {
namespace {

template <class Number>
bool has_finite_values(const std::vector<Number>& values, std::size_t count) {
  return values.size() == count && are_finite(values);
}

}  // namespace

bool LossExpansion::is_valid(std::size_t parameters) const {
  return has_finite_values(slopes, parameters) && is_valid_except_slopes(parameters);
}

bool LossExpansion::is_valid_except_slopes(std::size_t parameters) const {
  return unit > 0 && width > 0 && std::isfinite(unit + width + loss + squared_slope) &&
         has_finite_values(spreads, parameters) && has_finite_values(centres, parameters) &&
         head_size <= parameters && std::ranges::all_of(penalty_scales, is_penalty_scale) &&
         has_finite_values(head, head_size * (std::size_t{head_size} + 1) / 2);
}

}  // namespace hogwild::sgd
