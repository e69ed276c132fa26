#pragma once

#include <chrono>

#include "http/numbers.hpp"

namespace hogwild::daemon {

/// For dates that people read. Use the steady clock for everything that waits or expires.
[[nodiscard]] inline http::WallTime wall_now() {
  return floor<std::chrono::milliseconds>(std::chrono::system_clock::now());
}

/// The date of a moment of the steady clock.
[[nodiscard]] inline http::WallTime to_wall_time(std::chrono::steady_clock::time_point then) {
  // Rounded once, so that each answer has the same time.
  const auto ago = std::chrono::steady_clock::now() - then;
  return floor<std::chrono::milliseconds>(std::chrono::system_clock::now() - ago);
}

inline constexpr http::Clocks kClocks{[] { return std::chrono::steady_clock::now(); }, wall_now};

}  // namespace hogwild::daemon
