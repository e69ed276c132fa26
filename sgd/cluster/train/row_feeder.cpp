#include "sgd/cluster/train/row_feeder.hpp"

#include <algorithm>
#include <limits>
#include <utility>

namespace hogwild::sgd {
namespace {

/// The share of a run's updates that all members together may have in flight. All of it can arrive
/// after the others have reached the run's limit.
constexpr double kMaxOvershoot = 0.04;
/// How far a shard may get ahead of the others. A shorter lead takes more round trips per epoch.
/// A longer one costs quality: on three simulated shards with 30,000 rows, sorted by label, a lead
/// of 2,000 rows makes the objective of SGD 4 % worse, and a lead of 10,000 over 30 %.
constexpr double kMaxLeadEpochs = 1.0 / 32;
constexpr double kMinLeadRows = 1'000;
constexpr double kNoRateLimit = std::numeric_limits<double>::infinity();

}  // namespace

RowFeeder::RowFeeder(RunContext& run, bool is_late_joiner)
    : run_(run),
      is_late_joiner_(is_late_joiner),
      block_sampler_(run.spec().constants.rows, run.spec().settings.seed,
                     sampling_key(run.local().id())) {
  if (const double own_limit = run.local().options().rate_limit; own_limit > 0) {
    rate_limit_ = own_limit;
  } else if (is_late_joiner) {
    rate_limit_ = highest_peer_limit().value_or(kNoRateLimit);
  }
}

void RowFeeder::start(Instant now) {
  started_at_ = refilled_at_ = now;
  if (rate_limit()) tokens_ = 0;
  const RunSpec& spec = run_.spec();
  if (!spec.settings.divides_rows()) return;
  partition_sampler_.emplace(run_.partitions(), run_.local().data()->shard,
                             !spec.is_read_in_parts(), spec.settings.seed,
                             run_.local().options().name_key);
  if (const auto lead = max_lead()) partition_sampler_->limit_lead(*lead);
}

// ── Partitioning the rows ──

// Reproducible runs key members by name, because ids differ from run to run. Other runs cannot:
// their rounds go on while the roster lists a dead member whose name some members have forgotten.
std::uint64_t RowFeeder::sampling_key(PeerId peer) const {
  if (!run_.is_reproducible()) return peer.bits;
  if (peer == run_.local().id()) return run_.local().options().name_key;
  const Peer* found = run_.peers().find(peer);
  return found == nullptr ? 0 : found->name_key;
}

// An initial or resumed member starts in the current epoch, and a late joiner in the next.
bool RowFeeder::update_partition(Instant now) {
  const BlockCounts& counts = run_.replica().block_counts();
  if (partition_sampler_) return partition_sampler_->update(list_readers(now), counts, now);
  if (!block_sampler_.has_started()) {
    const std::uint64_t end = counts.end_epoch();
    block_sampler_.start(!is_late_joiner_ && end > 0 ? end - 1 : end, participants(now));
    run_.local().ticks().note_change();  // first_epoch() has changed
  } else {
    block_sampler_.set_participants(participants(now));
    // In a synchronous run, a late contribution is not in the block counts yet, but all members
    // must redistribute the same blocks.
    const Replica& replica = run_.replica();
    block_sampler_.claim_leftovers(
        counts, [this](std::uint64_t epoch) { return compute_share(epoch); },
        run_.mode().has_applied(replica.self(), replica.last_seq())
            ? std::nullopt
            : std::optional(replica.origin_epoch(replica.self())));
  }
  return false;
}

std::optional<RowRange> RowFeeder::next_block() {
  run_.note_rows_taken();
  return partition_sampler_ ? partition_sampler_->next(run_.replica().block_counts())
                            : block_sampler_.next(run_.replica().block_counts());
}

void RowFeeder::return_blocks(const std::vector<RowRange>& blocks) {
  if (partition_sampler_) return partition_sampler_->requeue(blocks);
  block_sampler_.requeue(blocks);
}

std::uint32_t RowFeeder::block_rows() const {
  return BlockSampler::rows_per_block(run_.spec().constants.rows);
}

std::optional<double> RowFeeder::fixed_share() const {
  const auto shard = run_.local().data()->shard;
  if (!shard) return std::nullopt;
  return static_cast<double>(shard->rows) / static_cast<double>(run_.spec().constants.rows);
}

// Reproducible rounds keep the members in step by themselves, so the lead must not shorten them.
std::optional<double> RowFeeder::max_lead() const {
  const RunSpec& spec = run_.spec();
  if (spec.constants.shards.size() < 2) return std::nullopt;
  const double lead =
      std::max(kMinLeadRows, kMaxLeadEpochs * static_cast<double>(spec.constants.rows));
  if (!run_.is_reproducible()) return lead;
  return lead + static_cast<double>(spec.settings.broadcast_interval.amount) *
                    static_cast<double>(spec.constants.shards.size());
}

// Returns all readers of this member's partitions, including itself. Their keys come from names,
// so a restarted node owns the same partitions. A member that is still encoding its rows counts,
// because the others would otherwise read its segments in the meantime.
MemberKeys RowFeeder::list_readers(Instant now) const {
  const std::optional<ShardKey> shard = run_.local().data()->shard;
  MemberKeys readers{run_.local().options().name_key};
  for (const auto& [id, peer] : run_.peers()) {
    if (peer.heartbeat.shard != shard) continue;
    const bool has_text = run_.peers().is_in_run(peer) && run_.spec().is_read_in_parts() &&
                          peer.heartbeat.rows >= RowState::kEncoding &&
                          (peer.heartbeat.phase == Phase::kTraining ||
                           run_.peers().is_missing_initial_member(id, peer));
    if (has_text || run_.is_trainer(id, peer, now)) readers.insert(peer.name_key);
  }
  return readers;
}

std::vector<PeerId> RowFeeder::trainers(Instant now) const {
  std::vector<PeerId> ids = run_.mode().other_trainers(now);
  if (run_.can_train()) ids.push_back(run_.local().id());
  if (const std::size_t limit = run_.spec().max_trainers(); ids.size() > limit) {
    std::ranges::sort(ids, {}, [this](PeerId id) { return sampling_key(id); });
    ids.resize(limit);
  }
  return ids;
}

std::vector<PeerId> RowFeeder::other_trainers(Instant now) const {
  std::vector<PeerId> ids = trainers(now);
  std::erase(ids, run_.local().id());
  return ids;
}

bool RowFeeder::is_trainer(Instant now) const {
  return std::ranges::count(trainers(now), run_.local().id()) > 0;
}

BlockSampler::Participants RowFeeder::participants(Instant now) const {
  BlockSampler::Participants participants;
  for (const PeerId id : other_trainers(now)) {
    BlockSampler::Participant participant;
    if (const RunningSection* running = run_.peers().find_running(id)) {
      participant.first_epoch = running->first_epoch;
      participant.epoch =
          std::max(running->first_epoch, run_.replica().origin_epoch(running->origin));
    }
    participants.emplace(sampling_key(id), participant);
  }
  return participants;
}

// Returns this member's share of the untrained blocks of `epoch`, which is proportional to the
// number of blocks that it trained in that epoch.
BlockSampler::WorkShare RowFeeder::compute_share(std::uint64_t epoch) const {
  BlockSampler::WorkShare share{
      .count = run_.replica().assigned_blocks_trained(run_.replica().self(), epoch)};
  share.total = share.count;
  for (const auto& [id, peer] : run_.peers().in_run()) {
    const std::uint64_t blocks =
        run_.replica().assigned_blocks_trained(peer.heartbeat.origin(), epoch);
    share.first += id < run_.local().id() ? blocks : 0;
    share.total += blocks;
  }
  return share;
}

std::optional<std::uint64_t> RowFeeder::epoch_to_skip_to() const {
  if (partition_sampler_ || run_.is_reproducible()) return std::nullopt;
  return block_sampler_.epoch_to_skip_to(kMaxRemainingTime.count() * rate() / block_rows());
}

void RowFeeder::close_passed_epochs(Instant now) {
  BlockCounts& counts = run_.replica().block_counts();
  if (run_.spec().settings.divides_rows()) return counts.advance_to(counts.progress().epoch);
  std::uint64_t past = is_trainer(now) ? block_sampler_.epoch() : counts.end_epoch();
  for (const auto& [key, participant] : participants(now)) past = std::min(past, participant.epoch);
  counts.advance_to(past);
}

// ── Publishing ──

std::uint64_t RowFeeder::publish(std::vector<CellDelta> entries, std::uint64_t waiting_blocks,
                                 RunOutbox& out) {
  const std::uint64_t rows = count_updates(entries);
  published_rows_ += rows;
  const auto finished = partition_sampler_ ? partition_sampler_->take_finished(rows)
                                           : block_sampler_.take_finished(waiting_blocks);
  const std::uint32_t cells = run_.replica().sums().layout().cell_count();
  for (const BlockSampler::FinishedBlock& block : finished) {
    entries.push_back({static_cast<std::uint32_t>(cells + block.index), block.increment});
  }
  run_.replica().publish(entries, out.broadcasts);
  out.broadcast_to = run_.peers().filter_in_run(
      [](const Peer& peer) { return peer.heartbeat.phase < Phase::kConfirmed; });
  return rows;
}

// ── Limits ──

double RowFeeder::max_overshoot(std::size_t trainers) const {
  const double limit = run_.spec().max_updates();
  if (limit <= 0) return std::numeric_limits<double>::infinity();
  return std::max<double>(block_rows(), kMaxOvershoot * limit / static_cast<double>(trainers));
}

std::optional<double> RowFeeder::rate_limit() const {
  return rate_limit_ == kNoRateLimit ? std::nullopt : std::optional(rate_limit_);
}

// Counts the members that have entered the run, and that have rows to train on or a limit.
std::optional<double> RowFeeder::highest_peer_limit() const {
  std::optional<double> highest;
  for (const auto& [id, peer] : run_.local().peers()) {
    const Heartbeat& heartbeat = peer.heartbeat;
    if (heartbeat.run != run_.spec().id || !heartbeat.running) continue;
    if (!heartbeat.has_train() && !heartbeat.running->rate_limit) continue;
    highest = std::max(highest.value_or(0), heartbeat.running->rate_limit.value_or(kNoRateLimit));
  }
  return highest;
}

// The cap on the bucket keeps a process that was paused from catching up in one burst.
void RowFeeder::refill_tokens(std::uint64_t max_rows, Instant now) {
  // A joiner may have heard only from the slowest member at first, so an inherited limit can rise.
  if (rate_limit() && run_.local().options().rate_limit == 0) {
    rate_limit_ = std::max(rate_limit_, highest_peer_limit().value_or(0));
  }
  if (!rate_limit()) {
    tokens_ = kNoRateLimit;
    return;
  }
  const double seconds = seconds_between(std::exchange(refilled_at_, now), now);
  const double max_burst = rate_limit_ * kMaxQueuedTime.count() + static_cast<double>(max_rows);
  tokens_ = std::min(tokens_ + rate_limit_ * seconds, max_burst);
}

// ── Other trainers ──

// A member that was frozen or cut off does not know which rows the others have trained on since,
// and would repeat them. The trainer with the most updates is never behind, so the run goes on.
bool RowFeeder::must_catch_up(std::uint64_t max_in_flight) {
  const std::uint64_t max_lag = is_catching_up_ ? 0 : max_in_flight;
  is_catching_up_ = run_.peers().any_in_run([&](const Peer& peer) {
    const auto& running = peer.heartbeat.running;
    return running && running->has_workers && running->updates > run_.updates() + max_lag;
  });
  return is_catching_up_;
}

// The creator of a run knows all initial members, but gossip may not have told them of each other.
bool RowFeeder::is_waiting_to_meet_members(Instant now) {
  const auto is_known = [this](PeerId id) {
    return id == run_.local().id() || run_.peers().contains(id);
  };
  has_met_members_ = has_met_members_ || is_late_joiner_ || run_.resumed() ||
                     now - run_.entered_at() > run_.timeouts().coordinator_timeout() ||
                     std::ranges::all_of(run_.spec().initial_members, is_known);
  return !has_met_members_;
}

// A member with an unknown rate counts as the median of the known rates. All members count equally
// before any rate is known, and in reproducible runs, which must not depend on a clock.
double RowFeeder::lookahead(Instant now) const {
  std::vector<double> known;
  double trainers = 1;
  for (const PeerId id : other_trainers(now)) {
    ++trainers;
    const RunningSection* running = run_.peers().find_running(id);
    if (running != nullptr && running->rate > 0) {
      known.push_back(static_cast<double>(running->rate));
    }
  }
  if (const auto share = fixed_share()) return std::min(1 / *share, 4 * trainers);
  const double local_rate = rate();
  if (local_rate <= 0 || known.empty() || run_.is_reproducible()) return trainers;
  double sum = local_rate;
  for (const double rate : known) sum += rate;
  const auto middle = known.begin() + static_cast<std::ptrdiff_t>(known.size() / 2);
  std::nth_element(known.begin(), middle, known.end());
  sum += *middle * (trainers - 1 - static_cast<double>(known.size()));
  // In a large cluster, most heartbeats are seconds old. While all members speed up, each would
  // take itself for the fastest, and their steps would overshoot. The applied updates are current,
  // but they only bound the estimate, because they come in bursts.
  const double observed = std::clamp(cluster_rate_.per_second() / local_rate, 1.0, trainers);
  return std::clamp(sum / local_rate, observed, 4 * trainers);
}

// Relaxed stores suffice, because workers tolerate stale values (see WorkerControl).
void RowFeeder::update_control(WorkerControl& control, double latency_s, double interval_s,
                               Instant now) {
  const double ratio = lookahead(now);
  control.lookahead.store(static_cast<float>(lookahead_with_latency(ratio, latency_s, interval_s)),
                          std::memory_order_relaxed);
  // However slow this member is, no other trainer may have more rows in flight than it may. A
  // higher estimate would down-weight rows long before the end of the run.
  const double pace = fixed_share() ? ratio : static_cast<double>(other_trainers(now).size() + 1);
  control.max_progress_lookahead.store(static_cast<float>(pace), std::memory_order_relaxed);
  control.repeated_updates.store(run_.repeated_updates(), std::memory_order_relaxed);
}

}  // namespace hogwild::sgd
