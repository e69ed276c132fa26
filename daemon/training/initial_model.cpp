#include "daemon/training/initial_model.hpp"

#include <fmt/format.h>

#include <Eigen/Core>
#include <algorithm>
#include <cmath>
#include <cstddef>
#include <cstdint>
#include <expected>
#include <iterator>
#include <limits>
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

/// New rows may move all scores by this much. Many rows can lie just inside the margin of a hinge,
/// and their pull ends at once.
constexpr double kHarmlessShift = 0.25;

/// What the first new rows show at the initial weights.
struct Slopes {
  explicit Slopes(const sgd::Weights& weights)
      : mean_square(Eigen::ArrayXd::Zero(weights.column_count())),
        absolute_sum(mean_square),
        square_sum(mean_square),
        upward(mean_square),
        downward(mean_square),
        predicted(mean_square),
        mean_row(weights.w.size() / weights.column_count()) {}

  /// Of weight·ℓ′, with each column against the rest, scaled as in training.
  Eigen::ArrayXd mean_square;
  /// Of the slopes of the loss by the score of each column.
  Eigen::ArrayXd absolute_sum, square_sum;
  /// Their sum in one direction that is left after the score has moved by kHarmlessShift.
  Eigen::ArrayXd upward, downward;
  Eigen::ArrayXd predicted;  ///< the share of the rows that each column is predicted for
  std::vector<double> mean_row;
};

/// −∂ℓ/∂s of each column against the rest, if all margins were larger by `shift`.
Eigen::ArrayXd slopes_alone(sgd::Loss loss, const Eigen::ArrayXd& score, const Eigen::ArrayXd& sign,
                            double shift) {
  return sign * (sign * score + shift).unaryExpr([loss](double margin) {
    return static_cast<double>(sgd::negative_derivative(loss, static_cast<float>(margin)));
  });
}

/// The same for the loss that several classes share.
Eigen::ArrayXd slopes_of_classes(sgd::Loss loss, Eigen::ArrayXd score, const Eigen::ArrayXd& sign,
                                 double shift) {
  Eigen::ArrayXd slopes =
      static_cast<double>(sgd::kAgainstTheRest) * slopes_alone(loss, score, sign, shift);
  Eigen::Index own = 0;
  sign.maxCoeff(&own);
  score[own] += shift;
  if (loss == sgd::Loss::kLogistic) {
    const Eigen::ArrayXd odds = (score - score.maxCoeff()).exp();
    slopes = -odds / odds.sum();
    slopes[own] += 1;
    return slopes;
  }
  const double own_score = std::exchange(score[own], -std::numeric_limits<double>::infinity());
  Eigen::Index rival = 0;
  const auto margin = static_cast<float>(own_score - score.maxCoeff(&rival));
  slopes[own] += static_cast<double>(sgd::negative_derivative(loss, margin));
  slopes[rival] -= static_cast<double>(sgd::negative_derivative(loss, margin));
  return slopes;
}

/// REQUIRES: the loss is one for classes.
Slopes measure_slopes(const sgd::Weights& weights, const sgd::Rule& rule,
                      const sgd::TrainingRows& rows, bool has_one_class_per_row) {
  const std::uint32_t columns = weights.column_count();
  const std::uint64_t count = std::min(rows.row_count(), kMostProbed);
  Slopes measured(weights);
  Eigen::ArrayXd score, sign(columns), class_weight(columns);
  for (std::uint64_t row = 0; row < count; ++row) {
    score = Eigen::ArrayXd::Map(weights.bias.data(), columns);
    const auto features = rows.features(row);
    const auto values = rows.values(row);
    for (std::size_t i = 0; i < features.size(); ++i) {
      const auto value = static_cast<double>(values[i]);
      score += value * Eigen::ArrayXd::Map(&weights.w[std::size_t{features[i]} * columns], columns);
      measured.mean_row[features[i]] += value / static_cast<double>(count);
    }
    sign = columns == 1 ? static_cast<double>(rows.sign(row)) : -1.0;
    if (columns > 1) {
      for (const std::uint32_t c : rows.positives(row)) sign[c] = 1.0;
    }
    for (std::uint32_t c = 0; c < columns; ++c) {
      const auto weight = rule.class_weight.empty() ? sgd::ClassWeight{} : rule.class_weight[c];
      class_weight[c] = static_cast<double>(sign[c] > 0 ? weight.positive : weight.negative);
    }
    const double row_weight = rows.weights().empty() ? 1.0
                                                     : static_cast<double>(rows.weights()[row]) /
                                                           rows.labels().mean_weight();
    measured.mean_square +=
        (row_weight * class_weight * slopes_alone(rule.loss, score, sign, 0)).square();
    if (has_one_class_per_row) class_weight.setConstant((sign > 0).select(class_weight, 0.0).sum());
    const auto slopes_at = [&](double shift) -> Eigen::ArrayXd {
      return row_weight * class_weight *
             (has_one_class_per_row ? slopes_of_classes(rule.loss, score, sign, shift)
                                    : slopes_alone(rule.loss, score, sign, shift));
    };
    const Eigen::ArrayXd slopes = slopes_at(0);
    const Eigen::ArrayXd weaker = slopes_at(kHarmlessShift);
    const Eigen::ArrayXd stronger = slopes_at(-kHarmlessShift);
    measured.upward += (sign > 0).select(weaker, stronger);
    measured.downward -= (sign > 0).select(stronger, weaker);
    const double least = has_one_class_per_row ? score.maxCoeff() : 0.0;
    measured.predicted += (score >= least).cast<double>() / static_cast<double>(count);
    measured.absolute_sum += slopes.abs();
    measured.square_sum += slopes.square();
  }
  measured.mean_square /= static_cast<double>(count) * rule.loss_scale * rule.loss_scale *
                          sgd::unevenness_of(rows.labels());
  return measured;
}

