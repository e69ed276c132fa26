#pragma once

#include <chrono>
#include <optional>
#include <string>

#include "sgd/cluster/state/election.hpp"
#include "sgd/cluster/train/speed_monitor.hpp"

namespace hogwild::sgd {

/// Demotes this member if the other members train much faster. See docs/internals/protocol.md,
/// "Slow members".
///
/// * A member that is much slower than the median is *slow*, and gives way to an otherwise
///   equal coordinator. It keeps its rows, because a slow member with a small share still helps.
/// * With --split, a slow member that keeps the others waiting goes on *standby*. It then counts as
///   a member without rows, and only follows the model.
/// * After a while, it takes rows again *on probation*. It counts as slow until it has kept up
///   for kProbationTime, and a short delay sends it back for twice as long.
///
/// Each member judges only itself, so a bad link cannot make two members accuse each other.
/// Thread safety: network thread only.
class StragglerRule {
 public:
  /// All references must outlive this object.
  StragglerRule(LocalMember& local, const RunState& state, Coverage& coverage, Election& election,
                const RowFeeder& feeder)
      : local_(local), state_(state), coverage_(coverage), election_(election), feeder_(feeder) {}

  /// Updates the speed, and applies the rules. Call it on every tick. `awaits_others` is the value
  /// of TrainingMode::is_waiting_for_others(). A member that `is_sending_rows` is not judged,
  /// because the download fills its link.
  void on_tick(bool awaits_others, bool is_sending_rows, Instant now, RunOutbox& out);

  [[nodiscard]] const SpeedMonitor& speed() const { return speed_; }

 private:
  [[nodiscard]] double tolerance_s(Instant now) const;
  [[nodiscard]] bool can_replace_this_member(const Peer& peer) const;
  [[nodiscard]] bool is_awaited(Instant now) const;
  [[nodiscard]] bool is_up_to_date() const;
  void judge(Instant now, RunOutbox& out);
  void begin_standby(const std::string& fault, Instant now, RunOutbox& out);
  void end_standby_if_due(Instant now, RunOutbox& out);

  LocalMember& local_;
  const RunState& state_;
  Coverage& coverage_;
  Election& election_;
  const RowFeeder& feeder_;
  SpeedMonitor speed_{local_, feeder_};

  Instant judged_at_{};
  double unjudged_busy_s_ = 0;  ///< The seconds of work since `judged_at_`.
  bool was_awaited_ = false;
  double delay_s_ = 0;    ///< For how long the others have waited since this member fell behind.
  double reading_s_ = 0;  ///< The time that it has needed since then to read new rows.
  double silent_s_ = 0;   ///< For how long it has worked on probation without a measurable result.
  Instant doubted_at_{};  ///< When this member was last found slow, or could not be measured.
  /// The length of the last standby, until the probation that follows it has ended.
  std::optional<std::chrono::seconds> standby_time_;
};

}  // namespace hogwild::sgd
