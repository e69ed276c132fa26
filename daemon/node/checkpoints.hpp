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
class Checkpoints {
 public:
  explicit Checkpoints(NodeBase& node) : node_(node) {}

  /// Starts to save at each interval.
  void begin();
  /// Saves the newest state before the node exits. Returns true while a file is written or removed.
  [[nodiscard]] bool saves_last();
  /// Removes the checkpoint once the result is in --out, so that the next start begins another run.
  void forget();

  /// Nothing without --state.
  [[nodiscard]] std::optional<http::CheckpointInfo> info() const;

 private:
  bool save();
  void failed(const std::string& reason);

  NodeBase& node_;
  http::CheckpointInfo counters_;
  Instant written_at_{};
  std::shared_ptr<const sgd::RunInfo> info_;       ///< of the run that is saved
  std::pair<sgd::RunId, std::uint64_t> newest_{};  ///< run and digest that were saved last
  bool is_saving_ = false;
  bool is_removing_ = false;
  bool is_forgotten_ = false;
  bool is_last_begun_ = false;
  std::string logged_reason_;
  Instant logged_at_{};
};

}  // namespace hogwild::daemon
