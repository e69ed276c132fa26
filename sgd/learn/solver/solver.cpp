#include "sgd/learn/solver/solver.hpp"

#include <algorithm>
#include <cassert>
#include <cmath>
#include <numeric>
#include <optional>
#include <utility>

#include "sgd/learn/solver/evidence.hpp"
#include "sgd/learn/solver/minimizer.hpp"

namespace hogwild::sgd {
namespace {

/// λ and the width of a Huber loss are final once a revision changes them by less than this factor.
constexpr double kMinRevisionFactor = 1.1;
constexpr int kMaxRevisions = 30;
/// The limits of the passes for each value that is tried, and for a minimum that must be reached.
constexpr std::uint64_t kMaxTrialPasses = 30;
constexpr std::uint64_t kMaxPasses = 200;

bool differs(double a, double b, double factor = kMinRevisionFactor) {
  return a > factor * b || b > factor * a;
}

/// Returns true if the loss depends only on the differences between the scores of the classes.
bool ignores_shifts(const Problem& problem) {
  return problem.is_multiclass &&
         (problem.loss == Loss::kLogistic ||
          one_vs_rest_weight(problem.size.features, problem.size.outputs) == 0.0F);
}

Eigen::VectorXd to_vector(const std::vector<double>& values) {
  return Eigen::VectorXd::Map(values.data(), std::ssize(values));
}

/// Returns the normalized intercepts and weights of `model`, or zeros if any is not finite.
std::vector<double> to_parameters(const Weights& model, const Problem& problem) {
  std::vector<double> parameters = model.bias;
  for (double& bias : parameters) bias -= problem.target.centre;
  parameters.insert(parameters.end(), model.w.begin(), model.w.end());
  const Eigen::Index outputs = std::ssize(model.bias);
  auto by_feature =
      Eigen::ArrayXXd::Map(parameters.data(), outputs, std::ssize(parameters) / outputs);
  by_feature /= problem.target.unit;
  if (!std::isfinite(by_feature.sum())) by_feature.setZero();
  // No step would remove a common shift of the scores from the start.
  const Eigen::Index shifted = !ignores_shifts(problem) ? 0
                               : problem.l1 > 0.0       ? 1
                                                        : by_feature.cols();
  for (Eigen::Index j = 0; j < shifted; ++j) by_feature.col(j) -= by_feature.col(j).mean();
  return parameters;
}

/// Returns the number of searches for λ. Few validation rows give a noisy λ. Their passes are
/// cheap, so the search is then repeated on other rows, and the results are averaged.
std::size_t count_searches(const Problem& problem) {
  constexpr double kEnoughRows = 800;
  if (!problem.validation || problem.size.is_costly()) return 1;
  const double rows = problem.validation->share() * static_cast<double>(problem.size.rows);
  return std::min(kMaxSearches, static_cast<std::size_t>(std::ceil(kEnoughRows / rows)));
}

PassRequest make_first_request(const Problem& problem, const Weights& start) {
  const bool is_small = problem.size.is_small();
  PassRequest request{
      .loss = problem.loss,
      .parameters = to_parameters(start, problem),
      .progress = {.l2 = problem.l2, .scales = problem.scales, .is_l2_final = !problem.chooses_l2}};
  // With a given λ, SGD is already closer to the minimum than a widely rounded hinge would get.
  if (!problem.chooses_l2 && !is_small) request.width = 0.25;
  if (problem.loss == Loss::kHuber) request.width = kHuberWidth;
  if (problem.chooses_l2 && !is_small) {
    request.validation = Validation::kByContent;
    // Close trials would let the timing of SGD decide. Repeated searches can afford to start
    // afresh.
    if (count_searches(problem) > 1) std::ranges::fill(request.parameters, 0.0);
  }
  // A hinge has no likelihood, and so no evidence, but its best weights are of similar size.
  if (problem.chooses_l2 && is_small && !is_regression(problem.loss))
    request.loss = Loss::kLogistic;
  return request;
}

/// Returns about the loss of a model whose parameters are all 0.
double estimate_zero_loss(const Problem& problem) {
  if (is_regression(problem.loss)) return 0.5;
  const auto outputs = static_cast<double>(problem.size.outputs);
  return problem.mean_class_weight *
         (problem.is_multiclass ? std::log(outputs) : outputs * std::log(2.0));
}

/// One call of solve(). The request holds enough of its state for another call to resume from it.
class Solver {
 public:
  Solver(const Problem& problem, const PassFunction& sum, PassRequest request, unsigned threads)
      : problem_(problem),
        size_(problem.size),
        request_(std::move(request)),
        loss_(problem, sum, request_, threads),
        minimizer_(problem, loss_, progress_.l2) {
    request_.directions.clear();
  }