/// The √A with which old rows resist new rows that all pull the score of `column` in one direction,
/// as rows of one class do. 0 if the new rows are balanced. See docs/algorithm.md, "Training that
/// continues".
double hold_against_shift(const Slopes& measured, const sgd::Weights& weights,
                          const sgd::Rule& rule, std::uint32_t column) {
  // Found by trial on text and tables (bench/days.py --one-class).
  constexpr double kCurvature = 1;
  constexpr double kChance = 3;  // standard deviations
  constexpr double kFewAcross = 0.02;
  const double pull = std::max(measured.upward[column], measured.downward[column]) -
                      kChance * std::sqrt(measured.square_sum[column]);
  if (!(pull > 0)) return 0;
  const double one_sidedness = pull / measured.absolute_sum[column];
  // Old rows resist only near the border between classes. They do not resist a class that they
  // lack.
  const double share = measured.predicted[column];
  const double curvature = kCurvature * std::min(1.0, std::min(share, 1 - share) / kFewAcross);
  double softness = rule.has_bias ? 1 / sgd::kBiasHold : 0;
  double most = 0x1p26;  // A and the sums need room to grow
  for (std::size_t j = 0; j < measured.mean_row.size(); ++j) {
    const double w = std::abs(weights.w[j * weights.column_count() + column]);
    if (w == 0) continue;  // the old rows do not have this feature
    const auto metric = static_cast<double>(rule.metric[j]);
    softness += measured.mean_row[j] * measured.mean_row[j] / metric;
    most = std::min(most, sgd::PublishedSums::kLargestSum / 8 * sgd::kSumUnit / (w * metric));
  }
  return std::min(most, one_sidedness * curvature * rule.initial_examples * softness);
}

/// See StartingPoint::squared_slope.
std::vector<double> squared_slopes(const sgd::Weights& weights, const sgd::RunInfo& info,
                                   const sgd::TrainingRows& rows) {
  // The curvature of a square does not depend on the residuals.
  if (sgd::is_numeric(info.settings.loss)) return {1.0};
  const sgd::Rule rule = info.rule();
  const bool has_classes = weights.column_count() > 1 && !info.constants.labels.is_multilabel;
  const Slopes measured = measure_slopes(weights, rule, rows, has_classes);
  std::vector<double> slopes(measured.mean_square.begin(), measured.mean_square.end());
  for (std::uint32_t c = 0; c < slopes.size() && info.settings.rows_before() > 0U; ++c) {
    const double hold = hold_against_shift(measured, weights, rule, c);
    slopes[c] = std::max(slopes[c], hold * hold / rule.initial_curvature);
  }
  return slopes;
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
  if (!learn.is_loss_given && model->loss && !model->is_numeric()) learn.loss = *model->loss;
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
  sgd::StartingPoint start{std::move(weights), {}};
  add_state(model.state, map, constants, start);
  info.old_metric = start.metric;
  start.squared_slope = squared_slopes(start.weights, info, data.train->rows);
  if (!sgd::image_of(start, info.rule())) {
    return refused(
        kBadData, initial.path,
        "its weights are too large to continue training; expected a model of similar rows");
  }
  data.initial = std::make_shared<const sgd::StartingPoint>(std::move(start));
  return {};
}

}  // namespace hogwild::daemon
