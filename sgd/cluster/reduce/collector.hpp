#pragma once

// The sum over all partitions (sgd/job/stages/reduction.hpp) on the network.
//
// The leader gives each partition to one of its readers. A reader's partitions and the request make
// up a *task*. A task is one TCP request, and its answer is the response. Only the leader knows
// which partitions are missing. An all-reduce would spare its link, but every member would then
// have state to recover.
//
// A member that fails or is slow loses its partitions to other readers. It still gets its task, but
// as a *trial*, for which no reduction waits. Once it answers a trial, it has its partitions back.
// So a joiner parses its share while the previous owners go on summing it.

#include <chrono>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <vector>

#include "sgd/cluster/reduce/owners.hpp"
#include "sgd/cluster/reduce/server.hpp"

namespace hogwild::sgd {

/// Collects one reduction at a time for this member: the statistics for a new run, or a reduction
/// of its final evaluation. It never gives up; its caller decides how long to wait.
///
/// Invariants:
/// * Each partition is unassigned, in one task that is no trial, being added, or in the total. The
/// total is
///   returned only when it has all of them.
/// * Answers are added in the order of their tasks, so equal assignments give equal bits.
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
  /// The partitions that one member is asked to sum.
  struct Task {
    PeerId member;
    PartitionSet partitions;
    Instant started_at;
    Instant active_at = started_at;           ///< The last sign that the member works on the task.
    std::optional<std::uint64_t> progress{};  ///< The member's progress counter at `active_at`.
    std::shared_ptr<Exchange> exchange{};     ///< Set for the task of another member.
    std::shared_ptr<OwnAnswer> own{};         ///< Set for the task of this member.

    [[nodiscard]] bool is_answered() const {
      return own ? own->is_done && own->answer : exchange->has_arrived();
    }
    /// Returns true if the answer has at least begun to arrive.
    [[nodiscard]] bool is_computed() const {
      return is_answered() || (exchange && exchange->buffered_bytes() > 0);
    }
  };
  struct Answer;
  struct Reduction;

  void assign_partitions(Instant now, RunOutbox& out);
  [[nodiscard]] Task start_task(PeerId member, PartitionSet partitions, Instant now,
                                RunOutbox& out);
  void send_request(const Task& task, RunOutbox& out);
  [[nodiscard]] bool has_failed(const Task& task, Instant now) const;
  void watch_progress(Task& task, Instant now);
  void bypass_stragglers(Instant now);
  void review_tasks(Instant now);
  void ask_again(PeerId member, const PartitionSet& partitions, Instant now);
  void make_room_for_answers(Instant now);
  void add_answers(RunOutbox& out);
  void on_added(const Answer& answer, Instant now, RunOutbox& out);

  LocalMember& local_;
  ReduceServer& server_;
  ReduceFormat format_;
  ReduceOwners owners_;
  /// Shared with the jobs that work on it. Null between two reductions.
  std::shared_ptr<Reduction> reduction_;
  std::map<PeerId, Task> trials_;  ///< A trial may outlast its reduction.
};

}  // namespace hogwild::sgd
