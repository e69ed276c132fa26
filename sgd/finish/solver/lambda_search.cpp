#include "sgd/finish/solver/lambda_search.hpp"

#include <algorithm>
#include <cmath>
#include <numeric>
#include <utility>

namespace hogwild::sgd {

LambdaSearch::LambdaSearch(std::vector<LambdaTrial> trials, double noise)
    : trials_(std::move(trials)) {
  constexpr double kMinRelativeGain = 1e-3;
  std::ranges::sort(trials_, {}, &LambdaTrial::step);
  tolerance_ =
      std::max(noise, kMinRelativeGain * std::ranges::min(trials_, {}, &LambdaTrial::loss).loss);
  const auto cost = [&](const LambdaTrial& trial) {
    return trial.loss + tolerance_ * std::sqrt(std::abs(trial.step - kFirstStep));
  };
  best_ = static_cast<std::size_t>(std::ranges::min_element(trials_, {}, cost) - trials_.begin());
}

std::optional<std::int32_t> LambdaSearch::find_next_step() const {
  if (trials_.size() >= kMaxTrials) return std::nullopt;
  if (trials_.size() == 1) return kFirstStep + (trials_[0].is_overconfident ? 1 : -1);
  if (const auto step = extend(1)) return step;
  if (const auto step = extend(-1)) return step;
  // A long stride may have passed over the minimum.
  for (const std::size_t neighbour : {best_ + 1, best_ - 1}) {
    if (neighbour >= trials_.size()) continue;
    const LambdaTrial& other = trials_[neighbour];
    if (std::abs(other.step - best_step()) > 1 &&
        std::abs(other.training_loss - trials_[best_].training_loss) > 4.0 * tolerance_) {
      return std::midpoint(best_step(), other.step);
    }
  }
  return std::nullopt;
}

// Returns the step beyond the outermost trial in `direction`, unless the search ends there.
std::optional<std::int32_t> LambdaSearch::extend(std::int32_t direction) const {
  constexpr std::int32_t kProbeStride = 6;
  const LambdaTrial& end = direction > 0 ? trials_.back() : trials_.front();
  const LambdaTrial& inner = direction > 0 ? trials_[trials_.size() - 2] : trials_[1];
  const auto go = [&](std::int32_t stride) {
    return std::clamp(end.step + direction * stride, -kMaxStep, kMaxStep);
  };
  if (direction * end.step >= kMaxStep) return std::nullopt;
  const double rise = end.loss - inner.loss;
  const double training_change = std::abs(end.training_loss - inner.training_loss);
  const bool is_near_minimum = surround_minimum(end, inner);
  if (rise < -tolerance_ && !is_near_minimum) return go(1);
  if (direction < 0) return end.may_hide_signal ? std::optional(go(kProbeStride)) : std::nullopt;
  // Only a model that fits the noise can gain from a larger λ.
  if (!(rise <= tolerance_) || is_near_minimum || end.loss < end.training_loss + tolerance_) {
    return std::nullopt;
  }
  return go(training_change > tolerance_ ? 1 : 2 * (end.step - inner.step));
}

double LambdaSearch::interpolate_best_step() const {
  const LambdaTrial& best = trials_[best_];
  const auto before = std::ranges::find(trials_, best.step - 1, &LambdaTrial::step);
  const auto after = std::ranges::find(trials_, best.step + 1, &LambdaTrial::step);
  if (before != trials_.end() && after != trials_.end()) {
    return best.step + interpolate_minimum(before->loss, best.loss, after->loss);
  }
  const auto other = std::min(before, after);
  if (other == trials_.end() || !surround_minimum(best, *other)) return best.step;
  return (2 * best.step + other->step) / 3.0;
}

// Near the minimum, λ changes the validation loss far less than the training loss.
bool LambdaSearch::surround_minimum(const LambdaTrial& a, const LambdaTrial& b) const {
  constexpr double kMinRatio = 7.0;
  return std::abs(a.training_loss - b.training_loss) >
         kMinRatio * std::max(tolerance_, std::abs(a.loss - b.loss));
}

bool has_trial_lost(std::span<const double> losses, double best_loss) {
  if (losses.size() < 3) return false;
  const double before = losses[losses.size() - 2];
  const double now = losses.back();
  return std::min(before, now) > best_loss && before - now < now - best_loss;
}

double interpolate_minimum(double before, double middle, double after) {
  const double curvature = before - 2.0 * middle + after;
  if (!std::isfinite(curvature) || curvature <= 0.0) return 0.0;
  return std::clamp((before - after) / (2.0 * curvature), -0.5, 0.5);
}

}  // namespace hogwild::sgd
