#pragma once

#include <map>
#include <string>
#include <vector>

#include "sgd/cluster/member/peers.hpp"
#include "sgd/cluster/messages/snapshot.hpp"

namespace hogwild::sgd {

/// Lists the other members of one run by name, including those that have died or fallen silent. The
/// report names the lost members, and a restarted member waits briefly for the others.
///
/// Thread safety: network thread only.
class RunParticipants {
 public:
  /// `members` come from the snapshot from which this member, called `name`, enters the run.
  RunParticipants(std::string name, const std::vector<RunMember>& members);

  /// Records the member `id`, if its heartbeat says that it holds the state of the run. Drops
  /// it if it leaves without a result.
  void note_member(PeerId id, const Peer& peer);
  /// Drops the members that have left the cluster without a result, or have been removed from it.
  void drop_departed(const Peers& peers);

  /// Returns true if the process `id` is the last known member of the run that is called `name`.
  [[nodiscard]] bool contains(PeerId id, const std::string& name) const {
    const auto member = others_.find(name);
    return member != others_.end() && member->second.id == id;
  }
  /// Returns the other members, in the order of their names.
  [[nodiscard]] std::vector<RunMember> others() const;

 private:
  void set(const RunMember& member);

  std::string name_;
  std::map<std::string, RunMember> others_;
};

}  // namespace hogwild::sgd
