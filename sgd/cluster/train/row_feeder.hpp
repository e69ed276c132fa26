#pragma once

// sgd/cluster/train/ is the SGD of a run, from its first update to the stop order.
//
// * AsyncMode with SendWindow, or SyncMode with Rounds, decides when the workers may train.
// * RowFeeder chooses the rows for the workers, and publishes their updates as deltas.
// * AntiEntropy requests lost deltas again, retransmits deltas, and falls back to snapshots.
// * StopRules triggers evaluations, and orders the stop when a limit is reached.

#include <cstdint>
#include <limits>
#include <optional>
#include <vector>

#include "sgd/base/rates.hpp"
#include "sgd/cluster/state/commit_policy.hpp"
#include "sgd/cluster/state/coverage.hpp"
#include "sgd/learn/workers/worker_channel.hpp"
#include "sgd/sampling/block_sampler.hpp"
#include "sgd/sampling/partition_sampler.hpp"

namespace hogwild::sgd {

/// Chooses the training rows for this member's workers, and publishes the resulting updates as
/// deltas. The run's TrainingMode decides when to do either.
///
/// Thread safety: network thread only.
class RowFeeder {
 public:
  /// All references must outlive this object. A late joiner gets rows only from the next epoch on.
  RowFeeder(LocalMember& local, RunState& state, const Coverage& coverage,
            const CommitPolicy& commits, bool is_late_joiner);

  /// Sets up the sampler. Call it when the workers start, which they do at most once per run.
  void start(Instant now);

  // ── Choosing rows ──
  /// Returns the members that currently train, including this member if it does.
  [[nodiscard]] std::vector<PeerId> trainers(Instant now) const;
  /// Returns true if this member is one of trainers().
  [[nodiscard]] bool is_trainer(Instant now) const;
  /// Returns true while this member has not met all initial members, and would therefore divide the
  /// rows differently than they do. It waits for Timeouts::coordinator_timeout() at most.
  [[nodiscard]] bool is_waiting_to_meet_members(Instant now);
  /// Returns true if this member must take no rows, because its replica is far behind. That begins
  /// when another trainer has over `max_in_flight` updates more, and ends when no trainer has more.
  [[nodiscard]] bool must_catch_up(std::uint64_t max_in_flight);
  /// Returns this member's share of all updates if that does not depend on its speed, because no
  /// other member can read its rows.
  [[nodiscard]] std::optional<double> fixed_share() const;
  /// Returns the number of the cluster's updates by which one shard may be ahead of the others, or
  /// nothing unless the run has several shards.
  [[nodiscard]] std::optional<double> max_lead() const;
  /// Divides the rows among the current trainers. Returns true if blocks that were taken but not
  /// trained on may now belong to another member.
  bool update_partition(Instant now);
  /// Returns a later epoch that the other members have reached, if this member should give up the
  /// rest of its partition and join them.
  [[nodiscard]] std::optional<std::uint64_t> epoch_to_skip_to() const;
  /// Continues with this member's partition of `epoch`.
  void skip_to(std::uint64_t epoch) { block_sampler_.skip_to(epoch); }
  /// Returns the next block of rows to train on, or nullopt if there is none at the moment.
  [[nodiscard]] std::optional<RowRange> next_block();
  /// Takes back the last `blocks` from next_block(), which returns them again later.
  void return_blocks(const std::vector<RowRange>& blocks);
  /// Returns the maximum number of rows in one of this member's blocks.
  [[nodiscard]] std::uint32_t block_rows() const;
  /// Returns the maximum number of rows that each of `trainers` members may have trained on without
  /// the others knowing, so that late updates exceed the run's limit by less than 5 %. The result
  /// is at least one block of rows, and is infinite if the run has no update limit.
  [[nodiscard]] double max_overshoot(std::size_t trainers) const;

