#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <vector>

#include "sgd/cluster/member/run_context.hpp"
#include "sgd/cluster/member/transfer.hpp"

namespace hogwild::sgd {

/// Computes this member's part of the reductions that a leader collects; see collector.hpp.
///
/// It keeps one task for each member that asks, so two members that both lead do not starve each
/// other. It may drop any task, because the next request for the answer starts it again. Dropping a
/// task also interrupts its computation.
///
/// Thread safety: network thread only.
class ReduceServer {
 public:
  /// Creates a server for the statistics before a run. `local` must outlive it.
  explicit ReduceServer(LocalMember& local) : local_(local) {}
  /// Drops all tasks, and serves the reductions of `run`, which must live until the next call.
  void enter_run(RunContext& run);

  /// Returns the encoded answer to the task `id` of `leader`. Starts that task if it is new.
  [[nodiscard]] std::expected<OfferedData, Unavailable> find_answer(PeerId leader, std::uint64_t id,
                                                                    Instant now);
  /// Starts a task of this member's own reduction, for which nothing is encoded.
  void start_own_task(PartitionSet partitions, std::shared_ptr<const ReduceRequest> request);
  /// Moves the answer to that task out of this object.
  [[nodiscard]] std::expected<ReduceAnswer, Unavailable> take_own_answer();
  /// Drops the task of `leader`, if it has one.
  void drop(PeerId leader);
  void drop_all();

  /// Handles the response to the TCP request `token`. Returns false if that was not its request.
  bool on_response(std::uint64_t token, std::optional<std::span<const std::byte>> response,
                   Instant now);
  /// Downloads the tasks, and adds the command that computes one of them at a time to `out`.
  void on_tick(Instant now, RunOutbox& out);
  /// Returns true if the task of `leader` has ended, and `leader` has not asked for it since.
  [[nodiscard]] bool has_unread_answer(PeerId leader) const;
  /// Returns the leaders whose tasks have ended since the last call. Call it after on_tick().
  [[nodiscard]] std::vector<PeerId> take_leaders_to_notify();

  [[nodiscard]] bool is_computing() const { return computing_ != nullptr; }

 private:
  struct Task;

  [[nodiscard]] bool has_rows() const;
  void drop_idle_tasks(Instant now);
  void compute_reduction(const std::shared_ptr<Task>& task, RunOutbox& out);
  void compute_statistics(const std::shared_ptr<Task>& task, RunOutbox& out);

  LocalMember& local_;
  RunContext* run_ = nullptr;
  ReduceFormat format_;
  std::map<PeerId, std::shared_ptr<Task>> tasks_;  ///< By leader.
  std::shared_ptr<Task> computing_;                ///< It may have been dropped since.
};

}  // namespace hogwild::sgd
