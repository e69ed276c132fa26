#include "sgd/refinement/methods/lbfgs.hpp"

#include <algorithm>
#include <array>
#include <cmath>
#include <numeric>
#include <utility>

namespace hogwild::sgd {
namespace {

// Reading several vectors from memory in parallel is much faster than reading them one after the
// other, so the loops below process four pairs together. Missing pairs repeat the last one.
constexpr std::size_t kGroupSize = 4;

/// Returns pointers to `tile` in the vector `member` (s or y) of the four pairs from `first` on.
std::array<const float*, kGroupSize> view_group(std::span<const CorrectionPair> pairs,
                                                PassVector CorrectionPair::* member,
                                                std::size_t first, ParameterTile tile) {
  std::array<const float*, kGroupSize> group{};
  for (std::size_t k = 0; k < kGroupSize; ++k) {
    const CorrectionPair& pair = pairs[std::min(first + k, pairs.size() - 1)];
    group[k] = (pair.*member).view<float>().data() + tile.first;
  }
  return group;
}

/// Adds (pairs[i].*member)·vector to dots[i] for each pair i, using only the elements in `tile`.
void add_dots(std::span<const CorrectionPair> pairs, PassVector CorrectionPair::* member,
              ParameterTile tile, const float* vector, double* dots) {
  using Lanes = Eigen::Array<float, 8, 1>;
  vector += tile.first;
  for (std::size_t first = 0; first < pairs.size(); first += kGroupSize) {
    const auto group = view_group(pairs, member, first, tile);

    // Multiply eight elements at a time, for a group of four pairs.
    Lanes sums[kGroupSize] = {Lanes::Zero(), Lanes::Zero(), Lanes::Zero(), Lanes::Zero()};
    std::size_t i = 0;
    for (; i + Lanes::SizeAtCompileTime <= tile.size; i += Lanes::SizeAtCompileTime) {
#pragma GCC unroll 4
      for (std::size_t k = 0; k < kGroupSize; ++k) {
        sums[k] += Lanes::Map(group[k] + i) * Lanes::Map(vector + i);
      }
    }

    // Add up the lanes and the remaining elements. The last group may have fewer than four pairs.
    for (std::size_t k = 0; k < std::min(kGroupSize, pairs.size() - first); ++k) {
      dots[first + k] +=
          std::inner_product(vector + i, vector + tile.size, group[k] + i, sums[k].sum());
    }
  }
}

/// Sets `vector` to scale·vector − Σ amounts_i·(the `member` of pair i), within `tile`.
void subtract_multiples(std::span<const CorrectionPair> pairs, PassVector CorrectionPair::* member,
                        const double* amounts, ParameterTile tile, float scale, float* vector) {
  if (pairs.empty()) tile.of(vector) *= scale;

  float* const __restrict out = vector + tile.first;
  for (std::size_t first = 0; first < pairs.size(); first += kGroupSize) {
    // Subtract four vectors at a time. If fewer pairs are left, the other factors stay 0.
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
    scale = 1.0F;  // The first group has applied the scale.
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

  // The gradient of the objective is ∇loss + l2·w.
  const auto gradient = [&](ParameterTile tile) {
    return tile.of(point.gradient.view<float>().data()) +
           tile_l2(tile) * tile.of(point.parameters.view<float>().data());
  };
  const auto load = [&](ParameterTile tile, float* vector) { tile.of(vector) = gradient(tile); };
  const auto measure_slope = [&](ParameterTile tile, float* step) {
    return (gradient(tile) * tile.of(step)).sum();
  };
  return compute_step(load, measure_slope);
}

// Converts the pairs to the present L2 strength, so that they survive a change of λ. The L2 term
// contributes exactly l2·s to y, so y ← y + (new l2 − old l2)·s for the weights.
void Lbfgs::adapt_pairs_to_l2() {
  for (std::size_t i = 0; i < pairs_.size(); ++i) {
    if (pairs_[i].l2 == l2_) continue;

    const auto increase = static_cast<float>(l2_ - pairs_[i].l2);
    Array<float> change = tiles().take_vector<float>();
    tiles().for_each([&](ParameterTile tile) {
      tile.of(change.data()) = tile.of(y(i)) + (tile.has_weights() ? increase : 0) * tile.of(s(i));
    });
    pairs_[i] = {pairs_[i].step, PassVector(std::move(change)), l2_};
    cached_pair_count_ = 0;
  }
}

// Loads the gradient g into `step_`, and returns s_i·g for each pair i of a past step s_i and its
// change y_i of the gradient. To read the pairs only once, the same sweep stores the missing
// s_i·y_j (i ≤ j) in product(i, j), for the two loops of compute_step(). `is_free` is null, or a
// mask with 1 for each parameter that may move.
Lbfgs::Coefficients Lbfgs::load_gradient(const LoadGradient& load, const float* is_free) {
  // Products over only the free parameters cannot be cached, because the mask changes in each step.
  const bool is_masked = is_free != nullptr;
  const std::size_t count = pairs_.size();
  const std::size_t cached = is_masked ? 0 : cached_pair_count_;
  Array<float> masked_y = is_masked ? tiles().take_vector<float>() : Array<float>();

  // The sums are a matrix (1 + count, count). Row 0 has s_i·g, and row 1 + j has s_i·y_j.
  const auto sums = tiles().sum(count * (1 + count), [&](ParameterTile tile, double* dots) {
    load(tile, step_.data());
    add_dots(pairs_, &CorrectionPair::step, tile, step_.data(), dots);
    for (std::size_t j = cached; j < count; ++j) {
      if (is_masked) tile.of(masked_y.data()) = tile.of(y(j)) * tile.of(is_free);
      const float* const y_j = is_masked ? masked_y.data() : y(j);
      add_dots(std::span(pairs_).first(j + 1), &CorrectionPair::step, tile, y_j,
               dots + (1 + j) * count);
    }
  });

  Coefficients s_dot_gradient = Coefficients::Zero();
  for (std::size_t i = 0; i < count; ++i) {
    s_dot_gradient.data()[i] = sums[i];
    for (std::size_t j = std::max(i, cached); j < count; ++j) {
      product(i, j) = sums[(1 + j) * count + i];
    }
  }
  cached_pair_count_ = is_masked ? 0 : count;
  return s_dot_gradient;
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

    // Only the free parameters of y count.
    Array<float> change = tiles().take_vector<float>();
    tiles().for_each(
        [&](ParameterTile tile) { tile.of(change.data()) = tile.of(y(i)) * tile.of(is_free); });
    return curvature / preconditioner_->measure_inverse(change.span());
  }
  return 1.0;
}

// Returns value/(s·y) for `pair`. Returns 0 unless that curvature is positive, which leaves the
// pair out and keeps the approximate Hessian positive definite.
double Lbfgs::divide_by_curvature(double value, std::size_t pair) {
  return product(pair, pair) > 0.0 ? value / product(pair, pair) : 0.0;
}

// Returns α_i = (s_i·g − Σ_{j>i} α_j·s_i·y_j)/(s_i·y_i), from the newest pair to the oldest.
Lbfgs::Coefficients Lbfgs::run_backward_loop(Coefficients s_dot_gradient) {
  Coefficients alpha = Coefficients::Zero();
  for (std::size_t i = pairs_.size(); i-- > 0;) {
    double dot = s_dot_gradient.data()[i];
    for (std::size_t j = i + 1; j < pairs_.size(); ++j) dot -= alpha.data()[j] * product(i, j);
    alpha.data()[i] = divide_by_curvature(dot, i);
  }
  return alpha;
}

// Returns α_i − β_i, where β_i = (γ·y_i·r + Σ_{j<i} (α_j − β_j)·s_j·y_i)/(s_i·y_i).
Lbfgs::Coefficients Lbfgs::run_forward_loop(Coefficients alpha, double gamma,
                                            std::span<const double> y_dot_r) {
  Coefficients differences = Coefficients::Zero();
  for (std::size_t i = 0; i < pairs_.size(); ++i) {
    double dot = gamma * y_dot_r[i];
    for (std::size_t j = 0; j < i; ++j) dot += differences.data()[j] * product(j, i);
    const double beta = divide_by_curvature(dot, i);
    differences.data()[i] = alpha.data()[i] - beta;
  }
  return differences;
}

// Computes the step by the two-loop recursion (Nocedal and Wright 2006, algorithm 7.4), from the
// gradient g, the preconditioner M, and the past changes s_i of the parameters and y_i of the
// gradient. The two loops need only dot products. `step_` holds g, q, r and the step in turn.
//
// `load` writes one tile (a range of elements) of g. `finish` may adjust a tile of the step, and
// returns the objective's slope along it. `is_free` is null, or has 0 for each fixed parameter.
ProposedStep Lbfgs::compute_step(const LoadGradient& load, const FinishStep& finish,
                                 const float* is_free) {
  adapt_pairs_to_l2();
  if (step_.size() == 0) step_ = tiles().take_vector<float>();
  float* const vector = step_.data();

  // The first loop: q = g − Σ α_i·y_i.
  const Coefficients s_dot_gradient = load_gradient(load, is_free);
  const Coefficients alpha = run_backward_loop(s_dot_gradient);
  tiles().for_each([&](ParameterTile tile) {
    subtract_multiples(pairs_, &CorrectionPair::change, alpha.data(), tile, /*scale=*/1.0F, vector);
    if (is_free != nullptr) tile.of(vector) *= tile.of(is_free);
  });

  // The initial inverse Hessian is γ·M⁻¹. Compute r = M⁻¹·q; γ is applied below.
  const double gamma = measure_scale(is_free);
  preconditioner_->solve(step_.span());

  // The second loop: step = −γ·r − Σ (α_i − β_i)·s_i.
  const auto y_dot_r = tiles().sum(pairs_.size(), [&](ParameterTile tile, double* dots) {
    add_dots(pairs_, &CorrectionPair::change, tile, vector, dots);
  });
  const Coefficients alpha_minus_beta = run_forward_loop(alpha, gamma, y_dot_r);
  enum : std::uint8_t { kSlope, kSquaredNorm, kSumCount };
  const auto totals = tiles().sum(kSumCount, [&](ParameterTile tile, double* sums) {
    subtract_multiples(pairs_, &CorrectionPair::step, alpha_minus_beta.data(), tile,
                       /*scale=*/static_cast<float>(-gamma), vector);
    sums[kSlope] += finish(tile, vector);
    sums[kSquaredNorm] += tile.of(vector).square().sum();
  });

  return {.slope = totals[kSlope], .norm = std::sqrt(totals[kSquaredNorm])};
}

// Discards the preconditioner every few steps, unless the Hessian is constant. This is not part of
// propose(), because a stale preconditioner suffices to tell that no further step is needed.
bool Lbfgs::discard_stale_curvature() {
  // The interval is a heuristic: a fresh preconditioner gives better steps, but costs a pass.
  constexpr std::size_t kStepsPerPreconditioner = 8;
  if (preconditioner_age_ < kStepsPerPreconditioner || traits(loss_.function().loss).is_quadratic) {
    return false;
  }
  return discard_preconditioner();
}

// Removes the oldest pair, and its row and column of the cached products.
void Lbfgs::drop_oldest_pair() {
  constexpr Eigen::Index kKept = kMaxCorrectionPairs - 1;
  pairs_.erase(pairs_.begin());
  products_.topLeftCorner<kKept, kKept>() = products_.bottomRightCorner<kKept, kKept>().eval();
  if (cached_pair_count_ > 0) --cached_pair_count_;
}

Array<float> Lbfgs::take_step(const LossPoint& point, double length) {
  // Make room for the next pair now, so that the pass that evaluates this step can reuse the
  // memory.
  while (pairs_.size() >= max_pairs_) drop_oldest_pair();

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

// Appends the pair s = Δparameters, y = Δ(gradient of the loss) + l2·s.
void Lbfgs::update(const LossPoint& before, const LossPoint& after, bool /*was_predicted*/) {
  ++preconditioner_age_;

  // The line search and rounding have changed the proposed step, so only its memory is reused.
  Array<float> step = std::move(step_);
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

// Dividing the parameters by a factor divides s by that factor, and multiplies the gradient of the
// loss by it. The L2 term does not convert like that, so it is removed from y, and
// adapt_pairs_to_l2() adds the new term.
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
    pairs_[pair] = {
        .step = PassVector(std::move(step)), .change = PassVector(std::move(change)), .l2 = 0.0};
  }

  cached_pair_count_ = 0;
  preconditioner_->rescale(factors);
}

void Lbfgs::reset() {
  pairs_.clear();
  cached_pair_count_ = 0;
  step_ = {};
  discard_preconditioner();
}

}  // namespace hogwild::sgd
