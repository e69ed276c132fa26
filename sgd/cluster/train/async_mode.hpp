#pragma once

// AsyncMode implements asynchronous training, which is Hogwild! across machines. Workers train
// without waiting for other members. Their updates take effect locally as soon as they are
// published, and on other members as soon as they arrive.
//
// drive() repeats two steps:
//
// 1. publish() collects the gradients that the workers have accumulated, adds them to the local
//    sums, and broadcasts them as numbered deltas. Receivers add the deltas to their own sums in
//    ActiveRun::on_delta(), and AntiEntropy requests retransmission of lost deltas.
// 2. feed() refills the workers' row queue, as far as flow control allows. SendWindow counts the
//    published rows that the other members have not acknowledged yet.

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
/// A row is *in flight* from the time it is handed to the workers until the other members are known
/// to have received its update. Rows in flight make the model stale, and can cause the run to
/// overshoot its update limit.
///
/// Invariant: this member never releases rows that would bring the number in flight above
/// max_rows_in_flight(), even if messages are delayed or lost. The only exception is when the
/// member is cut off by a network partition.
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

  // These do nothing: this mode keeps its state in the replica, which applies deltas on arrival.
  void start(const StateSnapshot&, SnapshotSource, Instant, RunOutbox&) override {}
  void on_members_changed(Instant) override {}
  void on_round_message(PeerId, std::span<const std::byte>, Instant, RunOutbox&) override {}

  void on_delta(OriginId origin, Instant now, RunOutbox& out) override;
  void on_tick(Instant now, RunOutbox& out) override;
  Instant drive(WorkerChannel& workers, const LinkState& link, Instant now,
                RunOutbox& out) override;
  void publish_rest(WorkerChannel& workers, Instant now, RunOutbox& out) override;

  /// A peer that does not answer at all is dead or cut off, which says nothing about the network.
  [[nodiscard]] bool is_waiting_for_network() const override {
    return is_waiting_ && !has_silent_peer_;
  }
  [[nodiscard]] bool is_waiting_for_others() const override { return is_waiting_; }
  [[nodiscard]] std::optional<RoundStatus> round_status() const override { return std::nullopt; }

 private:
  /// The state of the workers' queue after fill_queue().
  enum class FeedResult : std::uint8_t {
    kFull,  ///< The queue is at its target length. Refill it when it is half empty.
    /// The rate limit was reached or no rows were available. Retry after a short delay.
    kPartial,
    /// This member must wait for other members, or the run has reached its update limit. Retry
    /// after the next input.
    kBlocked,
  };

  /// Limits on the workers' queue, which stay fixed during one refill.
  struct FeedLimits {
    std::uint32_t block_rows;         ///< The maximum number of rows in a block.
    std::uint64_t max_queued_blocks;  ///< The target length of the queue.
    std::uint64_t max_in_flight;      ///< See max_rows_in_flight().
    /// The number of rows counted in `fed_rows_` that are no longer in flight.
    std::uint64_t acknowledged_rows;
    double lookahead;    ///< See RowFeeder::lookahead().
    double max_updates;  ///< See RunState::max_updates().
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
  /// When to retry filling the workers' queue, if the last attempt returned kPartial.
  Instant next_feed_at_ = Instant::max();
  std::uint64_t fed_rows_ = 0;  ///< The number of rows given to the workers.
  /// The number of trainers as of the last call to feed() that was not blocked.
  std::size_t trainer_count_ = 1;
  /// True if the last attempt to fill the workers' queue returned kBlocked.
  bool is_blocked_ = false;
  bool is_waiting_ = false;       ///< See is_waiting_for_others().
  bool has_silent_peer_ = false;  ///< SendWindow::has_silent_peer() at the last tick.
};

}  // namespace hogwild::sgd
