#include "sgd/cluster/replica/replica.hpp"

#include <algorithm>
#include <cassert>
#include <limits>
#include <utility>

#include "sgd/base/mix64.hpp"

namespace hogwild::sgd {
namespace {

// The limits in this file were chosen by hand. They bound the time and bandwidth used by each burst
// of repairs, at the cost of slower recovery from heavy loss.

using std::chrono::milliseconds;

/// A repair time measurement that has not completed after this long is replaced by a new one.
constexpr milliseconds kMaxRepairSample{500};
constexpr std::size_t kMaxRepairRequests = 256;  ///< per call of take_due_repairs()
/// This many retries take several seconds, long enough to fetch a snapshot with the missing deltas.
constexpr std::uint32_t kRetriesBeforeDrop = 200;
/// The maximum number of selective acks per origin in version_vector().
constexpr std::size_t kMaxSelectiveAcks = 64;

std::uint64_t datagram_hash(OriginId origin, std::uint64_t seq) {
  return mix64(origin.bits ^ mix64(seq));
}

/// Clamps the values of `entries` to the limits of one delta, and returns the remainders.
std::vector<CellDelta> clamp_to_bounds(std::vector<CellDelta>& entries, const SumsLayout& layout) {
  std::vector<CellDelta> rest;
  for (CellDelta& entry : entries) {
    const std::int64_t limit = max_delta_magnitude(layout, entry.cell);
    const std::int64_t value = std::clamp(entry.value, -limit, limit);
    if (value != entry.value) rest.push_back({entry.cell, entry.value - value});
    entry.value = value;
  }
  return rest;
}

/// Returns the sequence numbers of `entry`. Ranges beyond the size of a SeqWindow are clipped.
SeqWindow to_window(const VersionVectorEntry& entry) {
  return {entry.cumulative_ack, entry.selective_acks};
}

}  // namespace

bool VersionVectorEntry::covers_any(std::span<const SeqRange> ranges) const {
  for (const SeqRange& wanted : ranges) {
    if (wanted.first <= cumulative_ack) return true;
    for (const SeqRange& received : selective_acks) {
      if (received.first <= wanted.last && wanted.first <= received.last) return true;
    }
  }
  return false;
}

Replica::Replica(RunId run, OriginId self, SumsLayout layout, std::size_t max_log_bytes,
                 ApplyMode mode, BlockCounts block_counts)
    : run_(run),
      mode_(mode),
      self_(self),
      sums_(layout),
      block_counts_(std::move(block_counts)),
      log_(max_log_bytes, make_pin_predicate(mode)) {}

/// Returns the rule for the deltas that the log evicts last. In sync mode, these are the
/// uncommitted deltas, because commit() reads them from the log.
DeltaLog::PinPredicate Replica::make_pin_predicate(ApplyMode mode) const {
  if (mode == ApplyMode::kImmediate) return {};
  return [this](OriginId origin, std::uint64_t seq) { return seq > last_committed_seq(origin); };
}

std::span<const CellDelta> Replica::count_blocks(OriginState& from,
                                                 std::span<const CellDelta> entries) {
  // The entry for block i has the address cell_count() + i, so the block entries come last.
  const std::uint32_t cells = sums_.layout().cell_count();
  while (!entries.empty() && entries.back().cell >= cells) {
    const auto increment = static_cast<std::uint64_t>(entries.back().value);
    const auto epoch = block_counts_.add(entries.back().cell - cells, increment);
    const bool was_assigned = increment < BlockCounts::kLeftover;
    if (epoch && was_assigned) ++from.blocks[*epoch];
    entries = entries.first(entries.size() - 1);
  }

  // Forget the origin's counts of evicted epochs, but keep its latest epoch for origin_epoch().
  while (from.blocks.size() > 1 && !block_counts_.has_epoch(from.blocks.begin()->first)) {
    from.blocks.erase(from.blocks.begin());
  }
  return entries;
}

void Replica::add(OriginState& from, const DeltaHeader& header) {
  sums_.add(count_blocks(from, entries_));
  applied_hash_ += datagram_hash(header.origin, header.seq);
}

void Replica::add_from_log(OriginState& from, OriginId id, std::uint64_t seq) {
  const auto header = decode_delta(log_.find(id, seq), sums_.layout(), entries_);
  assert(header.has_value());  // the delta was validated before it was logged
  add(from, *header);
}

const Replica::OriginState& Replica::origin_state(OriginId origin) const {
  static const OriginState kEmptyOrigin;
  const auto at = origins_.find(origin);
  return at == origins_.end() ? kEmptyOrigin : at->second;
}

Replica::OriginState* Replica::find_or_add_origin(OriginId origin) {
  if (const auto at = origins_.find(origin); at != origins_.end()) return &at->second;
  if (origins_.size() >= kMaxOrigins) return nullptr;

  const auto retired = retired_.extract(origin);
  if (retired) return &activate(retired.mapped());
  return &activate({.origin = origin, .cumulative_ack = 0, .selective_acks = {}});
}

Replica::OriginState& Replica::activate(const VersionVectorEntry& entry) {
  OriginState& origin = origins_[entry.origin];
  origin.window = to_window(entry);
  origin.applied = entry.cumulative_ack;
  origin.highest_known = origin.window.highest();
  origin.changed_at = ++change_count_;
  return origin;
}

VersionVectorEntry Replica::applied_entry(OriginId id, const OriginState& origin) const {
  if (mode_ == ApplyMode::kOnCommit) return {id, origin.applied, {}};
  return {id, origin.window.cumulative_ack(), origin.window.selective_acks(SeqWindow::kSize)};
}

SeqWindow Replica::applied_seqs(OriginId origin) const {
  if (const auto at = retired_.find(origin); at != retired_.end()) return to_window(at->second);
  const OriginState& state = origin_state(origin);
  return mode_ == ApplyMode::kOnCommit ? SeqWindow(state.applied, {}) : state.window;
}

bool Replica::has_received(OriginId origin, std::uint64_t seq) const {
  if (const auto at = origins_.find(origin); at != origins_.end()) {
    return at->second.window.contains(seq);
  }
  return applied_seqs(origin).contains(seq);
}

std::uint64_t Replica::cumulative_ack(OriginId origin) const {
  if (const auto at = origins_.find(origin); at != origins_.end()) {
    return at->second.window.cumulative_ack();
  }
  const auto at = retired_.find(origin);
  return at == retired_.end() ? 0 : at->second.cumulative_ack;
}

void Replica::publish(std::span<const CellDelta> entries, DatagramBatch& out) {
  assert(!is_frozen_);

  // In async mode, the caller has added the entries to the sums, but not to the block counts.
  if (mode_ == ApplyMode::kImmediate) static_cast<void>(count_blocks(origins_[self_], entries));

  // If a value exceeds the limit of one delta, a further pass of this loop publishes the excess.
  std::vector<CellDelta> pending(entries.begin(), entries.end());
  while (!pending.empty()) {
    std::vector<CellDelta> excess = clamp_to_bounds(pending, sums_.layout());
    std::span<const CellDelta> remaining(pending);
    while (!remaining.empty()) {
      const std::size_t published = publish_delta(remaining, out);
      remaining = remaining.subspan(published);
    }
    pending = std::move(excess);
  }
}

/// Numbers, encodes and logs one delta with as many of the leading `entries` as fit into a
/// datagram. Returns the number of these entries.
std::size_t Replica::publish_delta(std::span<const CellDelta> entries, DatagramBatch& out) {
  ++last_seq_;
  const DeltaHeader header{.run = run_, .origin = self_, .seq = last_seq_};
  const std::size_t encoded = encode_delta(header, entries, out.buffer());

  mark_received(origins_[self_], last_seq_);
  if (mode_ == ApplyMode::kImmediate) applied_hash_ += datagram_hash(self_, last_seq_);
  log_.insert(self_, last_seq_, out.end_datagram());
  return encoded;
}

// Processes a received delta, a datagram of additions to the model's sums. Returns the id of its
// publisher (its origin) if the delta is new.
std::expected<OriginId, Rejection> Replica::apply(std::span<const std::byte> datagram,
                                                  Instant now) {
  constexpr OriginId kIgnored = 0;

  const auto header = decode_delta_header(datagram);
  if (!header) return std::unexpected(header.error());
  const auto& [run, id, seq] = *header;
  if (run != run_ || is_frozen_) return kIgnored;

  // Each delta must be added exactly once. This node's own deltas come back only as
  // retransmissions, so they are always duplicates.
  if (id == self_ || has_received(id, seq)) {
    ++counters_.duplicate_total;
    return kIgnored;
  }

  // Decode into entries_. This validates the whole delta before any state changes.
  const auto decoded = decode_delta(datagram, sums_.layout(), entries_);
  if (!decoded) return std::unexpected(decoded.error());
  OriginState* const origin = find_or_add_origin(id);
  if (origin == nullptr) return std::unexpected(Rejection::kTooManyOrigins);

  // A delta that is too far past a gap cannot be tracked. It will be requested again later.
  if (!origin->window.can_insert(seq)) {
    note_published(id, seq, now);
    return kIgnored;
  }

  counters_.remote_updates_total += count_updates(entries_);
  // count_lost() advances last_counted_seq whenever missing deltas are requested.
  const bool was_requested = seq <= origin->last_counted_seq;
  if (was_requested) ++counters_.repaired_total;
  sample_repair_time(*origin, seq, now);

  // Keep the delta for retransmission. Its arrival may have closed a gap, or revealed a new gap.
  mark_received(*origin, seq);
  log_.insert(id, seq, datagram);
  origin->nack_timer.update(origin->window, origin->highest_known, delays_, now);

  // In sync mode, the delta waits in the log until commit() adds it.
  if (mode_ == ApplyMode::kImmediate) add(*origin, *header);
  return id;
}

void Replica::note_published(OriginId origin, std::uint64_t seq, Instant now) {
  if (origin == self_ || is_frozen_) return;
  if (!is_active(origin) && seq <= cumulative_ack(origin)) return;

  OriginState* const state = find_or_add_origin(origin);
  if (state == nullptr) return;
  state->highest_known = std::max(state->highest_known, seq);
  state->nack_timer.update(state->window, state->highest_known, delays_, now);
}

void Replica::drop_unconfirmed_origins(const std::function<bool(OriginId)>& is_available) {
  std::erase_if(origins_, [&](const auto& entry) {
    const auto& [id, origin] = entry;
    if (id == self_ || origin.applied > 0 || !origin.window.is_empty()) return false;
    return origin.nack_timer.retries() >= kRetriesBeforeDrop || !is_available(id);
  });
}

// Every process that ever published deltas is an origin. To bound the state, old origins are
// retired: only the record of which of their deltas were applied remains.
void Replica::retire_ended_origins(std::size_t max_ended,
                                   const std::function<bool(OriginId)>& has_owner) {
  if (origins_.size() <= max_ended) return;

  // Find the origins that no member publishes under, and that have no outstanding work.
  std::vector<std::pair<std::uint64_t, OriginId>> ended;  // with the time of the last change
  for (const auto& [id, origin] : origins_) {
    const bool awaits_first_delta = origin.window.is_empty() && origin.highest_known > 0;
    const bool is_committable =
        mode_ == ApplyMode::kOnCommit && origin.window.cumulative_ack() > origin.applied;
    if (id == self_ || awaits_first_delta || is_committable || has_owner(id)) continue;
    ended.emplace_back(origin.changed_at, id);
  }
  if (ended.size() <= max_ended) return;

  // Retire all of these origins except for the `max_ended` that changed most recently.
  std::ranges::sort(ended);
  ended.resize(ended.size() - max_ended);
  for (const auto& [changed_at, id] : ended) {
    // In sync mode, this forgets the deltas past a gap. They are requested again if the gap closes.
    retired_.emplace(id, applied_entry(id, origins_.at(id)));
    origins_.erase(id);
    log_.discard_up_to(id, std::numeric_limits<std::uint64_t>::max());
  }
}

void Replica::revive(OriginId origin) {
  if (retired_.contains(origin)) static_cast<void>(find_or_add_origin(origin));
}

bool Replica::is_settled(const VersionVectorEntry& entry) const {
  const auto at = retired_.find(entry.origin);
  if (at == retired_.end()) return false;
  // No round commits deltas past a gap.
  if (mode_ == ApplyMode::kOnCommit) return entry.cumulative_ack <= at->second.cumulative_ack;
  return !has_unapplied_delta(entry);
}

std::vector<VersionVectorEntry> Replica::next_retired_entries(std::size_t count) {
  std::vector<VersionVectorEntry> entries;
  auto next = retired_.upper_bound(last_listed_retired_);
  while (entries.size() < std::min(count, retired_.size())) {
    if (next == retired_.end()) next = retired_.begin();

    VersionVectorEntry& entry = entries.emplace_back(next->second);
    entry.selective_acks.resize(std::min(entry.selective_acks.size(), kMaxSelectiveAcks));
    last_listed_retired_ = next->first;
    ++next;
  }
  return entries;
}

// Returns the retransmission requests that are due, for each publisher of deltas (origin).
std::vector<RepairRequest> Replica::take_due_repairs(Instant now) {
  std::vector<RepairRequest> requests;
  for (auto& [id, origin] : origins_) {
    if (requests.size() >= kMaxRepairRequests) break;  // the other origins stay due
    if (origin.nack_timer.next_deadline() > now) continue;

    for (NackTimer::DueNack& due : origin.nack_timer.take_due(origin.window, delays_, now)) {
      // Measure the repair time of one request per origin at a time. Retries are unsuitable,
      // because a response could belong to an earlier attempt. sample_repair_time() ends the
      // measurement when a delta in `timed_range` arrives.
      const bool is_measuring =
          origin.timed_range.last != 0 && now - origin.timed_since <= kMaxRepairSample;
      if (due.retries == 0 && !is_measuring) {
        origin.timed_range = due.missing.front();
        origin.timed_since = now;
      }

      count_lost(origin, due.missing);
      requests.push_back({id, due.retries, std::move(due.missing)});
    }
  }
  return requests;
}

/// Adds the `missing` deltas to lost_total, except for deltas that an earlier request has counted.
void Replica::count_lost(OriginState& origin, std::span<const SeqRange> missing) {
  for (const SeqRange& range : missing) {
    if (range.last <= origin.last_counted_seq) continue;
    const std::uint64_t lost = range.last - std::max(range.first - 1, origin.last_counted_seq);
    counters_.lost_total += lost;
  }
  origin.last_counted_seq = std::max(origin.last_counted_seq, missing.back().last);
}

/// Updates the estimate of the repair time if the delta `seq` responds to the request that is being
/// timed.
void Replica::sample_repair_time(OriginState& origin, std::uint64_t seq, Instant now) {
  if (seq < origin.timed_range.first || seq > origin.timed_range.last) return;

  // The moving average falls quickly (gain 1/2) and rises slowly (gain 1/32). It thus stays near
  // the shortest samples, because longer samples may include a lost NACK.
  const std::chrono::nanoseconds took = now - origin.timed_since;
  if (delays_.repair.count() == 0) delays_.repair = took;
  delays_.repair += (took - delays_.repair) / (took < delays_.repair ? 2 : 32);
  origin.timed_range = {};
}

Instant Replica::next_repair_deadline() const {
  Instant next = Instant::max();
  for (const auto& [id, origin] : origins_) {
    next = std::min(next, origin.nack_timer.next_deadline());
  }
  return next;
}

void Replica::freeze() {
  is_frozen_ = true;
  for (auto& [id, origin] : origins_) origin.nack_timer.stop();
}

std::vector<VersionVectorEntry> Replica::version_vector() const {
  std::vector<VersionVectorEntry> all;
  all.reserve(origins_.size());
  for (const auto& [id, origin] : origins_) {
    all.push_back(
        {id, origin.window.cumulative_ack(), origin.window.selective_acks(kMaxSelectiveAcks)});
  }
  return all;
}

std::uint64_t Replica::origin_epoch(OriginId origin) const {
  const OriginState& from = origin_state(origin);
  const bool has_gap =
      mode_ == ApplyMode::kImmediate && from.window.cumulative_ack() < from.highest_known;
  return has_gap || from.blocks.empty() ? 0 : from.blocks.rbegin()->first;
}

std::uint64_t Replica::assigned_blocks_trained(OriginId origin, std::uint64_t epoch) const {
  const auto& blocks = origin_state(origin).blocks;
  return blocks.contains(epoch) ? blocks.at(epoch) : 0;
}

std::vector<Gap> Replica::gaps() const {
  std::vector<Gap> all;
  for (const auto& [id, origin] : origins_) {
    const std::uint64_t count = origin.window.missing_count(origin.highest_known);
    if (count == 0) continue;
    all.push_back({id, count, origin.window.missing_ranges(origin.highest_known, kMaxNackRanges)});
  }
  return all;
}

std::uint64_t Replica::lost_local_deltas() const {
  return origin_state(self_).window.missing_count(last_seq_);
}

ReplicaSnapshot Replica::snapshot() const {
  ReplicaSnapshot snapshot = snapshot_without_sums();
  snapshot.sums = sums_.snapshot();
  return snapshot;
}

ReplicaSnapshot Replica::snapshot_without_sums() const {
  ReplicaSnapshot snapshot{.sums = {},
                           .digest = digest(),
                           .applied_hash = applied_hash_,
                           .version_vector = {},
                           .block_counts = block_counts_};

  for (const auto& [id, origin] : origins_) {
    if (mode_ == ApplyMode::kOnCommit && origin.applied == 0) continue;
    snapshot.version_vector.push_back(applied_entry(id, origin));
  }

  snapshot.retired.reserve(retired_.size());
  for (const auto& [id, entry] : retired_) snapshot.retired.push_back(entry);
  return snapshot;
}

bool Replica::install(ReplicaSnapshot snapshot) {
  if (!can_install(snapshot)) return false;

  sums_.install(std::move(snapshot.sums), snapshot.digest);
  if (snapshot.block_counts.blocks_per_epoch() > 0) block_counts_ = snapshot.block_counts;
  applied_hash_ = snapshot.applied_hash;

  const std::map<OriginId, OriginState> old_origins = std::exchange(origins_, {});
  retired_.clear();
  install_origins(snapshot, old_origins);

  // In async mode, a replay adds to the cells, which must not happen to a final state.
  const bool must_keep_cells = mode_ == ApplyMode::kImmediate && is_frozen_;
  if (!must_keep_cells) replay_log(old_origins);
  return true;
}

/// Returns true if `snapshot` has the shape of this replica, and is consistent with the deltas that
/// this replica has published.
bool Replica::can_install(const ReplicaSnapshot& snapshot) const {
  if (snapshot.sums.scalars.size() != sums_.layout().scalar_count()) return false;
  if (snapshot.sums.sums.size() != sums_.layout().sum_count()) return false;
  const std::uint64_t blocks = snapshot.block_counts.blocks_per_epoch();
  if (blocks > 0 && blocks != block_counts_.blocks_per_epoch()) return false;

  // Reject a snapshot that includes local deltas that this node never published. Their sequence
  // numbers would collide with the sequence numbers of this node's future deltas.
  const auto includes_unpublished = [&](const VersionVectorEntry& entry) {
    return entry.origin == self_ && to_window(entry).highest() > last_seq_;
  };
  return std::ranges::none_of(snapshot.version_vector, includes_unpublished) &&
         std::ranges::none_of(snapshot.retired, includes_unpublished);
}

/// Fills the empty origins_ and retired_ from `snapshot`. `old_origins` are the origins that were
/// active before.
///
/// An origin is a process that has published deltas. It is active while its deltas are tracked, and
/// retired once only the record of its applied deltas is kept.
void Replica::install_origins(const ReplicaSnapshot& snapshot,
                              const std::map<OriginId, OriginState>& old_origins) {
  for (const VersionVectorEntry& entry : snapshot.version_vector) activate(entry);
  for (const VersionVectorEntry& entry : snapshot.retired) {
    // An origin that was active here stays active, because the log may hold additional deltas.
    if (entry.origin == self_ || old_origins.contains(entry.origin) || is_active(entry.origin)) {
      activate(entry);
    } else {
      retired_.emplace_hint(retired_.end(), entry.origin, entry);
    }
  }

  // Preserve the highest known sequence number of each origin. An origin without newer deltas also
  // keeps its age, which decides when it is retired.
  for (auto& [id, origin] : origins_) {
    const auto old = old_origins.find(id);
    if (old == old_origins.end()) continue;
    if (origin.highest_known <= old->second.window.highest()) {
      origin.changed_at = old->second.changed_at;
    }
    origin.highest_known = std::max(origin.highest_known, old->second.highest_known);
  }
}

/// Restores the logged deltas of `old_origins` that are missing from the installed snapshot, under
/// their original sequence numbers.
void Replica::replay_log(const std::map<OriginId, OriginState>& old_origins) {
  for (const auto& [id, old] : old_origins) {
    // Keep origins that are not in the snapshot. A later round may commit their deltas.
    if (mode_ == ApplyMode::kOnCommit && !origins_.contains(id)) {
      origins_[id].highest_known = old.highest_known;
    }

    log_.for_each(id, [&](std::uint64_t seq) {
      OriginState& origin = origins_[id];
      if (!origin.window.can_insert(seq)) return;
      if (mode_ == ApplyMode::kImmediate) add_from_log(origin, id, seq);
      mark_received(origin, seq);
    });
  }
}

bool Replica::has_unapplied_delta(const VersionVectorEntry& entry) const {
  const SeqWindow offered = to_window(entry);
  const SeqWindow applied = applied_seqs(entry.origin);

  // The loop begins at an unapplied delta. It therefore either returns in its first pass, or scans
  // only the selective acks of `offered`, which span at most one window.
  for (std::uint64_t seq = applied.cumulative_ack() + 1; seq <= offered.highest(); ++seq) {
    if (offered.contains(seq) && !applied.contains(seq)) return true;
  }
  return false;
}

bool Replica::would_gain_deltas(const ReplicaSnapshot& snapshot) const {
  const auto is_gain = [this](const auto& entry) { return has_unapplied_delta(entry); };
  return std::ranges::any_of(snapshot.version_vector, is_gain) ||
         std::ranges::any_of(snapshot.retired, is_gain);
}

bool Replica::would_lose_deltas(const ReplicaSnapshot& snapshot) const {
  std::map<OriginId, const VersionVectorEntry*> entries;
  for (const VersionVectorEntry& entry : snapshot.version_vector) entries[entry.origin] = &entry;
  for (const VersionVectorEntry& entry : snapshot.retired) entries[entry.origin] = &entry;

  // An applied delta survives install() only if the snapshot includes it, or the log can replay it.
  const auto loses_delta = [&](const auto& id_and_state) {
    const OriginId id = id_and_state.first;
    const auto at = entries.find(id);
    const SeqWindow offered = at == entries.end() ? SeqWindow() : to_window(*at->second);
    const SeqWindow applied = applied_seqs(id);
    for (std::uint64_t seq = offered.cumulative_ack() + 1; seq <= applied.highest(); ++seq) {
      if (applied.contains(seq) && !offered.contains(seq) && log_.find(id, seq).empty()) {
        return true;
      }
    }
    return false;
  };

  return std::ranges::any_of(origins_, loses_delta) || std::ranges::any_of(retired_, loses_delta);
}

// ── Sync mode ──

std::vector<OriginCut> Replica::uncommitted_cuts() const {
  std::vector<OriginCut> cuts;
  for (const auto& [id, origin] : origins_) {
    const std::uint64_t last_received = origin.window.cumulative_ack();
    if (last_received > origin.applied) cuts.push_back({id, last_received});
  }
  return cuts;
}

bool Replica::commit(std::span<const OriginCut> cuts) {
  if (is_frozen_) return false;

  // Check that all deltas are available before adding any, so that the commit is atomic.
  for (const OriginCut& cut : cuts) {
    for (std::uint64_t seq = last_committed_seq(cut.origin) + 1; seq <= cut.last_seq; ++seq) {
      if (log_.find(cut.origin, seq).empty()) return false;
    }
  }

  for (const OriginCut& cut : cuts) {
    if (cut.last_seq <= last_committed_seq(cut.origin)) continue;
    OriginState& origin = origins_[cut.origin];
    for (; origin.applied < cut.last_seq; ++origin.applied) {
      add_from_log(origin, cut.origin, origin.applied + 1);
    }
  }
  return true;
}

std::uint64_t Replica::last_committed_seq(OriginId origin) const {
  const auto at = origins_.find(origin);
  return at == origins_.end() ? cumulative_ack(origin) : at->second.applied;
}

void Replica::switch_origin(OriginId new_origin) {
  assert(!origins_.contains(new_origin) && !retired_.contains(new_origin));
  self_ = new_origin;
  last_seq_ = 0;
}

void Replica::discard_up_to(OriginId origin, std::uint64_t seq) {
  if (mode_ == ApplyMode::kOnCommit) seq = std::min(seq, last_committed_seq(origin));
  log_.discard_up_to(origin, seq);
}

void Replica::mark_received(OriginState& origin, std::uint64_t seq) {
  origin.window.insert(seq);
  origin.changed_at = ++change_count_;
  origin.highest_known = std::max(origin.highest_known, seq);
}

}  // namespace hogwild::sgd
