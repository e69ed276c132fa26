#include "sgd/learn/solver/quadratic_model.hpp"

#include <algorithm>
#include <cmath>
#include <numeric>
#include <ranges>
#include <utility>
#include <vector>

namespace hogwild::sgd {
namespace {

/// Added to the diagonal, both relative and absolute, because columns may be linearly dependent or
/// have no curvature. It changes the steps, but not the minimum.
constexpr double kDamping = 1e-11;

// Eigen does not vectorize expressions that mix precisions.

double dot_mixed(ParameterRange range, const Eigen::VectorXf& a, const Eigen::VectorXd& b) {
  constexpr Eigen::Index kLanes = 8;
  double sums[kLanes] = {};
  Eigen::Index i = range.first;
  for (; i + kLanes <= range.last; i += kLanes) {
#pragma GCC unroll 8
    for (Eigen::Index k = 0; k < kLanes; ++k) sums[k] += double{a.data()[i + k]} * b.data()[i + k];
  }
  for (; i < range.last; ++i) sums[0] += double{a[i]} * b[i];
  return std::accumulate(sums, sums + kLanes, 0.0);
}

void add_mixed(ParameterRange range, double factor, const Eigen::VectorXf& source,
               Eigen::VectorXd& target) {
  for (Eigen::Index i = range.first; i < range.last; ++i)
    target.data()[i] += factor * double{source.data()[i]};
}

/// Minimizes g·(x − x₀) + ½·(x − x₀)ᵀH(x − x₀) + Σ l1_j·|x_j|.
///
/// Coordinate descent finds out which weights are zero (Friedman, Hastie and Tibshirani 2010). It
/// is slow on similar columns, so it alternates with exact solutions for the other weights.
class LassoProblem {
 public:
  LassoProblem(Eigen::MatrixXd hessian, Eigen::VectorXd start, Eigen::VectorXd gradient,
               Eigen::VectorXd l1)
      : hessian_(std::move(hessian)),
        x_(std::move(start)),
        gradient_(std::move(gradient)),
        l1_(std::move(l1)) {}

  Eigen::VectorXd solve() && {
    constexpr int kMaxRounds = 30;
    constexpr int kSweepsPerRound = 10;
    for (int round = 0; round < kMaxRounds; ++round) {
      for (int i = 0; i < kSweepsPerRound; ++i) sweep();
      if (solve_for_nonzeros() && are_zeros_optimal()) break;
    }
    return std::move(x_);
  }

 private:
  void move_to(Eigen::Index j, double value) {
    if (value != x_[j]) gradient_ += (value - std::exchange(x_[j], value)) * hessian_.col(j);
  }

  void sweep() {
    for (Eigen::Index j = 0; j < x_.size(); ++j) {
      const double pull = hessian_(j, j) * x_[j] - gradient_[j];
      move_to(j, std::copysign(std::max(0.0, std::abs(pull) - l1_[j]), pull) / hessian_(j, j));
    }
  }

  /// Moves towards the minimum for the current signs, until a weight reaches zero. Returns true if
  /// none did.
  bool solve_for_nonzeros() {
    std::vector<Eigen::Index> free;
    for (Eigen::Index j = 0; j < x_.size(); ++j) {
      if (x_[j] != 0.0 || l1_[j] == 0.0) free.push_back(j);
    }
    if (free.empty()) return true;
    const Eigen::VectorXd slope = gradient_ + l1_.cwiseProduct(x_.cwiseSign());
    const Eigen::VectorXd downhill = -slope(free);
    Eigen::VectorXd step = Eigen::VectorXd::Zero(x_.size());
    step(free) = Eigen::VectorXd(Eigen::MatrixXd(hessian_(free, free)).llt().solve(downhill));
    const auto room = [&](Eigen::Index j) {
      return l1_[j] > 0.0 && x_[j] * step[j] < 0.0 ? -x_[j] / step[j] : 2.0;
    };
    const double length = std::min(1.0, room(std::ranges::min(free, {}, room)));
    for (const Eigen::Index j : free)
      move_to(j, room(j) <= length ? 0.0 : x_[j] + length * step[j]);
    return length == 1.0;
  }

