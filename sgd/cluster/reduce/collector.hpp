#pragma once

// sgd/cluster/reduce/ computes a reduction (sgd/job/stages/reduction.hpp) over the network.
//
// * ReduceCollector (this file) runs a reduction on the coordinator.
// * ReduceServer answers tasks on every member.
// * TreeSum is one node of the tree, and adds up the answers of its children.
// * ReduceOwners decides which member sums each partition.
// * PaceMonitor finds the members that stay slow.
//
// The coordinator gives each partition to one of its readers, and arranges their *shares* in a
// tree. The shares of a subtree and the request make up a *task*, which is one TCP request. Its
// receiver sums its own share, passes the others on, and responds with the total and the partitions
// that it covers. Only the coordinator reacts to failures, by asking again for what is missing. No
// tree outlives its reduction, so unlike in an all-reduce, no member has state to recover. Source:
// treeAggregate of Apache Spark.
//
// A member that fails or is overdue loses its partitions to other readers. It still gets its task,
// but as a *trial*, for which no reduction waits. Once it answers a trial, it has its partitions
// back. So a joiner parses its share while the previous owners go on summing it.
//
// A member that stays slow loses its partitions for good, as after its death, once the wait for it
// has cost more than reading them elsewhere will. However many passes remain, that loses at most
// twice as much as the better choice. Source: the ski rental rule (Karlin et al., 1988).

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

/// Collects one reduction at a time for this member: the statistics for a new run, or a reduction
/// of its final evaluation. It never gives up; its caller decides how long to wait.
///
/// Invariant: each partition is unassigned, in one branch of the TreeSum, or in its total. The
/// total is returned only when it has all of them.
///
/// Thread safety: network thread only.
class ReduceCollector {
 public:
  /// Both arguments must outlive this object. `server` computes the tasks of this member.
  ReduceCollector(LocalMember& local, ReduceServer& server)
      : local_(local), server_(server), owners_(local, std::vector<Partition>()) {}

  /// Cancels the current reduction, and sets the format and the partitions of the next ones.
  void reset(ReduceFormat format, ReduceOwners owners);
  /// Starts a reduction. REQUIRES: no reduction is under way.
  void start(std::shared_ptr<const ReduceRequest> request);
  /// Ends the current reduction, if there is one, without a total.
  void cancel();
  /// Assigns the missing partitions to the live `readers`, and adds their answers.
  /// Returns the total once it is complete. REQUIRES: a reduction is under way.
  [[nodiscard]] std::optional<ReduceAnswer> on_tick(const std::vector<PeerId>& readers, Instant now,
                                                    RunOutbox& out);

  [[nodiscard]] const std::vector<Partition>& partitions() const { return owners_.partitions(); }
  /// Returns true if this member itself was so slow that the others have taken over its rows.
  [[nodiscard]] bool has_relieved_itself() const { return owners_.is_relieved(local_.id()); }
  /// Returns true if the current reduction needs a member to which connections keep failing.
  [[nodiscard]] bool has_broken_link() const;

  // ── The state of the reduction after on_tick(). REQUIRES: a reduction is under way. ──
  /// Returns true if a missing partition has no reader.
  [[nodiscard]] bool lacks_reader() const;
  /// Returns the members whose answers are missing, which may include this member.
  [[nodiscard]] std::vector<PeerId> list_awaited_members() const;
  /// Returns the awaited members that fail or stall, and that no other reader can replace.
  [[nodiscard]] std::vector<PeerId> list_failing_members() const;
  /// Returns the longest time for which one member has kept failing, whatever progress it showed.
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
  void bypass_if_worthwhile(const std::set<PeerId>& overdue, Instant asked_at, Instant now);
  void relieve_slow_predecessors(const std::vector<PeerId>& readers);
  void relieve_slow_members(std::vector<ShareTime> times, RunOutbox& out);
  void review_trials(Instant now);
  void withdraw_suspect_branches();
  void on_branch_ended(const BranchResult& result, Instant now);

  LocalMember& local_;
  ReduceServer& server_;
  ReduceFormat format_;
  ReduceOwners owners_;
  PaceMonitor pace_{local_.id()};
  std::shared_ptr<Reduction> reduction_;  ///< Null between two reductions.
  std::map<PeerId, Branch> trials_;       ///< A trial may outlast its reduction.
  std::set<PeerId> unreached_;  ///< The members from which another parent once got no answer.
};

}  // namespace hogwild::sgd
