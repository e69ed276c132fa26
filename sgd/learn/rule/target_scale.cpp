#include "sgd/learn/rule/target_scale.hpp"

#include <algorithm>
#include <cmath>

namespace hogwild::sgd {
namespace {

/// The minimum unit as a fraction of the centre. Targets with less spread count as constant.
constexpr double kMinRelativeSpread = 1e-5;

/// Returns the scale for a loss with the log link, whose scores start at ln(mean target).
TargetScale make_log_link_scale(const TargetStats& stats, Loss loss, bool has_bias) {
  const double mean = stats.mean > 0.0 ? stats.mean : 1.0;
  const double rate = visit_loss(loss, [&]<class LossType>(LossType) {
    if constexpr (LossType::kTraits.has_log_link()) return LossType::curvature_at_minimum(mean);
    return 1.0;
  });
  return {.centre = has_bias ? static_cast<float>(std::log(mean)) : 0.0F, .rate = rate};
}

}  // namespace

TargetStats compute_target_stats(ValueSketch targets) {
  if (targets.empty()) return {};
  const Moments moments = measure_moments(targets);
  TargetStats stats{.mean = moments.mean(),
                    .stddev = moments.deviation(),
                    .median = find_weighted_median(targets)};

  for (WeightedValue& target : targets) target.value = std::abs(target.value - stats.median);
  stats.median_abs_deviation = find_weighted_median(targets);
  return stats;
}

TargetScale make_target_scale(const TargetStats& stats, Loss loss, bool has_bias) {
  if (!is_regression(loss)) return {};
  if (traits(loss).has_log_link()) return make_log_link_scale(stats, loss, has_bias);

  // The median absolute deviation is 0, and so useless, if more than half of the targets are equal.
  const bool is_robust = traits(loss).is_robust() && stats.median_abs_deviation > 0.0;
  const double centre = is_robust ? stats.median : stats.mean;
  const double spread = is_robust ? kMadToStddev * stats.median_abs_deviation : stats.stddev;

  // Without an intercept, nothing is centred, so the unit is the typical magnitude of a target.
  const double unit = has_bias ? std::max(spread, kMinRelativeSpread * std::abs(centre))
                               : std::hypot(spread, centre);
  return {.centre = has_bias ? static_cast<double>(static_cast<float>(centre)) : 0.0,
          .unit = unit > 0.0 ? unit : 1.0};
}

}  // namespace hogwild::sgd
