#pragma once

#include <boost/describe/class.hpp>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

// The response types of `GET /v1/training/timeline`. The conventions of types.hpp apply.
namespace hogwild::http {

/// The throughput of one node over the course of a run.
struct NodeThroughput {
  /// The node's name, so a restarted node continues its series. Unset for the sum of the nodes that
  /// exceed the limit on the number of series.
  std::optional<std::string> name;
  /// The mean number of rows per second in each interval. Unset for an interval that was not
  /// observed, such as one before the responding node entered the run.
  std::vector<std::optional<std::uint64_t>> updates_per_second;
};
BOOST_DESCRIBE_STRUCT(NodeThroughput, (), (name, updates_per_second))

/// A change of the cluster during a run.
struct TimelineEvent {
  double t_seconds = 0;  ///< The time since the start of the run.
  /// "joined", "returned", "failed", "unreachable", "left", "coordinator" (the node became the
  /// coordinator) or "stopped" (the node ordered the end of training).
  std::string change;
  std::string name;    ///< The name of the node.
  std::string detail;  ///< The failure that the node reported when it left, or empty.
};
BOOST_DESCRIBE_STRUCT(TimelineEvent, (), (t_seconds, change, name, detail))

/// The throughput of each node and the changes of the cluster, from the start of a run.
struct Timeline {
  /// The length of each interval. Interval i starts at i × `interval_seconds`.
  double interval_seconds = 0;
  double end_seconds = 0;             ///< The end of the last interval, which may be incomplete.
  std::vector<NodeThroughput> nodes;  ///< In the order in which they began to train.
  std::vector<TimelineEvent> events;  ///< The latest events, oldest first.
};
BOOST_DESCRIBE_STRUCT(Timeline, (), (interval_seconds, end_seconds, nodes, events))

}  // namespace hogwild::http
