#pragma once

#include <condition_variable>
#include <exception>
#include <functional>
#include <mutex>
#include <optional>
#include <thread>
#include <variant>

#include "sgd/job/stages/reduction.hpp"

namespace hogwild::sgd {

/// Wraps a blocking evaluation, which waits for each sum it requests, so that an event loop can run
/// it one step at a time.
///
/// It works like a coroutine: the evaluation runs on its own thread, but only while advance() is
/// being called. This keeps execution deterministic, and lets the solver be written as
/// straight-line code.
///
/// Thread safety: must be used by only one thread at a time.
class StepwiseEvaluation {
 public:
  using Body = std::function<EvaluationReport(const Reducer&)>;
  /// Either a request for the next sum that the evaluation needs, or the evaluation's final result.
  using Step = std::variant<ReduceRequest, EvaluationReport>;

  explicit StepwiseEvaluation(Body body) : body_(std::move(body)) {}
  /// Abandons an evaluation that is waiting for a sum.
  ~StepwiseEvaluation();

  /// Runs the evaluation up to its next step, and rethrows its exceptions. `total` is the sum
  /// requested by the previous step; the first call ignores it.
  /// REQUIRES: the evaluation has not ended.
  [[nodiscard]] Step advance(std::optional<ReduceAnswer> total);

 private:
  enum class Turn : std::uint8_t { kCaller, kBody, kAbandoned };

  void run_body();
  void give_turn(Turn next);
  Turn await_end_of(Turn current);

  Body body_;
  std::thread thread_;
  std::mutex mutex_;
  std::condition_variable turn_changed_;
  Turn turn_ = Turn::kCaller;
  // Only the thread whose turn it is may access these fields.
  std::optional<ReduceAnswer> total_;
  Step step_;
  std::exception_ptr error_;
};

}  // namespace hogwild::sgd
