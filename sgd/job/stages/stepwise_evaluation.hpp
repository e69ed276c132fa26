#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <variant>

#include "sgd/job/stages/reduction.hpp"

namespace hogwild::sgd {

/// Turns an evaluation that blocks for each sum into steps that an event loop can drive.
///
/// It is a coroutine: the evaluation has a thread for its stack, but runs only during advance(). So
/// it is deterministic, and the solver stays straight-line code.
///
/// Thread safety: one thread at a time.
class StepwiseEvaluation {
 public:
  using Body = std::function<EvaluationReport(const Reducer&)>;
  /// The sum that the evaluation needs next, or its result.
  using Step = std::variant<ReduceRequest, EvaluationReport>;

  explicit StepwiseEvaluation(Body body);
  /// Abandons an evaluation that waits for a sum.
  ~StepwiseEvaluation();

  /// Runs the evaluation up to its next step, and passes on its exceptions. `total` answers the
  /// previous step; the first call ignores it. REQUIRES: the evaluation has not ended.
  [[nodiscard]] Step advance(std::optional<ReduceAnswer> total);

 private:
  class Coroutine;
  std::unique_ptr<Coroutine> coroutine_;
};

}  // namespace hogwild::sgd
