#pragma once

// daemon/secrets/ creates the secrets by which a node tells its user from the other users of the
// machine. Each is a file in a directory that only this user can enter:
//
//   user_key.hpp           the cluster key of nodes without --key-file, for the gossip port
//   http_token.hpp         the bearer token, for the HTTP port
//   private_directory.hpp  finds and creates such directories

#include <filesystem>
#include <optional>

namespace hogwild::daemon {

/// Returns true if `directory` exists, belongs to this user, and is inaccessible to others. A
/// symbolic link does not count.
[[nodiscard]] bool is_private_directory(const std::filesystem::path& directory);

/// Creates `directory` if it is missing. Returns true if only this user can access it.
[[nodiscard]] bool make_private_directory(const std::filesystem::path& directory);

/// Returns this user's private directory `hogwild-UID` in a `parent` that all users share, such as
/// /tmp, and creates it if necessary. If the name is taken, a number is appended, so that another
/// user cannot deny this one a directory. Returns nullopt if `parent` cannot hold one.
[[nodiscard]] std::optional<std::filesystem::path> make_user_directory_in(
    const std::filesystem::path& parent);

/// Returns this user's home directory in /etc/passwd, whatever HOME says, or an empty path. Other
/// sources, such as LDAP, are not asked: a static program cannot load their modules, and all builds
/// must agree. Not thread-safe.
[[nodiscard]] std::filesystem::path find_home_directory();

}  // namespace hogwild::daemon
