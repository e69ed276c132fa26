#include "sgd/refinement/methods/orthant_lbfgs.hpp"

#include <cmath>
#include <utility>

namespace hogwild::sgd {

OrthantLbfgs::OrthantLbfgs(const Problem& problem, MeanLoss& loss, std::size_t max_pairs, double l2,
                           CorrectionPairs pairs)
    : Lbfgs(loss, std::make_unique<DiagonalPreconditioner>(problem, loss), max_pairs, l2,
            std::move(pairs)),
      l1_(static_cast<float>(problem.l1)),
      scaled_l1_(tiles().take_vector<float>()) {
  for (std::size_t j = 0; j < scaled_l1_.size(); ++j) {
    scaled_l1_[j] = static_cast<float>(problem.l1 * loss.scale(j));
  }
}

ProposedStep OrthantLbfgs::propose(const LossPoint& point) {
  // Rare features have next to no curvature, and would take huge steps. So add the curvature of an
  // L2 term that pulls as hard as the L1 term on a weight of the typical size ‖w‖²/‖w‖₁.
  const double damping = l1_ * (1.0 + point.weights.l1_norm) / (1.0 + point.weights.squared_norm);

  diagonal_.prepare(point, l2());
  const FreeSet free_set = find_free_set(point, damping);
  diagonal_.restrict_to(free_set.is_free.data(), damping);

  const auto load = [&](ParameterTile tile, float* vector) {
    tile.of(vector) = tile.of(free_set.gradient.data());
  };
  const auto project = [&](ParameterTile tile, float* step) {
    return project_step(point, free_set, tile, step);
  };
  return compute_step(load, project, free_set.is_free.data());
}

// Decides which weights are free, and which go to 0. A weight w is free if a short step of
// coordinate descent would neither end at 0 nor cross 0. For the slope g of the objective without
// its L1 term, and h = curvature/kProbeLength, that step ends at
//
//     sign(pull)·max(0, |pull| − l1)/h,   pull = h·w − g
OrthantLbfgs::FreeSet OrthantLbfgs::find_free_set(const LossPoint& point, double damping) const {
  constexpr float kProbeLength = 0.1F;  // Similar columns would overshoot with full steps.
  const float* const w = point.parameters.view<float>().data();
  const float* const loss_gradient = point.gradient.view<float>().data();
  const float* const curvatures = diagonal_.diagonal();
  const float* const l1 = scaled_l1_.data();
  const auto l2 = static_cast<float>(this->l2());
  const float ridge = l2 + static_cast<float>(damping);

  Array<float> is_free = tiles().take_vector<float>();
  Array<float> gradient = tiles().take_vector<float>();
  tiles().for_each([&, ridge](ParameterTile tile) {
    if (!tile.has_weights()) {  // Intercepts have no penalty, and are always free.
      tile.of(is_free.data()) = 1.0F;
      tile.of(gradient.data()) = tile.of(loss_gradient);
      return;
    }

    for (std::size_t j = tile.first; j < tile.first + tile.size; ++j) {
      const float slope = loss_gradient[j] + l2 * w[j];
      const float pull = (curvatures[j] + ridge) * (1 / kProbeLength) * w[j] - slope;
      const bool ends_nonzero = std::abs(pull) > l1[j];
      const bool keeps_sign = pull * w[j] >= 0.0F;
      is_free[j] = (ends_nonzero & keeps_sign) ? 1.0F : 0.0F;  // `&` avoids a branch.
      gradient[j] = is_free[j] * (slope + std::copysign(l1[j], pull));
    }
  });
  return {std::move(is_free), std::move(gradient)};
}

// Corrects one `tile` of the `step` of L-BFGS for the L1 term, and returns the slope of the
// objective along that part of the step.
double OrthantLbfgs::project_step(const LossPoint& point, const FreeSet& free_set,
                                  ParameterTile tile, float* step) const {
  const float* const w = point.parameters.view<float>().data();
  const float* const loss_gradient = point.gradient.view<float>().data();
  if (!tile.has_weights()) return (tile.of(loss_gradient) * tile.of(step)).sum();

  // Weights that are not free go to 0. A weight at 0 may leave it only downhill.
  const float* const is_free = free_set.is_free.data();
  const float* const gradient = free_set.gradient.data();
  for (std::size_t j = tile.first; j < tile.first + tile.size; ++j) {
    const bool leaves_zero_uphill = (w[j] == 0.0F) & (step[j] * gradient[j] > 0.0F);
    const bool ends_at_zero = (is_free[j] == 0.0F) | leaves_zero_uphill;
    step[j] = ends_at_zero ? -w[j] : step[j];
  }

  // The slope is Σ (∇loss + l2·w + l1·sign(w))·step. A weight at 0 takes the sign of its step.
  const float* const l1 = scaled_l1_.data();
  const auto l2 = static_cast<float>(this->l2());
  return vector_math::sum(tile.size, [&](std::size_t i) {
    const std::size_t j = tile.first + i;
    const float sign_source = w[j] == 0.0F ? step[j] : w[j];
    return (loss_gradient[j] + l2 * w[j] + std::copysign(l1[j], sign_source)) * step[j];
  });
}

PassVector OrthantLbfgs::advance(const LossPoint& point, double length) {
  const float* const w = point.parameters.view<float>().data();
  Array<float> moved = take_step(point, length);

  // A weight that would change its sign stops at 0.
  tiles().for_each([&](ParameterTile tile) {
    if (!tile.has_weights()) return;
    for (std::size_t j = tile.first; j < tile.first + tile.size; ++j) {
      moved[j] = moved[j] * w[j] < 0.0F ? 0.0F : moved[j];
    }
  });
  return PassVector(std::move(moved));
}

}  // namespace hogwild::sgd
