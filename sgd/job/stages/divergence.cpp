#include "sgd/job/stages/divergence.hpp"

#include <algorithm>
#include <cmath>
#include <vector>

#include "sgd/learn/metrics/evaluate.hpp"

namespace hogwild::sgd {
namespace {

/// A model has diverged if its objective exceeds that of the baselines by more than this factor.
constexpr double kMaxObjectiveRatio = 2;

/// The limits for is_short_run().
constexpr std::uint64_t kMinShortRunUpdates = 1'000;
constexpr std::uint64_t kMaxShortRunUpdates = 100'000;

/// An objective below this, in units of UpdateRule::loss_scale, is rounding noise. That matters if
/// all labels are equal, because the zero model is then exact.
constexpr double kNegligibleObjective = 1e-6;

/// The loss on an unrepresentative subset of the rows is weighted by at least this fraction.
constexpr double kMinShardFraction = 0.1;

/// Returns the segments of a --split run that this process has read, or else the first segment.
std::vector<RowSpan> select_segments(const RunSpec& spec, const TrainingRows& rows) {
  std::vector<RowSpan> segments;
  std::uint64_t end = 0;
  for (const std::uint64_t count : spec.segment_rows()) {
    if (count > 0) segments.push_back({end, end + count});
    end += count;
  }
  const RowSpan first = segments.front();
  std::erase_if(segments, [&](RowSpan span) { return !rows.is_loaded(span.last - 1); });
  if (segments.empty()) segments.push_back(first);
  return segments;
}

/// Averages `mean_loss(rows, span)` over the training rows that this process holds.
TrainingLoss average_over_local_rows(const RunSpec& spec, const TrainingRows& rows,
                                     const auto& mean_loss) {
  if (!spec.settings.is_split) {
    const std::uint64_t count = spec.settings.is_sharded ? rows.row_count() : spec.trained_rows();
    return {mean_loss(rows, RowSpan{0, count}), count};
  }
  double sum = 0;
  std::uint64_t measured = 0;
  for (const RowSpan span : select_segments(spec, rows)) {
    const std::uint64_t count = span.count();
    const auto [segment, first] = rows.find(span.first);
    sum += mean_loss(segment, RowSpan{first, first + count}) * static_cast<double>(count);
    measured += count;
  }
  return {sum / static_cast<double>(measured), measured};
}

/// Returns true if `updates` are too few to judge a model by. The first steps are the longest, so
/// the objective of a healthy run may rise far above its start before it falls.
bool is_short_run(std::uint64_t updates, const RunSpec& spec) {
  // With a tiny time limit, small data get any number of epochs, depending on the machine's speed.
  const bool has_full_length =
      spec.max_updates() > 0 && static_cast<double>(updates) >= spec.max_updates();
  if (spec.settings.max_time_s > 0 && !has_full_length) return updates < kMaxShortRunUpdates;
  return updates < std::clamp(spec.trained_rows(), kMinShortRunUpdates, kMaxShortRunUpdates);
}

/// Returns true if the `local_rows` of this process are all rows of the run, or a fair sample.
bool are_representative(std::uint64_t local_rows, const RunSpec& spec) {
  if (local_rows >= spec.trained_rows()) return true;
  if (spec.constants.segments.empty()) return false;  // Not text with --split.
  const std::uint64_t members = (spec.trained_rows() + local_rows - 1) / local_rows;
  return diagnose_split(spec.constants.segments, members).empty();
}

}  // namespace

TrainingLoss measure_training_loss(const Weights& weights, const RunSpec& spec,
                                   const UpdateRule& rule, const TrainingRows& rows,
                                   unsigned threads) {
  return average_over_local_rows(spec, rows, [&](const TrainingRows& segment, RowSpan span) {
    return evaluate(weights, segment, span, rule.loss, threads, rule.class_weight).mean_loss;
  });
}

bool has_diverged(const FinalModel& model, const RunSpec& spec, const UpdateRule& rule,
                  const JobRows& data, unsigned threads) {
  const double model_penalty = penalty(model.weights, rule);
  const auto is_finite = [](double value) { return std::isfinite(value); };
  if (!is_finite(model_penalty) || !std::ranges::all_of(model.weights.bias, is_finite)) return true;
  if (model.loss.rows == 0) return false;
  if (!is_finite(model.loss.mean)) return true;
  if (is_short_run(model.updates, spec)) return false;

  const TrainingRows& rows = *data.train;
  UpdateRule zero_rule = rule;
  zero_rule.target.unit = model.weights.unit;  // The exact finish changes the Huber width.
  const auto zero_loss = [&](const TrainingRows& segment, RowSpan span) {
    return zero_model_loss(segment, span, zero_rule);
  };
  double baseline = std::max(average_over_local_rows(spec, rows, zero_loss).mean,
                             kNegligibleObjective * rule.loss_scale);
  double loss = model.loss.mean;
  if (!are_representative(model.loss.rows, spec)) {
    // A good model may fit one shard badly, such as a shard that holds only a rare class. So assume
    // that the other rows have no loss, and that the zero model has a typical loss on them.
    loss *= std::max(kMinShardFraction, static_cast<double>(model.loss.rows) /
                                            static_cast<double>(spec.trained_rows()));
    baseline = std::max(baseline, rule.loss_scale);
  }
  const double objective = model_penalty + loss;
  if (objective <= kMaxObjectiveRatio * baseline) return false;
  if (data.initial == nullptr) return true;

  Weights start = data.initial->weights;
  start.unit = model.weights.unit;  // The width of the Huber loss depends on it.
  const double start_objective =
      penalty(start, rule) + measure_training_loss(start, spec, rule, rows, threads).mean;
  return objective > kMaxObjectiveRatio * start_objective;
}

}  // namespace hogwild::sgd
