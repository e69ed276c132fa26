#pragma once

#include <chrono>

#include "http/numbers.hpp"

namespace hogwild::daemon {

/// For dates that people read. Use the steady clock for everything that waits or expires.
[[nodiscard]] inline http::WallTime wall_now() {
  return floor<std::chrono::milliseconds>(std::chrono::system_clock::now());
}

inline constexpr http::Clocks kClocks{[] { return std::chrono::steady_clock::now(); }, wall_now};

}  // namespace hogwild::daemon