  Solution run() && {
    Solution solution;
    try {
      start();
      if (!progress_.is_l2_final) choose_l2();
      solution.has_converged = converge() && !progress_.is_l2_at_bound;
      const double objective = std::max(minimizer_.objective(point()), kNegligibleLoss);
      // A larger bound says nothing, because it can be a hundred times the true distance.
      if (const double gap = minimizer_.gap() / objective; gap <= kNearGap) solution.gap = gap;
      solution.expansion = expand_loss();
    } catch (const PassCancelled&) {
      solution = {.is_cancelled = true};
      if (best_trial_) return_to_best_trial();
      if (point().parameters.size() == 0)
        minimizer_.move_to({loss_.from_model(to_vector(request_.parameters))});
    }
    solution.weights = to_weights();
    solution.lambda_ratio = compute_lambda_ratio();
    solution.is_lambda_at_bound = progress_.is_l2_at_bound;
    solution.passes = progress_.passes;
    return solution;
  }

 private:
  /// The model of one LambdaTrial.
  struct TrialModel {
    std::int32_t step;
    LossPoint point;
  };

  [[nodiscard]] const LossPoint& point() const { return minimizer_.point(); }
  void set_l2(double l2) { minimizer_.set_l2(progress_.l2 = l2); }
  [[nodiscard]] LossPoint evaluate_zero_model() {
    return loss_.evaluate(Eigen::VectorXd::Zero(point().parameters.size()));
  }

  void start() {
    Eigen::VectorXd first = loss_.from_model(to_vector(request_.parameters));
    loss_.include_earlier_rows();
    minimizer_.move_to(loss_.evaluate(std::move(first)));
    const double objective = minimizer_.objective(point());
    if (objective <= estimate_zero_loss(problem_)) return;
    if (LossPoint zero = evaluate_zero_model(); !(objective <= zero.loss))
      minimizer_.move_to(std::move(zero));
  }

  /// Gets close enough to the minimum to judge λ and the width of the loss.
  void approach_minimum() { minimizer_.minimize(choose_trial_gain(), kMaxTrialPasses); }

  [[nodiscard]] double choose_trial_gain() const {
    constexpr double kNewtonGain = 5e-5;
    constexpr double kMinGain = 1e-7;
    if (size_.is_small()) return kNewtonGain;
    // Few rows give close trials, and the path towards their minima must not decide between them.
    if (request_.validation != Validation::kNone && count_searches(problem_) > 1)
      return std::max(kMinGain, 4.0 * size_.min_gain());
    return std::max(kNewtonGain, 4.0 * ProblemSize::kInvisibleGain * size_.relative_cost());
  }

  // ── λ ──

  void choose_l2() {
    size_.is_small() ? follow_evidence() : search_on_validation_rows();
    progress_.is_l2_final = true;
    if (std::exchange(request_.loss, problem_.loss) != problem_.loss)
      minimizer_.restart(point().parameters);
    if (std::exchange(request_.validation, Validation::kNone) != Validation::kNone) {
      // The prior stays the same, and more rows outweigh it more.
      set_l2(progress_.has_validated ? progress_.l2 * (1.0 - problem_.validation->share())
                                     : problem_.l2);
      minimizer_.move_to(loss_.evaluate(point().parameters));
    }
  }

  void follow_evidence() {
    observations_ = loss_.take_census().observations;
    if (!loss_.has_scales()) settle_common_l2();  // Or else an earlier solver has done so.
    if (!problem_.penalty_groups.empty()) settle_scales();
  }

  void settle_common_l2() {
    for (int i = 0; i < kMaxRevisions; ++i) {
      approach_minimum();
      const auto [l2, is_at_bound] = maximize_evidence(problem_, point(), minimizer_.update_model(),
                                                       progress_.l2, observations_);
      progress_.is_l2_at_bound = is_at_bound;
      const bool has_new_l2 = differs(l2, progress_.l2);
      const bool has_new_width = revise_huber_width();
      set_l2(l2);
      if (!has_new_l2 && !has_new_width) return;
    }
  }

