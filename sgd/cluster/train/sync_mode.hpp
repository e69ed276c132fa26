#pragma once

// SyncMode is the synchronous mode of a run. All members train from the same state, and their
// deltas take effect together when a coordinator commits the round.
//
// * Rounds is the state machine for commits and coordinator changes. It accesses only the replica.
// * SyncMode connects Rounds to the workers and to the other components of the run.
//
// The messages are in sgd/cluster/messages/round_messages.hpp.

#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <optional>

#include "sgd/cluster/train/anti_entropy.hpp"
#include "sgd/cluster/train/rounds.hpp"
#include "sgd/cluster/train/row_feeder.hpp"
#include "sgd/cluster/train/stop_rules.hpp"
#include "sgd/cluster/train/training_mode.hpp"

namespace hogwild::sgd {

/// The commit policy of a synchronous run, in which deltas take effect when their round is
/// committed.
class RoundCommits final : public CommitPolicy {
 public:
  /// All arguments must outlive this object.
  RoundCommits(const LocalMember& local, RunState& state, Rounds& rounds)
      : local_(local), state_(state), rounds_(rounds) {}

  void save(StateSnapshot& snapshot) const override { snapshot.commit = rounds_.last_commit(); }
  void on_snapshot_installed(const StateSnapshot& snapshot, Instant now) override {
    rounds_.follow(*snapshot.commit, now);
  }
  void apply_all_deltas() override;
  [[nodiscard]] bool has_applied(OriginId origin, std::uint64_t seq) const override;
  [[nodiscard]] bool has_handed_over() const override;
  [[nodiscard]] std::vector<PeerId> other_trainers(Instant now) const override;
  [[nodiscard]] std::optional<PeerId> coordinator() const override { return rounds_.coordinator(); }
  [[nodiscard]] PeerId newest_source() const override { return rounds_.source(); }

 private:
  const LocalMember& local_;
  RunState& state_;
  Rounds& rounds_;
};

/// Creates the Rounds object for `state`, or returns null if the run is asynchronous.
[[nodiscard]] std::unique_ptr<Rounds> make_rounds(const LocalMember& local, RunState& state,
                                                  Instant now);

/// Drives this member's workers in a synchronous run. It feeds them a batch of rows for each round,
/// publishes their contribution, and forwards events from Rounds to the other components of the
/// run.
///
/// Invariant: no rows are released while this member has an uncommitted contribution.
/// Thread safety: network thread only.
class SyncMode final : public TrainingMode {
 public:
  /// All references must outlive this object.
  SyncMode(LocalMember& local, const RunState& state, const Coverage& coverage,
           const Election& election, RowFeeder& feeder, StopRules& stop_rules,
           AntiEntropy& anti_entropy, Rounds& rounds);

  void start(const StateSnapshot& state, SnapshotSource source, Instant now,
             RunOutbox& out) override;
  void on_members_changed(Instant now) override;
  void on_delta(OriginId origin, Instant now, RunOutbox& out) override;
  void on_round_message(PeerId from, std::span<const std::byte> payload, Instant now,
                        RunOutbox& out) override;
  void on_tick(Instant now, RunOutbox& out) override;
  Instant drive(WorkerChannel& workers, const LinkState& link, Instant now,
                RunOutbox& out) override;
  void publish_rest(WorkerChannel& workers, Instant now, RunOutbox& out) override;

  [[nodiscard]] bool is_waiting_for_network() const override { return false; }
  [[nodiscard]] bool is_waiting_for_others() const override;
  [[nodiscard]] std::optional<RoundStatus> round_status() const override;

 private:
  /// The maximum size of this member's batch in one round.
  struct BatchLimit {
    std::uint64_t rows = 0;
    /// True if the batch could not grow even if the round were longer. In that case, the round may
    /// end early.
    bool is_capped = false;
  };

  /// Calls `step(RunOutbox&)` on the rounds, then handles the resulting events and forwards the
  /// datagrams to `out`. Does nothing once this member has confirmed the final state, or has left.
  void step_rounds(Instant now, RunOutbox& out, const auto& step);
  [[nodiscard]] bool has_uncommitted_work() const;
  [[nodiscard]] std::vector<RowRange> take_rows(std::uint64_t max_rows, Instant now);
  void contribute(PendingDelta& pending, std::uint64_t round, Instant now, RunOutbox& out);
  [[nodiscard]] double max_batch_rows(Instant now) const;
  [[nodiscard]] BatchLimit compute_batch_limit(Instant now) const;
  [[nodiscard]] bool can_start() const;
  void start_round(RoundBarrier& barrier, Instant now);
  void collect_batch(RoundBarrier& barrier, Instant now);
  void update_inputs(Instant now);
  void dispatch(RunOutbox& round_outbox, Instant now, RunOutbox& out);
  void on_round_committed(Instant now, RunOutbox& out);

  /// The round that the workers are currently working on.
  struct ActiveRound {
    std::uint64_t round = 0;
    std::uint64_t rows = 0;  ///< The size of the batch.
    bool is_capped = false;  ///< See BatchLimit::is_capped.
    Instant started_at{};
    Instant deadline{};
    bool is_collected = false;  ///< True once the untrained rows have been requeued.
  };

  LocalMember& local_;
  const RunState& state_;
  const Coverage& coverage_;
  const Election& election_;
  RowFeeder& feeder_;
  StopRules& stop_rules_;
  AntiEntropy& anti_entropy_;
  Rounds& rounds_;
  std::optional<ActiveRound> active_;
  std::deque<RowRange> requeued_;  ///< Rows that were taken from the feeder but not trained on.
  /// The moving average of the workers' speed; 0 until it is measured.
  double rows_per_second_ = 0;
  /// The last committed sequence number of each origin in the last roster.
  std::map<OriginId, std::uint64_t> committed_seqs_;
  std::uint64_t updates_ = 0;  ///< The update count after the last commit.
  RoundSummary last_;          ///< The last round that committed any deltas.
  Instant last_at_{};
  std::uint64_t complete_total_ = 0;
  std::uint64_t partial_total_ = 0;
};

}  // namespace hogwild::sgd
