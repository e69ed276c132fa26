#pragma once

#include <atomic>
#include <chrono>
#include <thread>

namespace hogwild::daemon {

/// Ends the routine log lines on a screen, so that the result of a run can be printed below them.
///
/// Thread safety: thread-safe. It holds no lock, so it may live in memory that is shared with
/// processes which can be killed or suspended at any time.
class ScreenGate {
 public:
  /// Calls `print`, unless the gate is closed.
  void print_if_open(const auto& print) {
    // Both operations here and in close() are sequentially consistent. So either close() sees this
    // writer, or this writer sees that the gate is closed.
    ++writer_count_;
    if (!is_closed_) print();
    --writer_count_;
  }

  /// Closes the gate, and waits for the lines that are being printed. It gives up after a second,
  /// because a writer may have been killed.
  void close() {
    using namespace std::chrono_literals;
    is_closed_ = true;
    const auto deadline = std::chrono::steady_clock::now() + 1s;
    while (writer_count_ > 0 && std::chrono::steady_clock::now() < deadline) {
      std::this_thread::sleep_for(1ms);
    }
  }

 private:
  std::atomic<bool> is_closed_ = false;
  std::atomic<unsigned> writer_count_ = 0;
};

}  // namespace hogwild::daemon
