#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "sgd/run/state/peers.hpp"

// Both sides of a partition finish a run, but only one result may count as complete. It is the one
// that a majority of the run's members confirm. That works only if no side can change the count in
// its own favour:
//
// * The total does not shrink when a member falls silent, or when its port refuses connections. It
//   may have finished the run and exited. A name goes only if its member *resigns*, by leaving the
//   model to the others before the end, or if an operator removes it.
// * A newcomer counts in the total at once, but gets a *vote* only when most members know of it. So
//   a minority cannot recruit a majority.
// * A member votes for one final record only.
//
// docs/protocol.md, "Complete and partial results", states the limits.

namespace hogwild::sgd {

/// Lists the members of one run by name, and decides whether a majority has confirmed its result.
///
/// Thread safety: network thread only.
class Quorum {
 public:
  /// `members` come from the snapshot from which this member, called `name`, enters the run.
  Quorum(std::string name, bool has_vote, const std::vector<RunMember>& members);

  /// Records that the member `id` is in the run or is joining it, and what its heartbeat says.
  void note_member(PeerId id, const Peer& peer);
  /// Drops the member `id`, which has resigned or has been removed.
  void remove(PeerId id);
  /// Takes a vote if enough `peers` know of this member. Returns true if that is a change.
  bool try_gain_vote(const Peers& peers);
  /// Gives up this member's vote for good.
  void give_up_vote();

  [[nodiscard]] bool has_vote() const { return has_vote_; }
  /// Returns true if the process `id` is the last known member of the run that is called `name`.
  [[nodiscard]] bool contains(PeerId id, const std::string& name) const {
    const auto member = others_.find(name);
    return member != others_.end() && member->second.id == id;
  }
  /// Returns the other members, in the order of their names.
  [[nodiscard]] std::vector<RunMember> others() const;
  /// Returns true if all members, or a majority by votes, have confirmed the final record with the
  /// id `record`. REQUIRES: this member has confirmed it.
  [[nodiscard]] bool has_majority(std::uint64_t record) const;
  /// Returns a number that grows whenever the names or this member's vote change.
  [[nodiscard]] std::uint64_t version() const { return version_; }

 private:
  std::string name_;
  std::map<std::string, RunMember> others_;
  bool has_vote_;
  bool may_gain_vote_ = true;
  std::uint64_t version_ = 0;
};

}  // namespace hogwild::sgd