  /// Gives each group its own penalty. The quadratic model holds only nearby, so a large gain is
  /// checked at the new minimum, unless it is too small a part of the loss to be worth the passes.
  void settle_scales() {
    const double min_gain = std::max(1.0, size_.min_gain() * observations_);
    if (loss_.has_scales()) approach_minimum();
    progress_.scales.resize(size_.parameters(), 1.0);
    for (int i = 0; i < kMaxRevisions; ++i) {
      const auto [scales, gain] = revise_scales(problem_, point(), minimizer_.update_model(),
                                                progress_.l2, observations_, loss_.scales());
      minimizer_.set_scales(scales);
      if (gain < min_gain) break;
      approach_minimum();
    }
    settle_huber_width();
  }

  /// Returns the ratio of the one λ that would give point() the same penalty as it has.
  [[nodiscard]] double compute_lambda_ratio() const {
    const double ratio = problem_.chooses_l2 ? progress_.l2 / problem_.l2 : 1.0;
    if (!loss_.has_scales()) return ratio;
    const auto weights = static_cast<Eigen::Index>(size_.features * size_.outputs);
    const double mean_factor = point().parameters.tail(weights).squaredNorm() /
                               loss_.to_model(point().parameters).tail(weights).squaredNorm();
    return std::isnormal(mean_factor) ? ratio * mean_factor : ratio;
  }

  /// If equal rows are separate observations, new rows will often equal training rows, and the
  /// validation rows must too. SGD has then trained on them, so its model is dropped.
  void validate_repeated_rows_by_position() {
    constexpr double kMaxRowLength = 16;  // Longer rows are seldom equal, which saves a pass.
    if (size_.row_length() > kMaxRowLength || request_.validation == Validation::kByPosition ||
        !loss_.take_census().has_repeats) {
      return;
    }
    request_.validation = Validation::kByPosition;
    minimizer_.move_to(evaluate_zero_model());
  }

  [[nodiscard]] double to_l2(double step) const {
    return problem_.l2 * std::pow(LambdaSearch::kFactor, step);
  }

  /// By chance, one fitted number gains a median of a quarter nat on all validation rows together.
  [[nodiscard]] LambdaSearch review_trials() const {
    constexpr double kPerfectFit = 1e-10;
    const double best_loss = std::ranges::min(progress_.trials, {}, &LambdaTrial::loss).loss;
    const double nat = is_regression(problem_.loss) ? 2.0 * best_loss : problem_.mean_class_weight;
    return {progress_.trials, std::max(kPerfectFit, nat / 4.0 / point().validation_rows)};
  }

  void return_to_best_trial() {
    set_l2(to_l2(best_trial_->step));
    minimizer_.move_to(best_trial_->point);
  }

  /// Returns true if it is worth some thirty passes to look for a signal in small differences of
  /// columns: if passes are cheap, the model is poor, or λ has next to no effect.
  [[nodiscard]] bool should_probe_smaller_l2() const {
    constexpr double kMaxCheapPass = 1e8;
    constexpr double kMaxIdleShare = 0.002;
    if (!size_.is_dense() || size_.rows <= size_.features) return false;
    return size_.pass_cost() < kMaxCheapPass || point().loss > estimate_zero_loss(problem_) / 2.0 ||
           minimizer_.penalty_share() < kMaxIdleShare;
  }

  LambdaTrial run_trial(std::int32_t step) {
    // The errors of SGD must be gone after the first trial, or later trials win by removing them.
    const bool follows_sgd = progress_.trials.empty() && count_searches(problem_) == 1;
    const std::uint64_t max_passes = follows_sgd ? kMaxPasses : kMaxTrialPasses;
    const std::uint64_t last_pass = progress_.passes + max_passes;
    // Without a step, the trial would only repeat the losses of its neighbour.
    minimizer_.minimize(kGapTolerance, /*max_passes=*/1);
    minimizer_.minimize(choose_trial_gain(), max_passes);
    return {.step = step,
            .loss = point().validation_loss,
            .training_loss = point().loss,
            .is_overconfident = point().is_overconfident,
            .may_hide_signal = progress_.passes < last_pass && should_probe_smaller_l2()};
  }

