#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <vector>

#include "sgd/learn/kernels/block_kernels.hpp"
#include "sgd/learn/rule/class_weight.hpp"
#include "sgd/learn/rule/target_scale.hpp"
#include "sgd/rows/dataset/labels.hpp"

namespace hogwild::sgd {

/// Options that define the per-row loss, before the sample weight is applied.
struct RowLossOptions {
  Loss loss = Loss::kLogistic;
  double width = 0.0;          ///< The width parameter, for losses that have one.
  std::uint64_t features = 0;  ///< Feature count, for one_vs_rest_weight().
  /// The class weights of each output, or empty if all are 1.
  std::span<const ClassWeight> class_weight{};
  TargetScale target{};       ///< The normalization of regression targets.
  bool has_hessians = false;  ///< True if BlockLoss::hessian() will be called.
  InstructionSet instruction_set = best_instruction_set();
};

/// Computes the losses of a block of rows, and their derivatives with respect to the scores, in the
/// precision T (float or double). The results are valid until the next evaluation. Thread safety:
/// not thread-safe.
template <class T>
class BlockLoss {
 public:
  /// The class weights of `options` must outlive this object.
  explicit BlockLoss(const RowLossOptions& options) : options_(options) {}

  /// Evaluates `count` rows starting at `first`, given their `scores` (count, outputs). Labels that
  /// have no output are ignored. The results are meaningless for a multiclass row whose class has
  /// no output; use evaluate_unseen_class() for such a row.
  void evaluate(const RowLabels& labels, std::size_t first, std::size_t count, const T* scores);
  /// Returns the multiclass loss for a row whose class has no corresponding model output. Such a
  /// class is given a score of 0, and does not contribute a term to the one-vs-rest sum.
  [[nodiscard]] T evaluate_unseen_class(std::span<const T> scores) const;

  /// Returns the losses, one per row.
  [[nodiscard]] const T* values() const { return values_.data(); }
  /// Returns the first derivatives (rows, outputs), which the caller may overwrite.
  [[nodiscard]] T* gradients() { return gradients_.data(); }
  /// Returns the second derivatives (rows, outputs), which the caller may overwrite.
  [[nodiscard]] T* curvatures() { return curvatures_.data(); }
  /// Returns the targets, one per row, in the units of the scores. REQUIRES: a regression loss.
  [[nodiscard]] const T* targets() const { return targets_.data(); }
  /// Computes the Hessian of the loss of `row` with respect to its scores, multiplies it by
  /// `factor`, and writes the lower triangle to `triangle`.
  /// REQUIRES: RowLossOptions::has_hessians.
  void hessian(std::size_t row, T factor, T* triangle) const;

 private:
  void load_targets(const RowLabels& labels, std::size_t first, std::size_t count);
  void load_signs(const RowLabels& labels, std::size_t first, std::size_t count);
  void evaluate_multiclass(const RowLabels& labels, std::size_t first, std::size_t count,
                           const T* scores);
  [[nodiscard]] ClassWeight class_weight(std::size_t output) const {
    return options_.class_weight.empty() ? ClassWeight() : options_.class_weight[output];
  }

  RowLossOptions options_;
  std::size_t outputs_ = 0;
  // The inputs of the kernels.
  std::vector<std::uint32_t> classes_;
  std::vector<T> targets_;
  /// The loss multipliers: one per score, or one per row for multiclass losses.
  std::vector<T> factors_;
  // The outputs of the kernels.
  std::vector<T> values_;
  std::vector<T> gradients_;
  std::vector<T> curvatures_;
  /// See ClassBlock::added. Empty if the Hessians are diagonal or are not needed.
  std::vector<T> added_;
  std::vector<T> subtracted_;
};

}  // namespace hogwild::sgd
