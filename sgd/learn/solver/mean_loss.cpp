#include "sgd/learn/solver/mean_loss.hpp"

#include <numeric>
#include <utility>

#include "sgd/learn/solver/earlier_rows.hpp"
#include "sgd/learn/solver/pass_layout.hpp"

namespace hogwild::sgd {
namespace {

/// Returns 1/`weight`, or 0 for rows without any weight.
double invert_weight(double weight) { return weight == 0.0 ? 0.0 : 1.0 / weight; }

/// Returns an expression for the `count` totals from `first` on, times `factor`.
auto scale_totals(const std::vector<double>& totals, std::size_t first, std::size_t count,
                  double factor) {
  return factor * Eigen::VectorXd::Map(totals.data() + first, static_cast<Eigen::Index>(count));
}

/// Turns the row of the intercepts in `hessian` into centres, and corrects its diagonal. The many
/// rare features together move the mean score, as the intercept does. A diagonal would miss that
/// largest direction of the Hessian, unless the columns are centred.
void centre_tail(const ProblemSize& size, LossHessian& hessian) {
  const std::size_t outputs = size.outputs;
  const std::size_t tail = size.parameters() - static_cast<std::size_t>(hessian.centres.size());
  for (std::size_t first = tail; first < size.parameters(); first += outputs) {
    for (std::size_t c = 0; c < outputs; ++c) {
      double& centre = hessian.centres.data()[first + c - tail];
      double& square = hessian.diagonal.data()[first + c];
      centre *= invert_weight(hessian.diagonal.data()[c]);
      square = std::max(0.0, square - centre * centre * hessian.diagonal.data()[c]);
    }
  }
}

}  // namespace

void LossHessian::rescale(const Eigen::VectorXd& scales) {
  head = scales.asDiagonal() * head * scales.asDiagonal();
  diagonal.array() *= scales.array().square();
}

Eigen::VectorXd MeanLoss::from_model(Eigen::VectorXd parameters) const {
  if (has_scales()) parameters.array() /= scales().array();
  return parameters;
}

Eigen::VectorXd MeanLoss::to_model(Eigen::VectorXd parameters) const {
  if (has_scales()) parameters.array() *= scales().array();
  return parameters;
}

std::vector<double> MeanLoss::run_pass(PassKind kind) {
  request_.kind = kind;
  ++request_.progress.passes;
  auto totals = sum_(request_);
  if (totals) return std::move(*totals);
  --request_.progress.passes;
  throw PassCancelled();
}

std::vector<double> MeanLoss::run_pass(PassKind kind, const Eigen::VectorXd& parameters) {
  request_.parameters.resize(size_.parameters());
  auto requested = Eigen::VectorXd::Map(request_.parameters.data(), parameters.size());
  ranges_.for_each([&](ParameterRange range) { range.of(requested) = range.of(parameters); });
  if (has_scales()) requested.array() *= scales().array();
  return run_pass(kind);
}

void MeanLoss::include_earlier_rows() {
  std::shared_ptr<const EarlierRows> earlier = problem_.earlier;
  if (earlier && !earlier->is_measured) {
    EarlierRows estimate = *earlier;
    const LossPoint point = evaluate(estimate.origin);
    estimate.assume_similar_to(point, compute_hessian(estimate.origin));
    earlier = std::make_shared<const EarlierRows>(std::move(estimate));
  }
  earlier_ = std::move(earlier);
}

LossPoint MeanLoss::evaluate(Eigen::VectorXd parameters) {
  const std::vector<double> totals = run_pass(PassKind::kGradient, parameters);
  const GradientLayout at{size_};
  const double factor = invert_weight(totals[at.weight]);
  const auto measure = [&](ParameterRange range) -> Eigen::Vector2d {
    if (!range.has_weights()) return {0.0, 0.0};
    return {range.of(parameters).squaredNorm(), range.of(parameters).lpNorm<1>()};
  };
  const Eigen::Vector2d norms = ranges_.sum(measure, Eigen::Vector2d(0.0, 0.0));
  LossPoint point{
      .parameters = to_model(std::move(parameters)),
      .squared_norm = norms[0],
      .l1_norm = norms[1],
      .loss = factor * totals[at.loss],
      .gradient = ranges_.evaluate(scale_totals(totals, 0, size_.parameters(), factor)),
      .mean_squared_slope = factor * totals[at.squared_slope],
      .mean_curvatures = scale_totals(totals, at.curvatures, size_.outputs, factor),
      .validation_loss = invert_weight(totals[at.validation_weight]) * totals[at.validation_loss],
      .is_overconfident = totals[at.overconfidence] > 0.0,
      .validation_rows = factor > 0.0 ? totals[at.validation_rows] : 0.0};
  // A model fits its largest counts first, so their residuals understate the noise. The deviance
  // does not, but is too small for rare events.
  if (problem_.loss == Loss::kPoisson) {
    point.mean_squared_slope =
        std::max(point.mean_squared_slope, 2.0 * point.loss * point.mean_curvatures[0]);
  }
  if (earlier_) earlier_->mix_into(point, problem_);
  point.parameters = from_model(std::move(point.parameters));
  if (has_scales()) point.gradient.array() *= scales().array();
  return point;
}

LossHessian MeanLoss::compute_hessian(const Eigen::VectorXd& parameters) {
  const std::vector<double> totals = run_pass(PassKind::kCurvature, parameters);
  const CurvatureLayout at{size_};
  const std::size_t outputs = size_.outputs;
  const double factor = invert_weight(totals[at.sample_weight]);
  const auto entry = [&](Eigen::Index row, Eigen::Index column) {
    const auto a = static_cast<std::size_t>(row);
    const auto b = static_cast<std::size_t>(column);
    return factor * totals[at.head + packed_index(a / outputs, b / outputs) * at.block +
                           packed_index(a % outputs, b % outputs)];
  };
  const auto size = static_cast<Eigen::Index>(at.columns * outputs);
  LossHessian hessian{.head = Eigen::MatrixXd::NullaryExpr(size, size, entry)};
  if (size_.has_exact_hessian()) {
    hessian.diagonal = hessian.head.diagonal();
  } else {
    const double to_mean = invert_weight(totals[at.weight]);
    const std::size_t tail = std::max<std::size_t>(1, at.columns) * outputs;
    hessian.diagonal = ranges_.evaluate(scale_totals(totals, 0, size_.parameters(), to_mean));
    hessian.centres =
        scale_totals(totals, at.intercept_row + tail, size_.parameters() - tail, to_mean);
  }
  // The sample may have missed a rare feature. Correcting the other entries would add noise that
  // hides the small difference between two similar columns.
  for (Eigen::Index i = 0; i < hessian.head.rows(); ++i) {
    if (hessian.diagonal[i] > 2.0 * hessian.head(i, i)) hessian.head(i, i) = hessian.diagonal[i];
  }
  if (earlier_) earlier_->mix_into(hessian, problem_);
  centre_tail(size_, hessian);
  if (has_scales()) hessian.rescale(scales());
  return hessian;
}

// A single quantile jumps across empty bins. The Huber width would then have several fixed points,
// and the start would decide between them. So this averages the middle tenth of the weight.
std::optional<double> MeanLoss::find_median_residual(const Eigen::VectorXd& parameters) {
  const std::vector<double> bins = run_pass(PassKind::kResiduals, parameters);
  const double total = std::accumulate(bins.begin(), bins.end(), 0.0);
  if (!(total > 0.0)) return std::nullopt;
  const double low = 0.45 * total;
  const double high = 0.55 * total;
  double below = 0.0;
  double sum = 0.0;
  for (std::size_t i = 0; i < bins.size(); below += bins[i++]) {
    const double weight = std::clamp(below + bins[i], low, high) - std::clamp(below, low, high);
    sum += weight * static_cast<double>(i);
  }
  return ResidualLayout::to_residual(sum / (high - low));
}

ColumnMoments MeanLoss::measure_columns(const Eigen::MatrixXd& directions, bool is_second_sample) {
  request_.directions.assign(directions.data(), directions.data() + directions.size());
  request_.is_second_sample = is_second_sample;
  const std::vector<double> totals = run_pass(PassKind::kCovariance);
  const CovarianceLayout at{size_, std::exchange(request_.directions, {}).size()};
  const double factor = invert_weight(totals[at.weight]);
  return {.values = scale_totals(totals, at.values, size_.features, factor),
          .squares = scale_totals(totals, at.squares, size_.features, factor),
          .products =
              factor * Eigen::MatrixXd::Map(totals.data(), directions.rows(), directions.cols())};
}

Census MeanLoss::take_census() {
  Census census = read_census(run_pass(PassKind::kCensus), size_);
  // The weight of a count is its exposure, in any unit, and so no number of observations.
  if (problem_.loss == Loss::kPoisson)
    census.observations = std::min(census.observations, static_cast<double>(size_.rows));
  if (earlier_) census.observations *= 1.0 + earlier_->rows / static_cast<double>(size_.rows);
  return census;
}

}  // namespace hogwild::sgd
