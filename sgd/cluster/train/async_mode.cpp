#include "sgd/cluster/train/async_mode.hpp"

#include <algorithm>
#include <cassert>
#include <cmath>
#include <limits>

namespace hogwild::sgd {
namespace {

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
/// Members divide the rest of an epoch by the blocks in each other's deltas, so they need several.
constexpr double kMinDeltasPerEpoch = 16;
/// The network thread publishes about this many sums per turn, which takes a few milliseconds.
constexpr std::size_t kMaxSumsPerTurn = 1 << 18;

std::uint64_t count_unpublished_rows(const PendingDelta& pending) {
  return static_cast<std::uint64_t>(
      std::max<std::int64_t>(0, pending.unsent_scalar(SumsLayout::kUpdatesCell)));
}

}  // namespace

void AsyncMode::on_delta(OriginId origin, Instant /*now*/, RunOutbox& out) {
  anti_entropy_.send_requested_ack(origin, out);
}

void AsyncMode::on_tick(Instant now, RunOutbox& out) {
  if (run_.lifecycle().has_workers()) request_acks(now, out);
}

std::vector<PeerId> AsyncMode::other_trainers(Instant now) const {
  std::vector<PeerId> ids;
  for (const auto& [id, peer] : run_.peers()) {
    if (run_.is_trainer(id, peer, now)) ids.push_back(id);
  }
  return ids;
}

// ── Publishing ──

// If --broadcast-interval is given in updates, this is the time between two checks of their number.
std::chrono::nanoseconds AsyncMode::broadcast_interval() const {
  const Interval& interval = run_.spec().settings.broadcast_interval;
  return run_.timeouts().broadcast_interval(
      std::chrono::milliseconds(interval.in_updates ? 1 : interval.amount));
}

// The model changes ever more slowly, so its updates become less urgent. A delta has one entry for
// each changed weight, however many rows have changed it, so fewer deltas take fewer bytes.
double AsyncMode::batching_time_s(Instant now) const {
  if (trainer_count_ <= 1) return 0;
  const double age_s = run_.elapsed_s(now);
  const double epoch_s = age_s / std::max(1.0, run_.spec().to_epochs(run_.updates()));
  return std::min(
      {kBatchingFraction * age_s, epoch_s / kMinDeltasPerEpoch, kMaxBatchingTime.count()});
}

// Relaxed accesses to WorkerControl suffice, because both sides tolerate stale values.
Instant AsyncMode::drive(WorkerChannel& workers, const LinkState& link, Instant now,
                         RunOutbox& out) {
  const bool wants_rows = workers.control.wants_rows.load(std::memory_order_relaxed);
  const auto can_continue = [&] { return workers.pending.is_partly_drained() && link.can_send(); };
  if (can_continue()) {
    publish(workers.pending, now, out);
    feed(workers, now);
  } else if (now >= next_publish_at_ || (is_blocked_ && wants_rows)) {
    next_publish_at_ = now + broadcast_interval();
    const Interval& interval = run_.spec().settings.broadcast_interval;
    const bool is_due = interval.in_updates
                            ? count_unpublished_rows(workers.pending) >= interval.amount
                            : seconds_between(published_at_, now) >= batching_time_s(now);
    if ((is_due || is_blocked_) && link.can_send()) publish(workers.pending, now, out);
    update_control(workers.control, link, now);
    feed(workers, now);
  } else if (now >= next_feed_at_ || is_blocked_ || wants_rows) {
    feed(workers, now);
  }
  const bool awaits_acks = workers.queue.popped() == workers.queue.pushed() &&
                           count_unpublished_rows(workers.pending) == 0;
  is_waiting_ = is_blocked_ && (awaits_acks || !link.can_send());
  return can_continue() ? now : std::min(next_publish_at_, next_feed_at_);
}

void AsyncMode::publish_rest(PendingDelta& pending, Instant now, RunOutbox& out) {
  is_waiting_ = false;
  // A drain that is under way has passed stripes that the workers have changed since.
  while (pending.is_partly_drained()) publish(pending, now, out);
  do {
    publish(pending, now, out);
  } while (pending.is_partly_drained());
}

void AsyncMode::publish(PendingDelta& pending, Instant now, RunOutbox& out) {
  std::vector<CellDelta> entries;
  pending.collect(run_.replica().sums(), entries, kMaxSumsPerTurn);
  feeder_.measure_rate(pending, now);
  if (entries.empty()) return;
  published_at_ = now;
  window_.add_published(feeder_.publish(std::move(entries), queued_blocks_, out));
  request_acks(now, out);
  run_.check_overflow(now, out);
}

void AsyncMode::update_control(WorkerControl& control, const LinkState& link, Instant now) {
  const Interval& interval = run_.spec().settings.broadcast_interval;
  const double interval_s =
      interval.in_updates ? static_cast<double>(interval.amount) / feeder_.rate()
                          : std::max(std::chrono::duration<double>(broadcast_interval()).count(),
                                     batching_time_s(now));
  feeder_.update_control(control, link.latency_s, interval_s, now);
}

// ── Flow control ──

// With other members, the queue is kept short, so that they can soon take over a slow member's
// rows.
std::uint64_t AsyncMode::target_queued_rows(const RowQueue& queue, Instant now) const {
  if (run_.peers().empty()) return kMaxQueuedRows;
  double rate = feeder_.rate();
  if (rate <= 0) {  // not known yet
    const std::uint64_t waiting = (queue.pushed() - queue.popped()) * feeder_.block_rows();
    const double seconds =
        std::max(seconds_between(feeder_.started_at(), now), kMaxQueuedTime.count() / 20);
    rate = static_cast<double>(fed_rows_ - std::min(fed_rows_, waiting)) / seconds;
  }
  const double limit = std::min(rate * kMaxQueuedTime.count(), static_cast<double>(kMaxQueuedRows));
  return std::max(kMinQueuedRows, static_cast<std::uint64_t>(limit));
}

// All members get equal shares, because only equal shares add up to the limit regardless of what
// each member knows about the others' speeds. A fast member cycles through its window more often.
std::uint64_t AsyncMode::max_rows_in_flight() const {
  if (trainer_count_ <= 1) return std::numeric_limits<std::uint64_t>::max();
  const auto known = static_cast<double>(run_.updates());
  const double cluster_limit =
      std::min(2 * static_cast<double>(run_.spec().constants.rows),
               is_regression(run_.spec().settings.loss)
                   ? max_regression_staleness(known)
                   : std::max(kMinUpdatesInFlight, kMaxInFlightFraction * known));
  const double share = std::min(cluster_limit / static_cast<double>(trainer_count_),
                                feeder_.max_overshoot(trainer_count_));
  // Workers take whole blocks, so up to half of a small window would go unused. It is rounded up,
  // except in the last windows of a run, where the additional rows could exceed the run's limit.
  const double block = feeder_.block_rows();
  const double rounded = std::ceil(share / block) * block;
  const bool is_near_end =
      known + kFinalWindows * rounded * static_cast<double>(trainer_count_) > run_.max_updates();
  return static_cast<std::uint64_t>(std::max(block, is_near_end ? share : rounded));
}

std::uint64_t AsyncMode::count_rows_in_flight(Instant now) {
  return fed_rows_ - feeder_.published_rows() + window_.update(now);
}

// A short run must not finish without them. Also, a snapshot does not say who trained on its
// blocks, so a member that entered after the first delta would divide the leftover blocks
// differently.
bool AsyncMode::is_waiting_for_initial_members(Instant now) const {
  // An update shows that another member has seen them all, even if their heartbeats were lost here.
  if (run_.updates() > 0 || !run_.is_waiting_for_initial_members(now)) return false;
  return std::ranges::any_of(run_.peers(), [this](const auto& entry) {
    return run_.peers().is_missing_initial_member(entry.first, entry.second);
  });
}

void AsyncMode::request_acks(Instant now, RunOutbox& out) {
  window_.request_acks(max_rows_in_flight() / kRequestsPerWindow, is_blocked_, now, out);
}

// Workers request more rows when a full queue is half empty, because fast workers drain it several
// times between two broadcasts. Under a rate limit, a timer refills the queue instead.
void AsyncMode::feed(WorkerChannel& workers, Instant now) {
  RowQueue& queue = workers.queue;
  workers.control.wants_rows.store(false, std::memory_order_relaxed);
  const bool is_training = run_.lifecycle().state() == Lifecycle::State::kTraining;
  const FeedResult result = is_training ? fill_queue(queue, now) : FeedResult::kPartial;
  is_blocked_ = result == FeedResult::kBlocked;
  next_feed_at_ = result == FeedResult::kPartial ? now + kRateLimitedFeedInterval : Instant::max();
  const std::uint64_t popped = queue.popped();
  const std::uint64_t half_empty = popped + (queue.pushed() - popped) / 2;
  workers.control.refill_at.store(result == FeedResult::kFull ? half_empty : WorkerControl::kNever,
                                  std::memory_order_relaxed);
}

AsyncMode::FeedResult AsyncMode::fill_queue(RowQueue& queue, Instant now) {
  const std::uint32_t block_rows = feeder_.block_rows();
  const auto has_capacity = [&] {
    const std::uint64_t window = max_rows_in_flight();
    const std::uint64_t min_batch =
        std::max<std::uint64_t>(block_rows, window / kMaxBatchesPerWindow);
    return count_rows_in_flight(now) + min_batch <= window;
  };
  // A blocked member calls this after every message, so this path must not iterate over all
  // members.
  if (is_blocked_ && queue.pushed() == queue.popped() && !has_capacity()) {
    queued_blocks_ = 0;
    return FeedResult::kBlocked;
  }
  if (feeder_.is_waiting_to_meet_members(now) || is_waiting_for_initial_members(now)) {
    return FeedResult::kBlocked;
  }
  const std::vector<PeerId> ids = feeder_.trainers(now);
  trainer_count_ = ids.size();
  if (std::ranges::count(ids, run_.local().id()) == 0 || run_.find_wait_for_partitions()) {
    return FeedResult::kPartial;
  }
  if (trainer_count_ > 1 && feeder_.must_catch_up(trainer_count_ * max_rows_in_flight())) {
    drain_queue(queue);
    queued_blocks_ = 0;
    return FeedResult::kPartial;
  }
  feeder_.refill_tokens(block_rows, now);
  if (feeder_.update_partition(now)) drain_queue(queue);
  const std::uint64_t max_ranges =
      std::min<std::uint64_t>(target_queued_rows(queue, now) / block_rows, queue.capacity());
  const std::uint64_t max_in_flight = max_rows_in_flight();
  const std::uint64_t acknowledged = fed_rows_ - count_rows_in_flight(now);
  const auto in_flight = [&] { return fed_rows_ - acknowledged; };
  // Near the end of the run, a member gets at most its share of the remaining updates. The others'
  // rows in flight are estimated from the local rows in flight and the look-ahead.
  const double lookahead = feeder_.lookahead(now);
  const double max_updates = run_.max_updates();
  const auto updates_left = [&] {
    const auto known = static_cast<double>(run_.updates() + fed_rows_ - feeder_.published_rows());
    return max_updates - known - (lookahead - 1) * static_cast<double>(in_flight());
  };
  // Take back queued rows that exceed a limit, or that belong to an epoch that this member skips.
  const bool is_too_full = queue.pushed() - queue.popped() > 2 * max_ranges;
  const auto later_epoch = feeder_.epoch_to_skip_to();
  if (is_too_full || later_epoch || in_flight() > max_in_flight ||
      updates_left() <= -lookahead * block_rows) {
    drain_queue(queue);
  }
  if (later_epoch) feeder_.skip_to(*later_epoch);
  const auto must_wait = [&] {
    return in_flight() + block_rows > max_in_flight || updates_left() <= 0;
  };
  bool awaits_owners = false;  // They may in turn wait for the unpublished work of this member.
  while (!must_wait() && queue.pushed() - queue.popped() < max_ranges &&
         feeder_.tokens() >= block_rows) {
    const auto range = feeder_.next_block();
    awaits_owners = !range && run_.spec().settings.divides_rows();
    if (!range) break;
    const bool is_pushed = queue.push(*range);
    assert(is_pushed);
    feeder_.spend_tokens(range->count);
    fed_rows_ += range->count;
    assert(in_flight() <= max_in_flight);
  }
  queued_blocks_ = queue.pushed() - queue.popped();
  if (must_wait() || awaits_owners) return FeedResult::kBlocked;
  return queued_blocks_ >= max_ranges ? FeedResult::kFull : FeedResult::kPartial;
}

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
