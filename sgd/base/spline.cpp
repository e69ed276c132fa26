#include "sgd/base/spline.hpp"

#include <algorithm>
#include <cmath>

namespace hogwild::sgd {

std::array<SplineTerm, kSplineLevels + 1> evaluate_spline_basis(std::span<const double> knots,
                                                                double x) {
  constexpr float kRise = 4.0F;  // About the range of a standardized column.
  x = std::clamp(x, knots.front(), knots.back());
  const auto segments = static_cast<std::uint32_t>(knots.size() - 1);
  const std::uint32_t segment = count_points_up_to(knots.subspan(1, segments - 1), x);
  const double position = segment + (x - knots[segment]) / (knots[segment + 1] - knots[segment]);

  std::array<SplineTerm, kSplineLevels + 1> terms{};
  terms[0].value = kRise * static_cast<float>(position / segments - 0.5);
  // The peaks approach x from both sides, so the terms are filled in from both ends.
  std::size_t front = 1;
  std::size_t back = kSplineLevels;
  for (std::uint32_t low = 0, high = segments; high - low > 1;) {
    const std::uint32_t peak = (low + high) / 2;
    const double left = peak - low;
    const double right = high - peak;
    const double height = std::sqrt(left * right / ((left + right) * segments));
    const double share = std::min((position - low) / left, (high - position) / right);
    const SplineTerm term{peak, kRise * static_cast<float>(height * share)};
    if (segment < peak) {
      terms[back--] = term;
      high = peak;
    } else {
      terms[front++] = term;
      low = peak;
    }
  }
  return terms;
}

}  // namespace hogwild::sgd
