#include "daemon/training/search.hpp"

#include <fmt/format.h>

#include <Eigen/Core>
#include <algorithm>
#include <boost/json/array.hpp>
#include <cmath>
#include <cstddef>
#include <cstdint>
#include <limits>
#include <utility>

#include "http/numbers.hpp"
#include "http/text.hpp"
#include "sgd/data/parallel.hpp"
#include "sgd/learn/evaluate.hpp"
#include "sgd/learn/rule.hpp"

namespace hogwild::daemon {
namespace {

namespace json = boost::json;

/// One figure of each fold of a setting.
struct Figures {
  template <class Figure>
  Figures(const SearchResult& result, Figure figure) {
    for (const sgd::Evaluation& fold : result.folds) values.push_back(std::invoke(figure, fold));
    const auto all = Eigen::ArrayXd::Map(values.data(), std::ssize(values));
    mean = all.mean();
    spread = std::sqrt((all - mean).square().sum() / static_cast<double>(all.size() - 1));
  }

  std::vector<double> values;
  double mean;
  double spread;  ///< the standard deviation of a sample; NaN of one value
};

/// All figures of a setting.
struct AllFigures {
  const SearchResult& result;
  bool is_numeric = result.folds.front().regression.has_value();
  Figures loss{result, &sgd::Evaluation::mean_loss};
  /// The RMSE of numbers, or else the accuracy.
  Figures main{result, [](const auto& fold) {
                 return fold.regression ? fold.regression->rmse : fold.accuracy();
               }};
  Figures mae{result, [](const auto& fold) { return fold.regression ? fold.regression->mae : 0; }};
  Figures r2{result, [](const auto& fold) { return fold.regression ? fold.regression->r2 : 0; }};
};

sgd::RowSpan fold(std::uint64_t rows, unsigned folds, unsigned index) {
  return {rows * index / folds, rows * (index + 1) / folds};
}

}  // namespace

std::vector<SearchResult> search(const TrainingData& data, const sgd::RunInfo& info,
                                 const sgd::Kernels& kernels, const SearchPlan& plan) {
  const sgd::TrainingRows& rows = data.train->rows;
  const unsigned models = std::max(1U, plan.folds);  // a setting
  std::vector<SearchResult> results;
  for (const double lambda : plan.lambdas) {
    results.push_back({lambda, std::vector<sgd::Evaluation>(models)});
  }
  sgd::for_each_part(results.size() * models, plan.threads, [&](std::size_t job) {
    SearchResult& result = results[job / models];
    const auto index = static_cast<unsigned>(job % models);
    const sgd::RowSpan left_out = plan.folds == 0 ? sgd::RowSpan{rows.row_count(), rows.row_count()}
                                                  : fold(rows.row_count(), plan.folds, index);
    sgd::RunInfo mine = info;
    mine.settings.lambda = result.lambda;
    LocalTrainer trainer(rows, left_out, mine.rule(), plan.limits, info.settings.seed, kernels, 1,
                         Pinning::kOff);
    LocalProgress progress;
    do {
      progress = trainer.train_on();
    } while (!progress.is_over);
    const sgd::Weights weights = sgd::weights_of(trainer.image(), trainer.rule());
    const auto& class_weight = trainer.rule().class_weight;
    sgd::Evaluation& measured = result.folds[index];
    measured = plan.folds == 0
                   ? sgd::evaluate(weights, *data.test, info.settings.loss, 1, class_weight)
                   : sgd::evaluate(weights, rows, left_out, info.settings.loss, 1, class_weight);
    if (progress.has_overflowed) measured.mean_loss = sgd::kUnknown;
  });
  return results;
}

const SearchResult* best_of(std::span<const SearchResult> results) {
  const SearchResult* best = nullptr;
  double best_loss = std::numeric_limits<double>::infinity();
  for (const SearchResult& result : results) {
    const double loss = AllFigures{result}.loss.mean;
    if (!std::isfinite(loss) || loss > best_loss) continue;
    if (loss == best_loss && result.lambda < best->lambda) continue;
    best = &result;
    best_loss = loss;
  }
  return best;
}

std::string search_text(std::span<const SearchResult> results, const SearchResult* best) {
  const bool is_numeric = AllFigures{results.front()}.is_numeric;
  std::string text = fmt::format("{:>10} {:>10} {:>10} {:>9} {:>9}{}\n", "lambda", "loss", "spread",
                                 is_numeric ? "RMSE" : "accuracy", "spread",
                                 is_numeric ? "       MAE      R2" : "");
  const auto figure = [&](double value) {
    return is_numeric ? http::rounded_text(value) : http::percent_text(value, "%");
  };
  for (const SearchResult& result : results) {
    const AllFigures of{result};
    const std::string more =
        is_numeric ? fmt::format(" {:>9} {:>7.4f}", figure(of.mae.mean), of.r2.mean) : "";
    text += fmt::format("{:>10} {:>10} {:>10} {:>9} {:>9}{}{}\n", result.lambda,
                        http::decimals(of.loss.mean, 5), http::decimals(of.loss.spread, 5),
                        figure(of.main.mean), figure(of.main.spread), more,
                        &result == best ? "  best" : "");
  }
  return text;
}

json::object search_json(std::span<const SearchResult> results, const SearchResult* best,
                         unsigned folds) {
  json::array settings;
  for (const SearchResult& result : results) {
    const AllFigures of{result};
    json::object setting{{"lambda", result.lambda},
                         {"loss", of.loss.mean},
                         {"loss_spread", of.loss.spread},
                         {"losses", json::array(of.loss.values.begin(), of.loss.values.end())}};
    setting[of.is_numeric ? "rmse" : "accuracy"] = of.main.mean;
    setting[of.is_numeric ? "rmse_spread" : "accuracy_spread"] = of.main.spread;
    setting[of.is_numeric ? "rmses" : "accuracies"] =
        json::array(of.main.values.begin(), of.main.values.end());
    if (of.is_numeric) setting.insert({{"mae", of.mae.mean}, {"r2", of.r2.mean}});
    settings.push_back(std::move(setting));
  }
  return {{"folds", folds},
          {"best_lambda", best == nullptr ? json::value(nullptr) : json::value(best->lambda)},
          {"settings", std::move(settings)}};
}

}  // namespace hogwild::daemon
