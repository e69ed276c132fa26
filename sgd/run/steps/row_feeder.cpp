#include "sgd/run/steps/row_feeder.hpp"

#include <algorithm>
#include <cassert>
#include <cmath>
#include <limits>
#include <utility>

namespace hogwild::sgd {
namespace {

/// The bounds of the workers' queue, in rows. It must be long enough to bridge a delay of the
/// network thread, and short enough that a membership change takes effect soon.
constexpr std::uint64_t kMaxQueuedRows = 32'768;
constexpr std::uint64_t kMinQueuedRows = 2'048;
/// Within those bounds, the queue holds the rows for this much training time.
constexpr double kMaxQueuedSeconds = 0.2;
/// A member that the others have overtaken still finishes its partition if that takes less than
/// this time.
constexpr double kMaxRemainingSeconds = 0.02;
/// How long the start of training waits for a shard that is not ready.
constexpr std::chrono::minutes kShardStartTimeout{1};
/// All members together may have kMaxInFlightFraction of the updates so far in flight, but at least
/// kMinUpdatesInFlight and at most two epochs. With more, their combined steps would overshoot.
constexpr double kMinUpdatesInFlight = 1'000;
constexpr double kMaxInFlightFraction = 0.125;
/// The share of a run's updates that all members together may have in flight. All of it can arrive
/// after the others have reached the run's limit.
constexpr double kMaxOvershoot = 0.04;
/// The number of ack requests per full window, so that acks arrive before the window is used up.
constexpr std::uint64_t kRequestsPerWindow = 4;

/// Returns the number of rows in each block that this member trains on. A shard has its own block
/// size, because a shard that joins late may be larger than the run's whole data set.
std::uint32_t local_block_rows(const RunContext& run) {
  const bool has_shard = run.is_sharded() && run.local.data && run.local.data->summary;
  return BlockSampler::rows_per_block(has_shard ? run.local.data->summary->rows
                                                : run.spec.trained_rows());
}

}  // namespace

RowFeeder::RowFeeder(RunContext& run)
    : run_(run),
      block_sampler_(run.spec.trained_rows(), run.spec.settings.seed, sampling_key(run.local.id)) {}

void RowFeeder::start(Instant now) {
  started_at_ = refilled_at_ = now;
  tokens_ = 0;
  requeued_.clear();
  waiting_blocks_ = 0;
  fed_rows_ = published_rows_ = 0;
  updates_before_ = run_.updates();
  if (run_.spec.settings.is_split) {
    segment_sampler_.emplace(run_.spec.segment_rows(), !run_.spec.is_built_from_summaries(),
                             run_.spec.settings.seed, run_.local.options.name_key);
  }
  if (!run_.is_sharded()) return;
  // No other member has these rows, so this member's partition is the whole shard.
  block_sampler_ = BlockSampler(run_.local.data->summary->rows, run_.spec.settings.seed,
                                sampling_key(run_.local.id));
  block_sampler_.start(updates_before_ / run_.spec.constants.rows, {});
}

// ── Partitioning the rows ──

// Synchronous runs key members by name, which makes them reproducible, because names stay the same
// from run to run while ids are random.
std::uint64_t RowFeeder::sampling_key(PeerId peer) const {
  if (!run_.spec.settings.is_sync()) return peer.bits;
  if (peer == run_.local.id) return run_.local.options.name_key;
  const Peer* found = run_.local.peers.find(peer);
  return found == nullptr ? 0 : found->name_key;
}

// Passes the current trainers to the sampler. An initial or resumed member starts in the current
// epoch, and a late joiner in the next. Returns true if queued rows may now belong to another
// member.
bool RowFeeder::update_sampler(Instant now) {
  if (run_.is_sharded()) return false;
  const BlockCounts& counts = run_.replica.block_counts();
  if (segment_sampler_) return segment_sampler_->update(segment_owners(now), counts, now);
  if (!block_sampler_.has_started()) {
    const std::uint64_t end = counts.end_epoch();
    block_sampler_.start(!is_late_joiner_ && end > 0 ? end - 1 : end, participants(now));
    run_.local.has_heartbeat_changes = true;  // first_epoch() has changed
    if (is_regression(run_.spec.settings.loss) && !run_.is_reproducible()) {
      block_sampler_.steal_work_after(run_.spec.settings.epochs);
    }
  } else {
    block_sampler_.set_participants(participants(now));
    // In a synchronous run, a late contribution is not in the block counts yet, but all members
    // must redistribute the same blocks.
    const Replica& replica = run_.replica;
    block_sampler_.claim_leftovers(
        counts, [this](std::uint64_t epoch) { return compute_share(epoch); },
        run_.has_uncommitted_work() ? std::optional(replica.origin_epoch(replica.self()))
                                    : std::nullopt);
  }
  return false;
}

std::optional<RowRange> RowFeeder::next_block() {
  return segment_sampler_ ? segment_sampler_->next(run_.replica.block_counts())
                          : block_sampler_.next(run_.replica.block_counts());
}

// Returns the keys of the other members that own segments with --split. The keys come from names,
// so a restarted node owns the same segments. A member that is still preparing its text counts,
// because the others would otherwise read its segments in the meantime.
std::set<std::uint64_t> RowFeeder::segment_owners(Instant now) const {
  std::set<std::uint64_t> keys;
  for (const auto& [id, peer] : run_.local.peers) {
    const bool has_text = run_.local.peers.is_in_run(peer) && peer.heartbeat.text_id != 0 &&
                          (peer.heartbeat.phase == Phase::kTraining ||
                           run_.local.peers.is_missing_initial_member(id, peer));
    if (has_text || run_.is_trainer(id, peer, now)) keys.insert(peer.name_key);
  }
  return keys;
}

// In synchronous runs, the roster lists the members that can train.
std::vector<PeerId> RowFeeder::trainers(Instant now) const {
  std::vector<PeerId> ids;
  if (run_.can_train()) ids.push_back(run_.local.id);
  if (run_.rounds) {
    for (const RosterEntry& entry : run_.rounds->last_commit().roster) {
      if (entry.is_trainer && entry.peer != run_.local.id) ids.push_back(entry.peer);
    }
  } else {
    for (const auto& [id, peer] : run_.local.peers) {
      if (run_.is_trainer(id, peer, now)) ids.push_back(id);
    }
  }
  if (const std::size_t limit = run_.spec.max_trainers(); ids.size() > limit) {
    std::ranges::sort(ids, {}, [this](PeerId id) { return sampling_key(id); });
    ids.resize(limit);
  }
  return ids;
}

std::vector<PeerId> RowFeeder::other_trainers(Instant now) const {
  std::vector<PeerId> ids = trainers(now);
  std::erase(ids, run_.local.id);
  return ids;
}

bool RowFeeder::is_trainer(Instant now) const {
  return std::ranges::count(trainers(now), run_.local.id) > 0;
}

BlockSampler::Participants RowFeeder::participants(Instant now) const {
  BlockSampler::Participants participants;
  for (const PeerId id : other_trainers(now)) {
    BlockSampler::Participant participant;
    if (const Heartbeat* heartbeat = run_.local.peers.find_heartbeat(id)) {
      participant.first_epoch = heartbeat->first_epoch;
      participant.epoch =
          std::max(heartbeat->first_epoch, run_.replica.origin_epoch(heartbeat->origin));
    }
    participants.emplace(sampling_key(id), participant);
  }
  return participants;
}

// Returns this member's share of the untrained blocks of `epoch`, which is proportional to the
// number of blocks that it trained in that epoch.
BlockSampler::WorkShare RowFeeder::compute_share(std::uint64_t epoch) const {
  BlockSampler::WorkShare share{
      .count = run_.replica.assigned_blocks_trained(run_.replica.self(), epoch)};
  share.total = share.count;
  for (const auto& [id, peer] : run_.local.peers.in_run()) {
    const std::uint64_t blocks = run_.replica.assigned_blocks_trained(peer.heartbeat.origin, epoch);
    share.first += id < run_.local.id ? blocks : 0;
    share.total += blocks;
  }
  return share;
}

std::optional<std::uint64_t> RowFeeder::epoch_to_skip_to() const {
  if (run_.is_sharded() || segment_sampler_ || run_.is_reproducible()) return std::nullopt;
  const std::uint32_t block_rows = local_block_rows(run_);
  return block_sampler_.epoch_to_skip_to(kMaxRemainingSeconds * rate() / block_rows);
}

void RowFeeder::close_passed_epochs(Instant now) {
  BlockCounts& counts = run_.replica.block_counts();
  if (run_.is_sharded()) return;
  if (run_.spec.settings.is_split) return counts.advance_to(counts.progress().epoch);
  std::uint64_t past = is_trainer(now) ? block_sampler_.epoch() : counts.end_epoch();
  for (const auto& [key, participant] : participants(now)) past = std::min(past, participant.epoch);
  counts.advance_to(past);
}

void RowFeeder::publish(PendingDelta& pending, Instant now, RunOutbox& out) {
  rate_.add(now, pending.merged_updates());
  std::vector<CellDelta> entries;
  if (run_.rounds) {
    pending.take(entries);
  } else {
    pending.collect(run_.replica.sums(), entries);
  }
  if (entries.empty()) return;
  const std::uint64_t rows = count_updates(entries);
  published_rows_ += rows;
  const std::uint32_t cells = run_.replica.sums().layout().cell_count();
  const auto finished = segment_sampler_ ? segment_sampler_->take_finished(rows)
                                         : block_sampler_.take_finished(waiting_blocks_);
  for (const BlockSampler::FinishedBlock& block : finished) {
    if (run_.is_sharded()) continue;
    entries.push_back({static_cast<std::uint32_t>(cells + block.index), block.increment});
  }
  run_.replica.publish(entries, out.broadcasts);
  out.broadcast_to = run_.local.peers.filter_in_run(
      [](const Peer& peer) { return peer.heartbeat.phase < Phase::kConfirmed; });
  if (run_.rounds) return;
  window_.add_published(rows);
  request_acks(now, out);
  run_.check_overflow(now, out);
}

// ── Flow control ──

// With other members, the queue is kept short, so that they can soon take over a slow member's
// rows.
std::uint64_t RowFeeder::target_queued_rows(const RowQueue& queue, Instant now) const {
  if (run_.local.peers.empty()) return kMaxQueuedRows;
  double rate = rate_.per_second();
  if (rate <= 0) {  // not known yet
    const std::uint64_t waiting = (queue.pushed() - queue.popped()) * local_block_rows(run_);
    const double seconds = std::max(seconds_between(started_at_, now), kMaxQueuedSeconds / 20);
    rate = static_cast<double>(fed_rows_ - std::min(fed_rows_, waiting)) / seconds;
  }
  const double limit = std::min(rate * kMaxQueuedSeconds, static_cast<double>(kMaxQueuedRows));
  return std::max(kMinQueuedRows, static_cast<std::uint64_t>(limit));
}

double RowFeeder::max_overshoot(std::size_t trainers) const {
  const double limit = run_.spec.max_updates();
  if (limit <= 0) return std::numeric_limits<double>::infinity();
  return std::max<double>(local_block_rows(run_),
                          kMaxOvershoot * limit / static_cast<double>(trainers));
}

// All members get equal shares, because only equal shares add up to the limit regardless of what
// each member knows about the others' speeds. A fast member cycles through its window more often.
std::uint64_t RowFeeder::max_rows_in_flight() const {
  if (trainer_count_ <= 1) return std::numeric_limits<std::uint64_t>::max();
  const auto known = static_cast<double>(run_.updates());
  const double cluster_limit =
      std::min(2 * static_cast<double>(run_.spec.trained_rows()),
               is_regression(run_.spec.settings.loss)
                   ? max_regression_staleness(known)
                   : std::max(kMinUpdatesInFlight, kMaxInFlightFraction * known));
  const double share =
      std::min(cluster_limit / static_cast<double>(trainer_count_), max_overshoot(trainer_count_));
  return std::max<std::uint64_t>(local_block_rows(run_), static_cast<std::uint64_t>(share));
}

// Until all initial members have joined, every fed row counts as in flight, so that the run cannot
// finish without them.
std::uint64_t RowFeeder::count_rows_in_flight(Instant now) {
  const std::uint64_t unacknowledged = window_.update(now);
  return is_waiting_for_initial_members(now) ? fed_rows_
                                             : fed_rows_ - published_rows_ + unacknowledged;
}

void RowFeeder::request_acks(Instant now, RunOutbox& out) {
  window_.request_acks(max_rows_in_flight() / kRequestsPerWindow, is_blocked_, now, out);
}

FeedResult RowFeeder::feed(RowQueue& queue, Instant now) {
  const std::uint32_t block_rows = local_block_rows(run_);
  const auto has_capacity = [&] {
    return count_rows_in_flight(now) + block_rows <= max_rows_in_flight();
  };
  // A blocked member calls this after every message, so this path must not iterate over all
  // members.
  if (is_blocked_ && queue.pushed() == queue.popped() && !has_capacity()) {
    waiting_blocks_ = 0;
    return FeedResult::kBlocked;
  }
  is_blocked_ = false;
  const std::vector<PeerId> ids = trainers(now);
  trainer_count_ = ids.size();
  if (std::ranges::count(ids, run_.local.id) == 0 || is_waiting_for_shards(now))
    return FeedResult::kPartial;
  const bool is_limited = std::isfinite(refill_tokens(block_rows, now));
  if (update_sampler(now)) drain_queue(queue);
  const std::uint64_t max_ranges =
      std::min<std::uint64_t>(target_queued_rows(queue, now) / block_rows, queue.capacity());
  const std::uint64_t max_in_flight = max_rows_in_flight();
  const std::uint64_t acknowledged = fed_rows_ - count_rows_in_flight(now);
  const auto in_flight = [&] { return fed_rows_ - acknowledged; };
  // Near the end of the run, a member gets at most its share of the remaining updates. The others'
  // rows in flight are estimated from the local rows in flight and the look-ahead.
  const double lookahead_now = lookahead(now);
  const double max_updates = run_.max_updates();
  const auto updates_left = [&] {
    const auto known = static_cast<double>(run_.updates() + fed_rows_ - published_rows_);
    return max_updates - known - (lookahead_now - 1) * static_cast<double>(in_flight());
  };
  // Take back queued rows that exceed a limit, or that belong to an epoch that this member skips.
  const bool is_too_full = queue.pushed() - queue.popped() > 2 * max_ranges;
  const auto later_epoch = epoch_to_skip_to();
  if (is_too_full || later_epoch || in_flight() > max_in_flight ||
      updates_left() <= -lookahead_now * block_rows) {
    drain_queue(queue);
  }
  if (later_epoch) block_sampler_.skip_to(*later_epoch);
  const auto must_wait = [&] {
    return in_flight() + block_rows > max_in_flight || updates_left() <= 0;
  };
  while (!must_wait() && queue.pushed() - queue.popped() < max_ranges) {
    if (is_limited && tokens_ < block_rows) break;
    const auto range = next_block();
    if (!range) break;
    const bool is_pushed = queue.push(*range);
    assert(is_pushed);
    tokens_ -= range->count;
    fed_rows_ += range->count;
    assert(in_flight() <= max_in_flight);
  }
  waiting_blocks_ = queue.pushed() - queue.popped();
  is_blocked_ = must_wait();
  if (is_blocked_) return FeedResult::kBlocked;
  return waiting_blocks_ >= max_ranges ? FeedResult::kFull : FeedResult::kPartial;
}

void RowFeeder::drain_queue(RowQueue& queue) {
  std::vector<RowRange> taken;
  while (const auto range = queue.pop()) {
    taken.push_back(*range);
    tokens_ += range->count;
    fed_rows_ -= range->count;
  }
  if (segment_sampler_) return segment_sampler_->requeue(taken);
  block_sampler_.requeue(taken);
}

// The cap on the bucket keeps a process that was paused from catching up in one burst.
double RowFeeder::refill_tokens(std::uint64_t max_rows, Instant now) {
  const double rate_limit = run_.local.options.rate_limit;
  const double seconds = seconds_between(std::exchange(refilled_at_, now), now);
  if (rate_limit <= 0) return std::numeric_limits<double>::infinity();
  const double max_burst = rate_limit / 5 + static_cast<double>(max_rows);
  tokens_ = std::min(tokens_ + rate_limit * seconds, max_burst);
  return tokens_;
}

std::vector<RowRange> RowFeeder::take(std::uint64_t max_rows, Instant now) {
  assert(!run_.has_uncommitted_work());
  if (!is_trainer(now) || is_waiting_for_shards(now)) return {};
  update_sampler(now);
  if (const auto later_epoch = epoch_to_skip_to()) block_sampler_.skip_to(*later_epoch);
  std::vector<RowRange> rows;
  while (max_rows > 0) {
    if (requeued_.empty()) {
      const auto range = next_block();
      if (!range) break;
      requeued_.push_back(*range);
    }
    RowRange& range = requeued_.front();
    const auto count = static_cast<std::uint32_t>(std::min<std::uint64_t>(range.count, max_rows));
    rows.push_back({range.first, count});
    tokens_ -= count;
    max_rows -= count;
    range.first += count;
    range.count -= count;
    if (range.count == 0) requeued_.pop_front();
  }
  return rows;
}

void RowFeeder::requeue(const std::vector<RowRange>& rows) {
  for (auto range = rows.rbegin(); range != rows.rend(); ++range) {
    requeued_.push_front(*range);
    tokens_ += range->count;
  }
  waiting_blocks_ = requeued_.size();
}

// ── Other trainers ──

bool RowFeeder::is_waiting_for_initial_members(Instant now) {
  if (has_all_initial_members_) return false;
  const Peers& peers = run_.local.peers;
  const auto is_missing = [&](const auto& entry) {
    return peers.is_missing_initial_member(entry.first, entry.second);
  };
  has_all_initial_members_ = now - started_at_ > peers.timeouts().leader_timeout() ||
                             std::ranges::none_of(peers, is_missing);
  return !has_all_initial_members_;
}

// All shards start training together. Otherwise the owner of a small shard could finish the whole
// run while the others are still converting their rows. Reproducible rounds need no such wait,
// because they wait for every trainer anyway.
bool RowFeeder::is_waiting_for_shards(Instant now) {
  if (have_shards_started_ || !run_.is_sharded() || run_.is_reproducible()) return false;
  std::vector<PeerId> ids = trainers(now);
  std::ranges::sort(ids);
  const auto is_preparing = [&](const auto& entry) {
    const Heartbeat& heartbeat = entry.second.heartbeat;
    return heartbeat.has_shard && heartbeat.phase <= Phase::kTraining &&
           (heartbeat.shard_rows == 0 || !std::ranges::binary_search(ids, entry.first));
  };
  have_shards_started_ = now - started_at_ >= kShardStartTimeout ||
                         std::ranges::none_of(run_.local.peers, is_preparing);
  return !have_shards_started_;
}

// A member with an unknown rate counts as the median of the known rates. All members count equally
// before any rate is known, and in reproducible runs, which must not depend on a clock.
double RowFeeder::lookahead(Instant now) const {
  std::vector<double> known;
  double trainers = 1;
  for (const PeerId id : other_trainers(now)) {
    ++trainers;
    const Heartbeat* heartbeat = run_.local.peers.find_heartbeat(id);
    if (heartbeat != nullptr && heartbeat->rate > 0)
      known.push_back(static_cast<double>(heartbeat->rate));
  }
  const double local_rate = rate();
  if (local_rate <= 0 || known.empty() || run_.is_reproducible()) return trainers;
  double sum = local_rate;
  for (const double rate : known) sum += rate;
  const auto middle = known.begin() + static_cast<std::ptrdiff_t>(known.size() / 2);
  std::nth_element(known.begin(), middle, known.end());
  sum += *middle * (trainers - 1 - static_cast<double>(known.size()));
  return std::clamp(sum / local_rate, 1.0, 4 * trainers);
}

// A small shard, or the shard of a fast member, gets more passes than the others. The weight (local
// rows / all rows) / (local updates / all updates) compensates for that. A prior based on the
// look-ahead stands in for the update counts while they are small.
double RowFeeder::row_weight(double lookahead) const {
  if (!run_.is_sharded() || !run_.local.data || !run_.local.data->summary) return 1.0;
  constexpr double kMaxRowWeight = 1e3;
  const auto rows = static_cast<double>(run_.local.data->summary->rows);
  const double prior_updates = std::max(1'000.0, rows / 8);
  const double local_updates = prior_updates + static_cast<double>(published_rows_);
  const std::uint64_t updates = std::max(run_.updates(), updates_before_);
  const double all = prior_updates * lookahead + static_cast<double>(updates - updates_before_);
  const double share = rows / static_cast<double>(run_.spec.constants.rows);
  return std::clamp(share * all / local_updates, 1 / kMaxRowWeight, kMaxRowWeight);
}

}  // namespace hogwild::sgd
