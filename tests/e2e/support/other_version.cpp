// Reports a different version, for the upgrade tests. hogwild-other-version links this file
// instead of daemon/os/version.cpp.in and daemon/os/protocol_version.cpp.
#include <cstdlib>

#include "daemon/os/version.hpp"

namespace hogwild::daemon {

std::string_view version() { return "9.9.9"; }

std::string_view git_commit() { return ""; }

std::uint8_t protocol_version() {
  static const char* const text = std::getenv("E2E_PROTOCOL");
  return text == nullptr ? kProtocolVersion : static_cast<std::uint8_t>(std::atoi(text));
}

}  // namespace hogwild::daemon
