#include "sgd/job/update/update_check.hpp"

#include <algorithm>
#include <cmath>
#include <vector>

#include "sgd/input/table/recipe/recipe.hpp"
#include "sgd/job/class_dispersion.hpp"
#include "sgd/job/update/continuation.hpp"
#include "sgd/model/initial_model.hpp"
#include "sgd/rows/training/standardization.hpp"

namespace hogwild::sgd {
namespace {

// The thresholds in this file are heuristics: tighter thresholds catch more faulty files, but also
// refuse ordinary drift. The tests named below contain cases that must be decided correctly.

/// Updates of a model with fewer rows are never refused as contradictory, because such a model may
/// well be wrong and is cheap to lose.
constexpr double kMinEarlierRows = 50;

/// Returns the fraction of new rows whose class does not occur in the earlier rows, or 0 if that is
/// unknown.
double measure_new_classes(const RunSpec& spec, const Metrics& metrics) {
  const std::optional<TrainingState>& state = spec.initial->model.state;
  if (!state || metrics.is_regression() || metrics.is_multilabel) return 0.0;

  double known = 0.0;
  for (std::size_t i = 0; i < state->profile.labels.size(); ++i) {
    const auto k = spec.constants.labels.find_output(static_cast<float>(state->profile.labels[i]));
    if (state->profile.label_shares[i] > 0 && k < metrics.labels.size()) {
      known += metrics.labels[k].actual;
    }
  }
  return std::max(0.0, 1.0 - known / metrics.weight);
}

/// Returns the largest credible loss on the new rows, as a multiple of the loss of a zero model.
///
/// On real daily data the ratio is mostly below 1, and after a change of a unit it is above 9.
/// Single rows may be surprising, so the total may be higher by the zero model's loss on 25 rows.
/// Rows of a new class are bound to have a high loss, and are harmless if they are at most half of
/// the rows. Tests: test_ordinary_days_and_single_rows_are_accepted,
/// test_a_file_of_only_a_new_class_does_not_destroy_the_model.
double find_max_loss_ratio(const RunSpec& spec, const Metrics& metrics) {
  constexpr double kMaxRatio = 4;
  constexpr double kSpareRows = 25;
  constexpr double kMaxRatioOfNewClass = 100;

  const double new_class_share = measure_new_classes(spec, metrics);
  const double new_class_allowance =
      2 * new_class_share <= 1 ? kMaxRatioOfNewClass * new_class_share : 0.0;
  return kMaxRatio + kSpareRows / static_cast<double>(metrics.rows) + new_class_allowance;
}

/// Returns true if clearly fewer predictions are right than if they were shuffled. The limit on the
/// loss catches that only in a confident model. `zero_loss` is the mean loss of no model.
/// Test: test_a_day_with_swapped_labels_is_refused.
bool is_worse_than_chance(const Metrics& metrics, double zero_loss) {
  constexpr double kMaxShareOfChance = 0.8;
  constexpr double kMinStandardErrors = 5;
  if (metrics.is_regression() || metrics.is_multilabel) return false;

  // A model of rows without a signal has tiny random weights, which may oppose a real signal, but
  // which claim nothing. The weakest model that this rule is for claims 60 % and gets 40 %, so its
  // loss is −(0.4·ln 0.6 + 0.6·ln 0.4)/ln 2 times the loss of the all-zero model.
  constexpr double kMinLossRatio = 1.088;
  if (metrics.mean_loss < kMinLossRatio * zero_loss) return false;

  // Shuffled predictions have the accuracy Σ P(actual = k)·P(predicted = k).
  double chance = 0.0;
  for (const LabelCounts& label : metrics.labels) {
    chance += (label.actual / metrics.weight) * (label.predicted / metrics.weight);
  }

  const double standard_error =
      std::sqrt(chance * (1 - chance) / static_cast<double>(metrics.rows));
  return metrics.accuracy() <
         std::min(kMaxShareOfChance * chance, chance - kMinStandardErrors * standard_error);
}

/// Estimates the mean loss of a zero model on the earlier and the new rows of a regression. The new
/// rows alone are no safe baseline, because their loss is nearly 0 if they all lie near the mean.
double estimate_usual_baseline(const RunSpec& spec) {
  const TargetScale target = spec.target();
  const TargetStats& stats = spec.constants.target_stats;
  if (!traits(spec.settings.loss).has_log_link()) return target.unit * target.unit / 2;
  return stats.mean > 0 ? target.rate * std::pow(stats.stddev / stats.mean, 2) / 2 : 0;
}

/// Returns true if the targets of a regression seem to have another unit than before. The zero
/// model is then as far off as the initial model, so the ratio of their losses shows nothing.
/// Instead, this compares the mean absolute error, which a few extreme targets barely affect, with
/// the standard deviation of the earlier targets.
/// Test: test_a_day_in_another_unit_is_refused.
bool are_targets_absurd(const RunSpec& spec, const Metrics& metrics) {
  constexpr double kMaxDeviations = 5;
  constexpr double kSpareDeviations = 100;
  const std::optional<TrainingState>& state = spec.initial->model.state;
  if (!metrics.is_regression() || !state || traits(spec.settings.loss).is_robust()) return false;

  Moments earlier;
  for (std::size_t i = 0; i < state->profile.labels.size(); ++i) {
    if (const double share = state->profile.label_shares[i]; share > 0) {
      earlier.add(state->profile.labels[i], share);
    }
  }

  const double limit = kMaxDeviations + kSpareDeviations / static_cast<double>(metrics.rows);
  return earlier.deviation() > 0 && metrics.regression.mae > limit * earlier.deviation();
}

/// Returns a classifier's `metrics`, together with the metrics of the best constant prediction.
UpdateTest compare_classifier(const Metrics& metrics) {
  UpdateTest test{.model = {.loss = metrics.mean_loss, .accuracy = metrics.accuracy()}};
  if (!metrics.is_multilabel) test.best_constant.accuracy = metrics.majority_accuracy();
  if (!std::isnan(metrics.log_loss)) {
    test.model.loss = metrics.log_loss;
    test.best_constant.loss = metrics.constant_log_loss();
  }
  return test;
}

/// Returns a regression's `metrics`, together with the metrics of always predicting the mean.
UpdateTest compare_regression(const Metrics& metrics, Loss loss) {
  const RegressionScores& errors = metrics.regression;
  UpdateTest test{.model = {.loss = metrics.mean_loss, .rmse = errors.rmse},
                  .best_constant = {.rmse = errors.null_rmse}};
  if (errors.deviance) {
    test.best_constant.loss = errors.deviance->baseline / 2;
  } else if (!traits(loss).is_robust()) {
    test.best_constant.loss = errors.null_rmse * errors.null_rmse / 2;
  }
  return test;
}

/// Estimates the number of rows in each class of `profile`, which records only shares of the total
/// weight. If the new rows of `spec` are downsampled, the earlier rows are assumed to be so too.
std::vector<double> estimate_class_rows(const DataProfile& profile, const RunSpec& spec) {
  const std::vector<double>& sample_weights = spec.constants.sample_weight_by_class;
  const bool is_downsampled = infer_class_sampling(spec).is_downsampled;

  std::vector<double> rows;
  double total = 0.0;
  for (std::size_t i = 0; i < profile.labels.size(); ++i) {
    const auto k = spec.constants.labels.find_output(static_cast<float>(profile.labels[i]));
    const double sample_weight =
        is_downsampled && k < sample_weights.size() ? sample_weights[k] : 1.0;
    rows.push_back(profile.label_shares[i] / sample_weight);
    total += rows.back();
  }

  for (double& count : rows) count *= profile.rows / total;
  return rows;
}

/// Returns true if the update `spec` has two classes, and a growing class harms it even while that
/// class is still small. Only a logistic model of text is safe, because its rare words can fit the
/// new rows without moving the scores of the earlier rows.
bool is_fragile_binary_model(const RunSpec& spec) {
  if (!spec.constants.labels.is_binary()) return false;
  if (!traits(spec.settings.loss).has_probabilities()) return true;
  if (!spec.recipe) return spec.layout().features() <= kMaxSparseTableColumns;

  return std::ranges::none_of(spec.recipe->columns, [](const Column& column) {
    return column.find_hashed_role() == FeatureRole::kWord;
  });
}

/// Compares the class sizes before and after an update. A size is a total sample weight.
///
/// The limits were found by trial, on about 900 updates of classifiers of real texts and tables.
/// Tests: test_skewed_updates.py.
class ClassGrowth {
 public:
  /// `spec` must outlive this object.
  /// REQUIRES: its initial model has a profile, with the same labels as the profile of `spec`.
  explicit ClassGrowth(const RunSpec& spec)
      : before_(spec.initial->model.state->profile),
        after_(spec.constants.profile),
        rows_before_(estimate_class_rows(before_, spec)),
        rows_after_(estimate_class_rows(after_, spec)),
        is_balanced_(spec.settings.class_weight.is_balanced),
        is_downsampled_(infer_class_sampling(spec).is_downsampled),
        is_fragile_(is_fragile_binary_model(spec)) {}

