#pragma once

#include <map>
#include <optional>

#include "sgd/cluster/reduce/collector.hpp"
#include "sgd/cluster/state/election.hpp"

namespace hogwild::sgd {

/// Runs the reductions of this member's final evaluation,
/// and decides when one ends without a total:
///
/// * --max-time ends a pass of the refinement. Other reductions still measure the model so far.
/// * A signal does so too, but gives the other reductions only kInterruptedReduceTimeout.
/// * `hogwild stop` acts like a signal after that timeout, so that it spares a nearly done
/// refinement.
/// * --join-timeout ends the wait for a partition without a working reader.
///
/// Thread safety: network thread only.
class FinalReductions {
 public:
  /// Prepares `collector` for the reductions of the run. All arguments must outlive this object.
  FinalReductions(LocalMember& local, RunState& state, const Coverage& coverage, Election& election,
                  ReduceCollector& collector);

  /// Starts a reduction, which ends with a ContinueEvaluation command.
  /// REQUIRES: no reduction is under way.
  void start(ReduceRequest request, Instant now);
  /// Advances the current reduction, if any. Returns a wait if some partition
  /// has no working reader.
  [[nodiscard]] std::optional<Wait> on_tick(Instant now, RunOutbox& out);
  /// Ends the current reduction, if any, without a total.
  void abandon(RunOutbox& out);

  /// Makes each reduction from now on end without a total where it would otherwise wait.
  void stop_waiting() { may_wait_ = false; }
  [[nodiscard]] bool may_wait() const { return may_wait_; }
  /// Interrupts the refinement at a user's request. Heartbeats pass that on to whichever member
  /// leads.
  void cancel(Instant now);
  [[nodiscard]] bool is_cancelled() const { return cancelled_at_.has_value(); }
  /// Returns the last pass that this member has started as a coordinator, or 0.
  [[nodiscard]] std::uint64_t led_pass() const { return led_pass_; }
  /// Returns true if --max-time has ended the refinement.
  [[nodiscard]] bool has_run_out_of_time() const { return has_run_out_of_time_; }

 private:
  struct CurrentReduction {
    bool is_pass;        ///< True for a pass of the refinement.
    std::uint64_t pass;  ///< See ReduceRequest::passes().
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
  /// For each member that has ranked first while this one led, its led_pass() at that time.
  std::map<PeerId, std::uint64_t> rival_passes_;
  std::optional<Instant> first_started_at_;  ///< The time of the first start().
  std::optional<Instant> cancelled_at_;
  bool has_run_out_of_time_ = false;
};

}  // namespace hogwild::sgd
