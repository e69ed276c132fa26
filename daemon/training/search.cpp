#include "daemon/training/search.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <boost/json/array.hpp>
#include <cmath>
#include <limits>
#include <numeric>

#include "http/numbers.hpp"
#include "http/text.hpp"
#include "sgd/data/parallel.hpp"
#include "sgd/learn/evaluate.hpp"
#include "sgd/learn/rule.hpp"

namespace hogwild::daemon {
namespace {

namespace json = boost::json;

double mean(std::span<const double> values) {
  return std::accumulate(values.begin(), values.end(), 0.0) / static_cast<double>(values.size());
}

/// The standard deviation of a sample; unknown of one value.
double spread(std::span<const double> values) {
  if (values.size() < 2) return std::numeric_limits<double>::quiet_NaN();
  const double centre = mean(values);
  double sum = 0.0;
  for (const double value : values) sum += (value - centre) * (value - centre);
  return std::sqrt(sum / static_cast<double>(values.size() - 1));
}

json::array numbers(std::span<const double> values) {
  json::array all;
  for (const double value : values) all.push_back(value);
  return all;
}

sgd::RowSpan fold(std::uint64_t rows, unsigned folds, unsigned index) {
  return {rows * index / folds, rows * (index + 1) / folds};
}

}  // namespace

double SearchResult::mean_loss() const { return mean(losses); }

std::vector<SearchResult> search(const TrainingData& data, const sgd::RunInfo& info,
                                 const sgd::Kernels& kernels, const SearchPlan& plan) {
  const sgd::TrainingRows& rows = data.train->rows;
  const unsigned models = std::max(1U, plan.folds);  // a setting
  std::vector<SearchResult> results;
  for (const double lambda : plan.lambdas) {
    results.push_back({.lambda = lambda, .losses = std::vector<double>(models)});
    auto& figures =
        data.train->labels.is_numeric() ? results.back().rmses : results.back().accuracies;
    figures.resize(models);
    results.back().maes = results.back().r2s = results.back().rmses;
  }
  sgd::for_each_part(results.size() * models, plan.threads, [&](std::size_t job) {
    SearchResult& result = results[job / models];
    const auto index = static_cast<unsigned>(job % models);
    const sgd::RowSpan left_out = plan.folds == 0 ? sgd::RowSpan{rows.row_count(), rows.row_count()}
                                                  : fold(rows.row_count(), plan.folds, index);
    sgd::RunInfo mine = info;
    mine.settings.lambda = {result.lambda};
    LocalTrainer trainer(rows, left_out, mine.rule(), plan.limits, info.settings.seed, kernels, 1,
                         Pinning::kOff);
    LocalProgress progress;
    do {
      progress = trainer.train_on();
    } while (!progress.is_over);
    const sgd::Weights weights = sgd::weights_of(trainer.image(), trainer.rule());
    const auto& class_weight = trainer.rule().class_weight;
    const auto measured =
        plan.folds == 0
            ? sgd::evaluate(weights, *data.test, info.settings.loss, 1, class_weight)
            : sgd::evaluate(weights, rows, left_out, info.settings.loss, 1, class_weight);
    result.losses[index] =
        progress.has_fault ? std::numeric_limits<double>::quiet_NaN() : measured.mean_loss;
    if (measured.regression) {
      result.rmses[index] = measured.regression->rmse;
      result.maes[index] = measured.regression->mae;
      result.r2s[index] = measured.regression->r2;
    } else {
      result.accuracies[index] = measured.accuracy();
    }
  });
  return results;
}

const SearchResult* best_of(std::span<const SearchResult> results) {
  std::vector<double> losses;
  std::vector<double> lambdas;
  for (const SearchResult& result : results) {
    losses.push_back(result.mean_loss());
    lambdas.push_back(result.lambda);
  }
  const auto best = sgd::best_candidate(losses, lambdas);
  return best ? &results[*best] : nullptr;
}

std::string search_text(std::span<const SearchResult> results, const SearchResult* best) {
  const bool is_numeric = !results.empty() && !results.front().rmses.empty();
  std::string text = fmt::format("{:>10} {:>10} {:>10} {:>9} {:>9}{}\n", "lambda", "loss", "spread",
                                 is_numeric ? "RMSE" : "accuracy", "spread",
                                 is_numeric ? "       MAE      R2" : "");
  const auto figure = [&](double value) {
    return is_numeric ? http::rounded_text(value) : http::percent_text(value, "%");
  };
  for (const SearchResult& result : results) {
    const auto& figures = is_numeric ? result.rmses : result.accuracies;
    const std::string more =
        is_numeric ? fmt::format(" {:>9} {:>7.4f}", figure(mean(result.maes)), mean(result.r2s))
                   : "";
    text += fmt::format("{:>10} {:>10} {:>10} {:>9} {:>9}{}{}\n", result.lambda,
                        http::decimals(result.mean_loss(), 5),
                        http::decimals(spread(result.losses), 5), figure(mean(figures)),
                        figure(spread(figures)), more, &result == best ? "  best" : "");
  }
  return text;
}

json::object search_json(std::span<const SearchResult> results, const SearchResult* best,
                         unsigned folds) {
  json::array settings;
  for (const SearchResult& result : results) {
    settings.push_back(json::object{{"lambda", result.lambda},
                                    {"loss", result.mean_loss()},
                                    {"loss_spread", spread(result.losses)},
                                    {"losses", numbers(result.losses)}});
    const bool is_numeric = !result.rmses.empty();
    const auto& figures = is_numeric ? result.rmses : result.accuracies;
    json::object& setting = settings.back().as_object();
    setting[is_numeric ? "rmse" : "accuracy"] = mean(figures);
    setting[is_numeric ? "rmse_spread" : "accuracy_spread"] = spread(figures);
    setting[is_numeric ? "rmses" : "accuracies"] = numbers(figures);
    if (!is_numeric) continue;
    setting["mae"] = mean(result.maes);
    setting["r2"] = mean(result.r2s);
  }
  return {{"folds", folds},
          {"best_lambda", best == nullptr ? json::value(nullptr) : json::value(best->lambda)},
          {"settings", std::move(settings)}};
}

}  // namespace hogwild::daemon