  // ── The rate limit (--rate) ──
  /// Returns this member's maximum number of rows per second, if it has one. A late joiner without
  /// --rate inherits the highest limit of the other trainers. It would otherwise rush through a run
  /// that was slowed down on purpose. The limit is not part of the job or of a checkpoint.
  [[nodiscard]] std::optional<double> rate_limit() const;
  /// Refills the token bucket. It holds at most `max_rows` plus kMaxQueuedTime's worth of rows.
  void refill_tokens(std::uint64_t max_rows, Instant now);
  /// Returns the number of rows that the rate limit allows now, or infinity without a limit.
  [[nodiscard]] double tokens() const { return tokens_; }
  void spend_tokens(std::uint32_t rows) { tokens_ -= rows; }
  void refund_tokens(std::uint32_t rows) { tokens_ += rows; }

  // ── Publishing ──
  /// Updates rate() from the number of rows that the workers have merged into `pending`.
  void measure_rate(const PendingDelta& pending, Instant now) {
    rate_.add(now, pending.merged_updates());
    cluster_rate_.add(now, state_.updates());
  }
  /// Adds the workers' `entries` to the broadcasts of `out`, with the blocks of rows that they
  /// complete. The last `waiting_blocks` from next_block() have not been trained on yet. Returns
  /// the number of rows in the entries. REQUIRES: `entries` is not empty, and is sorted by cell.
  std::uint64_t publish(std::vector<CellDelta> entries, std::uint64_t waiting_blocks,
                        RunOutbox& out);
  /// Finalizes the counts of missed and repeated blocks of rows for the epochs that all training
  /// members have finished.
  void close_passed_epochs(Instant now);

  // ── The workers' settings ──
  /// Returns the look-ahead, the estimated number of cluster-wide updates per update of this
  /// member. It is at least 1, and is computed from the rates in heartbeats.
  [[nodiscard]] double lookahead(Instant now) const;
  /// Sets the look-ahead and the progress in `control`. Deltas take `latency_s` to arrive, and are
  /// sent every `interval_s`. Pass zeros in a synchronous run,
  /// where the workers wait for all deltas.
  void update_control(WorkerControl& control, double latency_s, double interval_s, Instant now);

  // ── Accessors ──
  /// Returns the time of start().
  [[nodiscard]] Instant started_at() const { return started_at_; }
  /// Returns the number of rows whose updates this member has published.
  [[nodiscard]] std::uint64_t published_rows() const { return published_rows_; }
  /// Returns this member's updates per second, or 0 if the rate is not known yet.
  [[nodiscard]] double rate() const { return rate_.per_second(); }
  /// Returns true if this member has stopped publishing, so that rate() describes only the past.
  [[nodiscard]] bool is_stalled(Instant now) const { return rate_.is_outdated(now); }
  /// Returns the first epoch in which this member owns a partition of the rows.
  [[nodiscard]] std::uint64_t first_epoch() const { return block_sampler_.first_epoch(); }

 private:
  [[nodiscard]] std::optional<double> highest_peer_limit() const;
  [[nodiscard]] MemberKeys list_readers(Instant now) const;
  [[nodiscard]] std::uint64_t sampling_key(PeerId peer) const;
  [[nodiscard]] std::vector<PeerId> other_trainers(Instant now) const;
  [[nodiscard]] BlockSampler::Participants participants(Instant now) const;
  [[nodiscard]] BlockSampler::WorkShare compute_share(std::uint64_t epoch) const;

  LocalMember& local_;
  RunState& state_;
  const Coverage& coverage_;
  const CommitPolicy& commits_;
  bool is_late_joiner_;
  BlockSampler block_sampler_;
  std::optional<PartitionSampler> partition_sampler_;  ///< Replaces block_sampler_ if set.
  bool is_catching_up_ = false;                        ///< See must_catch_up().
  bool has_met_members_ = false;                       ///< See is_waiting_to_meet_members().
  RateMeter rate_;
  RateMeter cluster_rate_;  ///< Measures all applied updates, over the same time as `rate_`.
  Instant started_at_{};
  double rate_limit_ = std::numeric_limits<double>::infinity();
  double tokens_ = std::numeric_limits<double>::infinity();
  Instant refilled_at_{};
  std::uint64_t published_rows_ = 0;
};

}  // namespace hogwild::sgd
