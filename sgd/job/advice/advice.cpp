#include "sgd/job/advice/advice.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <cmath>

#include "sgd/input/table/fitting/hash_bits.hpp"
#include "sgd/input/table/recipe/recipe.hpp"
#include "sgd/job/stages/stop_rule.hpp"
#include "sgd/job/update/update_check.hpp"

namespace hogwild::sgd {
namespace {

// The thresholds in this file are heuristics that trade missed hints against advice that does not
// help. They do not affect the model.

/// A loss that changes by less than this fraction counts as constant.
constexpr double kLossTolerance = 0.02;

/// Returns a warning if SGD ran for too long, or if it reached its limit (`has_reached_limit`)
/// before converging. Otherwise returns "".
std::string diagnose_length(const RunSpec& spec, const EvaluationReport& result,
                            std::span<const HistoryPoint> history, bool has_reached_limit) {
  constexpr double kMinTrainingLossFall = 5e-3;
  if (result.solution) return {};  // The refinement has replaced the SGD model.
  if (history.size() < 2) return {};
  const HistoryPoint& last = history.back();
  const HistoryPoint& previous = history[history.size() - 2];

  // Look for overfitting. A test loss that is unknown fails every comparison.
  const HistoryPoint* best = &last;
  for (const HistoryPoint& point : history) {
    if (point.test_loss < best->test_loss) best = &point;
  }
  if (last.test_loss > (1 + kLossTolerance) * best->test_loss) {
    return fmt::format(
        "the test loss was lowest after epoch {:.4g} and then increased; fewer --epochs{} may "
        "give a better model",
        spec.to_epochs(best->updates),
        spec.settings.is_lambda_automatic ? "" : " or a larger --lambda");
  }

  const bool has_levelled_off =
      best != &last || last.test_loss > (1 - kLossTolerance) * previous.test_loss;
  if (has_levelled_off) return {};

  // Check whether the training loss is still decreasing. It always does during the first epoch.
  const bool is_in_first_epoch = previous.updates < spec.constants.rows;
  if (is_in_first_epoch) return {};
  const double min_fall = std::max(kLossTolerance * previous.train_loss, kMinTrainingLossFall);
  if (has_reached_limit && previous.train_loss - last.train_loss > min_fall) {
    return "the training loss is still decreasing; more --epochs may give a better model";
  }
  return {};
}

constexpr std::string_view kTinyClassAdvice =
    "merge or drop the classes with fewer than five rows, because their huge weights harm the "
    "others";

/// Returns true if --class-weight balanced would let a few rows dominate the choice of λ.
bool has_tiny_classes(const RunSpec& spec) {
  constexpr std::uint64_t kMinRows = 5;
  constexpr std::uint64_t kMinHarmfulWeight = 10;
  const std::vector<std::uint64_t>& class_rows = spec.constants.class_rows;
  const auto is_tiny = [&](std::uint64_t rows) {
    const bool is_heavy = spec.constants.rows > kMinHarmfulWeight * class_rows.size() * rows;
    return rows > 0 && rows < kMinRows && is_heavy;
  };
  // The counts of an update leave out the earlier rows.
  return !spec.initial && class_rows.size() > 2 && std::ranges::any_of(class_rows, is_tiny);
}

/// Returns an option that makes a classifier predict its rare classes more often, or "".
std::string suggest_for_rare_classes(const RunSpec& spec, const Metrics& metrics) {
  if (!metrics.is_binary() || !traits(spec.settings.loss).has_probabilities()) {
    const std::string option = "--class-weight balanced may help to detect the rare classes";
    return has_tiny_classes(spec) ? fmt::format("{}, but first {}", option, kTinyClassAdvice)
                                  : option;
  }

  const LabelCounts& rare =
      metrics.labels[metrics.labels[0].actual < metrics.labels[1].actual ? 0 : 1];
  if (rare.predicted >= rare.actual) return {};

  // A threshold at the frequency of the positive class maximizes the balanced accuracy.
  const double rare_share = rare.actual / metrics.weight;
  // Print enough decimals to reach the first significant digit.
  const int decimals = rare_share > 0.0 && rare_share < 0.01
                           ? static_cast<int>(std::ceil(-std::log10(rare_share)))
                           : 2;

  // Unless the positive class can be inferred from the class names, --threshold also needs
  // --positive. Advice may be uploaded, so it must not quote the name of that class.
  if (!find_positive_by_name(list_class_names(spec.recipe))) {
    return fmt::format(
        "--threshold {:.{}f} may help to detect the rare class, if you select that class with "
        "--positive",
        rare_share, decimals);
  }
  return fmt::format("--threshold {:.{}f} may help to detect the rare class",
                     metrics.labels[metrics.positive].actual / metrics.weight, decimals);
}

/// Recommends the Poisson loss if a model of positive labels, such as prices, predicts negative
/// values. Otherwise returns "". Where labels include 0, that loss has gained little.
std::string suggest_for_negative_predictions(const RunSpec& spec, const Metrics& metrics) {
  constexpr double kMinNegativeShare = 0.01;
  const std::vector<PredictedValue>& sample = metrics.predictions;
  if (spec.settings.loss != Loss::kSquared || sample.empty()) return {};
  if (!std::ranges::all_of(spec.constants.profile.labels, [](double label) { return label > 0; })) {
    return {};
  }

  std::size_t negatives = 0;
  for (const auto& [label, prediction] : sample) {
    if (label <= 0) return {};
    if (prediction < 0) ++negatives;
  }
  const double share = static_cast<double>(negatives) / static_cast<double>(sample.size());
  if (share < kMinNegativeShare) return {};

  return fmt::format(
      "{:.0f}% of the test predictions are negative, although the labels are positive; --loss "
      "poisson may give a better model",
      100 * share);
}

/// Returns true if the model's log loss is no better than predicting constant probabilities.
/// Returns false if all rows have the same class, because the constant prediction then has zero
/// loss.
bool has_poor_log_loss(const Metrics& metrics) {
  const double constant = metrics.constant_log_loss();
  return constant > 0 && metrics.log_loss >= constant;
}

/// Returns a hint about the setting that may have distorted the probabilities, or "".
std::string suggest_for_log_loss(const RunSettings& settings) {
  if (!settings.class_weight.empty()) return "--class-weight distorts the probabilities";
  if (!settings.is_lambda_automatic) return "a larger --lambda may give better probabilities";
  return settings.l1 > 0 ? "a smaller --l1 may give better probabilities" : "";
}

/// Returns the warning for a `solution` whose passes have not converged.
std::string describe_early_end(const RunSettings& settings, const Solution& solution) {
  if (solution.is_lambda_at_bound) {
    return "the search for lambda ended at the limit of its range; setting --lambda yourself may "
           "give a better model";
  }

  const std::string warning = "the exact passes stopped before reaching the optimum";
  if (!settings.is_lambda_automatic) return warning + "; a larger --lambda would need fewer passes";
  if (settings.l1 > 0) return warning + "; a larger --l1 would need fewer passes";
  return warning + ", so a better model may exist";
}

/// Returns the remedy for a run that --max-time has cut short.
std::string suggest_more_time(const RunSpec& spec, const EvaluationReport& result) {
  std::string remedy = "--max-time cut training short; more time may give a better model";
  // The model of the exact passes may have been trained on all rows.
  if (spec.validation_share() > 0 && !result.solution) {
    remedy += fmt::format(", partly because {:.0f}% of the rows were set aside for choosing lambda",
                          100 * spec.validation_share());
  }
  return remedy;
}

/// Returns the number of hashed features in the model of `spec`.
std::uint64_t count_used_buckets(const RunSpec& spec) {
  if (!spec.recipe) return 0;
  const std::uint32_t first_hashed = FeatureLayout(*spec.recipe).first_hashed;
  std::uint64_t count = 0;
  for (const std::uint32_t id : spec.constants.feature_ids) count += id >= first_hashed ? 1U : 0U;
  return count;
}

}  // namespace

std::string describe_model_size(const RunSpec& spec) {
  const SumsLayout layout = spec.layout();
  if (layout.outputs() == 1) return fmt::format("{} features", layout.features());
  if (!spec.constants.pattern.is_full()) {
    return fmt::format("{} weights for {} features and {} classes", layout.sum_count(),
                       layout.features(), layout.outputs());
  }
  return fmt::format("{} features for each of {} {}", layout.features(), layout.outputs(),
                     spec.constants.labels.is_multilabel ? "labels" : "classes");
}

std::string suggest_smaller_model(const RunSpec& spec) {
  std::string text = "use --min-count to drop rare features";
  if (count_used_buckets(spec) > spec.layout().features() / 2) text += ", or a smaller --hash";
  if (spec.layout().outputs() > kManyClasses) {
    text += spec.constants.labels.is_multilabel ? ", or fewer tags" : ", or fewer classes";
  }
  return text;
}

std::string describe_memory_shortage(const RunSpec& spec) {
  return fmt::format(
      "the model is too large for the exact passes: there is not enough free memory for {}. Add "
      "memory, train with --solver sgd, or {}",
      describe_model_size(spec), suggest_smaller_model(spec));
}

bool is_far_from_optimum(const EvaluationReport& result) {
  return result.solution && !result.solution->has_converged;
}

std::optional<std::string> describe_poor_metrics(const Metrics& metrics) {
  if (!metrics.is_no_better_than_guessing()) {
    if (!has_poor_log_loss(metrics)) return std::nullopt;
    return "the log loss is no better than the best constant prediction";
  }

  if (metrics.is_regression()) {
    return fmt::format("the {} is no better than always predicting the mean",
                       metrics.regression.deviance ? "deviance" : "RMSE");
  }
  if (has_poor_log_loss(metrics)) {
    return "the accuracy and the log loss are no better than the best constant prediction";
  }
  return "the accuracy is no better than always predicting the largest class";
}

std::optional<std::string> advise(const RunSpec& spec, const EvaluationReport& result,
                                  std::span<const HistoryPoint> history, StopReason reason) {
  constexpr double kMinDominantClassShare = 0.8;

  // These failures make all other advice pointless.
  if (result.has_diverged) return std::string(kDivergedWarning);
  if (result.update_test.is_refused) return describe_refused_update(spec);
  if (result.lacks_memory) return describe_memory_shortage(spec);

  std::optional<std::string> advice;
  const auto add = [&](const std::string& text) { advice = advice ? *advice + "; " + text : text; };
  const Metrics& metrics = result.metrics;
  const bool has_reached_limit = reason == StopReason::kEpochs || reason == StopReason::kUpdates ||
                                 reason == StopReason::kMaxTime || reason == StopReason::kSumLimit;

  if (spec.has_test_rows() && metrics.rows == 0) {
    add("the test metrics are missing, because the test rows either were unavailable at the end of "
        "the run or all have weight 0. Use hogwild predict to evaluate the model");
  } else if (spec.settings.min_loss > 0 && has_reached_limit && !history.empty() &&
             !meets_min_loss(spec.settings, history.back())) {
    add(fmt::format("--min-loss {} was not reached within the limit of {:.4g} epochs",
                    spec.settings.min_loss, spec.to_epochs(history.back().updates)));
  }

  if (is_far_from_optimum(result) && !result.solution->is_cancelled) {
    add(describe_early_end(spec.settings, *result.solution));
  }

  // The advice ends with at most one remedy. The length of training takes precedence.
  const bool is_cut_short =
      spec.settings.solver == SolverKind::kAuto && reason == StopReason::kMaxTime;
  std::string remedy = is_cut_short ? suggest_more_time(spec, result)
                                    : diagnose_length(spec, result, history, has_reached_limit);
  if (reason == StopReason::kSumLimit && !result.solution) {
    remedy =
        "SGD ended early, because its gradient sums reached their limit. Use a smaller penalty to "
        "allow more updates, or --solver auto to finish the model with exact passes";
  }
  if (remedy.empty() && spec.settings.class_weight.is_balanced && has_tiny_classes(spec)) {
    remedy = fmt::format("with --class-weight balanced, {}", kTinyClassAdvice);
  }
  if (remedy.empty()) remedy = suggest_for_negative_predictions(spec, metrics);
  if (const auto warning = describe_poor_metrics(metrics)) {
    add(*warning);
    if (remedy.empty() && !metrics.is_no_better_than_guessing()) {
      remedy = suggest_for_log_loss(spec.settings);
    } else if (remedy.empty() && metrics.majority_accuracy() > kMinDominantClassShare) {
      remedy = suggest_for_rare_classes(spec, metrics);
    }
  }
  if (!remedy.empty()) add(remedy);
  return advice;
}

std::optional<std::string> suggest_min_count(const RunSpec& spec) {
  // An update counts only its new rows, so it would keep dropping features that recur across files.
  if (!spec.settings.init.empty()) return std::nullopt;

  // Smaller models train quickly anyway, and their rare features are more often useful.
  constexpr std::uint64_t kManyWeights = 1'000'000;
  if (spec.layout().sum_count() <= kManyWeights) return std::nullopt;

  const std::uint64_t features = spec.layout().features();
  const std::uint64_t rare = spec.constants.single_row_features;
  if (2 * rare < features || rare == features) return std::nullopt;
  return fmt::format(
      "{}% of the features occur in only one row; use --min-count 2 to drop them and save time",
      100 * rare / features);
}

std::optional<std::string> suggest_more_hash_bits(const RunSpec& spec) {
  constexpr unsigned kMaxHashBits = 24;
  if (!spec.recipe || spec.recipe->hash_bits >= kMaxHashBits) return std::nullopt;

  const unsigned bits = spec.recipe->hash_bits;
  const double used_share = static_cast<double>(count_used_buckets(spec)) / std::exp2(bits);
  // The recipe was fitted to an estimate of this share, which may have been slightly lower.
  constexpr double kMaxUsedShare = 0.55;
  if (used_share <= kMaxUsedShare) return std::nullopt;

  return fmt::format(
      "{:.0f}% of the hashed features are in use, which means that many words or categories share "
      "a weight; "
      "--hash {} may give a better model, but takes more time and memory",
      100 * used_share, std::min(kMaxHashBits, estimate_needed_hash_bits(bits, used_share)));
}

}  // namespace hogwild::sgd
