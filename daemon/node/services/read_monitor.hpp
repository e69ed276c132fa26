#pragma once

#include <cstddef>
#include <optional>
#include <string>

#include "daemon/load/read_retry.hpp"
#include "daemon/node/context/node_context.hpp"
#include "sgd/base/error.hpp"

namespace hogwild::daemon {

/// Handles problems with rows that are read lazily, during training: it reports a file that the
/// workers wait for, decides where rows go if the disk is full, and makes the node leave if the
/// rows cannot be used. The thread that needed the rows then gets sgd::UnreadableRows.
///
/// Thread safety: network thread only. Its ReadHandlers may be called from any thread.
class ReadMonitor {
 public:
  explicit ReadMonitor(NodeContext& context) : context_(context) {}
  ReadMonitor(const ReadMonitor&) = delete;
  ReadMonitor& operator=(const ReadMonitor&) = delete;

  /// Returns the callbacks by which a RowLoader reports to this monitor.
  [[nodiscard]] ReadHandlers make_handlers();
  /// Returns the file that a worker waits for, with the system's error, or nullopt if none waits.
  [[nodiscard]] const std::optional<std::string>& unreadable_file() const {
    return unreadable_file_;
  }

 private:
  void on_wait_started(const sgd::DataError& error);
  void on_wait_ended();
  void on_disk_full(const std::string& reason, bool is_kept);
  void on_failure(const sgd::DataError& error);

  NodeContext& context_;
  std::size_t waiting_threads_ = 0;
  std::optional<std::string> unreadable_file_;
  bool has_warned_of_disk_ = false;
  bool has_warned_of_memory_ = false;
};

}  // namespace hogwild::daemon
