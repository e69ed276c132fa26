#include "sgd/refinement/methods/diagonal_preconditioner.hpp"

#include <algorithm>
#include <cmath>
#include <numeric>
#include <utility>

namespace hogwild::sgd {
namespace {

/// Returns a generous estimate of the curvature ℓ″ of one row at `point`. For the logistic loss, ℓ″
/// is at most ℓ. A constant would dwarf the curvature of separated rows, and freeze the intercepts.
double estimate_row_curvature(const MeanLoss& loss, const LossPoint& point) {
  if (!traits(loss.function().loss).has_probabilities()) return loss.row_factor();

  constexpr double kLossOverMean = 10;
  return std::min(loss.row_factor(), std::max(kHessianDamping, kLossOverMean * point.loss));
}

/// Returns the root mean square of the nonzeros of the rows, each row weighted by its curvature.
/// The Hessian's diagonal sums to mean(ℓ″·‖x‖²) over the weights, and to mean(ℓ″) over the
/// intercepts. Returns 0 if no intercept has a curvature.
double measure_typical_value(const LossHessian& hessian, const ProblemSize& size) {
  const auto add = [](std::span<const float> entries) {
    return vector_math::sum(entries.size(), [&](std::size_t i) { return double{entries[i]}; });
  };
  const double intercepts = add(hessian.diagonal.span().first(size.outputs));
  const double weights = add(hessian.diagonal.span().subspan(size.outputs));
  return intercepts > 0.0 ? std::sqrt(weights / intercepts / size.row_length()) : 0.0;
}

}  // namespace

void DiagonalPreconditioner::prepare(const LossPoint& point, double l2) {
  // Undo restrict_to().
  if (is_free_ != nullptr) head_.reset();
  is_free_ = nullptr;
  damping_ = 0.0;

  if (!hessian_) measure_hessian(point);
  parameters_ = point.parameters;
  gradient_ = point.gradient;

  // Factorize the head for this L2 strength.
  l2_ = l2;
  if (!head_ && hessian_->head.size() > 0) {
    head_.emplace(hessian_->head, static_cast<Eigen::Index>(problem_.size.outputs), l2,
                  loss_.instruction_set());
  }
  if (head_) head_->set_l2(l2);
}

// Sets `hessian_`, in one pass.
void DiagonalPreconditioner::measure_hessian(const LossPoint& point) {
  hessian_ = loss_.compute_hessian(point.parameters);

  // The logistic curvature changes by a factor of up to e^d if a score moves by d. It is nearly 0
  // for a row that is classified wrongly with confidence, so the rare features of that row would
  // get huge steps. The limit for d is a heuristic.
  if (limits_steps_) {
    constexpr double kMaxScoreChange = 1.0;
    inverse_max_step_ =
        static_cast<float>(measure_typical_value(*hessian_, problem_.size) / kMaxScoreChange);
  }

  // Give each intercept the curvature of one more row. The intercept of a class that only
  // validation rows have would otherwise take huge steps.
  const auto outputs = static_cast<Eigen::Index>(problem_.size.outputs);
  const double one_row = estimate_row_curvature(loss_, point) * problem_.new_share /
                         static_cast<double>(problem_.size.rows);
  for (Eigen::Index c = 0; c < outputs; ++c) {
    hessian_->diagonal.data()[c] += static_cast<float>(one_row);
    if (hessian_->head.size() > 0) hessian_->head(c, c) += one_row;
  }
}

bool DiagonalPreconditioner::discard() {
  hessian_.reset();
  head_.reset();
  parameters_ = gradient_ = {};
  return true;
}

void DiagonalPreconditioner::rescale(const Eigen::VectorXd& factors) {
  if (hessian_) hessian_->rescale(factors);
  head_.reset();
}

Eigen::VectorXd DiagonalPreconditioner::estimate_effective_shares(const LossPoint& point,
                                                                  double l2) {
  prepare(point, l2);

  // An independent weight has the share curvature/(curvature + l2). The weights of the head come
  // first, and get their shares from the full matrix instead.
  const ProblemSize& size = problem_.size;
  Eigen::VectorXd shares(size.weights());
  std::ranges::transform(hessian_->diagonal.span().subspan(size.outputs), shares.data(),
                         [l2](double curvature) { return curvature / (curvature + l2); });
  if (head_) std::ranges::copy(head_->measure_effective_shares(), shares.data());
  return shares;
}

Eigen::MatrixXd DiagonalPreconditioner::hessian_head(const LossPoint& point) {
  if (!hessian_) measure_hessian(point);
  return hessian_->head;
}

void DiagonalPreconditioner::restrict_to(const float* is_free, double damping) {
  is_free_ = is_free;
  damping_ = damping;
  if (!head_) return;

  // Clear the rows and columns of the fixed parameters, and factorize the head again.
  const Eigen::VectorXd mask = Eigen::VectorXf::Map(is_free, hessian_->head.rows()).cast<double>();
  Eigen::MatrixXd restricted = mask.asDiagonal() * hessian_->head * mask.asDiagonal();
  restricted.diagonal().array() += damping;
  head_.emplace(std::move(restricted), static_cast<Eigen::Index>(problem_.size.outputs), l2_,
                loss_.instruction_set());
}

// Returns M⁻¹·vector for the parameters before the tail, as if the columns of the tail were
// centred.
Eigen::VectorXd DiagonalPreconditioner::solve_head(std::span<const float> vector) const {
  const auto size = static_cast<Eigen::Index>(hessian_->tail);
  const Eigen::VectorXd head = Eigen::VectorXf::Map(vector.data(), size).cast<double>();
  if (head_) return head_->solve(head);

  // Without a dense head, only the intercepts precede the tail.
  const Eigen::ArrayXd curvatures = Eigen::ArrayXf::Map(diagonal(), size).cast<double>();
  return head.array() / (curvatures + damping_);
}

// Visits the tail: the weights of rare features, for which the preconditioner M is diagonal.
//
// Calls use(part, centred, divisors, sums) for consecutive parts of the tail, and returns the
// totals of the `sum_count` sums to which `use` adds. For the weights j of a part,
//
//     centred_j  = vector_j − (mean of column j)·(the intercept's element of `vector`)
//     divisors_j = curvature_j + l2 + damping + |g_j|/(the longest step)
//
// so that centred/divisors is that part of M⁻¹·vector. g is the gradient of the objective, so the
// last term vanishes at the minimum.
template <class Use>
std::span<const double> DiagonalPreconditioner::sweep_tail(std::span<const float> vector,
                                                           std::size_t sum_count, const Use& use) {
  const ParameterTiles& tiles = loss_.tiles();

  // Repeat the intercepts' elements, so that they line up with the weights of a tile.
  tiles.spread(vector, intercepts_);

  const auto ridge = static_cast<float>(l2_ + damping_ + kHessianDamping);
  return tiles.sum(sum_count, [&](ParameterTile tile, double* sums) {
    // A tile is a range of parameters. Drop those before the index at which the tail begins.
    const std::size_t end = tile.first + tile.size;
    const std::size_t first = std::clamp(hessian_->tail, tile.first, end);
    const ParameterTile part{first, end - first};

    const auto centred = part.of(vector.data()) - tiles.align(part).of(intercepts_.data()) *
                                                      part.of(hessian_->centres.data());
    const auto slopes = part.of(gradient_.view<float>().data()) +
                        static_cast<float>(l2_) * part.of(parameters_.view<float>().data());
    const auto divisors = part.of(diagonal()) + ridge + inverse_max_step_ * slopes.abs();

    // With an L1 term, `is_free_` is a mask with 0 for each weight that must not move.
    const bool are_all_free = is_free_ == nullptr;
    if (are_all_free) {
      use(part, centred, divisors, sums);
    } else {
      use(part, centred * part.of(is_free_), divisors, sums);
    }
  });
}

// Replaces `vector` by M⁻¹·vector, where M is a dense block for the head and a diagonal for the
// tail.
void DiagonalPreconditioner::solve(std::span<float> vector) {
  Eigen::VectorXd head = solve_head(vector);

  // Solve the tail in place, and sum centre_j·step_j, by which its steps move the mean score.
  const auto solve_part = [&](ParameterTile part, const auto& centred, const auto& divisors,
                              double* sums) {
    part.of(vector.data()) = centred / divisors;
    loss_.tiles().add_by_output(part, hessian_->centres.data(), vector.data(), sums);
  };
  const auto shifts = sweep_tail(vector, loss_.tiles().max_size(), solve_part);

  // Convert back from centred columns: the intercept of each output cancels that move.
  for (std::size_t i = 0; i < shifts.size(); ++i) {
    head.data()[i % problem_.size.outputs] -= shifts[i];
  }
  Eigen::VectorXf::Map(vector.data(), head.size()) = head.cast<float>();
}

double DiagonalPreconditioner::measure_inverse(std::span<const float> vector) {
  const Eigen::VectorXd head = solve_head(vector);
  const auto tail =
      sweep_tail(vector, /*sum_count=*/1,
                 [](ParameterTile /*part*/, const auto& centred, const auto& divisors,
                    double* sums) { sums[0] += (centred.square() / divisors).sum(); });
  return std::inner_product(head.begin(), head.end(), vector.begin(), tail[0]);
}

}  // namespace hogwild::sgd
