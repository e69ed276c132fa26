#pragma once

#include <cstdint>
#include <filesystem>
#include <optional>
#include <string>

namespace hogwild::daemon {

/// The bearer token in the first line of a file, without the blanks around it. Nothing: there is
/// none, or the file cannot be read.
[[nodiscard]] std::optional<std::string> read_token(const std::filesystem::path& file);

/// Makes a file with a new token that only this user can read, and returns its path. It is in
/// `state`; without one it is in the user's runtime directory, or else in a private directory for
/// temporary files. Nothing: no place keeps it from other users.
///
/// The token begins with the HTTP port of its node, see own_token().
[[nodiscard]] std::optional<std::filesystem::path> create_token_file(
    const std::filesystem::path& state_directory, std::uint16_t http_port);

/// Reads the token file that the node at `http_port` names in /v1/config. Returns nothing if this
/// user cannot read the file, or if it is not such a token. So another program at that port cannot
/// make a client send the contents of other files.
[[nodiscard]] std::optional<std::string> read_node_token(const std::filesystem::path& file,
                                                   std::uint16_t http_port);

}  // namespace hogwild::daemon
