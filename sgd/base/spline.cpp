#include "sgd/base/spline.hpp"

#include <algorithm>
#include <cmath>

namespace hogwild::sgd {

// Turns the number `x` into a few features, whose weighted sum is a piecewise-linear curve with
// corners at the `knots`. Returns the index and the value of each basis function that covers x.
// Unused elements of the result have the value 0.
std::array<SplineTerm, kSplineLevels + 1> evaluate_spline_basis(std::span<const double> knots,
                                                                double x) {
  // Convert x to a position on an axis on which knot i lies at i.
  x = std::clamp(x, knots.front(), knots.back());
  const auto segments = static_cast<std::uint32_t>(knots.size() - 1);
  const std::uint32_t segment = count_points_up_to(knots.subspan(1, segments - 1), x);
  const double position = segment + (x - knots[segment]) / (knots[segment + 1] - knots[segment]);

  // Basis function 0 is a line that rises from −kSplineRise/2 to kSplineRise/2.
  std::array<SplineTerm, kSplineLevels + 1> terms{};
  terms[0].value = kSplineRise * static_cast<float>(position / segments - 0.5);

  // The other functions are nested triangles: one spans all knots, two span its halves, and so on.
  // Only one triangle of each size covers x. Find these by bisecting the knots [low, high].
  std::size_t front = 1;
  std::size_t back = kSplineLevels;
  std::uint32_t low = 0;
  std::uint32_t high = segments;
  while (high - low > 1) {
    // The triangle is 0 at `low` and `high`. Its height is chosen so that the sum of its squared
    // steps from knot to knot, height²·(1/left_width + 1/right_width), equals the same sum for the
    // line, 1/segments. An L2 penalty on the weights then penalizes the curve's steps, which keeps
    // it smooth.
    const std::uint32_t peak = (low + high) / 2;
    const double left_width = peak - low;
    const double right_width = high - peak;
    const double height =
        std::sqrt(left_width * right_width / ((left_width + right_width) * segments));
    const double fraction_of_height =
        std::min((position - low) / left_width, (high - position) / right_width);
    const SplineTerm term{.index = peak,
                          .value = kSplineRise * static_cast<float>(height * fraction_of_height)};

    // Continue in the half that contains x. Peaks to the right of x are found in descending order,
    // so they are stored from the back, which keeps the indices ascending.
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
