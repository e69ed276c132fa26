#include "daemon/training/grid_search.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <boost/json/array.hpp>
#include <cmath>
#include <cstddef>
#include <cstdint>
#include <limits>
#include <numeric>
#include <utility>

#include "daemon/training/local_trainer.hpp"
#include "http/util/format.hpp"
#include "http/util/strings.hpp"
#include "sgd/base/parallel.hpp"
#include "sgd/job/exact_finish.hpp"
#include "sgd/learn/metrics/evaluate.hpp"
#include "sgd/learn/rule/update_rule.hpp"

namespace hogwild::daemon {
namespace {

namespace json = boost::json;

/// The values of one metric across the folds of one lambda, with their mean and spread.
struct FoldScores {
  template <class Getter>
  FoldScores(const GridSearchResult& result, Getter get_score) {
    for (const sgd::Evaluation& fold : result.folds) values.push_back(std::invoke(get_score, fold));
    const auto count = static_cast<double>(values.size());
    mean = std::accumulate(values.begin(), values.end(), 0.0) / count;
    double squares = 0.0;
    for (const double value : values) squares += (value - mean) * (value - mean);
    stddev = std::sqrt(squares / (count - 1));
  }

  std::vector<double> values;
  double mean;
  double stddev;  ///< The sample standard deviation; NaN for a single fold.
};

/// All metrics for one lambda.
struct FoldMetrics {
  const GridSearchResult& result;
  bool is_regression = result.folds.front().regression.has_value();
  FoldScores loss{result, &sgd::Evaluation::mean_loss};
  /// The RMSE for regression, or the accuracy for classification.
  FoldScores primary{result, [](const auto& fold) {
                       return fold.regression ? fold.regression->rmse : fold.accuracy();
                     }};
  FoldScores mae{result,
                 [](const auto& fold) { return fold.regression ? fold.regression->mae : 0; }};
  FoldScores r2{result, [](const auto& fold) { return fold.regression ? fold.regression->r2 : 0; }};
};

/// Returns fold `index` of `folds` consecutive, nearly equal ranges of `rows` shuffled rows.
sgd::RowSpan fold_rows(std::uint64_t rows, unsigned folds, unsigned index) {
  return {rows * index / folds, rows * (index + 1) / folds};
}

/// Trains the run `spec` on the training rows of `data` without those in `excluded`, including its
/// exact finish. It uses one thread, and is reproducible. Returns nullopt if training overflowed.
std::optional<sgd::Weights> train_without(const TrainingData& data, const sgd::RunSpec& spec,
                                          sgd::RowSpan excluded, const LocalLimits& limits,
                                          const sgd::Kernels& kernels) {
  const sgd::TrainingRows& rows = data.train->rows;
  const sgd::UpdateRule rule = spec.rule();
  const auto start = data.initial ? sgd::make_initial_sums(*data.initial, rule) : std::nullopt;
  LocalTrainer trainer(rows, excluded, rule, limits, spec.settings.seed, kernels, 1, Pinning::kOff,
                       start ? &*start : nullptr);
  LocalProgress progress;
  do {
    progress = trainer.train_to_next_evaluation();
  } while (!progress.is_done);
  if (progress.has_overflowed) return std::nullopt;
  sgd::Weights weights = sgd::compute_weights(trainer.snapshot(), trainer.rule());
  if (spec.settings.finish == sgd::Finish::kNone) return weights;
  return sgd::finish_exactly(spec, rows, excluded, weights,
                             {.instruction_set = kernels.instruction_set,
                              .is_cancelled = make_time_check(limits.max_time_s, progress.train_s)})
      .weights;
}

}  // namespace

std::vector<GridSearchResult> run_grid_search(const TrainingData& data, const sgd::RunSpec& spec,
                                              const sgd::Kernels& kernels,
                                              const GridSearchPlan& plan) {
  const sgd::TrainingRows& rows = data.train->rows;
  const unsigned models = std::max(1U, plan.folds);  // Per lambda.
  std::vector<GridSearchResult> results;
  for (const double lambda : plan.lambdas) {
    results.push_back({lambda, std::vector<sgd::Evaluation>(models)});
  }
  sgd::parallel_for(results.size() * models, plan.threads, [&](std::size_t job) {
    GridSearchResult& result = results[job / models];
    const auto index = static_cast<unsigned>(job % models);
    const sgd::RowSpan excluded = plan.folds == 0 ? sgd::RowSpan{rows.row_count(), rows.row_count()}
                                                  : fold_rows(rows.row_count(), plan.folds, index);
    sgd::RunSpec trial = spec;
    trial.settings.lambda = result.lambda;
    const auto trained =
        train_without(data, trial, excluded, to_local_limits(spec.settings), kernels);
    const sgd::Weights weights = trained.value_or(sgd::Weights{
        std::vector<double>(spec.layout().sum_count()), std::vector<double>(rows.output_count())});
    const auto class_weight = spec.class_weights();
    sgd::Evaluation& measured = result.folds[index];
    measured = plan.folds == 0 ? sgd::evaluate(weights, *data.test, spec.settings.loss, 1,
                                               class_weight, spec.decision_rule())
                               : sgd::evaluate(weights, rows, excluded, spec.settings.loss, 1,
                                               class_weight, spec.decision_rule());
    if (!trained) measured.mean_loss = sgd::kUnknown;
  });
  return results;
}

const GridSearchResult* find_best_result(std::span<const GridSearchResult> results) {
  const GridSearchResult* best = nullptr;
  double best_loss = std::numeric_limits<double>::infinity();
  for (const GridSearchResult& result : results) {
    const double loss = FoldMetrics{result}.loss.mean;
    if (!std::isfinite(loss) || loss > best_loss) continue;
    if (loss == best_loss && result.lambda < best->lambda) continue;
    best = &result;
    best_loss = loss;
  }
  return best;
}

std::string format_search_results(std::span<const GridSearchResult> results,
                                  const GridSearchResult* best) {
  const bool is_regression = FoldMetrics{results.front()}.is_regression;
  std::string text = fmt::format("{:>10} {:>10} {:>10} {:>9} {:>9}{}\n", "lambda", "loss", "spread",
                                 is_regression ? "RMSE" : "accuracy", "spread",
                                 is_regression ? "       MAE      R2" : "");
  const auto format_score = [&](double value) {
    return is_regression ? http::format_rounded(value) : http::format_percent(value, "%");
  };
  for (const GridSearchResult& result : results) {
    const FoldMetrics metrics{result};
    const std::string more =
        is_regression
            ? fmt::format(" {:>9} {:>7.4f}", format_score(metrics.mae.mean), metrics.r2.mean)
            : "";
    text +=
        fmt::format("{:>10} {:>10} {:>10} {:>9} {:>9}{}{}\n", result.lambda,
                    http::format_fixed(metrics.loss.mean, 5),
                    http::format_fixed(metrics.loss.stddev, 5), format_score(metrics.primary.mean),
                    format_score(metrics.primary.stddev), more, &result == best ? "  best" : "");
  }
  return text;
}

json::object search_results_to_json(std::span<const GridSearchResult> results,
                                    const GridSearchResult* best, unsigned folds) {
  json::array settings;
  for (const GridSearchResult& result : results) {
    const FoldMetrics metrics{result};
    json::object setting{
        {"lambda", result.lambda},
        {"loss", metrics.loss.mean},
        {"loss_spread", metrics.loss.stddev},
        {"losses", json::array(metrics.loss.values.begin(), metrics.loss.values.end())}};
    setting[metrics.is_regression ? "rmse" : "accuracy"] = metrics.primary.mean;
    setting[metrics.is_regression ? "rmse_spread" : "accuracy_spread"] = metrics.primary.stddev;
    setting[metrics.is_regression ? "rmses" : "accuracies"] =
        json::array(metrics.primary.values.begin(), metrics.primary.values.end());
    if (metrics.is_regression) setting.insert({{"mae", metrics.mae.mean}, {"r2", metrics.r2.mean}});
    settings.push_back(std::move(setting));
  }
  return {{"folds", folds},
          {"best_lambda", best == nullptr ? json::value(nullptr) : json::value(best->lambda)},
          {"settings", std::move(settings)}};
}

}  // namespace hogwild::daemon
