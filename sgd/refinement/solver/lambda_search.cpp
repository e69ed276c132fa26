#include "sgd/refinement/solver/lambda_search.hpp"

#include <algorithm>
#include <cmath>
#include <numeric>
#include <utility>

namespace hogwild::sgd {
namespace {

/// Returns true if temperature scaling has enlarged the scores of both trials.
bool are_underconfident(const LambdaTrial& a, const LambdaTrial& b) {
  return a.score_factor > 1.0 && b.score_factor > 1.0;
}

}  // namespace

// The thresholds and strides of the search are heuristics: a finer search ends closer to the best
// λ, but each trial costs a fit. `bench combinations` compares the result with a grid.

LambdaSearch::LambdaSearch(std::vector<LambdaTrial> trials, double noise)
    : trials_(std::move(trials)) {
  std::ranges::sort(trials_, {}, &LambdaTrial::step);

  constexpr double kMinRelativeGain = 1e-3;
  const double lowest_loss = std::ranges::min(trials_, {}, &LambdaTrial::loss).loss;
  tolerance_ = std::max(noise, kMinRelativeGain * lowest_loss);

  // A trial that is k steps from the start must be better by tolerance·√k, which is how far the
  // noise of k independent steps would add up.
  const auto cost = [&](const LambdaTrial& trial) {
    return trial.loss + tolerance_ * std::sqrt(std::abs(trial.step - kFirstStep));
  };
  best_ = static_cast<std::size_t>(std::ranges::min_element(trials_, {}, cost) - trials_.begin());
}

std::optional<std::int32_t> LambdaSearch::find_next_step() const {
  if (trials_.size() >= kMaxTrials) return std::nullopt;

  // The second trial has a larger λ if the scores of the first trial were too large.
  if (trials_.size() == 1) return kFirstStep + (trials_[0].is_overconfident ? 1 : -1);

  if (const auto step = extend(/*direction=*/1)) return step;
  if (const auto step = extend(/*direction=*/-1)) return step;
  return bisect_beside_best();
}

// Returns the step halfway between the best trial and a neighbouring trial, if a long stride
// between the two may have passed over the minimum.
std::optional<std::int32_t> LambdaSearch::bisect_beside_best() const {
  const LambdaTrial& best = trials_[best_];
  for (const std::size_t index : {best_ + 1, best_ - 1}) {
    if (index >= trials_.size()) continue;  // This includes 0 − 1, which wraps around.

    const LambdaTrial& neighbour = trials_[index];
    const bool has_untried_steps = std::abs(neighbour.step - best.step) > 1;
    const bool do_models_differ =
        std::abs(neighbour.training_loss - best.training_loss) > 4.0 * tolerance_;
    if (has_untried_steps && do_models_differ) return std::midpoint(best.step, neighbour.step);
  }
  return std::nullopt;
}

// Returns the step to try beyond the largest λ so far (`direction` = 1) or the smallest (−1), or
// nullopt if the search ends in that direction. Step k corresponds to λ = initial λ·kFactor^k, and
// a trial's `loss` is its validation loss.
// REQUIRES: there are at least two trials.
std::optional<std::int32_t> LambdaSearch::extend(std::int32_t direction) const {
  const LambdaTrial& outer = direction > 0 ? trials_.back() : trials_.front();
  const LambdaTrial& inner = direction > 0 ? trials_[trials_.size() - 2] : trials_[1];
  if (direction * outer.step >= kMaxStep) return std::nullopt;
  const auto step_outwards = [&](std::int32_t stride) {
    return std::clamp(outer.step + direction * stride, -kMaxStep, kMaxStep);
  };

  // A larger λ would only need a still larger score factor, and tends to cost accuracy.
  if (direction > 0 && are_underconfident(outer, inner)) return std::nullopt;

  // Keep walking while the validation loss clearly falls.
  const double loss_change = outer.loss - inner.loss;
  const bool is_near_minimum = surround_minimum(outer, inner);
  if (loss_change < -tolerance_ && !is_near_minimum) return step_outwards(1);

  // Using the small difference of two similar columns takes huge weights, which only a far smaller
  // λ allows. So jump ahead if the data may have such columns.
  if (direction < 0) {
    constexpr std::int32_t kProbeStride = 6;
    return outer.may_hide_signal ? std::optional(step_outwards(kProbeStride)) : std::nullopt;
  }

  // A larger λ may still help if the validation loss is flat and the model overfits.
  const bool is_flat = loss_change <= tolerance_ && !is_near_minimum;
  const bool generalizes = outer.loss < outer.training_loss + tolerance_;
  if (!is_flat || generalizes) return std::nullopt;

  // Double the stride for as long as λ is too small to affect the model.
  const bool has_model_changed = std::abs(outer.training_loss - inner.training_loss) > tolerance_;
  return step_outwards(has_model_changed ? 1 : 2 * (outer.step - inner.step));
}

double LambdaSearch::interpolate_best_step() const {
  const LambdaTrial& best = trials_[best_];
  const auto before = std::ranges::find(trials_, best.step - 1, &LambdaTrial::step);
  const auto after = std::ranges::find(trials_, best.step + 1, &LambdaTrial::step);
  if (before != trials_.end() && after != trials_.end()) {
    return best.step + interpolate_minimum(before->loss, best.loss, after->loss);
  }

  // With only one neighbour, go a third of the way to it, if the minimum lies between the two.
  const auto other = before != trials_.end() ? before : after;
  if (other == trials_.end() || !surround_minimum(best, *other)) return best.step;
  return (2 * best.step + other->step) / 3.0;
}

double LambdaSearch::interpolate_score_factor() const {
  const LambdaTrial& best = trials_[best_];
  const double offset = interpolate_best_step() - best.step;
  const auto neighbour =
      std::ranges::find(trials_, best.step + (offset > 0 ? 1 : -1), &LambdaTrial::step);
  if (neighbour == trials_.end()) return best.score_factor;
  return std::lerp(best.score_factor, neighbour->score_factor, std::abs(offset));
}

// Returns true if the best λ seems to lie between the trials `a` and `b`. The validation loss is
// flat around its minimum, so there λ changes it far less than the training loss.
// The ratio is heuristic.
bool LambdaSearch::surround_minimum(const LambdaTrial& a, const LambdaTrial& b) const {
  // Score factors flatten the validation loss far from its minimum too.
  if (are_underconfident(a, b)) return false;

  constexpr double kMinRatio = 7.0;
  return std::abs(a.training_loss - b.training_loss) >
         kMinRatio * std::max(tolerance_, std::abs(a.loss - b.loss));
}

bool has_trial_lost(std::span<const double> losses, double best_loss) {
  if (losses.size() < 3) return false;

  const double before = losses[losses.size() - 2];
  const double now = losses.back();
  const double last_gain = before - now;
  const double deficit = now - best_loss;
  return std::min(before, now) > best_loss && last_gain < deficit;
}

double interpolate_minimum(double before, double middle, double after) {
  const double curvature = before - 2.0 * middle + after;
  if (!std::isfinite(curvature) || curvature <= 0.0) return 0.0;
  return std::clamp((before - after) / (2.0 * curvature), -0.5, 0.5);
}

}  // namespace hogwild::sgd
