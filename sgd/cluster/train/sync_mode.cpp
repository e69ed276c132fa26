#include "sgd/cluster/train/sync_mode.hpp"

#include <algorithm>
#include <cassert>
#include <cmath>
#include <utility>

namespace hogwild::sgd {
namespace {

/// The assumed speed of the workers until it has been measured.
constexpr double kInitialRowsPerSecond = 1e6;
/// The limit on a classifier's updates per round starts here, like an asynchronous send window.
constexpr double kMinUpdatesPerRound = 2000;

/// Rounds `quota` up in some rounds and down in others, so that the mean over the rounds is exact.
double round_quota(double quota, std::uint64_t round) {
  const auto rounds = static_cast<double>(round);
  return std::floor(quota * (rounds + 1)) - std::floor(quota * rounds);
}

/// Returns true if the run is reproducible and has reached the update count of its stop order.
/// The run then ends with exactly this state, and later contributions are discarded.
bool is_at_reproducible_end(const Lifecycle& lifecycle, const RunState& state) {
  const std::optional<StopOrder>& stop = lifecycle.stop_order();
  return state.spec().settings.is_reproducible() && stop && state.updates() >= stop->updates;
}

}  // namespace

std::unique_ptr<Rounds> make_rounds(const LocalMember& local, RunState& state, Instant now) {
  if (!state.spec().settings.is_sync()) return nullptr;

  // The rounds are reproducible if --broadcast-interval counts rows instead of time.
  const Interval& interval = state.spec().settings.broadcast_interval;
  RoundOptions options{.is_reproducible = interval.in_updates};
  if (!interval.in_updates) options.round_time = std::chrono::milliseconds(interval.amount);
  return std::make_unique<Rounds>(local.id(), options, state.replica(), local.timeouts(), now);
}

// ── RoundCommits ──

void RoundCommits::apply_all_deltas() {
  if (!is_at_reproducible_end(local_.lifecycle(), state_)) {
    static_cast<void>(state_.replica().commit(state_.replica().uncommitted_cuts()));
  }
}

bool RoundCommits::has_applied(OriginId origin, std::uint64_t seq) const {
  return is_at_reproducible_end(local_.lifecycle(), state_) ||
         state_.replica().last_committed_seq(origin) >= seq;
}

// The coordinator takes a leaving member off the roster once it has all of that member's deltas.
bool RoundCommits::has_handed_over() const {
  return (local_.lifecycle().phase() >= Phase::kConfirmed || !rounds_.is_member()) &&
         local_.peers().have_acknowledged(state_.replica().self(), state_.replica().last_seq());
}

std::vector<PeerId> RoundCommits::other_trainers(Instant /*now*/) const {
  std::vector<PeerId> ids;
  for (const RosterEntry& entry : rounds_.last_commit().roster) {
    if (entry.is_trainer && entry.peer != local_.id()) ids.push_back(entry.peer);
  }
  return ids;
}

// ── SyncMode ──

SyncMode::SyncMode(LocalMember& local, const RunState& state, const Coverage& coverage,
                   const Election& election, RowFeeder& feeder, StopRules& stop_rules,
                   AntiEntropy& anti_entropy, Rounds& rounds)
    : local_(local),
      state_(state),
      coverage_(coverage),
      election_(election),
      feeder_(feeder),
      stop_rules_(stop_rules),
      anti_entropy_(anti_entropy),
      rounds_(rounds) {}

void SyncMode::step_rounds(Instant now, RunOutbox& out, const auto& step) {
  if (local_.lifecycle().phase() > Phase::kStopped || local_.lifecycle().has_left()) return;
  RunOutbox round_outbox;
  step(round_outbox);
  dispatch(round_outbox, now, out);
}

void SyncMode::start(const StateSnapshot& state, SnapshotSource source, Instant now,
                     RunOutbox& out) {
  on_members_changed(now);
  if (source == SnapshotSource::kDonor) {
    rounds_.follow(*state.commit, now);
    return;
  }

  // A member that creates or resumes a run begins as its coordinator.
  step_rounds(now, out, [&](RunOutbox& round_outbox) {
    if (source == SnapshotSource::kNewRun) {
      rounds_.create_run(now, round_outbox);
    } else {
      rounds_.resume(*state.commit, now, round_outbox);
    }
  });
}

bool SyncMode::has_uncommitted_work() const {
  const Replica& replica = state_.replica();
  return replica.last_committed_seq(replica.self()) < replica.last_seq();
}

// ── The workers ──

/// Returns the most rows that this member may train on in the next round, however fast it is.
/// An update is one trained row.
double SyncMode::max_batch_rows(Instant now) const {
  const std::size_t trainers = std::max<std::size_t>(1, feeder_.trainers(now).size());
  const auto nodes = static_cast<double>(trainers);
  const auto rows = static_cast<double>(state_.spec().constants.rows);
  const auto updates = static_cast<double>(state_.updates());

  // Members do not see each other's work during a round, and early rounds change the model a lot.
  // For stability, a round of all members has at most half an epoch, and at most a fraction of the
  // updates so far.
  const double max_uncommitted = is_regression(state_.spec().settings.loss)
                                     ? max_regression_staleness(updates)
                                     : std::max(kMinUpdatesPerRound, updates / 2);
  const double stability_limit = std::min(rows / 2, max_uncommitted) / nodes;

  // The last round has only the updates that the run still needs.
  const double share_of_rest = std::ceil(std::max(0.0, state_.max_updates() - updates) / nodes);
  double max_rows = std::min(std::max(1.0, std::floor(stability_limit)), share_of_rest);

  const Interval& interval = state_.spec().settings.broadcast_interval;
  if (state_.spec().settings.is_reproducible()) {
    // The interval is a number of rows, and not a time.
    max_rows = std::min(max_rows, static_cast<double>(interval.amount));
  } else if (trainers > 1) {
    // Timed rounds go on without stragglers, whose work may arrive after the run's limit.
    max_rows = std::min(max_rows, feeder_.max_overshoot(trainers));
  }

  // With several shards, members divide the round's rows in proportion to their shards' sizes. The
  // whole round is limited to `lead`, the updates by which one shard may get ahead of the others.
  if (const auto lead = feeder_.max_lead()) {
    const double quota = std::min(max_rows * nodes, *lead) * *feeder_.fixed_share();
    max_rows = round_quota(quota, rounds_.last_commit().round);
  }
  return max_rows;
}

/// Returns the size of the next batch: max_batch_rows(), or fewer rows if the workers could not
/// nearly train on that many before the round's deadline.
SyncMode::BatchLimit SyncMode::compute_batch_limit(Instant now) const {
  const double max_rows = max_batch_rows(now);
  if (state_.spec().settings.is_reproducible()) {
    return {.rows = static_cast<std::uint64_t>(max_rows), .is_capped = true};
  }

  // Offer twice the expected rows and some spare rows, so that the workers do not run dry if they
  // speed up. Untrained rows return to the next batch.
  constexpr double kSpareRows = 256;
  const double seconds = std::chrono::duration<double>(rounds_.round_time()).count();
  const double speed = rows_per_second_ > 0 ? rows_per_second_ : kInitialRowsPerSecond;
  const double offered_rows = 2 * speed * seconds + kSpareRows;
  return {.rows = static_cast<std::uint64_t>(std::min(max_rows, offered_rows)),
          .is_capped = max_rows <= offered_rows};
}

/// Returns true if this member may train in the next round. Its last contribution must be committed
/// first. Otherwise, updates computed from the same stale state would pile up and be applied
/// together.
bool SyncMode::can_start() const {
  const RoundCommit& commit = rounds_.last_commit();
  const bool is_committed = rounds_.contributed_round() <= commit.round && !has_uncommitted_work();
  return commit.has_started && is_committed && rounds_.is_member();
}

/// Gives the workers their batch for the next round, unless training must wait.
void SyncMode::start_round(RoundBarrier& barrier, Instant now) {
  if (feeder_.is_waiting_to_meet_members(now) || coverage_.find_wait_for_partitions()) return;
  if (static_cast<double>(state_.updates()) >= state_.max_updates()) {
    return;  // A stop order follows.
  }

  // Size the batch, and shrink it to the rows that --rate allows, at one token per row. `is_capped`
  // marks a batch of the maximum size, which drive() publishes without waiting for the deadline.
  BatchLimit batch = compute_batch_limit(now);
  feeder_.refill_tokens(batch.rows, now);
  const double tokens = feeder_.tokens();
  if (static_cast<double>(batch.rows) > tokens) {
    if (state_.spec().settings.is_reproducible()) {
      return;  // Wait, because the batch size must not depend on time.
    }
    batch = {.rows = static_cast<std::uint64_t>(std::max(0.0, tokens)), .is_capped = false};
  }

  const std::vector<RowRange> rows = take_rows(batch.rows, now);
  active_ = {.round = rounds_.last_commit().round + 1,
             .is_capped = batch.is_capped,
             .started_at = now,
             .deadline = state_.spec().settings.is_reproducible() ? Instant::max()
                                                                  : now + rounds_.round_time()};
  for (const RowRange& range : rows) active_->rows += range.count;
  barrier.open(rows);  // This releases the workers.
}

/// Returns up to `max_rows` rows for a batch: first the rows that earlier rounds have left over,
/// and then new blocks from the feeder.
std::vector<RowRange> SyncMode::take_rows(std::uint64_t max_rows, Instant now) {
  assert(!has_uncommitted_work());
  if (!feeder_.is_trainer(now)) return {};

  // A member that wakes from a pause may coordinate its own rounds before it has received the
  // others' deltas. If it is more than a round behind, it would repeat their rows, so it takes no
  // rows.
  const std::uint64_t updates_per_round = (local_.peers().size() + 1) * max_rows;
  if (rounds_.is_coordinator() && feeder_.must_catch_up(updates_per_round)) return {};

  feeder_.update_partition(now);
  if (const auto later_epoch = feeder_.epoch_to_skip_to()) feeder_.skip_to(*later_epoch);

  std::vector<RowRange> rows;
  while (max_rows > 0) {
    if (requeued_.empty()) {
      const auto range = feeder_.next_block();
      if (!range) break;
      requeued_.push_back(*range);
    }
    rows.push_back(take_front(requeued_, max_rows));
    feeder_.spend_tokens(rows.back().count);
    max_rows -= rows.back().count;
  }
  return rows;
}

/// Requeues the rows that the parked workers did not reach, and measures the workers' speed.
void SyncMode::collect_batch(RoundBarrier& barrier, Instant now) {
  active_->is_collected = true;

  const std::vector<RowRange> untrained = barrier.untrained_rows();
  requeued_.insert(requeued_.begin(), untrained.begin(), untrained.end());
  std::uint64_t trained_rows = active_->rows;
  for (const RowRange& range : untrained) {
    feeder_.refund_tokens(range.count);
    trained_rows -= range.count;
  }

  // The speed is an exponential moving average, initialized with the first measurement. The factor
  // 0.3 is a heuristic: it smooths over about three rounds, but still tracks changes in load.
  const double seconds = seconds_between(active_->started_at, now);
  if (seconds > 0 && trained_rows > 0) {
    const double speed = static_cast<double>(trained_rows) / seconds;
    rows_per_second_ = rows_per_second_ > 0 ? 0.7 * rows_per_second_ + 0.3 * speed : speed;
  }
}

// Takes the workers through the cycle of a round: train, contribute, await the commit, start again.
// Returns the deadline of the active round, if that lies ahead.
Instant SyncMode::drive(WorkerChannel& workers, const LinkState& link, Instant now,
                        RunOutbox& out) {
  // `active_` is set from the start of a round until this member has published its work for it.
  RoundBarrier& barrier = *workers.barrier;
  const auto is_training = [this] {
    return local_.lifecycle().state() == Lifecycle::State::kTraining;
  };

  // A reproducible round is never cut short by a stop order, whose arrival depends on time.
  const bool must_complete_batch =
      state_.spec().settings.is_reproducible() && local_.lifecycle().stop_order();
  const bool is_cut_short = !is_training() && !must_complete_batch;
  const bool is_time_up = is_cut_short || (active_ && now >= active_->deadline);

  if (barrier.is_running()) {
    // 1. The workers train until their batch is done, or the time is up.
    if (is_time_up) barrier.close();
  } else {
    // 2. Publish their work. A batch of the maximum size need not wait for the deadline.
    if (active_) {
      if (!active_->is_collected) collect_batch(barrier, now);
      const bool is_due = is_time_up || active_->is_capped;
      if (is_due && link.can_send()) contribute(workers.pending, active_->round, now, out);
    }

    // 3. Once that work is committed, start the next round from the new state.
    if (!active_ && is_training() && can_start()) {
      feeder_.update_control(workers.control, /*latency_s=*/0, /*interval_s=*/0, now);
      start_round(barrier, now);
    }
  }

  return active_ && active_->deadline > now ? active_->deadline : Instant::max();
}

void SyncMode::publish_rest(WorkerChannel& workers, Instant now, RunOutbox& out) {
  const bool has_uncollected_batch = active_ && !active_->is_collected;
  if (has_uncollected_batch && !workers.barrier->is_running()) collect_batch(*workers.barrier, now);
  contribute(workers.pending, rounds_.last_commit().round + 1, now, out);
}

/// Broadcasts the workers' gradients as this member's contribution to `round`, and reports it. The
/// local sums change only with the commit, which may follow immediately if this member is the
/// coordinator.
void SyncMode::contribute(PendingDelta& pending, std::uint64_t round, Instant now, RunOutbox& out) {
  active_.reset();

  std::vector<CellDelta> entries;
  pending.take(entries);
  feeder_.measure_rate(pending, now);
  if (!entries.empty()) {
    feeder_.publish(std::move(entries), std::vector(requeued_.begin(), requeued_.end()), out);
  }

  step_rounds(now, out,
              [&](RunOutbox& round_outbox) { rounds_.on_contributed(round, now, round_outbox); });
}

// ── The rounds ──

void SyncMode::on_delta(OriginId origin, Instant now, RunOutbox& out) {
  step_rounds(now, out,
              [&](RunOutbox& round_outbox) { rounds_.on_delta(origin, now, round_outbox); });
}

void SyncMode::on_round_message(PeerId from, std::span<const std::byte> payload, Instant now,
                                RunOutbox& out) {
  step_rounds(now, out, [&](RunOutbox& round_outbox) {
    if (!rounds_.on_datagram(from, payload, now, round_outbox)) {
      local_.peers().record_rejection(Rejection::kBadMessage);
    }
  });
}

void SyncMode::on_members_changed(Instant now) {
  std::map<PeerId, OriginId> live;
  for (const auto& [id, peer] : local_.peers()) {
    live.emplace(id, local_.peers().is_in_run(peer) ? peer.heartbeat.origin() : 0);
  }
  rounds_.set_live_members(std::move(live), now);
}

/// Passes the current state of the run and of this member to the rounds.
void SyncMode::update_inputs(Instant now) {
  const auto initial_members = std::ranges::count_if(
      state_.spec().initial_members,
      [this](PeerId id) { return id == local_.id() || local_.peers().contains(id); });

  // Reproducible rounds also wait for a member that is still converting its rows.
  const bool is_trainer =
      state_.spec().settings.is_reproducible() ? local_.will_train() : coverage_.can_train();

  // A takeover does not wait for silent members, even if SWIM has not declared them dead yet.
  const CoordinatorRanking ranking =
      election_.ranking(/*seen_since=*/now - local_.timeouts().coordinator_timeout());

  const Lifecycle& lifecycle = local_.lifecycle();
  rounds_.set_inputs(
      {.is_trainer = is_trainer && lifecycle.is_staying(),
       .is_leaving = !lifecycle.is_staying() && !lifecycle.has_workers(),
       .is_stopping = local_.lifecycle().stop_order().has_value(),
       .is_final = is_at_reproducible_end(lifecycle, state_),
       .is_paused = state_.spec().settings.is_reproducible() && state_.evaluator().is_busy(),
       .initial_members = std::max<std::size_t>(1, static_cast<std::size_t>(initial_members)),
       .members_ahead = ranking.members_ahead(),
       .faster_member =
           election_.is_slow() && ranking.members_ahead() > 0 ? ranking.coordinator() : 0});
}

void SyncMode::on_tick(Instant now, RunOutbox& out) {
  update_inputs(now);
  if (now < rounds_.next_deadline()) return;
  step_rounds(now, out, [&](RunOutbox& round_outbox) { rounds_.on_tick(now, round_outbox); });
}

/// Forwards the datagrams of one step of the rounds to `out`, and acts on the events of that step.
void SyncMode::dispatch(RunOutbox& round_outbox, Instant now, RunOutbox& out) {
  std::ranges::move(round_outbox.datagrams, std::back_inserter(out.datagrams));

  for (const RunEvent& event : round_outbox.events) {
    if (std::holds_alternative<notice::RoundCommitted>(event)) {
      anti_entropy_.on_caught_up();
      on_round_committed(now, out);
      stop_rules_.check_overflow(now, out);
      stop_rules_.on_tick(now, out);  // Check this state, before the next round changes it.
      update_inputs(now);
    } else if (const auto* behind = std::get_if<notice::FellBehind>(&event)) {
      anti_entropy_.fall_back_to_snapshot(behind->source, now, out);
    } else {
      // The coordinator has changed or is lost.
      local_.ticks().note_change();
      out.events.push_back(event);
    }
  }

  local_.ticks().wake_at(rounds_.next_deadline());
}

/// Updates the statistics of the rounds after a commit, and adds a RoundCommitted notice to `out`.
void SyncMode::on_round_committed(Instant now, RunOutbox& out) {
  local_.ticks().wake_at(now);

  // A member has contributed if its committed sequence number has grown since the last commit.
  RoundSummary summary{.round = rounds_.last_commit().round};
  auto previous_seqs = std::exchange(committed_seqs_, {});
  for (const RosterEntry& entry : rounds_.last_commit().roster) {
    const std::uint64_t last_seq = state_.replica().last_committed_seq(entry.origin);
    committed_seqs_[entry.origin] = last_seq;
    if (last_seq > previous_seqs[entry.origin]) ++summary.contributors;
  }
  summary.updates = state_.updates() - std::min(state_.updates(), updates_);
  updates_ = state_.updates();

  // Skip a commit without work, and this member's first commit, which covers all earlier rounds
  // too.
  const Instant previous_commit_at = std::exchange(last_at_, now);
  if (summary.contributors == 0 || previous_commit_at == Instant{}) return;

  summary.seconds = seconds_between(previous_commit_at, now);
  last_ = summary;
  out.events.push_back(notice::RoundCommitted{summary});
  if (summary.contributors < feeder_.trainers(now).size()) {
    ++partial_total_;
  } else {
    ++complete_total_;
  }
}

bool SyncMode::is_waiting_for_others() const {
  return active_ ? active_->is_collected : rounds_.is_waiting_for_commit();
}

std::optional<RoundStatus> SyncMode::round_status() const {
  const RoundCommit& commit = rounds_.last_commit();
  return RoundStatus{.round = commit.round,
                     .has_started = commit.has_started,
                     .members = commit.roster.size(),
                     .is_member = rounds_.is_member(),
                     .contributors = last_.contributors,
                     .round_time = rounds_.round_time(),
                     .term = commit.term,
                     .is_coordinator = rounds_.is_coordinator(),
                     .coordinator_since = rounds_.coordinator_since(),
                     .coordinator_reason = rounds_.coordinator_reason(),
                     .complete_total = complete_total_,
                     .partial_total = partial_total_,
                     .counters = rounds_.counters()};
}

}  // namespace hogwild::sgd
