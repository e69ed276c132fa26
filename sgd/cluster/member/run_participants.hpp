#pragma once

#include <map>
#include <string>
#include <vector>

#include "sgd/cluster/member/peers.hpp"
#include "sgd/cluster/messages/snapshot.hpp"

namespace hogwild::sgd {

/// Lists the other members of a run by name, including members that have died or stopped
/// responding. The list is used to name lost members in the report, and to let a restarted member
/// wait briefly for the others.
///
/// Thread safety: network thread only.
class RunParticipants {
 public:
  /// `name` is this member's name. `members` comes from the snapshot used to enter the run.
  RunParticipants(std::string name, const std::vector<RunMember>& members);

  /// Records member `id` if its heartbeat shows that it holds the run's state. Removes the member
  /// if it is leaving without a result.
  void note_member(PeerId id, const Peer& peer);
  /// Drops the members that have left the cluster without a result, or have been removed from it.
  void drop_departed(const Peers& peers);

  /// Returns true if process `id` is the most recent member of the run with the name `name`.
  [[nodiscard]] bool contains(PeerId id, const std::string& name) const {
    const auto member = others_.find(name);
    return member != others_.end() && member->second.id == id;
  }
  /// Returns the other members, sorted by name.
  [[nodiscard]] std::vector<RunMember> others() const;

 private:
  void set(const RunMember& member);

  std::string name_;
  std::map<std::string, RunMember> others_;
};

}  // namespace hogwild::sgd
