#pragma once

// The user key keeps the other users of a machine out of a cluster that has neither --key-file nor
// --insecure. Like Erlang's cookie, it is a private file that the first node creates, and that all
// later nodes of the same user find by themselves.

#include <expected>
#include <string>

#include "daemon/core/cluster_key.hpp"

namespace hogwild::daemon {

/// Returns this user's key, and creates its file on first use. Processes that call it at the same
/// time get the same key. Returns a message for the user if no private file can be written, or if
/// the file is invalid.
[[nodiscard]] std::expected<KeyRing, std::string> provide_user_key();

}  // namespace hogwild::daemon
