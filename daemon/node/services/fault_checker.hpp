#pragma once

#include <functional>
#include <optional>
#include <string>
#include <thread>
#include <vector>

#include "daemon/load/training_data.hpp"
#include "daemon/node/context/failure_report.hpp"
#include "daemon/node/context/node_context.hpp"
#include "daemon/node/services/data_loader.hpp"

namespace hogwild::daemon {

/// Makes this node leave with exit code 3 if other members have found invalid content in the files
/// that all nodes share under --split. Otherwise the bad rows would pass from node to node and end
/// one after the other, or the nodes would wait forever.
///
/// A single report proves nothing, because the sender may have a damaged copy of its own:
///  * Before the run, a node with the same text reads the reported share itself.
///  * In a run, it takes two members with different names that report the same part. A node with
///    text then reads that segment itself, because two newcomers may have the same wrong copy.
///  * A node that cannot check, such as a node without data, relies on the two reports.
///
/// Reports about other text or another run change nothing, and idle nodes ignore all reports.
///
/// Thread safety: network thread only. Checks run on a dedicated thread.
class FaultChecker {
 public:
  /// Creates a checker for the data of `loader`. Both arguments must outlive it.
  FaultChecker(NodeContext& context, const DataLoader& loader)
      : context_(context), loader_(loader) {}

  /// Records that the member `name` has left with `failure`, and acts on that as soon as this
  /// node's data are loaded. REQUIRES: failure report.fault is set.
  void add_report(const std::string& name, const FailureReport& failure);
  /// Returns true while the dedicated thread reads files. It cannot be cancelled.
  [[nodiscard]] bool is_checking() const { return is_checking_; }

 private:
  /// A fault that another member has reported.
  struct Report {
    std::string name;
    std::string reason;
    DataFault fault;
  };

  /// Settles or starts to check the pending reports, and polls while any remain.
  void review();
  /// Acts on `report`. Returns false if it has to be reviewed again later.
  [[nodiscard]] bool review_before_run(const Report& report);
  void review_in_run(const Report& report);
  /// Returns true if a member with another name has reported a fault that confirms `report`.
  [[nodiscard]] bool is_confirmed(const Report& report) const;
  /// Runs `check` on the dedicated thread, and leaves if it finds invalid content.
  void start_check(const Report& report, std::function<std::optional<DataFailure>()> check);
  void leave_unchecked(const Report& report);

  NodeContext& context_;
  const DataLoader& loader_;
  std::vector<Report> reports_;  ///< The most recent reports, oldest first.
  std::vector<Report> pending_;  ///< The reports that this node has not acted on yet.
  bool is_review_scheduled_ = false;
  bool is_checking_ = false;
  std::jthread check_thread_;
};

}  // namespace hogwild::daemon
