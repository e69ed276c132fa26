// In each epoch, the cluster should train on every block of rows once, but no member hands out the
// blocks. Each member computes its own partition from the list of trainers. Its deltas name the
// blocks that it has finished, so every replica's BlockCounts shows which blocks remain.
//
// By default, all members have all rows, and fast members cover for slow ones (BlockSampler). For
// example, A and B get 60 of 120 blocks each. If B has trained on only 30 when it skips ahead to
// join A in the next epoch, 30 blocks are left over. Once both have passed the epoch, they divide
// these leftovers in proportion to their work in it: A claims 20, and B claims 10. They need no
// message for that, provided that both see the same counts.
//
// A run of one or two epochs may reach its limit before the leftovers are done. If no exact passes
// follow, members therefore stop at the end of --epochs until every block has been trained on once.
// A member that has waited there for a moment starts a BlockSweep, which divides these blocks anew.
//
// With --split or --shard, reading another member's rows is expensive or impossible. Each partition
// then has one owner, and an epoch lasts until all blocks are trained (PartitionSampler).

#include "sgd/cluster/train/row_feeder.hpp"

#include <algorithm>
#include <limits>
#include <utility>

namespace hogwild::sgd {
namespace {

/// The fraction of a run's updates that all members together may have in flight. All of these
/// updates can arrive after the others have reached the run's limit. The value was chosen by hand,
/// to balance surplus updates against waiting for acks.
constexpr double kMaxOvershoot = 0.04;
/// How far a shard may get ahead of the others. A shorter lead takes more round trips per epoch.
/// A longer one costs quality: on three simulated shards with 30,000 rows, sorted by label, a lead
/// of 2,000 rows makes the objective of SGD 4 % worse, and a lead of 10,000 over 30 %.
constexpr double kMaxLeadEpochs = 1.0 / 32;
constexpr double kMinLeadRows = 1'000;
constexpr double kNoRateLimit = std::numeric_limits<double>::infinity();
/// The look-ahead is at most this many times the number of trainers, however slow this member is.
constexpr double kMaxLookaheadPerTrainer = 4;
/// The wait before a sweep includes this fraction of the run's age, for which the other members may
/// collect their updates before they publish them.
constexpr double kSweepDelayFraction = 0.01;
/// No run gets through this many epochs, so a longer --epochs need not be represented exactly.
constexpr double kMaxEpochs = 1e15;

/// Returns the updates per second of all `trainers` together: this member's `local_rate`, the
/// `peer_rates` that are known, and their median for each remaining trainer.
///
/// REQUIRES: `peer_rates` is not empty.
double estimate_total_update_rate(double local_rate, std::vector<double> peer_rates,
                                  double trainers) {
  double total = local_rate;
  for (const double rate : peer_rates) total += rate;

  const auto middle = peer_rates.begin() + static_cast<std::ptrdiff_t>(peer_rates.size() / 2);
  std::nth_element(peer_rates.begin(), middle, peer_rates.end());
  const double unknown_count = trainers - 1 - static_cast<double>(peer_rates.size());
  return total + *middle * unknown_count;
}

/// Tells `sampler` how much of the training rows fits into the memory of this member.
void limit_sampler_memory(const RunSpec& spec, const LocalData& data, PartitionSampler& sampler) {
  // The order of the rows in a reproducible run must not depend on the free memory.
  constexpr std::uint64_t kAssumedMemoryBytes = std::uint64_t{4} << 30U;
  constexpr double kShareForRows = 0.5;   // The rest is for the model.
  constexpr double kBytesPerNonzero = 8;  // An index and a value.
  constexpr double kBytesPerRow = 12;     // An offset and a label.

  const double total_bytes = kBytesPerRow * static_cast<double>(spec.constants.rows) +
                             kBytesPerNonzero * static_cast<double>(spec.nonzeros);
  const std::uint64_t memory_bytes =
      spec.settings.is_reproducible() ? kAssumedMemoryBytes : data.memory_bytes;
  sampler.limit_memory(kShareForRows * static_cast<double>(memory_bytes), total_bytes);
}

}  // namespace

RowFeeder::RowFeeder(LocalMember& local, RunState& state, const Coverage& coverage,
                     const CommitPolicy& commits, bool is_late_joiner)
    : local_(local),
      state_(state),
      coverage_(coverage),
      commits_(commits),
      is_late_joiner_(is_late_joiner),
      block_sampler_(state.spec().constants.rows, state.spec().settings.seed,
                     sampling_key(local.id())) {
  if (state.requires_every_row()) {
    const double epochs = std::min(state.spec().settings.epochs, kMaxEpochs);
    block_sampler_.require_every_row(static_cast<std::uint64_t>(epochs));
  }

  if (const double own_limit = local.options().rate_limit; own_limit > 0) {
    rate_limit_ = own_limit;
  } else if (is_late_joiner) {
    rate_limit_ = highest_peer_limit().value_or(kNoRateLimit);
  }
}

std::vector<std::uint32_t> RowFeeder::take_segments_to_parse(Instant now) {
  // Initial members have parsed their shares for the statistics. Reproducible rounds wait for every
  // member, and so does a run in which no other member can train yet.
  const RunSpec& spec = state_.spec();
  const std::vector<Partition>& partitions = coverage_.partitions();
  const bool has_segments = local_.will_train() && spec.constants.files_id != 0 &&
                            local_.data()->segment_bytes.size() == partitions.size();
  const bool do_others_train =
      !local_.lifecycle().stop_order() && !spec.settings.is_reproducible() &&
      local_.peers().any_in_run([](const Peer& peer) { return peer.heartbeat.has_train(); });
  if (!has_segments || !do_others_train ||
      std::ranges::binary_search(spec.initial_members, local_.id())) {
    return {};
  }

  // The share shrinks as this member learns of others, so the batches start small, and then double.
  const std::size_t batch_size =
      std::max(local_.data()->parallel_segments, parsed_segments_.size());
  const std::vector<std::uint64_t> owners = assign_owners(partitions, list_readers(now));
  std::vector<std::uint32_t> batch;
  for (std::uint32_t i = 0; i < owners.size() && batch.size() < batch_size; ++i) {
    if (owners[i] != local_.options().name_key || parsed_segments_.contains(i)) continue;
    parsed_segments_.insert(i);
    batch.push_back(i);
  }
  return batch;
}

void RowFeeder::start(Instant now) {
  started_at_ = refilled_at_ = now;
  if (rate_limit()) tokens_ = 0;

  const RunSpec& spec = state_.spec();
  if (!spec.settings.divides_rows()) return;
  partition_sampler_.emplace(coverage_.partitions(), local_.data()->shard, !spec.is_read_in_parts(),
                             spec.settings.seed, local_.options().name_key);
  limit_sampler_memory(spec, *local_.data(), *partition_sampler_);
  if (const auto lead = max_lead()) partition_sampler_->limit_lead(*lead);
}

// ── Partitioning the rows ──

/// Returns the key that selects the rows of `peer`. Reproducible runs use the name, because ids
/// differ from run to run. Other runs use the id, because their rounds go on while the roster lists
/// a dead member whose name some members have forgotten.
std::uint64_t RowFeeder::sampling_key(PeerId peer) const {
  if (!state_.spec().settings.is_reproducible()) return peer.bits;
  if (peer == local_.id()) return local_.options().name_key;
  const Peer* found = local_.peers().find(peer);
  return found == nullptr ? 0 : found->name_key;
}

bool RowFeeder::update_partition(Instant now) {
  const BlockCounts& counts = state_.replica().block_counts();
  if (partition_sampler_) {
    return partition_sampler_->update(list_readers(now), counts, now, list_unready_readers());
  }

  // Otherwise every member has all rows, and each epoch is divided anew.
  if (!block_sampler_.has_started()) {
    // An initial or resumed member starts in the current epoch, and a late joiner in the next.
    const std::uint64_t next_epoch = counts.end_epoch();
    const bool joins_current_epoch = !is_late_joiner_ && next_epoch > 0;
    block_sampler_.start(joins_current_epoch ? next_epoch - 1 : next_epoch, participants(now));
    local_.ticks().note_change();  // Heartbeats carry first_epoch().
    return false;
  }
  block_sampler_.set_participants(participants(now));
  if (update_sweep(now)) return true;

  // Take a share of the blocks that past epochs have left untrained. All members must agree on
  // these blocks. If this member's last delta is not committed yet, `counts` shows its blocks as
  // untrained, so that epoch has to wait.
  const Replica& replica = state_.replica();
  std::optional<std::uint64_t> first_uncounted_epoch;
  if (!commits_.has_applied(replica.self(), replica.last_seq())) {
    first_uncounted_epoch = replica.origin_epoch(replica.self());
  }
  block_sampler_.claim_leftovers(
      counts, [this](std::uint64_t epoch) { return compute_share(epoch); }, first_uncounted_epoch);
  return false;
}

/// Returns true if this member has been held back for so long that the remaining blocks are not
/// merely in flight. Their owners are then slow or gone, or this member is new. Once sweeps have
/// begun, each change of the trainers also calls for the next sweep.
bool RowFeeder::is_sweep_due(Instant now) {
  if (block_sampler_.is_sweep_outdated()) return true;

  // The speed of a member must not affect a reproducible run, which therefore waits for as long as
  // its rounds bring any updates.
  const bool has_advanced = state_.updates() != updates_while_held_back_;
  updates_while_held_back_ = state_.updates();
  if (!block_sampler_.is_held_back(state_.replica().block_counts()) ||
      (has_advanced && state_.spec().settings.is_reproducible())) {
    held_back_since_.reset();
    return false;
  }

  if (!held_back_since_) held_back_since_ = now;
  const Timeouts& timeouts = local_.timeouts();
  const Instant overdue_at =
      *held_back_since_ + timeouts.heartbeat_interval() + 2 * timeouts.round_trip();
  return seconds_between(overdue_at, now) > kSweepDelayFraction * state_.clock().active_s(now);
}

/// Joins the newest sweep of any member, or starts the next sweep if it is due. Returns true if
/// this member is now in another sweep.
bool RowFeeder::update_sweep(Instant now) {
  if (!state_.must_finish_epoch()) return false;

  std::uint64_t number = sweep_number();
  for (const auto& [id, peer] : local_.peers().in_run()) {
    if (peer.heartbeat.running) number = std::max(number, peer.heartbeat.running->sweep);
  }
  if (number == sweep_number() && is_sweep_due(now) && number < ByteReader::kMaxCounter) ++number;
  if (number == sweep_number()) return false;

  block_sampler_.start_sweep(number);
  held_back_since_.reset();
  local_.ticks().note_change();  // Heartbeats carry sweep_number().
  return true;
}

std::optional<RowRange> RowFeeder::next_block() {
  state_.clock().note_rows_taken();
  return partition_sampler_ ? partition_sampler_->next(state_.replica().block_counts())
                            : block_sampler_.next(state_.replica().block_counts());
}

void RowFeeder::return_blocks(const std::vector<RowRange>& blocks) {
  if (partition_sampler_) {
    partition_sampler_->requeue(blocks);
  } else {
    block_sampler_.requeue(blocks);
  }
}

std::uint32_t RowFeeder::block_rows() const {
  return BlockSampler::rows_per_block(state_.spec().constants.rows);
}

std::optional<double> RowFeeder::fixed_share() const {
  const auto shard = local_.data()->shard;
  if (!shard) return std::nullopt;
  return static_cast<double>(shard->rows) / static_cast<double>(state_.spec().constants.rows);
}

std::optional<double> RowFeeder::max_lead() const {
  const RunSpec& spec = state_.spec();
  if (spec.constants.shards.size() < 2) return std::nullopt;

  const double lead =
      std::max(kMinLeadRows, kMaxLeadEpochs * static_cast<double>(spec.constants.rows));
  if (!state_.spec().settings.is_reproducible()) return lead;

  // Reproducible rounds keep the members in step by themselves. Add the updates of one round, so
  // that the limit never shortens a round.
  return lead + static_cast<double>(spec.settings.broadcast_interval.amount) *
                    static_cast<double>(spec.constants.shards.size());
}

/// Returns all readers of this member's partitions, including itself. Their keys come from names,
/// so a restarted node owns the same partitions. A member that is still encoding its rows counts,
/// because the others would otherwise read its segments in the meantime.
MemberKeys RowFeeder::list_readers(Instant now) const {
  const std::optional<ShardKey> shard = local_.data()->shard;
  MemberKeys readers{local_.options().name_key};
  for (const auto& [id, peer] : local_.peers()) {
    if (peer.heartbeat.shard != shard) continue;

    const bool has_input = local_.peers().is_in_run(peer) && state_.spec().is_read_in_parts() &&
                           peer.heartbeat.rows >= RowState::kEncoding;
    const bool will_read = has_input && (peer.heartbeat.phase == Phase::kTraining ||
                                         local_.peers().is_missing_initial_member(id, peer));
    if (will_read || coverage_.is_trainer(id, peer, now)) readers.insert(peer.name_key);
  }
  return readers;
}

/// Returns the readers that are still parsing or encoding their rows.
MemberKeys RowFeeder::list_unready_readers() const {
  MemberKeys unready;
  if (state_.spec().settings.is_reproducible()) return unready;

  for (const auto& [id, peer] : local_.peers().in_run()) {
    if (peer.heartbeat.rows == RowState::kEncoding) unready.insert(peer.name_key);
  }
  return unready;
}

std::vector<PeerId> RowFeeder::trainers(Instant now) const {
  std::vector<PeerId> ids = commits_.other_trainers(now);
  if (coverage_.can_train()) ids.push_back(local_.id());

  // If the run limits the number of trainers, all members choose the same trainers by their keys.
  if (const std::size_t limit = state_.spec().max_trainers(); ids.size() > limit) {
    std::ranges::sort(ids, {}, [this](PeerId id) { return sampling_key(id); });
    ids.resize(limit);
  }
  return ids;
}

std::vector<PeerId> RowFeeder::other_trainers(Instant now) const {
  std::vector<PeerId> ids = trainers(now);
  std::erase(ids, local_.id());
  return ids;
}

bool RowFeeder::is_trainer(Instant now) const {
  return std::ranges::count(trainers(now), local_.id()) > 0;
}

/// Returns the other trainers, each with its first epoch and the epoch that it has reached.
BlockSampler::Participants RowFeeder::participants(Instant now) const {
  BlockSampler::Participants participants;
  for (const PeerId id : other_trainers(now)) {
    BlockSampler::Participant participant;
    if (const RunningSection* running = local_.peers().find_running(id)) {
      participant.first_epoch = running->first_epoch;
      participant.epoch =
          std::max(running->first_epoch, state_.replica().origin_epoch(running->origin));
    }
    participants.emplace(sampling_key(id), participant);
  }
  return participants;
}

/// Returns this member's share of the untrained blocks of `epoch`, which is proportional to the
/// number of blocks that it trained in that epoch.
BlockSampler::WorkShare RowFeeder::compute_share(std::uint64_t epoch) const {
  BlockSampler::WorkShare share{
      .count = state_.replica().assigned_blocks_trained(state_.replica().self(), epoch)};
  share.total = share.count;

  // The shares lie side by side in the order of the ids, so this member's share begins after the
  // blocks of all members with lower ids.
  for (const auto& [id, peer] : local_.peers().in_run()) {
    const std::uint64_t blocks =
        state_.replica().assigned_blocks_trained(peer.heartbeat.origin(), epoch);
    share.first += id < local_.id() ? blocks : 0;
    share.total += blocks;
  }
  return share;
}

std::optional<std::uint64_t> RowFeeder::epoch_to_skip_to() const {
  if (partition_sampler_ || state_.spec().settings.is_reproducible()) return std::nullopt;
  const double max_remaining_blocks = kMaxRemainingTime.count() * rate() / block_rows();
  return block_sampler_.epoch_to_skip_to(max_remaining_blocks);
}

void RowFeeder::close_passed_epochs(Instant now) {
  BlockCounts& counts = state_.replica().block_counts();
  if (state_.spec().settings.divides_rows()) {
    counts.advance_to(counts.progress().epoch);
    return;
  }

  std::uint64_t slowest_epoch = is_trainer(now) ? block_sampler_.epoch() : counts.end_epoch();
  for (const auto& [key, participant] : participants(now)) {
    slowest_epoch = std::min(slowest_epoch, participant.epoch);
  }
  counts.advance_to(slowest_epoch);
}

// ── Publishing ──

std::uint64_t RowFeeder::publish(std::vector<CellDelta> entries,
                                 std::span<const RowRange> untrained, RunOutbox& out) {
  const std::uint64_t rows = count_updates(entries);
  published_rows_ += rows;

  // Tell the other members which blocks are done. A block travels as one more entry, whose index
  // lies beyond the last cell.
  const auto finished = partition_sampler_ ? partition_sampler_->take_finished(rows, untrained)
                                           : block_sampler_.take_finished(rows, untrained);
  const std::uint32_t cells = state_.replica().sums().layout().cell_count();
  for (const BlockSampler::FinishedBlock& block : finished) {
    entries.push_back({static_cast<std::uint32_t>(cells + block.index), block.increment});
  }

  // Encode, number and log the deltas, and address them to all members whose state is not final.
  state_.replica().publish(entries, out.broadcasts);
  out.broadcast_to = local_.peers().filter_in_run(
      [](const Peer& peer) { return peer.heartbeat.phase < Phase::kConfirmed; });
  return rows;
}

// ── Limits ──

double RowFeeder::max_overshoot(std::size_t trainers) const {
  const double limit = state_.spec().max_updates();
  if (limit <= 0) return std::numeric_limits<double>::infinity();
  return std::max<double>(block_rows(), kMaxOvershoot * limit / static_cast<double>(trainers));
}

std::optional<double> RowFeeder::rate_limit() const {
  return rate_limit_ == kNoRateLimit ? std::nullopt : std::optional(rate_limit_);
}

/// Returns the highest rate limit among the other members of the run that have rows or a limit. A
/// trainer without a limit counts as infinity. Returns nothing if there is no such member.
std::optional<double> RowFeeder::highest_peer_limit() const {
  std::optional<double> highest;
  for (const auto& [id, peer] : local_.peers()) {
    const Heartbeat& heartbeat = peer.heartbeat;
    if (heartbeat.run != state_.spec().id || !heartbeat.running) continue;
    if (!heartbeat.has_train() && !heartbeat.running->rate_limit) continue;
    highest = std::max(highest.value_or(0), heartbeat.running->rate_limit.value_or(kNoRateLimit));
  }
  return highest;
}

void RowFeeder::refill_tokens(std::uint64_t max_rows, Instant now) {
  // A joiner may have heard only from the slowest member at first, so an inherited limit can rise.
  const bool is_limit_inherited = rate_limit() && local_.options().rate_limit == 0;
  if (is_limit_inherited) {
    rate_limit_ = std::max(rate_limit_, highest_peer_limit().value_or(0));
  }
  if (!rate_limit()) {
    tokens_ = kNoRateLimit;
    return;
  }

  // The cap on the bucket keeps a process that was paused from catching up in one burst.
  const double seconds = seconds_between(refilled_at_, now);
  refilled_at_ = now;
  const double max_burst = rate_limit_ * kMaxQueuedTime.count() + static_cast<double>(max_rows);
  tokens_ = std::min(tokens_ + rate_limit_ * seconds, max_burst);
}

// ── Other trainers ──

// A member that was frozen or cut off does not know which rows the others have trained on since,
// and would repeat them. The trainer with the most updates is never behind, so the run goes on.
bool RowFeeder::must_catch_up(std::uint64_t max_in_flight) {
  const std::uint64_t max_lag = is_catching_up_ ? 0 : max_in_flight;
  is_catching_up_ = local_.peers().any_in_run([&](const Peer& peer) {
    const auto& running = peer.heartbeat.running;
    return running && running->has_workers && running->updates > state_.updates() + max_lag;
  });
  return is_catching_up_;
}

bool RowFeeder::is_out_of_rows() const {
  return partition_sampler_ ? !partition_sampler_->has_work()
                            : block_sampler_.is_held_back(state_.replica().block_counts());
}

bool RowFeeder::is_idle() const {
  const auto is_idle_and_ahead = [this](const Peer& peer) {
    const auto& running = peer.heartbeat.running;
    return running && running->is_idle && running->updates > state_.updates();
  };
  return is_out_of_rows() && !local_.peers().any_in_run(is_idle_and_ahead);
}

// The creator of a run knows all initial members, but gossip may not have told them of each other.
bool RowFeeder::is_waiting_to_meet_members(Instant now) {
  const auto is_known = [this](PeerId id) {
    return id == local_.id() || local_.peers().contains(id);
  };
  has_met_members_ = has_met_members_ || is_late_joiner_ || state_.resumed() ||
                     now - state_.clock().entered_at() > local_.timeouts().coordinator_timeout() ||
                     std::ranges::all_of(state_.spec().initial_members, is_known);
  return !has_met_members_;
}

// The look-ahead scales this member's gradients, to anticipate the concurrent work of the others.
// It is the training rate of the cluster divided by the rate of this member, in rows per second.
double RowFeeder::lookahead(Instant now) const {
  std::vector<double> peer_rates;
  double trainers = 1;
  for (const PeerId id : other_trainers(now)) {
    ++trainers;
    const RunningSection* running = local_.peers().find_running(id);
    if (running != nullptr && running->rate > 0) {
      peer_rates.push_back(static_cast<double>(running->rate));
    }
  }

  // With shards, a member's share of the updates is its share of the rows, whatever its speed.
  const double max_lookahead = kMaxLookaheadPerTrainer * trainers;
  if (const auto share = fixed_share()) return std::min(1 / *share, max_lookahead);

  // All members count as equally fast until rates are known, and in reproducible runs, which must
  // not depend on a clock.
  const double local_rate = rate();
  if (local_rate <= 0 || peer_rates.empty() || state_.spec().settings.is_reproducible()) {
    return trainers;
  }

  // `total_rate` comes from heartbeats, which in a large cluster are seconds old. While all members
  // speed up, it is too low, so each would underestimate the others, and their steps would
  // overshoot. `cluster_rate_` is measured from the arriving deltas. It is current, but serves only
  // as a lower bound, because deltas come in bursts.
  const double total_rate = estimate_total_update_rate(local_rate, std::move(peer_rates), trainers);
  const double min_lookahead = std::clamp(cluster_rate_.per_second() / local_rate, 1.0, trainers);
  return std::clamp(total_rate / local_rate, min_lookahead, max_lookahead);
}

// Relaxed stores suffice, because workers tolerate stale values (see WorkerControl).
void RowFeeder::update_control(WorkerControl& control, double latency_s, double interval_s,
                               Instant now) {
  const double ratio = lookahead(now);
  control.lookahead.store(static_cast<float>(lookahead_with_latency(ratio, latency_s, interval_s)),
                          std::memory_order_relaxed);

  // Workers also use the look-ahead to estimate the progress of the run. There it is capped at the
  // number of trainers, because all trainers may have equally many rows in flight. A slow member
  // would otherwise overestimate the progress, and decay its steps too early.
  const double pace = fixed_share() ? ratio : static_cast<double>(other_trainers(now).size() + 1);
  control.max_progress_lookahead.store(static_cast<float>(pace), std::memory_order_relaxed);
  control.repeated_updates.store(state_.repeated_updates(), std::memory_order_relaxed);
}

}  // namespace hogwild::sgd
