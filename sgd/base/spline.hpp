#pragma once

// A basis for piecewise-linear curves.
//
// A curve with m segments has m basis functions. Function 0 rises by the same amount in each
// segment. The others are nested triangles (the Faber-Schauder basis): the first spans all knots
// and peaks at the middle knot, the next two each span one half, and so on. Function i peaks at
// knot i.
//
// The heights of the triangles are chosen so that an L2 penalty on the weights penalizes the
// differences between neighbouring knots, which keeps the curve smooth. One ramp per segment would
// give the same model, but with m nonzeros per row instead of 1 + log2(m). One narrow triangle per
// knot would not smooth at all.

#include <array>
#include <cstddef>
#include <cstdint>
#include <span>

namespace hogwild::sgd {

inline constexpr std::size_t kSplineLevels = 4;
inline constexpr std::size_t kMinKnots = 3;
inline constexpr std::size_t kMaxKnots = (1U << kSplineLevels) + 1;
/// The total rise of basis function 0 from the first knot to the last. (All other basis functions
/// are 0 at these two knots.) It roughly equals the range of a standardized column.
inline constexpr float kSplineRise = 4.0F;

/// Returns the number of elements in the sorted `points` that are less than or equal to `number`.
/// Unlike std::upper_bound(), the search does not branch on `number`.
[[nodiscard]] inline std::uint32_t count_points_up_to(std::span<const double> points,
                                                      double number) {
  if (points.empty()) return 0;

  // Binary search in [first, first + size) for the last point that is at most `number`.
  std::size_t first = 0;
  for (std::size_t size = points.size(); size > 1; size -= size / 2) {
    first += points[first + size / 2] <= number ? size / 2 : 0;
  }
  return static_cast<std::uint32_t>(first) + (points[first] <= number ? 1U : 0U);
}

/// The value of one basis function.
struct SplineTerm {
  std::uint32_t index = 0;
  float value = 0.0F;
};

/// Evaluates the basis functions at `x`, which is clamped to the range of the knots. The nonzero
/// terms are ordered by index.
/// REQUIRES: `knots` is strictly ascending and has between kMinKnots and kMaxKnots elements.
[[nodiscard]] std::array<SplineTerm, kSplineLevels + 1> evaluate_spline_basis(
    std::span<const double> knots, double x);

}  // namespace hogwild::sgd
