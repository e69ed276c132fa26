#include "sgd/job/stages/export_model.hpp"

#include <algorithm>
#include <cmath>
#include <cstddef>
#include <cstdint>
#include <limits>
#include <string_view>
#include <utility>
#include <vector>

#include "sgd/base/array.hpp"
#include "sgd/base/parallel.hpp"
#include "sgd/input/table/recipe/recipe.hpp"
#include "sgd/job/refinement.hpp"
#include "sgd/job/update/continuation.hpp"
#include "sgd/job/update/slope_pooling.hpp"
#include "sgd/model/initial_model.hpp"

namespace hogwild::sgd {
namespace {

/// Converts weights of the training rows to the units of the input.
class WeightConverter {
 public:
  WeightConverter(const Weights& weights, const RunSpec& spec)
      : unit_(weights.unit),
        uses_floats_(!is_small_model(spec.layout().features(), spec.layout().outputs())) {}

  /// Returns the `weight` of a feature that training has multiplied by `scale`. Unless the model is
  /// small, the result is rounded to a float, which halves its size in a file. It stays a double if
  /// extreme units put a weight that matters outside the range of floats.
  [[nodiscard]] double convert(double weight, double scale) const {
    constexpr double kMax = std::numeric_limits<float>::max();
    constexpr double kMin = std::numeric_limits<float>::min();
    constexpr double kNegligibleWeight = 1e-12;

    const double exact = weight * scale;
    const bool may_underflow = std::abs(weight) < kNegligibleWeight * unit_;
    const bool fits_float = std::abs(exact) <= kMax && (std::abs(exact) >= kMin || may_underflow);
    return uses_floats_ && fits_float ? static_cast<float>(exact) : exact;
  }

