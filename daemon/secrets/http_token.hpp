#pragma once

#include <cstdint>
#include <expected>
#include <filesystem>
#include <optional>
#include <string>

namespace hogwild::daemon {

/// Returns the bearer token on the first line of `file`, without surrounding whitespace. Returns
/// nullopt if that line is blank or the file cannot be read.
[[nodiscard]] std::optional<std::string> read_token(const std::filesystem::path& file);

/// Returns the token in `file`, the value of --http-token-file, or nullopt if `file` is empty.
/// Returns a message for the user if the file has no token.
[[nodiscard]] std::expected<std::optional<std::string>, std::string> read_token_option(
    const std::filesystem::path& file);

/// Writes a new random bearer token to a file that only this user can read, and returns the path.
///
/// Tries `state_directory` (unless empty), then the user's runtime directory, then a private
/// temporary directory. Returns nullopt if none of them can keep the file private. The token
/// begins with `hogwild-PORT-`, which read_node_token() checks.
[[nodiscard]] std::optional<std::filesystem::path> create_token_file(
    const std::filesystem::path& state_directory, std::uint16_t http_port);

/// Reads the token `file` that the node at `http_port` advertises in /v1/config. Returns nullopt if
/// the file is unreadable or holds no token generated for that port. This check keeps another
/// program on the port from tricking a client into sending the contents of an arbitrary file.
[[nodiscard]] std::optional<std::string> read_node_token(const std::filesystem::path& file,
                                                         std::uint16_t http_port);

}  // namespace hogwild::daemon
