#pragma once

// A model's raw weights do not show how much a column matters, because the way an effect is divided
// between the intercept, a column and its crosses is determined only by the penalty. Explanations
// therefore use the following rule:
//
//   Each column is credited with its entire average effect, and each pair only with the remainder.
//   Every contribution has a mean of 0 over the training rows.
//
// This is the functional ANOVA decomposition (Lengerich, Tan, Chang, Hooker and Caruana 2020). The
// weights are not modified. Instead, the model also stores the amounts that the rule reassigns:
//
//   the features of a lane of a column = mean + effect
//   the cell of a pair                 = mean + effect of side 0 + effect of side 1 + rest
//
// The means are added to the intercept, and the effects to their columns. They are computed once
// per run; see sgd/job/explanation/term_means.hpp. term_layout.hpp defines lanes, pairs, sides and
// slots.

#include <cstddef>
#include <cstdint>
#include <functional>
#include <span>
#include <utility>

#include "sgd/model/term_layout.hpp"

namespace hogwild::sgd {

/// Applies LinearModel::term_means to rows and to chart points.
/// Thread safety: all methods are const, and may be called concurrently.
class Decomposition {
 public:
  /// Returns the weight of a feature for an output, in the units of the input.
  using WeightLookup = std::function<double(std::uint32_t feature, std::size_t output)>;
  /// A callback that adds `amount` to the contribution of `term` for the given `output`.
  using Sink = std::function<void(std::size_t term, std::size_t output, double amount)>;

  /// `means` has the shape [slots, outputs], or is empty if the means have not been computed yet.
  /// `means` and `layout` must outlive this object.
  Decomposition(const TermLayout& layout, std::span<const double> means, std::size_t outputs,
                WeightLookup find_weight)
      : layout_(layout), means_(means), outputs_(outputs), find_weight_(std::move(find_weight)) {}

  [[nodiscard]] double mean(std::size_t slot, std::size_t output) const {
    return means_.empty() ? 0.0 : means_[slot * outputs_ + output];
  }
  /// Returns the part of a pair's score that is attributed to one of its two columns. `side`
  /// selects the column, and `level` is the column's level.
  [[nodiscard]] double compute_effect(const TableSide& side, SideLevel level,
                                      std::size_t output) const {
    return level.multiplier * mean(side.level_slot(level.index), output) - mean(side.slot, output);
  }
  /// Returns the residual of the cell at `levels`, which is the cell's score minus the table's
  /// mean. For a pair, the effects of both sides are also subtracted. REQUIRES: `table` is not
  /// hashed.
  [[nodiscard]] double compute_rest(const CrossTable& table, const CellLevels& levels,
                                    std::size_t output) const;
  /// Returns the total effect that all crosses transfer to the given `lane` of `column`, when that
  /// lane has the given `value`.
  [[nodiscard]] double sum_cross_effects(std::size_t column, std::size_t lane,
                                         const CrossValue& value, std::size_t output) const;

  /// Calls `add` with the score corrections for values in `row` that were not seen in training. An
  /// unseen category is treated as the average category, and a missing number is replaced by its
  /// column's substitute value.
  void impute(const DecodedRow& row, const Sink& add) const;
  /// Reassigns effects from the pairs in `row` to their columns, by calling `add` with each
  /// adjustment. The adjustments sum to 0.
  void move_effects(const DecodedRow& row, const Sink& add) const;
  /// Calls `add` with the means that are moved from the terms to the intercept.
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
