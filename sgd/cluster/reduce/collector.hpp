#pragma once

// The sum over all partitions (sgd/job/stages/reduction.hpp) on the network.
//
// The leader gives each partition to one of its readers. A reader's partitions and the request make
// up a *task*. Tasks and answers can be as large as the model, so both travel as ordinary TCP
// transfers, in which the receiver asks for each chunk:
//
//     leader (ReduceCollector)                member (ReduceServer)
//       answer to task 7?      ───►        busy
//       the task               ◄───        task 7?
//       answer to task 7?      ───►        busy, while it computes
//                              ◄───        heartbeat: the answer is ready
//       answer to task 7?      ───►        the answer
//
// The first question is thus the order, and its repetition finds a member that has failed. Only the
// leader knows which partitions are missing. An all-reduce would spare its link, but every member
// would then have state to recover.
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
/// * Each partition is unassigned, in one task that is no trial, or in the total. The total is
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
  /// Assigns the missing partitions to the live `readers`, and fetches and adds their answers.
  /// Returns the total once it is complete. REQUIRES: a reduction is under way.
  [[nodiscard]] std::optional<ReduceAnswer> on_tick(const std::vector<PeerId>& readers, Instant now,
                                                    RunOutbox& out);
  /// Returns the encoded ReduceTask with `id`, which `member` has asked for.
  [[nodiscard]] std::expected<OfferedData, Unavailable> find_task(PeerId member, std::uint64_t id,
                                                                  Instant now);
  /// Handles the response to the TCP request `token`. Returns false if that was not its request.
  bool on_response(std::uint64_t token, std::optional<std::span<const std::byte>> response,
                   Instant now);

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
  struct Task;
  struct Reduction;

  void assign_partitions(Instant now, RunOutbox& out);
  std::shared_ptr<Task> start_task(PeerId member, PartitionSet partitions, Instant now,
                                   RunOutbox& out);
  void poll(Task& task, Instant now);
  void review_pending_tasks(Instant now);
  void bypass_stragglers(Instant now);
  void retire_tasks(Instant now);
  void fetch_answers(Instant now, RunOutbox& out);
  void add_answers(RunOutbox& out);

  LocalMember& local_;
  ReduceServer& server_;
  ReduceFormat format_;
  ReduceOwners owners_;
  std::shared_ptr<Reduction>
      reduction_;  ///< Shared with the jobs that work on it. Null between two reductions.
  /// The unanswered task of each member, which keeps only one. A trial may outlast its reduction.
  std::map<PeerId, std::shared_ptr<Task>> pending_;
};

}  // namespace hogwild::sgd