  void search_on_validation_rows() {
    std::vector<double>& steps = progress_.best_steps;
    if (steps.empty() && progress_.trials.empty()) {
      validate_repeated_rows_by_position();
      settle_huber_width();  // Losses of different widths cannot be compared.
    }
    while (true) {
      steps.push_back(search_once());
      progress_.trials.clear();
      if (steps.size() >= count_searches(problem_)) break;
      minimizer_.restart(Eigen::VectorXd::Zero(point().parameters.size()));
    }
    set_l2(to_l2(std::reduce(steps.begin(), steps.end()) / static_cast<double>(steps.size())));
  }

  /// Returns the best step on the current validation rows, and ends at the nearest model.
  double search_once() {
    if (!(point().validation_rows > 0.0)) return LambdaSearch::kFirstStep;
    progress_.has_validated = true;
    std::vector<LambdaTrial>& trials = progress_.trials;
    const auto move_near = [&](double step) {
      if (best_trial_ && std::abs(step - best_trial_->step) < std::abs(step - trials.back().step))
        return_to_best_trial();
      set_l2(to_l2(step));
    };
    while (const auto step =
               trials.empty() ? LambdaSearch::kFirstStep : review_trials().find_next_step()) {
      move_near(*step);
      trials.push_back(run_trial(*step));
      if (review_trials().best_step() == *step) best_trial_ = {*step, point()};
    }
    const LambdaSearch search = review_trials();
    move_near(search.interpolate_best_step());
    progress_.is_l2_at_bound |= std::abs(search.best_step()) == LambdaSearch::kMaxStep;
    best_trial_.reset();
    return search.interpolate_best_step();
  }

  // ── The width of the loss ──

  void set_width(double width) {
    request_.width = width;
    minimizer_.restart(point().parameters);
  }

  /// Returns true if the loss is the Huber loss, and its width has changed.
  bool revise_huber_width() {
    constexpr double kMinWidth = 1e-4;  // The residuals may be zero.
    if (problem_.loss != Loss::kHuber || problem_.fixed_width) return false;
    const auto median = loss_.find_median_residual(point().parameters);
    if (!median) return false;
    // The residuals of training rows are smaller than those of new rows.
    const double fitted =
        size_.is_small() ? minimizer_.update_model().count_effective_weights() : 0.0;
    const double optimism = observations_ / std::max(1.0, observations_ - fitted - 1.0);
    const double width =
        std::max(kMinWidth, kHuberTuningConstant * kMadToStddev * optimism * *median);
    // The reported loss is nearly proportional to the width, and Newton's steps need few passes.
    constexpr double kSmallModelFactor = 1.0005;
    if (!differs(width, request_.width, size_.is_small() ? kSmallModelFactor : kMinRevisionFactor))
      return false;
    set_width(width);
    return true;
  }

  void settle_huber_width() {
    for (int i = 0; i < kMaxRevisions && problem_.loss == Loss::kHuber; ++i) {
      approach_minimum();
      if (!revise_huber_width()) return;
    }
  }

  /// Rounds the corners of a hinge less and less, until they add too little to the loss to matter.
  void sharpen_hinge() {
    constexpr double kMinWidth = 1.0 / 64;
    constexpr double kExcessPerGain = 20;  // Most of the excess does not move the minimum.
    // A row within a corner has the curvature 1/width, and on average width/24 too much loss.
    const auto excess = [&] {
      return point().mean_curvatures.sum() * request_.width * request_.width / 24.0;
    };
    while (request_.width > kMinWidth) {
      approach_minimum();
      if (excess() <= kExcessPerGain * choose_final_gain() * minimizer_.scale()) return;
      set_width(request_.width / 4.0);
    }
  }

  /// Takes the last steps. Returns false if the passes run out.
  bool converge() {
    if (!problem_.chooses_l2) settle_huber_width();
    // Validation rows have judged a rounded hinge. A sharp one takes many passes, and predicts
    // worse.
    if (!minimizer_.is_smooth() && !progress_.has_validated && !problem_.fixed_width)
      sharpen_hinge();
    return minimizer_.minimize(choose_final_gain(), kMaxPasses);
  }

