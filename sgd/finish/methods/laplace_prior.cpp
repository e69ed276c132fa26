#include "sgd/finish/methods/laplace_prior.hpp"

#include <Eigen/Cholesky>
#include <algorithm>
#include <cmath>

namespace hogwild::sgd {

void LaplacePrior::assume_similar_to(const LossPoint& point, const LossHessian& hessian) {
  loss = point.loss;
  squared_slope = point.mean_squared_gradient;
  head = hessian.head;
  const Eigen::Index outputs = point.mean_curvatures.size();
  for (Eigen::Index i = 0; i < origin.size(); ++i) {
    if (i >= outputs && origin[i] == 0.0) continue;  // The earlier rows lacked this feature.
    if (i < head.rows()) {
      head_index.data()[i] = static_cast<int>(i);
    } else {
      centres[i] = hessian.centres.data()[i];
      diagonal[i] += hessian.diagonal.data()[i];
    }
  }
}

// The symbols are those of LossExpansion. The pull is the product of its Hessian with z.
template <class T>
void LaplacePrior::compute_gradient(std::span<const T> parameters, std::span<T> gradient,
                                    double new_share, LossPoint& point) const {
  const auto outputs = static_cast<std::size_t>(point.mean_curvatures.size());
  const auto change = [&](std::size_t i) { return parameters[i] - origin.data()[i]; };
  std::vector<double> shifts(outputs);
  for (std::size_t first = outputs; first < parameters.size(); first += outputs) {
    for (std::size_t c = 0; c < outputs; ++c) {
      shifts[c] += centres.data()[first + c] * change(first + c);
    }
  }
  const auto z = [&](std::size_t i) { return i < outputs ? change(i) + shifts[i] : change(i); };
  Eigen::VectorXd head_pull = Eigen::VectorXd::Zero(head.rows());
  for (std::size_t i = 0; i < parameters.size(); ++i) {
    if (head_index[i] != kNotInHead) head_pull += z(i) * head.col(head_index[i]);
  }
  std::vector<double> intercept_pulls(outputs);
  double rise = 0.0;
  for (std::size_t first = 0; first < parameters.size(); first += outputs) {
    for (std::size_t c = 0, i = first; c < outputs; ++c, ++i) {
      const double pull = diagonal.data()[i] * z(i) +
                          (head_index[i] != kNotInHead ? head_pull[head_index[i]] : 0.0);
      rise += z(i) * (slopes.data()[i] + pull / 2.0);
      const double slope = slopes.data()[i] + pull + centres.data()[i] * intercept_pulls[c];
      gradient[i] = static_cast<T>((1.0 - new_share) * slope);
      if (first == 0) intercept_pulls[c] = pull;
    }
  }
  point.loss = std::lerp(loss + rise, point.loss, new_share);
  point.mean_squared_gradient =
      std::lerp(std::max(0.0, squared_slope + 2.0 * rise), point.mean_squared_gradient, new_share);
}

template void LaplacePrior::compute_gradient(std::span<const float>, std::span<float>, double,
                                             LossPoint&) const;
template void LaplacePrior::compute_gradient(std::span<const double>, std::span<double>, double,
                                             LossPoint&) const;

// In terms of z, only the parameters of the head are coupled, so this is one step of Newton.
Eigen::VectorXd LaplacePrior::find_minimum(double l2, const Eigen::VectorXd& scales,
                                           const Problem& problem) const {
  // The intercepts of a softmax may all move together, and the head may have unused rows.
  constexpr double kRelativeDamping = 1e-6;
  const auto outputs = static_cast<Eigen::Index>(problem.size.outputs);
  Eigen::MatrixXd system = head;
  if (head.size() > 0) system.diagonal().array() += kRelativeDamping * head.diagonal().maxCoeff();
  Eigen::VectorXd head_slopes = Eigen::VectorXd::Zero(head.rows());
  Eigen::VectorXd z = Eigen::VectorXd::Zero(origin.size());
  for (Eigen::Index i = 0; i < origin.size(); ++i) {
    const double penalty = i < outputs         ? 0.0
                           : scales.size() > 0 ? l2 / (scales[i] * scales[i])
                                               : l2;
    const double slope = slopes[i] + penalty * origin[i];
    const double curvature = diagonal[i] + penalty;
    const int row = head_index.data()[i];
    if (row != kNotInHead) {
      system(row, row) += curvature;
      head_slopes[row] = slope;
    } else if (curvature > 0.0) {
      z[i] = -slope / curvature;
    }
    if (i >= outputs || problem.has_bias || row == kNotInHead) continue;
    system.row(row).setZero();  // This intercept stays 0.
    system.col(row).setZero();
  }
  const Eigen::VectorXd head_step = system.ldlt().solve(-head_slopes);
  for (Eigen::Index i = 0; i < origin.size(); ++i) {
    if (const int row = head_index.data()[i]; row != kNotInHead) z[i] = head_step[row];
    if (i >= outputs) z[i % outputs] -= centres[i] * z[i];
  }
  if (!problem.has_bias) z.head(outputs).setZero();
  return origin + z;
}

void LaplacePrior::mix_into(LossHessian& hessian, const Problem& problem) const {
  const auto outputs = static_cast<Eigen::Index>(problem.size.outputs);
  const auto centred = [&](Eigen::Index a, Eigen::Index b) {
    const int row = head_index.data()[a];
    const int column = head_index.data()[b];
    return (a == b ? diagonal[a] : 0.0) +
           (row != kNotInHead && column != kNotInHead ? head(row, column) : 0.0);
  };
  const auto mix = [&](Eigen::Index a, Eigen::Index b, auto& entry) {
    const auto along_b = [&](Eigen::Index row) {
      return centred(row, b) + centres[b] * centred(row, b % outputs);
    };
    const double earlier = along_b(a) + centres[a] * along_b(a % outputs);
    entry = static_cast<std::remove_reference_t<decltype(entry)>>(
        std::lerp(earlier, double{entry}, problem.new_share));
  };
  for (Eigen::Index a = 0; a < hessian.head.rows(); ++a) {
    for (Eigen::Index b = 0; b < hessian.head.rows(); ++b) mix(b, a, hessian.head(b, a));
  }
  for (Eigen::Index i = 0; i < std::ssize(hessian.diagonal.span()); ++i) {
    mix(i, i, hessian.diagonal.data()[i]);
    mix(i, i % outputs, hessian.centres.data()[i]);
  }
}

}  // namespace hogwild::sgd
