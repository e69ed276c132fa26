#include "sgd/job/stages/result_codec.hpp"

#include <algorithm>
#include <cmath>

#include "sgd/job/refinement.hpp"
#include "sgd/job/update/continuation.hpp"
#include "sgd/learn/rule/finite.hpp"
#include "sgd/model/model_file.hpp"
#include "sgd/model/term_layout.hpp"
#include "sgd/refinement/passes/sparse_floats.hpp"
#include "sgd/rows/io/archive.hpp"

namespace hogwild::sgd {
namespace {

/// Returns true if the per-label arrays of `metrics` have the sizes that the run's labels imply.
bool matches_labels(const Metrics& metrics, const RunSpec& spec) {
  if (spec.constants.labels.is_regression()) {
    return metrics.labels.empty() && metrics.unseen.empty() && metrics.confusion.empty();
  }

  // A binary classifier has one output for two labels.
  const std::uint32_t outputs = spec.constants.labels.output_count();
  const std::size_t labels = (outputs == 1 ? 2 : outputs) + metrics.unseen.size();
  return metrics.labels.size() == labels &&
         (metrics.confusion.empty() || metrics.confusion.size() == labels * labels) &&
         std::ranges::all_of(metrics.unseen, [](float label) { return std::isfinite(label); });
}

bool has_valid_size(const std::vector<ProbabilityBin>& bins) {
  return bins.empty() || bins.size() == kProbabilityBinEdges.size();
}

/// One entry of MetricSums::unseen, as it is sent.
struct UnseenCount {
  float label;
  std::uint32_t predicted;
  double sample_weight;  ///< The total over the rows with this label and this prediction.
};

}  // namespace

// These functions are static, because Codec would not find them in an unnamed namespace.

static void code(Codec& codec, WeightedValue& score) {
  codec.fixed(score.value, score.weight);
  // Sums of the weights, and their products, must stay finite.
  codec.check(
      [&] { return !std::isnan(score.value) && score.weight > 0 && score.weight < 0x1p400; });
}

void code(Codec& codec, MetricSums& sums, const LabelEncoding& encoding) {
  const MetricSums empty = MetricSums::create(encoding.labels.size(), encoding.is_multilabel);
  codec.counter(sums.rows);
  if (sums.rows == 0) return;

  if (codec.is_reading()) sums.is_multilabel = empty.is_multilabel;
  codec.fixed(sums.weight, sums.loss, sums.correct, sums.log_loss, sums.log_loss_weight,
              sums.absolute_error, sums.squared_error, sums.target_mean, sums.target_scatter);
  codec.flags(sums.deviance);
  if (sums.deviance) {
    codec.enumerator(sums.deviance->loss);
    codec.fixed(sums.deviance->at_zero);
  }

  codec.raw(sums.labels, empty.labels.size());
  codec.raw(sums.confusion, empty.confusion.size());
  for (auto& scores : sums.scores) codec.list(scores, MetricSums::kMaxSummaryScores);
  codec.array(sums.probability_bins, kProbabilityBinEdges.size());
  codec.check([&] { return sums.weight > 0 && has_valid_size(sums.probability_bins); });

  // The map of the labels that training has not seen travels as an array.
  std::vector<UnseenCount> unseen;
  for (const auto& [key, sample_weight] : sums.unseen) {
    unseen.push_back({.label = key.first, .predicted = key.second, .sample_weight = sample_weight});
  }
  codec.array(unseen, Codec::kAnySize);
  for (const UnseenCount& count : unseen) {
    codec.check([&] { return std::isfinite(count.label) && count.predicted < sums.labels.size(); });
    if (codec.is_reading() && codec.ok()) {
      sums.unseen[{count.label, count.predicted}] = count.sample_weight;
    }
  }
}

static void code(Codec& codec, ColumnShare& column) {
  codec.array(column.name, Codec::kAnySize);
  codec.fixed(column.share);
  codec.array(column.terms, Codec::kAnySize);
}

/// Returns true if all numbers in `terms` are finite, and its sizes and indices fit the run `spec`.
///
/// A term is a column of a table, or a cross of columns. `shares` rates the importance of the
/// terms, `unseen` lists the features that training never saw, and `moments` is optional.
static bool is_valid(const TermStatistics& terms, const RunSpec& spec) {
  const TermLayout layout(*spec.recipe);
  const std::size_t features = spec.constants.feature_ids.size();
  const auto fits = [](const auto& numbers, std::size_t count) {
    return numbers.size() == count && are_finite(numbers);
  };
  const auto is_valid_share = [&](const ColumnShare& share) {
    return share.is_valid(spec.recipe->term_count());
  };

  const auto& [means, unseen, shares, moments] = terms;
  const bool has_valid_moments =
      moments == RowMoments() ||
      (fits(moments.features, features) && fits(moments.pairs, layout.pair_moment_count()));
  const bool has_valid_means =
      fits(means, layout.slot_count() * spec.constants.labels.output_count());
  const bool has_valid_unseen =
      is_sorted_and_unique(unseen) && (unseen.empty() || unseen.back() < features);
  return has_valid_means && has_valid_unseen && std::ranges::all_of(shares, is_valid_share) &&
         has_valid_moments;
}

static void code(Codec& codec, TermStatistics& terms, const RunSpec& spec) {
  codec.array(terms.means, Codec::kAnySize);
  codec.array(terms.unseen_features, Codec::kAnySize);
  codec.list(terms.shares, kMaxColumnShares);
  codec.array(terms.moments.features, Codec::kAnySize);
  codec.array(terms.moments.pairs, Codec::kAnySize);
  codec.check([&] { return is_valid(terms, spec); });
}

/// Encodes or decodes `metrics`. The positive class, and whether there is a deviance, are not sent
/// but follow from `spec`.
static void code(Codec& codec, Metrics& metrics, const RunSpec& spec) {
  codec.counter(metrics.rows);
  if (metrics.rows == 0) return;

  codec.flags(metrics.is_multilabel);
  if (codec.is_reading()) metrics.positive = spec.constants.positive;
  codec.array(metrics.labels, Codec::kAnySize);
  codec.array(metrics.unseen, Codec::kAnySize);
  codec.array(metrics.confusion, kMaxConfusionClasses * kMaxConfusionClasses);

  codec.fixed(metrics.roc_auc, metrics.average_precision, metrics.log_loss, metrics.regression.rmse,
              metrics.regression.mae, metrics.regression.r2, metrics.regression.null_rmse,
              metrics.regression.mean_target, metrics.weight, metrics.correct, metrics.mean_loss);
  if (traits(spec.settings.loss).has_log_link()) {
    Deviance deviance = metrics.regression.deviance.value_or(Deviance());
    codec.fixed(deviance.model, deviance.baseline);
    if (codec.is_reading()) metrics.regression.deviance = deviance;
  }

  codec.array(metrics.probability_bins, kProbabilityBinEdges.size());
  codec.check([&] { return has_valid_size(metrics.probability_bins); });
  codec.array(metrics.predictions, kMaxSampledPredictions);
  codec.check([&] { return matches_labels(metrics, spec); });
}

static void code(Codec& codec, LossExpansion& expansion, const RunSpec& spec) {
  const std::size_t parameters = measure_problem(spec).parameters();
  const bool has_slopes = keeps_slopes(spec);

  codec.fixed(expansion.unit, expansion.width, expansion.loss, expansion.squared_slope,
              expansion.head_size);
  code_sparse(codec, expansion.slopes, has_slopes ? parameters : 0);
  code_sparse(codec, expansion.spreads, parameters);
  code_sparse(codec, expansion.centres, parameters);
  codec.array(expansion.head, Codec::kAnySize);
  codec.array(expansion.penalty_scales, kMaxFeatures);

  codec.check([&] {
    return has_slopes ? expansion.is_valid(parameters)
                      : expansion.is_valid_except_slopes(parameters);
  });
}

/// Encodes or decodes `weights` without changing a bit. The solver of a large model computes
/// floats, and multiplies them by the unit of the targets. Such weights travel as these floats and
/// their factor, and all other weights as doubles.
static void code(Codec& codec, Weights& weights, const RunSpec& spec) {
  const SumsLayout layout = spec.layout();
  double factor = spec.target().unit;
  std::optional<std::vector<float>> floats;
  if (!codec.is_reading()) floats = try_narrow(weights.w, factor);

  // One bit tells whether the optional has a value, and so which of the two forms follows.
  codec.flags(floats);
  if (floats) {
    codec.fixed(factor);
    code_sparse(codec, *floats, layout.sum_count());
    if (codec.is_reading()) weights.w = widen(*floats, factor);
  } else {
    codec.raw(weights.w, layout.sum_count());
  }

  if (codec.is_reading()) weights.pattern = spec.constants.pattern;
  codec.raw(weights.bias, layout.outputs());
  codec.fixed(weights.unit);
  codec.check([&] {
    return are_finite(weights.w) && are_finite(weights.bias) && weights.unit > 0 &&
           std::isfinite(weights.unit);
  });
}

void code(Codec& codec, Solution& solution, const RunSpec& spec) {
  codec.reserve(3 * sizeof(float) * solution.weights.w.size());  // Weights, spreads and centres.
  code(codec, solution.weights, spec);
  codec.fixed(solution.lambda_ratio, solution.score_factor);
  codec.counter(solution.passes);

  codec.flags(solution.gap, solution.has_converged, solution.is_cancelled,
              solution.is_lambda_at_bound, solution.expansion);
  if (solution.expansion) code(codec, *solution.expansion, spec);
  if (solution.gap) codec.fixed(*solution.gap);

  codec.check([&] {
    return solution.gap.value_or(0) >= 0 && solution.gap.value_or(0) < 1 &&
           is_storable_lambda(spec.final_lambda(&solution)) &&
           is_score_factor(solution.score_factor);
  });
}

void code_terms(Codec& codec, std::shared_ptr<const TermStatistics>& terms, const RunSpec& spec) {
  if (!spec.recipe) return;
  bool is_present = terms != nullptr;
  codec.flags(is_present);
  if (is_present) code_shared(codec, terms, spec);
}

void code(Codec& codec, EvaluationReport& result, const RunSpec& spec,
          const std::shared_ptr<const Solution>& known) {
  codec.fixed(result.test_loss, result.test_accuracy, result.objective, result.test_rmse,
              result.test_r2, result.train_loss, result.train_accuracy, result.train_rmse);

  // The model is absent, or is `known` to both ends, or is sent in full.
  // Decoding overwrites the flags.
  bool has_known_model = known && result.solution == known;
  bool has_other_model = result.solution && !has_known_model;
  codec.flags(result.has_diverged, result.is_checked, result.lacks_memory, has_known_model,
              has_other_model);
  if (spec.initial) code(codec, result.update_test);
  codec.check([&] { return !has_known_model || (known && !has_other_model); });
  if (has_known_model && codec.is_reading()) result.solution = known;
  if (has_other_model) code_shared(codec, result.solution, spec);

  code(codec, result.metrics, spec);
  code_terms(codec, result.terms, spec);
}

}  // namespace hogwild::sgd
