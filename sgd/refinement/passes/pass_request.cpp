#include "sgd/refinement/passes/pass_request.hpp"

#include <algorithm>
#include <cmath>
#include <numeric>
#include <utility>

#include "sgd/refinement/passes/census.hpp"
#include "sgd/refinement/passes/column_powers.hpp"
#include "sgd/refinement/passes/pass_layout.hpp"

namespace hogwild::sgd {
namespace {

/// The sizes of the parts of a PassSums.
struct SumCounts {
  std::vector<std::size_t> vectors;
  std::size_t scalars;
};

/// Returns the length of each vector, and the number of scalars, that a pass over the rows x sums
/// up for `request`. ℓ″ is the second derivative of a row's loss by its score.
SumCounts count_sums(const PassRequest& request, const ProblemSize& size) {
  switch (request.kind) {
    case PassKind::kGradient: {
      // The vector is the gradient. The scalars are totals such as the loss, then Σ ℓ″ per output.
      const std::size_t totals_before_curvatures = GradientLayout::kCurvatures;
      return {.vectors = {size.parameters()}, .scalars = totals_before_curvatures + size.outputs};
    }
    case PassKind::kCurvature: {
      // The vectors are Σ ℓ″·x and Σ ℓ″·x². The scalars are totals of sample weights, and then the
      // head, which is the dense Hessian of the leading columns, and their ColumnPowers.
      const std::size_t totals_before_head = CurvatureLayout::kHead;
      const std::size_t head_entries = count_head_sums(request.hessian.head_columns, size.outputs);
      const std::size_t powers = request.hessian.head_columns * ColumnPowers::kCount;
      return {.vectors = {size.parameters(), size.parameters()},
              .scalars = totals_before_head + head_entries + powers};
    }
    case PassKind::kCovariance: {
      // The vectors are Σ x·xᵀ·D, Σ x and Σ x², for the request's matrix D (features, directions).
      // The scalar is the total sample weight.
      const std::size_t direction_count = request.directions.size() / size.features;
      const std::size_t columns = 1 + size.features;  // The intercept has a column too.
      return {.vectors = {columns * direction_count, columns, columns}, .scalars = 1};
    }
    case PassKind::kResiduals:
      return {.vectors = {}, .scalars = ResidualLayout::kCount};
    case PassKind::kCensus:
      return {.vectors = {}, .scalars = count_census_sums(size)};
  }
  std::unreachable();
}

}  // namespace

void PassSums::add(const PassSums& other) {
  if (other.scalars.empty()) return;
  if (scalars.empty()) {
    *this = other;
    return;
  }

  for (std::size_t i = 0; i < vectors.size(); ++i) vectors[i].add(other.vectors[i]);
  std::ranges::transform(scalars, other.scalars, scalars.begin(), std::plus{});
}

bool PassSums::is_finite() const {
  return std::isfinite(std::reduce(scalars.begin(), scalars.end())) &&
         std::ranges::all_of(vectors, &PassVector::is_finite);
}

void code(Codec& codec, LossFunction& function) {
  codec.flags(function.tries_score_factors);
  codec.enumerator(function.loss);
  codec.enumerator(function.validation);
  codec.bounded(function.fold, kMaxFolds - 1);
  codec.fixed(function.width);
}

void code(Codec& codec, PassRequest& request, const ProblemSize& size, const ArrayPool& pool) {
  codec.enumerator(request.kind);
  code(codec, request.function);
  codec.flags(request.computes_in_floats, request.is_second_sample);
  codec.bounded(request.hessian.head_columns, kMaxSmallModelParameters);
  codec.counter(request.hessian.head_rows, request.hessian.diagonal_rows);
  code(codec, request.parameters, size.parameters(), pool);
  const bool has_directions = request.kind == PassKind::kCovariance;
  code(codec, request.directions, has_directions ? kMaxDirections * size.features : 0, pool);
}

void code(Codec& codec, PassSums& sums, const PassRequest& request, const ProblemSize& size,
          const ArrayPool& pool) {
  const SumCounts counts = count_sums(request, size);
  codec.reserve(sizeof(float) * std::reduce(counts.vectors.begin(), counts.vectors.end()) +
                sizeof(double) * counts.scalars);

  const std::size_t max_size = counts.vectors.empty() ? 0 : std::ranges::max(counts.vectors);
  codec.list(sums.vectors, counts.vectors.size(), max_size, pool);
  codec.raw(sums.scalars, counts.scalars);

  // Each vector must have the size and the precision that the request asks for.
  codec.check([&] {
    return std::ranges::equal(sums.vectors, counts.vectors, [&](const PassVector& sum, auto count) {
      return sum.size() == count && sum.has_floats() == request.parameters.has_floats();
    });
  });
}

bool is_valid(const LossFunction& function, const Problem& problem) {
  const bool has_classes = !is_regression(problem.loss);
  const bool is_loss_valid =
      function.loss == problem.loss || (has_classes && traits(function.loss).has_probabilities());
  const bool has_needed_rows = function.validation == Validation::kNone || problem.validation;
  const bool is_width_valid = function.width > 0.0 && std::isfinite(function.width) &&
                              (!has_classes || function.width <= 1.0);
  return is_loss_valid && has_needed_rows && is_width_valid;
}

bool is_valid(const PassRequest& request, const Problem& problem) {
  const ProblemSize& size = problem.size;
  const std::size_t directions = request.directions.size() / size.features;
  const bool are_directions_valid = request.directions.size() == directions * size.features &&
                                    directions <= kMaxDirections &&
                                    (directions > 0) == (request.kind == PassKind::kCovariance);
  const std::uint64_t head_size = request.hessian.head_columns * size.outputs;
  const bool is_head_valid = head_size <= std::min(size.parameters(), kMaxSmallModelParameters);
  const bool is_kind_valid = request.kind != PassKind::kResiduals || is_regression(problem.loss);

  return is_valid(request.function, problem) && request.parameters.size() == size.parameters() &&
         are_directions_valid && is_head_valid && is_kind_valid;
}

}  // namespace hogwild::sgd
