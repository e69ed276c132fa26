#pragma once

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
