#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <utility>

#include "daemon/node/node_base.hpp"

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
  /// Removes the checkpoint of a finished run, so that the next start begins another run.
  void forget();

  struct Counters {
    std::uint64_t written_total = 0;
    std::uint64_t failed_total = 0;
    std::uint64_t updates = 0;  ///< of the newest one
    std::uint64_t bytes = 0;
    double seconds = 0;  ///< that the last one took
    Instant at{};
  };
  [[nodiscard]] const Counters& counters() const { return counters_; }

 private:
  bool save();
  void failed(const std::string& reason);

  NodeBase& node_;
  Counters counters_;
  std::shared_ptr<const sgd::RunInfo> info_;       ///< of the run that is saved
  std::pair<sgd::RunId, std::uint64_t> newest_{};  ///< run and digest that were saved last
  bool is_saving_ = false;
  bool is_removing_ = false;
  bool is_last_begun_ = false;
  std::string told_reason_;
  Instant told_at_{};
};

}  // namespace hogwild::daemon
