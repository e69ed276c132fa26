#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <utility>
#include <vector>

#include "sgd/cluster/member/local_member.hpp"

namespace hogwild::sgd {

/// Decides which member sums each partition. When there are no failures, assign_owners() determines
/// the owner. A *suspect* is a member that has failed or is overdue, and is assigned only
/// partitions that no other member can read. A *relieved* member has been persistently slow, and is
/// assigned partitions only if all other members are suspects.
///
/// Thread safety: network thread only.
class ReduceOwners {
 public:
  /// Assigns owners to `partitions`, for collecting statistics before a run exists. `local` must
  /// outlive this object.
  ReduceOwners(const LocalMember& local, std::vector<Partition> partitions)
      : local_(&local), partitions_(std::move(partitions)) {}
  /// Assigns owners to the partitions of the run described by `spec`.
  ReduceOwners(const LocalMember& local, const RunSpec& spec);

  /// Sets the readers, which are the live members that have rows. On each tick, call this before
  /// any other method.
  void set_readers(const std::vector<PeerId>& readers);
  void set_suspect(PeerId member, bool is_suspect);
  /// Records that `member` has parsed `partitions`. Before a run exists, `member` also becomes the
  /// owner of those partitions.
  void note_loaded(PeerId member, const PartitionSet& partitions);
  /// Permanently reassigns the partitions of `member` to the other readers. Returns false, and
  /// changes nothing, if that would leave more than half of the readers idle. Without this limit,
  /// random delays could exclude one reader after another.
  [[nodiscard]] bool try_relieve(PeerId member);

  [[nodiscard]] const std::vector<Partition>& partitions() const { return partitions_; }
  /// Returns the member that should sum the partition `index`, or 0 if it has no reader.
  [[nodiscard]] PeerId owner(std::uint32_t index) const { return owners_[index]; }
  [[nodiscard]] bool is_suspect(PeerId member) const { return suspects_.contains(member); }
  [[nodiscard]] bool is_relieved(PeerId member) const { return relieved_.contains(member); }
  /// Returns, for each suspect, the partitions that have been reassigned to other members.
  [[nodiscard]] std::map<PeerId, PartitionSet> find_lost_shares() const;
  /// Returns the fraction of all rows assigned to each owner.
  [[nodiscard]] std::map<PeerId, double> compute_loads() const;
  /// Estimates how many seconds the other readers would need to read the partitions of `members`.
  /// Returns nullopt if the partitions cannot be reassigned.
  [[nodiscard]] std::optional<double> estimate_move_s(const std::set<PeerId>& members) const;

 private:
  [[nodiscard]] std::uint64_t find_name_key(PeerId member) const;
  [[nodiscard]] std::vector<PeerId> divide(const std::set<PeerId>& avoided) const;
  [[nodiscard]] std::map<std::uint64_t, PeerId> choose_by_key(std::vector<PeerId> members) const;

  const LocalMember* local_;
  std::vector<Partition> partitions_;
  bool has_run_ = false;
  /// The time, in seconds per byte, that a member needs to read a segment for the first time.
  double reading_s_per_byte_ = 0;
  /// The maximum number of members that own partitions. Set only if all members train on all rows.
  std::optional<std::size_t> max_owners_;
  std::vector<PeerId> initial_members_;
  std::vector<PeerId> given_readers_;  ///< The list most recently passed to set_readers().
  /// The readers: this member first, then the others in order of succession.
  std::vector<PeerId> readers_;
  std::set<PeerId> suspects_;
  std::set<PeerId> relieved_;
  /// The owner of each partition, as computed by divide(suspects_).
  std::vector<PeerId> owners_ = std::vector<PeerId>(partitions_.size());
  /// Records which members have parsed which partitions, as (member, partition index) pairs.
  std::set<std::pair<PeerId, std::uint32_t>> loaded_;
};

}  // namespace hogwild::sgd
