#include "sgd/job/stages/stepwise_evaluation.hpp"

#include <condition_variable>
#include <exception>
#include <mutex>
#include <thread>
#include <utility>

namespace hogwild::sgd {

class StepwiseEvaluation::Coroutine {
 public:
  explicit Coroutine(Body body) : body_(std::move(body)) {}
  ~Coroutine() {
    give_turn(Turn::kAbandoned);
    if (thread_.joinable()) thread_.join();
  }

  Step advance(std::optional<ReduceAnswer> total) {
    total_ = std::move(total);
    give_turn(Turn::kBody);
    if (!thread_.joinable()) thread_ = std::thread([this] { run_body(); });
    await_end_of(Turn::kBody);
    if (error_) std::rethrow_exception(error_);
    return std::move(step_);
  }

 private:
  enum class Turn : std::uint8_t { kCaller, kBody, kAbandoned };
  /// Unwinds the stack of the body.
  struct Abandoned {};

  void run_body() {
    try {
      step_ = body_([this](ReduceRequest request) {
        step_ = std::move(request);
        give_turn(Turn::kCaller);
        if (await_end_of(Turn::kCaller) == Turn::kAbandoned) throw Abandoned();
        return std::move(total_);
      });
    } catch (...) {
      error_ = std::current_exception();
    }
    give_turn(Turn::kCaller);
  }

  void give_turn(Turn next) {
    const std::lock_guard lock(mutex_);
    turn_ = next;
    turn_changed_.notify_one();
  }

  Turn await_end_of(Turn current) {
    std::unique_lock lock(mutex_);
    turn_changed_.wait(lock, [&] { return turn_ != current; });
    return turn_;
  }

  Body body_;
  std::thread thread_;
  std::mutex mutex_;
  std::condition_variable turn_changed_;
  Turn turn_ = Turn::kCaller;
  // These fields belong to the thread whose turn it is.
  std::optional<ReduceAnswer> total_;
  Step step_;
  std::exception_ptr error_;
};

StepwiseEvaluation::StepwiseEvaluation(Body body)
    : coroutine_(std::make_unique<Coroutine>(std::move(body))) {}

StepwiseEvaluation::~StepwiseEvaluation() = default;

StepwiseEvaluation::Step StepwiseEvaluation::advance(std::optional<ReduceAnswer> total) {
  return coroutine_->advance(std::move(total));
}

}  // namespace hogwild::sgd
