#pragma once

#include <cstdint>

namespace hogwild::http {

/// The identity of a client, as far as the server can find it without credentials. Every value but
/// kOwner needs the token, and the difference is only in the reason that the client receives.
enum class ClientIdentity : std::uint8_t {
  kOwner,     ///< The user of this process, on the same machine.
  kStranger,  ///< Another user, or another machine.
  /// Unknown, because the server runs in a rootless container. Its port forwarder opens connections
  /// from the inside, for any client.
  kHiddenByContainer,
  kHiddenByKernel,  ///< Unknown, because the kernel does not report the users of sockets.
};

}  // namespace hogwild::http
