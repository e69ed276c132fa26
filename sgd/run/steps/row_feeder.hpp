#pragma once

#include <cstdint>
#include <deque>
#include <optional>
#include <set>
#include <vector>

#include "sgd/base/rates.hpp"
#include "sgd/learn/workers/pending_delta.hpp"
#include "sgd/learn/workers/row_queue.hpp"
#include "sgd/run/state/run_context.hpp"
#include "sgd/run/steps/send_window.hpp"
#include "sgd/sampling/block_sampler.hpp"
#include "sgd/sampling/segment_sampler.hpp"

namespace hogwild::sgd {

/// The result of RowFeeder::feed(), which tells the caller when to refill the workers' queue.
enum class FeedResult : std::uint8_t {
  /// The queue has reached its target length. Refill it when the workers have drained half.
  kFull,
  /// The rate limit was reached, or there are no rows to train on. Retry after a short delay.
  kPartial,
  /// The limit on rows in flight or on the run's updates was reached. Retry after the next flush or
  /// acknowledgement.
  kBlocked,
};

/// Chooses the training rows for this member's workers, limits how many they get, and publishes the
/// resulting updates as deltas.
///
/// A row is *in flight* from the time when the workers get it until the other members are known to
/// have its update. Rows in flight make the model stale, and can make the run exceed its limit.
/// Unless this member is partitioned, these invariants hold whichever messages are late or lost:
/// * An asynchronous run releases no rows that would put more than max_rows_in_flight() in flight.
/// * A synchronous run releases no rows while this member has an uncommitted contribution.
///
/// Thread safety: network thread only.
class RowFeeder {
 public:
  /// `run` must outlive this object.
  explicit RowFeeder(RunContext& run);

  /// Records that this member joined a run in progress, so it gets rows only from the next epoch
  /// on.
  void mark_late_joiner() { is_late_joiner_ = true; }
  /// Resets the counters and sets up the sampler. Call it when the workers start.
  void start(Instant now);
  /// Refills the workers' `queue` in an asynchronous run, within the rate limit, the run's update
  /// limit and the limit on rows in flight (given to workers, but not yet acknowledged by peers).
  /// It may also take surplus rows back out of the queue. The result says when to call again.
  FeedResult feed(RowQueue& queue, Instant now);

  /// Adds requests to `out` that ask a few peers to acknowledge this member's deltas, if feed() is
  /// blocked by unacknowledged rows or soon will be.
  void request_acks(Instant now, RunOutbox& out);
  /// Returns the maximum number of rows that each of `trainers` members may have in flight (given
  /// to workers, but not yet acknowledged by peers), so that late updates exceed the run's limit by
  /// less than 5 %. The result is at least one block of rows, and is infinite if the run has no
  /// update limit.
  [[nodiscard]] double max_overshoot(std::size_t trainers) const;

  // ── Synchronous runs ──
  /// Refills the token bucket of --rate, and returns the number of rows that it allows now, or
  /// infinity without a rate limit. The bucket holds at most `max_rows` plus 0.2 seconds' worth of
  /// rows.
  [[nodiscard]] double refill_tokens(std::uint64_t max_rows, Instant now);
  /// Returns up to `max_rows` rows for this member's next round.
  /// REQUIRES: !RunContext::has_uncommitted_work().
  [[nodiscard]] std::vector<RowRange> take(std::uint64_t max_rows, Instant now);
  /// Requeues rows from the last take() that the workers did not reach. The next take() returns
  /// them first.
  void requeue(const std::vector<RowRange>& rows);

  // ── Publishing ──
  /// Turns the workers' `pending` updates into deltas, and adds them to the broadcasts of `out`.
  /// The deltas also list the blocks of rows that were completed.
  void publish(PendingDelta& pending, Instant now, RunOutbox& out);
  /// Finalizes the counts of missed and repeated blocks of rows for the epochs that all training
  /// members have finished.
  void close_passed_epochs(Instant now);

  // ── Accessors ──
  /// Returns this member's updates per second, or 0 if the rate is not known yet.
  [[nodiscard]] double rate() const { return rate_.per_second(); }
  /// Returns the first epoch in which this member owns a partition of the rows.
  [[nodiscard]] std::uint64_t first_epoch() const { return block_sampler_.first_epoch(); }
  /// Returns the members that currently train, including this member if it does.
  [[nodiscard]] std::vector<PeerId> trainers(Instant now) const;
  /// Returns the look-ahead, the estimated number of cluster-wide updates per update of this
  /// member. It is at least 1, and is computed from the rates in heartbeats.
  [[nodiscard]] double lookahead(Instant now) const;
  /// Returns the factor by which this member's gradients are scaled in a --shard run, so that each
  /// shard counts in proportion to its rows and not its speed. Returns 1 in other runs. `lookahead`
  /// is the estimated number of cluster-wide updates per update of this member.
  [[nodiscard]] double row_weight(double lookahead) const;

 private:
  bool update_sampler(Instant now);
  [[nodiscard]] bool is_waiting_for_shards(Instant now);
  [[nodiscard]] bool is_waiting_for_initial_members(Instant now);
  [[nodiscard]] std::uint64_t max_rows_in_flight() const;
  [[nodiscard]] std::uint64_t count_rows_in_flight(Instant now);
  [[nodiscard]] std::set<std::uint64_t> segment_owners(Instant now) const;
  [[nodiscard]] std::optional<RowRange> next_block();
  [[nodiscard]] std::uint64_t sampling_key(PeerId peer) const;
  [[nodiscard]] std::vector<PeerId> other_trainers(Instant now) const;
  [[nodiscard]] bool is_trainer(Instant now) const;
  [[nodiscard]] BlockSampler::Participants participants(Instant now) const;
  [[nodiscard]] BlockSampler::WorkShare compute_share(std::uint64_t epoch) const;
  [[nodiscard]] std::optional<std::uint64_t> epoch_to_skip_to() const;
  [[nodiscard]] std::uint64_t target_queued_rows(const RowQueue& queue, Instant now) const;
  void drain_queue(RowQueue& queue);

  RunContext& run_;
  BlockSampler block_sampler_;
  std::optional<SegmentSampler> segment_sampler_;  ///< Replaces block_sampler_ with --split.
  bool is_late_joiner_ = false;
  bool have_shards_started_ = false;  ///< See is_waiting_for_shards().
  RateMeter rate_;
  Instant started_at_{};
  double tokens_ = 0;  ///< The number of rows that the rate limit currently allows.
  Instant refilled_at_{};
  /// Rows that were taken from the sampler but not trained on yet.
  std::deque<RowRange> requeued_;
  /// The number of sampled blocks that wait in the workers' queue or in requeued_.
  std::uint64_t waiting_blocks_ = 0;
  std::uint64_t fed_rows_ = 0;        ///< The number of rows given to the workers since start().
  std::uint64_t published_rows_ = 0;  ///< The number of fed rows whose updates are published.
  std::uint64_t updates_before_ = 0;  ///< The cluster's update count at start().
  SendWindow window_{run_};
  std::size_t trainer_count_ = 1;         ///< The number of trainers at the last unblocked feed().
  bool is_blocked_ = false;               ///< True if the last feed() returned kBlocked.
  bool has_all_initial_members_ = false;  ///< See is_waiting_for_initial_members().
};

}  // namespace hogwild::sgd
