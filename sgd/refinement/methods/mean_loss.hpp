#pragma once

#include <Eigen/Core>
#include <functional>
#include <optional>
#include <vector>

#include "sgd/learn/kernels/kernels.hpp"
#include "sgd/refinement/methods/parameter_tiles.hpp"
#include "sgd/refinement/passes/census.hpp"
#include "sgd/refinement/passes/pass_request.hpp"

namespace hogwild::sgd {

/// Sums over the weights w and their gradient g, used to compute the objective and its lower bound.
/// None of them depends on the L2 strength.
struct WeightSums {
  double squared_norm = 0.0;  ///< ‖w‖²
  double l1_norm = 0.0;       ///< ‖w·scale‖₁, or 0 if there is no L1 term.
  double slope = 0.0;         ///< The dot product g·w.
  /// The squared gradient in excess of the L1 strength: Σ max(0, |g_j| − l1·scale_j)².
  double excess = 0.0;
};

/// The mean loss and its gradient at one point. Regularization is not included.
struct LossPoint {
  /// The intercepts, followed by the weights in the order of Weights::w.
  PassVector parameters{};
  PassVector gradient{};  ///< The gradient, in the same precision as the parameters.
  WeightSums weights{};
  double loss = 0.0;
  /// The mean squared derivative of the loss (ℓ′²) for the first output.
  double mean_squared_gradient = 0.0;
  /// The mean second derivative of the loss (ℓ″) for each output.
  Eigen::VectorXd mean_curvatures{};
  double validation_loss = 0.0;  ///< The mean validation loss, measured at `score_factor`.
  /// The best score factor if LossFunction::tries_score_factors is set, and 1 otherwise.
  double score_factor = 1.0;
  bool is_overconfident = false;  ///< True if smaller scores would lower the validation loss.
  /// The number of validation rows. Set to 0 if no rows are left for training.
  double validation_rows = 0.0;
};

/// The Hessian of the mean loss. The *head* consists of the intercepts and the weights of the most
/// frequent features, and is stored as a dense matrix. The *tail* consists of all other weights,
/// and only its diagonal is stored.
struct LossHessian {
  Eigen::MatrixXd head{};
  /// The index of the first parameter in the tail. This is the size of the head, or the number of
  /// intercepts if there is no head.
  std::size_t tail = 0;
  /// The diagonal of the Hessian, with one entry per parameter, or empty if there is no tail. The
  /// tail's entries are computed for centred columns.
  Array<float> diagonal{};
  /// The offsets used to centre the columns, one per parameter. Empty if there is no tail. For a
  /// weight in the tail, the offset is the mean of its column, with each row weighted by the
  /// curvature of the corresponding output. For all other parameters, the offset is 0.
  Array<float> centres{};

  /// Rescales the Hessian for a change of variables in which each parameter is divided by its entry
  /// in `factors`. The factors of the intercepts are 1.
  void rescale(const Eigen::VectorXd& factors);
};

/// Weighted means over a sample of rows. For each row x, the averaged quantities are x, its
/// element-wise square, and directions·x·xᵀ.
struct ColumnMoments {
  Eigen::VectorXd values{};
  Eigen::VectorXd squares{};
  Eigen::MatrixXd products{};  ///< The mean of directions·x·xᵀ, with shape (directions, features).
};

/// Returns a copy of `vector` in double precision.
[[nodiscard]] Eigen::VectorXd to_eigen(const PassVector& vector);
/// Returns a PassVector of doubles that holds `vector`.
[[nodiscard]] inline PassVector to_pass_vector(Eigen::VectorXd vector) {
  return PassVector(std::move(vector));
}

/// The weighted mean loss of all rows. Each evaluation makes one pass over the data.
///
/// If there are scales, the parameters of this function are the model's weights divided by their
/// scales. A single L2 strength on these parameters then gives each weight the strength l2/scale²,
/// so the optimization methods do not have to handle penalty groups. The L1 strength is the same
/// for all weights of the model, so a parameter has the L1 strength l1·scale.
///
/// Thread safety: not thread-safe.
class MeanLoss {
 public:
  /// A callback that computes the requested sums over all rows. May throw, which aborts the calling
  /// function.
  using Summation = std::function<PassSums(const PassRequest&)>;