  /// Returns true if class `k` had too few rows to settle its boundaries. With balanced class
  /// weights, no number of rows is enough, because the earlier rows keep their outdated weights.
  [[nodiscard]] bool is_vulnerable(std::size_t k) const {
    constexpr double kMaxRows = 100;
    return is_balanced_ || std::round(rows_before_[k]) <= kMaxRows;
  }

  /// Returns true if class `k` had rows, and the update raises its share p so that the logistic
  /// curvature p·(1 − p) grows.
  [[nodiscard]] bool gains_curvature(std::size_t k) const {
    return size_before(k) > 0 && before_.label_shares[k] + after_.label_shares[k] < 1;
  }

  /// Returns true if the share of class `k` rises by more than chance explains. The null hypothesis
  /// is that the earlier rows are a random sample of all rows, drawn without replacement.
  [[nodiscard]] bool is_significant(std::size_t k) const {
    constexpr double kMinStandardErrors = 4;
    constexpr double kMinRows = 3;  // A stream of single rows must be able to introduce a class.
    if (std::round(std::min(rows_after_[k], after_.rows - before_.rows)) < kMinRows) return false;

    const double share = rows_after_[k] / after_.rows;
    const double variance = share * (1 - share) * (1 / before_.rows - 1 / after_.rows);
    return share - rows_before_[k] / before_.rows > kMinStandardErrors * std::sqrt(variance);
  }

