#pragma once

#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "sgd/job/run_spec.hpp"
#include "sgd/job/training_sums.hpp"
#include "sgd/learn/kernels/block_loss.hpp"
#include "sgd/model/initial_model.hpp"
#include "sgd/model/predictor.hpp"

namespace hogwild::sgd {

/// Applies the --init model to the new rows of an update, using the same Predictor as `hogwild
/// predict`.
///
/// The encoded training rows cannot be used for this test, because training uses all values as they
/// are. Prediction, in contrast, imputes unknown categories, and clamps dates and curves to roughly
/// the range of the earlier rows. The loader therefore tests its batches, including any held-out
/// rows, before it encodes them.
///
/// Thread safety: all methods may be called concurrently, for different batches.
class InitialModelTester {
 public:
  /// Prepares the test for the update `spec`. REQUIRES: spec.initial is set.
  explicit InitialModelTester(const RunSpec& spec);

  /// Returns the sums that judge_update() needs. Leaves `batches` unchanged, and returns the same
  /// errors as Predictor::predict(). The result does not depend on the number of `threads`.
  [[nodiscard]] Result<TrainingSums> measure(Batches& batches, unsigned threads,
                                             ProgressMeter* progress = nullptr) const;

  /// If a single row accounts for most of `total_loss`, returns a message describing that row. The
  /// message contains values from the data.
  /// REQUIRES: measure() has returned `total_loss` for these `batches`.
  [[nodiscard]] std::optional<std::string> describe_worst_row(Batches& batches,
                                                              double total_loss) const;

 private:
  /// A callback that receives the weighted loss of one row in a batch.
  using LossVisitor = std::function<void(std::size_t row, double loss)>;

  [[nodiscard]] Result<TrainingSums> measure_batch(RowBatch& batch, const LossVisitor& visit) const;
  /// Converts an element of RowPrediction::scores to the score expected by the run's loss function.
  [[nodiscard]] double to_training_score(double prediction) const;
  /// Describes the numeric value in `row` that has the largest effect on the scores, or returns ""
  /// if there is none.
  [[nodiscard]] std::string describe_strongest_value(const RowMatrix& rows, std::size_t row) const;

  const std::shared_ptr<const InitialModel> initial_;
  const LinearModel& model_ = initial_->model;
  const Predictor predictor_{model_};
  const LabelEncoding labels_;
  const std::vector<ClassWeight> class_weights_;
  const RowLossOptions loss_;
  const std::vector<double> zero_scores_;  ///< The scores of the all-zero model.
};

}  // namespace hogwild::sgd
