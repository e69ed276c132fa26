#pragma once

#include <map>
#include <memory>

#include "sgd/cluster/reduce/tree_sum.hpp"
#include "sgd/cluster/state/coverage.hpp"

namespace hogwild::sgd {

/// Answers the tasks of reductions: it computes this member's share, and passes the other shares on
/// to its children; see collector.hpp.
///
/// It keeps one task for each member that asks, so two members that both lead do not starve each
/// other. Dropping a task interrupts its computation, and closes its connections.
///
/// Thread safety: network thread only.
class ReduceServer {
 public:
  /// Creates a server for the statistics before a run. `local` must outlive it.
  explicit ReduceServer(LocalMember& local) : local_(local) {}
  /// Drops all tasks, and serves the reductions of a run. The arguments must live until the next
  /// call.
  void enter_run(RunState& state, const Coverage& coverage);

  /// Keeps `rpc_stream`, which brings the next task of `parent`,
  /// unless this member cannot answer it.
  void accept(PeerId parent, std::shared_ptr<RpcStream> rpc_stream, Instant now);
  /// Queues the sum over this member's `partitions` for `parent`, which may be this member.
  [[nodiscard]] std::shared_ptr<OwnAnswer> start_computation(
      PeerId parent, PartitionSet partitions, std::shared_ptr<const ReduceRequest> request);
  /// Drops the task and the computation of `parent`, if it has any.
  void drop(PeerId parent);
  void drop_all();

  /// Sends the answer that is ready, and adds the command that computes the next one to `out`.
  void on_tick(Instant now, RunOutbox& out);
  [[nodiscard]] bool is_computing() const { return computing_ != nullptr; }

 private:
  struct Task;
  struct Computation;

  void decode_task(PeerId parent, RunOutbox& out);
  void start_task(PeerId parent, ReduceTask decoded, Instant now, RunOutbox& out);
  void respond(PeerId parent, Instant now, RunOutbox& out);
  void compute_next(Instant now, RunOutbox& out);
  void compute_reduction(const std::shared_ptr<Computation>& work, RunOutbox& out);
  void compute_statistics(Computation& work, RunOutbox& out);
  void read_segments(Computation& work, RunOutbox& out);

  LocalMember& local_;
  RunState* state_ = nullptr;  ///< Null before the first run, like `coverage_`.
  const Coverage* coverage_ = nullptr;
  ReduceFormat format_;
  std::map<PeerId, std::shared_ptr<Task>> tasks_;                ///< By parent.
  std::map<PeerId, std::shared_ptr<Computation>> computations_;  ///< By parent; not yet done.
  /// The computation that is running, which may have been dropped since it began.
  std::shared_ptr<Computation> computing_;
};

}  // namespace hogwild::sgd