  /// Returns true if the classes that `k` overwhelms had at least a third of the other rows.
  [[nodiscard]] bool overwhelms_others(std::size_t k) const {
    double overwhelmed = 0.0;
    for (std::size_t other = 0; other < before_.labels.size(); ++other) {
      if (overwhelms(k, other)) overwhelmed += size_before(other);
    }
    return overwhelmed > 0 && 3 * overwhelmed >= before_.weight - size_before(k);
  }

 private:
  /// Returns true if class `k` grows much faster than `other`, and enough to displace it. A class
  /// with many new rows is safe, because it no longer depends on the summary of the earlier rows.
  [[nodiscard]] bool overwhelms(std::size_t k, std::size_t other) const {
    constexpr double kMaxRelativeGrowth = 4.5;
    // A class that already had half of the rows was not weak, so it moves the boundaries less.
    const double min_safe_growth = before_.label_shares[k] >= 0.5 ? 2 : 3;
    if (size_before(other) == 0 || growth(other) >= min_safe_growth) return false;

    // The earlier rows have no curvature for a class that they do not contain, so only new rows
    // restrain it.
    const bool is_large = 2 * size_after(k) > size_after(other);
    if (size_before(k) == 0) {
      const bool dominates_new_rows = 2 * size_added(k) > after_.weight - before_.weight;
      return size_added(k) > kMaxRelativeGrowth * size_added(other) &&
             (is_large || dominates_new_rows);
    }

    // After balancing or downsampling, the size of a rare class understates its influence.
    return growth(k) > kMaxRelativeGrowth * growth(other) &&
           (is_large || is_balanced_ || is_downsampled_ || is_fragile_);
  }

