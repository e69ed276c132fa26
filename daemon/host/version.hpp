#pragma once

#include <cstdint>
#include <string_view>

namespace hogwild::daemon {

/// The project's version, as `hogwild --version` and /v1/status show it.
[[nodiscard]] std::string_view version();

/// The commit that the program was built from: "1a2b3c4", or "1a2b3c4-dirty" if tracked files had
/// changes. Empty if it was built outside a git checkout.
[[nodiscard]] std::string_view git_commit();

/// The version of the protocol between nodes in this source tree.
inline constexpr std::uint8_t kProtocolVersion = 7;

/// kProtocolVersion, or another number in tests of upgrades. Nodes with different protocol versions
/// refuse each other. The version of the program does not matter.
[[nodiscard]] std::uint8_t protocol_version();

}  // namespace hogwild::daemon
