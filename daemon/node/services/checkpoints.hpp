#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <tuple>
#include <utility>

#include "daemon/node/context/node_context.hpp"
#include "http/api/types.hpp"

namespace hogwild::daemon {

/// Stretches the interval between checkpoints on a slow disk. It goes by the faster of the last two
/// writes, because one slow fsync says nothing about the next.
class CheckpointPace {
 public:
  /// Records the duration of a write.
  void add_write(double seconds);
  /// Returns `interval`, or a longer time if writes would take more than 2 % of it.
  [[nodiscard]] Duration stretch(Duration interval) const;

 private:
  double last_seconds_ = 0;
  double previous_seconds_ = 0;
};

/// Periodically saves a snapshot of the run in the --state directory, so that a restarted node can
/// resume it, or return its result. Does nothing without --state.
///
/// Thread safety: network thread only. Files are written on the disk thread.
class Checkpointer {
 public:
  explicit Checkpointer(NodeContext& context) : context_(context) {}

  /// Saves a checkpoint now and then every --checkpoint-interval, or less often if writes are slow.
  void start();
  /// Saves a checkpoint immediately if the run has entered a new phase. Call this on every turn.
  void save_if_run_changed();
  /// Saves the latest state. Returns true while a write is in progress; poll it until it returns
  /// false before the process exits.
  [[nodiscard]] bool flush_before_exit();

  /// Returns the checkpoint statistics for the HTTP status, or std::nullopt without --state.
  [[nodiscard]] std::optional<http::CheckpointInfo> info() const;

 private:
  /// The run, its phase, and whether the node has withdrawn a confirmation. If any of these
  /// changes, a checkpoint is saved immediately instead of at the next interval.
  using Milestone = std::tuple<sgd::RunId, sgd::Phase, bool>;
  /// Identifies a state by its milestone, its digest and its last exact pass.
  using StateKey = std::tuple<Milestone, std::uint64_t, std::uint64_t>;

  [[nodiscard]] Milestone milestone() const;
  /// Starts to write a checkpoint. Returns false if it is disabled, busy, or the state is
  /// unchanged.
  bool save();
  void write(sgd::SharedSnapshot snapshot);
  void on_write_ended(const StateKey& key, std::uint64_t updates,
                      const std::expected<std::size_t, std::string>& bytes, double seconds);
  void on_write_failed(const std::string& reason);

  NodeContext& context_;
  http::CheckpointInfo counters_;
  CheckpointPace pace_;
  Instant written_at_{};
  Milestone attempted_;  ///< The milestone of the last write, even if that has failed.
  StateKey saved_;
  bool is_saving_ = false;
  bool has_started_final_save_ = false;
  std::string logged_reason_;
  Instant logged_at_{};
};

}  // namespace hogwild::daemon
