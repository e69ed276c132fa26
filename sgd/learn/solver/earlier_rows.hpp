#pragma once

#include <vector>

#include "sgd/learn/solver/mean_loss.hpp"

namespace hogwild::sgd {

/// Stands in for the rows that a model was trained on before: its LossExpansion, in the order and
/// the units of the present Problem. That is exact for the squared loss of a small model.
/// Source: the online Laplace approximation (Spiegelhalter and Lauritzen 1990).
struct EarlierRows {
  static constexpr int kNotInHead = -1;

  double rows = 0.0;
  Eigen::VectorXd origin{};  ///< The parameters of the model.
  Eigen::VectorXd slopes{};
  bool is_measured = false;  ///< If false, assume_similar_to() completes the fields below.
  double loss = 0.0;
  double squared_slope = 0.0;
  Eigen::VectorXd diagonal{};  ///< The squares of LossExpansion::spreads.
  Eigen::VectorXd centres{};
  Eigen::MatrixXd head{};
  std::vector<int> head_index{};  ///< For each parameter, its row in `head`, or kNotInHead.

  /// Adds the loss and the curvature of the new rows, which were measured at `origin`.
  void assume_similar_to(const LossPoint& point, const LossHessian& hessian);
  /// Turns `point`, a mean over the new rows of `problem`, into the mean over all rows.
  void mix_into(LossPoint& point, const Problem& problem) const;
  /// Does the same for `hessian`, whose `centres` must still be the row of the intercepts.
  void mix_into(LossHessian& hessian, const Problem& problem) const;
};

}  // namespace hogwild::sgd
