#include "daemon/os/version.hpp"

namespace hogwild::daemon {

// In its own file, so that tests can link a replacement (tests/e2e/support/other_version.cpp).
std::uint8_t protocol_version() { return kProtocolVersion; }

}  // namespace hogwild::daemon
