#pragma once

#include <cstddef>
#include <string>

#include "daemon/commands/local/node_group.hpp"
#include "daemon/options/options.hpp"

namespace hogwild::daemon {

/// Prints the addresses of the nodes of `hogwild local`, and commands with which the user can watch
/// the run, add a node or kill one.
class Suggestions {
 public:
  /// Keeps both references. `are_rows_divided` is true if each node reads its own part of the
  /// files. REQUIRES: `nodes` has no observer yet.
  Suggestions(const NodeOptions& options, const NodeGroup& nodes, bool are_rows_divided)
      : options_(options),
        nodes_(nodes),
        original_count_(nodes.size()),
        are_rows_divided_(are_rows_divided) {}

  /// Lists the nodes with their addresses. At log level 0, and if the output should fit on one
  /// screen, it lists only the first node.
  void print_nodes() const;

  /// Returns the node that the suggested commands address.
  [[nodiscard]] const NodeProcess& addressed_node() const;

  /// Prints commands that interact with the run. They address a node that survives the suggested
  /// kill. That kill hits the last node, or in sync mode the coordinator, which at first is the
  /// oldest node.
  void print_commands() const;

  /// Suggests killing the coordinator `name`, unless the other suggestions depend on that node.
  void suggest_election(const std::string& name) const;

 private:
  [[nodiscard]] std::string format_url(const NodeProcess& node) const;

  /// Returns true if only a time limit ends the run, and leaves the user time to paste a command.
  /// At full speed, any other run may be over in a moment.
  [[nodiscard]] bool has_time_for_joiners() const;

  /// Prints the command that starts another node, which joins through `seed`.
  void suggest_join(const NodeProcess& seed) const;

  /// Returns --train in a form that is valid in any directory.
  [[nodiscard]] std::string locate_training_data() const;

  const NodeOptions& options_;
  const NodeGroup& nodes_;
  std::size_t original_count_;  ///< Does not count the observer.
  bool are_rows_divided_;
};

}  // namespace hogwild::daemon
