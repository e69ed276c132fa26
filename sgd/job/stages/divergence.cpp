#include "sgd/job/stages/divergence.hpp"

#include <algorithm>
#include <cmath>

namespace hogwild::sgd {
namespace {

// The limits in this file are heuristics: tighter limits catch more bad models, but also fail runs
// that are merely short or noisy.

/// A model has diverged if its objective exceeds the baseline by more than these factors. If the
/// baseline is the optimum, even the refinement ends slightly above it.
constexpr double kMaxSgdRatio = 2;
constexpr double kMaxRefinedRatio = 1.01;
constexpr double kMaxRoundedRatio = 1.1;  ///< The refinement rounds the corners of a hinge.

/// The limits for is_short_run().
constexpr std::uint64_t kMinShortRunUpdates = 1'000;
constexpr std::uint64_t kMaxShortRunUpdates = 100'000;

/// An objective below this, in units of UpdateRule::loss_scale, is rounding noise. That matters if
/// all labels are equal, because the zero model is then exact.
constexpr double kNegligibleObjective = 1e-6;

/// Returns true if `updates` are too few to judge a model by. The first steps are the longest, so
/// the objective of a healthy run may rise far above its start before it falls.
bool is_short_run(std::uint64_t updates, const RunSpec& spec) {
  // With a tiny time limit, small data get any number of epochs, depending on the machine's speed.
  // The time may also run out after the last epoch, but before the refinement has repaired the
  // model.
  const bool has_full_length = spec.settings.refinement == Refinement::kNone &&
                               spec.max_updates() > 0 &&
                               static_cast<double>(updates) >= spec.max_updates();
  if (spec.settings.max_time_s > 0 && !has_full_length) return updates < kMaxShortRunUpdates;
  return updates < std::clamp(spec.constants.rows, kMinShortRunUpdates, kMaxShortRunUpdates);
}

/// Returns the largest ratio of a refined model's objective to the baseline that is healthy.
///
/// With a hinge and many classes, the refinement replaces the best rival's score by a softmax, so
/// it only beats the zero model under that larger loss. There all rivals tie, and the softmax
/// widens the gap to the margin from 1 to 1 + temperature·ln(rivals). The squared hinge squares
/// that gap.
double compute_max_refined_ratio(const RunSpec& spec) {
  const auto outputs = static_cast<double>(spec.layout().outputs());
  if (is_smooth(spec.settings.loss, outputs > 1)) return kMaxRefinedRatio;
  if (outputs <= 1 || spec.constants.labels.is_multilabel) return kMaxRoundedRatio;

  constexpr double kMaxTemperature = 0.25;  // A quarter of the widest corner; see multiclass.hpp.
  const double gap = 1 + kMaxTemperature * std::log(outputs - 1);
  return std::max(kMaxRoundedRatio, gap * gap);
}

}  // namespace

bool has_diverged(const FinalModel& model, double baseline, const RunSpec& spec) {
  if (!std::isfinite(model.objective)) return true;
  baseline = std::max(baseline, kNegligibleObjective * spec.loss_scale());
  if (model.is_refined) return model.objective > compute_max_refined_ratio(spec) * baseline;
  return !is_short_run(model.updates, spec) && model.objective > kMaxSgdRatio * baseline;
}

}  // namespace hogwild::sgd