  [[nodiscard]] double choose_final_gain() const {
    // A λ from validation rows is too rough for its exact minimum to be of interest.
    if (problem_.chooses_l2 && !size_.is_small())
      return std::max(ProblemSize::kInvisibleGain * size_.relative_cost() / 4.0, size_.min_gain());
    if (!minimizer_.is_smooth()) return std::max(kGapTolerance, size_.min_gain());
    if (!size_.is_small()) return size_.min_gain();
    // Newton's method needs only a step or two more to prove that it has reached the minimum.
    return std::isnan(minimizer_.gap()) ? kGapTolerance / 1000 : 0.0;
  }

  [[nodiscard]] Weights to_weights() const {
    const auto outputs = static_cast<Eigen::Index>(size_.outputs);
    const Eigen::VectorXd scaled = loss_.to_model(point().parameters * problem_.target.unit);
    Weights weights{.w = {scaled.begin() + outputs, scaled.end()},
                    .bias = {scaled.begin(), scaled.begin() + outputs},
                    .unit = problem_.target.unit};
    const double shift = ignores_shifts(problem_) ? scaled.head(outputs).mean() : 0.0;
    for (double& bias : weights.bias) bias += problem_.target.centre - shift;
    if (problem_.loss == Loss::kHuber) weights.unit *= request_.width / double{kHuberWidth};
    return weights;
  }

  /// Returns the gradient of the loss for which point() is exactly the minimum. The measured one
  /// has a remainder, which an incomplete Hessian would later turn into a wrong step.
  [[nodiscard]] std::vector<float> balance_penalty() const {
    std::vector<float> slopes(size_.parameters());
    const double l1 = problem_.l1;
    for (std::size_t i = size_.outputs; i < slopes.size(); ++i) {
      const double w = point().parameters.data()[i];
      const double scale = loss_.has_scales() ? progress_.scales[i] : 1.0;
      slopes[i] = static_cast<float>(w == 0.0 ? std::clamp(point().gradient.data()[i], -l1, l1)
                                              : -progress_.l2 * w / scale - std::copysign(l1, w));
    }
    return slopes;
  }

  /// Returns the expansion around point(), or nullopt if it overflows. Makes one pass.
  [[nodiscard]] std::optional<LossExpansion> expand_loss() {
    const double width = request_.width;
    // Later rows move the margins by far more than the width of a sharp corner.
    if (!minimizer_.is_smooth()) request_.width = 1.0;
    LossHessian hessian = loss_.compute_hessian(point().parameters);
    if (loss_.has_scales()) hessian.rescale(loss_.scales().cwiseInverse());
    LossExpansion expansion{.unit = problem_.target.unit,
                            .width = width,
                            .loss = point().loss,
                            .squared_slope = point().mean_squared_slope,
                            .slopes = balance_penalty(),
                            .spreads = std::vector<float>(size_.parameters()),
                            .centres = std::vector<float>(size_.parameters()),
                            .head_size = static_cast<std::uint32_t>(hessian.head.rows())};
    for (Eigen::Index a = 0; a < hessian.head.rows(); ++a) {
      for (Eigen::Index b = 0; b <= a; ++b) expansion.head.push_back(hessian.head(b, a));
    }
    for (std::size_t i = expansion.head_size; i < size_.parameters(); ++i)
      expansion.spreads[i] =
          static_cast<float>(std::sqrt(std::max(0.0, hessian.diagonal.data()[i])));
    Eigen::VectorXf::Map(expansion.centres.data(), hessian.diagonal.size())
        .tail(hessian.centres.size()) = hessian.centres.cast<float>();
    if (!expansion.is_valid(size_.parameters())) return std::nullopt;
    return expansion;
  }

  const Problem& problem_;
  const ProblemSize& size_;
  PassRequest request_;
  SolverProgress& progress_ = request_.progress;
  MeanLoss loss_;
  Minimizer minimizer_;
  double observations_ = static_cast<double>(size_.rows);
  std::optional<TrialModel> best_trial_;  ///< Only during the search on validation rows.
};

}  // namespace

Solution solve(const Problem& problem, const Weights& start, const PassFunction& sum,
               const PassRequest* resume, RecordedSteps steps, unsigned threads) {
  assert(problem.l1 == 0.0 || !problem.chooses_l2);
  PassRequest request = resume != nullptr ? *resume : make_first_request(problem, start);
  request.width = problem.fixed_width.value_or(request.width);
  request.steps = std::move(steps);
  return Solver(problem, sum, std::move(request), threads).run();
}

}  // namespace hogwild::sgd
