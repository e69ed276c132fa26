#pragma once

// The weights of a model do not say what a column is worth. Only the penalty decides how they
// divide an effect between the intercept, a column and its crosses.
// So explanations follow one rule:
//
//   A column has its whole average effect, a pair has only the rest, and each has the mean 0 on the
//   training rows.
//
// That is the functional ANOVA of the model (Lengerich, Tan, Chang, Hooker and Caruana 2020). The
// weights stay as they are. Beside them, a model has the amounts that the rule moves:
//
//   the features of a lane of a column = mean + effect
//   the cell of a pair                 = mean + effect of side 0 + effect of side 1 + rest
//
// The means go to the intercept, and the effects to their columns. The run measures them once; see
// sgd/job/explanation/term_means.hpp. term_layout.hpp explains lanes, pairs, sides and slots.

#include <cstddef>
#include <cstdint>
#include <functional>
#include <span>
#include <utility>

#include "sgd/model/term_layout.hpp"

namespace hogwild::sgd {

/// Applies the LinearModel::term_means of a model to rows and to the points of charts.
/// Thread safety: all methods are const, and may be called concurrently.
class Decomposition {
 public:
  /// Returns the weight of a feature for an output, in the units of the input.
  using WeightLookup = std::function<double(std::uint32_t feature, std::size_t output)>;
  /// Takes an amount for the contribution of a term to an output.
  using Sink = std::function<void(std::size_t term, std::size_t output, double amount)>;

  /// `means` have the shape [slots, outputs], or are empty if they are not measured yet. They and
  /// `layout` must outlive this object.
  Decomposition(const TermLayout& layout, std::span<const double> means, std::size_t outputs,
                WeightLookup find_weight)
      : layout_(layout), means_(means), outputs_(outputs), find_weight_(std::move(find_weight)) {}

  [[nodiscard]] double mean(std::size_t slot, std::size_t output) const {
    return means_.empty() ? 0.0 : means_[slot * outputs_ + output];
  }
  /// Returns the part of a pair that belongs to the column of `side`, at `level`.
  [[nodiscard]] double compute_effect(const TableSide& side, SideLevel level,
                                      std::size_t output) const {
    return level.multiplier * mean(side.level_slot(level.index), output) - mean(side.slot, output);
  }
  /// Returns the score of the cell at `levels`, minus the table's mean and, in a pair, minus the
  /// effects of both sides. REQUIRES: `table` is not hashed.
  [[nodiscard]] double compute_rest(const CrossTable& table, const CellLevels& levels,
                                    std::size_t output) const;
  /// Returns the total effect that moves from all crosses to a `lane` of `column` that has `value`.
  [[nodiscard]] double sum_cross_effects(std::size_t column, std::size_t lane,
                                         const CrossValue& value, std::size_t output) const;

  /// Passes to `add` what the score of `row` lacks because training has not seen some of its
  /// values. A new category counts as the average one, and a missing number as the substitute of
  /// its column.
  void impute(const DecodedRow& row, const Sink& add) const;
  /// Passes to `add` the effects that move from the pairs in `row` to their columns.
  /// Their sum is 0.
  void move_effects(const DecodedRow& row, const Sink& add) const;
  /// Passes to `add` the means that move from the terms to the intercept.
  void list_means(const Sink& add) const;

 private:
  [[nodiscard]] double score_cell(const CrossTable& table, const CellLevels& levels,
                                  std::size_t output) const;
  void impute_cell(const CrossTable& table, const DecodedRow& row, const Sink& add) const;

  const TermLayout& layout_;
  std::span<const double> means_;
  std::size_t outputs_;
  WeightLookup find_weight_;
};

}  // namespace hogwild::sgd
