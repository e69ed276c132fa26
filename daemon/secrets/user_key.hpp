#pragma once

// The user key keeps the other users of a machine out of a cluster that has neither --key-file nor
// --insecure. Like Erlang's cookie, it is a private file that the first node creates, and that all
// later nodes of the same user find by themselves.

#include <filesystem>
#include <optional>

namespace hogwild::daemon {

/// Returns the path of this user's key file, and creates the file on first use. Returns nullopt if
/// no private file can be written. Processes that call it at the same time get the same key.
[[nodiscard]] std::optional<std::filesystem::path> provide_user_key_file();

}  // namespace hogwild::daemon