  [[nodiscard]] double size_before(std::size_t k) const {
    return before_.weight * before_.label_shares[k];
  }
  [[nodiscard]] double size_after(std::size_t k) const {
    return after_.weight * after_.label_shares[k];
  }
  [[nodiscard]] double size_added(std::size_t k) const { return size_after(k) - size_before(k); }
  [[nodiscard]] double growth(std::size_t k) const { return size_after(k) / size_before(k); }

  const DataProfile& before_;
  const DataProfile& after_;  ///< Covers both the earlier and the new rows.
  std::vector<double> rows_before_;
  std::vector<double> rows_after_;
  bool is_balanced_;
  bool is_downsampled_;
  bool is_fragile_;
};

/// Returns true if the update `spec` adds a disproportionate number of rows to a rare or new class.
/// If `is_curvature_adapted`, ignores the classes whose growth follow_class_shares() allows for.
bool floods_class(const RunSpec& spec, bool is_curvature_adapted) {
  const LinearModel& model = spec.initial->model;
  if (!model.state || model.is_regression() || model.is_multilabel) return false;
  const DataProfile& before = model.state->profile;
  const DataProfile& after = spec.constants.profile;

  // The class sizes are unknown if most earlier rows came from a model without a summary.
  if (2 * model.state->guessed_share > 1) return false;

  // With --forget, the user has asked for a model that follows the new rows.
  const bool forgets_rows = spec.initial->weigh(spec.constants.total_weight()) < before.weight;
  if (forgets_rows || before.labels.size() != after.labels.size()) return false;

  const ClassGrowth growth(spec);
  for (std::size_t k = 0; k < before.labels.size(); ++k) {
    if (is_curvature_adapted && growth.gains_curvature(k)) continue;
    if (growth.is_vulnerable(k) && growth.is_significant(k) && growth.overwhelms_others(k)) {
      return true;
    }
  }
  return false;
}

}  // namespace

bool is_skewed_update(const RunSpec& spec) {
  // After downsampling, a few heavy rows carry the curvature, and its growth is hard to predict.
  const bool is_curvature_adapted =
      follows_class_shares(spec) && !infer_class_sampling(spec).is_downsampled;
  return floods_class(spec, is_curvature_adapted);
}

std::string describe_refused_update(const RunSpec& spec) {
  // A flood also explains why the new rows contradict the model.
  if (floods_class(spec, /*is_curvature_adapted=*/false)) {
    return "the update was refused, because the new rows are concentrated in a class that was rare "
           "or absent. Training on them could make the model forget the other classes. Train a new "
           "model on the earlier and the new rows together, or use --force to update anyway";
  }
  return "the update was refused, because the new rows contradict the existing model. Check their "
         "units and labels. If they add a new class, mix them with rows of the other classes. Use "
         "--force to train on them anyway";
}

bool contradicts_model(const RunSpec& spec, const TrainingSums& sums) {
  const LinearModel& model = spec.initial->model;
  const double earlier_rows =
      model.state ? model.state->profile.rows : static_cast<double>(model.rows);
  if (earlier_rows < kMinEarlierRows || sums.metrics.rows == 0) return false;

  const Metrics metrics = compute_metrics(sums.metrics);
  const double zero_loss = sums.zero_loss / metrics.weight;
  const double baseline =
      std::max(zero_loss, metrics.is_regression() ? estimate_usual_baseline(spec) : 0.0);

  // The negation also catches a loss that is NaN.
  const bool is_loss_absurd =
      baseline > 0 && !(metrics.mean_loss <= find_max_loss_ratio(spec, metrics) * baseline);
  return is_loss_absurd || is_worse_than_chance(metrics, zero_loss) ||
         are_targets_absurd(spec, metrics);
}

UpdateTest judge_update(const RunSpec& spec, const TrainingSums& sums) {
  const Metrics metrics = compute_metrics(sums.metrics);
  if (metrics.rows == 0) return {};

  UpdateTest test = metrics.is_regression() ? compare_regression(metrics, spec.settings.loss)
                                            : compare_classifier(metrics);
  test.is_suspicious = sums.has_clamped_outliers || contradicts_model(spec, sums);
  return test;
}

}  // namespace hogwild::sgd
