#pragma once

#include <coroutine>
#include <memory>

namespace hogwild::daemon {

/// Owns a coroutine that an event loop polls. It pauses with `co_await kNextTurn`.
class Coroutine {
 public:
  struct promise_type {
    Coroutine get_return_object() { return Coroutine(*this); }
    std::suspend_always initial_suspend() { return {}; }
    std::suspend_always final_suspend() noexcept { return {}; }
    void return_void() {}
    void unhandled_exception() { throw; }
  };

  /// Runs the coroutine up to its next pause. REQUIRES: it has not returned.
  void resume() { Handle::from_promise(*promise_).resume(); }

 private:
  using Handle = std::coroutine_handle<promise_type>;
  explicit Coroutine(promise_type& promise) : promise_(&promise, destroy) {}
  static void destroy(promise_type* promise) { Handle::from_promise(*promise).destroy(); }

  std::unique_ptr<promise_type, void (*)(promise_type*)> promise_;
};

inline constexpr std::suspend_always kNextTurn;

}  // namespace hogwild::daemon
