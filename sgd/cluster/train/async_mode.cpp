#include "sgd/cluster/train/async_mode.hpp"

#include <algorithm>
#include <cassert>
#include <cmath>
#include <limits>

namespace hogwild::sgd {
namespace {

// Unless a derivation is given, the values in this file were chosen by hand. Larger windows and
// less frequent deltas reduce waiting and traffic, but members then train on staler models. `bench
// machines` measures the resulting time and quality.

/// The bounds of the workers' queue, in rows. It must be long enough to bridge a delay of the
/// network thread, and short enough that a membership change takes effect soon.
constexpr std::uint64_t kMaxQueuedRows = 32'768;
constexpr std::uint64_t kMinQueuedRows = 2'048;
/// All members together may have kMaxInFlightFraction of the updates so far in flight, but at least
/// kMinUpdatesInFlight and at most two epochs. With more, their combined steps would overshoot.
/// A window takes a round trip, like a synchronous round, so it is as large as such a round.
constexpr double kMinUpdatesInFlight = 2'000;
constexpr double kMaxInFlightFraction = 0.5;
/// The end of a run is near within this many windows: the next one, and two that the other members
/// may have trained on without this member knowing.
constexpr double kFinalWindows = 3;
/// The number of ack requests per full window, so that acks arrive before the window is used up.
constexpr std::uint64_t kRequestsPerWindow = 4;
/// Workers that wait for acks resume only when half of the window is free. If each ack released one
/// block, the window would break into many small deltas (the silly window syndrome of RFC 813).
/// These need more bandwidth, and they make the model oscillate: the look-ahead stands in for the
/// other members' work only until the member's own work is published.
constexpr std::uint64_t kMaxBatchesPerWindow = 2;
/// The time between two deltas grows to this fraction of the run's age.
constexpr double kBatchingFraction = 0.01;
/// Members learn from each other's deltas which blocks of an epoch are left, so each epoch needs
/// several deltas.
constexpr double kMinDeltasPerEpoch = 16;
/// The network thread publishes about this many sums per turn, which takes a few milliseconds.
constexpr std::size_t kMaxSumsPerTurn = 1 << 18;

std::uint64_t count_queued_blocks(const RowQueue& queue) { return queue.pushed() - queue.popped(); }

}  // namespace

std::vector<PeerId> ImmediateCommits::other_trainers(Instant now) const {
  std::vector<PeerId> ids;
  for (const auto& [id, peer] : peers_) {
    if (coverage_.is_trainer(id, peer, now)) ids.push_back(id);
  }
  return ids;
}

void AsyncMode::on_delta(OriginId origin, Instant /*now*/, RunOutbox& out) {
  anti_entropy_.send_requested_ack(origin, out);
}

void AsyncMode::on_tick(Instant now, RunOutbox& out) {
  if (!local_.lifecycle().has_workers()) return;
  request_acks(now, out);
  has_silent_peer_ = window_.has_silent_peer(now);
}

// ── Publishing ──

/// Returns the time between two checks of whether a delta is due. If --broadcast-interval is given
/// in updates, their number is checked every millisecond, or less often under load.
std::chrono::nanoseconds AsyncMode::broadcast_interval() const {
  const Interval& interval = state_.spec().settings.broadcast_interval;
  return local_.timeouts().broadcast_interval(
      std::chrono::milliseconds(interval.in_updates ? 1 : interval.amount));
}

/// Returns the time for which updates are collected in one delta, unless the workers must wait.
///
/// The time grows with the age of the run, because the model changes ever more slowly. That saves
/// bandwidth: a delta has one entry per changed weight, however many rows have changed the weight.
double AsyncMode::batching_time_s(Instant now) const {
  if (trainer_count_ <= 1) return 0;

  const double age_s = state_.clock().active_s(now);
  const double epoch_s = age_s / std::max(1.0, state_.spec().to_epochs(state_.updates()));
  return std::min(
      {kBatchingFraction * age_s, epoch_s / kMinDeltasPerEpoch, kMaxBatchingTime.count()});
}

/// Returns true if `pending` has collected enough updates, or for long enough, to be published.
bool AsyncMode::is_batch_complete(const PendingDelta& pending, Instant now) const {
  const Interval& interval = state_.spec().settings.broadcast_interval;
  if (interval.in_updates) return pending.unsent_updates() >= interval.amount;
  return seconds_between(published_at_, now) >= batching_time_s(now);
}

// One turn of asynchronous training: publishes the workers' updates if they are due, and gives the
// workers more rows. Returns the time of the next turn.
Instant AsyncMode::drive(WorkerChannel& workers, const LinkState& link, Instant now,
                         RunOutbox& out) {
  // Relaxed accesses to WorkerControl suffice, because both sides tolerate stale values.
  const bool wants_rows = workers.control.wants_rows.load(std::memory_order_relaxed);
  // `is_blocked_` means that the last feed() held rows back, usually to wait for other members.
  const bool are_workers_starved = is_blocked_ && wants_rows;
  // The updates of a wide model are published in parts, one part per turn.
  const auto can_publish_next_part = [&] {
    return workers.pending.is_partly_drained() && link.can_send();
  };

  if (can_publish_next_part()) {
    publish(workers.pending, now, out);
    feed(workers, now);
  } else if (now >= next_publish_at_ || are_workers_starved) {
    next_publish_at_ = now + broadcast_interval();
    // A member that flow control blocks publishes early, because only published rows get acks.
    const bool is_due = is_batch_complete(workers.pending, now) || is_blocked_;
    if (is_due && link.can_send()) publish(workers.pending, now, out);
    update_control(workers.control, link, now);
    feed(workers, now);
  } else if (now >= next_feed_at_ || is_blocked_ || wants_rows) {
    feed(workers, now);
  }

  // Record for is_waiting_for_others() whether this member can do nothing more by itself. If
  // nothing is in the network, it waits for rows to be read, here or by other members.
  const bool has_published_all =
      count_queued_blocks(workers.queue) == 0 && workers.pending.unsent_updates() == 0;
  const bool awaits_acks = has_published_all && !window_.is_empty();
  is_waiting_ = is_blocked_ && (awaits_acks || !link.can_send());

  return can_publish_next_part() ? now : std::min(next_publish_at_, next_feed_at_);
}

void AsyncMode::publish_rest(WorkerChannel& workers, Instant now, RunOutbox& out) {
  PendingDelta& pending = workers.pending;
  is_waiting_ = false;

  // Complete the drain that is under way, if there is one.
  while (pending.is_partly_drained()) publish(pending, now, out);

  // Drain once more from the start, because workers may have changed the parts drained earlier.
  do {
    publish(pending, now, out);
  } while (pending.is_partly_drained());
}

/// Broadcasts the gradients that the workers have accumulated in `pending`.
void AsyncMode::publish(PendingDelta& pending, Instant now, RunOutbox& out) {
  // Move the gradients into the local sums, and list the cells that have changed.
  std::vector<CellDelta> entries;
  pending.collect(state_.replica().sums(), entries, kMaxSumsPerTurn);
  feeder_.measure_rate(pending, now);
  if (entries.empty()) return;

  // Send the same changes to all other members.
  const std::uint64_t rows = feeder_.publish(std::move(entries), /*untrained=*/{}, out);
  published_at_ = now;

  // The rows stay in flight until the deltas are acknowledged.
  window_.add_published(rows);
  request_acks(now, out);

  stop_rules_.check_overflow(now, out);
}

/// Updates the workers' look-ahead, which depends on the latency and on the time between deltas.
void AsyncMode::update_control(WorkerControl& control, const LinkState& link, Instant now) {
  const Interval& interval = state_.spec().settings.broadcast_interval;
  const double interval_s =
      interval.in_updates ? static_cast<double>(interval.amount) / feeder_.rate()
                          : std::max(std::chrono::duration<double>(broadcast_interval()).count(),
                                     batching_time_s(now));
  feeder_.update_control(control, link.latency_s, interval_s, now);
}

// ── Flow control ──

/// Returns the number of rows that the workers train on in kMaxQueuedTime, within the bounds of the
/// queue. A short queue lets the other members take over a slow member's rows soon.
std::uint64_t AsyncMode::target_queued_rows(const RowQueue& queue, Instant now) const {
  if (local_.peers().empty()) return kMaxQueuedRows;

  double rate = feeder_.rate();
  if (rate <= 0) {
    // No rate has been measured yet, so use (rows taken from the queue) / (time since the start).
    // The lower bound on the time avoids a division by nearly zero.
    const std::uint64_t waiting = count_queued_blocks(queue) * feeder_.block_rows();
    const double seconds =
        std::max(seconds_between(feeder_.started_at(), now), kMaxQueuedTime.count() / 20);
    rate = static_cast<double>(fed_rows_ - std::min(fed_rows_, waiting)) / seconds;
  }

  const double limit = std::min(rate * kMaxQueuedTime.count(), static_cast<double>(kMaxQueuedRows));
  return std::max(kMinQueuedRows, static_cast<std::uint64_t>(limit));
}

/// Returns the size of this member's send window: the most rows that it may train on before other
/// members acknowledge the results. This bounds how stale their models are.
std::uint64_t AsyncMode::max_rows_in_flight() const {
  if (trainer_count_ <= 1) return std::numeric_limits<std::uint64_t>::max();

  // The limit for the whole cluster grows with the rows trained so far (`updates`), up to two
  // epochs.
  const auto updates = static_cast<double>(state_.updates());
  const double max_staleness = is_regression(state_.spec().settings.loss)
                                   ? max_regression_staleness(updates)
                                   : std::max(kMinUpdatesInFlight, kMaxInFlightFraction * updates);
  const double two_epochs = 2 * static_cast<double>(state_.spec().constants.rows);
  const double cluster_limit = std::min(two_epochs, max_staleness);

  // All members get equal shares, because only equal shares add up to the limit regardless of what
  // each member knows about the others' speeds. A fast member cycles through its window more often.
  const double share = std::min(cluster_limit / static_cast<double>(trainer_count_),
                                feeder_.max_overshoot(trainer_count_));

  // Workers take whole blocks, so up to half of a small window would go unused. It is rounded up,
  // except in the last windows of a run, where the additional rows could exceed the run's limit.
  const double block = feeder_.block_rows();
  const double rounded = std::ceil(share / block) * block;
  const bool is_near_end = updates + kFinalWindows * rounded * static_cast<double>(trainer_count_) >
                           state_.max_updates();
  return static_cast<std::uint64_t>(std::max(block, is_near_end ? share : rounded));
}

/// Returns the number of rows that the workers have got, and whose updates are not acknowledged.
std::uint64_t AsyncMode::count_rows_in_flight(Instant now) {
  const std::uint64_t unpublished = fed_rows_ - feeder_.published_rows();
  const std::uint64_t unacknowledged = window_.update(now);
  return unpublished + unacknowledged;
}

/// Returns true if training must not begin yet, because some initial members have not joined.
///
/// A short run would otherwise be over before they arrive. Also, a snapshot does not say who
/// trained on its blocks, so a member that entered after the first delta would divide the leftover
/// blocks differently.
bool AsyncMode::is_waiting_for_initial_members(Instant now) const {
  // An update shows that another member has ended this wait, even if heartbeats were lost here.
  if (state_.updates() > 0 || !coverage_.is_waiting_for_initial_members(now)) return false;

  return std::ranges::any_of(local_.peers(), [this](const auto& entry) {
    return local_.peers().is_missing_initial_member(entry.first, entry.second);
  });
}

void AsyncMode::request_acks(Instant now, RunOutbox& out) {
  window_.request_acks(max_rows_in_flight() / kRequestsPerWindow, is_blocked_, now, out);
}

/// Refills the workers' queue, and arranges for the next refill.
void AsyncMode::feed(WorkerChannel& workers, Instant now) {
  RowQueue& queue = workers.queue;
  workers.control.wants_rows.store(false, std::memory_order_relaxed);

  const bool is_training = local_.lifecycle().state() == Lifecycle::State::kTraining;
  const FeedResult result = is_training ? fill_queue(queue, now) : FeedResult::kPartial;
  is_blocked_ = result == FeedResult::kBlocked;

  // Under a rate limit, the workers may have asked for rows before this member was blocked. They do
  // not ask again, so their updates are due now.
  const bool was_polling = next_feed_at_ != Instant::max();
  if (is_blocked_ && was_polling && count_queued_blocks(queue) == 0 &&
      workers.pending.unsent_updates() > 0) {
    next_publish_at_ = now;
  }

  // A timer refills a queue that could not be filled, as under a rate limit.
  next_feed_at_ = result == FeedResult::kPartial ? now + kRateLimitedFeedInterval : Instant::max();

  // The workers themselves ask for rows when a full queue is half empty, because fast workers drain
  // it several times between two broadcasts.
  const std::uint64_t popped = queue.popped();
  const std::uint64_t half_empty = popped + (queue.pushed() - popped) / 2;
  workers.control.refill_at.store(result == FeedResult::kFull ? half_empty : WorkerControl::kNever,
                                  std::memory_order_relaxed);
}

/// Gives the workers as many rows as flow control, the rate limit and the end of the run allow.
///
/// Returns kFull if the queue is full, kBlocked if feeding must wait for other members or the run
/// has all its rows, and otherwise kPartial.
AsyncMode::FeedResult AsyncMode::fill_queue(RowQueue& queue, Instant now) {
  // A blocked member gets here after every message, so this check must not visit all members.
  if (is_blocked_ && count_queued_blocks(queue) == 0 && !has_room_for_batch(now)) {
    return FeedResult::kBlocked;
  }
  if (feeder_.is_waiting_to_meet_members(now) || is_waiting_for_initial_members(now)) {
    return FeedResult::kBlocked;
  }

  const std::vector<PeerId> trainers = feeder_.trainers(now);
  trainer_count_ = trainers.size();
  const bool is_trainer = std::ranges::count(trainers, local_.id()) > 0;
  if (coverage_.is_on_standby()) drain_queue(queue);
  if (!is_trainer || coverage_.find_wait_for_partitions()) return FeedResult::kPartial;

  // A member that is missing more updates than can be in flight would repeat the others' rows.
  if (trainer_count_ > 1 && feeder_.must_catch_up(trainer_count_ * max_rows_in_flight())) {
    drain_queue(queue);
    return FeedResult::kPartial;
  }

  // Refill the token bucket of --rate. Take queued rows back if they may now be another member's.
  feeder_.refill_tokens(feeder_.block_rows(), now);
  const bool have_owners_changed = feeder_.update_partition(now);
  if (have_owners_changed) drain_queue(queue);

  const FeedLimits limits = compute_feed_limits(queue, now);
  take_back_excess_rows(queue, limits);
  return push_blocks(queue, limits);
}

/// Returns true if enough of the send window is free for blocked workers to resume.
bool AsyncMode::has_room_for_batch(Instant now) {
  const std::uint64_t window = max_rows_in_flight();
  const std::uint64_t min_batch =
      std::max<std::uint64_t>(feeder_.block_rows(), window / kMaxBatchesPerWindow);
  return count_rows_in_flight(now) + min_batch <= window;
}

AsyncMode::FeedLimits AsyncMode::compute_feed_limits(const RowQueue& queue, Instant now) {
  const std::uint32_t block_rows = feeder_.block_rows();
  const std::uint64_t target_blocks = target_queued_rows(queue, now) / block_rows;
  return {.block_rows = block_rows,
          .max_queued_blocks = std::min<std::uint64_t>(target_blocks, queue.capacity()),
          .max_in_flight = max_rows_in_flight(),
          .acknowledged_rows = fed_rows_ - count_rows_in_flight(now),
          .lookahead = feeder_.lookahead(now),
          .max_updates = state_.max_updates()};
}

/// Returns the number of updates that the run still needs once all rows in flight have arrived. The
/// other members are assumed to have (look-ahead − 1) rows in flight for each row of this member.
double AsyncMode::estimate_updates_left(const FeedLimits& limits) const {
  const std::uint64_t unpublished = fed_rows_ - feeder_.published_rows();
  const auto known_updates = static_cast<double>(state_.updates() + unpublished);
  const double in_flight_elsewhere =
      (limits.lookahead - 1) * static_cast<double>(rows_in_flight(limits));
  return limits.max_updates - known_updates - in_flight_elsewhere;
}

/// Returns true if another block would overfill the send window, or the run needs no more updates.
bool AsyncMode::is_at_limit(const FeedLimits& limits) const {
  return rows_in_flight(limits) + limits.block_rows > limits.max_in_flight ||
         estimate_updates_left(limits) <= 0;
}

/// Empties `queue` if its rows exceed a limit, or belong to an epoch that this member now skips.
void AsyncMode::take_back_excess_rows(RowQueue& queue, const FeedLimits& limits) {
  const bool is_too_long = count_queued_blocks(queue) > 2 * limits.max_queued_blocks;
  const bool exceeds_window = rows_in_flight(limits) > limits.max_in_flight;
  // Each local block counts as look-ahead × block_rows updates. An excess below that is rounding.
  const bool exceeds_run = estimate_updates_left(limits) <= -limits.lookahead * limits.block_rows;
  const auto later_epoch = feeder_.epoch_to_skip_to();

  if (is_too_long || exceeds_window || exceeds_run || later_epoch) drain_queue(queue);
  if (later_epoch) feeder_.skip_to(*later_epoch);
}

/// Adds blocks to `queue` until it is full, a limit is reached, or this member has no more blocks.
///
/// A block is a range of consecutive rows. Each row costs one token of the --rate limiter.
AsyncMode::FeedResult AsyncMode::push_blocks(RowQueue& queue, const FeedLimits& limits) {
  bool is_out_of_blocks = false;
  while (!is_at_limit(limits) && count_queued_blocks(queue) < limits.max_queued_blocks &&
         feeder_.tokens() >= limits.block_rows) {
    const auto block = feeder_.next_block();
    if (!block) {
      is_out_of_blocks = true;
      break;
    }

    const bool is_pushed = queue.push(*block);
    assert(is_pushed);
    feeder_.spend_tokens(block->count);
    fed_rows_ += block->count;
    assert(rows_in_flight(limits) <= limits.max_in_flight);
  }

  // If the epoch must be finished, a member that is out of blocks waits for the others to train on
  // their rows. They may in turn wait for its unpublished work, so report kBlocked, which makes
  // drive() publish early.
  const bool awaits_owners =
      is_out_of_blocks && (state_.spec().settings.divides_rows() || state_.must_finish_epoch());
  if (is_at_limit(limits) || awaits_owners) return FeedResult::kBlocked;

  const bool is_full = count_queued_blocks(queue) >= limits.max_queued_blocks;
  return is_full ? FeedResult::kFull : FeedResult::kPartial;
}

/// Takes all blocks out of `queue`, and returns them to the feeder as untrained.
void AsyncMode::drain_queue(RowQueue& queue) {
  std::vector<RowRange> taken;
  while (const auto range = queue.pop()) {
    taken.push_back(*range);
    feeder_.refund_tokens(range->count);
    fed_rows_ -= range->count;
  }
  feeder_.return_blocks(taken);
}

}  // namespace hogwild::sgd
