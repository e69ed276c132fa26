#pragma once

// The sum over all partitions (sgd/job/stages/row_sums.hpp) on the network.
//
// The leader gives each partition to one of its readers. A reader's partitions and the request make
// up a *task*. Tasks and answers can be as large as the model, so both travel as ordinary TCP
// transfers, in which the receiver asks for each chunk:
//
//     leader (SumCollector)                member (SumServer)
//       answer to task 7?      ───►        busy
//       the task               ◄───        task 7?
//       answer to task 7?      ───►        busy, while it computes
//       answer to task 7?      ───►        the answer
//
// The first question is thus the order, and its repetition finds a member that has failed. Only the
// leader knows which partitions are missing. An all-reduce would spare its link, but every member
// would then have state to recover.

#include <cstdint>
#include <memory>
#include <optional>
#include <set>
#include <vector>

#include "sgd/run/state/run_context.hpp"
#include "sgd/run/state/transfer.hpp"

namespace hogwild::sgd {

/// Collects one sum at a time for the final evaluation of this member.
///
/// Invariants:
/// * Each partition with rows is unassigned, in one task, or in the total. The total is passed on
///   only when it has all of them.
/// * Answers are added in the order of their tasks, so equal assignments give equal bits.
///
/// Thread safety: network thread only.
class SumCollector {
 public:
  /// `run` must outlive this object.
  explicit SumCollector(RunContext& run) : run_(run), owners_(run.partitions().size()) {}

  /// Starts a sum, which ends with a ContinueEvaluation command. REQUIRES: no sum is under way.
  void start(SumRequest request, Instant now);
  /// Assigns the missing partitions, and fetches and adds the answers. Returns a wait if some
  /// partition has no working reader. After --join-timeout, the sum then ends without a total.
  [[nodiscard]] std::optional<Wait> on_tick(Instant now, RunOutbox& out);
  /// Returns the encoded SumTask with `id`, which `member` has asked for.
  [[nodiscard]] std::expected<OfferedData, Unavailable> find_task(PeerId member, std::uint64_t id,
                                                                  Instant now);
  /// Handles the response to the TCP request `token`. Returns false if that was not its request.
  bool on_response(std::uint64_t token, std::optional<std::span<const std::byte>> response,
                   Instant now);
  /// Makes each sum from now on end without a total where it would otherwise wait.
  void stop_waiting() { may_wait_ = false; }
  [[nodiscard]] bool may_wait() const { return may_wait_; }

 private:
  struct Task;
  struct Sum;

  [[nodiscard]] std::vector<PeerId> choose_readers(const Partition& partition) const;
  [[nodiscard]] std::vector<PeerId> divide_among(std::vector<PeerId> readers) const;
  void assign_partitions(Instant now, RunOutbox& out);
  void start_task(PeerId member, PartitionSet partitions, Instant now, RunOutbox& out);
  void compute_locally(const std::shared_ptr<Task>& task, RunOutbox& out);
  void encode_request(RunOutbox& out);
  void check_member(Task& task, Instant now);
  void retire_tasks(Instant now);
  void fetch_answers(Instant now, RunOutbox& out);
  void add_answers(RunOutbox& out);
  [[nodiscard]] std::optional<Wait> find_wait() const;
  void end_sum(std::optional<SumAnswer> total, RunOutbox& out);

  RunContext& run_;
  std::shared_ptr<Sum> sum_;  ///< Shared with the jobs that work on it. Null between two sums.
  /// The member that last got each partition, or 0. It keeps it, because it has parsed the rows.
  std::vector<PeerId> owners_;
  /// The members that stalled, or failed twice in a sum. They get only partitions of their own.
  std::set<PeerId> suspects_;
  bool may_wait_ = true;
};

}  // namespace hogwild::sgd
