#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <vector>

#include "sgd/cluster/member/run_context.hpp"
#include "sgd/cluster/member/transfer.hpp"

namespace hogwild::sgd {

/// The result of a task that a leader has given to itself.
struct OwnAnswer {
  bool is_done = false;
  std::optional<ReduceAnswer> answer;  ///< Absent after a failure. Read it only if `is_done`.
};

/// Computes this member's part of the reductions that a leader collects; see collector.hpp.
///
/// It keeps one task for each member that asks, so two members that both lead do not starve each
/// other. Dropping a task interrupts its computation, and fails the leader's request.
///
/// Thread safety: network thread only.
class ReduceServer {
 public:
  /// Creates a server for the statistics before a run. `local` must outlive it.
  explicit ReduceServer(LocalMember& local) : local_(local) {}
  /// Drops all tasks, and serves the reductions of `run`, which must live until the next call.
  void enter_run(RunContext& run);

  /// Keeps `exchange`, which brings the next task of `leader`, unless this member cannot answer it.
  void accept(PeerId leader, std::shared_ptr<Exchange> exchange, Instant now);
  /// Starts a task of this member's own reduction, for which nothing is encoded.
  [[nodiscard]] std::shared_ptr<OwnAnswer> start_own_task(
      PartitionSet partitions, std::shared_ptr<const ReduceRequest> request);
  /// Drops the task of `leader`, if it has one.
  void drop(PeerId leader);
  void drop_all();

  /// Sends the answer that is ready, and adds the command that computes the next one to `out`.
  void on_tick(Instant now, RunOutbox& out);
  [[nodiscard]] bool is_computing() const { return computing_ != nullptr; }

 private:
  struct Task;

  [[nodiscard]] bool has_rows() const;
  void respond(Task& task);
  void compute_reduction(const std::shared_ptr<Task>& task, RunOutbox& out);
  void compute_statistics(const std::shared_ptr<Task>& task, RunOutbox& out);

  LocalMember& local_;
  RunContext* run_ = nullptr;
  ReduceFormat format_;
  std::map<PeerId, std::shared_ptr<Task>> tasks_;  ///< By leader.
  std::shared_ptr<Task> computing_;                ///< It may have been dropped since.
};

}  // namespace hogwild::sgd
