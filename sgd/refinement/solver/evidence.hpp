#pragma once

#include <optional>

#include "sgd/refinement/methods/mean_loss.hpp"
#include "sgd/refinement/methods/regularized_hessian.hpp"

// The λ of a small model maximizes the evidence: the probability of the labels if the weights were
// drawn from the Gaussian prior that λ stands for (MacKay 1992). That needs no validation rows.
//
// Each group of features then gets its own λ in the same way, as in mgcv (Wood and Fasiolo 2017).
// A group with few weights says little about its λ, so a prior holds that λ near the common λ.
//
// For a wide model, the evidence is only approximate, and regularizes well separated classes too
// much. There the evidence sets only the ratios between the groups, and validation rows set λ.
//
// The *effective share* γ_j = 1 − λ·(H⁻¹)_jj of weight j is 1 if the rows alone determine that
// weight, and 0 if the penalty does. H is the Hessian of the objective. For n rows and the
// dispersion φ (the loss that equals one nat), the evidence is stationary at λ = φ·Σ γ_j/(n·‖w‖²).
namespace hogwild::sgd {

/// The result of maximize_evidence().
struct EvidenceEstimate {
  double l2 = 0.0;
  bool is_at_bound = false;  ///< True if the rows ask for less regularization than is possible.
};

/// Returns an L2 strength with a higher evidence than `l2`. Callers refit and repeat until the
/// value settles. `point` is near the minimum of the objective for `l2`, `hessian` is the Hessian
/// there, and `sample_size` is Census::effective_sample_size.
/// REQUIRES: the loss has probabilities, or is that of a regression.
[[nodiscard]] EvidenceEstimate maximize_evidence(const Problem& problem, const LossPoint& point,
                                                 const RegularizedHessian& hessian, double l2,
                                                 double sample_size);

/// The result of predict_hidden_signal().
struct HiddenSignal {
  double l2 = 0.0;         ///< The L2 strength that the linear terms need.
  Eigen::VectorXd step{};  ///< Leads the parameters of the head to their minimum for that strength.
  double min_gain = 0.0;   ///< The least fall of the mean loss that counts as clear.
};

/// Returns a signal in the linear terms that `l2` hides, if the quadratic approximation of the loss
/// around `point` clearly shows one. `head` is LossHessian::head, and may be empty. Makes no pass.
///
/// The small difference of two similar columns, such as a start and an end, needs huge weights. It
/// appears only at a far smaller λ, and nothing improves on the way there, so a search by small
/// steps cannot find it.
[[nodiscard]] std::optional<HiddenSignal> predict_hidden_signal(const Problem& problem,
                                                                const LossPoint& point,
                                                                const Eigen::MatrixXd& head,
                                                                double l2, double sample_size);

/// The result of revise_scales().
struct ScaleEstimate {
  std::vector<double> scales{};
  double gain = 0.0;  ///< The estimated rise of the log posterior of the scales, in nats.
};

/// Returns better `scales` (see SolverState) for Problem::penalty_groups, around the common
/// `l2`. The other arguments and the requirements are those of maximize_evidence(). Makes no pass.
[[nodiscard]] ScaleEstimate revise_scales(const Problem& problem, const LossPoint& point,
                                          RegularizedHessian hessian, double l2, double sample_size,
                                          std::span<const double> scales);

/// Works like revise_scales() for a model whose Hessian is too large. It takes the weights to be
/// independent, with the effective `shares` of a Preconditioner.
[[nodiscard]] ScaleEstimate revise_wide_scales(const Problem& problem, const LossPoint& point,
                                               const Eigen::VectorXd& shares, double l2,
                                               double sample_size, std::span<const double> scales);

/// Returns the sample size for which revise_wide_scales() would keep one common `l2`. With it,
/// the evidence agrees with the validation rows that chose `l2`, and changes only the ratios.
[[nodiscard]] double calibrate_sample_size(const Problem& problem, const LossPoint& point,
                                           const Eigen::VectorXd& shares, double l2);

/// Returns the scale of each parameter of `problem`, given the `scales` of its groups.
/// REQUIRES: Problem::penalty_groups is not empty.
[[nodiscard]] Eigen::VectorXd expand_scales(const Problem& problem, std::span<const double> scales);

}  // namespace hogwild::sgd
