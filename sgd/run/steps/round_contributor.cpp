#include "sgd/run/steps/round_contributor.hpp"

#include <algorithm>
#include <cmath>
#include <utility>

namespace hogwild::sgd {
namespace {

/// The assumed speed of the workers until it has been measured.
constexpr double kInitialRowsPerSecond = 1e6;

}  // namespace

// Early rounds change the model a lot, so one round of all members adds at most half of the updates
// so far. Late rounds add at most the rest of the run. If rounds do not wait for all members, half
// of the contributions may arrive after the others have finished the run
// (Rounds::is_round_expired).
RoundContributor::BatchLimit RoundContributor::compute_batch_limit(Instant now) const {
  const std::size_t trainers = std::max<std::size_t>(1, feeder_.trainers(now).size());
  const auto nodes = static_cast<double>(trainers);
  const auto rows = static_cast<double>(run_.spec.trained_rows());
  const auto updates = static_cast<double>(run_.updates());
  const double max_uncommitted = is_regression(run_.spec.settings.loss)
                                     ? max_regression_staleness(updates)
                                     : std::max(2000.0, updates / 2);
  const double stability_limit = std::min(rows / 2, max_uncommitted) / nodes;
  const double left = std::ceil(std::max(0.0, run_.max_updates() - updates) / nodes);
  double max_rows = std::min(std::max(1.0, std::floor(stability_limit)), left);
  const Interval& interval = run_.spec.settings.broadcast_interval;
  if (interval.in_updates) {
    const double amount = std::min(max_rows, static_cast<double>(interval.amount));
    return {static_cast<std::uint64_t>(amount), true};
  }
  if (trainers > 1) max_rows = std::min(max_rows, 2 * feeder_.max_overshoot(trainers));
  const double seconds = std::chrono::duration<double>(run_.rounds->round_time()).count();
  const double time_limit =
      2 * (rows_per_second_ > 0 ? rows_per_second_ : kInitialRowsPerSecond) * seconds + 256;
  return {static_cast<std::uint64_t>(std::min(max_rows, time_limit)), max_rows <= time_limit};
}

// Further work on the same stale state would be added all at once when it is finally committed.
bool RoundContributor::can_start() const {
  const Rounds& rounds = *run_.rounds;
  return rounds.last_commit().has_started &&
         rounds.contributed_round() <= rounds.last_commit().round && !run_.has_uncommitted_work() &&
         rounds.is_member();
}

void RoundContributor::start_round(RoundBarrier& barrier, Instant now) {
  if (!can_start()) return;
  const Rounds& rounds = *run_.rounds;
  const std::uint64_t next = rounds.last_commit().round + 1;
  BatchLimit batch = compute_batch_limit(now);
  if (batch.rows == 0) return;  // the limit is reached, and the stop order will follow
  const double tokens = feeder_.refill_tokens(batch.rows, now);
  if (static_cast<double>(batch.rows) > tokens) {
    if (run_.is_reproducible()) return;  // wait, because the batch size must not depend on time
    batch = {static_cast<std::uint64_t>(std::max(0.0, tokens)), false};
  }
  const std::vector<RowRange> rows = feeder_.take(batch.rows, now);
  active_ = {.round = next,
             .is_capped = batch.is_capped,
             .started_at = now,
             .deadline = run_.is_reproducible() ? Instant::max() : now + rounds.round_time()};
  for (const RowRange& range : rows) active_->rows += range.count;
  run_.local.wake_at(active_->deadline);
  barrier.open(rows);
}

// Requeues the rows that the parked workers did not reach, and measures the workers' speed.
void RoundContributor::collect(RoundBarrier& barrier, Instant now) {
  const std::vector<RowRange> left = barrier.untrained_rows();
  feeder_.requeue(left);
  std::uint64_t done = active_->rows;
  for (const RowRange& range : left) done -= range.count;
  if (const double seconds = seconds_between(active_->started_at, now); seconds > 0 && done > 0) {
    const double speed = static_cast<double>(done) / seconds;
    rows_per_second_ = rows_per_second_ > 0 ? 0.7 * rows_per_second_ + 0.3 * speed : speed;
  }
}

void RoundContributor::drive(PendingDelta& pending, RoundBarrier& barrier, bool can_send,
                             Instant now, RunOutbox& out) {
  const bool must_end =
      run_.local.leaving_since || run_.local.next_run || (run_.stop && !run_.is_reproducible());
  const bool is_over = now >= deadline() || must_end;
  if (barrier.is_running()) {
    if (is_over) barrier.close();
    return;
  }
  if (active_) {
    if (!std::exchange(active_->is_collected, true)) collect(barrier, now);
    // A batch that has its maximum size need not wait for the round's deadline.
    if (!(is_over || active_->is_capped) || !can_send) return;
    contribute(pending, active_->round, now, out);
    // This may have ended the round. Return, so that the caller updates WorkerControl first.
    return;
  }
  if (!must_end && !run_.stop) start_round(barrier, now);
}

void RoundContributor::contribute(PendingDelta& pending, std::uint64_t round, Instant now,
                                  RunOutbox& out) {
  active_.reset();
  feeder_.publish(pending, now, out);
  with_rounds(now, out, [&](Rounds& rounds, RunOutbox& round_outbox) {
    rounds.on_contributed(round, now, round_outbox);
  });
}

void RoundContributor::on_members_changed(Instant now) {
  std::map<PeerId, OriginId> live;
  for (const auto& [id, peer] : run_.local.peers) {
    live.emplace(id, run_.local.peers.is_in_run(peer) ? peer.heartbeat.origin : 0);
  }
  run_.rounds->set_live_members(std::move(live), now);
}

void RoundContributor::update_inputs(Instant now) {
  const auto initial_members = std::ranges::count_if(run_.spec.initial_members, [this](PeerId id) {
    return id == run_.local.id || run_.local.peers.contains(id);
  });
  // Reproducible rounds also wait for a member that is still converting its rows.
  const bool is_trainer = run_.is_reproducible() ? run_.will_train() : run_.can_train();
  run_.rounds->set_inputs(
      {.is_trainer = is_trainer && !run_.local.leaving_since,
       .is_leaving = run_.local.leaving_since && !run_.local.is_training,
       .is_stopping = run_.stop.has_value(),
       .is_final = run_.is_at_reproducible_end(),
       .is_paused = run_.is_reproducible() && run_.evaluator.is_busy(),
       .initial_members = std::max<std::size_t>(1, static_cast<std::size_t>(initial_members)),
       .members_ahead = run_.ranking(/*heard_since=*/now - run_.local.timeouts().leader_timeout())
                            .members_ahead()});
}

void RoundContributor::on_tick(Instant now, RunOutbox& out) {
  update_inputs(now);
  if (now < run_.rounds->next_deadline()) return;
  with_rounds(now, out,
              [&](Rounds& rounds, RunOutbox& round_outbox) { rounds.on_tick(now, round_outbox); });
}

void RoundContributor::dispatch(RunOutbox& round_outbox, Instant now, RunOutbox& out) {
  std::ranges::move(round_outbox.datagrams, std::back_inserter(out.datagrams));
  for (const RunEvent& event : round_outbox.events) {
    if (event.type == RunEventType::kRoundCommitted) {
      // The missing deltas have arrived.
      if (!run_.final_record) anti_entropy_.set_needs_snapshot(false);
      on_round_committed(now, out);
      run_.check_overflow(now, out);
      stop_rules_.on_tick(now, out);  // before the next round changes the state
      update_inputs(now);
    } else if (event.type == RunEventType::kFellBehind) {
      anti_entropy_.fall_back_to_snapshot(event.peer, now, out);
    } else {
      run_.local.has_heartbeat_changes = true;
      out.events.push_back(event);
    }
  }
  run_.local.wake_at(run_.rounds->next_deadline());
}

void RoundContributor::on_round_committed(Instant now, RunOutbox& out) {
  run_.local.wake_at(now);
  RoundSummary summary{.round = run_.rounds->last_commit().round};
  auto previous_seqs = std::exchange(committed_seqs_, {});
  for (const RosterEntry& entry : run_.rounds->last_commit().roster) {
    const std::uint64_t last_seq = run_.replica.last_committed_seq(entry.origin);
    committed_seqs_[entry.origin] = last_seq;
    if (last_seq > previous_seqs[entry.origin]) ++summary.contributors;
  }
  summary.updates = run_.updates() - std::min(run_.updates(), updates_);
  updates_ = run_.updates();
  const Instant before = std::exchange(last_at_, now);
  // Skip the first commit that this member applies, because it also covers all earlier rounds.
  if (summary.contributors == 0 || before == Instant{}) return;
  summary.seconds = seconds_between(before, now);
  last_ = summary;
  out.events.push_back({RunEventType::kRoundCommitted});
  ++(summary.contributors < feeder_.trainers(now).size() ? partial_total_ : complete_total_);
}

}  // namespace hogwild::sgd
