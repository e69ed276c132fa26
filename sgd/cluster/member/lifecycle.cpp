#include "sgd/cluster/member/lifecycle.hpp"

#include <cassert>
#include <utility>

namespace hogwild::sgd {

/// Enters the state `next`, and announces it in early heartbeats.
void Lifecycle::become(State next, Instant now) {
  if (state_ == State::kConfirmed && next != State::kDone) has_withdrawn_confirmation_ = true;
  state_ = next;
  state_since_ = now;
  ticks_.announce_step(now);
  check_invariants();
}

void Lifecycle::check_invariants() const {
  switch (state_) {
    case State::kWaiting:
      assert(target_run_ == 0 && !stop_order_);
      break;
    case State::kJoining:
      assert(target_run_ != 0 && !stop_order_ && is_staying());
      break;
    case State::kFollowing:
      assert(!stop_order_);
      break;
    case State::kTraining:
      assert(!stop_order_ && is_staying());
      break;
    case State::kDraining:
      assert(!has_left());
      break;
    case State::kStopped:
      assert(stop_order_);
      break;
    case State::kConfirmed:
      assert(final_record_);
      break;
    case State::kDone:
      assert(final_record_ && target_run_ == 0);
      break;
  }
  assert(stop_order_ || !final_record_);
}

Phase Lifecycle::phase() const {
  switch (state_) {
    case State::kWaiting:
      return Phase::kNoRun;
    case State::kJoining:
      return Phase::kJoining;
    case State::kFollowing:
    case State::kTraining:
    case State::kDraining:
      return Phase::kTraining;
    case State::kStopped:
      return Phase::kStopped;
    case State::kConfirmed:
      return Phase::kConfirmed;
    case State::kDone:
      return Phase::kDone;
  }
  std::unreachable();
}

// ── Entering a run ──

void Lifecycle::aim_at(RunId run, Instant now) {
  assert(run != 0 && is_staying() && state_ != State::kDone);
  target_run_ = run;
  if (state_ <= State::kJoining) become(State::kJoining, now);
}

void Lifecycle::drop_target(Instant now) {
  target_run_ = 0;
  if (state_ == State::kJoining) become(State::kWaiting, now);
}

void Lifecycle::enter_run(SnapshotSource source, Instant now, RunOutbox& out) {
  assert(state_ != State::kWaiting && state_ != State::kDone && !has_workers());
  assert(target_run_ != 0 && is_staying());
  if (state_ != State::kJoining) {
    out.warn("run_abandoned",
             {{"run", hex(target_run_)}, {"reason", "switching to another run of the same job"}});
  }

  target_run_ = 0;
  stop_order_.reset();
  final_record_.reset();
  become(State::kFollowing, now);
  out.events.push_back(notice::RunEntered{source});
}

// ── Training ──

void Lifecycle::start_workers(Instant now, RunOutbox& out) {
  assert(state_ == State::kFollowing && is_staying());
  become(State::kTraining, now);
  out.events.push_back(command::StartWorkers{});
}

void Lifecycle::stop_workers(Instant now, RunOutbox& out) {
  assert(state_ == State::kTraining);
  become(State::kDraining, now);
  out.events.push_back(command::StopWorkers{});
}

void Lifecycle::on_workers_stopped(Instant now) {
  assert(state_ == State::kDraining);
  drained_at_ = now;
  become(stop_order_ ? State::kStopped : State::kFollowing, now);
}

// ── Ending the run ──

void Lifecycle::adopt_stop(const StopOrder& order, Instant now, RunOutbox& out) {
  assert(state_ >= State::kFollowing);
  if (stop_order_ && !order.is_before(*stop_order_)) return;

  ticks_.announce_step(now);
  const bool is_first_order = !stop_order_;
  stop_order_ = order;
  if (!is_first_order) return;

  out.events.push_back(notice::StopOrdered{order.peer, order.text()});
  if (state_ == State::kTraining) stop_workers(now, out);
  if (state_ == State::kFollowing) become(State::kStopped, now);
}

void Lifecycle::adopt_record(FinalRecord record, Instant now) {
  assert(stop_order_ && state_ != State::kDone);
  final_record_ = std::move(record);
  ticks_.announce_step(now);
  if (state_ == State::kConfirmed) become(State::kStopped, now);
}

void Lifecycle::abandon_record(Instant now) {
  assert(state_ == State::kStopped && final_record_);
  final_record_.reset();
  become(State::kStopped, now);
}

void Lifecycle::confirm(Instant now, RunOutbox& out) {
  assert(state_ == State::kStopped && final_record_);
  target_run_ = 0;  // With a result, this run may now win over the target.
  become(State::kConfirmed, now);
  out.events.push_back(notice::StateConfirmed{final_record_->coordinator});
}

void Lifecycle::finish(Instant now, RunOutbox& out) {
  assert(state_ == State::kConfirmed);
  target_run_ = 0;
  become(State::kDone, now);
  out.events.push_back(command::ExportModel{});
}

// ── Leaving ──

void Lifecycle::begin_leave(Instant now, RunOutbox& out) {
  assert(is_staying());
  presence_ = Presence::kLeaving;
  leave_began_at_ = now;

  ticks_.announce_step(now);
  drop_target(now);
  if (state_ == State::kTraining) stop_workers(now, out);
  check_invariants();
}

void Lifecycle::complete_leave() {
  assert(presence_ == Presence::kLeaving && !has_workers());
  presence_ = Presence::kGone;
  check_invariants();
}

void Lifecycle::leave_as_last(const StopOrder& interruption, Instant now, RunOutbox& out) {
  assert(presence_ == Presence::kLeaving && !has_workers());
  assert(state_ >= State::kFollowing && state_ != State::kDone);

  presence_ = Presence::kLastOut;
  is_interrupted_ = state_ != State::kConfirmed;

  // Nobody is left to send the state of an unconfirmed record, so this member makes its own record.
  if (!stop_order_) adopt_stop(interruption, now, out);
  if (state_ == State::kStopped && final_record_) abandon_record(now);

  ticks_.announce_step(now);
  check_invariants();
}

}  // namespace hogwild::sgd
