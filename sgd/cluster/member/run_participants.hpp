#pragma once

#include <cstdint>
#include <map>
#include <span>
#include <string>
#include <vector>

#include "sgd/cluster/member/peers.hpp"
#include "sgd/cluster/messages/snapshot.hpp"

namespace hogwild::sgd {

/// Lists by name every member that may be training this member's job, including members that have
/// died or stopped responding. The list is used to name lost members in the report, and to let a
/// restarted member wait briefly for the others.
///
/// The list begins before the run does, because a member that is cut off while it loads its rows
/// can start a run of its own. A process that takes the name of an earlier process replaces it.
///
/// Thread safety: network thread only.
class RunParticipants {
 public:
  /// `id` and `name` identify this member.
  RunParticipants(PeerId id, std::string name);

  /// Adds the members that have `joined`. Drops the members that have left the cluster, or have
  /// been removed from it, without ever confirming a result.
  void on_members_changed(const Peers& peers, std::span<const PeerId> joined);
  /// Records the newest heartbeat of `peer`, whose id is `id`.
  void on_heartbeat(PeerId id, const Peer& peer);
  /// Drops the process `id` with the name `name`, which cannot be training this member's job.
  void drop(PeerId id, const std::string& name);
  /// Drops the members that are not among the live `peers`, unless a run is known to be under way.
  void drop_absent(const Peers& peers);
  /// Adopts the `members` of the snapshot from which this member enters a run of the job `job_key`.
  /// Keeps the known members that the snapshot lacks, and newer knowledge of the live `peers`.
  void enter_run(std::vector<RunMember> members, SnapshotSource source, std::uint64_t job_key,
                 const Peers& peers);

  /// Returns true if process `id` is the most recent member of the run with the name `name`.
  [[nodiscard]] bool contains(PeerId id, const std::string& name) const;
  /// Returns the other members that have entered a run of this member's job, sorted by name.
  [[nodiscard]] std::vector<RunMember> list_entered() const;
  /// Returns the other members that are not known to train a different job, sorted by name.
  [[nodiscard]] std::vector<RunMember> others() const;
  /// Returns others(), followed by self(). This is the list that a snapshot stores.
  [[nodiscard]] std::vector<RunMember> list_all() const;
  [[nodiscard]] const RunMember& self() const { return self_; }

 private:
  [[nodiscard]] RunMember* find_or_add(PeerId id, const std::string& name);
  void set_result(RunMember& member, const ResultId& result) const;

  RunMember self_;
  std::map<std::string, RunMember> others_;
  std::uint64_t last_arrival_ = 1;  ///< The highest RunMember::arrival so far.
};

/// Returns true if the `holders` of a result outnumber the `lost` members, which may have another
/// result. As with a majority quorum, this is true for at most one result of a job.
///
/// A holder counts only if it had arrived when each lost member was last heard from. Otherwise,
/// both sides could become a majority by adding members. A holder that has withdrawn an earlier
/// confirmation counts against the result, because it may be part of the earlier result's majority.
/// REQUIRES: the first holder is the local member.
[[nodiscard]] bool is_majority(std::span<const RunMember> holders, std::span<const RunMember> lost);

}  // namespace hogwild::sgd
