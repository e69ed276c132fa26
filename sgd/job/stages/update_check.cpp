#include "sgd/job/stages/update_check.hpp"

#include <algorithm>
#include <cmath>

namespace hogwild::sgd {
namespace {

/// A model of fewer rows may be wrong about anything, and little is lost with it.
constexpr double kMinEarlierRows = 50;

/// Returns true if `loss` is absurd for `rows` rows on which no model has the loss `baseline`.
///
/// On a year of real days the ratio stays below 2.5, and after a change of a unit, or for a class
/// that the model has never seen, it is above 9. Single rows may be surprising, so all rows
/// together get the further loss of 25 rows without a model. Test:
/// test_ordinary_days_and_single_rows_are_accepted.
bool is_absurd_loss(double loss, double baseline, std::uint64_t rows) {
  constexpr double kMaxRatio = 4;
  constexpr double kSpareRows = 25;
  return !(loss <= (kMaxRatio + kSpareRows / static_cast<double>(rows)) * baseline);
}

/// Returns about the mean loss of no model on all rows of a regression. The new targets alone may
/// all be near the mean, and would then have none.
double estimate_usual_baseline(const RunSpec& spec) {
  const TargetScale target = spec.target();
  const TargetStats& stats = spec.constants.target_stats;
  if (!traits(spec.settings.loss).has_log_link()) return target.unit * target.unit / 2;
  return stats.mean > 0 ? target.rate * std::pow(stats.stddev / stats.mean, 2) / 2 : 0;
}

/// Returns true if the targets of a regression seem to have another unit than before. Then no model
/// is as far off as the initial one, so their ratio shows nothing. The mean absolute error is
/// hardly affected by a few extreme targets.
/// Test: test_a_day_in_another_unit_is_refused.
bool are_targets_absurd(const RunSpec& spec, const Metrics& metrics) {
  constexpr double kMaxDeviations = 5;
  constexpr double kSpareDeviations = 100;
  const std::optional<TrainingState>& state = spec.initial->model.state;
  if (!metrics.is_regression() || !state || traits(spec.settings.loss).is_robust()) return false;
  Moments earlier;
  for (std::size_t i = 0; i < state->profile.labels.size(); ++i) {
    if (const double share = state->profile.label_shares[i]; share > 0)
      earlier.add(state->profile.labels[i], share);
  }
  const double limit = kMaxDeviations + kSpareDeviations / static_cast<double>(metrics.rows);
  return earlier.deviation() > 0 && metrics.regression.mae > limit * earlier.deviation();
}

}  // namespace

UpdateTest judge_update(const RunSpec& spec, const TrainingSums& sums) {
  const Metrics metrics = compute_metrics(sums.metrics);
  if (metrics.rows == 0) return {};
  UpdateTest test{.loss = metrics.mean_loss,
                  .baseline = sums.zero_loss / metrics.weight,
                  .accuracy = metrics.accuracy(),
                  .rmse = metrics.is_regression() ? metrics.regression.rmse : kUnknown};
  const double earlier_rows =
      spec.constants.profile.rows - static_cast<double>(spec.constants.rows);
  if (spec.settings.is_forced || earlier_rows < kMinEarlierRows) return test;
  const double baseline =
      std::max(test.baseline, metrics.is_regression() ? estimate_usual_baseline(spec) : 0.0);
  test.is_refused = (baseline > 0 && is_absurd_loss(test.loss, baseline, metrics.rows)) ||
                    are_targets_absurd(spec, metrics);
  return test;
}

}  // namespace hogwild::sgd
