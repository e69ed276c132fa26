#pragma once

// AsyncMode is the asynchronous mode of a run, which is Hogwild! across machines. Workers
// train without waiting for other members. Their updates take effect locally when they are
// published, and on other members when they arrive.
//
// drive() repeats two steps:
//
// 1. publish() drains the gradients that the workers have accumulated, adds them to the local
//    sums, and broadcasts them as numbered deltas. Receivers add them to their sums in
//    ActiveRun::on_delta(), and AntiEntropy requests lost deltas again.
// 2. feed() refills the workers' queue of rows, as far as flow control allows. SendWindow counts
//    the published rows that the other members have not acknowledged.

#include <cstdint>
#include <vector>

#include "sgd/cluster/train/anti_entropy.hpp"
#include "sgd/cluster/train/row_feeder.hpp"
#include "sgd/cluster/train/send_window.hpp"
#include "sgd/cluster/train/stop_rules.hpp"
#include "sgd/cluster/train/training_mode.hpp"

namespace hogwild::sgd {

/// The commit policy of an asynchronous run, in which the replica applies each delta as it arrives.
class ImmediateCommits final : public CommitPolicy {
 public:
  /// All arguments must outlive this object.
  ImmediateCommits(const Peers& peers, const Replica& replica, const Coverage& coverage)
      : peers_(peers), replica_(replica), coverage_(coverage) {}

  void save(StateSnapshot&) const override {}
  void on_snapshot_installed(const StateSnapshot&, Instant) override {}
  void apply_all_deltas() override {}
  [[nodiscard]] bool has_applied(OriginId origin, std::uint64_t seq) const override {
    return replica_.cumulative_ack(origin) >= seq;
  }
  [[nodiscard]] bool has_handed_over() const override {
    return peers_.have_acknowledged(replica_.self(), replica_.last_seq());
  }
  [[nodiscard]] std::vector<PeerId> other_trainers(Instant now) const override;
  [[nodiscard]] std::optional<PeerId> coordinator() const override { return std::nullopt; }
  [[nodiscard]] PeerId newest_source() const override { return 0; }

 private:
  const Peers& peers_;
  const Replica& replica_;
  const Coverage& coverage_;
};

/// Drives this member's workers in an asynchronous run.
///
/// A row is *in flight* from the time when the workers get it until the other members are known to
/// have its update. Rows in flight make the model stale, and can make the run exceed its limit.
///
/// Invariant: unless this member is partitioned, it releases no rows that would put more than
/// max_rows_in_flight() in flight, whichever messages are late or lost.
/// Thread safety: network thread only.
class AsyncMode final : public TrainingMode {
 public:
  /// All arguments must outlive this object.
  AsyncMode(LocalMember& local, RunState& state, const Coverage& coverage, StopRules& stop_rules,
            RowFeeder& feeder, AntiEntropy& anti_entropy)
      : local_(local),
        state_(state),
        coverage_(coverage),
        stop_rules_(stop_rules),
        feeder_(feeder),
        anti_entropy_(anti_entropy) {}

  // The replica is the whole state of this mode, and it applies deltas as they arrive.
  void start(const StateSnapshot&, SnapshotSource, Instant, RunOutbox&) override {}
  void on_members_changed(Instant) override {}
  void on_round_message(PeerId, std::span<const std::byte>, Instant, RunOutbox&) override {}

  void on_delta(OriginId origin, Instant now, RunOutbox& out) override;
  void on_tick(Instant now, RunOutbox& out) override;
  Instant drive(WorkerChannel& workers, const LinkState& link, Instant now,
                RunOutbox& out) override;
  void publish_rest(PendingDelta& pending, Instant now, RunOutbox& out) override;

  [[nodiscard]] bool is_waiting_for_network() const override { return is_waiting_; }
  [[nodiscard]] std::optional<RoundStatus> round_status() const override { return std::nullopt; }

 private:
  /// The state in which fill_queue() leaves the workers' queue.
  enum class FeedResult : std::uint8_t {
    kFull,     ///< It has its target length. Refill it when the workers have drained half.
    kPartial,  ///< The rate limit is reached, or there are no rows. Retry after a short delay.
    /// This member must wait for others, or the run has all its updates.
    /// Retry after the next input.
    kBlocked,
  };

  /// The limits on the workers' queue, which stay fixed while it is refilled.
  struct FeedLimits {
    std::uint32_t block_rows;         ///< The maximum number of rows in a block.
    std::uint64_t max_queued_blocks;  ///< The target length of the queue.
    std::uint64_t max_in_flight;      ///< See max_rows_in_flight().
    std::uint64_t acknowledged_rows;  ///< The part of `fed_rows_` that is no longer in flight.
    double lookahead;                 ///< See RowFeeder::lookahead().
    double max_updates;               ///< See RunState::max_updates().
  };

  // These functions are documented at their definitions.
  [[nodiscard]] std::chrono::nanoseconds broadcast_interval() const;
  [[nodiscard]] double batching_time_s(Instant now) const;
  [[nodiscard]] bool is_batch_complete(const PendingDelta& pending, Instant now) const;
  void publish(PendingDelta& pending, Instant now, RunOutbox& out);
  void update_control(WorkerControl& control, const LinkState& link, Instant now);
  void feed(WorkerChannel& workers, Instant now);
  [[nodiscard]] FeedResult fill_queue(RowQueue& queue, Instant now);
  [[nodiscard]] bool has_room_for_batch(Instant now);
  [[nodiscard]] FeedLimits compute_feed_limits(const RowQueue& queue, Instant now);
  [[nodiscard]] std::uint64_t rows_in_flight(const FeedLimits& limits) const {
    return fed_rows_ - limits.acknowledged_rows;
  }
  [[nodiscard]] double estimate_updates_left(const FeedLimits& limits) const;
  [[nodiscard]] bool is_at_limit(const FeedLimits& limits) const;
  void take_back_excess_rows(RowQueue& queue, const FeedLimits& limits);
  [[nodiscard]] FeedResult push_blocks(RowQueue& queue, const FeedLimits& limits);
  void drain_queue(RowQueue& queue);
  void request_acks(Instant now, RunOutbox& out);
  [[nodiscard]] bool is_waiting_for_initial_members(Instant now) const;
  [[nodiscard]] std::uint64_t max_rows_in_flight() const;
  [[nodiscard]] std::uint64_t count_rows_in_flight(Instant now);
  [[nodiscard]] std::uint64_t target_queued_rows(const RowQueue& queue, Instant now) const;

  LocalMember& local_;
  RunState& state_;
  const Coverage& coverage_;
  StopRules& stop_rules_;
  RowFeeder& feeder_;
  AntiEntropy& anti_entropy_;
  SendWindow window_{local_, state_, coverage_};
  Instant next_publish_at_{};
  Instant published_at_{};
  Instant next_feed_at_ = Instant::max();  ///< Set if the last feed was rate-limited.
  std::uint64_t fed_rows_ = 0;             ///< The number of rows given to the workers.
  std::uint64_t queued_blocks_ = 0;        ///< The number of blocks in the workers' queue.
  std::size_t trainer_count_ = 1;          ///< The number of trainers at the last unblocked feed.
  bool is_blocked_ = false;                ///< True if the last feed ended with kBlocked.
  bool is_waiting_ = false;                ///< See is_waiting_for_network().
};

}  // namespace hogwild::sgd
