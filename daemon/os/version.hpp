#pragma once

#include <cstdint>
#include <string_view>

namespace hogwild::daemon {

/// Returns the program's version, as shown by `hogwild --version` and /v1/status.
[[nodiscard]] std::string_view version();

/// Returns the commit that the program was built from: "1a2b3c4", or "1a2b3c4-dirty" if tracked
/// files were modified. Returns "" if it was built outside a git checkout.
[[nodiscard]] std::string_view git_commit();

/// The version of the protocol between nodes in this source tree.
inline constexpr std::uint8_t kProtocolVersion = 54;

/// Returns kProtocolVersion, or another number in upgrade tests. Nodes reject peers with a
/// different protocol version, regardless of the program's version.
[[nodiscard]] std::uint8_t protocol_version();

}  // namespace hogwild::daemon
