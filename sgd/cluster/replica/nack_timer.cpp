#include "sgd/cluster/replica/nack_timer.hpp"

#include <algorithm>
#include <utility>

namespace hogwild::sgd {
namespace {

// The times and counts in this file were chosen by hand. Earlier requests repair a loss sooner, but
// more often ask for datagrams that are still in flight.

using std::chrono::milliseconds;
using std::chrono::nanoseconds;

/// A gap younger than this is assumed to be reordering, not loss.
constexpr milliseconds kReorderDelay{4};
/// The maximum backoff between two NACKs for the same gap, unless the network is slower.
constexpr milliseconds kMaxRetryInterval{50};
/// An older gap that shrank within this time is assumed to be still under repair.
constexpr milliseconds kProgressTimeout{250};
/// The number of retries before backoff starts. On a lossy link, NACKs and retransmissions are lost
/// too, so a few failures are normal.
constexpr std::uint32_t kRetriesBeforeBackoff = 4;
/// With more pending NACKs than this, the two oldest are merged.
constexpr std::size_t kMaxPendingNacks = 32;

/// Returns the minimum time between two NACKs for the same gap. No response can arrive sooner.
nanoseconds min_interval(const RepairDelays& delays) {
  return std::max<nanoseconds>(kReorderDelay, delays.round_trip + delays.queueing);
}

/// Returns the maximum time between two NACKs for the same gap.
nanoseconds max_interval(const RepairDelays& delays) {
  return std::max<nanoseconds>(kMaxRetryInterval + 2 * delays.queueing, min_interval(delays));
}

std::uint64_t count_seqs(const std::vector<SeqRange>& ranges) {
  std::uint64_t count = 0;
  for (const SeqRange& range : ranges) count += range.last - range.first + 1;
  return count;
}

}  // namespace

void NackTimer::update(const SeqWindow& window, std::uint64_t highest_known,
                       const RepairDelays& delays, Instant now) {
  if (window.missing_count(highest_known) == 0) {
    stop();
    last_requested_seq_ = highest_known;
    return;
  }

  highest_known_ = highest_known;
  start_reorder_timer(delays, now);
  next_deadline_ = std::min(next_deadline_, reorder_deadline_);
}

/// Starts the wait after which new gaps count as losses, unless all gaps have been requested or the
/// timer is already running.
void NackTimer::start_reorder_timer(const RepairDelays& delays, Instant now) {
  if (highest_known_ <= last_requested_seq_ || reorder_deadline_ != Instant::max()) return;
  last_reorder_seq_ = highest_known_;
  reorder_deadline_ = now + kReorderDelay + delays.queueing / 2;  // the delta may still be queued
}

// Returns the retransmission requests (NACKs) to send now. `window` holds the received sequence
// numbers.
std::vector<NackTimer::DueNack> NackTimer::take_due(const SeqWindow& window,
                                                    const RepairDelays& delays, Instant now) {
  std::vector<DueNack> due;

  // Repeat the NACKs whose timers have expired, or drop them if their deltas have arrived. Each
  // NACK covers the sequence numbers in (previous_last_seq, last_seq].
  std::uint64_t previous_last_seq = 0;
  for (auto nack = pending_.begin(); nack != pending_.end();) {
    if (nack->retry_at <= now) {
      std::vector<SeqRange> missing = select_ranges_to_retry(*nack, window, previous_last_seq);
      if (missing.empty()) {
        last_progress_ = {nack->last_seq, now};  // For schedule_retry() of the later NACKs.
        nack = pending_.erase(nack);
        continue;
      }
      schedule_retry(*nack, count_seqs(missing), delays, now);
      due.push_back({nack->retries, std::move(missing)});
    }
    previous_last_seq = nack->last_seq;
    ++nack;
  }

  // Request the new gaps that are now too old to be explained by reordering.
  if (reorder_deadline_ <= now) {
    DueNack first = request_new_gaps(window, delays, now);
    if (!first.missing.empty()) due.push_back(std::move(first));
  }

  update_next_deadline();
  return due;
}

/// Returns the missing ranges in (after, nack.last_seq] for the next retry. If they do not fit into
/// one NACK, successive retries rotate through them, because the first ranges may be lost on every
/// member.
std::vector<SeqRange> NackTimer::select_ranges_to_retry(PendingNack& nack, const SeqWindow& window,
                                                        std::uint64_t after) {
  auto missing =
      window.missing_ranges(nack.last_seq, kMaxNackRanges, std::max(after, nack.resume_after));
  if (missing.empty()) missing = window.missing_ranges(nack.last_seq, kMaxNackRanges, after);

  nack.resume_after = missing.size() < kMaxNackRanges ? 0 : missing.back().last;
  return missing;
}

/// Updates the failure count of a NACK that is being repeated for `missing_count` deltas, and sets
/// the time of its next retry.
void NackTimer::schedule_retry(PendingNack& nack, std::uint64_t missing_count,
                               const RepairDelays& delays, Instant now) {
  // The sender retransmits older deltas first, as fast as the link allows. While an older gap is
  // shrinking, this NACK is waiting for its turn, and has not failed.
  const bool is_older_gap_shrinking = last_progress_.last_seq != 0 &&
                                      last_progress_.last_seq < nack.last_seq &&
                                      now - last_progress_.at <= kProgressTimeout + delays.queueing;
  const bool has_shrunk = missing_count < nack.missing_count;
  if (has_shrunk) {
    nack.retries = 1;  // Start counting anew. 0 would mean a first request.
    last_progress_ = {nack.last_seq, now};
  } else if (!is_older_gap_shrinking) {
    ++nack.retries;
  }
  nack.missing_count = missing_count;

  if (nack.retries > kRetriesBeforeBackoff) {
    nack.interval = std::min<nanoseconds>(nack.interval * 3 / 2, max_interval(delays));
  }
  nack.retry_at = now + nack.interval;
}

// Creates the first retransmission request (NACK) for the gaps in (last_requested_seq_,
// last_reorder_seq_]. They have been open for too long to be explained by reordered packets.
NackTimer::DueNack NackTimer::request_new_gaps(const SeqWindow& window, const RepairDelays& delays,
                                               Instant now) {
  DueNack first{.retries = 0,
                .missing = window.missing_ranges(last_reorder_seq_, kMaxNackRanges,
                                                 /*after=*/last_requested_seq_)};

  // Record how far this NACK reaches, and restart the reorder timer for any gaps beyond it.
  reorder_deadline_ = Instant::max();
  if (first.missing.size() == kMaxNackRanges) {
    reorder_deadline_ = now;  // the NACK is full; request the rest immediately
    last_requested_seq_ = first.missing.back().last;
  } else {
    last_requested_seq_ = std::max(last_requested_seq_, last_reorder_seq_);
    start_reorder_timer(delays, now);
  }
  if (first.missing.empty()) return first;

  // Retry after the typical repair time, plus a margin of 25%.
  const auto interval =
      std::clamp(delays.repair * 5 / 4, min_interval(delays), max_interval(delays));
  pending_.push_back({.last_seq = last_requested_seq_,
                      .missing_count = count_seqs(first.missing),
                      .interval = interval,
                      .retry_at = now + interval});
  if (pending_.size() > kMaxPendingNacks) merge_oldest_nacks();
  return first;
}

/// Removes the oldest pending NACK. The second oldest takes over its gaps.
void NackTimer::merge_oldest_nacks() {
  PendingNack& second = pending_[1];
  second.retry_at = std::min(second.retry_at, pending_[0].retry_at);
  second.retries = std::max(second.retries, pending_[0].retries);
  second.missing_count += pending_[0].missing_count;
  pending_.erase(pending_.begin());
}

void NackTimer::stop() {
  pending_.clear();
  reorder_deadline_ = Instant::max();
  next_deadline_ = Instant::max();
}

void NackTimer::update_next_deadline() {
  next_deadline_ = reorder_deadline_;
  for (const PendingNack& nack : pending_) next_deadline_ = std::min(next_deadline_, nack.retry_at);
}

}  // namespace hogwild::sgd
