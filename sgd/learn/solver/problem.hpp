#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <vector>

#include "sgd/learn/metrics/evaluate.hpp"
#include "sgd/learn/rule/validation_rows.hpp"

namespace hogwild::sgd {

struct EarlierRows;

/// Returns the number of entries in the lower triangle of a matrix of `size` rows.
constexpr std::size_t triangle_size(std::size_t size) { return size * (size + 1) / 2; }

/// The size of a training problem, from which the cost of solving it is estimated.
struct ProblemSize {
  /// Even the exact minimum is only an estimate from these rows, so predictions do not show if the
  /// objective is this fraction above it (Bottou and Bousquet 2008).
  static constexpr double kInvisibleGain = 1e-3;

  std::uint64_t rows = 0;
  std::uint64_t nonzeros = 0;
  std::uint64_t features = 0;
  std::uint64_t outputs = 1;

  /// Returns the number of weights and intercepts.
  [[nodiscard]] std::size_t parameters() const { return (features + 1) * outputs; }
  /// Returns the mean number of nonzeros in a row.
  [[nodiscard]] double row_length() const {
    return static_cast<double>(nonzeros) / static_cast<double>(rows);
  }
  /// Returns true if the model is small enough for Newton's method with the full Hessian.
  [[nodiscard]] bool is_small() const { return is_small_model(features, outputs); }
  /// Returns true if the rows are dense enough for the dense layout.
  [[nodiscard]] bool is_dense() const { return is_dense_enough(nonzeros, rows, features); }
  /// Returns the cost of one pass over the rows, in multiplications.
  [[nodiscard]] double pass_cost() const;
  /// Returns that cost on a scale from 0.01, which is next to nothing, to 1 for costly passes.
  [[nodiscard]] double relative_cost() const;
  [[nodiscard]] bool is_costly() const { return relative_cost() == 1.0; }
  /// Returns the relative decrease of the objective that is worth another pass.
  [[nodiscard]] double min_gain() const;
  /// Returns true if min_gain() is so large that products can use single precision.
  [[nodiscard]] bool uses_floats() const;
  /// Returns the number of steps that L-BFGS remembers.
  [[nodiscard]] std::size_t recorded_steps() const;
  /// Returns the number of rows from which the diagonal of the Hessian is computed.
  [[nodiscard]] std::uint64_t diagonal_rows() const;
  /// Returns the number of columns that get a full Hessian: the intercept, and then the most
  /// frequent features. It is 0 for very many outputs.
  [[nodiscard]] std::uint64_t head_columns() const;
  /// Returns the multiplications that an average row adds to that Hessian.
  [[nodiscard]] double hessian_cost_per_row() const;
  /// Returns the number of rows from which that Hessian is computed. All rows, if that is cheap.
  [[nodiscard]] std::uint64_t hessian_rows() const;
  /// Returns the cost of computing and factorizing that Hessian, in multiplications.
  [[nodiscard]] double hessian_cost() const;
  /// Returns true if that Hessian covers all parameters and all rows.
  [[nodiscard]] bool has_exact_hessian() const { return is_small() && hessian_rows() == rows; }
};

/// Returns the peak memory of solve() and of sum_rows() on two threads, beside the rows.
[[nodiscard]] std::uint64_t estimate_solver_bytes(const ProblemSize& size);

/// Defines the objective: the weighted mean loss + l2/2·‖w‖² + l1·‖w‖₁, for normalized targets.
/// It is the same on all nodes.
struct Problem {
  ProblemSize size{};  ///< Of all rows, wherever they are.
  Loss loss = Loss::kLogistic;
  bool is_multiclass = false;
  bool has_bias = true;
  std::vector<ClassWeight> class_weight{};  ///< One per output, or empty if all are 1.
  /// The mean class weight of the rows. A common factor of these weights says nothing about λ.
  double mean_class_weight = 1.0;
  TargetScale target{};
  double l2 = 0.0;
  double l1 = 0.0;
  /// If true, `l2` is only the start of a search. REQUIRES: a positive `l2`, and no `l1`.
  bool chooses_l2 = false;
  /// The rows on which a model that is not small chooses `l2`, or null.
  std::shared_ptr<const ValidationRows> validation{};
  /// The rows that count in the mean loss although no pass reaches them, or null. Only solve()
  /// reads this and the remaining fields.
  std::shared_ptr<const EarlierRows> earlier{};
  double new_share = 1.0;               ///< The share of the total weight that the other rows have.
  std::optional<double> fixed_width{};  ///< The width of the loss, unless the solver chooses it.
  /// For each feature of a small model, the number of the group with which it shares a penalty, if
  /// the solver chooses `l2`. Empty if one penalty serves all features.
  std::vector<std::uint32_t> penalty_groups{};
  std::vector<double> scales{};  ///< SolverProgress::scales, unless the solver chooses `l2`.
};

}  // namespace hogwild::sgd
