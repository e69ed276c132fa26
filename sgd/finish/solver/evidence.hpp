#pragma once

#include "sgd/finish/methods/mean_loss.hpp"
#include "sgd/finish/methods/regularized_hessian.hpp"

// The λ of a small model maximizes the evidence: the probability of the labels if the weights were
// drawn from the Gaussian prior that λ stands for (MacKay 1992). That needs no validation rows.
//
// Each group of features then gets its own λ in the same way, as in mgcv (Wood and Fasiolo 2017).
// A few weights say little about their λ, so a prior holds it near the common one.
//
// For a wider model, the evidence is only approximate, and regularizes well separated classes too
// much. So there it sets the ratios between the groups, and validation rows set their common
// factor.
namespace hogwild::sgd {

/// The result of maximize_evidence().
struct EvidenceEstimate {
  double l2 = 0.0;
  bool is_at_bound = false;  ///< True if the rows ask for less regularization than is possible.
};

/// Returns a better value for `l2`, whose minimum is near `point`. `hessian` is the Hessian there,
/// and `sample_size` is Census::effective_sample_size. Repeat it until the value settles.
/// REQUIRES: the loss has probabilities, or is that of a regression.
[[nodiscard]] EvidenceEstimate maximize_evidence(const Problem& problem, const LossPoint& point,
                                                 const RegularizedHessian& hessian, double l2,
                                                 double sample_size);

/// The result of revise_scales().
struct ScaleEstimate {
  std::vector<double> scales{};
  double gain = 0.0;  ///< About how much the logarithm of their posterior has risen.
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
/// REQUIRES: it has Problem::penalty_groups.
[[nodiscard]] Eigen::VectorXd expand_scales(const Problem& problem, std::span<const double> scales);

}  // namespace hogwild::sgd
