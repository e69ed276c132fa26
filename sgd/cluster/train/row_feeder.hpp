#pragma once

// sgd/cluster/train/ implements the SGD phase of a run, from the first update to the stop order.
//
// * AsyncMode with SendWindow, or SyncMode with Rounds, decides when the workers may train.
// * RowFeeder chooses the rows for the workers, and publishes their updates as deltas.
// * AntiEntropy requests and retransmits lost deltas, and falls back to snapshots if that fails.
// * StragglerRule with SpeedMonitor keeps a slow member from holding up the others.
// * StopRules triggers evaluations, and issues the stop order when a limit is reached.

#include <cstdint>
#include <limits>
#include <optional>
#include <set>
#include <span>
#include <vector>

#include "sgd/cluster/member/rates.hpp"
#include "sgd/cluster/state/commit_policy.hpp"
#include "sgd/cluster/state/coverage.hpp"
#include "sgd/job/sampling/block_sampler.hpp"
#include "sgd/job/sampling/partition_sampler.hpp"
#include "sgd/learn/workers/worker_channel.hpp"

namespace hogwild::sgd {

/// Chooses the training rows for this member's workers, and publishes the resulting updates as
/// deltas. The run's TrainingMode decides when each of these steps happens.
///
/// Thread safety: network thread only.
class RowFeeder {
 public:
  /// All references must outlive this object. A late joiner is assigned rows starting with the next
  /// epoch.
  RowFeeder(LocalMember& local, RunState& state, const Coverage& coverage,
            const CommitPolicy& commits, bool is_late_joiner);

  /// Returns the next segments that this member should parse before it offers to train, in
  /// ascending order, or none if it should go on to encode its rows. Other members train on these
  /// segments in the meantime. Each segment is returned only once.
  [[nodiscard]] std::vector<std::uint32_t> take_segments_to_parse(Instant now);
  /// Sets up the sampler. Call it when the workers start, which they do at most once per run.
  void start(Instant now);

  // ── Choosing rows ──
  /// Returns the members that are currently training, which may include this member.
  [[nodiscard]] std::vector<PeerId> trainers(Instant now) const;
  /// Returns true if this member is one of trainers().
  [[nodiscard]] bool is_trainer(Instant now) const;
  /// Returns true until this member has learned of all initial members. If it started training
  /// before then, it would divide the rows differently from the other members. The wait is limited
  /// to Timeouts::coordinator_timeout().
  [[nodiscard]] bool is_waiting_to_meet_members(Instant now);
  /// Returns true if this member must pause training because its replica is far behind. The pause
  /// starts when another trainer is more than `max_in_flight` updates ahead, and ends when no
  /// trainer is ahead.
  [[nodiscard]] bool must_catch_up(std::uint64_t max_in_flight);
  /// Returns true if this member can only wait for the other members to finish the epoch, as far as
  /// its replica shows.
  [[nodiscard]] bool is_out_of_rows() const;
  /// Like is_out_of_rows(), but false if this member lacks deltas of an idle member, because it may
  /// then have missed an epoch.
  [[nodiscard]] bool is_idle() const;
  /// Returns the fraction of all updates that this member must contribute, or nullopt if it has no
  /// shard. The fraction does not depend on speed, because no other member can read the shard.
  [[nodiscard]] std::optional<double> fixed_share() const;
  /// Returns how far one shard may run ahead of the others, in cluster-wide updates. Returns
  /// nullopt unless the run has several shards.
  [[nodiscard]] std::optional<double> max_lead() const;
  /// Divides the rows among the current trainers. Returns true if blocks that were taken but not
  /// trained on may now belong to another member.
  bool update_partition(Instant now);
  /// Returns the epoch that this member should skip to in order to catch up with the other members,
  /// or nullopt if it should finish its current partition.
  [[nodiscard]] std::optional<std::uint64_t> epoch_to_skip_to() const;
  /// Skips ahead to `epoch`, and continues with the partition that this member owns in that epoch.
  void skip_to(std::uint64_t epoch) { block_sampler_.skip_to(epoch); }
  /// Returns the next block of rows to train on, or nullopt if there is none at the moment.
  [[nodiscard]] std::optional<RowRange> next_block();
  /// Puts back `blocks`, the most recent results of next_block(), so that they are returned again
  /// later.
  void return_blocks(const std::vector<RowRange>& blocks);
  /// Returns the maximum number of rows in one of this member's blocks.
  [[nodiscard]] std::uint32_t block_rows() const;
  /// Returns how many rows a member may train on before reporting them, given the number of
  /// `trainers`. The value is chosen so that late updates overshoot the run's limit by less than
  /// 5 %. The result is at least one block of rows, and is infinite if the run has no update limit.
  [[nodiscard]] double max_overshoot(std::size_t trainers) const;