  /// Creates the loss function. `first` provides the settings for all passes. Its parameters are
  /// sent with each request until the first evaluation. When resuming, `passes` is the number of
  /// passes already made. `problem` must outlive this object.
  MeanLoss(const Problem& problem, Summation sum, PassRequest first, ParameterTiles tiles,
           InstructionSet instruction_set, std::uint64_t passes = 0)
      : problem_(problem),
        sum_(std::move(sum)),
        tiles_(std::move(tiles)),
        instruction_set_(instruction_set),
        request_(std::move(first)),
        passes_(passes) {}

  [[nodiscard]] const LossFunction& function() const { return request_.function; }
  void set_function(const LossFunction& function) { request_.function = function; }
  /// Returns the factor by which the loss on the rows and its derivatives are multiplied. The
  /// factor is not applied to the prior.
  [[nodiscard]] double row_factor() const { return row_factor_; }
  void set_row_factor(double factor) { row_factor_ = factor; }
  /// Includes Problem::prior in all subsequent results. If the prior's curvature is unknown, this
  /// takes two passes.
  void include_prior();

  /// Returns the loss and its gradient at `parameters`.
  [[nodiscard]] LossPoint evaluate(PassVector parameters);
  /// Returns the Hessian at `parameters`, limited to the parts selected by PassRequest::hessian.
  [[nodiscard]] LossHessian compute_hessian(const PassVector& parameters);
  /// Returns the median absolute residual of a regression model, or nullopt if the pass included no
  /// rows.
  [[nodiscard]] std::optional<double> find_median_residual(const PassVector& parameters);
  /// Returns the column moments of the first or second sample of rows. `directions` has the shape
  /// (directions, features).
  [[nodiscard]] ColumnMoments measure_columns(const Eigen::MatrixXd& directions,
                                              bool is_second_sample);
  /// Counts the independent observations, including the rows represented by the prior.
  [[nodiscard]] Census take_census();

  /// Returns the scale of each parameter, or an empty vector if all are 1.
  [[nodiscard]] const Eigen::VectorXd& scales() const { return scales_; }
  /// Returns the scale of the parameter `index`.
  [[nodiscard]] double scale(std::size_t index) const {
    return scales_.size() == 0 ? 1.0 : scales_.data()[index];
  }
  /// Replaces the scales. REQUIRES: all weights of a feature have the same scale.
  void set_scales(Eigen::VectorXd scales) { scales_ = std::move(scales); }
  /// Converts `point` to new scales, which are the scales that `point` was evaluated with,
  /// multiplied by `factors`.
  [[nodiscard]] LossPoint rescale(LossPoint point, const Eigen::VectorXd& factors) const;
  /// Converts `parameters` from model weights to this function's scaled parameters.
  [[nodiscard]] PassVector from_model(PassVector parameters) const;
  /// Converts `parameters` from this function's scaled parameters to model weights.
  [[nodiscard]] PassVector to_model(PassVector parameters) const;

  /// Returns the number of passes so far.
  [[nodiscard]] std::uint64_t passes() const { return passes_; }
  [[nodiscard]] const ParameterTiles& tiles() const { return tiles_; }
  /// Returns the instruction set for the work between passes.
  [[nodiscard]] InstructionSet instruction_set() const { return instruction_set_; }

 private:
  [[nodiscard]] PassSums run_pass(PassKind kind);
  [[nodiscard]] PassSums run_pass(PassKind kind, const PassVector& parameters);
  template <class T>
  void set_gradient(std::span<const T> totals, double factor, LossPoint& point) const;

  // Fixed after construction.
  const Problem& problem_;
  const ProblemSize& size_ = problem_.size;
  Summation sum_;
  ParameterTiles tiles_;
  InstructionSet instruction_set_;
  // The current function.
  PassRequest request_;
  double row_factor_ = 1.0;
  Eigen::VectorXd scales_;
  std::shared_ptr<const LaplacePrior> prior_;
  std::uint64_t passes_;
};

}  // namespace hogwild::sgd
