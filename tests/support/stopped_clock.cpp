#include "tests/support/stopped_clock.hpp"

#include <algorithm>
#include <atomic>
#include <chrono>

namespace hogwild {

using TimePoint = std::chrono::steady_clock::time_point;

// The linker's option --wrap sends all calls of steady_clock::now() to read_test_clock().
TimePoint read_real_clock() asm("__real_" HOGWILD_CLOCK_SYMBOL);
TimePoint read_test_clock() asm("__wrap_" HOGWILD_CLOCK_SYMBOL);

namespace {

/// The time that the clock does not pass.
constinit std::atomic<TimePoint> clock_limit = TimePoint::max();

}  // namespace

TimePoint read_test_clock() { return std::min(read_real_clock(), clock_limit.load()); }

StoppedClock::StoppedClock() { clock_limit = read_test_clock(); }

void StoppedClock::resume_clock() { clock_limit = TimePoint::max(); }

}  // namespace hogwild
