#include "daemon/training/initial_model.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <expected>
#include <iterator>
#include <span>
#include <string_view>
#include <utility>
#include <vector>

#include "daemon/host/exit_code.hpp"
#include "sgd/data/block_hash.hpp"
#include "sgd/data/recipe.hpp"
#include "sgd/learn/evaluate.hpp"
#include "sgd/learn/loss.hpp"
#include "sgd/learn/worker.hpp"
#include "sgd/model/binary_model.hpp"

namespace hogwild::daemon {
namespace {

/// The number of rows used to measure the gradients at the initial weights.
constexpr std::uint64_t kMostProbed = 10'000;

std::unexpected<DataFailure> refused(int exit_code, std::string_view path, std::string_view why) {
  return data_failure(exit_code, fmt::format("--init {}: {}", path, why));
}

std::string labels_text(const std::vector<float>& labels) {
  constexpr std::size_t kMost = 8;
  std::string text;
  for (std::size_t i = 0; i < std::min(kMost, labels.size()); ++i) {
    text += (i > 0 ? ", " : "") + sgd::label_text(labels[i]);
  }
  return text + (labels.size() > kMost ? ", …" : "");
}

/// How the columns of a run follow from those of a model.
struct ColumnMap {
  std::vector<std::size_t> source;  ///< of each column; empty if the labels differ
  double sign = 1;

