#include "sgd/learn/solver/earlier_rows.hpp"

#include <algorithm>
#include <cmath>

namespace hogwild::sgd {

void EarlierRows::assume_similar_to(const LossPoint& point, const LossHessian& hessian) {
  loss = point.loss;
  squared_slope = point.mean_squared_slope;
  head = hessian.head;
  const Eigen::Index outputs = point.mean_curvatures.size();
  const Eigen::Index tail = origin.size() - hessian.centres.size();
  for (Eigen::Index i = 0; i < origin.size(); ++i) {
    if (i >= outputs && origin[i] == 0.0) continue;  // The earlier rows lacked this feature.
    if (i >= tail) centres[i] = hessian.centres[i - tail];
    if (i < head.rows()) {
      head_index.data()[i] = static_cast<int>(i);
    } else {
      diagonal[i] += hessian.diagonal[i];
    }
  }
}

void EarlierRows::mix_into(LossPoint& point, const Problem& problem) const {
  const auto outputs = static_cast<Eigen::Index>(problem.size.outputs);
  Eigen::VectorXd change = point.parameters - origin;
  for (Eigen::Index i = outputs; i < change.size(); ++i)
    change[i % outputs] += centres[i] * change[i];
  Eigen::VectorXd head_pull = Eigen::VectorXd::Zero(head.rows());
  for (Eigen::Index i = 0; const int row : head_index) {
    if (row != kNotInHead) head_pull += change[i] * head.col(row);
    ++i;
  }
  Eigen::VectorXd pull = diagonal.cwiseProduct(change);
  for (Eigen::Index i = 0; const int row : head_index)
    pull[i++] += row != kNotInHead ? head_pull[row] : 0.0;
  const double rise = change.dot(slopes + pull / 2.0);
  for (Eigen::Index i = outputs; i < pull.size(); ++i) pull[i] += centres[i] * pull[i % outputs];

  const double share = problem.new_share;
  point.loss = std::lerp(loss + rise, point.loss, share);
  point.mean_squared_slope =
      std::lerp(std::max(0.0, squared_slope + 2.0 * rise), point.mean_squared_slope, share);
  point.gradient = (1.0 - share) * (slopes + pull) + share * point.gradient;
}

void EarlierRows::mix_into(LossHessian& hessian, const Problem& problem) const {
  const auto outputs = static_cast<Eigen::Index>(problem.size.outputs);
  const auto centred = [&](Eigen::Index a, Eigen::Index b) {
    const int row = head_index.data()[a];
    const int column = head_index.data()[b];
    return (a == b ? diagonal[a] : 0.0) +
           (row != kNotInHead && column != kNotInHead ? head(row, column) : 0.0);
  };
  const auto mix = [&](Eigen::Index a, Eigen::Index b, double& entry) {
    const auto along_b = [&](Eigen::Index row) {
      return centred(row, b) + centres[b] * centred(row, b % outputs);
    };
    entry = std::lerp(along_b(a) + centres[a] * along_b(a % outputs), entry, problem.new_share);
  };
  for (Eigen::Index a = 0; a < hessian.head.rows(); ++a) {
    for (Eigen::Index b = 0; b < hessian.head.rows(); ++b) mix(b, a, hessian.head(b, a));
  }
  const Eigen::Index tail = origin.size() - hessian.centres.size();
  for (Eigen::Index i = 0; i < origin.size(); ++i) {
    mix(i, i, hessian.diagonal[i]);
    if (i >= tail) mix(i, i % outputs, hessian.centres[i - tail]);
  }
}

}  // namespace hogwild::sgd
