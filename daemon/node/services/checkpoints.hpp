#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "daemon/node/context/node_context.hpp"
#include "http/api/types.hpp"

namespace hogwild::daemon {

/// Periodically saves a snapshot of the run in the --state directory, so that a restarted node can
/// resume. Does nothing without --state.
///
/// Thread safety: network thread only. Files are written on the disk thread.
class Checkpointer {
 public:
  explicit Checkpointer(NodeContext& context) : context_(context) {}

  /// Saves a checkpoint now and then every --checkpoint-interval, or less often if writes are slow.
  void start();
  /// Saves a checkpoint if the run has other members, but the last checkpoint names none. Whoever
  /// resumes it must know that others may have finished the run. Call it in every turn.
  void save_if_no_longer_alone();
  /// Starts the final checkpoint, once. Returns true while a write or a deletion is in progress;
  /// poll it until it returns false before the process exits.
  [[nodiscard]] bool flush_before_exit();
  /// Deletes the checkpoint and stops saving. Call it once the result is written, so that the next
  /// start begins a new run.
  void discard();

  /// Returns the checkpoint statistics for the HTTP status, or std::nullopt without --state.
  [[nodiscard]] std::optional<http::CheckpointInfo> info() const;

 private:
  /// Starts to write a checkpoint. Returns false if it is disabled, busy, or the state is
  /// unchanged.
  bool save();
  void write(sgd::SharedSnapshot snapshot);
  void on_write_failed(const std::string& reason);

  NodeContext& context_;
  http::CheckpointInfo counters_;
  Instant written_at_{};
  std::pair<sgd::RunId, std::uint64_t> last_saved_{};  ///< The run id and the state digest.
  bool was_saved_alone_ = false;
  bool is_saving_ = false;
  bool is_removing_ = false;
  bool is_discarded_ = false;
  bool has_started_final_save_ = false;
  std::string logged_reason_;
  Instant logged_at_{};
};

}  // namespace hogwild::daemon
