#include "daemon/training/run_model.hpp"

#include <algorithm>
#include <cmath>
#include <cstddef>
#include <cstdint>
#include <string_view>
#include <vector>

#include "sgd/data/parallel.hpp"
#include "sgd/data/recipe.hpp"

namespace hogwild::daemon {
namespace {

/// The intercepts for the data as they are: less what training took from columns.
std::vector<double> intercepts_of_data(const sgd::Weights& weights,
                                       const sgd::RunConstants& constants) {
  std::vector<double> intercept = weights.bias;
  const std::size_t columns = intercept.size();
  for (std::size_t rank = 0; rank < constants.column_mean.size(); ++rank) {
    if (constants.mean_of(rank) == 0.0) continue;
    const double taken = constants.unit_of(rank) * constants.mean_of(rank);
    for (std::size_t c = 0; c < columns; ++c) {
      intercept[c] -= weights.w[rank * columns + c] * taken;
    }
  }
  return intercept;
}

sgd::TrainingState training_state(const sgd::Weights& weights, const sgd::RunInfo& info,
                                  const sgd::FeatureOrder& features) {
  const std::vector<double> squares = info.mean_squares();
  const std::size_t columns = weights.subgradient.empty() ? 0 : weights.column_count();
  sgd::TrainingState state;
  for (const auto& [feature, rank] : features.ranks_of(0, 1)) {
    if (squares[rank] == 0.0) continue;
    state.feature.push_back(feature);
    state.scale.push_back(
        sgd::TrainingState::to_scale(std::sqrt(squares[rank]) / info.constants.unit_of(rank)));
    for (std::size_t c = 0; c < columns; ++c) {
      state.subgradient.push_back(weights.subgradient[rank * columns + c]);
    }
  }
  return state;
}

}  // namespace

sgd::LinearModel linear_model(const sgd::Weights& weights, const sgd::RunInfo& info,
                              const sgd::Sigmoids& sigmoids, const sgd::FeatureOrder* order,
                              unsigned threads) {
  const sgd::RunConstants& constants = info.constants;
  sgd::LinearModel model = sgd::model_of(constants.labels);
  model.loss = info.settings.loss;
  if (info.settings.bias) model.intercept = intercepts_of_data(weights, constants);

  const std::size_t columns = model.column_count();
  const sgd::FeatureOrder found =
      order == nullptr ? sgd::FeatureOrder::of_features(constants.file_index) : sgd::FeatureOrder{};
  const sgd::FeatureOrder& features = order == nullptr ? found : *order;
  model.feature_count = features.id_count();
  constexpr std::size_t kParts = 256;
  // Rare features have one unit, so it is not looked up for each of millions.
  const auto& factors = constants.column_factor;
  std::size_t first_alike = factors.size();
  while (first_alike > 0 && factors[first_alike - 1] == factors.back()) --first_alike;
  const double unit = constants.unit_of(first_alike);
  model.feature.reserve(features.size());  // pages that stay unused cost no memory
  model.weight.reserve(features.size() * columns);
  const auto add_part = [&](std::size_t part, std::size_t /*last*/, sgd::Turn& turn) {
    constexpr std::size_t kAhead = 32;  // features whose weights are on their way from memory
    const auto ranks = features.ranks_of(part, kParts);
    sgd::LinearModel piece;
    piece.feature.resize(ranks.size());
    piece.weight.resize(ranks.size() * columns);
    std::size_t count = 0;
    for (std::size_t i = 0; i < ranks.size(); ++i) {
      const std::size_t soon = ranks[std::min(i + kAhead, ranks.size() - 1)].second;
      __builtin_prefetch(&weights.w[soon * columns]);
      const auto [feature, rank] = ranks[i];
      const double factor = rank < first_alike ? constants.unit_of(rank) : unit;
      bool is_used = false;
      for (std::size_t c = 0; c < columns; ++c) {
        is_used |=
            (piece.weight[count * columns + c] = weights.w[rank * columns + c] * factor) != 0;
      }
      piece.feature[count] = feature;
      count += is_used ? 1U : 0U;  // no branch: weights are 0 at random
    }
    piece.feature.resize(count);
    piece.weight.resize(count * columns);
    if (turn.await()) {
      model.feature.insert(model.feature.end(), piece.feature.begin(), piece.feature.end());
      model.weight.insert(model.weight.end(), piece.weight.begin(), piece.weight.end());
    }
    return sgd::Checked();
  };
  sgd::for_each_range_in_turn(kParts, 1, threads, add_part).value();
  model.sigmoids = sigmoids;
  model.recipe = info.recipe;
  model.rows = info.rows_learned();
  if (info.settings.keeps_state) model.state = training_state(weights, info, features);
  return model;
}

sgd::FeatureNotes feature_notes(const sgd::LinearModel& model, const sgd::RunInfo& info) {
  const auto recipe = sgd::parse_recipe(model.recipe, "recipe");
  if (!recipe) return {};
  sgd::FeatureNotes notes{.classes = recipe->classes};
  if (info.names.empty()) return notes;
  notes.columns = recipe->columns;
  const sgd::RunConstants& constants = info.constants;
  const auto order = sgd::FeatureOrder::of_features(constants.file_index);
  const std::vector<std::string_view> names = sgd::split_names(info.names);
  for (const std::uint32_t feature : model.feature) {
    const std::uint32_t rank = order.rank_of(feature);
    notes.name.push_back(rank < names.size() ? names[rank] : std::string_view());
    const double spread = constants.metric[rank] / constants.unit_of(rank);
    const double mean = constants.mean_of(rank);
    notes.spread.push_back(spread);
    notes.share.push_back(mean != 0.0 ? mean : spread * spread);  // of zeros and ones
  }
  return notes;
}

}  // namespace hogwild::daemon
