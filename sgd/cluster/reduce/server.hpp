#pragma once

#include <map>
#include <memory>

#include "sgd/cluster/reduce/tree_sum.hpp"
#include "sgd/cluster/state/coverage.hpp"

namespace hogwild::sgd {

/// Executes reduction tasks. It computes this member's share, and forwards the remaining shares to
/// its children in the tree; see collector.hpp.
///
/// It keeps one task per requesting member, so that two simultaneous coordinators do not starve
/// each other. Dropping a task interrupts its computation and closes its connections.
///
/// Thread safety: network thread only.
class ReduceServer {
 public:
  /// Creates a server. Until enter_run() is called, the server can only compute data statistics.
  /// `local` must outlive the server.
  explicit ReduceServer(LocalMember& local) : local_(local) {}
  /// Drops all tasks, and starts serving the reductions of a run. The arguments must remain valid
  /// until the next call.
  void enter_run(RunState& state, const Coverage& coverage);

  /// Accepts `rpc_stream`, which carries the next task from `parent`. The stream is dropped if this
  /// member cannot answer the task.
  void accept(PeerId parent, std::shared_ptr<RpcStream> rpc_stream, Instant now);
  /// Queues the computation of the sum over `partitions`. `parent` is the member that requested the
  /// sum, and may be this member.
  [[nodiscard]] std::shared_ptr<OwnAnswer> start_computation(
      PeerId parent, PartitionSet partitions, std::shared_ptr<const ReduceRequest> request);
  /// Drops any task and computation that `parent` has requested.
  void drop(PeerId parent);
  void drop_all();

  /// Sends any completed answer, and adds the command for the next computation to `out`.
  void on_tick(Instant now, RunOutbox& out);
  [[nodiscard]] bool is_computing() const { return computing_ != nullptr; }

 private:
  struct Task;
  struct Computation;

  void receive_task(PeerId parent, Instant now, RunOutbox& out);
  void start_task(PeerId parent, ReduceTask decoded, Instant now);
  void respond(PeerId parent, Instant now, RunOutbox& out);
  void compute_next(Instant now, RunOutbox& out);
  void compute_reduction(const std::shared_ptr<Computation>& work, RunOutbox& out);
  void compute_statistics(Computation& work, RunOutbox& out);
  void read_segments(Computation& work, RunOutbox& out);

  LocalMember& local_;
  /// The state of the current run. This pointer and `coverage_` are null before the first run.
  RunState* state_ = nullptr;
  const Coverage* coverage_ = nullptr;
  ReduceFormat format_;
  std::map<PeerId, std::shared_ptr<Task>> tasks_;  ///< Tasks, keyed by parent.
  /// Unfinished computations, keyed by parent.
  std::map<PeerId, std::shared_ptr<Computation>> computations_;
  /// The computation that is currently running. It may have been dropped after it started.
  std::shared_ptr<Computation> computing_;
};

}  // namespace hogwild::sgd
