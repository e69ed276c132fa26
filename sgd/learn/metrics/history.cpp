#include "sgd/learn/metrics/history.hpp"

#include <algorithm>
#include <array>
#include <cmath>
#include <utility>

namespace hogwild::sgd {
namespace {

constexpr double kMinRelativeImprovement = 1e-4;

}  // namespace

double next_milestone_epoch(double epoch) {
  constexpr std::array kFirstMilestones = {0.1, 0.2, 0.5, 1.0, 2.0, 3.0, 4.0, 5.0};
  if (const auto first = std::ranges::upper_bound(kFirstMilestones, epoch);
      first != kFirstMilestones.end()) {
    return *first;
  }
  double unit = 10.0;
  while (5.0 * unit <= epoch) unit *= 10.0;
  return epoch < unit ? unit : epoch < 2.0 * unit ? 2.0 * unit : 5.0 * unit;
}

void RecentLosses::add(double train_loss, double test_loss) {
  previous_train = std::exchange(train, train_loss);
  previous_test = std::exchange(test, test_loss);
  min_test = std::fmin(min_test, test_loss);
}

std::string diagnose_model(const RecentLosses& losses, const Metrics& metrics,
                           std::string_view search_options) {
  std::string advice;
  const bool has_test_settled =
      losses.test > losses.min_test || losses.test > 0.98 * losses.previous_test;
  if (losses.test > 1.02 * losses.min_test) {
    if (!search_options.empty())
      advice =
          "the test loss rose again: " + std::string(search_options) + " may find a better model";
  } else if (!has_test_settled &&
             losses.previous_train - losses.train > std::max(0.02 * losses.previous_train, 5e-3)) {
    advice = "the training loss still falls: more --epochs may give a better model";
  }
  if (!metrics.is_no_better_than_guessing()) return advice;
  if (advice.empty() && !metrics.is_regression() && metrics.majority_accuracy() > 0.8) {
    advice = "--class-weight balanced may find the rare classes";
  }
  return std::string("the model is no better than always predicting the ") +
         (metrics.is_regression() ? "mean" : "largest class") + (advice.empty() ? "" : "; ") +
         advice;
}

bool can_add_history_point(std::span<const HistoryPoint> points, std::uint64_t updates) {
  if (points.size() < kMaxHistoryPoints / 2) return true;
  const std::uint64_t last = points.back().updates;
  return points.size() < kMaxHistoryPoints && updates > last && updates - last >= last / 5000;
}

bool is_improvement(double loss, double baseline) {
  return baseline - loss > kMinRelativeImprovement * std::abs(baseline);
}

EarlyStoppingState compute_early_stopping_state(std::span<const HistoryPoint> points,
                                                std::uint64_t rows_per_epoch) {
  EarlyStoppingState state;
  for (std::size_t row = 0; row < points.size(); ++row) {
    const HistoryPoint& point = points[row];
    if (point.updates < rows_per_epoch || !std::isfinite(point.test_loss)) continue;
    if (!state.best_row || is_improvement(point.test_loss, points[*state.best_row].test_loss)) {
      state.best_row = row;
    }
    // After a snapshot was installed, a point may have fewer updates than an earlier point.
    const std::uint64_t best_updates = points[*state.best_row].updates;
    state.epochs_since_best =
        (std::max(point.updates, best_updates) - best_updates) / rows_per_epoch;
  }
  return state;
}

void code(Codec& codec, HistoryPoint& point) {
  codec.fixed(point.t_seconds);
  codec.counter(point.updates);
  codec.fixed(point.train_loss, point.train_accuracy, point.test_loss, point.test_accuracy,
              point.test_rmse, point.test_r2);
}

}  // namespace hogwild::sgd
