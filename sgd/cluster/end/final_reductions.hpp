#pragma once

#include <map>
#include <optional>

#include "sgd/cluster/reduce/collector.hpp"
#include "sgd/cluster/state/election.hpp"

namespace hogwild::sgd {

/// Runs the reductions for this member's final evaluation. It also decides when to abort an
/// unfinished reduction:
///
/// * Reaching --max-time aborts a refinement pass. The reductions that evaluate the current model
///   still run.
/// * A signal has the same effect, but also limits those reductions to kInterruptedReduceTimeout.
/// * `hogwild stop` acts like a signal, but takes effect only after kInterruptedReduceTimeout, so
///   that a nearly finished refinement can complete.
/// * --join-timeout limits the wait for a partition that has no working reader.
///
/// Thread safety: network thread only.
class FinalReductions {
 public:
  /// Prepares `collector` for the reductions of the run. All arguments must outlive this object.
  FinalReductions(LocalMember& local, RunState& state, const Coverage& coverage, Election& election,
                  ReduceCollector& collector);

  /// Starts a reduction. The result is delivered in a ContinueEvaluation command.
  /// REQUIRES: no reduction is under way.
  void start(ReduceRequest request, Instant now);
  /// Advances the current reduction, if any. Returns a Wait if any partition has no working reader.
  [[nodiscard]] std::optional<Wait> on_tick(Instant now, RunOutbox& out);
  /// Aborts the current reduction, if any, without producing a total.
  void abandon(RunOutbox& out);

  /// Disables waiting. From now on, a reduction that would have to wait is aborted instead. This
  /// also applies to the current reduction.
  void stop_waiting() { may_wait_ = false; }
  [[nodiscard]] bool may_wait() const { return may_wait_; }
  /// Interrupts the refinement at the user's request. Heartbeats forward the request to the member
  /// that leads the refinement.
  void cancel(Instant now);
  [[nodiscard]] bool is_cancelled() const { return cancelled_at_.has_value(); }
  /// Returns the number of the last pass that this member started as coordinator, or 0 if none.
  [[nodiscard]] std::uint64_t led_pass() const { return led_pass_; }
  /// Returns true if --max-time has ended the refinement.
  [[nodiscard]] bool has_run_out_of_time() const { return has_run_out_of_time_; }

 private:
  struct CurrentReduction {
    bool is_pass;        ///< True if this reduction is a refinement pass.
    std::uint64_t pass;  ///< The number of the refinement pass; see ReduceRequest::passes().
    Instant started_at;
  };

  [[nodiscard]] bool should_yield_refinement();
  [[nodiscard]] bool try_step_down();
  [[nodiscard]] bool has_better_rival();
  [[nodiscard]] bool is_out_of_time(Instant now) const;
  [[nodiscard]] bool should_interrupt(Instant now);
  [[nodiscard]] bool awaits_owners(Instant now) const;
  [[nodiscard]] bool should_give_up(Instant now) const;
  [[nodiscard]] std::optional<Wait> find_wait() const;
  void end_reduction(std::optional<ReduceAnswer> total, RunOutbox& out);

  LocalMember& local_;
  RunState& state_;
  const Coverage& coverage_;
  Election& election_;
  ReduceCollector& collector_;
  std::optional<CurrentReduction> reduction_;
  bool may_wait_ = true;
  std::uint64_t led_pass_ = 0;
  /// Maps each rival coordinator to its led_pass() at the time this member first saw it. A rival is
  /// another member that ranks first while this member is leading the refinement.
  std::map<PeerId, std::uint64_t> rival_passes_;
  std::optional<Instant> first_started_at_;  ///< When start() was first called.
  std::optional<Instant> cancelled_at_;
  bool has_run_out_of_time_ = false;
};

}  // namespace hogwild::sgd
