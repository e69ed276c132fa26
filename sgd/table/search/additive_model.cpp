#include "sgd/table/search/additive_model.hpp"

#include <algorithm>
#include <cmath>
#include <map>
#include <utility>

#include "sgd/base/spline.hpp"

namespace hogwild::sgd {
namespace {

/// The penalty of a new term, as a number of average observations in each cell.
constexpr double kFirstPenaltyRows = 5.0;
/// Keeps divisors and the arguments of logarithms positive.
constexpr double kTinyNumber = 1e-100;

/// Replaces each of the `labels` by the rank of its class by frequency, and returns the number of
/// ranks. Each costs as much time as a model of two classes, so the rare classes share the last.
std::size_t rank_classes(std::vector<double>& labels) {
  constexpr std::size_t kMaxRanks = 12;
  std::map<double, double> classes;
  for (const double label : labels) ++classes[label];
  std::vector<std::pair<double, double>> order;
  for (const auto& [label, rows] : classes) order.emplace_back(-rows, label);
  std::ranges::sort(order);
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

/// Replaces the right-hand sides of the positive definite system `rows` by its solution.
void solve_tridiagonal(std::span<TridiagonalRow> rows) {
  for (std::size_t i = 1; i < rows.size(); ++i) {
    const double factor = rows[i - 1].next / rows[i - 1].diagonal;
    rows[i].diagonal -= factor * rows[i - 1].next;
    rows[i].value -= factor * rows[i - 1].value;
  }
  double after = 0.0;
  for (std::size_t i = rows.size(); i-- > 0;) {
    after = rows[i].value = (rows[i].value - rows[i].next * after) / rows[i].diagonal;
  }
}

/// Adds step(row) to each score of `output`, and moves the gradients along their curvatures.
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
  constexpr int kInterceptSweeps = 2;
  constexpr double kMinUnexplainedShare = 1e-4;  // Below it, the errors of this fit would show.
  const std::size_t rows = sample.row_count();
  Moments targets;
  Moments unit_weights;
  for (std::size_t row = 0; row < rows; ++row) {
    observations_ += sample.count_observations(row);
    targets.add(targets_[row], sample.weights[row]);
    unit_weights.add(sample.weights[row] / sample.count_observations(row), sample.weights[row]);
  }
  double score = 0.0;
  std::size_t outputs = 1;
  if (traits(loss).has_log_link()) {
    score = vector_math::log(std::max(kTinyNumber, targets.mean()));
  } else if (is_regression(loss)) {
    score = find_middle_value(targets_);
  } else if (const std::size_t classes = rank_classes(targets_); classes > 2) {
    outputs = classes;
  } else {
    for (double& target : targets_) target = 2.0 * target - 1.0;
  }
  outputs_.assign(outputs, {.scores = std::vector(rows, score),
                            .odds = std::vector(outputs > 1 ? rows : 0, 1.0),
                            .derivatives = std::vector<RowDerivatives>(rows)});
  measure();
  for (int i = 0; i < kInterceptSweeps; ++i) sweep({});
  min_dispersion_ = is_regression(loss) ? kMinUnexplainedShare * dispersion_ : unit_weights.mean();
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

// Backfitting takes hundreds of sweeps to learn the difference of two similar columns, such as the
// planned and the actual time. So each such contrast gets a step of its own.
// Test: test_additive_effects_get_no_pair.
void AdditiveModel::add_direction(std::span<const double> numbers) {
  constexpr std::size_t kMaxOrthogonalColumns = 48;  // The time grows with their square.
  constexpr double kMaxContrastShare = 0.2;
  constexpr double kRoundingShare = 1e-12;
  if (directions_.size() == kMaxOrthogonalColumns) return;
  Moments moments;
  for (const double number : numbers) {
    if (!std::isnan(number)) moments.add(number, 1.0);
  }
  std::vector<double> values(numbers.size());
  for (std::size_t row = 0; row < values.size(); ++row) {
    values[row] = std::isnan(numbers[row]) ? 0.0 : numbers[row] - moments.mean();
  }
  const auto project = [&](const std::vector<double>& other) {
    return vector_math::sum(values.size(),
                            [&](std::size_t row) { return values[row] * other[row]; });
  };
  const double squares = project(values);
  for (const Direction& earlier : directions_) {
    const double length = project(earlier.values);
    for (std::size_t row = 0; row < values.size(); ++row) {
      values[row] -= length * earlier.values[row];
    }
  }
  const double remainder = project(values);
  if (!(remainder > kRoundingShare * squares)) return;
  for (double& value : values) value /= std::sqrt(remainder);
  directions_.push_back({std::move(values), remainder < kMaxContrastShare * squares});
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

void AdditiveModel::sweep(std::span<Term> terms) {
  for (std::size_t i = 0; i < outputs_.size(); ++i) {
    Output& output = outputs_[i];
    if (i > 0) differentiate(i);  // The classes before it have moved.
    update_intercept(output);
    if (terms.size() == terms_.size()) update_contrasts(output);
    for (Term& term : terms) term.fractions.empty() ? update_cells(term, i) : update_curve(term, i);
    for (std::size_t row = 0; row < output.odds.size(); ++row) {
      output.odds[row] = to_rate(output.scores[row]) + kTinyNumber;
    }
  }
  measure();
}

void AdditiveModel::update_intercept(Output& output) {
  const double gradient = vector_math::sum(
      targets_.size(), [&](std::size_t row) { return output.derivatives[row].gradient; });
  const double step = -gradient / (observations_ * output.mean_curvature);
  move_scores(output, [step](std::size_t /*row*/) { return step; });
}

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

// The fixed point of the evidence has penalty·squares = dispersion·effective_weights. One more
// weight of the size that the first penalty expects keeps the result finite.
double AdditiveModel::revise_penalty(double effective_weights, double squares,
                                     const Output& output) const {
  return (effective_weights + 1.0) /
         (squares / dispersion_ + 1.0 / (kFirstPenaltyRows * output.mean_curvature));
}

void AdditiveModel::update_cells(Term& term, std::size_t output) {
  const std::vector<std::uint16_t>& cells = term.cells.of_row;
  std::vector<RowDerivatives> sums(term.cells.count);
  for (std::size_t row = 0; const RowDerivatives each : derivatives(output)) {
    RowDerivatives& sum = sums[cells[row++]];
    sum = {sum.gradient + each.gradient, sum.curvature + each.curvature};
  }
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

// The weights are the heights of the knots. The penalty p applies to their differences, as in the
// real model. A knot with the curvature h then counts as about √(h/(h + 4p)) effective weights.
void AdditiveModel::update_curve(Term& term, std::size_t output) {
  const std::vector<std::uint16_t>& cells = term.cells.of_row;
  // The damping makes the system definite. It slows the steps, but does not move their end.
  std::vector<TridiagonalRow> system(term.cells.count, {outputs_[output].mean_curvature / 10});
  for (std::size_t row = 0; const auto [gradient, curvature] : derivatives(output)) {
    const double right = term.fractions[row];
    const double left = 1.0 - right;
    TridiagonalRow* const knot = &system[cells[row++]];
    knot[0].diagonal += curvature * left * left;
    knot[0].next += curvature * left * right;
    knot[0].value -= gradient * left;
    knot[1].diagonal += curvature * right * right;
    knot[1].value -= gradient * right;
  }
  double* const heights = &term.weights[output * system.size()];
  const double penalty = term.penalties[output];
  const std::size_t segments = system.size() - 3;
  double effective_weights = 0.0;
  for (const TridiagonalRow& knot : std::span(system).first(segments)) {
    effective_weights += std::sqrt(knot.diagonal / (knot.diagonal + 4.0 * penalty));
  }
  for (std::size_t i = 0; i < segments; ++i) {
    const double pull = penalty * (heights[i + 1] - heights[i]);
    system[i] = {system[i].diagonal + penalty, system[i].next - penalty, system[i].value + pull};
    system[i + 1].diagonal += penalty;
    system[i + 1].value -= pull;
  }
  solve_tridiagonal(system);
  for (std::size_t i = 0; i < system.size(); ++i) heights[i] += system[i].value;
  double squares = 0.0;
  for (std::size_t i = 0; i < segments; ++i) {
    squares += (heights[i + 1] - heights[i]) * (heights[i + 1] - heights[i]);
  }
  term.penalties[output] = revise_penalty(effective_weights, squares, outputs_[output]);
  move_scores(outputs_[output], [&](std::size_t row) {
    const TridiagonalRow* const knot = &system[cells[row]];
    return knot[0].value + term.fractions[row] * (knot[1].value - knot[0].value);
  });
}

// Twice the median residual is 1.35 standard deviations, as in the real model.
double AdditiveModel::estimate_robust_width() const {
  std::vector<double> residuals;
  for (std::size_t row = 0; row < targets_.size(); ++row) {
    const double residual = std::abs(outputs_[0].scores[row] - targets_[row]);
    if (residual > 0.0) residuals.push_back(residual);
  }
  return residuals.empty() ? 1.0 : 2.0 * find_middle_value(std::move(residuals));
}

// Sets the derivatives of `output`, and returns its part of the loss of all rows.
//
// There is no line search, so a row with a large gradient and little curvature gets more curvature:
// enough that its own Newton step would end at its target, or after kMaxLogStep.
double AdditiveModel::differentiate(std::size_t output) {
  constexpr double kMaxLogStep = 4.0;
  Output& own = outputs_[output];
  double loss = 0.0;
  double curvatures = kTinyNumber;
  const auto set = [&](std::size_t row, Derivatives<double> at, double max_step) {
    const double weight = sample_.weights[row];
    const double curvature = weight * std::max(at.curvature, std::abs(at.gradient) / max_step);
    own.derivatives[row] = {weight * at.gradient, curvature};
    loss += weight * at.value;
    curvatures += curvature;
  };
  if (outputs_.size() > 1) {
    for (std::size_t row = 0; row < targets_.size(); ++row) {
      double total = 0.0;
      for (const Output& each : outputs_) total += each.odds[row];
      const double p = own.odds[row] / total;
      const bool is_true = targets_[row] == static_cast<double>(output);
      set(row, {is_true ? -vector_math::log(p) : 0.0, is_true ? p - 1.0 : p, p * (1.0 - p)},
          kMaxLogStep);
    }
  } else {
    const double width = traits(loss_).is_robust() ? estimate_robust_width() : 0.0;
    visit_loss(loss_, width, [&](auto typed) {
      for (std::size_t row = 0; row < targets_.size(); ++row) {
        const double distance = std::abs(own.scores[row] - targets_[row]) + kTinyNumber;
        set(row, typed.evaluate(targets_[row], own.scores[row]),
            typed.kTraits.link == Link::kIdentity ? distance : kMaxLogStep);
      }
    });
  }
  own.mean_curvature = curvatures / observations_;
  return loss;
}

void AdditiveModel::measure() {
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
