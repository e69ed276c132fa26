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
// * A member votes for one final record only, its *ballot*. With --state, the ballot is on disk
//   before the member confirms, so that a restart gives no second vote (as votedFor in Raft).
//
// docs/protocol.md, "Complete and partial results", states the limits.

namespace hogwild::sgd {

/// Lists the members of one run by name, and decides whether a majority has confirmed its result.
///
/// Thread safety: network thread only.
class Quorum {
 public:
  /// `members` come from the snapshot from which this member, called `name`, enters the run.
  /// `ballot` comes from its checkpoint.
  Quorum(std::string name, bool has_vote, std::uint64_t ballot,
         const std::vector<RunMember>& members);

  /// Records that the member `id` is in the run or is joining it, and what its heartbeat says.
  void note_member(PeerId id, const Peer& peer);
  /// Drops the member `id`, which has resigned or has been removed.
  void remove(PeerId id);
  /// Takes a vote if enough `peers` know of this member. Returns true if that is a change.
  bool try_gain_vote(const Peers& peers);
  /// Gives up this member's vote for good.
  void give_up_vote();
  /// Makes the final record with the id `record` this member's ballot. Gives up the vote if another
  /// record is the ballot already.
  void vote_for(std::uint64_t record);
  /// Records that the write of a checkpoint with the ballot has ended, or is no longer awaited.
  /// Gives up the vote unless the ballot `is_saved`.
  void settle_ballot(bool is_saved);

  [[nodiscard]] bool has_vote() const { return has_vote_; }
  /// Returns the id of the first final record that this member has voted for, or 0.
  [[nodiscard]] std::uint64_t ballot() const { return ballot_; }
  /// Returns true from the first vote_for() until settle_ballot().
  [[nodiscard]] bool is_ballot_pending() const { return is_ballot_pending_; }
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
  /// Returns a number that grows whenever the names, this member's vote or its ballot change.
  [[nodiscard]] std::uint64_t version() const { return version_; }

 private:
  std::string name_;
  std::map<std::string, RunMember> others_;
  bool has_vote_;
  bool may_gain_vote_ = true;
  std::uint64_t ballot_;
  bool is_ballot_pending_ = false;
  std::uint64_t version_ = 0;
};

}  // namespace hogwild::sgd
