#pragma once

#include <expected>
#include <filesystem>
#include <span>
#include <string>
#include <vector>

#include "http/url.hpp"

namespace hogwild::daemon {

/// A member as --state remembers it: an address to ask, not a fact.
struct RememberedPeer {
  http::HostPort gossip;
  std::string name;  ///< for people who read the file
};

/// One line per peer: `HOST:PORT NAME`, after a comment.
[[nodiscard]] std::string peers_text(std::span<const RememberedPeer> peers);

/// DIR/peers
[[nodiscard]] std::filesystem::path peer_file_path(const std::filesystem::path& state_directory);
/// The peers of an earlier process, or none without a file. An error names the option and the file.
[[nodiscard]] std::expected<std::vector<RememberedPeer>, std::string> read_peers(
    const std::filesystem::path& state_directory);

}  // namespace hogwild::daemon
