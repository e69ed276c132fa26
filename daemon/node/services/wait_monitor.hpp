#pragma once

#include <optional>
#include <string>

#include "daemon/node/context/node_context.hpp"
#include "daemon/node/context/seeds.hpp"
#include "daemon/node/services/data_loader.hpp"
#include "daemon/node/services/progress_monitor.hpp"
#include "daemon/node/services/results.hpp"
#include "http/api/types.hpp"

namespace hogwild::daemon {

/// Describes what a node is waiting for, both for programs and for users.
struct WaitStatus {
  /// The machine-readable reason.
  http::WaitReason reason;
  /// A phrase that completes "is waiting for", such as "2 more nodes (1 of 3, see --expect)".
  std::string text;
  /// The address and the cause of the failed join. Set only with WaitReason::kJoin.
  std::optional<std::string> join_error{};
};

/// Shows and logs what the node waits for, and tells the run when the node's own work progresses.
///
/// Thread safety: network thread only.
class WaitMonitor {
 public:
  /// Creates a monitor that queries `seeds` for the progress of joining, `loader` for that of
  /// loading data, `progress` for that of the exact passes, and `results` for that of saving the
  /// model. All arguments must outlive it.
  WaitMonitor(NodeContext& context, const SeedJoiner& seeds, const DataLoader& loader,
              const ProgressMonitor& progress, const RunResults& results)
      : context_(context), seeds_(seeds), loader_(loader), progress_(progress), results_(results) {}

  /// Starts to poll once per second. Logs the wait when it changes and every 30 s.
  void start();
  /// Returns the condition that the node is waiting for, or std::nullopt if it is not waiting.
  [[nodiscard]] std::optional<WaitStatus> status() const;
  /// Returns true if the node is still trying to reach a peer through --join.
  [[nodiscard]] bool is_joining() const;
  /// Logs a warning if this node has met members with another protocol version, because a new run
  /// does not continue their work. Call it when this node creates a run.
  void warn_of_other_version() const;

 private:
  void poll();
  void report_progress(Instant now);
  [[nodiscard]] bool has_nothing_to_observe(Instant now) const;
  void log_wait_if_due(Instant now);
  void log_join_failure() const;
  [[nodiscard]] std::string describe_join_failure() const;

  NodeContext& context_;
  const SeedJoiner& seeds_;
  const DataLoader& loader_;
  const ProgressMonitor& progress_;
  const RunResults& results_;
  std::chrono::nanoseconds cpu_time_{};  ///< The CPU time of the other threads at the last poll.
  std::uint64_t loaded_ = 0;             ///< The progress of the loader at the last poll.
  std::string logged_text_;
  Instant logged_at_{};
};

/// Says why a peer refuses the messages of a node with these `options`, and what to do about it.
[[nodiscard]] std::string describe_refusal(const RefusalEvent& refusal, const NodeOptions& options);

}  // namespace hogwild::daemon
