#include "sgd/learn/solver/mean_loss.hpp"

#include <algorithm>
#include <cmath>
#include <span>
#include <utility>
#include <vector>

#include "sgd/learn/solver/ordered_sum.hpp"

namespace hogwild::sgd {
namespace {

/// One row and its loss, as a pass sees it.
struct ScoredRow {
  std::uint64_t row;
  double weight;
  double loss;
  const Eigen::VectorXd& scores;
  const RowDerivatives& derivatives;
};

/// Adds factor·source to the `count` elements at `target`. The branch makes single outputs fast.
inline void add_scaled(double* target, double factor, const double* source, std::size_t count) {
  if (count == 1) return void(*target += factor * *source);
  for (std::size_t i = 0; i < count; ++i) target[i] += factor * source[i];
}

/// Returns the position of the entry (a, b) of a symmetric matrix in its packed lower triangle.
constexpr std::size_t packed_index(std::size_t a, std::size_t b) {
  return triangle_size(std::max(a, b)) + std::min(a, b);
}

/// A column of the head of the Hessian, and a row's value in it. Column 0 is the intercept.
using HeadEntry = std::pair<std::size_t, double>;

/// Sets `by_scores` to the lower triangle of the weighted Hessian of `row` by its scores. Returns
/// false if that is all 0.
bool pack_hessian(const ScoredRow& row, std::span<double> by_scores) {
  auto next = by_scores.begin();
  for (Eigen::Index a = 0; a < row.scores.size(); ++a) {
    for (Eigen::Index b = 0; b <= a; ++b) *next++ = row.weight * row.derivatives.hessian(a, b);
  }
  return std::ranges::any_of(by_scores, [](double entry) { return entry != 0.0; });
}

/// Adds x_a·x_b·by_scores to the block of each pair of `entries`, which it sorts.
void add_entry_pairs(std::span<HeadEntry> entries, std::span<const double> by_scores,
                     double* blocks) {
  std::ranges::sort(entries);
  const std::size_t block = by_scores.size();
  for (std::size_t a = 0; a < entries.size(); ++a) {
    double* const line = blocks + triangle_size(entries[a].first) * block;
    for (std::size_t b = 0; b <= a; ++b) {
      add_scaled(line + entries[b].first * block, entries[a].second * entries[b].second,
                 by_scores.data(), block);
    }
  }
}

}  // namespace

MeanLoss::MeanLoss(const TrainingRows& rows, RowSelection selected, const UpdateRule& rule,
                   unsigned threads, const ProductOptions& products)
    : rows_(rows),
      selected_(selected),
      threads_(threads),
      products_(products),
      size_{.rows = selected.count(),
            .nonzeros = static_cast<std::uint64_t>(static_cast<double>(rows.nonzero_count()) *
                                                   static_cast<double>(selected.count()) /
                                                   static_cast<double>(rows.row_count())),
            .features = rows.feature_count(),
            .outputs = rows.output_count()},
      row_loss_(rows, rule),
      constant_(rule.has_bias ? 1.0 : 0.0),
      total_weight_(total_weight(size_.rows)) {}

// Returns the weight of the first `rows` selected rows, or 1 if they all have the weight 0.
double MeanLoss::total_weight(std::uint64_t rows) const {
  if (rows_.weights().empty()) return static_cast<double>(rows);
  double total = 0.0;
  for (std::uint64_t i = 0; i < rows; ++i) {
    total += static_cast<double>(rows_.weights()[selected_[i]]);
  }
  return total > 0.0 ? total : 1.0;
}

// Calls visit_row(scored_row) for the selected rows at `positions`, and end_block(first_row, count)
// after each block of consecutive rows.
template <class VisitRow, class EndBlock>
void MeanLoss::for_each_row(const Eigen::VectorXd& parameters, RowSpan positions,
                            const VisitRow& visit_row, const EndBlock& end_block) const {
  const std::size_t outputs = size_.outputs;
  const std::size_t block = choose_block_rows(size_.features, outputs);
  const std::span<const double> all(parameters.data(), (size_.features + 1) * outputs);
  RowScorer scorer(all.subspan(outputs), all.first(outputs), products_);
  std::vector<double> block_scores(block * outputs);
  Eigen::VectorXd scores(outputs);
  RowDerivatives derivatives(scores.size());
  while (positions.count() > 0) {
    const std::uint64_t first = selected_[positions.first];
    std::size_t count = std::min<std::uint64_t>(block, positions.count());
    if (first < selected_.excluded.first) count = std::min(count, selected_.excluded.first - first);
    scorer.score(rows_, first, count, block_scores.data());
    for (std::uint64_t row = first; row < first + count; ++row) {
      for (std::uint32_t c = 0; c < outputs; ++c)
        scores[c] = block_scores[(row - first) * outputs + c];
      const double weight =
          rows_.weights().empty() ? 1.0 : static_cast<double>(rows_.weights()[row]);
      const double loss = row_loss_.evaluate(row, scores, derivatives);
      visit_row(ScoredRow{row, weight, loss, scores, derivatives});
    }
    end_block(first, count);
    positions.first += count;
  }
}

// Adds the terms of the rows at `positions` to `sums`, which has the order of the parameters. Each
// row is multiplied by the factors, one per output, that set_factors(scored_row, factors) writes.
template <class SetFactors>
void MeanLoss::add_columns(const Eigen::VectorXd& parameters, RowSpan positions,
                           ColumnAccumulator::Terms terms, double* sums,
                           const SetFactors& set_factors) const {
  const std::size_t outputs = size_.outputs;
  ColumnAccumulator accumulator(sums + outputs, outputs, terms, products_);
  std::vector<double> factors(choose_block_rows(size_.features, outputs) * outputs);
  double* next = factors.data();
  const auto visit_row = [&](const ScoredRow& row) {
    set_factors(row, next);
    add_scaled(sums, constant_, next, outputs);
    next += outputs;
  };
  for_each_row(parameters, positions, visit_row, [&](std::uint64_t first, std::size_t count) {
    next = factors.data();
    accumulator.add(rows_, first, count, next);
  });
  accumulator.flush();
}

// Calls add_rows(positions, sums) for ranges that cover the first `rows` selected rows, and returns
// the total of the sums, which have `size` elements. `cost` is that of all rows.
template <class AddRows>
Eigen::VectorXd MeanLoss::sum_over_rows(std::uint64_t rows, double cost, Eigen::Index size,
                                        const AddRows& add_rows) const {
  // A range must be worth starting a thread, and clearing and adding a vector of its own.
  constexpr double kMinRangeCost = 3e5;
  constexpr double kMaxRanges = 32;
  constexpr double kDenseSpeedup = 8;
  const double range_cost = std::max(kMinRangeCost, 40.0 * static_cast<double>(size)) *
                            (size_.is_dense() ? kDenseSpeedup : 1.0);
  const auto ranges = static_cast<std::size_t>(std::clamp(cost / range_cost, 1.0, kMaxRanges));
  return sum_in_order({0, rows}, ranges, threads_, size, add_rows);
}

LossPoint MeanLoss::evaluate(Eigen::VectorXd parameters) const {
  const auto outputs = static_cast<Eigen::Index>(size_.outputs);
  const Eigen::Index count = parameters.size();
  // The sums are the gradient, the curvatures, the loss and the squared slope.
  const auto add_rows = [&](RowSpan positions, double* sums) {
    double* const curvatures = sums + count;
    Eigen::Vector2d totals = Eigen::Vector2d::Zero();
    const auto set_slopes = [&](const ScoredRow& row, double* slopes) {
      const Eigen::VectorXd& gradient = row.derivatives.gradient;
      totals += row.weight * Eigen::Vector2d(row.loss, gradient[0] * gradient[0]);
      for (Eigen::Index c = 0; c < outputs; ++c) {
        slopes[c] = row.weight * gradient[c];
        curvatures[c] += row.weight * row.derivatives.hessian(c, c);
      }
    };
    add_columns(parameters, positions, ColumnAccumulator::Terms::kValues, sums, set_slopes);
    std::ranges::copy(totals, curvatures + outputs);
  };
  const Eigen::VectorXd means =
      sum_over_rows(size_.rows, size_.pass_cost(), count + outputs + 2, add_rows) / total_weight_;
  return {.parameters = std::move(parameters),
          .loss = means[count + outputs],
          .gradient = means.head(count),
          .mean_squared_slope = means[count + outputs + 1],
          .mean_curvatures = means.segment(count, outputs)};
}

// Visits the pairs of each row's own entries, which is fastest if the rows lack most of the head.
void MeanLoss::add_to_head_by_rows(const Eigen::VectorXd& parameters, RowSpan positions,
                                   double* blocks) const {
  const std::size_t features = size_.head_features();
  std::vector<HeadEntry> entries;
  std::vector<double> by_scores(triangle_size(size_.outputs));
  const auto add_row = [&](const ScoredRow& row) {
    if (!pack_hessian(row, by_scores)) return;
    entries.assign(1, {0, constant_});
    rows_.guard([&] {
      rows_.for_each_nonzero(row.row, [&](std::size_t index, float value) {
        if (index < features) entries.emplace_back(index + 1, value);
      });
    });
    add_entry_pairs(entries, by_scores, blocks);
  };
  for_each_row(parameters, positions, add_row, [](std::uint64_t, std::size_t) {});
}

// Multiplies blocks of the head's columns by copies of them that are scaled by the rows' Hessians.
void MeanLoss::add_to_head_by_products(const Eigen::VectorXd& parameters, RowSpan positions,
                                       double* blocks) const {
  constexpr std::size_t kRowsPerProduct = 64;
  const std::size_t columns = size_.head_features() + 1;
  const std::size_t block = triangle_size(size_.outputs);
  std::vector<double> by_scores(block);
  std::vector<double> values(kRowsPerProduct * columns);  // (rows, columns)
  std::vector<double> scaled(values.size() * block);      // (rows, block, columns)
  std::vector<double> sums(block * columns * columns);    // (block, columns, columns)
  std::size_t count = 0;
  const auto multiply = [&] {
    get_kernels(products_.instruction_set)
        .dense.doubles.add_transposed({values.data(), std::exchange(count, 0), columns},
                                      scaled.data(), block * columns, sums.data());
  };
  const auto add_row = [&](const ScoredRow& row) {
    if (!pack_hessian(row, by_scores)) return;
    double* const x = values.data() + count * columns;
    std::fill_n(x, columns, 0.0);
    x[0] = constant_;
    rows_.guard([&] {
      rows_.for_each_nonzero(row.row, [&](std::size_t index, float value) {
        if (index + 1 < columns) x[index + 1] = value;
      });
    });
    for (double* out = scaled.data() + count * block * columns; const double entry : by_scores) {
      for (std::size_t a = 0; a < columns; ++a) *out++ = entry * x[a];
    }
    if (++count == kRowsPerProduct) multiply();
  };
  for_each_row(parameters, positions, add_row, [](std::uint64_t, std::size_t) {});
  multiply();
  for (std::size_t k = 0; k < block; ++k) {
    for (std::size_t a = 0; a < columns; ++a) {
      const double* const line = sums.data() + (k * columns + a) * columns;
      for (std::size_t b = 0; b <= a; ++b) blocks[packed_index(a, b) * block + k] += line[b];
    }
  }
}

// The block of a pair of features is the sum of x_a·x_b times the row's Hessian by scores. Both the
// pairs and the blocks are symmetric, so both are stored as packed triangles.
Eigen::MatrixXd MeanLoss::compute_head(const Eigen::VectorXd& parameters) const {
  const std::size_t outputs = size_.outputs;
  const std::size_t columns = size_.head_features() + 1;
  const std::size_t block = triangle_size(outputs);
  const bool has_dense_head = is_dense_enough(size_.nonzeros, size_.rows, columns - 1);
  const auto add_rows = [&](RowSpan positions, double* blocks) {
    if (has_dense_head) return add_to_head_by_products(parameters, positions, blocks);
    add_to_head_by_rows(parameters, positions, blocks);
  };
  const std::uint64_t rows = size_.hessian_rows();
  const Eigen::VectorXd packed =
      sum_over_rows(rows, static_cast<double>(rows) * size_.hessian_cost_per_row(),
                    static_cast<Eigen::Index>(triangle_size(columns) * block), add_rows) /
      total_weight(rows);
  const auto entry = [&](Eigen::Index row, Eigen::Index column) {
    const auto a = static_cast<std::size_t>(row);
    const auto b = static_cast<std::size_t>(column);
    return packed.data()[packed_index(a / outputs, b / outputs) * block +
                         packed_index(a % outputs, b % outputs)];
  };
  const auto size = static_cast<Eigen::Index>(columns * outputs);
  return Eigen::MatrixXd::NullaryExpr(size, size, entry);
}

LossHessian MeanLoss::compute_hessian(const Eigen::VectorXd& parameters) const {
  LossHessian hessian{.head = compute_head(parameters)};
  if (size_.is_small() && size_.hessian_rows() == size_.rows) {
    hessian.diagonal = hessian.head.diagonal();
    return hessian;
  }
  const auto set_curvatures = [](const ScoredRow& row, double* curvatures) {
    for (Eigen::Index c = 0; c < row.scores.size(); ++c) {
      curvatures[c] = row.weight * row.derivatives.hessian(c, c);
    }
  };
  const auto add_rows = [&](RowSpan positions, double* diagonal) {
    add_columns(parameters, positions, ColumnAccumulator::Terms::kSquares, diagonal,
                set_curvatures);
  };
  hessian.diagonal =
      sum_over_rows(size_.rows, size_.pass_cost(), parameters.size(), add_rows) / total_weight_;
  // The sample may have missed a rare feature. Correcting the other entries would add noise that
  // hides the small difference between two similar columns.
  for (Eigen::Index i = 0; i < hessian.head.rows(); ++i) {
    if (hessian.diagonal[i] > 2.0 * hessian.head(i, i)) hessian.head(i, i) = hessian.diagonal[i];
  }
  return hessian;
}

double MeanLoss::median_residual(const Eigen::VectorXd& parameters) const {
  constexpr std::uint64_t kMaxRows = 20'000;
  std::vector<double> residuals;
  const auto add_row = [&](const ScoredRow& row) {
    if (row.weight > 0.0) residuals.push_back(std::abs(row.scores[0] - row_loss_.target(row.row)));
  };
  for_each_row(parameters, {0, std::min(size_.rows, kMaxRows)}, add_row,
               [](std::uint64_t, std::size_t) {});
  if (residuals.empty()) return 0.0;
  const auto median = residuals.begin() + std::ssize(residuals) / 2;
  std::ranges::nth_element(residuals, median);
  return *median;
}

}  // namespace hogwild::sgd
