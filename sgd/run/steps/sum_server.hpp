#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>

#include "sgd/run/state/run_context.hpp"
#include "sgd/run/state/transfer.hpp"

namespace hogwild::sgd {

/// Computes this member's part of the sums that a leader collects; see sum_collector.hpp.
///
/// It keeps one task for each member that asks, so two members that both lead do not starve each
/// other. It may forget any task, because the next request for the answer starts it again.
///
/// Thread safety: network thread only.
class SumServer {
 public:
  /// `run` must outlive this object.
  explicit SumServer(RunContext& run) : run_(run) {}

  /// Returns the encoded answer to the task `id` of `leader`. Starts that task if it is new.
  [[nodiscard]] std::expected<OfferedData, Unavailable> find_answer(PeerId leader, std::uint64_t id,
                                                                    Instant now);
  /// Handles the response to the TCP request `token`. Returns false if that was not its request.
  bool on_response(std::uint64_t token, std::optional<std::span<const std::byte>> response,
                   Instant now);
  /// Downloads the tasks, and adds a ComputeSum command to `out` for one of them at a time.
  void on_tick(Instant now, RunOutbox& out);

  [[nodiscard]] bool is_computing() const { return computing_ != nullptr; }

 private:
  struct Task;

  void compute(const std::shared_ptr<Task>& task, RunOutbox& out);

  RunContext& run_;
  std::map<PeerId, std::shared_ptr<Task>> tasks_;  ///< By leader.
  std::shared_ptr<Task> computing_;                ///< Its leader may have replaced it since.
};

}  // namespace hogwild::sgd
