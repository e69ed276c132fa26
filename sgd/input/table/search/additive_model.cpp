#include "sgd/input/table/search/additive_model.hpp"

#include <algorithm>
#include <cmath>
#include <map>
#include <utility>

#include "sgd/base/spline.hpp"

namespace hogwild::sgd {
namespace {

// The limits and sweep counts in this file were chosen by hand. This model is only used to select
// terms, so they favour speed over a precise fit.

/// The penalty of a new term, as a number of average observations in each cell.
constexpr double kFirstPenaltyRows = 5.0;
/// Keeps divisors and the arguments of logarithms positive.
constexpr double kTinyNumber = 1e-100;

/// Replaces each of the `labels` by the rank of its class, with 0 for the most frequent, and
/// returns the number of ranks. Each rank costs as much time as a binary model, so rare classes
/// share the last.
std::size_t rank_classes(std::vector<double>& labels) {
  constexpr std::size_t kMaxRanks = 12;
  std::map<double, double> classes;
  for (const double label : labels) ++classes[label];
  std::vector<std::pair<double, double>> order;
  for (const auto& [label, rows] : classes) order.emplace_back(-rows, label);
  std::ranges::sort(order);

  // From here on, `classes` maps a label to its rank instead of its rows.
  for (std::size_t i = 0; i < order.size(); ++i) {
    classes[order[i].second] = static_cast<double>(std::min(i, kMaxRanks - 1));
  }
  for (double& label : labels) label = classes[label];
  return std::min(order.size(), kMaxRanks);
}

double find_middle_value(std::vector<double> values) {
  const auto middle = values.begin() + std::ssize(values) / 2;
  std::ranges::nth_element(values, middle);
  return *middle;
}

/// One equation of a symmetric tridiagonal system.
struct TridiagonalRow {
  double diagonal = 0.0;
  double next = 0.0;  ///< The entry to the right of the diagonal.
  double value = 0.0;
};

/// Replaces the right-hand sides of the positive definite system `rows` by its solution, with the
/// Thomas algorithm: forward elimination, and then back substitution.
void solve_tridiagonal(std::span<TridiagonalRow> rows) {
  for (std::size_t i = 1; i < rows.size(); ++i) {
    const double factor = rows[i - 1].next / rows[i - 1].diagonal;
    rows[i].diagonal -= factor * rows[i - 1].next;
    rows[i].value -= factor * rows[i - 1].value;
  }

  double next_unknown = 0.0;
  for (std::size_t i = rows.size(); i-- > 0;) {
    rows[i].value = (rows[i].value - rows[i].next * next_unknown) / rows[i].diagonal;
    next_unknown = rows[i].value;
  }
}

/// Adds the loss of all rows to the Newton `system` of a curve: the Hessian on the left, and the
/// negative gradient on the right. A row at the fraction f between the knots k and k + 1 has the
/// score (1 − f)·height[k] + f·height[k + 1].
void add_rows_to_curve_system(std::span<const RowDerivatives> derivatives,
                              std::span<const std::uint16_t> left_knots,
                              std::span<const float> fractions, std::span<TridiagonalRow> system) {
  for (std::size_t row = 0; row < derivatives.size(); ++row) {
    const auto [gradient, curvature] = derivatives[row];
    const double right = fractions[row];
    const double left = 1.0 - right;

    TridiagonalRow* const knot = &system[left_knots[row]];
    knot[0].diagonal += curvature * left * left;
    knot[0].next += curvature * left * right;
    knot[0].value -= gradient * left;
    knot[1].diagonal += curvature * right * right;
    knot[1].value -= gradient * right;
  }
}

/// Adds the term penalty/2·Σ(heights[i + 1] − heights[i])² to the Newton `system` of a curve.
void add_penalty_to_curve_system(double penalty, std::span<const double> heights,
                                 std::span<TridiagonalRow> system) {
  for (std::size_t i = 0; i + 1 < heights.size(); ++i) {
    const double pull = penalty * (heights[i + 1] - heights[i]);
    system[i].diagonal += penalty;
    system[i].next -= penalty;
    system[i].value += pull;
    system[i + 1].diagonal += penalty;
    system[i + 1].value -= pull;
  }
}

/// Adds step(row) to each score of `output`. Updates the gradients to first order, by step ×
/// curvature, which saves evaluating the loss.
void move_scores(auto& output, const auto& step) {
  for (std::size_t row = 0; row < output.scores.size(); ++row) {
    const double change = step(row);
    output.scores[row] += change;
    output.derivatives[row].gradient += change * output.derivatives[row].curvature;
  }
}

}  // namespace

AdditiveModel::AdditiveModel(const SearchSample& sample, Loss loss)
    : sample_(sample),
      loss_(is_regression(loss) ? loss : Loss::kLogistic),
      targets_(sample.labels) {
  const std::size_t rows = sample.row_count();
  // A row is one observation, unless its sample weight is a count of equal observations.
  Moments target_moments;
  Moments observation_weights;  // The sample weight per observation.
  for (std::size_t row = 0; row < rows; ++row) {
    observations_ += sample.count_observations(row);
    target_moments.add(targets_[row], sample.sample_weights[row]);
    observation_weights.add(sample.sample_weights[row] / sample.count_observations(row),
                            sample.sample_weights[row]);
  }

  // Choose the initial score: ln(mean) for counts, the median for other numbers, and 0 for classes.
  // More than two classes get an output each, and two classes get the targets ±1.
  double initial_score = 0.0;
  std::size_t outputs = 1;
  if (traits(loss).has_log_link()) {
    initial_score = vector_math::log(std::max(kTinyNumber, target_moments.mean()));
  } else if (is_regression(loss)) {
    initial_score = find_middle_value(targets_);
  } else if (const std::size_t classes = rank_classes(targets_); classes > 2) {
    outputs = classes;
  } else {
    for (double& target : targets_) target = 2.0 * target - 1.0;
  }
  outputs_.assign(outputs, {.scores = std::vector(rows, initial_score),
                            .odds = std::vector(outputs > 1 ? rows : 0, 1.0),
                            .derivatives = std::vector<RowDerivatives>(rows)});

  // Fit the intercepts alone, which also gives a first dispersion_ (the noise level).
  constexpr int kInterceptSweeps = 2;
  update_derivatives_and_dispersion();
  for (int i = 0; i < kInterceptSweeps; ++i) sweep(/*terms=*/{});

  // Set a lower limit for the noise. In a regression without noise, the errors of this rough fit
  // would otherwise look like effects. The log loss of classes is in nats already, apart from the
  // sample weights, so its limit is their mean.
  constexpr double kMinUnexplainedShare = 1e-4;
  min_dispersion_ =
      is_regression(loss) ? kMinUnexplainedShare * dispersion_ : observation_weights.mean();
}

void AdditiveModel::add_term(Term term) {
  term.weights.resize(outputs_.size() * term.cells.count);
  for (const Output& output : outputs_) {
    term.penalties.push_back(kFirstPenaltyRows * output.mean_curvature);
  }
  terms_.push_back(std::move(term));
}

void AdditiveModel::add_cells(Cells cells) { add_term({std::move(cells)}); }

void AdditiveModel::add_curve(std::span<const double> numbers, std::span<const double> knots) {
  // All rows start in the segment for missing values, whose two ends follow the real knots.
  Term term{.cells = {std::vector(numbers.size(), static_cast<std::uint16_t>(knots.size())),
                      knots.size() + 2},
            .fractions = std::vector<float>(numbers.size())};
  for (std::size_t row = 0; row < numbers.size(); ++row) {
    if (std::isnan(numbers[row])) continue;
    const double x = std::clamp(numbers[row], knots.front(), knots.back());
    const std::size_t left = count_points_up_to(knots.subspan(1, knots.size() - 2), x);
    term.cells.of_row[row] = static_cast<std::uint16_t>(left);
    term.fractions[row] = static_cast<float>((x - knots[left]) / (knots[left + 1] - knots[left]));
  }

  add_term(std::move(term));
  add_direction(numbers);
}

/// Stores the part of the column `numbers` that is orthogonal to the earlier columns.
///
/// If that part is small, it is a *contrast*: the difference of similar columns, such as the
/// planned and the actual time. Backfitting would take hundreds of sweeps to learn its effect, so
/// update_contrasts() takes a separate step for it. Test: test_additive_effects_get_no_pair.
void AdditiveModel::add_direction(std::span<const double> numbers) {
  constexpr std::size_t kMaxOrthogonalColumns = 48;  // The time grows with their square.
  constexpr double kMaxContrastShare = 0.2;
  constexpr double kRoundingShare = 1e-12;
  if (directions_.size() == kMaxOrthogonalColumns) return;

  // Centre the column. A missing value counts as the mean.
  Moments moments;
  for (const double number : numbers) {
    if (!std::isnan(number)) moments.add(number, 1.0);
  }
  std::vector<double> values(numbers.size());
  for (std::size_t row = 0; row < values.size(); ++row) {
    values[row] = std::isnan(numbers[row]) ? 0.0 : numbers[row] - moments.mean();
  }

  // Subtract the projections on the earlier directions (modified Gram-Schmidt).
  const auto dot_with = [&](const std::vector<double>& other) {
    return vector_math::sum(values.size(),
                            [&](std::size_t row) { return values[row] * other[row]; });
  };
  const double squares = dot_with(values);
  for (const Direction& earlier : directions_) {
    const double length = dot_with(earlier.values);
    for (std::size_t row = 0; row < values.size(); ++row) {
      values[row] -= length * earlier.values[row];
    }
  }

  // Normalize the remainder, unless it is only rounding error.
  const double remainder = dot_with(values);
  if (!(remainder > kRoundingShare * squares)) return;
  for (double& value : values) value /= std::sqrt(remainder);
  directions_.push_back(
      {.values = std::move(values), .is_contrast = remainder < kMaxContrastShare * squares});
}

void AdditiveModel::fit() {
  constexpr int kMaxSweeps = 30;
  constexpr double kMinChange = 0.001;
  for (int i = 0; i < kMaxSweeps; ++i) {
    const double before = reducible_loss_;
    sweep(terms_);
    if (std::abs(before - reducible_loss_) <= kMinChange * before) return;
  }
}

void AdditiveModel::fit_last_term() {
  constexpr int kSweeps = 2;  // The first one finds the penalty.
  for (int i = 0; i < kSweeps; ++i) sweep(std::span(terms_).last(1));
}

/// Runs one pass of backfitting: in each output, takes a Newton step for the intercept and then for
/// each of `terms`. A term is a curve of a number, or a table with a weight per cell (category).
void AdditiveModel::sweep(std::span<Term> terms) {
  for (std::size_t i = 0; i < outputs_.size(); ++i) {
    Output& output = outputs_[i];
    if (i > 0) differentiate(i);  // The earlier outputs have changed the softmax.
    update_intercept(output);
    // Contrasts are the differences of nearly equal columns, which single terms learn too slowly.
    const bool updates_all_terms = terms.size() == terms_.size();
    if (updates_all_terms) update_contrasts(output);
    for (Term& term : terms) {
      const bool is_curve = !term.fractions.empty();
      if (is_curve) {
        update_curve(term, i);
      } else {
        update_cells(term, i);
      }
    }

    // Refresh e^score for the softmax. `odds` is empty if there is only one output.
    for (std::size_t row = 0; row < output.odds.size(); ++row) {
      output.odds[row] = to_rate(output.scores[row]) + kTinyNumber;
    }
  }

  update_derivatives_and_dispersion();
}

/// Takes the Newton step −Σg/Σh, where g and h are the gradient and the curvature of a row.
void AdditiveModel::update_intercept(Output& output) {
  const double gradient = vector_math::sum(
      targets_.size(), [&](std::size_t row) { return output.derivatives[row].gradient; });
  const double step = -gradient / (observations_ * output.mean_curvature);
  move_scores(output, [step](std::size_t /*row*/) { return step; });
}

/// Takes the damped Newton step −Σg·x/(Σh·x² + damping) along each contrast x; see add_direction().
void AdditiveModel::update_contrasts(Output& output) {
  for (const Direction& direction : directions_) {
    if (!direction.is_contrast) continue;
    RowDerivatives sum{.curvature = output.mean_curvature / 100};  // The damping.
    for (std::size_t row = 0; const auto [gradient, curvature] : output.derivatives) {
      const double x = direction.values[row++];
      sum = {sum.gradient + gradient * x, sum.curvature + curvature * x * x};
    }

    const double step = -sum.gradient / sum.curvature;
    move_scores(output, [&](std::size_t row) { return step * direction.values[row]; });
  }
}

/// Returns the next L2 penalty of a term whose penalized quantities have the sum of `squares`.
///
/// The marginal likelihood is largest where penalty = dispersion·effective_weights/squares (MacKay
/// 1992). To keep that finite, one imaginary weight is added, whose size suits the first penalty.
double AdditiveModel::revise_penalty(double effective_weights, double squares,
                                     const Output& output) const {
  return (effective_weights + 1.0) /
         (squares / dispersion_ + 1.0 / (kFirstPenaltyRows * output.mean_curvature));
}

/// Takes a Newton step for the weights of `term`, which has one per cell: a category, a bin, or a
/// pair of these. Then re-estimates the term's L2 penalty from the size of the weights and their
/// effective number (degrees of freedom; MacKay 1992).
void AdditiveModel::update_cells(Term& term, std::size_t output) {
  const std::vector<std::uint16_t>& cells = term.cells.of_row;
  std::vector<RowDerivatives> sums(term.cells.count);
  for (std::size_t row = 0; const RowDerivatives each : derivatives(output)) {
    RowDerivatives& sum = sums[cells[row++]];
    sum = {sum.gradient + each.gradient, sum.curvature + each.curvature};
  }

  // Let the rows of a cell have the total gradient G and curvature H. With the penalty p, its
  // weight w moves by −(G + p·w)/(H + p), and counts as H/(H + p) effective weights.
  double* const weights = &term.weights[output * sums.size()];
  const double penalty = term.penalties[output];
  std::vector<double> steps(sums.size());
  double effective_weights = 0.0;
  double squares = 0.0;
  for (std::size_t i = 0; i < sums.size(); ++i) {
    const double inverse = 1.0 / (sums[i].curvature + penalty);
    steps[i] = -inverse * (sums[i].gradient + penalty * weights[i]);
    weights[i] += steps[i];
    effective_weights += inverse * sums[i].curvature;
    squares += weights[i] * weights[i];
  }

  term.penalties[output] = revise_penalty(effective_weights, squares, outputs_[output]);
  move_scores(outputs_[output], [&](std::size_t row) { return steps[cells[row]]; });
}

/// Takes a Newton step for the piecewise-linear curve `term`, and revises its penalty. The weights
/// are the heights of the knots. As in the real model, the penalty p applies to the differences of
/// adjacent heights, so the Hessian is tridiagonal.
void AdditiveModel::update_curve(Term& term, std::size_t output) {
  // The damping makes the system positive definite. It shortens the steps, but keeps the optimum.
  const double damping = outputs_[output].mean_curvature / 10;
  std::vector<TridiagonalRow> system(term.cells.count, {.diagonal = damping});
  const std::vector<std::uint16_t>& left_knots = term.cells.of_row;
  // Each row lies between the knot on its left and the next, at term.fractions[row] of the way.
  add_rows_to_curve_system(derivatives(output), left_knots, term.fractions, system);

  // Count the degrees of freedom, from which revise_penalty() estimates the next penalty. A knot
  // with the curvature h adds about √(h/(h + 4p)). The sum leaves out one knot, because only the
  // differences are penalized, of which there is one per segment.
  const double penalty = term.penalties[output];
  const std::size_t knots = system.size() - 2;  // The last two equations are for missing values.
  const std::size_t segments = knots - 1;
  double effective_weights = 0.0;
  for (const TridiagonalRow& knot : std::span(system).first(segments)) {
    effective_weights += std::sqrt(knot.diagonal / (knot.diagonal + 4.0 * penalty));
  }

  // After solving, system[i].value is the step of height i.
  double* const heights = &term.weights[output * system.size()];
  add_penalty_to_curve_system(penalty, std::span(heights, knots), system);
  solve_tridiagonal(system);
  for (std::size_t i = 0; i < system.size(); ++i) heights[i] += system[i].value;

  double squared_differences = 0.0;
  for (std::size_t i = 0; i < segments; ++i) {
    squared_differences += (heights[i + 1] - heights[i]) * (heights[i + 1] - heights[i]);
  }
  term.penalties[output] = revise_penalty(effective_weights, squared_differences, outputs_[output]);

  // Each row interpolates between the steps of its two knots.
  move_scores(outputs_[output], [&](std::size_t row) {
    const TridiagonalRow* const knot = &system[left_knots[row]];
    return knot[0].value + term.fractions[row] * (knot[1].value - knot[0].value);
  });
}

/// Returns the width of a robust loss: twice the median absolute residual, as in the real model.
/// For normal noise, that is 1.35 standard deviations.
double AdditiveModel::estimate_robust_width() const {
  std::vector<double> residuals;
  for (std::size_t row = 0; row < targets_.size(); ++row) {
    const double residual = std::abs(outputs_[0].scores[row] - targets_[row]);
    if (residual > 0.0) residuals.push_back(residual);
  }
  return residuals.empty() ? 1.0 : 2.0 * find_middle_value(std::move(residuals));
}

/// Sets the gradient and the curvature of each row for `output`, and returns that output's part of
/// the total loss.
double AdditiveModel::differentiate(std::size_t output) {
  constexpr double kMaxLogStep = 4.0;  // For scores that are log odds or log rates.
  Output& own = outputs_[output];
  double total_loss = 0.0;
  double total_curvature = kTinyNumber;

  // There is no line search. Instead, the curvature of a row is raised until its own Newton step,
  // |gradient|/curvature, is at most `max_step`.
  const auto store_and_add_up = [&](std::size_t row, Derivatives<double> at, double max_step) {
    const double sample_weight = sample_.sample_weights[row];
    const double curvature =
        sample_weight * std::max(at.curvature, std::abs(at.gradient) / max_step);
    own.derivatives[row] = {sample_weight * at.gradient, curvature};
    total_loss += sample_weight * at.value;
    total_curvature += curvature;
  };

  if (outputs_.size() > 1) {
    // Softmax, where p is the probability of this output's class.
    for (std::size_t row = 0; row < targets_.size(); ++row) {
      double total = 0.0;
      for (const Output& each : outputs_) total += each.odds[row];
      const double p = own.odds[row] / total;
      const bool is_true = targets_[row] == static_cast<double>(output);
      store_and_add_up(row,
                       {.value = is_true ? -vector_math::log(p) : 0.0,
                        .gradient = is_true ? p - 1.0 : p,
                        .curvature = p * (1.0 - p)},
                       kMaxLogStep);
    }
  } else {
    // A single output. A robust loss, such as Huber's, needs the width of its quadratic part.
    const double width = traits(loss_).is_robust() ? estimate_robust_width() : 0.0;
    visit_loss(loss_, width, [&](auto loss_function) {
      for (std::size_t row = 0; row < targets_.size(); ++row) {
        // A score in the unit of the target must not step beyond the target.
        const double distance = std::abs(own.scores[row] - targets_[row]) + kTinyNumber;
        const double max_step =
            loss_function.kTraits.link == Link::kIdentity ? distance : kMaxLogStep;
        store_and_add_up(row, loss_function.evaluate(targets_[row], own.scores[row]), max_step);
      }
    });
  }

  own.mean_curvature = total_curvature / observations_;
  return total_loss;
}

/// Recomputes all derivatives, the loss and the dispersion. The dispersion is Σg²/Σh over all
/// observations, which for the squared loss is the variance of the residuals.
void AdditiveModel::update_derivatives_and_dispersion() {
  double loss = 0.0;
  double squares = kTinyNumber;
  double curvature = 0.0;
  for (std::size_t i = 0; i < outputs_.size(); ++i) {
    loss += differentiate(i);
    curvature += observations_ * outputs_[i].mean_curvature;
    for (std::size_t row = 0; const RowDerivatives each : derivatives(i)) {
      squares += each.gradient * each.gradient / sample_.count_observations(row++);
    }
  }

  dispersion_ = std::max(min_dispersion_, squares / curvature);
  reducible_loss_ = traits(loss_).is_robust() ? std::min(loss, observations_ * dispersion_) : loss;
}

}  // namespace hogwild::sgd
