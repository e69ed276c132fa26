// The learning rule that follows from a run's settings and constants (docs/algorithm.md).
#include <algorithm>
#include <cmath>
#include <utility>

#include "sgd/data/recipe.hpp"
#include "sgd/replica/run_info.hpp"

namespace hogwild::sgd {
namespace {

/// The epochs that a starting model counts as if its rows are unknown. More keep a model that is
/// already the optimum. Fewer leave it sooner if data or settings changed.
constexpr double kInitialEpochs = 2.0;
/// Sums of more examples leave no room to train.
constexpr double kMostInitialExamples = 1e8;
/// How firmly old rows hold the weights (docs/algorithm.md, "Training that continues"). The factors
/// are a compromise between text and tables, found by trial (bench/days.py).
constexpr double kHold = 0.0075;
constexpr double kSquareHold = 0.15;

/// Small data with many epochs get steps that begin shorter and fall more slowly, by this factor.
/// Long late steps find what depends on small differences between columns, and the last tenth of
/// the run removes their noise. It does not with --init or --shard.
double flatness_of(const RunInfo& run) {
  if (!run.settings.init.empty() || run.settings.is_sharded) return 1.0;
  const auto rows = static_cast<double>(run.constants.rows);
  const double cells =
      rows * static_cast<double>(run.constants.metric.size()) * run.constants.labels.column_count();
  return std::clamp(std::min(run.most_updates() / rows / 60, 800'000 / cells), 1.0, 16.0);
}

}  // namespace

double RunInfo::loss_scale() const {
  if (is_numeric(settings.loss)) return target().unit * target().unit;
  float largest = 0.0F;
  for (const ClassWeight weight : class_weights()) {
    largest = std::max({largest, weight.positive, weight.negative});
  }
  const double slope = settings.loss == Loss::kSquaredHinge ? 2.0 : 1.0;
  return slope * (largest > 0.0F ? static_cast<double>(largest) : 1.0);
}

std::vector<ClassWeight> RunInfo::class_weights() const {
  return class_weights_of(settings.class_weight, constants.labels, constants.positives,
                          constants.rows, classes_of(recipe));
}

double RunInfo::old_rows() const {
  return static_cast<double>(settings.rows_before().value_or(0)) / constants.mean_weight;
}

std::uint64_t RunInfo::with_old_rows(std::uint64_t nonzeros) const {
  const double factor = 1 + old_rows() / static_cast<double>(constants.rows);
  return static_cast<std::uint64_t>(std::min(static_cast<double>(nonzeros) * factor, 0x1p62));
}

Target RunInfo::target() const {
  // A few new labels, or equal ones, do not show how far labels spread. Their size is a guess.
  const bool is_unknown = !settings.init.empty() &&
                          (constants.rows < 10 ||
                           constants.numbers.deviation <= 1e-9 * std::abs(constants.numbers.mean));
  return target_of(constants.numbers, settings.loss, settings.bias && !is_unknown);
}

// New rows are passed over several times, and so count several times beside the old ones.
double RunInfo::initial_examples() const {
  if (settings.init.empty()) return 0.0;
  if (!settings.rows_before()) return kInitialEpochs * static_cast<double>(constants.rows);
  const double epochs = most_updates() / static_cast<double>(trained_rows());
  return std::min(kMostInitialExamples,
                  old_rows() * (epochs > 0.0 ? std::max(epochs, 1.0) : kStandardEpochs));
}

std::uint64_t RunInfo::rows_learned() const {
  const double own = static_cast<double>(trained_rows()) * constants.mean_weight;
  constexpr double kMost = 0x1p62;
  return static_cast<std::uint64_t>(std::clamp(std::nearbyint(own), 1.0, kMost)) +
         std::min(settings.rows_before().value_or(0), static_cast<std::uint64_t>(kMost));
}

std::vector<double> RunInfo::mean_squares() const {
  const float of_absent = metric_of({0.0}, constants.rows).front();
  const double old_share = old_rows() / (old_rows() + static_cast<double>(constants.rows));
  std::vector<double> squares;
  for (const float metric : constants.metric) {
    const double sv = metric > of_absent ? static_cast<double>(metric) : 0.0;
    const double old = old_metric.empty() ? sv : static_cast<double>(old_metric[squares.size()]);
    squares.push_back(std::fma(old_share, old * old, (1 - old_share) * sv * sv));
  }
  return squares;
}

Rule RunInfo::rule() const {
  const double scale = loss_scale();
  const Target target = this->target();
  const double before = initial_examples();
  const double lambda =
      std::ldexp(settings.lambda, 2 * constants.scale_exponent) * target.unit * target.unit / scale;
  std::vector<double> square_unit(constants.column_factor.begin(), constants.column_factor.end());
  for (double& factor : square_unit) factor *= factor;
  double curvature = before;
  std::vector<float> metric =
      old_metric.empty()
          ? constants.metric
          : metric_of(mean_squares(),
                      constants.rows + static_cast<std::uint64_t>(std::min(old_rows(), 0x1p62)));
  if (settings.rows_before() && before > 0) {
    const double once = std::min(before, old_rows());
    // Without a kept state, step sizes come from few rows and vary, so old rows hold more firmly.
    const double holding = old_metric.empty() ? before + once : before;
    curvature = std::max(before, std::pow(kHold * holding, 2.0));
    const double hold = is_numeric(settings.loss) ? 2 * kSquareHold : kSquareHold;
    const double factor =
        hold * std::min(before - once, kMostSquareHeld) / std::sqrt(curvature + most_updates());
    for (float& sv : metric) sv = std::fma(static_cast<float>(factor) * sv, sv, sv);
  }
  double flatness = flatness_of(*this);
  if (settings.loss == Loss::kSquared || settings.loss == Loss::kSquaredHinge) {
    // Long rows would overshoot with longer steps. Shorter first ones make a unit of the sums a
    // smaller change of a weight, which shows if the residuals are small.
    flatness = std::min(flatness, constants.numbers.halvings >= 3 ? 4.0 : 1.0);
  } else {
    for (float& sv : metric) sv /= static_cast<float>(flatness);
  }
  return {.loss = settings.loss,
          .has_bias = settings.bias,
          .lambda = lambda,
          .delta = flatness *
                   first_denominator(settings.loss, std::min(founders.size(), most_trainers())),
          .metric = std::move(metric),
          .square_unit = std::move(square_unit),
          .l1 = std::ldexp(settings.l1, constants.scale_exponent) * target.unit / scale,
          .class_weight = class_weights(),
          .loss_scale = scale,
          .target = target,
          .initial_examples = before,
          .initial_curvature = curvature,
          // What comes later is to count as much as what came first, also after this run.
          .last_example = settings.init.empty() ? most_updates() : 0.0};
}

}  // namespace hogwild::sgd
