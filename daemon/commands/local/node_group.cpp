#include "daemon/commands/local/node_group.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cstdio>

#include "daemon/log/console.hpp"
#include "daemon/os/messages.hpp"
#include "daemon/os/process.hpp"
#include "membership/types/member.hpp"
#include "sgd/base/block_hash.hpp"

namespace hogwild::daemon {

/// Remembers which messages the nodes have shown, so that equal messages appear only once. It lives
/// in shared memory.
class ShownMessages {
 public:
  /// Returns true if no node has claimed `message` before, or if there is no room to remember it.
  bool claim(std::string_view message) {
    const std::uint64_t hash = sgd::hash_chunk(message) | 1U;
    for (std::atomic<std::uint64_t>& slot : hashes_) {
      std::uint64_t found = 0;
      if (slot.compare_exchange_strong(found, hash)) return true;
      if (found == hash) return false;
    }
    return true;
  }

 private:
  std::array<std::atomic<std::uint64_t>, 1024> hashes_{};
};

NodeGroup::NodeGroup(std::size_t count) : shown_messages_(share_with_children<ShownMessages>()) {
  for (std::size_t i = 0; i < count; ++i) add(fmt::format("node-{}", i + 1));
}

NodeHooks NodeGroup::make_hooks(std::size_t index) const {
  NodeHooks hooks;
  const auto facts = nodes_[index].facts;
  hooks.on_start = [facts](const NodeOptions& started, std::string_view id) {
    id.copy(facts->id.data(), facts->id.size() - 1);
    facts->http_port = started.http.port;
    facts->gossip_port = started.gossip.port;
  };
  hooks.on_reachability = [facts](unsigned reachable, unsigned unreachable) {
    facts->reachable = reachable;
    facts->unreachable = unreachable;
  };
  hooks.is_cut_off = [this, index] { return is_cut_off(index); };
  hooks.on_end = [this, index, facts](const auto& status) {
    facts->has_result = status.result && !is_cut_off(index);
  };
  hooks.on_turn = [facts](sgd::Phase phase) {
    facts->silence.reset();
    facts->phase = std::max(facts->phase.load(), phase);
  };
  hooks.is_known_dead = [this](sgd::PeerId id) { return has_died_without_result(id); };
  hooks.claim_message = [this](std::string_view text) { return shown_messages_->claim(text); };
  hooks.should_leave = [this] { return is_stopping_->load(); };
  return hooks;
}

bool NodeGroup::has_run_started() const {
  const auto has_joined = [](const NodeProcess& node) {
    return node.facts->phase >= sgd::Phase::kTraining;
  };
  return std::ranges::any_of(nodes_, has_joined);
}

bool NodeGroup::is_any_running() const {
  return std::ranges::any_of(nodes_, &NodeProcess::is_running);
}

bool NodeGroup::is_cut_off(std::size_t index) const {
  const NodeFacts& node = *nodes_[index].facts;
  if (node.unreachable == 0 || node.unreachable < node.reachable) return false;

  for (std::size_t i = 0; i < nodes_.size(); ++i) {
    const NodeFacts& other = *nodes_[i].facts;
    const bool wins_tie = node.reachable == 1 && i < index;
    if (other.can_deliver() && (other.reachable > node.reachable || wins_tie)) return true;
  }
  return false;
}

bool NodeGroup::is_own_node(const http::MemberStatus& member) const {
  return std::ranges::any_of(
      nodes_, [&](const NodeProcess& node) { return member.id == node.facts->id.data(); });
}

void NodeGroup::kill_cut_off_nodes() const {
  for (std::size_t i = 0; i < nodes_.size(); ++i) {
    if (is_cut_off(i)) nodes_[i].send(SIGKILL);
  }
}

void NodeGroup::resume_suspended_nodes() {
  for (const NodeProcess& node : nodes_) {
    if (!node.is_suspended || !node.is_hung()) continue;
    if (terminal_width(STDOUT_FILENO)) redraw_line(stdout);
    print_prose(stdout, fmt::format("Resuming {}, which was suspended during startup", node.name));
    node.facts->silence.reset();
    node.send(SIGCONT);
  }
}

void NodeGroup::print_hung() const {
  std::vector<std::string_view> names;
  for (const NodeProcess& node : nodes_) {
    if (node.was_killed_as_hung) names.push_back(node.name);
  }
  if (names.empty()) return;
  print_prose(stdout,
              fmt::format("Killed {}, which had stopped responding", fmt::join(names, ", ")));
}

bool NodeGroup::has_died_without_result(sgd::PeerId id) const {
  const std::string short_id = membership::short_id_to_string(id.bits);
  return std::ranges::any_of(nodes_, [&](const NodeProcess& node) {
    const NodeFacts& facts = *node.facts;
    return facts.has_exited && facts.phase < sgd::Phase::kConfirmed &&
           std::string_view(facts.id.data()).ends_with(short_id);
  });
}

}  // namespace hogwild::daemon
