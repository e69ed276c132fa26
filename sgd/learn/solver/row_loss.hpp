#pragma once

#include <Eigen/Core>
#include <cstdint>
#include <vector>

#include "sgd/data/training/training_rows.hpp"
#include "sgd/learn/solver/problem.hpp"

namespace hogwild::sgd {

/// The derivatives of one row's loss with respect to its scores. Each vector has one element per
/// output. The Hessian is diag(diagonal) + added·addedᵀ − subtracted·subtractedᵀ.
struct RowDerivatives {
  explicit RowDerivatives(Eigen::Index outputs)
      : gradient(Eigen::VectorXd::Zero(outputs)),
        diagonal(gradient),
        added(gradient),
        subtracted(gradient) {}

  /// Returns the entry of the Hessian for the outputs `a` and `b`.
  [[nodiscard]] double hessian(Eigen::Index a, Eigen::Index b) const {
    return (a == b ? diagonal[a] : 0.0) + added[a] * added[b] - subtracted[a] * subtracted[b];
  }

  Eigen::VectorXd gradient;
  Eigen::VectorXd diagonal;
  Eigen::VectorXd added;
  Eigen::VectorXd subtracted;
};

/// The loss of a single row as evaluate() defines it, with two derivatives. Regression targets are
/// normalized by Problem::target. A loss that is not smooth gets rounded corners.
class RowLoss {
 public:
  /// Creates `loss` for `rows`, which must outlive it. For the Huber loss, `width` is the residual
  /// at which it becomes linear. For a loss that is not smooth, it is the range of margins over
  /// which the corners are rounded.
  RowLoss(const TrainingRows& rows, const Problem& problem, Loss loss, double width);

  /// Returns the loss of `row` at `scores` without its sample weight, and sets `derivatives`, which
  /// must not have been used with another loss.
  double evaluate(std::uint64_t row, const Eigen::VectorXd& scores,
                  RowDerivatives& derivatives) const;
  /// Returns the normalized target of `row`. REQUIRES: the squared or the Huber loss.
  [[nodiscard]] double target(std::uint64_t row) const {
    return (static_cast<double>(rows_.target(row)) - target_.centre) / target_.unit;
  }

 private:
  /// The value and the first two derivatives of a function of one variable.
  struct Scalar {
    double value = 0.0;
    double slope = 0.0;
    double curvature = 0.0;
  };

  [[nodiscard]] Scalar margin_loss(double margin) const;
  [[nodiscard]] Scalar regression_loss(double residual) const;
  [[nodiscard]] Scalar count_loss(double count, double score) const;
  double evaluate_binary(std::uint64_t row, double score, RowDerivatives& derivatives) const;
  double evaluate_one_vs_rest(std::uint64_t row, const Eigen::VectorXd& scores,
                              RowDerivatives& derivatives) const;
  double evaluate_softmax(std::uint32_t label, const Eigen::VectorXd& scores,
                          RowDerivatives& derivatives) const;
  double add_best_rival(std::uint32_t label, const Eigen::VectorXd& scores,
                        RowDerivatives& derivatives) const;

  const TrainingRows& rows_;
  Loss loss_;
  double width_;
  bool is_multiclass_;
  float one_vs_rest_weight_ = one_vs_rest_weight(rows_.feature_count(), rows_.output_count());
  std::vector<ClassWeight> class_weight_;  ///< One per output.
  TargetScale target_;
};

}  // namespace hogwild::sgd