  // ── The rate limit (--rate) ──
  /// Returns this member's rate limit in rows per second, if any. A late joiner without --rate
  /// inherits the highest limit among the other trainers. Otherwise, it would train at full speed
  /// in a run that was deliberately slowed down. The limit is not part of the job or of a
  /// checkpoint.
  [[nodiscard]] std::optional<double> rate_limit() const;
  /// Refills the token bucket. Its capacity is `max_rows` plus the number of rows that the rate
  /// limit allows in kMaxQueuedTime.
  void refill_tokens(std::uint64_t max_rows, Instant now);
  /// Returns the number of rows that the rate limit currently allows, or infinity if there is no
  /// rate limit.
  [[nodiscard]] double tokens() const { return tokens_; }
  void spend_tokens(std::uint32_t rows) { tokens_ -= rows; }
  void refund_tokens(std::uint32_t rows) { tokens_ += rows; }

  // ── Publishing ──
  /// Updates rate() from the number of rows that the workers have merged into `pending`.
  void measure_rate(const PendingDelta& pending, Instant now) {
    rate_.add(now, pending.merged_updates());
    cluster_rate_.add(now, state_.updates());
  }
  /// Adds the workers' `entries` to the broadcasts in `out`, together with the list of row blocks
  /// that are now complete. `untrained` are rows from next_block() that the workers are known to
  /// have left out so far. Returns the number of rows whose updates are in the entries.
  /// REQUIRES: `entries` is not empty, and is sorted by cell.
  std::uint64_t publish(std::vector<CellDelta> entries, std::span<const RowRange> untrained,
                        RunOutbox& out);
  /// Finalizes the counts of missed and repeated blocks of rows for the epochs that all training
  /// members have finished.
  void close_passed_epochs(Instant now);

  // ── Worker settings ──
  /// Returns the look-ahead, the estimated number of cluster-wide updates per update of this
  /// member. It is at least 1, and is computed from the rates in heartbeats.
  [[nodiscard]] double lookahead(Instant now) const;
  /// Sets the look-ahead and the progress in `control`. `latency_s` is the network delay of a
  /// delta, and `interval_s` is the time between deltas. In a synchronous run, pass 0 for both,
  /// because the workers wait for all deltas.
  void update_control(WorkerControl& control, double latency_s, double interval_s, Instant now);

  // ── Accessors ──
  /// Returns the sampler, if the rows are divided and the workers have started.
  [[nodiscard]] const std::optional<PartitionSampler>& partition_sampler() const {
    return partition_sampler_;
  }
  /// Returns when start() was called.
  [[nodiscard]] Instant started_at() const { return started_at_; }
  /// Returns the number of rows whose updates this member has published.
  [[nodiscard]] std::uint64_t published_rows() const { return published_rows_; }
  /// Returns this member's updates per second, or 0 if the rate is not known yet.
  [[nodiscard]] double rate() const { return rate_.per_second(); }
  /// Returns true if this member has stopped publishing, in which case rate() is out of date.
  [[nodiscard]] bool is_stalled(Instant now) const { return rate_.is_outdated(now); }
  /// Returns the first epoch in which this member owns a partition of the rows.
  [[nodiscard]] std::uint64_t first_epoch() const { return block_sampler_.first_epoch(); }
  /// Returns the number of this member's last BlockSweep, or 0.
  [[nodiscard]] std::uint64_t sweep_number() const { return block_sampler_.sweep_number(); }

 private:
  [[nodiscard]] std::optional<double> highest_peer_limit() const;
  [[nodiscard]] MemberKeys list_readers(Instant now) const;
  [[nodiscard]] MemberKeys list_unready_readers() const;
  [[nodiscard]] bool is_sweep_due(Instant now);
  [[nodiscard]] bool update_sweep(Instant now);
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
  /// The sampler for --split and --shard. If set, it is used instead of block_sampler_.
  std::optional<PartitionSampler> partition_sampler_;
  std::set<std::uint32_t> parsed_segments_;  ///< The results of take_segments_to_parse().
  std::optional<Instant> held_back_since_;   ///< See is_sweep_due().
  std::uint64_t updates_while_held_back_ = 0;
  bool is_catching_up_ = false;   ///< See must_catch_up().
  bool has_met_members_ = false;  ///< See is_waiting_to_meet_members().
  RateMeter rate_;
  RateMeter cluster_rate_;  ///< Rate of all applied updates, over the same window as `rate_`.
  Instant started_at_{};
  double rate_limit_ = std::numeric_limits<double>::infinity();
  double tokens_ = std::numeric_limits<double>::infinity();
  Instant refilled_at_{};
  std::uint64_t published_rows_ = 0;
};

}  // namespace hogwild::sgd
