#include "sgd/refinement/solver/penalty_ratios.hpp"

#include <utility>

#include "sgd/refinement/solver/evidence.hpp"

namespace hogwild::sgd {
namespace {

/// New penalties for the groups of a wide model are worth a trial only if they lower its validation
/// loss by this fraction.
constexpr double kMinRatioGainShare = 0.01;

/// New SolverState::scales, and the sample size that the evidence has assumed for them.
struct ScaleProposal {
  std::vector<double> scales;
  double sample_size;
};

/// Returns the penalty scales that the evidence prefers at point(), or nullopt if their predicted
/// gain is not worth a trial.
std::optional<ScaleProposal> propose_scales(Fit& fit) {
  // All proposals use the sample size that was calibrated for the first proposal.
  const Eigen::VectorXd shares = fit.direction().estimate_effective_shares(fit.point());
  const double sample_size =
      fit.state().fallback
          ? fit.state().fallback->sample_size
          : calibrate_sample_size(fit.problem(), fit.point(), shares, fit.state().l2);
  auto [scales, gain_nats] = revise_wide_scales(fit.problem(), fit.point(), shares, fit.state().l2,
                                                sample_size, fit.state().scales);

  const double loss = fit.point().validation_loss;
  const double total_loss_nats =
      static_cast<double>(fit.problem().size.rows) * loss / estimate_nat(fit.problem(), loss);
  const bool is_worth_trial = gain_nats > kMinRatioGainShare * total_loss_nats;
  if (!is_worth_trial) return std::nullopt;
  return ScaleProposal{std::move(scales), sample_size};
}

/// Compares the validation losses of the proposed scales and the `previous` scales, and restores
/// the previous scales unless the trial has gained a nat on all validation rows together. Returns
/// true if another trial should follow.
bool keep_or_revert_scales(Fit& fit, const AcceptedScales& previous) {
  constexpr std::uint64_t kMaxTrials = 6;
  const double loss = fit.point().validation_loss;
  const double min_gain = estimate_nat(fit.problem(), loss) / fit.point().validation_rows;
  const bool is_confirmed = loss < previous.validation_loss - min_gain;
  if (!is_confirmed) {
    fit.set_scales(previous.scales);
    return false;
  }

  fit.state().score_factor = fit.point().score_factor;
  const bool has_gained_little = loss > (1.0 - kMinRatioGainShare) * previous.validation_loss;
  return previous.trials < kMaxTrials && !has_gained_little;
}

}  // namespace

void search_penalty_ratios(Fit& fit) {
  const bool is_wide = fit.plan().method != Method::kNewton || fit.problem().is_few_shot ||
                       fit.problem().sampling.is_downsampled;
  if (!is_wide || fit.problem().penalty_groups.empty() || fit.point().validation_rows == 0.0) {
    return;
  }

  std::optional<AcceptedScales>& fallback = fit.state().fallback;

  // Check that there is anything to gain before refitting; most large tables end here. Skip the
  // check if this solver resumes an interrupted trial (`fallback`) or fit (`descent`).
  const bool is_resumed = fallback || fit.minimizer().state().descent;
  if (!is_resumed && !propose_scales(fit)) return;

  Tolerance tolerance = fit.plan().trial;
  tolerance.forces_step = true;
  while (true) {
    // The first fit only measures the validation loss that the first proposal must beat.
    fit.minimizer().minimize(tolerance);
    if (fallback) {
      const bool should_continue = keep_or_revert_scales(fit, *fallback);
      if (!should_continue) break;
    }

    std::optional<ScaleProposal> proposal = propose_scales(fit);
    if (!proposal) break;

    // Keep the present scales as the fallback, and put the proposal on trial.
    fallback = AcceptedScales{.scales = fit.state().scales,
                              .validation_loss = fit.point().validation_loss,
                              .sample_size = proposal->sample_size,
                              .trials = fallback ? fallback->trials + 1 : 1};
    fit.set_scales(std::move(proposal->scales));
  }
  fallback.reset();
}

}  // namespace hogwild::sgd
