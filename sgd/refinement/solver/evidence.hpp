#pragma once

#include <optional>

#include "sgd/refinement/methods/mean_loss.hpp"
#include "sgd/refinement/methods/regularized_hessian.hpp"

// For a small model, λ is chosen to maximize the evidence, which is the probability of the labels
// if the weights were drawn from the Gaussian prior that corresponds to λ (MacKay 1992). This
// requires no validation rows.
//
// Each group of features then gets its own λ in the same way, as in mgcv (Wood and Fasiolo 2017). A
// group with few weights provides little information about its λ, so a prior keeps that λ near the
// common λ.
//
// For a wide model, the evidence is only approximate, and chooses too large a λ if the classes are
// well separated. For such models, the evidence sets only the ratios between the groups, and λ
// itself is chosen by validation.
//
// The *effective share* γ_j = 1 − λ·(H⁻¹)_jj of weight j is 1 if the rows alone determine that
// weight, and 0 if the penalty does. H is the Hessian of the objective. For n rows and the
// dispersion φ (the loss that equals one nat), the evidence is stationary at λ = φ·Σ γ_j/(n·‖w‖²).
namespace hogwild::sgd {

/// The result of maximize_evidence().
struct EvidenceEstimate {
  double l2 = 0.0;
  bool is_at_bound = false;  ///< True if λ hit its lower bound and the fit is not perfect.
};

/// Returns an L2 strength with higher evidence than `l2`. The caller should refit and repeat until
/// the value converges. `point` must be near the minimum of the objective for `l2`, `hessian` is
/// the Hessian at that point, and `sample_size` is Census::effective_sample_size.
/// REQUIRES: the loss is either probabilistic or a regression loss.
[[nodiscard]] EvidenceEstimate maximize_evidence(const Problem& problem, const LossPoint& point,
                                                 const RegularizedHessian& hessian, double l2,
                                                 double sample_size);

/// The result of predict_hidden_signal().
struct HiddenSignal {
  double l2 = 0.0;  ///< The L2 strength at which the linear terms can fit the signal.
  /// The step that moves the parameters in the head of the Hessian to their optimal values for
  /// `l2`.
  Eigen::VectorXd step{};
  double min_gain = 0.0;  ///< Minimum decrease in mean loss that confirms the signal.
};

/// Uses the quadratic approximation of the loss around `point` to check whether the penalty `l2`
/// suppresses a signal in the linear terms. Returns nullopt unless there is a clear signal. `head`
/// is LossHessian::head, and may be empty. Makes no pass.
///
/// Fitting the small difference between two similar columns, such as a start time and an end time,
/// requires huge weights. The signal appears only at a much smaller λ, with no improvement at the
/// values in between, so a search that takes small steps cannot find it.
[[nodiscard]] std::optional<HiddenSignal> predict_hidden_signal(const Problem& problem,
                                                                const LossPoint& point,
                                                                Eigen::MatrixXd head, double l2,
                                                                double sample_size,
                                                                InstructionSet instruction_set);

/// The result of revise_scales().
struct ScaleEstimate {
  std::vector<double> scales{};
  double gain = 0.0;  ///< The estimated increase in the log posterior of the scales, in nats.
};

/// Returns improved `scales` (see SolverState) for Problem::penalty_groups. The scales are relative
/// to the common strength `l2`. The other arguments and the requirements are the same as for
/// maximize_evidence(). Does not make a pass over the data.
[[nodiscard]] ScaleEstimate revise_scales(const Problem& problem, const LossPoint& point,
                                          RegularizedHessian hessian, double l2, double sample_size,
                                          std::span<const double> scales);

/// A variant of revise_scales() for models whose Hessian is too large to compute. It assumes that
/// the weights are independent, and uses the effective `shares` estimated by a Preconditioner.
[[nodiscard]] ScaleEstimate revise_wide_scales(const Problem& problem, const LossPoint& point,
                                               const Eigen::VectorXd& shares, double l2,
                                               double sample_size, std::span<const double> scales);

/// The verdict of review_penalties() on one penalty group.
struct PenaltyReview {
  /// True if the weights are significantly larger than their penalty expects.
  bool shows_signal = false;
  double factor = 1.0;  ///< The evidence prefers the penalty times this factor, which is at most 1.
};

/// Tests for each penalty group of an update whether its penalty is too large. A problem without
/// groups gets one result. The arguments are the same as for revise_wide_scales().
/// REQUIRES: Problem::prior is set.
[[nodiscard]] std::vector<PenaltyReview> review_penalties(const Problem& problem,
                                                          const LossPoint& point,
                                                          const Eigen::VectorXd& shares, double l2,
                                                          double sample_size);

/// Returns the sample size at which revise_wide_scales() would leave the common `l2` unchanged.
/// Using this size makes the evidence consistent with the `l2` that was chosen by validation, so
/// that only the ratios between the groups change.
[[nodiscard]] double calibrate_sample_size(const Problem& problem, const LossPoint& point,
                                           const Eigen::VectorXd& shares, double l2);

/// Returns the scale of each parameter of `problem`, given the `scales` of its groups.
/// REQUIRES: Problem::penalty_groups is not empty.
[[nodiscard]] Eigen::VectorXd expand_scales(const Problem& problem, std::span<const double> scales);

}  // namespace hogwild::sgd