 private:
  double unit_;
  bool uses_floats_;
};

/// Returns the intercepts for features that are not centred: b − Σ w·mean. It uses the weights as
/// they are stored, because a large mean would otherwise magnify their rounding errors.
std::vector<double> unstandardize_intercepts(const Weights& weights, const RunConstants& constants,
                                             const WeightConverter& converter) {
  std::vector<double> intercept = weights.bias;
  for (std::size_t index = 0; index < constants.feature_mean.size(); ++index) {
    const double mean = constants.subtracted_mean(index);
    if (mean == 0.0) continue;
    const double scale = constants.total_scale(index);
    weights.row(index).for_each([&](std::size_t at, std::size_t c) {
      intercept[c] -= converter.convert(weights.w[at], scale) * mean;
    });
  }
  return intercept;
}

/// Returns a copy of the recipe of `model` that lists the features that occurred in training but
/// got no weight, so that prediction can tell them from unknown values. `unseen` has the ascending
/// indices of the run's features that no training row has.
SharedRecipe list_unweighted_features(const LinearModel& model, const RunConstants& constants,
                                      std::span<const std::uint32_t> unseen) {
  if (model.recipe->format == InputFormat::kText) return model.recipe;
  const auto recipe = std::make_shared<Recipe>(*model.recipe);

  // Collect the features that occurred. Prediction asks whether a hashed feature is known only for
  // categories, so hashed features are left out unless some column has categories.
  const bool lists_hashed = recipe->has_column(&ColumnTraits::lists_values);
  const std::uint32_t first_hashed = FeatureLayout(*recipe).first_hashed;
  std::vector<std::uint32_t>& features = recipe->unweighted_features;
  for (std::uint32_t index = 0; index < constants.feature_ids.size(); ++index) {
    const std::uint32_t id = constants.feature_ids[index];
    if ((lists_hashed || id < first_hashed) && !std::ranges::binary_search(unseen, index)) {
      features.push_back(id);
    }
  }

  // Remove the features that have a weight.
  std::vector<bool> is_weighted(model.feature_count);
  for (const std::uint32_t feature : model.feature) is_weighted[feature] = true;
  std::erase_if(features, [&](std::uint32_t feature) {
    return feature < is_weighted.size() && is_weighted[feature];
  });

  std::ranges::sort(features);
  features.erase(std::ranges::unique(features).begin(), features.end());
  return recipe;
}

/// Sets the features and the weights of `model`, in the order of the input's ids and in its units.
/// Omits features whose weights are all 0. `features` maps the ids to the indices of `weights`.
void export_feature_weights(const Weights& weights, const RunConstants& constants,
                            const FeatureIndex& features, const WeightConverter& converter,
                            unsigned threads, LinearModel& model) {
  constexpr std::size_t kChunks = 256;
  constexpr std::size_t kPrefetchDistance = 32;  // in features
  // The rare features at the end all have the same scale, which saves millions of lookups.
  const std::size_t first_uniform = constants.find_uniform_tail();
  const double uniform_scale = constants.total_scale(first_uniform);

  // Returns a model with only the features of one range of ids.
  const auto convert_chunk = [&](std::size_t chunk_index) {
    const auto indices = features.list_partition(chunk_index, kChunks);  // pairs (id, index)
    LinearModel chunk;
    chunk.feature.resize(indices.size());
    std::size_t weight_count = 0;
    for (const auto& [feature, index] : indices) weight_count += weights.row(index).size;
    chunk.weight.resize(weight_count);

    std::size_t kept = 0;
    std::size_t kept_weights = 0;
    for (std::size_t i = 0; i < indices.size(); ++i) {
      const std::size_t ahead = std::min(i + kPrefetchDistance, indices.size() - 1);
      __builtin_prefetch(weights.of(indices[ahead].second).data());

      const auto [feature, index] = indices[i];
      const double scale = index < first_uniform ? constants.total_scale(index) : uniform_scale;
      bool is_used = false;
      const std::span<const double> row = weights.of(index);
      for (std::size_t k = 0; k < row.size(); ++k) {
        const double weight = converter.convert(row[k], scale);
        chunk.weight[kept_weights + k] = weight;
        is_used |= weight != 0;
      }

      // The next feature overwrites an unused one. A branch would often be mispredicted.
      chunk.feature[kept] = feature;
      kept += is_used ? 1U : 0U;
      kept_weights += is_used ? row.size() : 0U;
    }

    chunk.feature.resize(kept);
    chunk.weight.resize(kept_weights);
    return chunk;
  };

  // Convert the chunks in parallel, and append them in order.
  reserve_large(model.feature, features.size());  // Untouched pages cost no memory.
  reserve_large(model.weight, weights.w.size());
  const auto add_chunk = [&](std::size_t chunk_index, std::size_t /*last*/, OrderedTicket& turn) {
    const LinearModel chunk = convert_chunk(chunk_index);
    if (turn.wait()) {
      model.feature.insert(model.feature.end(), chunk.feature.begin(), chunk.feature.end());
      model.weight.insert(model.weight.end(), chunk.weight.begin(), chunk.weight.end());
    }
    return Result<void>();
  };
  parallel_for_ranges_ordered(kChunks, 1, threads, add_chunk).value();
  if (weights.pattern.is_full()) return;
  model.pattern =
      weights.pattern.select(features.to_indices(model.feature).span(), weights.output_count());
}

}  // namespace

LinearModel to_linear_model(const Weights& weights, const RunSpec& spec, const FeatureIndex* order,
                            unsigned threads, const TermStatistics& terms) {
  const RunConstants& constants = spec.constants;
  const FeatureIndex computed = order == nullptr
                                    ? FeatureIndex::from_features(constants.feature_ids, threads)
                                    : FeatureIndex{};
  const FeatureIndex& features = order == nullptr ? computed : *order;

  LinearModel model = make_empty_model(constants.labels, constants.positive);
  model.loss = spec.settings.loss;
  model.feature_count = features.id_count();
  model.array_columns = constants.array_columns;

  // Convert the parameters to the ids and the units of the input.
  const WeightConverter converter(weights, spec);
  if (spec.settings.bias) model.intercept = unstandardize_intercepts(weights, constants, converter);
  export_feature_weights(weights, constants, features, converter, threads, model);
  model.term_means = terms.means;
  model.column_shares = terms.shares;

  // In training, a positive score favours the larger label.
  // In a model, it favours the positive class.
  const bool is_smaller_label_positive = constants.positive == 0;
  if (is_smaller_label_positive) model.negate_scores();
  if (spec.settings.bias) model.intercept[0] += constants.labels.offset;

  // Add the settings that prediction needs.
  model.threshold = spec.settings.threshold;
  model.max_rate = constants.max_rate;
  model.is_positive_guessed = constants.is_positive_guessed;
  model.recipe = spec.recipe;
  if (model.recipe) {
    model.recipe = list_unweighted_features(model, constants, terms.unseen_features);
  }
  if (spec.initial && !model.recipe) model.class_names = spec.initial->model.class_names;

  // Record how the model was trained, for a later run with --init.
  model.rows =
      static_cast<std::uint64_t>(std::clamp(std::nearbyint(spec.learned_weight()), 1.0, 0x1p62));
  model.settings = {.lambda = spec.settings.lambda,
                    .l1 = spec.settings.l1,
                    .class_weight = spec.settings.class_weight.to_string(),
                    .is_lambda_automatic = spec.settings.is_lambda_automatic};
  return model;
}

LinearModel to_linear_model(ModelState state, const RunSpec& spec, const UpdateRule& rule,
                            const FeatureIndex* order, unsigned threads) {
  if (!state.terms) state.terms = std::make_shared<const TermStatistics>();

  // Without a solution of the refinement, the result is the model of SGD. A run with --init
  // returns its initial model instead, because SGD has seen only the new rows.
  if (!state.solution) {
    if (spec.initial) return spec.initial->model;
    const Weights weights = state.weights(spec, rule);
    state.sums.reset();  // Makes room for the model.
    return to_linear_model(weights, spec, order, threads, *state.terms);
  }

  const Solution& solution = *state.solution;
  LinearModel model = to_linear_model(solution.weights, spec, order, threads, *state.terms);
  model.settings->lambda = spec.final_lambda(&solution);
  model.settings->score_factor = solution.score_factor;
  if (solution.score_factor != 1.0) model.settings->class_priors = compute_class_priors(spec);

  // Keep the summary of the rows from which --init can continue.
  if (solution.expansion) {
    model.state = export_state(*solution.expansion, spec);
    model.state->moments = state.terms->moments;
    // With --split, the profile's own total includes the held-out rows.
    model.state->profile.weight = spec.learned_weight();
    pool_rare_slopes(spec, solution.weights, *model.state);
  }
  return model;
}

FeatureInfo make_feature_info(const LinearModel& model, const RunSpec& spec) {
  FeatureInfo info = make_feature_info(model, *spec.feature_names);
  if (info.features.empty()) return info;

  const RunConstants& constants = spec.constants;
  const auto order = FeatureIndex::make_compact(constants.feature_ids);
  const std::vector<std::uint32_t> lowered = list_presence_features(*model.recipe);
  info.spread.reserve(model.feature.size());
  info.frequency.reserve(model.feature.size());
  for (std::size_t i = 0; i < model.feature.size(); ++i) {
    const std::uint32_t index = order.to_index(model.feature[i]);
    if (index == FeatureIndex::kNoIndex) return make_feature_info(model);  // A forged spec.

    const double spread = constants.preconditioner[index] / constants.total_scale(index);
    const double mean = constants.subtracted_mean(index);
    info.spread.push_back(spread);
    // The frequency of a 0/1 feature is its mean. If it is not centred, use E[x] = E[x²] = spread².
    info.frequency.push_back(mean != 0.0 ? mean : spread * spread);
    if (std::ranges::binary_search(lowered, model.feature[i])) {
      info.frequency.back() = 1.0 - std::abs(info.frequency.back());
    }
  }
  return info;
}

}  // namespace hogwild::sgd
