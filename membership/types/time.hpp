#pragma once

#include <chrono>

namespace hogwild::membership {

/// A time on the caller's monotonic clock. The protocol reads no clock; each call passes `now`.
using Instant = std::chrono::steady_clock::time_point;
using Duration = std::chrono::steady_clock::duration;

/// A time after every real deadline. As a deadline, it means that nothing is scheduled.
inline constexpr Instant kNever = Instant::max();

}  // namespace hogwild::membership
