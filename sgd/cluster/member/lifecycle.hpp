#pragma once

// The lifecycle of a member: its states and all transitions between them. The same diagram appears
// in docs/internals/protocol.md.
//
//                    aim_at            enter_run              start_workers
//         kWaiting ──────────► kJoining ────────► kFollowing ───────────────► kTraining
//             ▲                   │                │    ▲                        │
//             └───────────────────┘                │    │ on_workers_stopped     │ stop_workers
//                  drop_target                     │    └─────── kDraining ◄─────┘
//                                       adopt_stop │                 │
//                                                  ▼                 │ on_workers_stopped,
//                    finish               confirm                    │ with a stop order
//            kDone ◄──────── kConfirmed ◄──────── kStopped ◄─────────┘
//                                 │                  ▲
//                                 └──────────────────┘
//                                     adopt_record
//
// enter_run() also moves a member from kFollowing, kStopped or kConfirmed to kFollowing. This
// happens when the member abandons its run for another run of the same job.
//
// A member can leave the cluster in any state, so a second, smaller state machine tracks its
// presence:
//
//                   begin_leave            complete_leave
//         kStaying ────────────► kLeaving ───────────────► kGone
//                                    │
//                                    └───────────────────► kLastOut
//                                       leave_as_last
//
// The last member to leave continues alone through kStopped to kDone, so that the model is not
// lost.

#include <algorithm>
#include <cstdint>
#include <optional>

#include "sgd/cluster/messages/snapshot.hpp"

namespace hogwild::sgd {

/// Tracks when Run must next run its timers, and whether a heartbeat should be sent early.
class TickSchedule {
 public:
  explicit TickSchedule(Instant now) : deadline_(now) {}

  /// Returns the time at which Run::on_tick() must be called next.
  [[nodiscard]] Instant deadline() const { return deadline_; }
  /// Clears the deadline. Call it at the start of a tick.
  void clear_deadline() { deadline_ = Instant::max(); }
  /// Ensures that the next tick happens no later than `time`.
  void wake_at(Instant time) { deadline_ = std::min(deadline_, time); }

  /// Records that this member's state has changed, so that the next tick sends heartbeats early.
  void note_change() { has_change_ = true; }
  /// Like note_change(), but also schedules an immediate tick.
  void announce_change(Instant now) {
    note_change();
    wake_at(now);
  }
  /// Like announce_change(), for a *step*: one of the few changes in a run that all other members
  /// wait for. A step is sent early even if other changes have used up the rate limit.
  void announce_step(Instant now) {
    note_step();
    wake_at(now);
  }
  /// Like announce_step(), but without a tick.
  void note_step() { has_change_ = has_step_ = true; }
  /// Returns true if there is a state change that has not yet been announced in a heartbeat.
  [[nodiscard]] bool has_change() const { return has_change_; }
  [[nodiscard]] bool has_step() const { return has_step_; }
  /// Records that all changes so far have been sent in heartbeats.
  void clear_change() { has_change_ = has_step_ = false; }

 private:
  Instant deadline_;
  bool has_change_ = false;
  bool has_step_ = false;
};

/// A member's state machine. It stores the current state and the data that transitions depend on:
/// the run to join, the stop order and the final record. Other protocol components decide when to
/// make a transition. Each transition asserts that it starts from a valid state and that the
/// invariants of the new state hold. It adds any resulting commands and notices to `out`.
///
/// Thread safety: network thread only.
class Lifecycle {
 public:
  enum class State : std::uint8_t {
    kWaiting,    ///< Not in a run. Waiting for data, for other members or for a run to join.
    kJoining,    ///< Not in a run yet. Fetching, creating or restoring a snapshot of target_run().
    kFollowing,  ///< Holds the run's state and applies deltas, but has no workers.
    kTraining,   ///< The workers are training.
    kDraining,   ///< The workers have been asked to stop, but have not exited yet.
    kStopped,    ///< Has published its last delta. Waiting for the final record or final state.
    kConfirmed,  ///< Holds exactly the state that the final record identifies.
    kDone,       ///< The model is final, and this member has stopped waiting for confirmations.
  };
  enum class Presence : std::uint8_t {
    kStaying,
    kLeaving,  ///< Handing over its last deltas, and checking whether another member is staying.
    kGone,     ///< Has left. Another member holds the model, or there is no model to keep.
    kLastOut,  ///< Was the last member to leave, and therefore finishes the run alone.
  };

  /// Creates a lifecycle in state kWaiting. `ticks` must outlive this object.
  Lifecycle(TickSchedule& ticks, Instant now) : ticks_(ticks), state_since_(now) {}

