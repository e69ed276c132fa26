#include "daemon/net/peer_file.hpp"

#include <fmt/format.h>

#include <algorithm>

#include "daemon/host/output_file.hpp"
#include "http/text.hpp"

namespace hogwild::daemon {
namespace {

/// As many as there may be members.
constexpr std::size_t kMostPeers = 1024;

}  // namespace

std::string peers_text(std::span<const RememberedPeer> peers) {
  std::string text = "# members to ask when this node starts again\n";
  for (const RememberedPeer& peer : peers.first(std::min(peers.size(), kMostPeers))) {
    text += fmt::format("{} {}\n", peer.gossip.text(), peer.name);
  }
  return text;
}

std::filesystem::path peer_file_path(const std::filesystem::path& state_directory) {
  return state_directory / "peers";
}

std::expected<std::vector<RememberedPeer>, std::string> read_peers(
    const std::filesystem::path& state_directory) {
  const auto path = peer_file_path(state_directory);
  std::error_code error;
  if (!std::filesystem::exists(path, error) && !error) return {};
  const std::string place = fmt::format("--state {}: {}", state_directory.string(), path.string());
  const auto content = read_file(path);
  if (!content) return std::unexpected(place + " cannot be read");
  std::vector<RememberedPeer> peers;
  std::string_view text = *content;
  for (std::size_t number = 1; !text.empty(); ++number) {
    std::string_view line = http::take_until(text, '\n');
    if (line.empty() || line.starts_with('#')) continue;
    auto at = http::parse_host_port(http::take_until(line, ' '));
    if (peers.size() == kMostPeers) {
      at = std::unexpected(fmt::format("expected {} peers at most", kMostPeers));
    }
    if (!at) return std::unexpected(fmt::format("{}, line {}: {}", place, number, at.error()));
    peers.push_back({*at, std::string(line)});
  }
  return peers;
}

}  // namespace hogwild::daemon
