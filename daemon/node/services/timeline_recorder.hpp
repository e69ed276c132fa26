#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "daemon/node/context/node_context.hpp"
#include "daemon/report/run_timeline.hpp"

namespace hogwild::daemon {

/// Records the throughput of each member and the changes of the cluster during a run, for the web
/// page and the report.
///
/// Every heartbeat carries its sender's rate, so each node records the whole cluster without extra
/// traffic. The timeline begins when this node enters the run.
///
/// Thread safety: network thread only.
class TimelineRecorder {
 public:
  explicit TimelineRecorder(NodeContext& context) : context_(context) {}

  /// Discards the timeline of any earlier run, and records the run that this node has just entered.
  void start();
  /// Records an event at the current time; see http::TimelineEvent for the arguments. Does nothing
  /// before the node has entered a run, or after the run has its final model.
  void record_event(std::string_view change, std::string name, std::string detail);

  /// Returns the timeline of the current run. It is empty without a run.
  [[nodiscard]] http::Timeline timeline() const { return timeline_.to_response(); }

 private:
  void schedule_sample();
  void sample();
  [[nodiscard]] std::vector<NodeRate> current_rates(Instant now) const;

  NodeContext& context_;
  RunTimeline timeline_;
  double sampled_at_s_ = 0;  ///< The time in the run of the last sample.
  bool is_sampling_ = false;
};

}  // namespace hogwild::daemon
