#pragma once

namespace hogwild {

/// Stops std::chrono::steady_clock in all threads until resume_clock() or the destructor is called.
///
/// No timeout expires while the clock is stopped, so a slow machine cannot change a test's result,
/// and no timeout can hide that the code failed to react. To test a timeout, first reach the state
/// in which it applies, and then resume the clock. Resolving a host name needs a running clock.
class StoppedClock {
 public:
  StoppedClock();
  ~StoppedClock() { resume_clock(); }
  StoppedClock(const StoppedClock&) = delete;
  StoppedClock& operator=(const StoppedClock&) = delete;

  /// Makes the clock jump to the real time and run on.
  void resume_clock();
};

}  // namespace hogwild
