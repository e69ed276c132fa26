#pragma once

// sgd/cluster/reduce/ computes a reduction (sgd/job/stages/reduction.hpp) over the network.
//
// * ReduceCollector (this file) runs a reduction on the coordinator.
// * ReduceServer runs on every member, and executes the tasks that it receives.
// * TaskRelay passes a task on to a member's children while it is still arriving.
// * TreeSum is one node of the tree, and adds up the answers of its children.
// * ReduceOwners decides which member sums each partition.
// * PaceMonitor detects members that are persistently slow.
//
// The coordinator assigns each partition to a member that can read it. The partitions assigned to
// one member are its *share*, and the shares are arranged in a tree. A *task* consists of the
// request and the shares of one subtree, and is sent as a single TCP request. The receiver sums its
// own share, forwards the remaining shares to its children, and responds with the total and the
// list of partitions included in it. Only the coordinator handles failures, by requesting the
// missing partitions again. Each tree is used for only one reduction, so unlike in an all-reduce,
// members have no state to recover.
// Source: treeAggregate in Apache Spark.
//
// If a member fails or is overdue, its partitions are reassigned to other readers. The member still
// receives its task, but only as a *trial*, which the reduction does not wait for. Once it answers
// a trial, its partitions are returned to it. This also allows a joiner to parse its share while
// the previous owners continue to sum it.
//
// If a member is persistently slow, its partitions are reassigned permanently, as if it had died.
// This happens once the time lost waiting for it exceeds the time that other members would need to
// read its partitions. However many passes remain, this rule costs at most twice as much as the
// optimal choice.
// Source: the ski rental rule (Karlin et al., 1988).

#include <chrono>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <vector>

#include "sgd/cluster/reduce/owners.hpp"
#include "sgd/cluster/reduce/pace_monitor.hpp"
#include "sgd/cluster/reduce/server.hpp"

namespace hogwild::sgd {

/// Runs one reduction at a time on behalf of this member, either to collect the statistics for a
/// new run or as part of the final evaluation. It never times out; the caller decides how long to
/// wait.
///
/// Invariant: each partition is either unassigned, in one branch of the TreeSum, or included in the
/// total. The total is returned only when it includes every partition.
///
/// Thread safety: network thread only.
class ReduceCollector {
 public:
  /// Both arguments must outlive this object. `server` computes this member's own share.
  ReduceCollector(LocalMember& local, ReduceServer& server)
      : local_(local), server_(server), owners_(local, std::vector<Partition>()) {}

  /// Cancels the current reduction, and sets the format and partitions for later reductions.
  void reset(ReduceFormat format, ReduceOwners owners);
  /// Starts a reduction. REQUIRES: no reduction is under way.
  void start(std::shared_ptr<const ReduceRequest> request);
  /// Aborts the current reduction, if any, without producing a total.
  void cancel();
  /// Assigns the missing partitions to the live `readers`, and adds their answers.
  /// Returns the total once it is complete. REQUIRES: a reduction is under way.
  [[nodiscard]] std::optional<ReduceAnswer> on_tick(const std::vector<PeerId>& readers, Instant now,
                                                    RunOutbox& out);

  [[nodiscard]] const std::vector<Partition>& partitions() const { return owners_.partitions(); }
  /// Returns true if this member's own rows have been reassigned because it was too slow.
  [[nodiscard]] bool has_relieved_itself() const { return owners_.is_relieved(local_.id()); }
  /// Returns true if the current reduction depends on a member whose connections keep failing.
  [[nodiscard]] bool has_broken_link() const;

  // ── The state of the reduction after on_tick(). REQUIRES: a reduction is under way. ──
  /// Returns true if a missing partition has no reader.
  [[nodiscard]] bool lacks_reader() const;
  /// Returns the members whose answers are missing, which may include this member.
  [[nodiscard]] std::vector<PeerId> list_awaited_members() const;
  /// Returns the members that are failing or stalled, but that the reduction must still wait for
  /// because no other reader can replace them.
  [[nodiscard]] std::vector<PeerId> list_failing_members() const;
  /// Returns the longest time for which any member has been failing. Members that have reported
  /// progress are included.
  [[nodiscard]] std::chrono::nanoseconds failing_time() const;

 private:
  struct Reduction;

  [[nodiscard]] bool is_reproducible() const;
  void assign_partitions(const std::vector<PeerId>& readers, Instant now, RunOutbox& out);
  void start_trials(Instant now, RunOutbox& out);
  [[nodiscard]] std::set<PeerId> find_idle_readers(const std::vector<PeerId>& readers) const;
  [[nodiscard]] bool must_ask_directly(PeerId member) const;
  [[nodiscard]] std::vector<Share> take_shares(const std::set<PeerId>& idle);
  [[nodiscard]] std::vector<Share> take_batches(const std::set<PeerId>& idle, std::size_t readers);
  [[nodiscard]] Branch start_branch(Subtree shares, Instant now, RunOutbox& out);
  [[nodiscard]] std::set<PeerId> find_working_members(const Branch& branch) const;
  void watch_progress(const Branch& branch, Instant now);
  void bypass_stragglers(Instant now);
  void bypass_lone_workers(const std::vector<const Branch*>& computing, Instant now);
  void bypass_if_worthwhile(const std::set<PeerId>& overdue, Instant asked_at, Instant now);
  void note_members_on_standby(RunOutbox& out);
  void relieve_known_slow_members(const std::vector<PeerId>& readers, RunOutbox& out);
  void relieve_slow_members(std::vector<ShareTime> times, RunOutbox& out);
  void review_trials(Instant now);
  void withdraw_suspect_branches();
  void on_branch_ended(const BranchResult& result, Instant now);

  LocalMember& local_;
  ReduceServer& server_;
  ReduceFormat format_;
  ReduceOwners owners_;
  PaceMonitor pace_{local_.id()};
  std::shared_ptr<Reduction> reduction_;  ///< The current reduction, or null if there is none.
  /// Trial requests, used to check whether a failed or overdue member has recovered. A trial may
  /// outlive its reduction.
  std::map<PeerId, Branch> trials_;
  /// Members that failed to answer a task that another member forwarded to them.
  std::set<PeerId> unreached_;
  std::set<PeerId> on_probation_;  ///< Members that have been on standby during a pass.
};

}  // namespace hogwild::sgd
