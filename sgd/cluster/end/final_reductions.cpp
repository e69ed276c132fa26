#include "sgd/cluster/end/final_reductions.hpp"

#include <algorithm>
#include <utility>

namespace hogwild::sgd {

FinalReductions::FinalReductions(LocalMember& local, RunState& state, const Coverage& coverage,
                                 Election& election, ReduceCollector& collector)
    : local_(local),
      state_(state),
      coverage_(coverage),
      election_(election),
      collector_(collector) {
  collector.reset(state.reduce_format(), ReduceOwners(local, state.spec()));
}

void FinalReductions::start(ReduceRequest request, Instant now) {
  reduction_ = {
      .is_pass = request.kind == ReduceKind::kPass, .pass = request.passes(), .started_at = now};
  led_pass_ = reduction_->pass;
  if (!first_started_at_) first_started_at_ = now;

  const auto shared = std::make_shared<const ReduceRequest>(std::move(request));
  state_.refinement().note_request(shared);
  collector_.start(shared);
}

void FinalReductions::cancel(Instant now) {
  if (cancelled_at_) return;
  cancelled_at_ = now;
  local_.ticks().note_change();
  stop_waiting();
}

// Advances the sum over all members' rows (the reduction) that the final evaluation has requested.
// Returns a Wait only if it is stuck on rows that no working member can read.
std::optional<Wait> FinalReductions::on_tick(Instant now, RunOutbox& out) {
  if (!reduction_) return std::nullopt;

  if (should_yield_refinement()) {
    // Another member should lead the refinement. Once the evaluation here is cancelled, Termination
    // elects a leader anew, who continues from the solver's last saved pass.
    rival_passes_.clear();
    state_.evaluator().cancel();
    abandon(out);
    return std::nullopt;
  }
  if (should_interrupt(now)) {
    abandon(out);
    return std::nullopt;
  }
  if (awaits_owners(now)) return std::nullopt;

  if (auto total = collector_.on_tick(coverage_.find_readers(), now, out)) {
    end_reduction(std::move(total), out);
    return std::nullopt;
  }

  // The total is incomplete. That is a wait only if some partition has no working reader.
  std::optional<Wait> wait = find_wait();
  if (!wait) return std::nullopt;
  if (should_give_up(now)) {
    stop_waiting();
    abandon(out);
    return std::nullopt;
  }
  wait->ends_by_itself = true;  // should_give_up() limits this wait.
  return wait;
}

/// Returns true if this member should drop its refinement: a checkpoint or another coordinator
/// has got further, a better-ranked member runs the refinement too, or this member is too slow.
bool FinalReductions::should_yield_refinement() {
  if (!reduction_->is_pass) return false;
  const bool is_overtaken =
      state_.refinement().saved_pass() >= reduction_->pass + RefinementProgress::kMaxLag;
  return is_overtaken || has_better_rival() || try_step_down();
}

/// Returns true if the first member in the ranking also runs the refinement, and has started
/// another pass since this member first saw that.
///
/// After a restart of all members, each may rank first for a moment, and begin a refinement. But a
/// coordinator that this member has replaced because it was stuck does not get the refinement back.
bool FinalReductions::has_better_rival() {
  const PeerId first = election_.ranking().coordinator();
  const Peer* const rival = local_.peers().find(first);
  if (rival == nullptr || !rival->heartbeat.ending || election_.has_bypassed(first)) {
    return false;
  }

  const std::uint64_t pass = rival->heartbeat.ending->led_pass;
  if (pass == 0) return false;
  const std::uint64_t first_seen_pass = rival_passes_.try_emplace(first, pass).first->second;
  return may_wait_ && pass > first_seen_pass;
}

/// Marks this member as slow if it has had to give its own rows away, or if it cannot connect to
/// the only holder of a shard. Returns true if another member ranks first as a result.
///
/// A slow coordinator delays each pass even without rows, because it runs the solver and adds all
/// answers. It steps down only once, so it still finishes if its successor does not.
bool FinalReductions::try_step_down() {
  if (election_.is_slow() || !may_wait_ || local_.lifecycle().has_left()) return false;

  // A member that has replaced a stuck coordinator stays, however slow it is.
  const bool is_too_slow =
      collector_.has_relieved_itself() && election_.ranking().members_ahead() == 0;
  if (!is_too_slow && !collector_.has_broken_link()) return false;

  election_.set_slow(true);
  local_.ticks().note_change();
  return election_.ranking().members_ahead() > 0;
}

void FinalReductions::abandon(RunOutbox& out) {
  collector_.cancel();
  if (reduction_) end_reduction(std::nullopt, out);
}

void FinalReductions::end_reduction(std::optional<ReduceAnswer> total, RunOutbox& out) {
  reduction_.reset();
  out.events.push_back(
      command::ContinueEvaluation{std::make_shared<std::optional<ReduceAnswer>>(std::move(total))});
}

/// Returns true if --max-time has passed, by this member's clock or by the clock of the member that
/// has stopped the run, which may be a little ahead.
bool FinalReductions::is_out_of_time(Instant now) const {
  const double limit = state_.spec().settings.max_time_s;
  return local_.lifecycle().stop_order()->reason == StopReason::kMaxTime ||
         (limit > 0 && state_.clock().active_s(now) >= limit);
}

/// Returns true if --max-time, `hogwild stop` or a signal ends the current reduction now.
bool FinalReductions::should_interrupt(Instant now) {
  if (reduction_->is_pass && is_out_of_time(now)) {
    has_run_out_of_time_ = true;
    return true;
  }

  // After the user interrupts the run, a pass ends immediately, but an evaluation of the model is
  // allowed a short grace period.
  const bool is_stopped = cancelled_at_ && now - *cancelled_at_ >= kInterruptedReduceTimeout;
  if (!is_stopped && !local_.lifecycle().has_left()) return false;
  return reduction_->is_pass || now - reduction_->started_at >= kInterruptedReduceTimeout;
}

/// Returns true while the first reduction should wait for members that are still encoding their
/// rows. A job that updates an --init model reaches this point immediately. These members are
/// allowed as much time as any straggler before other members parse their segments again.
bool FinalReductions::awaits_owners(Instant now) const {
  const auto is_encoding = [](const Peer& peer) {
    return peer.heartbeat.rows == RowState::kEncoding;
  };
  return may_wait_ && !local_.lifecycle().has_left() && state_.spec().is_read_in_parts() &&
         now - *first_started_at_ < kMinReduceStragglerWait &&
         local_.peers().any_in_run(is_encoding);
}

/// Returns true if the wait for a partition without a working reader has lasted long enough.
bool FinalReductions::should_give_up(Instant now) const {
  if (!may_wait_ || local_.lifecycle().has_left()) return true;

  auto timeout = local_.options().join_timeout.value_or(kDefaultJoinTimeout);
  // After --max-time, wait only briefly. That suffices for a reader that is already on its way
  // back, as after a restart of all members, because its progress restarts the wait.
  if (is_out_of_time(now)) timeout = std::min<std::chrono::nanoseconds>(timeout, kStallDelay);

  const WaitTimer& waits = local_.waits();
  return collector_.failing_time() >= timeout ||
         (waits.current() && now - waits.progress_at() >= timeout);
}

/// Returns the wait for a partition that has no reader, or whose only readers keep failing.
std::optional<Wait> FinalReductions::find_wait() const {
  if (collector_.lacks_reader()) {
    return coverage_.find_wait_for_partitions().value_or(wait_for_own_data());
  }

  std::vector<PeerId> failing = collector_.list_failing_members();
  if (failing.empty()) return std::nullopt;
  std::erase_if(failing, [this](PeerId id) { return !local_.peers().contains(id); });
  return failing.empty() ? wait_for_own_data()
                         : local_.peers().wait_for_transfer("partial sums", failing);
}

}  // namespace hogwild::sgd