  // ── Entering a run ──
  /// Sets `run` as the run to enter. kWaiting → kJoining. If this member is already in a run, it
  /// stays in that run.
  void aim_at(RunId run, Instant now);
  /// Abandons the attempt to enter target_run(), if any. kJoining → kWaiting.
  void drop_target(Instant now);
  /// Enters target_run(). kJoining, kFollowing, kStopped or kConfirmed → kFollowing.
  void enter_run(SnapshotSource source, Instant now, RunOutbox& out);

  // ── Training ──
  /// Starts the workers. kFollowing → kTraining.
  void start_workers(Instant now, RunOutbox& out);
  /// Asks the workers to stop. kTraining → kDraining.
  void stop_workers(Instant now, RunOutbox& out);
  /// Records that the workers have exited. kDraining → kStopped if there is a stop order, and
  /// kDraining → kFollowing otherwise.
  void on_workers_stopped(Instant now);

  // ── Ending the run ──
  /// Adopts the stop order `order`, unless the current order takes precedence. The first order
  /// causes the transition kTraining → kDraining or kFollowing → kStopped.
  void adopt_stop(const StopOrder& order, Instant now, RunOutbox& out);
  /// Replaces the final record. In kConfirmed, this withdraws the confirmation: → kStopped.
  /// REQUIRES: there is a stop order, and the state is not kDone.
  void adopt_record(FinalRecord record, Instant now);
  /// Discards the final record because no member holds the matching state. The state remains
  /// kStopped.
  void abandon_record(Instant now);
  /// Records that the local state matches the final record. kStopped → kConfirmed.
  void confirm(Instant now, RunOutbox& out);
  /// Records that the process whose checkpoint this member resumes had withdrawn a confirmation.
  void note_withdrawn_confirmation() { has_withdrawn_confirmation_ = true; }
  /// Finishes the run. kConfirmed → kDone.
  void finish(Instant now, RunOutbox& out);

  // ── Leaving ──
  /// Starts leaving the cluster, and stops the workers. kStaying → kLeaving.
  void begin_leave(Instant now, RunOutbox& out);
  /// Finishes leaving the cluster. kLeaving → kGone.
  void complete_leave();
  /// Leaves as the last member (kLeaving → kLastOut). If the run has not stopped yet, it is stopped
  /// using `interruption` as the stop order.
  void leave_as_last(const StopOrder& interruption, Instant now, RunOutbox& out);

  /// Asserts that the target run, stop order, final record and presence are valid for the state.
  void check_invariants() const;

  // ── Accessors ──
  [[nodiscard]] State state() const { return state_; }
  /// Returns the time of the last state transition.
  [[nodiscard]] Instant state_since() const { return state_since_; }
  /// Returns the phase, a coarser version of state() that is sent in heartbeats.
  [[nodiscard]] Phase phase() const;
  /// Returns true between the calls to start_workers() and on_workers_stopped().
  [[nodiscard]] bool has_workers() const {
    return state_ == State::kTraining || state_ == State::kDraining;
  }
  /// Returns the run that this member is about to enter, or 0 if there is none.
  [[nodiscard]] RunId target_run() const { return target_run_; }
  /// Returns the earliest known order to stop the run.
  [[nodiscard]] const std::optional<StopOrder>& stop_order() const { return stop_order_; }
  /// Returns the run's agreed outcome, once this member has created or adopted it.
  [[nodiscard]] const std::optional<FinalRecord>& final_record() const { return final_record_; }
  /// Returns true if this member has ever confirmed a record and then given it up. Other members
  /// may have finished with that record, and counted this member towards their majority.
  [[nodiscard]] bool has_withdrawn_confirmation() const { return has_withdrawn_confirmation_; }

  [[nodiscard]] Presence presence() const { return presence_; }
  [[nodiscard]] bool is_staying() const { return presence_ == Presence::kStaying; }
  /// Returns true if this member no longer takes part in the cluster.
  [[nodiscard]] bool has_left() const { return presence_ > Presence::kLeaving; }
  /// Returns when this member started leaving or when its workers exited, whichever is later.
  [[nodiscard]] Instant leaving_since() const { return std::max(leave_began_at_, drained_at_); }
  /// Returns true if this member was the last to leave, and left before the run had an agreed
  /// result.
  [[nodiscard]] bool is_interrupted() const { return is_interrupted_; }

 private:
  void become(State next, Instant now);

  TickSchedule& ticks_;
  State state_ = State::kWaiting;
  Instant state_since_;
  Instant drained_at_{};
  RunId target_run_ = 0;
  std::optional<StopOrder> stop_order_;
  std::optional<FinalRecord> final_record_;
  bool has_withdrawn_confirmation_ = false;
  Presence presence_ = Presence::kStaying;
  Instant leave_began_at_{};
  bool is_interrupted_ = false;
};

}  // namespace hogwild::sgd
