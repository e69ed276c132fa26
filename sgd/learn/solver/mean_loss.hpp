#pragma once

#include <Eigen/Core>
#include <optional>
#include <vector>

#include "sgd/learn/solver/census.hpp"
#include "sgd/learn/solver/parameter_ranges.hpp"
#include "sgd/learn/solver/pass.hpp"

namespace hogwild::sgd {

/// The mean loss and its gradient at one point. Regularization is not included.
struct LossPoint {
  /// The intercepts, followed by the weights in the order of Weights::w.
  Eigen::VectorXd parameters{};
  double squared_norm = 0.0;  ///< ‖w‖², without the intercepts.
  double l1_norm = 0.0;       ///< ‖w‖₁, without the intercepts.
  double loss = 0.0;
  Eigen::VectorXd gradient{};
  double mean_squared_slope = 0.0;    ///< The mean of ℓ′² of the first output.
  Eigen::VectorXd mean_curvatures{};  ///< The mean of ℓ″ of each output.
  double validation_loss = 0.0;
  bool is_overconfident = false;  ///< True if smaller scores would lower the validation loss.
  double validation_rows = 0.0;   ///< 0 unless both they and the other rows have any weight.
};

/// The Hessian of the mean loss: in full for the leading parameters, and the diagonal for all.
struct LossHessian {
  Eigen::MatrixXd head{};
  Eigen::VectorXd diagonal{};
  /// For each weight beyond the head, the mean of its column, with the curvatures of its output as
  /// row weights. Its entry in `diagonal` is that of the centred column.
  Eigen::VectorXd centres{};

  /// Converts to parameters that are divided by `scales`. REQUIRES: the head covers them all.
  void rescale(const Eigen::VectorXd& scales);
};

/// The weighted means of x, of its squares, and of directions·x·xᵀ, over a sample of the rows x.
struct ColumnMoments {
  Eigen::VectorXd values{};
  Eigen::VectorXd squares{};
  Eigen::MatrixXd products{};  ///< (directions, features)
};

/// Thrown by MeanLoss if the PassFunction cancels. It does not leave solve().
struct PassCancelled {};

/// The weighted mean loss of all rows. Each function that measures something makes one pass.
///
/// Its parameters are those of the model divided by SolverProgress::scales. One penalty then serves
/// them all, so the Minimizer needs no other.
///
/// Thread safety: not thread-safe.
class MeanLoss {
 public:
  /// `request` selects the loss and the validation rows of each pass, and the caller may change it
  /// between passes. This object fills in the rest. All arguments must outlive it.
  MeanLoss(const Problem& problem, const PassFunction& sum, PassRequest& request,
           unsigned threads = 1)
      : problem_(problem), ranges_(size_, threads), sum_(sum), request_(request) {}

  /// Adds Problem::earlier to all later results. Makes two passes if their curvature is unknown.
  void include_earlier_rows();

  /// Returns the loss and its gradient at `parameters`.
  [[nodiscard]] LossPoint evaluate(Eigen::VectorXd parameters);
  /// Returns the Hessian at `parameters`. Its head comes from ProblemSize::hessian_rows() rows.
  [[nodiscard]] LossHessian compute_hessian(const Eigen::VectorXd& parameters);
  /// Returns the median absolute residual of a regression, or nullopt if no row was measured.
  [[nodiscard]] std::optional<double> find_median_residual(const Eigen::VectorXd& parameters);
  /// Returns the moments of one of two samples, for `directions` (directions, features).
  [[nodiscard]] ColumnMoments measure_columns(const Eigen::MatrixXd& directions,
                                              bool is_second_sample);
  [[nodiscard]] Census take_census();
  /// Notes in all later requests that the `steps` have led to the parameters of the last pass.
  void accept_last_pass(RecordedSteps steps) {
    request_.progress.accepted_pass = request_.progress.passes;
    request_.steps = std::move(steps);
  }
  [[nodiscard]] SolverProgress& progress() const { return request_.progress; }

  /// Converts the `parameters` of the model to those of this function.
  [[nodiscard]] Eigen::VectorXd from_model(Eigen::VectorXd parameters) const;
  /// Converts the `parameters` of this function to those of the model.
  [[nodiscard]] Eigen::VectorXd to_model(Eigen::VectorXd parameters) const;
  /// Replaces the scales in all later requests, and drops the steps that had the old ones.
  void set_scales(const Eigen::VectorXd& scales) {
    progress().scales.assign(scales.begin(), scales.end());
    request_.steps.clear();
  }
  [[nodiscard]] bool has_scales() const { return !progress().scales.empty(); }
  [[nodiscard]] Eigen::Map<const Eigen::VectorXd> scales() const {
    return {progress().scales.data(), std::ssize(progress().scales)};
  }

  [[nodiscard]] const PassRequest& request() const { return request_; }
  [[nodiscard]] const ParameterRanges& ranges() const { return ranges_; }

 private:
  [[nodiscard]] std::vector<double> run_pass(PassKind kind);
  [[nodiscard]] std::vector<double> run_pass(PassKind kind, const Eigen::VectorXd& parameters);

  const Problem& problem_;
  const ProblemSize& size_ = problem_.size;
  ParameterRanges ranges_;
  const PassFunction& sum_;
  PassRequest& request_;
  std::shared_ptr<const EarlierRows> earlier_;
};

}  // namespace hogwild::sgd
