#include "sgd/learn/solver/mean_loss.hpp"

#include <algorithm>
#include <cmath>
#include <span>
#include <utility>
#include <vector>

#include "sgd/base/parallel.hpp"

namespace hogwild::sgd {
namespace {

/// One row and its loss, as a pass sees it.
struct ScoredRow {
  std::uint64_t row;
  std::span<const std::uint32_t> features;
  std::span<const float> values;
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

/// Adds x_a·x_b·by_scores to the block of each pair of the first `columns` columns. `entries` is
/// scratch space, whose first element is the entry of the intercept.
void add_sparse_row(const ScoredRow& row, std::span<const double> by_scores, std::size_t columns,
                    std::vector<HeadEntry>& entries, double* blocks) {
  entries.resize(1);
  for (std::size_t k = 0; k < row.features.size(); ++k) {
    const std::size_t column = row.features[k] + std::size_t{1};
    if (column < columns) entries.emplace_back(column, row.values[k]);
  }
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

/// Does the work of add_sparse_row() for one output, with loops that the compiler can vectorize.
/// `dense` is scratch space with one element per column, of which the first is set.
void add_dense_row(const ScoredRow& row, double curvature, std::span<double> dense,
                   double* blocks) {
  std::ranges::fill(dense.subspan(1), 0.0);
  for (std::size_t k = 0; k < row.features.size(); ++k) {
    const std::size_t column = row.features[k] + std::size_t{1};
    if (column < dense.size()) dense[column] = row.values[k];
  }
  for (std::size_t a = 0; a < dense.size(); ++a) {
    const auto length = static_cast<Eigen::Index>(a + 1);
    Eigen::VectorXd::Map(blocks + triangle_size(a), length) +=
        curvature * dense[a] * Eigen::VectorXd::Map(dense.data(), length);
  }
}

}  // namespace

MeanLoss::MeanLoss(const TrainingRows& rows, RowSelection selected, const UpdateRule& rule,
                   unsigned threads)
    : rows_(rows),
      selected_(selected),
      threads_(threads),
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

template <class Visit>
void MeanLoss::for_each_row(const Eigen::VectorXd& parameters, RowSpan positions,
                            const Visit& visit) const {
  const std::size_t outputs = size_.outputs;
  const double* const weights = parameters.data() + outputs;
  Eigen::VectorXd scores(outputs);
  RowDerivatives derivatives(scores.size());
  for (std::uint64_t i = positions.first; i < positions.last; ++i) {
    const std::uint64_t row = selected_[i];
    const auto features = rows_.features(row);
    const auto values = rows_.values(row);
    if (outputs == 1) {  // the sum stays in a register
      double score = parameters[0];
      for (std::size_t k = 0; k < features.size(); ++k) {
        score += static_cast<double>(values[k]) * weights[features[k]];
      }
      scores[0] = score;
    } else {
      scores = parameters.head(scores.size());
      for (std::size_t k = 0; k < features.size(); ++k) {
        add_scaled(scores.data(), values[k], weights + features[k] * outputs, outputs);
      }
    }
    const double weight = rows_.weights().empty() ? 1.0 : static_cast<double>(rows_.weights()[row]);
    const double loss = row_loss_.evaluate(row, scores, derivatives);
    visit(ScoredRow{row, features, values, weight, loss, scores, derivatives});
  }
}

// Calls add_rows(positions, sums) for ranges that cover the first `rows` selected rows, and returns
// the total of the sums, which have `size` elements. `cost` is that of all rows.
template <class AddRows>
Eigen::VectorXd MeanLoss::sum_over_rows(std::uint64_t rows, double cost, Eigen::Index size,
                                        const AddRows& add_rows) const {
  // A range must be worth starting a thread, and clearing and adding a vector of its own.
  constexpr double kMinRangeCost = 3e5;
  constexpr double kMaxRanges = 32;
  const double range_cost = std::max(kMinRangeCost, 40.0 * static_cast<double>(size));
  const auto ranges = static_cast<std::size_t>(std::clamp(cost / range_cost, 1.0, kMaxRanges));
  std::vector<Eigen::VectorXd> sums(ranges);
  parallel_for(ranges, threads_, [&](std::size_t i) {
    sums[i].setZero(size);
    add_rows(RowSpan{rows * i / ranges, rows * (i + 1) / ranges}, sums[i].data());
  });
  for (std::size_t i = 1; i < ranges; ++i) sums[0] += sums[i];
  return std::move(sums[0]);
}

LossPoint MeanLoss::evaluate(Eigen::VectorXd parameters) const {
  const std::size_t outputs = size_.outputs;
  const Eigen::Index count = parameters.size();
  const auto add_rows = [&](RowSpan positions, double* gradient) {
    Eigen::Vector3d totals = Eigen::Vector3d::Zero();
    for_each_row(parameters, positions, [&](const ScoredRow& row) {
      const double* const slopes = row.derivatives.gradient.data();
      totals += row.weight *
                Eigen::Vector3d(row.loss, slopes[0] * slopes[0], row.derivatives.diagonal[0]);
      add_scaled(gradient, row.weight * constant_, slopes, outputs);
      for (std::size_t k = 0; k < row.features.size(); ++k) {
        add_scaled(gradient + (row.features[k] + std::size_t{1}) * outputs,
                   row.weight * static_cast<double>(row.values[k]), slopes, outputs);
      }
    });
    std::ranges::copy(totals, gradient + count);
  };
  const Eigen::VectorXd means =
      sum_over_rows(size_.rows, size_.pass_cost(), count + 3, add_rows) / total_weight_;
  return {.parameters = std::move(parameters),
          .loss = means[count],
          .gradient = means.head(count),
          .mean_squared_slope = means[count + 1],
          .mean_curvature = means[count + 2]};
}

// The block of a pair of features is the sum of x_a·x_b times the row's Hessian by scores. Both the
// pairs and the blocks are symmetric, so both are stored as packed triangles.
Eigen::MatrixXd MeanLoss::compute_head(const Eigen::VectorXd& parameters) const {
  const std::size_t outputs = size_.outputs;
  const std::size_t columns = size_.head_features() + 1;
  const std::size_t block = triangle_size(outputs);
  const auto add_rows = [&](RowSpan positions, double* blocks) {
    std::vector<HeadEntry> entries{{0, constant_}};
    std::vector<double> dense(columns, constant_);
    std::vector<double> by_scores(block);
    for_each_row(parameters, positions, [&](const ScoredRow& row) {
      auto next = by_scores.begin();
      for (Eigen::Index a = 0; a < row.scores.size(); ++a) {
        for (Eigen::Index b = 0; b <= a; ++b) *next++ = row.weight * row.derivatives.hessian(a, b);
      }
      if (std::ranges::all_of(by_scores, [](double entry) { return entry == 0.0; })) return;
      if (outputs == 1 && 2 * row.features.size() >= columns) {
        add_dense_row(row, by_scores[0], dense, blocks);
      } else {
        add_sparse_row(row, by_scores, columns, entries, blocks);
      }
    });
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
  const std::size_t outputs = size_.outputs;
  const auto add_rows = [&](RowSpan positions, double* diagonal) {
    std::vector<double> by_scores(outputs);
    for_each_row(parameters, positions, [&](const ScoredRow& row) {
      for (std::uint32_t c = 0; c < outputs; ++c) by_scores[c] = row.derivatives.hessian(c, c);
      add_scaled(diagonal, row.weight * constant_, by_scores.data(), outputs);
      for (std::size_t k = 0; k < row.features.size(); ++k) {
        const auto value = static_cast<double>(row.values[k]);
        add_scaled(diagonal + (row.features[k] + std::size_t{1}) * outputs,
                   row.weight * value * value, by_scores.data(), outputs);
      }
    });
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
  for_each_row(parameters, {0, std::min(size_.rows, kMaxRows)}, [&](const ScoredRow& row) {
    if (row.weight > 0.0) residuals.push_back(std::abs(row.scores[0] - row_loss_.target(row.row)));
  });
  if (residuals.empty()) return 0.0;
  const auto median = residuals.begin() + std::ssize(residuals) / 2;
  std::ranges::nth_element(residuals, median);
  return *median;
}

}  // namespace hogwild::sgd