  ColumnMap(const sgd::LinearModel& model, const sgd::LabelEncoding& labels) {
    if (model.is_multilabel != labels.is_multilabel ||
        !std::ranges::is_permutation(model.labels, labels.labels)) {
      return;
    }
    source.resize(labels.column_count());
    // Scores above 0 are for the model's first label, and for the larger one here.
    if (labels.is_binary() && model.labels[0] != labels.positive()) sign = -1;
    for (std::size_t i = 0; source.size() > 1 && i < source.size(); ++i) {
      source[labels.column_of(model.labels[i])] = i;
    }
  }
};

/// Calls take(rank, place) for each feature of a run that has a place in `features`, which ascend.
template <class Take>
void for_each_known(const sgd::RunConstants& constants, const std::vector<std::uint32_t>& features,
                    const Take& take) {
  for (std::size_t rank = 0; rank < constants.file_index.size(); ++rank) {
    const auto found = std::ranges::lower_bound(features, constants.file_index[rank]);
    if (found == features.end() || *found != constants.file_index[rank]) continue;
    take(rank, static_cast<std::size_t>(found - features.begin()));
  }
}

/// The mean of (weight·ℓ′)², scaled, at `weights`, one per column.
std::vector<double> mean_squared_slopes(const sgd::Weights& weights, const sgd::Rule& rule,
                                        const sgd::TrainingRows& rows) {
  // The curvature of a square does not depend on the residuals.
  if (sgd::is_numeric(rule.loss)) return {1.0};
  const std::size_t columns = weights.column_count();
  const std::uint64_t count = std::min(rows.row_count(), kMostProbed);
  std::vector<double> sums(columns);
  std::vector<double> score(columns);
  std::vector<float> sign(columns);
  for (std::uint64_t row = 0; row < count; ++row) {
    score = weights.bias;
    const auto features = rows.features(row);
    const auto values = rows.values(row);
    for (std::size_t i = 0; i < features.size(); ++i) {
      for (std::size_t c = 0; c < columns; ++c) {
        score[c] += static_cast<double>(values[i]) * weights.w[features[i] * columns + c];
      }
    }
    const double counts = rows.weights().empty() ? 1.0
                                                 : static_cast<double>(rows.weights()[row]) /
                                                       rows.labels().mean_weight();
    if (columns == 1) {
      sign[0] = rows.sign(row);
    } else {
      std::fill(sign.begin(), sign.end(), -1.0F);
      for (const std::uint32_t c : rows.positives(row)) sign[c] = 1.0F;
    }
    for (std::size_t c = 0; c < columns; ++c) {
      const sgd::ClassWeight weight =
          rule.class_weight.empty() ? sgd::ClassWeight{} : rule.class_weight[c];
      const auto slope =
          counts * static_cast<double>(
                       (sign[c] > 0 ? weight.positive : weight.negative) *
                       sgd::negative_derivative(rule.loss, sign[c] * static_cast<float>(score[c])));
      sums[c] += slope * slope;
    }
  }
  const double scale = rule.loss_scale;
  const double unevenness = sgd::unevenness_of(rows.labels());
  for (double& sum : sums) {
    sum /= static_cast<double>(std::max<std::uint64_t>(1, count)) * scale * scale * unevenness;
  }
  return sums;
}

/// Whether `weights` have more than twice the loss of a model that knows nothing.
bool are_misleading(const sgd::Weights& weights, const sgd::Rule& rule,
                    const sgd::TrainingRows& rows) {
  constexpr std::uint64_t kEnough = 100;
  if (rows.row_count() < kEnough) return false;
  const auto loss_of = [&](const sgd::Weights& model) {
    return sgd::evaluate(model, rows, {0, kEnough}, rule.loss, 1).mean_loss;
  };
  return loss_of(weights) >
         2 * loss_of({.w = std::vector<double>(weights.w.size()),
                      .bias = std::vector<double>(weights.column_count(), rule.target.centre)});
}

/// Puts the kept `state` into the run's order and units.
void add_state(const sgd::TrainingState& state, const ColumnMap& map,
               const sgd::RunConstants& constants, sgd::StartingPoint& start) {
  if (state.feature.empty()) return;
  const std::size_t columns = state.subgradient.empty() ? 0 : map.source.size();
  start.metric.resize(constants.metric.size());
  start.weights.subgradient.resize(constants.metric.size() * columns);
  for_each_known(constants, state.feature, [&](std::size_t rank, std::size_t place) {
    start.metric[rank] = sgd::TrainingState::to_scale(static_cast<double>(state.scale[place]) *
                                                      constants.unit_of(rank));
    for (std::size_t c = 0; c < columns; ++c) {
      start.weights.subgradient[rank * columns + c] =
          static_cast<float>(map.sign) * state.subgradient[place * columns + map.source[c]];
    }
  });
}

/// The option of `learn` that asks for another recipe than `text`, or nothing.
std::string_view option_against(const std::string& text, const LearnOptions& learn) {
  const auto recipe = sgd::parse_recipe(text, "recipe");
  if (!recipe) return {};  // reading the rows reports it
  if (!learn.recipe_text.empty()) return learn.recipe_text == text ? "" : "--recipe";
  const sgd::RecipeOptions& raw = learn.raw;
  const sgd::RecipeOptions unset;
  if (!raw.label_column.empty() && raw.label_column != recipe->label_column) return "--label";
  if (raw.hash_bits != unset.hash_bits && raw.hash_bits != recipe->hash_bits) return "--hash";
  if (raw.ngrams != unset.ngrams && raw.ngrams != recipe->ngrams) return "--ngrams";
  if (raw.weight != unset.weight && raw.weight != recipe->weight) return "--weight";
  for (const auto& [name, kind] : raw.columns) {
    const auto column = std::ranges::find(recipe->columns, name, &sgd::RecipeColumn::name);
    const bool is_known = column != recipe->columns.end();
    if (kind != (is_known ? column->kind : sgd::ColumnKind::kIgnored)) return "--columns";
  }
  return {};
}

}  // namespace

DataResult<std::shared_ptr<const InitialModel>> load_initial_model(LearnOptions& learn) {
  if (!learn.recipe.empty()) {
    const auto recipe = sgd::load_recipe(learn.recipe.string());
    if (!recipe) return bad_data(recipe.error());
    learn.recipe_text = sgd::to_text(*recipe);
  }
  if (learn.init.empty()) return nullptr;
  const std::string path = learn.init.string();
  auto model = sgd::load_model(path);
  if (!model) return data_failure(kBadData, "--init: " + model.error().message());
  if (!learn.train.empty() && model->is_numeric() != sgd::is_numeric(learn.loss)) {
    return refused(kBadData, path,
                   model->is_numeric() ? "it predicts numbers; expected --loss squared or huber"
                                       : "it predicts classes; expected a --loss for classes");
  }
  // The weights only fit rows that are scaled and numbered like the old ones.
  if (!model->recipe.empty()) {
    if (const auto option = option_against(model->recipe, learn); !option.empty()) {
      return refused(kUsage, path,
                     fmt::format("it was trained with another {0}; expected no {0}", option));
    }
    learn.recipe_text = model->recipe;
  }
  if (learn.shape.labels.empty()) {
    learn.shape.labels = model->labels;
    std::ranges::sort(learn.shape.labels);
  }
  learn.more_features.clear();
  std::ranges::set_union(model->feature, model->state.feature,
                         std::back_inserter(learn.more_features));
  const std::string bytes = sgd::to_binary(*model);
  std::string start = fmt::format("{:016x}", sgd::hash_block(std::as_bytes(std::span(bytes))));
  if (learn.forget)
    model->rows = std::min(*learn.forget, model->rows > 0 ? model->rows : *learn.forget);
  if (model->rows > 0 || learn.forget) start += fmt::format(":{}", model->rows);
  return std::make_shared<const InitialModel>(
      InitialModel{path, std::move(*model), std::move(start)});
}

DataResult<void> add_initial(const InitialModel& initial, const sgd::RunSettings& settings,
                             TrainingData& data) {
  const sgd::LinearModel& model = initial.model;
  sgd::RunInfo info;
  info.settings = settings;
  info.constants = run_constants(data);
  info.recipe = data.recipe;
  const sgd::RunConstants& constants = info.constants;
  const sgd::Rule rule = info.rule();
  const ColumnMap map(model, constants.labels);
  if (map.source.empty()) {
    return refused(kBadData, initial.path,
                   fmt::format("its labels are {} and those of the training rows {}; expected the "
                               "same ones",
                               labels_text(model.labels), labels_text(constants.labels.labels)));
  }
  if (!model.intercept.empty() && !settings.bias) {
    return refused(kUsage, initial.path, "it has an intercept; expected --bias too");
  }

  const std::size_t columns = map.source.size();
  sgd::Weights weights{.w = std::vector<double>(constants.metric.size() * columns),
                       .bias = std::vector<double>(columns)};
  for_each_known(constants, model.feature, [&](std::size_t rank, std::size_t place) {
    for (std::size_t c = 0; c < columns; ++c) {
      const double w = map.sign * model.weight[place * columns + map.source[c]];
      weights.w[rank * columns + c] = w / constants.unit_of(rank);
      weights.bias[c] += w * constants.mean_of(rank);
    }
  });
  for (std::size_t c = 0; c < columns && !model.intercept.empty(); ++c) {
    weights.bias[c] += map.sign * model.intercept[map.source[c]];
  }

  if (are_misleading(weights, rule, data.train->rows)) {
    data.column_warning = std::string(
        "the model of --init is worse on these rows than no model; if columns or labels have "
        "changed, train on all files again, or use --forget");
  }
  auto slopes = mean_squared_slopes(weights, rule, data.train->rows);
  sgd::StartingPoint start{std::move(weights), std::move(slopes)};
  add_state(model.state, map, constants, start);
  info.old_metric = start.metric;
  if (!sgd::image_of(start, info.rule())) {
    return refused(
        kBadData, initial.path,
        "its weights are too large to continue training; expected a model of similar rows");
  }
  data.initial = std::make_shared<const sgd::StartingPoint>(std::move(start));
  return {};
}

}  // namespace hogwild::daemon
