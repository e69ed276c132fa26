#pragma once

#include <cstdint>
#include <optional>

#include "daemon/log/progress_display.hpp"
#include "daemon/node/context/node_context.hpp"
#include "daemon/node/services/data_loader.hpp"

namespace hogwild::daemon {

/// Finds out how far the work of a node is, for its status and its log.
///
/// Thread safety: network thread only.
class ProgressMonitor {
 public:
  /// Both arguments must outlive the monitor.
  ProgressMonitor(NodeContext& context, DataLoader& loader) : context_(context), loader_(loader) {}

  /// Logs the progress if a line is due, and repeats that twice per second.
  void poll();
  /// Returns the progress of the current stage, or nullopt if the node has no work.
  [[nodiscard]] std::optional<http::ProgressInfo> observe();
  /// Returns the latest exact pass of the cluster, and the members that work on it. Returns nullopt
  /// unless the exact passes are under way.
  [[nodiscard]] std::optional<http::RefinementInfo> describe_refinement() const;
  /// Returns the number of exact passes that the cluster has begun. It does not fall if a new
  /// coordinator repeats some of them.
  [[nodiscard]] std::uint64_t count_exact_passes() const;
  /// Returns for how long no member of the run has made progress, between the end of SGD and the
  /// result. Work within a long pass counts as progress. Returns 0 at all other times.
  [[nodiscard]] double finishing_idle_s() const;

 private:
  [[nodiscard]] sgd::StageProgress read_stage(Instant now) const;
  [[nodiscard]] sgd::StageProgress read_finishing_stage() const;
  [[nodiscard]] bool is_finishing() const;
  void observe_activity(Instant now);

  NodeContext& context_;
  DataLoader& loader_;
  ProgressTracker tracker_;
  ProgressSchedule schedule_;
  std::uint64_t max_pass_ = 0;        ///< The highest pass that a poll has seen.
  std::uint64_t activity_ = 0;        ///< A number that changes whenever a member makes progress.
  Instant active_at_ = Clock::now();  ///< The last poll that has seen no standstill.
};

}  // namespace hogwild::daemon
