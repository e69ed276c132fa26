#include "sgd/job/stages/stepwise_evaluation.hpp"

namespace hogwild::sgd {

StepwiseEvaluation::~StepwiseEvaluation() {
  give_turn(Turn::kAbandoned);
  if (thread_.joinable()) thread_.join();
}

StepwiseEvaluation::Step StepwiseEvaluation::advance(std::optional<ReduceAnswer> total) {
  total_ = std::move(total);
  give_turn(Turn::kBody);
  if (!thread_.joinable()) thread_ = std::thread([this] { run_body(); });
  await_end_of(Turn::kBody);
  if (error_) std::rethrow_exception(error_);
  return std::move(step_);
}

/// Runs the evaluation on `thread_`, and leaves its result or its exception for advance().
void StepwiseEvaluation::run_body() {
  struct Abandoned {};  // Unwinds the stack of the body.

  // Passes `request` to the caller of advance(), and sleeps until the next call brings the total.
  const auto await_total = [this](ReduceRequest request) {
    step_ = std::move(request);
    give_turn(Turn::kCaller);
    const Turn next = await_end_of(Turn::kCaller);
    if (next == Turn::kAbandoned) throw Abandoned();
    return std::move(total_);
  };

  try {
    step_ = body_(await_total);
  } catch (...) {
    error_ = std::current_exception();
  }
  give_turn(Turn::kCaller);
}

void StepwiseEvaluation::give_turn(Turn next) {
  const std::lock_guard lock(mutex_);
  turn_ = next;
  turn_changed_.notify_one();
}

StepwiseEvaluation::Turn StepwiseEvaluation::await_end_of(Turn current) {
  std::unique_lock lock(mutex_);
  turn_changed_.wait(lock, [&] { return turn_ != current; });
  return turn_;
}

}  // namespace hogwild::sgd
