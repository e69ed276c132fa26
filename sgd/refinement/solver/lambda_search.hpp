#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <vector>

namespace hogwild::sgd {

/// The result of training with one value of λ. That value is the initial λ times
/// LambdaSearch::kFactor^step.
struct LambdaTrial {
  std::int32_t step = 0;
  double loss = 0.0;              ///< The mean loss of the validation rows.
  double training_loss = 0.0;     ///< The mean loss of the training rows.
  bool is_overconfident = false;  ///< True if smaller scores would lower `loss`.
  /// True if a far smaller λ may reveal a signal in small differences between dense columns.
  bool may_hide_signal = false;
  double score_factor = 1.0;  ///< The score factor at which `loss` was measured.
};

/// Uses the trials so far to decide which λ to try next, and to select the final λ.
///
/// The search moves outwards as long as the validation loss decreases. It also takes longer strides
/// to cross flat regions, which occur in two cases. A signal in small differences between columns
/// appears only at a much smaller λ. A model that interpolates its training rows changes only at a
/// much larger λ.
/// Test: the_search_finds_a_minimum_on_either_side_and_beyond_a_flat_stretch.
class LambdaSearch {
 public:
  static constexpr double kFactor = 4.0;
  static constexpr std::int32_t kMaxStep = 15;
  /// The step of the first trial. The search starts above the initial λ, because stopping SGD after
  /// a few epochs acts as additional regularization. The SGD model is therefore closer to the
  /// optimum for a larger λ.
  static constexpr std::int32_t kFirstStep = 1;
  static constexpr std::size_t kMaxTrials = 2 * kMaxStep + 1;

  /// Creates a search from the `trials` completed so far. `noise` is how much the validation loss
  /// can decrease by chance in one step.
  /// REQUIRES: `trials` is not empty.
  LambdaSearch(std::vector<LambdaTrial> trials, double noise);

  /// Returns the step to try next, or nullopt if the search is over.
  [[nodiscard]] std::optional<std::int32_t> find_next_step() const;
  /// Returns the step of the best trial. Ties are broken in favour of the trial nearest to the
  /// start.
  [[nodiscard]] std::int32_t best_step() const { return trials_[best_].step; }
  /// Returns the estimated position of the minimum, within half a step of best_step().
  [[nodiscard]] double interpolate_best_step() const;
  /// Returns the estimated score factor at interpolate_best_step().
  [[nodiscard]] double interpolate_score_factor() const;

 private:
  [[nodiscard]] std::optional<std::int32_t> extend(std::int32_t direction) const;
  [[nodiscard]] std::optional<std::int32_t> bisect_beside_best() const;
  [[nodiscard]] bool surround_minimum(const LambdaTrial& a, const LambdaTrial& b) const;

  std::vector<LambdaTrial> trials_;  ///< The trials, sorted by ascending step.
  double tolerance_;                 ///< Losses that differ by less than this are treated as equal.
  std::size_t best_ = 0;             ///< The index of the best trial in `trials_`.
};

/// Returns true if a trial is unlikely to become the best trial even with more steps. `losses`
/// contains its validation loss at the start and after each step. `best_loss` is the lowest
/// validation loss of the earlier trials.
///
/// A trial has lost if two consecutive steps ended above `best_loss`, and the second step improved
/// the loss by less than the remaining distance to `best_loss`. This assumes that the improvements
/// shrink from step to step.
/// Test: a_trial_that_has_lost_ends_after_two_steps.
[[nodiscard]] bool has_trial_lost(std::span<const double> losses, double best_loss);

/// Fits a parabola through the three values, placed at −1, 0 and 1, and returns the position of its
/// minimum, clamped to ±0.5. Returns 0 if the parabola has no minimum.
[[nodiscard]] double interpolate_minimum(double before, double middle, double after);

}  // namespace hogwild::sgd
