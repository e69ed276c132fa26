#pragma once

#include <chrono>
#include <csignal>

#include "daemon/os/interrupt_tracker.hpp"

namespace hogwild::daemon {

/// Receives the signals of a process that supervises children: SIGCHLD, and those that terminate
/// it.
class ParentSignals {
 public:
  /// Blocks these signals, so that from now on only wait() receives them.
  void block();
  /// Undoes block(). A child calls this after the fork.
  void restore_mask() const { ::sigprocmask(SIG_SETMASK, &previous_mask_, nullptr); }

  /// Waits up to `timeout` for a signal. Returns the signal, or 0 if none has arrived.
  int wait(std::chrono::milliseconds timeout);

  /// Returns the first termination signal that has arrived, or 0.
  [[nodiscard]] int termination() const { return termination_; }
  /// Returns true if the user has pressed Ctrl-C a second time since the last reset_abort().
  [[nodiscard]] bool should_abort() const { return should_abort_; }
  void reset_abort() { should_abort_ = false; }

 private:
  sigset_t signals_{};
  sigset_t previous_mask_{};
  int termination_ = 0;
  InterruptTracker interrupts_;
  bool should_abort_ = false;
};

}  // namespace hogwild::daemon
