#pragma once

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

 private:
  [[nodiscard]] sgd::StageProgress read_stage(Instant now) const;

  NodeContext& context_;
  DataLoader& loader_;
  ProgressTracker tracker_;
  ProgressSchedule schedule_;
};

}  // namespace hogwild::daemon
