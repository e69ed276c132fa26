#include "sgd/cluster/end/final_reductions.hpp"

#include <algorithm>
#include <utility>

namespace hogwild::sgd {

FinalReductions::FinalReductions(RunContext& run, ReduceCollector& collector)
    : run_(run), collector_(collector) {
  collector.reset(run.reduce_format(), ReduceOwners(run.local(), run.spec()));
}

void FinalReductions::start(ReduceRequest request, Instant now) {
  reduction_ = {
      .is_pass = request.kind == ReduceKind::kPass, .pass = request.passes(), .started_at = now};
  led_pass_ = reduction_->pass;
  if (!first_started_at_) first_started_at_ = now;
  const auto shared = std::make_shared<const ReduceRequest>(std::move(request));
  run_.finish().note_request(shared);
  collector_.start(shared);
}

void FinalReductions::cancel(Instant now) {
  if (cancelled_at_) return;
  cancelled_at_ = now;
  run_.local().ticks().note_change();
  stop_waiting();
}

std::optional<Wait> FinalReductions::on_tick(Instant now, RunOutbox& out) {
  if (!reduction_) return std::nullopt;
  // A checkpoint or another coordinator may have got further.
  const bool is_overtaken =
      run_.finish().saved_pass() >= reduction_->pass + FinishProgress::kMaxLag;
  if (reduction_->is_pass && (is_overtaken || has_better_rival() || try_step_down())) {
    // Termination decides anew who continues from the saved pass.
    rival_passes_.clear();
    run_.evaluator().cancel();
    abandon(out);
  } else if (should_interrupt(now)) {
    abandon(out);
  } else if (awaits_owners(now)) {
    return std::nullopt;
  } else if (auto total = collector_.on_tick(run_.find_readers(), now, out)) {
    end_reduction(std::move(total), out);
  } else if (auto wait = find_wait()) {
    wait->ends_by_itself = true;
    if (!should_give_up(now)) return wait;
    stop_waiting();
    abandon(out);
  }
  return std::nullopt;
}

// After a restart of all members, each may rank first for a moment, and begin. A coordinator that
// this member has replaced because it was stuck does not get the finish back.
bool FinalReductions::has_better_rival() {
  const PeerId first = run_.ranking().coordinator();
  const Peer* const rival = run_.peers().find(first);
  if (rival == nullptr || !rival->heartbeat.ending || run_.has_bypassed(first)) return false;

  const std::uint64_t pass = rival->heartbeat.ending->led_pass;
  if (pass == 0) return false;
  const std::uint64_t first_seen_pass = rival_passes_.try_emplace(first, pass).first->second;
  return may_wait_ && pass > first_seen_pass;
}

// A slow coordinator delays each pass even without rows, because it runs the solver and adds all
// answers. It steps down only once, so it still finishes if its successor does not.
bool FinalReductions::try_step_down() {
  if (run_.is_slow() || !collector_.has_relieved_itself()) return false;
  // A member that is ending in a hurry, or that has replaced a stuck one, stays.
  if (!may_wait_ || run_.lifecycle().has_left() || run_.ranking().members_ahead() > 0) return false;
  run_.note_slow();
  run_.local().ticks().note_change();
  return run_.ranking().members_ahead() > 0;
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

// The clock of the member that has stopped the run may be a little ahead.
bool FinalReductions::is_out_of_time(Instant now) const {
  const double limit = run_.spec().settings.max_time_s;
  return run_.stop_order()->reason == StopReason::kMaxTime ||
         (limit > 0 && run_.elapsed_s(now) >= limit);
}

bool FinalReductions::should_interrupt(Instant now) {
  if (reduction_->is_pass && is_out_of_time(now)) {
    has_run_out_of_time_ = true;
    return true;
  }
  const bool is_stopped = cancelled_at_ && now - *cancelled_at_ >= kInterruptedReduceTimeout;
  if (!is_stopped && !run_.lifecycle().has_left()) return false;
  return reduction_->is_pass || now - reduction_->started_at >= kInterruptedReduceTimeout;
}

// An update reaches its first reduction at once, when the owner of some segments may not be ready
// yet. It gets the time of any straggler, before the others parse its segments again.
bool FinalReductions::awaits_owners(Instant now) const {
  const auto is_encoding = [](const Peer& peer) {
    return peer.heartbeat.rows == RowState::kEncoding;
  };
  return may_wait_ && !run_.lifecycle().has_left() && run_.spec().is_read_in_parts() &&
         now - *first_started_at_ < kMinReduceStragglerWait && run_.peers().any_in_run(is_encoding);
}

bool FinalReductions::should_give_up(Instant now) const {
  if (!may_wait_ || run_.lifecycle().has_left()) return true;
  auto timeout = run_.local().options().join_timeout.value_or(kDefaultJoinTimeout);
  // A reader that is already on its way back, as after a restart of all members, shows progress.
  if (is_out_of_time(now)) timeout = std::min<std::chrono::nanoseconds>(timeout, kStallDelay);
  const WaitTimer& waits = run_.local().waits();
  return collector_.failing_time() >= timeout ||
         (waits.current() && now - waits.progress_at() >= timeout);
}

std::optional<Wait> FinalReductions::find_wait() const {
  if (collector_.lacks_reader()) {
    return run_.find_wait_for_partitions().value_or(wait_for_own_data());
  }
  std::vector<PeerId> failing = collector_.list_failing_members();
  if (failing.empty()) return std::nullopt;
  std::erase_if(failing, [this](PeerId id) { return !run_.peers().contains(id); });
  return failing.empty() ? wait_for_own_data()
                         : run_.peers().wait_for_transfer("the sums of the rows", failing);
}

}  // namespace hogwild::sgd
