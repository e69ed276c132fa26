#include "sgd/replica/nack_timer.hpp"

#include <algorithm>
#include <utility>

namespace hogwild::sgd {
namespace {

using std::chrono::milliseconds;
using std::chrono::nanoseconds;

/// A gap younger than this is assumed to be reordering, not loss.
constexpr milliseconds kReorderDelay{4};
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

void NackTimer::start_reorder_timer(const RepairDelays& delays, Instant now) {
  if (highest_known_ <= last_requested_seq_ || reorder_deadline_ != Instant::max()) return;
  last_reorder_seq_ = highest_known_;
  reorder_deadline_ = now + kReorderDelay + delays.queueing / 2;  // the delta may still be queued
}

std::vector<NackTimer::DueNack> NackTimer::take_due(const SeqWindow& window,
                                                    const RepairDelays& delays, Instant now) {
  std::vector<DueNack> all;
  std::uint64_t after = 0;
  for (auto nack = pending_.begin(); nack != pending_.end();) {
    if (nack->retry_at > now) {
      after = nack->last_seq;
      ++nack;
      continue;
    }
    // One NACK holds a limited number of ranges. Retries rotate through all of them, because the
    // first ranges may be lost on every member.
    auto missing =
        window.missing_ranges(nack->last_seq, kMaxNackRanges, std::max(after, nack->resume_after));
    if (missing.empty()) missing = window.missing_ranges(nack->last_seq, kMaxNackRanges, after);
    if (missing.empty()) {
      last_progress_ = {nack->last_seq, now};
      nack = pending_.erase(nack);
      continue;
    }
    const std::uint64_t missing_count = count_seqs(missing);
    nack->resume_after = missing.size() < kMaxNackRanges ? 0 : missing.back().last;
    if (missing_count < nack->missing_count) {
      nack->retries = 1;
      last_progress_ = {nack->last_seq, now};
    } else if (nack->last_seq <= last_progress_.last_seq || last_progress_.last_seq == 0 ||
               now - last_progress_.at > kProgressTimeout + delays.queueing) {
      // This is not counted as a failure while an older gap is shrinking, because the sender
      // retransmits older deltas first, as fast as the link allows.
      ++nack->retries;
    }
    nack->missing_count = missing_count;
    if (nack->retries > kRetriesBeforeBackoff) {
      nack->interval = std::min<nanoseconds>(nack->interval * 3 / 2, max_interval(delays));
    }
    nack->retry_at = now + nack->interval;
    all.push_back({nack->retries, std::move(missing)});
    after = nack->last_seq;
    ++nack;
  }
  if (reorder_deadline_ <= now) {
    DueNack first = request_new_gaps(window, delays, now);
    if (!first.missing.empty()) all.push_back(std::move(first));
  }
  update_next_deadline();
  return all;
}

NackTimer::DueNack NackTimer::request_new_gaps(const SeqWindow& window, const RepairDelays& delays,
                                               Instant now) {
  const auto interval =
      std::clamp(delays.repair * 5 / 4, min_interval(delays), max_interval(delays));
  reorder_deadline_ = Instant::max();
  DueNack first{0, window.missing_ranges(last_reorder_seq_, kMaxNackRanges, last_requested_seq_)};
  if (first.missing.size() == kMaxNackRanges) {
    reorder_deadline_ = now;  // the NACK is full; request the rest immediately
    last_requested_seq_ = first.missing.back().last;
  } else {
    last_requested_seq_ = std::max(last_requested_seq_, last_reorder_seq_);
    start_reorder_timer(delays, now);
  }
  if (first.missing.empty()) return first;
  pending_.push_back({.last_seq = last_requested_seq_,
                      .missing_count = count_seqs(first.missing),
                      .interval = interval,
                      .retry_at = now + interval});
  if (pending_.size() > kMaxPendingNacks) {
    PendingNack& second = pending_[1];
    second.retry_at = std::min(second.retry_at, pending_[0].retry_at);
    second.retries = std::max(second.retries, pending_[0].retries);
    second.missing_count += pending_[0].missing_count;
    pending_.erase(pending_.begin());
  }
  return first;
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