  [[nodiscard]] bool are_zeros_optimal() const {
    constexpr double kTolerance = 1.0 + 1e-9;
    return (x_.array() != 0.0 || gradient_.array().abs() <= kTolerance * l1_.array()).all();
  }

  Eigen::MatrixXd hessian_;
  Eigen::VectorXd x_;
  Eigen::VectorXd gradient_;  ///< Of the quadratic part, at x_.
  Eigen::VectorXd l1_;
};

}  // namespace

void QuadraticModel::set_hessian(LossHessian hessian, bool is_exact) {
  hessian_ = std::move(hessian);
  set_l2(l2_);
  if (is_exact) steps_.clear();
}

void QuadraticModel::set_l2(double l2) {
  l2_ = l2;
  if (hessian_.head.size() > 0) factors_.compute(regularized_head());
}

void QuadraticModel::rescale(const Eigen::VectorXd& scales) {
  hessian_.rescale(scales);
  set_l2(l2_);
  steps_.clear();
}

static void code(Codec& codec, std::shared_ptr<const RecordedStep>& shared,
                 std::size_t parameters) {
  RecordedStep step = shared ? *shared : RecordedStep();
  for (Eigen::VectorXf* change : {&step.parameters, &step.gradient}) {
    std::vector<float> values(change->begin(), change->end());
    codec.raw(values, parameters);
    *change = Eigen::VectorXf::Map(values.data(), std::ssize(values));
  }
  codec.fixed(step.curvature, step.squared_length);
  codec.check([&] { return step.curvature > 0.0; });
  if (codec.is_reading()) shared = std::make_shared<RecordedStep>(std::move(step));
}

void code(Codec& codec, RecordedSteps& steps, const ProblemSize& size) {
  codec.list(steps, size.recorded_steps(), size.parameters());
}

void QuadraticModel::add_step(const LossPoint& before, const LossPoint& after) {
  if (steps_.size() == max_steps_) steps_.erase(steps_.begin());
  const Eigen::Index size = after.parameters.size();
  RecordedStep step{Eigen::VectorXf(size), Eigen::VectorXf(size)};
  const auto record = [&](ParameterRange range) {
    double curvature = 0.0;
    double squares = 0.0;
    for (Eigen::Index i = range.first; i < range.last; ++i) {
      const double length = after.parameters.data()[i] - before.parameters.data()[i];
      const double change = after.gradient.data()[i] - before.gradient.data()[i];
      step.parameters.data()[i] = static_cast<float>(length);
      step.gradient.data()[i] = static_cast<float>(change);
      curvature += length * change;
      squares += length * length;
    }
    return Eigen::Vector2d(curvature, range.has_weights() ? squares : 0.0);
  };
  const Eigen::Vector2d sums = ranges_.sum(record, Eigen::Vector2d(0.0, 0.0));
  step.curvature = sums[0];
  step.squared_length = sums[1];
  if (step.curvature > 0.0) steps_.push_back(std::make_shared<RecordedStep>(std::move(step)));
}

// Adds `factor` times the change of the regularized gradient in `step` to `vector`.
void QuadraticModel::add_gradient_change(const RecordedStep& step, double factor,
                                         Eigen::VectorXd& vector) const {
  ranges_.for_each([&](ParameterRange range) {
    add_mixed(range, factor, step.gradient, vector);
    if (range.has_weights()) add_mixed(range, factor * l2_, step.parameters, vector);
  });
}

// Returns the dot product of `vector` with the change of the regularized gradient in `step`.
double QuadraticModel::dot_gradient_change(const RecordedStep& step,
                                           const Eigen::VectorXd& vector) const {
  return ranges_.sum([&](ParameterRange range) {
    const double along_weights =
        range.has_weights() ? dot_mixed(range, step.parameters, vector) : 0.0;
    return dot_mixed(range, step.gradient, vector) + l2_ * along_weights;
  });
}

Eigen::MatrixXd QuadraticModel::regularized_head() const {
  Eigen::MatrixXd head = hessian_.head;
  head.diagonal() = (1.0 + kDamping) * head.diagonal().array() + kDamping / 100.0;
  head.diagonal().tail(head.rows() - intercepts_).array() += l2_;
  return head;
}

Eigen::VectorXd QuadraticModel::precondition(Eigen::VectorXd vector) const {
  if (kronecker_) return kronecker_->solve(vector, l2_);
  const Eigen::Index tail = vector.size() - hessian_.centres.size();
  const double ridge = l2_ + kDamping;
  // Solves for the centred columns of a range, and returns how far they move the mean scores.
  const auto solve_tail = [&](ParameterRange range) {
    Eigen::VectorXd shifts = Eigen::VectorXd::Zero(intercepts_);
    double* const values = vector.data();
    for (Eigen::Index i = std::max(range.first, tail), c = 0; i < range.last; ++i) {
      const double centre = hessian_.centres.data()[i - tail];
      values[i] = (values[i] - values[c] * centre) / (hessian_.diagonal.data()[i] + ridge);
      shifts.data()[c] += centre * values[i];
      if (++c == intercepts_) c = 0;
    }
    return shifts;
  };
  const auto shifts = ranges_.sum<Eigen::VectorXd>(solve_tail, Eigen::VectorXd::Zero(intercepts_));
  if (hessian_.head.size() > 0) {
    vector.head(tail) = Eigen::VectorXd(factors_.solve(Eigen::VectorXd(vector.head(tail))));
  } else {
    vector.head(tail).array() /= hessian_.diagonal.head(tail).array() + ridge;
  }
  vector.head(intercepts_) -= shifts;
  return vector;
}

Eigen::VectorXd QuadraticModel::find_step(Eigen::VectorXd gradient) const {
  const auto curvature = [&](const RecordedStep& step) {
    return step.curvature + l2_ * step.squared_length;
  };
  Eigen::VectorXd direction = std::move(gradient);
  std::vector<double> amounts;
  for (const auto& step : std::views::reverse(steps_)) {
    const auto dot = [&](ParameterRange range) {
      return dot_mixed(range, step->parameters, direction);
    };
    amounts.push_back(ranges_.sum(dot) / curvature(*step));
    add_gradient_change(*step, -amounts.back(), direction);
  }
  double scale = 1.0;
  if (!steps_.empty()) {
    const RecordedStep& last = *steps_.back();
    Eigen::VectorXd change = ranges_.evaluate(Eigen::VectorXd::Zero(direction.size()));
    add_gradient_change(last, 1.0, change);
    scale = curvature(last) / dot_gradient_change(last, precondition(std::move(change)));
  }
  direction = precondition(std::move(direction));
  ranges_.for_each([&](ParameterRange range) { range.of(direction) *= -scale; });
  for (const auto& step : steps_) {
    const double amount = dot_gradient_change(*step, direction) / curvature(*step);
    ranges_.for_each([&](ParameterRange range) {
      add_mixed(range, -amounts.back() - amount, step->parameters, direction);
    });
    amounts.pop_back();
  }
  return direction;
}

Eigen::VectorXd QuadraticModel::find_sparse_step(const Eigen::VectorXd& parameters,
                                                 const Eigen::VectorXd& gradient, double l1) const {
  Eigen::VectorXd strengths = Eigen::VectorXd::Constant(parameters.size(), l1);
  strengths.head(intercepts_).setZero();
  return LassoProblem(regularized_head(), parameters, gradient, strengths).solve() - parameters;
}

// Returns the model of the parameters for which `is_free` is 1 and not 0, with `damping` on the
// diagonal of its preconditioner.
QuadraticModel QuadraticModel::restrict_to(const Eigen::VectorXd& is_free, double damping) const {
  QuadraticModel model = *this;
  LossHessian& hessian = model.hessian_;
  const auto head_mask = is_free.head(hessian.head.rows()).asDiagonal();
  hessian.head = head_mask * hessian.head * head_mask;
  hessian.head.diagonal().array() += damping;
  hessian.diagonal.array() += damping;
  hessian.centres.array() *= is_free.tail(hessian.centres.size()).array();
  model.set_l2(l2_);
  const Eigen::ArrayXf mask = is_free.cast<float>();
  for (const auto& whole : std::exchange(model.steps_, {})) {
    RecordedStep step = *whole;
    step.parameters.array() *= mask;
    step.gradient.array() *= mask;
    step.curvature = step.parameters.dot(step.gradient);
    step.squared_length = step.parameters.tail(mask.size() - intercepts_).squaredNorm();
    if (step.curvature > 0.0)
      model.steps_.push_back(std::make_shared<RecordedStep>(std::move(step)));
  }
  return model;
}

Eigen::VectorXd QuadraticModel::find_orthant_step(const Eigen::VectorXd& parameters,
                                                  Eigen::VectorXd gradient, double l1) const {
  // Rare features have next to no curvature. They get that of an L2 term which pulls a typical
  // weight as hard as the L1 term does.
  const auto weights = parameters.tail(parameters.size() - intercepts_);
  const double damping = l1 * (1.0 + weights.lpNorm<1>()) / (1.0 + weights.squaredNorm());
  Eigen::VectorXd is_free = Eigen::VectorXd::Ones(parameters.size());
  for (Eigen::Index j = intercepts_; j < parameters.size(); ++j) {
    // A weight is free if a short step of coordinate descent would neither end at 0 nor cross it.
    constexpr double kProbeLength = 0.1;  // Similar columns would overshoot with full steps.
    const double pull =
        (hessian_.diagonal[j] + l2_ + damping) / kProbeLength * parameters[j] - gradient[j];
    is_free[j] = std::abs(pull) > l1 && pull * parameters[j] >= 0.0;
    gradient[j] = is_free[j] * (gradient[j] + std::copysign(l1, pull));
  }
  Eigen::VectorXd step = restrict_to(is_free, damping).find_step(gradient);
  for (Eigen::Index j = intercepts_; j < parameters.size(); ++j) {
    const bool leaves_zero_uphill = parameters[j] == 0.0 && step[j] * gradient[j] > 0.0;
    if (is_free[j] == 0.0 || leaves_zero_uphill) step[j] = -parameters[j];
  }
  return step;
}

// H = L·Lᵀ, so (H⁻¹)_jj is the squared norm of column j of L⁻¹. That column is 0 above row j, which
// saves two thirds of the work.
Eigen::VectorXd QuadraticModel::measure_effective_shares() const {
  constexpr Eigen::Index kBlockColumns = 48;
  Eigen::VectorXd shares(factors_.rows() - intercepts_);
  for (Eigen::Index first = 0; first < shares.size(); first += kBlockColumns) {
    const Eigen::Index rows = shares.size() - first;
    Eigen::MatrixXd inverse = Eigen::MatrixXd::Identity(rows, std::min(rows, kBlockColumns));
    const auto corner = factors_.matrixLLT().bottomRightCorner(rows, rows);
    corner.triangularView<Eigen::Lower>().solveInPlace(inverse);
    for (Eigen::Index j = 0; j < inverse.cols(); ++j)
      shares[first + j] = std::max(0.0, 1.0 - l2_ * inverse.col(j).squaredNorm());
  }
  return shares;
}

double QuadraticModel::count_effective_weights() const { return measure_effective_shares().sum(); }

double QuadraticModel::measure_complexity() const {
  double sum = 0.0;
  for (Eigen::Index j = intercepts_; j < factors_.rows(); ++j) {
    sum += std::log(factors_.matrixLLT()(j, j) * factors_.matrixLLT()(j, j) / l2_);
  }
  return sum;
}

double QuadraticModel::trace() const {
  const Eigen::MatrixXd& head = hessian_.head;
  double sum = 0.0;
  for (Eigen::Index j = intercepts_; j < head.rows(); ++j) {
    const Eigen::Index c = j % intercepts_;
    sum += head(j, j) - (head(c, c) > 0.0 ? head(j, c) * head(j, c) / head(c, c) : 0.0);
  }
  return sum;
}

}  // namespace hogwild::sgd
