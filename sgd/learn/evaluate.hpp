#pragma once

#include <cmath>
#include <cstdint>
#include <limits>
#include <optional>
#include <span>

#include "sgd/data/training_rows.hpp"
#include "sgd/learn/loss.hpp"
#include "sgd/learn/model.hpp"
#include "sgd/learn/rule.hpp"

namespace hogwild::sgd {

/// Writes w·x + b of each column of a row to `score`: in double, in the order of the entries.
void compute_scores(const Weights& weights, const TrainingRows& rows, std::uint64_t row,
               std::span<double> score);
/// The columns in which a row of classes is positive, ascending. Two classes have one column.
[[nodiscard]] std::span<const std::uint32_t> positive_outputs(const TrainingRows& rows,
                                                          std::uint64_t row);

/// How well the label sets of a multi-label set are found, over all labels that the training rows
/// or these rows have. With tp, fp, fn counted over rows: F1 = 2·tp / (2·tp + fp + fn), and 0 where
/// all three are 0, as scikit-learn has it with zero_division=0.
struct F1Scores {
  double micro = 0.0;  ///< of the counts of all labels together
  double macro = 0.0;  ///< the mean of the labels' own

  friend bool operator==(const F1Scores&, const F1Scores&) = default;
};

/// How often a label was there, was predicted, and both.
struct LabelCounts {
  std::uint64_t actual = 0;
  std::uint64_t predicted = 0;
  std::uint64_t true_positives = 0;

  friend bool operator==(const LabelCounts&, const LabelCounts&) = default;
  LabelCounts& operator+=(const LabelCounts& other) {
    actual += other.actual;
    predicted += other.predicted;
    true_positives += other.true_positives;
    return *this;
  }
};

/// 2·tp / (2·tp + fp + fn); 0 if all three are 0.
[[nodiscard]] double compute_f1(const LabelCounts& counts);
/// The scores of labels counted one by one. REQUIRES: one label at least.
[[nodiscard]] F1Scores compute_f1(std::span<const LabelCounts> labels);

/// The quality of a model that predicts numbers, in their unit. 0 without rows.
struct RegressionScores {
  double rmse = 0.0;
  double mae = 0.0;
  /// 1 − (rmse / mean_rmse)², scikit-learn's score: 0 where the model does no better than the mean.
  double r2 = 0.0;
  double mean_rmse = 0.0;  ///< of always predicting the mean

  friend bool operator==(const RegressionScores&, const RegressionScores&) = default;
};

/// Gathers RegressionScores row by row. Labels are summed from `origin` on: of a number near them
/// the sums are exact enough.
class RegressionAccumulator {
 public:
  explicit RegressionAccumulator(double origin = 0.0) : origin_(origin) {}
  void add(double label, double prediction) {
    const double residual = label - prediction;
    ++rows_;
    abs_residual_sum_ += std::abs(residual);
    squared_residual_sum_ += residual * residual;
    label_sum_ += label - origin_;
    squared_label_sum_ += (label - origin_) * (label - origin_);
  }
  /// REQUIRES: the same origin, or no rows here.
  RegressionAccumulator& operator+=(const RegressionAccumulator& other);
  [[nodiscard]] std::uint64_t rows() const { return rows_; }
  [[nodiscard]] RegressionScores scores() const;

 private:
  double origin_;
  std::uint64_t rows_ = 0;
  double abs_residual_sum_ = 0.0;  ///< Σ |r|
  double squared_residual_sum_ = 0.0;    ///< Σ r²
  double label_sum_ = 0.0;
  double squared_label_sum_ = 0.0;
};

/// How a model does on a set of rows.
struct Evaluation {
  std::uint64_t rows = 0;
  /// Two classes: rows of the positive one with a score above 0, and of the other one without, as
  /// predictions are made. More: rows whose best column, the first of equal
  /// ones, is theirs. Multi-label: rows of which every column is right (score above 0 or not).
  std::uint64_t correct = 0;
  /// Mean over rows of the losses of all their columns together, without the regulariser.
  /// Each counts as its class and its row are weighted.
  double mean_loss = 0.0;
  std::optional<F1Scores> f1{};                  ///< of a multi-label set
  std::optional<RegressionScores> regression{};  ///< where labels are numbers

  /// A fraction; 0 of an empty set. NaN where labels are numbers.
  [[nodiscard]] double accuracy() const {
    if (regression) return std::numeric_limits<double>::quiet_NaN();
    return rows == 0 ? 0.0 : static_cast<double>(correct) / static_cast<double>(rows);
  }
};

/// Scores every row of `rows` with `threads` threads.
///
/// Losses are summed in double by chunks of rows (4,096 with one column, fewer with more), and the
/// chunks in their order, so that the result does not depend on `threads`. `class_weight`: one a
/// column, or none where all are 1. REQUIRES: as many columns in both. Cost: one pass over the
/// rows; for each nonzero one add a column.
[[nodiscard]] Evaluation evaluate(const Weights& weights, const TrainingRows& rows, Loss loss,
                                  unsigned threads, std::span<const ClassWeight> class_weight = {});

/// Rows one after the other: [first, last).
struct RowSpan {
  std::uint64_t first = 0;
  std::uint64_t last = 0;

  [[nodiscard]] std::uint64_t count() const { return last - first; }
};

/// The same of these rows alone. REQUIRES: last ≤ rows.row_count().
[[nodiscard]] Evaluation evaluate(const Weights& weights, const TrainingRows& rows, RowSpan span,
                                  Loss loss, unsigned threads,
                                  std::span<const ClassWeight> class_weight = {});

/// λ/2·‖W‖² + λ₁·‖W‖₁ + mean_loss, what training minimises, in the user's units (times
/// rule.loss_scale): with several columns the sum of their objectives.
[[nodiscard]] double objective(const Weights& weights, const UpdateRule& rule, double mean_loss);

/// Returns the regularisation term that training minimises, in the units of the loss. It differs
/// from the term in objective() if columns were scaled; see Rule::square_unit.
[[nodiscard]] double training_penalty(const Weights& weights, const UpdateRule& rule);

/// Returns the mean loss of the model that a run without --init starts from: all weights are 0, and
/// the intercept is rule.target.centre. Reads only the labels and weights of the rows.
/// REQUIRES: the rows are training rows, so that each label has a column.
[[nodiscard]] double zero_model_loss(const TrainingRows& rows, RowSpan span, const UpdateRule& rule);

}  // namespace hogwild::sgd
