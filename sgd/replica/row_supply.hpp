#pragma once

#include <cstdint>
#include <deque>
#include <optional>
#include <set>
#include <vector>

#include "sgd/learn/own_work.hpp"
#include "sgd/replica/block_plan.hpp"
#include "sgd/replica/joined_run.hpp"
#include "sgd/replica/rates.hpp"
#include "sgd/replica/send_window.hpp"
#include "sgd/replica/split_plan.hpp"

namespace hogwild::sgd {

/// How far the workers' queue was filled.
enum class FeedResult : std::uint8_t {
  kFull,
  kPartial,     ///< by the rate limit, or nothing is trained
  kBlocked,  ///< until the next flush or acknowledgement: the limit of rows in flight is reached
};

/// Chooses the rows for this member's workers, limits their number, and publishes what the workers
/// have learned.
///
/// A row is *in flight* from the time when the workers get it until the other members are known to
/// have its update. Rows in flight make the model stale, and may come on top of the run's limit.
/// Invariants, whatever is late or lost, unless this member is cut off:
/// * asynchronous: no rows are released while that would put more than max_rows_in_flight() in
/// flight;
/// * synchronous: no rows are released while a contribution of this member is uncommitted.
/// Threads: network thread only.
class RowFeeder {
 public:
  /// `run` must outlive this object.
  explicit RowFeeder(RunContext& run);

  /// This member joined a run that had begun without it. It gets rows from the next epoch on.
  void mark_late_joiner() { is_late_joiner_ = true; }
  /// The workers begin.
  void start(Instant now);
  /// Fills the workers' queue as far as the plan, the rate limit and the end of the run allow.
  FeedResult feed(RowQueue& queue, Instant now);

  /// Asks other members to acknowledge this member's deltas, if feed() will soon need that.
  void request_acks(Instant now, RunOutbox& out);
  /// Returns the most rows that one of `trainers` members may have in flight near the end of the
  /// run, so that late work exceeds the run's limit by less than 5 %. At least one block.
  [[nodiscard]] double max_overshoot(std::size_t trainers) const;

  // ── By rounds ──
  /// Rows that the rate limit allows now, of `most` that are wanted; infinity without a limit.
  [[nodiscard]] double refill_tokens(std::uint64_t max_rows, Instant now);
  /// Returns the next rows, up to `most`. REQUIRES: !JoinedRun::has_uncommitted_work().
  [[nodiscard]] std::vector<RowRange> take(std::uint64_t max_rows, Instant now);
  /// Returns untrained rows of the last take(). They come again.
  void requeue(const std::vector<RowRange>& rows);

  // ── What was learned ──
  /// Publishes what the workers have merged since the last call, and which blocks it is of.
  void publish(PendingDelta& pending, Instant now, RunOutbox& out);
  /// Closes those epochs of the tally that all members have passed.
  void close_passed_epochs(Instant now);

  // ── What it knows ──
  /// Updates per second of this member; 0 unknown.
  [[nodiscard]] double rate() const { return rate_.per_second(); }
  /// The first epoch of whose rows this member has a share.
  [[nodiscard]] std::uint64_t first_epoch() const { return block_sampler_.first_epoch(); }
  /// The members that train, this one included.
  [[nodiscard]] std::vector<PeerId> trainers(Instant now) const;
  /// The others' work for each unit of this node's own, by the announced rates.
  [[nodiscard]] double lookahead(Instant now) const;
  /// How much each row counts that this member trains on (Pace::row_weight).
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
  std::optional<SegmentSampler> segment_sampler_;  ///< in its place, with --split
  bool is_late_joiner_ = false;
  bool have_shards_started_ = false;  ///< see awaits_parts()
  RateMeter rate_;
  Instant started_at_{};
  double tokens_ = 0;  ///< rows that the rate limit has released
  Instant refilled_at_{};
  std::deque<RowRange> requeued_;     ///< taken from the plan and not trained on yet
  std::uint64_t waiting_blocks_ = 0;  ///< taken from the plan, and with the workers or in returned_
  std::uint64_t fed_rows_ = 0;        ///< released to the workers
  std::uint64_t published_rows_ = 0;  ///< of these, in published deltas
  std::uint64_t updates_before_ = 0;  ///< of the cluster, when this member began to train
  SendWindow window_{run_};
  std::size_t trainer_count_ = 1;  ///< at the last feed() that could release rows
  bool is_blocked_ = false;      ///< the result of the last feed()
  bool has_all_initial_members_ = false;  ///< see awaits_founders()
};

}  // namespace hogwild::sgd
