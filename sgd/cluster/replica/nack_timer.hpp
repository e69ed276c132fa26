#pragma once

#include <chrono>
#include <cstdint>
#include <vector>

#include "sgd/base/ids.hpp"
#include "sgd/cluster/replica/seq_window.hpp"

namespace hogwild::sgd {

/// The maximum number of missing ranges in one NACK (retransmission request).
inline constexpr std::size_t kMaxNackRanges = 64;

/// Measured network delays, used by NackTimer to compute its timeouts.
struct RepairDelays {
  /// The smoothed time from a NACK to the arrival of the missing delta, or 0 if unknown.
  std::chrono::nanoseconds repair{};
  std::chrono::nanoseconds round_trip{};  ///< see Timeouts::round_trip()
  std::chrono::nanoseconds queueing{};    ///< see Timeouts::queueing_delay()
};

/// Decides when to send NACKs (retransmission requests) for the missing deltas of one origin.
///
/// A gap is first requested once it is too old to be explained by reordering. If the deltas do not
/// arrive, the request is repeated after the typical repair time, and later with exponential
/// backoff. Each NACK has its own timer, so new gaps do not wait for old ones.
///
/// The class performs no I/O and reads no clock. Not thread-safe.
class NackTimer {
 public:
  /// A NACK that should be sent now.
  struct DueNack {
    std::uint32_t retries = 0;  ///< the number of failed requests since the gap last shrank
    std::vector<SeqRange> missing;
  };

  /// Starts the timer for new gaps, or stops all timers if nothing is missing. `window` holds the
  /// sequence numbers received from one publisher, and `highest_known` is the highest sequence
  /// number that the publisher is known to have sent. Call this whenever either argument changes.
  /// `delays` determines the timeouts.
  void update(const SeqWindow& window, std::uint64_t highest_known, const RepairDelays& delays,
              Instant now);
  /// Returns the retransmission requests that are due at `now`, and schedules their retries.
  /// `window` holds the sequence numbers received so far, and `delays` determines the timeouts.
  [[nodiscard]] std::vector<DueNack> take_due(const SeqWindow& window, const RepairDelays& delays,
                                              Instant now);
  /// Returns when take_due() should next be called, or Instant::max() if nothing is missing.
  [[nodiscard]] Instant next_deadline() const { return next_deadline_; }
  /// Returns the number of failed requests for the oldest gap.
  [[nodiscard]] std::uint32_t retries() const {
    return pending_.empty() ? 0 : pending_.front().retries;
  }
  /// Cancels all pending NACKs and timers.
  void stop();

 private:
  /// A NACK that has not been answered yet. It covers the missing deltas whose sequence numbers are
  /// greater than the previous NACK's `last_seq` and at most this NACK's `last_seq`.
  struct PendingNack {
    std::uint64_t last_seq = 0;
    std::uint64_t resume_after = 0;   ///< the next retry starts after this sequence number
    std::uint64_t missing_count = 0;  ///< the number of deltas in the last request
    std::uint32_t retries = 0;
    std::chrono::nanoseconds interval{};
    Instant retry_at{};
  };

  [[nodiscard]] static std::vector<SeqRange> select_ranges_to_retry(PendingNack& nack,
                                                                    const SeqWindow& window,
                                                                    std::uint64_t after);
  void schedule_retry(PendingNack& nack, std::uint64_t missing_count, const RepairDelays& delays,
                      Instant now);
  void merge_oldest_nacks();
  /// Creates the first NACK for the gaps whose reorder timer has expired.
  [[nodiscard]] DueNack request_new_gaps(const SeqWindow& window, const RepairDelays& delays,
                                         Instant now);
  void start_reorder_timer(const RepairDelays& delays, Instant now);
  void update_next_deadline();

  std::vector<PendingNack> pending_;  ///< the unanswered NACKs, sorted by `last_seq`
  /// Identifies the NACK whose gap shrank most recently, and records when that happened.
  struct LastProgress {
    std::uint64_t last_seq = 0;
    Instant at{};
  };
  LastProgress last_progress_;
  std::uint64_t highest_known_ = 0;
  std::uint64_t last_requested_seq_ = 0;  ///< gaps up to this number have been requested
  /// Gaps up to this sequence number will be requested at reorder_deadline_.
  std::uint64_t last_reorder_seq_ = 0;
  Instant reorder_deadline_ = Instant::max();
  Instant next_deadline_ = Instant::max();
};

}  // namespace hogwild::sgd
