#include "sgd/finish/methods/lbfgs.hpp"

#include <algorithm>
#include <array>
#include <cmath>
#include <numeric>
#include <utility>

namespace hogwild::sgd {
namespace {

// Memory delivers several vectors at once much faster than one after the other, so the loops below
// read the vectors of four pairs together. Missing pairs repeat the last one.
constexpr std::size_t kGroupSize = 4;

/// Returns one `member` of the pairs from `first` on, in `tile`.
std::array<const float*, kGroupSize> view_group(std::span<const CorrectionPair> pairs,
                                                PassVector CorrectionPair::*member,
                                                std::size_t first, ParameterTile tile) {
  std::array<const float*, kGroupSize> group{};
  for (std::size_t k = 0; k < kGroupSize; ++k) {
    const CorrectionPair& pair = pairs[std::min(first + k, pairs.size() - 1)];
    group[k] = (pair.*member).view<float>().data() + tile.first;
  }
  return group;
}

/// Adds to each of `dots` the product of one pair's `member` with `vector`, within `tile`.
void add_dots(std::span<const CorrectionPair> pairs, PassVector CorrectionPair::*member,
              ParameterTile tile, const float* vector, double* dots) {
  using Lanes = Eigen::Array<float, 8, 1>;
  vector += tile.first;
  for (std::size_t first = 0; first < pairs.size(); first += kGroupSize) {
    const auto group = view_group(pairs, member, first, tile);
    Lanes sums[kGroupSize] = {Lanes::Zero(), Lanes::Zero(), Lanes::Zero(), Lanes::Zero()};
    std::size_t i = 0;
    for (; i + Lanes::SizeAtCompileTime <= tile.size; i += Lanes::SizeAtCompileTime) {
#pragma GCC unroll 4
      for (std::size_t k = 0; k < kGroupSize; ++k) {
        sums[k] += Lanes::Map(group[k] + i) * Lanes::Map(vector + i);
      }
    }
    for (std::size_t k = 0; k < std::min(kGroupSize, pairs.size() - first); ++k) {
      dots[first + k] +=
          std::inner_product(vector + i, vector + tile.size, group[k] + i, sums[k].sum());
    }
  }
}

/// Sets `vector` to scale·vector − Σ amounts_i·(the `member` of pair i), within `tile`.
void subtract_multiples(std::span<const CorrectionPair> pairs, PassVector CorrectionPair::*member,
                        const double* amounts, ParameterTile tile, float scale, float* vector) {
  if (pairs.empty()) tile.of(vector) *= scale;
  float* const __restrict out = vector + tile.first;
  for (std::size_t first = 0; first < pairs.size(); first += kGroupSize, scale = 1.0F) {
    const auto [a, b, c, d] = view_group(pairs, member, first, tile);
    float factors[kGroupSize] = {};
    for (std::size_t k = 0; k < std::min(kGroupSize, pairs.size() - first); ++k) {
      factors[k] = static_cast<float>(amounts[first + k]);
    }
#pragma GCC ivdep
    for (std::size_t i = 0; i < tile.size; ++i) {
      out[i] = scale * out[i] -
               ((factors[0] * a[i] + factors[1] * b[i]) + (factors[2] * c[i] + factors[3] * d[i]));
    }
  }
}

}  // namespace

Lbfgs::Lbfgs(MeanLoss& loss, std::unique_ptr<Preconditioner> preconditioner, std::size_t max_pairs,
             double l2, CorrectionPairs pairs)
    : loss_(loss),
      preconditioner_(std::move(preconditioner)),
      max_pairs_(max_pairs),
      l2_(l2),
      pairs_(std::move(pairs)) {
  products_.setZero();
}

const float* Lbfgs::s(std::size_t pair) const { return pairs_[pair].step.view<float>().data(); }
const float* Lbfgs::y(std::size_t pair) const { return pairs_[pair].change.view<float>().data(); }

ProposedStep Lbfgs::propose(const LossPoint& point) {
  preconditioner_->prepare(point, l2_);
  const auto gradient = [&](ParameterTile tile) {
    return tile.of(point.gradient.view<float>().data()) +
           tile_l2(tile) * tile.of(point.parameters.view<float>().data());
  };
  return compute_step(
      [&](ParameterTile tile, float* vector) { tile.of(vector) = gradient(tile); },
      [&](ParameterTile tile, float* step) { return (gradient(tile) * tile.of(step)).sum(); });
}

// The Hessian of the L2 term is known, so the pairs of one strength also serve another.
void Lbfgs::adapt_pairs_to_l2() {
  for (std::size_t i = 0; i < pairs_.size(); ++i) {
    if (pairs_[i].l2 == l2_) continue;
    const auto increase = static_cast<float>(l2_ - pairs_[i].l2);
    Array<float> change = tiles().take_vector<float>();
    tiles().for_each([&](ParameterTile tile) {
      tile.of(change.data()) = tile.of(y(i)) + (tile.has_weights() ? increase : 0) * tile.of(s(i));
    });
    pairs_[i] = {pairs_[i].step, PassVector(std::move(change)), l2_};
    known_products_ = 0;
  }
}

// Loads the gradient g into `step_`, and returns s_i·g. The same sweep completes `products_`.
Lbfgs::Coefficients Lbfgs::load_gradient(const LoadGradient& load, const float* is_free) {
  const std::size_t count = pairs_.size();
  const std::size_t known = is_free != nullptr ? 0 : known_products_;
  Array<float> buffer = is_free != nullptr ? tiles().take_vector<float>() : Array<float>();
  float* const masked = buffer.data();
  const auto sums = tiles().sum(count * (1 + count), [&](ParameterTile tile, double* dots) {
    load(tile, step_.data());
    add_dots(pairs_, &CorrectionPair::step, tile, step_.data(), dots);
    for (std::size_t j = known; j < count; ++j) {
      if (masked != nullptr) tile.of(masked) = tile.of(y(j)) * tile.of(is_free);
      add_dots(std::span(pairs_).first(j + 1), &CorrectionPair::step, tile,
               masked != nullptr ? masked : y(j), dots + (1 + j) * count);
    }
  });
  Coefficients along_steps = Coefficients::Zero();
  for (std::size_t i = 0; i < count; ++i) {
    along_steps.data()[i] = sums[i];
    for (std::size_t j = std::max(i, known); j < count; ++j) {
      product(i, j) = sums[(1 + j) * count + i];
    }
  }
  known_products_ = is_free != nullptr ? 0 : count;
  return along_steps;
}

// Returns s·y / (y·M⁻¹·y) for the newest pair with a positive curvature, which fits the
// preconditioner M to that pair (Nocedal and Wright 2006, equation 7.20).
double Lbfgs::measure_scale(const float* is_free) const {
  for (std::size_t i = pairs_.size(); i-- > 0;) {
    const double curvature = products_.diagonal()[static_cast<Eigen::Index>(i)];
    if (!(curvature > 0.0)) continue;
    if (is_free == nullptr) {
      return curvature / preconditioner_->measure_inverse(pairs_[i].change.view<float>());
    }
    Array<float> change = tiles().take_vector<float>();
    tiles().for_each(
        [&](ParameterTile tile) { tile.of(change.data()) = tile.of(y(i)) * tile.of(is_free); });
    return curvature / preconditioner_->measure_inverse(change.span());
  }
  return 1.0;
}

// The step is −(γ·r + Σ (α_i − β_i)·s_i), where r = M⁻¹·(g − Σ α_i·y_i). The symbols are those of
// Nocedal and Wright (2006), algorithm 7.4. A pair without a positive curvature gets no share.
ProposedStep Lbfgs::compute_step(const LoadGradient& load, const FinishStep& finish,
                                 const float* is_free) {
  const std::size_t count = pairs_.size();
  adapt_pairs_to_l2();
  if (step_.size() == 0) step_ = tiles().take_vector<float>();
  float* const vector = step_.data();
  const auto divide = [&](double dot, std::size_t i) {
    return product(i, i) > 0.0 ? dot / product(i, i) : 0.0;
  };
  Coefficients coefficients = load_gradient(load, is_free);
  double* const alpha = coefficients.data();
  for (std::size_t i = count; i-- > 0;) {
    for (std::size_t j = i + 1; j < count; ++j) alpha[i] -= alpha[j] * product(i, j);
    alpha[i] = divide(alpha[i], i);
  }
  tiles().for_each([&](ParameterTile tile) {
    subtract_multiples(pairs_, &CorrectionPair::change, alpha, tile, 1.0F, vector);
    if (is_free != nullptr) tile.of(vector) *= tile.of(is_free);
  });
  const double gamma = measure_scale(is_free);
  preconditioner_->solve(step_.span());
  const auto along_changes = tiles().sum(count, [&](ParameterTile tile, double* dots) {
    add_dots(pairs_, &CorrectionPair::change, tile, vector, dots);
  });
  for (std::size_t i = 0; i < count; ++i) {  // Replaces α_i by α_i − β_i.
    double dot = gamma * along_changes[i];
    for (std::size_t j = 0; j < i; ++j) dot += alpha[j] * product(j, i);
    alpha[i] -= divide(dot, i);
  }
  const auto totals = tiles().sum(2, [&](ParameterTile tile, double* sums) {
    subtract_multiples(pairs_, &CorrectionPair::step, alpha, tile, static_cast<float>(-gamma),
                       vector);
    sums[0] += finish(tile, vector);
    sums[1] += tile.of(vector).square().sum();
  });
  return {.slope = totals[0], .norm = std::sqrt(totals[1])};
}

// An old preconditioner can tell that no step is needed, so a new one waits until one is.
bool Lbfgs::refresh() {
  constexpr std::size_t kStepsPerPreconditioner = 8;
  if (preconditioner_age_ < kStepsPerPreconditioner || traits(loss_.function().loss).is_quadratic) {
    return false;
  }
  preconditioner_age_ = 0;
  return preconditioner_->discard();
}

// The oldest pair goes before the step is evaluated, so that its memory serves that pass.
Array<float> Lbfgs::take_step(const LossPoint& point, double length) {
  while (pairs_.size() >= max_pairs_) {
    constexpr Eigen::Index kKept = kMaxCorrectionPairs - 1;
    pairs_.erase(pairs_.begin());
    products_.topLeftCorner<kKept, kKept>() = products_.bottomRightCorner<kKept, kKept>().eval();
    if (known_products_ > 0) --known_products_;
  }
  Array<float> moved = tiles().take_vector<float>();
  tiles().for_each([&](ParameterTile tile) {
    tile.of(moved.data()) = tile.of(point.parameters.view<float>().data()) +
                            static_cast<float>(length) * tile.of(step_.data());
  });
  return moved;
}

PassVector Lbfgs::advance(const LossPoint& point, double length) {
  return PassVector(take_step(point, length));
}

void Lbfgs::update(const LossPoint& before, const LossPoint& after, bool /*was_predicted*/) {
  ++preconditioner_age_;
  Array<float> step = std::move(step_);  // Rounding has changed the step, so it is overwritten.
  Array<float> change = tiles().take_vector<float>();
  tiles().for_each([&](ParameterTile tile) {
    const auto difference = [&](const PassVector& from, const PassVector& to) {
      return tile.of(to.view<float>().data()) - tile.of(from.view<float>().data());
    };
    tile.of(step.data()) = difference(before.parameters, after.parameters);
    tile.of(change.data()) =
        difference(before.gradient, after.gradient) + tile_l2(tile) * tile.of(step.data());
  });
  pairs_.push_back({PassVector(std::move(step)), PassVector(std::move(change)), l2_});
}

// Only the loss is the same function as before, so the pairs lose their L2 term.
void Lbfgs::rescale(const Eigen::VectorXd& factors) {
  for (std::size_t pair = 0; pair < pairs_.size(); ++pair) {
    Array<float> step = tiles().take_vector<float>();
    Array<float> change = tiles().take_vector<float>();
    tiles().for_each([&](ParameterTile tile) {
      const auto factor = tile.of(factors.data()).cast<float>();
      const float l2 = tile.has_weights() ? static_cast<float>(pairs_[pair].l2) : 0.0F;
      tile.of(step.data()) = tile.of(s(pair)) / factor;
      tile.of(change.data()) = (tile.of(y(pair)) - l2 * tile.of(s(pair))) * factor;
    });
    pairs_[pair] = {PassVector(std::move(step)), PassVector(std::move(change))};
  }
  known_products_ = 0;
  preconditioner_->rescale(factors);
}

void Lbfgs::reset() {
  pairs_.clear();
  known_products_ = 0;
  preconditioner_age_ = 0;
  step_ = {};
  preconditioner_->discard();
}

}  // namespace hogwild::sgd
