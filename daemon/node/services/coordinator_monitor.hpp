#pragma once

#include <initializer_list>

#include "daemon/log/log_line.hpp"
#include "daemon/node/context/node_context.hpp"
#include "daemon/node/services/timeline_recorder.hpp"
#include "sgd/base/ids.hpp"
#include "sgd/cluster/messages/events.hpp"

namespace hogwild::daemon {

/// Reports each change of the run's coordinator to both the log and the timeline. The coordinator
/// that this node finds when it enters the run is no change, and so is not in the timeline.
///
/// Thread safety: network thread only.
class CoordinatorMonitor {
 public:
  CoordinatorMonitor(NodeContext& context, TimelineRecorder& timeline)
      : context_(context), timeline_(timeline) {}

  /// Reports the result of an election in a synchronous run.
  void on_election(const sgd::notice::CoordinatorChanged& election);
  /// Reports the `current` coordinator of an asynchronous run if it is new. Such a run has no
  /// elections, only a ranking of its members, so call this regularly.
  void observe(sgd::PeerId current);

 private:
  /// Logs `fields`, and adds an event to the timeline if `peer` replaces another coordinator.
  void announce(sgd::PeerId peer, std::initializer_list<LogField> fields);

  NodeContext& context_;
  TimelineRecorder& timeline_;
  sgd::PeerId coordinator_ = 0;  ///< The last known coordinator, or 0.
  /// True once all peers have been seen in a run. Until then, the ranking may lack some of them.
  bool has_ranked_all_peers_ = false;
};

}  // namespace hogwild::daemon
