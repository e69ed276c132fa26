#pragma once

#include <Eigen/Core>
#include <cstdint>

#include "sgd/data/training/training_rows.hpp"
#include "sgd/learn/kernels/row_products.hpp"
#include "sgd/learn/solver/problem_size.hpp"
#include "sgd/learn/solver/row_loss.hpp"

namespace hogwild::sgd {

/// The mean loss and its gradient at one point. Regularization is not included.
struct LossPoint {
  /// The intercepts, followed by the weights in the order of Weights::w.
  Eigen::VectorXd parameters{};
  double loss = 0.0;
  Eigen::VectorXd gradient{};
  double mean_squared_slope = 0.0;    ///< The mean of ℓ′² of the first output.
  Eigen::VectorXd mean_curvatures{};  ///< The mean of ℓ″ of each output.
};

/// The Hessian of the mean loss: in full for the leading parameters, and the diagonal for all.
struct LossHessian {
  Eigen::MatrixXd head{};
  Eigen::VectorXd diagonal{};
};

/// Computes the weighted mean loss of some rows and its derivatives, in parallel passes.
///
/// Each pass adds up fixed ranges of rows in a fixed order, so the results do not depend on the
/// number of threads. Thread safety: not thread-safe.
class MeanLoss {
 public:
  /// Creates the loss of `rule` on the `selected` rows of `rows`, which must outlive it.
  /// REQUIRES: the rows are in random order, so that the first ones are a sample.
  MeanLoss(const TrainingRows& rows, RowSelection selected, const UpdateRule& rule,
           unsigned threads, const ProductOptions& products = {});

  /// Returns the loss and its gradient at `parameters`. Makes one pass.
  [[nodiscard]] LossPoint evaluate(Eigen::VectorXd parameters) const;
  /// Returns the Hessian at `parameters`. Its head is estimated from size().hessian_rows() rows.
  [[nodiscard]] LossHessian compute_hessian(const Eigen::VectorXd& parameters) const;
  /// Returns the median absolute residual of a regression, estimated from a sample of the rows.
  [[nodiscard]] double median_residual(const Eigen::VectorXd& parameters) const;

  [[nodiscard]] const ProblemSize& size() const { return size_; }
  [[nodiscard]] RowLoss& row_loss() { return row_loss_; }
  [[nodiscard]] const RowLoss& row_loss() const { return row_loss_; }

 private:
  template <class VisitRow, class EndBlock>
  void for_each_row(const Eigen::VectorXd& parameters, RowSpan positions, const VisitRow& visit_row,
                    const EndBlock& end_block) const;
  template <class SetFactors>
  void add_columns(const Eigen::VectorXd& parameters, RowSpan positions,
                   ColumnAccumulator::Terms terms, double* sums,
                   const SetFactors& set_factors) const;
  template <class AddRows>
  Eigen::VectorXd sum_over_rows(std::uint64_t rows, double cost, Eigen::Index size,
                                const AddRows& add_rows) const;
  void add_to_head_by_rows(const Eigen::VectorXd& parameters, RowSpan positions,
                           double* blocks) const;
  void add_to_head_by_products(const Eigen::VectorXd& parameters, RowSpan positions,
                               double* blocks) const;
  [[nodiscard]] Eigen::MatrixXd compute_head(const Eigen::VectorXd& parameters) const;
  [[nodiscard]] double total_weight(std::uint64_t rows) const;

  const TrainingRows& rows_;
  RowSelection selected_;
  unsigned threads_;
  ProductOptions products_;
  ProblemSize size_;
  RowLoss row_loss_;
  double constant_;  ///< The value of the feature whose weight is the intercept: 1, or 0 if none.
  double total_weight_;
};

}  // namespace hogwild::sgd
