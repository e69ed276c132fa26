#pragma once

#include <atomic>
#include <cstddef>
#include <memory>
#include <optional>
#include <string>

#include "daemon/load/read_retry.hpp"
#include "daemon/node/context/node_context.hpp"
#include "sgd/base/error.hpp"

namespace hogwild::daemon {

/// Handles a node's problems with reading: it reports a file that the node waits for, decides where
/// rows go if the disk is full, and makes the node leave if a read hangs or if rows that it reads
/// during training cannot be used. The thread that needed them then gets sgd::UnreadableRows.
///
/// Thread safety: network thread only. Its ReadHandlers may be called from any thread.
class ReadMonitor {
 public:
  explicit ReadMonitor(NodeContext& context) : context_(context) {}
  ReadMonitor(const ReadMonitor&) = delete;
  ReadMonitor& operator=(const ReadMonitor&) = delete;

  /// Returns the callbacks by which a RowLoader reports to this monitor.
  [[nodiscard]] ReadHandlers make_handlers();
  /// Looks for reads that hang, now and then once per second.
  void poll();
  /// Returns the file that a thread waits for, with the reason, or nullopt if none waits.
  [[nodiscard]] std::optional<std::string> unreadable_file() const {
    return unreadable_file_ ? unreadable_file_ : stalled_file_;
  }
  /// Returns true if a long read, such as one of the Parquet reader, has just made progress.
  [[nodiscard]] bool has_seen_progress() const { return stalls_.has_seen_progress(); }

 private:
  void on_wait_started(const sgd::DataError& error);
  void on_wait_ended();
  void on_disk_full(const std::string& reason, bool is_kept);
  void on_failure(const sgd::DataError& error);

  NodeContext& context_;
  std::size_t waiting_threads_ = 0;
  std::optional<std::string> unreadable_file_;
  ReadStallDetector stalls_;
  std::optional<std::string> stalled_file_;
  bool is_member_ = false;  ///< True once the node has had a peer or a run.
  std::shared_ptr<std::atomic<bool>> has_given_up_ = std::make_shared<std::atomic<bool>>(false);
  bool has_warned_of_disk_ = false;
  bool has_warned_of_memory_ = false;
};

}  // namespace hogwild::daemon
