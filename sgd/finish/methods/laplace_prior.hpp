#pragma once

#include <span>
#include <vector>

#include "sgd/finish/methods/mean_loss.hpp"

namespace hogwild::sgd {

/// Stands in for the rows that a model was trained on before: its LossExpansion, in the order and
/// the units of the present Problem. That is exact for the squared loss of a small model.
/// Source: the online Laplace approximation (Spiegelhalter and Lauritzen 1990).
struct LaplacePrior {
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
  /// Sets `gradient` to the part of the earlier rows in the mean gradient of all rows, of which the
  /// new ones have `new_share`. Also turns the means in `point` into those of all rows.
  template <class T>
  void compute_gradient(std::span<const T> parameters, std::span<T> gradient, double new_share,
                        LossPoint& point) const;
  /// Returns the parameters that these rows alone would give with the penalty `l2`. `scales` are
  /// those of a MeanLoss. REQUIRES: is_measured.
  [[nodiscard]] Eigen::VectorXd find_minimum(double l2, const Eigen::VectorXd& scales,
                                             const Problem& problem) const;
  /// Turns `hessian`, a mean over the new rows of `problem`, into the mean over all rows. Its
  /// `centres` must still be the row of the intercepts.
  void mix_into(LossHessian& hessian, const Problem& problem) const;
};

}  // namespace hogwild::sgd
