#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "daemon/node/node_base.hpp"
#include "http/status.hpp"

namespace hogwild::daemon {

/// Keeps the run's state in --state. Threads: network thread only; files are written in the
/// background.
class Checkpointer {
 public:
  explicit Checkpointer(NodeContext& context) : context_(context) {}

  /// Starts to save at each interval.
  void start();
  /// Saves the newest state before the node exits. Returns true while a file is written or removed.
  [[nodiscard]] bool flush_before_exit();
  /// Removes the checkpoint once the result is in --out, so that the next start begins another run.
  void discard();

  /// Nothing without --state.
  [[nodiscard]] std::optional<http::CheckpointInfo> info() const;

 private:
  bool save();
  void on_write_failed(const std::string& reason);

  NodeContext& context_;
  http::CheckpointInfo counters_;
  Instant written_at_{};
  std::shared_ptr<const sgd::RunSpec> info_;       ///< of the run that is saved
  std::pair<sgd::RunId, std::uint64_t> last_saved_{};  ///< run and digest that were saved last
  bool is_saving_ = false;
  bool is_removing_ = false;
  bool is_discarded_ = false;
  bool has_started_final_save_ = false;
  std::string logged_reason_;
  Instant logged_at_{};
};

}  // namespace hogwild::daemon
