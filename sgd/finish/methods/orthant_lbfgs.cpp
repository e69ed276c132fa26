#include "sgd/finish/methods/orthant_lbfgs.hpp"

#include <cmath>

namespace hogwild::sgd {

ProposedStep OrthantLbfgs::propose(const LossPoint& point) {
  const float* const w = point.parameters.view<float>().data();
  const float* const loss_gradient = point.gradient.view<float>().data();
  const auto l2 = static_cast<float>(this->l2());
  // Rare features have next to no curvature. They get that of an L2 term which pulls a typical
  // weight as hard as the L1 term does.
  const double damping = l1_ * (1.0 + point.weights.l1_norm) / (1.0 + point.weights.squared_norm);
  diagonal_.prepare(point, this->l2());
  const float* const curvatures = diagonal_.diagonal();
  Array<float> is_free = tiles().take_vector<float>();
  Array<float> gradient = tiles().take_vector<float>();  // Includes the L1 term of free weights.
  tiles().for_each([&, ridge = l2 + static_cast<float>(damping)](ParameterTile tile) {
    if (!tile.has_weights()) {
      tile.of(is_free.data()) = 1.0F;
      tile.of(gradient.data()) = tile.of(loss_gradient);
      return;
    }
    // A weight is free if a short step of coordinate descent would neither end at 0 nor cross it.
    constexpr float kProbeLength = 0.1F;  // Similar columns would overshoot with full steps.
    for (std::size_t j = tile.first; j < tile.first + tile.size; ++j) {
      const float smooth = loss_gradient[j] + l2 * w[j];
      const float pull = (curvatures[j] + ridge) * (1 / kProbeLength) * w[j] - smooth;
      is_free[j] = (std::abs(pull) > l1_) & (pull * w[j] >= 0.0F) ? 1.0F : 0.0F;
      gradient[j] = is_free[j] * (smooth + std::copysign(l1_, pull));
    }
  });
  diagonal_.restrict_to(is_free.data(), damping);
  const auto finish_step = [&](ParameterTile tile, float* step) -> double {
    if (!tile.has_weights()) return (tile.of(loss_gradient) * tile.of(step)).sum();
    for (std::size_t j = tile.first; j < tile.first + tile.size; ++j) {
      const bool leaves_zero_uphill = (w[j] == 0.0F) & (step[j] * gradient[j] > 0.0F);
      step[j] = (is_free[j] == 0.0F) | leaves_zero_uphill ? -w[j] : step[j];
    }
    return vector_math::sum(tile.size, [&](std::size_t i) {
      const std::size_t j = tile.first + i;
      const float side = w[j] == 0.0F ? step[j] : w[j];
      return (loss_gradient[j] + l2 * w[j] + std::copysign(l1_, side)) * step[j];
    });
  };
  return compute_step(
      [&](ParameterTile tile, float* vector) { tile.of(vector) = tile.of(gradient.data()); },
      finish_step, is_free.data());
}

PassVector OrthantLbfgs::advance(const LossPoint& point, double length) {
  const float* const w = point.parameters.view<float>().data();
  Array<float> moved = take_step(point, length);
  tiles().for_each([&](ParameterTile tile) {
    if (!tile.has_weights()) return;
    for (std::size_t j = tile.first; j < tile.first + tile.size; ++j) {
      moved[j] = moved[j] * w[j] < 0.0F ? 0.0F : moved[j];
    }
  });
  return PassVector(std::move(moved));
}

}  // namespace hogwild::sgd
