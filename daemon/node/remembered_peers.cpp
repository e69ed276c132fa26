#include "daemon/node/remembered_peers.hpp"

#include <utility>
#include <vector>

#include "daemon/host/output_file.hpp"
#include "daemon/net/peer_file.hpp"

namespace hogwild::daemon {

void RememberedPeers::recall(SeedFinder& seeds) {
  if (node_.options.state.empty()) return;
  const auto peers = read_peers(node_.options.state);
  if (!peers) return node_.log.warning("peers_forgotten", {{"reason", peers.error()}});
  for (const RememberedPeer& peer : *peers) seeds.add(peer.gossip);
  if (peers->empty()) return;
  node_.log.event(LogLevel::kEvaluations, "peers_remembered",
                  {{"count", peers->size()},
                   {"first", peers->front().gossip.text()},
                   {"file", peer_file_path(node_.options.state).string()},
                   {"hint", "this node joins them; to start alone, use another --state"}});
}

// Dead members are saved, too: they may only be unreachable. Members that left are not.
void RememberedPeers::save() {
  if (node_.options.state.empty() || node_.is_over) return;
  if (is_saving_) {
    must_save_again_ = true;
    return;
  }
  std::vector<RememberedPeer> peers;
  for (const membership::Member& member : node_.members().all()) {
    if (member.is_self || member.state == membership::MemberState::kLeft) continue;
    const auto gossip = parse_host_port(membership::to_string(member.profile.gossip));
    if (gossip) peers.push_back({*gossip, member.profile.name});
  }
  if (peers.empty()) return;  // alone again: the last ones known are better than none
  is_saving_ = true;
  node_.in_background(
      [text = peers_text(peers), path = peer_file_path(node_.options.state)] {
        return write_file(path, text);
      },
      [this](const std::expected<void, std::string>& written) {
        is_saving_ = false;
        if (!written) node_.log.warning("peers_unsaved", {{"reason", written.error()}});
        if (std::exchange(must_save_again_, false)) save();
      });
}

}  // namespace hogwild::daemon
