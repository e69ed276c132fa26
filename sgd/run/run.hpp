#pragma once

// sgd/run/ is the protocol by which the members of a cluster train one model together. A *run* is
// one such training, from its creation to the agreed result. This file is the entry point. It
// builds on steps/ (one class per concern), state/ (shared state and state machines) and messages/.
//
// Each member passes through these phases (see Phase, and docs/protocol.md for the messages):
//
//   kNoRun      It loads data, then creates a run, resumes a checkpoint or learns of a run.
//   kJoining    It fetches a snapshot of another member's run.
//   kTraining   It trains, broadcasts its updates as deltas, and applies the deltas of the others.
//   kStopped    It has published its last delta. The leader creates the final record.
//   kConfirmed  It holds exactly the state that the final record names.
//   kDone       All live members have confirmed. It exports the model.
//
// Run is a deterministic state machine without sockets, clocks or threads, so the daemon and the
// simulator drive the same code. The caller passes in the time and each input, and then carries out
// the RunOutbox that the call has filled. In outline:
//
//   Run run(options, id, start_time, seed, now);
//   run.on_data_loaded(data, now, out);
//   while (!run.can_exit(now)) {
//     wait for an input, but no longer than until run.next_deadline():
//       membership change:  run.set_members(members, now, out);
//       datagram:           run.on_datagram(from, payload, now, out);
//       TCP request:        respond with run.on_request(from, request, now);
//       TCP response:       run.on_response(token, response, now, out);
//       deadline:           run.on_tick(now, out);
//     while the workers run:
//       asynchronous run:   run.flush(pending, now, out); run.feed(queue, now);
//       synchronous run:    run.drive_round(pending, barrier, can_send, now, out);
//     send out.datagrams, out.broadcasts and out.requests, and store out.chunks;
//     handle out.events (see RunEventType), then clear `out`:
//       kStartTraining:     start the workers;
//       kStopTraining:      stop them, then run.on_workers_stopped(&pending, now, out);
//       kEvaluate:          compute the metrics, then run.on_evaluated(report, now, out);
//       kDone:              export run.model_state();
//       kUpload:            upload the files, then run.set_links(links, now, out);
//   }

#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "sgd/job/export_model.hpp"
#include "sgd/run/messages/bootstrap_message.hpp"
#include "sgd/run/state/transfer.hpp"
#include "sgd/run/steps/bootstrap.hpp"
#include "sgd/run/steps/round_contributor.hpp"
#include "sgd/run/steps/termination.hpp"

namespace hogwild::sgd {

/// Cumulative counters of the snapshots that this member sent and received, for metrics.
struct SnapshotCounters {
  std::uint64_t received_total = 0;
  /// The number of fetches that failed, were refused or were malformed.
  std::uint64_t failed_total = 0;
  std::uint64_t sent_total = 0;
  std::uint64_t bytes_total = 0;  ///< The total size of the received and sent snapshots.
};

/// One member's state machine for distributed training. It creates or joins a run, replicates the
/// model state, and agrees with the other members on the result. It does no I/O; the comment at the
/// top of this file shows how to drive it.
///
/// Run itself enters runs, sends heartbeats and fetches missing state. It passes all other inputs
/// to the steps in sgd/run/steps/, in a fixed order.
///
/// Invariants:
/// * Within a run, phase() only advances, except that kConfirmed returns to kStopped if a final
///   record with more updates (or equally many and a lower id) replaces the confirmed record.
/// * No delta is published from kStopped on.
/// * kDone is reached only with the state that the final record names.
///
/// Thread safety: network thread only.
/// Source: replicated counters with anti-entropy, and a barrier over the live members at the end.
class Run {
 public:
  /// Creates member `self`, which is in no run yet. `start_time` is the start of its process as
  /// Unix time in milliseconds. `seed` initializes all random choices, and must differ between
  /// members.
  Run(RunOptions options, PeerId self, std::uint64_t start_time, std::uint64_t seed, Instant now);

  // ── Inputs ──
  /// Sets the saved run that this member should resume. Call it before on_data_loaded().
  void set_checkpoint(Snapshot checkpoint);
  /// Sets the other members of the cluster, both live and lost (declared dead for their silence).
  /// Call it after each membership change. Adds heartbeats for new members to `out`, and kShardLost
  /// events for departed members with private rows.
  void set_members(const std::vector<MemberView>& members, Instant now, RunOutbox& out);
  /// Reports that this node has loaded its data, or has none to load. No run is created or joined
  /// before the first call. Call it again whenever the data changes, such as after a statistics
  /// pass, a download, or the conversion of the rows to the run's feature order. If training can
  /// now start, adds a kStartTraining event to `out`.
  void on_data_loaded(LocalData data, Instant now, RunOutbox& out);
  /// Handles a UDP payload from member `from`. Malformed payloads are counted and dropped. Adds any
  /// replies and resulting events to `out`.
  void on_datagram(PeerId from, std::span<const std::byte> payload, Instant now, RunOutbox& out);
  /// Returns the response to a TCP request (a ChunkRequest) from member `from`. It is never empty.
  [[nodiscard]] Bytes on_request(PeerId from, std::span<const std::byte> request, Instant now);
  /// Handles the response to the TCP request (PeerRequest) with `token`. Pass no `response` if the
  /// request failed. Adds downloaded chunks of rows and any resulting events to `out`.
  void on_response(std::uint64_t token, std::optional<std::span<const std::byte>> response,
                   Instant now, RunOutbox& out);
  /// Lets other members download the run's training or test rows from this member.
  /// REQUIRES: joined().
  void offer_data(DataSplit split, OfferedData data);
  /// Starts downloading the run's training or test rows from other members. The chunks appear in
  /// RunOutbox::chunks. To resume a download, pass its OfferedData::id and the number of bytes that
  /// are already stored; otherwise pass zeros.
  /// REQUIRES: joined().
  void fetch_data(DataSplit split, std::uint64_t id, std::uint64_t stored_bytes, Instant now);
  /// Reports that the caller has stored a FetchResult of `bytes` bytes from RunOutbox::chunks. The
  /// download pauses while 8 MiB are not stored.
  void on_chunk_stored(DataSplit split, std::uint64_t bytes, Instant now);
  /// Reports that the downloaded training or test rows failed validation. The next fetch_data()
  /// prefers to download from other members.
  void report_corrupt_data(DataSplit split, Instant now) {
    fetcher_.report_corrupt_data(to_transfer_kind(split), now);
  }
  /// Runs all timers of the protocol. Call it when next_deadline() is reached. Adds the heartbeats,
  /// other messages and events that are due to `out`.
  void on_tick(Instant now, RunOutbox& out);
  /// Returns the time at which on_tick() must be called next. Any input may make it earlier.
  [[nodiscard]] Instant next_deadline() const { return local_.next_deadline; }
  /// Publishes the updates that the workers have added to `pending` since the last flush, by adding
  /// them to `out` as deltas (datagrams of model changes) to broadcast. Does nothing outside of
  /// kTraining.
  void flush(PendingDelta& pending, Instant now, RunOutbox& out);
  /// Refills the workers' `queue` with rows in an asynchronous run, within the limits on the rate
  /// and on rows whose updates are still unacknowledged. The result tells the caller when to call
  /// again.
  FeedResult feed(RowQueue& queue, Instant now);
  /// Drives the workers of a synchronous run, in place of flush() and feed(). It starts and ends
  /// their batch of rows for each round through `barrier`. If `can_send` is true, it adds the
  /// finished batch's updates from `pending` to `out` as broadcasts, with a report for the
  /// coordinator. Call it after every input, and when the last worker has finished its batch.
  void drive_round(PendingDelta& pending, RoundBarrier& barrier, bool can_send, Instant now,
                   RunOutbox& out);
  /// Handles the model metrics that the caller computed for a kEvaluate event. Adds the resulting
  /// events, such as a changed history or a stop, to `out`. Reports for outdated requests are
  /// ignored.
  void on_evaluated(const EvaluationReport& report, Instant now, RunOutbox& out);
  /// Reports that the workers have stopped after kStopTraining, and adds their remaining updates
  /// from `pending` to the broadcasts of `out`. `pending` may be null if there were no workers.
  void on_workers_stopped(PendingDelta* pending, Instant now, RunOutbox& out);
  /// Orders all members to stop training and finish the run. `reason` is a short name for the
  /// cause. Unless the run is already stopping, adds kStopping to `out`, and kStopTraining if
  /// workers are running.
  /// REQUIRES: joined().
  void request_stop(std::string reason, Instant now, RunOutbox& out) {
    run_->request_stop(std::move(reason), now, out);
  }
  /// Starts a graceful departure. This member stops training, and the run continues without it.
  /// Keep driving this object until has_left() returns true. If workers are running, adds
  /// kStopTraining to `out`.
  void leave(Instant now, RunOutbox& out);
  /// Records the URLs of the uploaded result files, and shares them with the other members. Only
  /// the first call has an effect. It adds a kLinksKnown event to `out`.
  /// REQUIRES: joined().
  void set_links(UploadLinks links, Instant now, RunOutbox& out);

  // ── Accessors ──
  /// Returns the state of the run that this member is in, or null if it is in no run.
  [[nodiscard]] const RunContext* joined() const { return run_.get(); }
  [[nodiscard]] const RunOptions& options() const { return local_.options; }
  /// Returns the table of the other live members.
  [[nodiscard]] const Peers& peers() const { return local_.peers; }
  /// Returns the protocol's intervals and timeouts, adapted to the cluster's size and delays.
  [[nodiscard]] const Timeouts& timeouts() const { return local_.timeouts(); }
  /// Returns the time between two calls to flush(), which broadcast this member's updates in an
  /// asynchronous run. If --broadcast-interval is given in updates, returns the minimum time.
  /// REQUIRES: joined().
  [[nodiscard]] std::chrono::nanoseconds broadcast_interval() const;
  /// Returns this member's phase. It is kNoRun until a run is entered, even while heartbeats say
  /// kJoining.
  [[nodiscard]] Phase phase() const { return run_ ? run_->phase : Phase::kNoRun; }
  /// Returns the immutable description of the run, or null if this member is in no run.
  [[nodiscard]] const RunSpec* spec() const { return run_ ? &run_->spec : nullptr; }
  /// Returns this member's copy of the run's state, or null if this member is in no run.
  [[nodiscard]] Replica* replica() { return run_ ? &run_->replica : nullptr; }
  [[nodiscard]] const Replica* replica() const { return run_ ? &run_->replica : nullptr; }
  /// Returns the segments of the input text whose statistics a kComputeStatistics event asks this
  /// member to compute.
  [[nodiscard]] StatsAssignment assigned_share() const { return bootstrap_.assigned_share(); }
  /// Returns the state machine of the synchronous rounds, or null outside of a synchronous run.
  [[nodiscard]] const Rounds* rounds() const { return run_ ? run_->rounds.get() : nullptr; }
  /// Returns the driver of the synchronous rounds, which has their statistics.
  /// REQUIRES: rounds() is not null.
  [[nodiscard]] const RoundContributor& round_contributor() const {
    return *run_->round_contributor;
  }
  /// Returns the run's evaluations so far, oldest first. Empty if this member is in no run.
  [[nodiscard]] const std::vector<HistoryPoint>& history() const;
  /// Returns the earliest known order to stop training, or nullopt if there is none.
  [[nodiscard]] const std::optional<StopOrder>& stop_order() const;
  /// Returns the run's agreed outcome, or nullopt until this member has created or adopted it.
  [[nodiscard]] const std::optional<FinalRecord>& final_record() const;
  /// Returns the URLs of the uploaded result files, or nullopt until they are known.
  [[nodiscard]] const std::optional<UploadLinks>& links() const;
  /// Returns the member that evaluates and finishes the run, or 0 if this member is in no run.
  [[nodiscard]] PeerId leader() const { return run_ ? run_->ranking().leader() : 0; }
  /// Returns a copy of the gradient sums from which the model's weights are computed. This is the
  /// current state, unless the members have agreed on an earlier, better model as the result.
  /// REQUIRES: joined().
  [[nodiscard]] SumsSnapshot model_snapshot() const;
  /// Returns the result of the exact finish once the final record is confirmed, and otherwise null.
  [[nodiscard]] const Solution* solution() const;
  /// Returns the model to export or to serve: solution() if there is one, or else model_snapshot().
  /// REQUIRES: this member is in a run.
  [[nodiscard]] ModelState model_state() const;
  /// Returns a copy of the run's current state for a checkpoint, without the agreed outcome and the
  /// list of lost members. If `with_best_model` is true, it includes the saved model with the
  /// lowest test loss.
  /// REQUIRES: joined().
  [[nodiscard]] StateSnapshot state(Instant now, bool with_best_model = true) const;
  /// Returns the estimated number of cluster-wide updates per update of this member, which is at
  /// least 1. The workers use it to anticipate the updates of the other members.
  [[nodiscard]] double lookahead(Instant now) const {
    return run_ ? run_->feeder.lookahead(now) : 1.0;
  }
  /// Returns the factor by which the workers scale their gradients, so that each member's private
  /// rows in a --shard run count in proportion to their number. Returns 1 in other runs.
  [[nodiscard]] double row_weight(Instant now) const;
  /// Returns this member's updates per second, or 0 if the rate is unknown.
  [[nodiscard]] double local_rate() const { return run_ ? run_->feeder.rate() : 0.0; }
  /// Returns the updates per second of all training members together.
  [[nodiscard]] double cluster_rate() const;
  /// Returns true while the workers run: from the kStartTraining event until on_workers_stopped().
  [[nodiscard]] bool is_training() const { return local_.is_training; }
  /// Returns true if the departure that leave() started is complete. The other members then have
  /// all of this member's deltas, or the wait for that has timed out.
  [[nodiscard]] bool has_left(Instant now) const;
  /// Allows this member to create a run without having met a peer. Call it if the addresses of
  /// --join resolve only to this member.
  void allow_solo_start(Instant now) {
    bootstrap_.allow_solo_start();
    local_.wake_at(now);
  }
  /// Returns how many more members must return before a --shard checkpoint is resumed.
  [[nodiscard]] std::uint32_t missing_member_count() const {
    return bootstrap_.missing_member_count();
  }
  /// Returns true if the run is done and no other member needs this process any more.
  [[nodiscard]] bool can_exit(Instant now) const { return run_ && run_->termination.can_exit(now); }
  /// Returns the members that had not confirmed the final state when the run ended.
  [[nodiscard]] const std::vector<PeerId>& unreached() const;
  /// Returns the number of members that hold the final state, including this member; 0 before
  /// kDone.
  [[nodiscard]] std::size_t confirmed_count() const {
    return run_ ? run_->termination.confirmed_count() : 0;
  }
  /// Returns the counters of the snapshots that this member has sent and received.
  [[nodiscard]] const SnapshotCounters& snapshots() const { return snapshots_; }

 private:
  /// A RunContext together with the steps that work on it. It is created again for each run.
  struct ActiveRun : RunContext {
    using RunContext::RunContext;

    RowFeeder feeder{*this};
    StopRules stop_rules{*this};
    AntiEntropy anti_entropy{*this};
    Termination termination{*this, stop_rules, anti_entropy, feeder};
    std::optional<RoundContributor> round_contributor{};  ///< Present exactly if `rounds` is.
    /// Set if this member created the run. It is sent to the missing initial members.
    std::optional<BootstrapMessage> bootstrap_message{};
    Instant next_bootstrap_at{};
    /// True if a peer has history rows, a final record or links to fetch.
    bool needs_report = false;
  };

  /// Tracks when heartbeats were last sent to all members (a sweep), and limits early sweeps.
  struct HeartbeatSchedule {
    std::uint64_t number = 0;  ///< Heartbeat::number of the newest heartbeat.
    std::uint64_t sweeps = 0;  ///< The number of sweeps so far.
    Instant last{};            ///< The time of the last sweep.
    Instant last_change{};     ///< The time of the last sweep that carried a change.
    /// Limits the heartbeats of early sweeps. The burst suffices for a run with 100 members.
    TokenBucket extra{/*per_second=*/100, /*burst=*/1000};
  };

  /// Tracks the time during which no member has training rows.
  struct Pause {
    std::optional<Instant> since{};
    Instant checked_at;
  };

  // run.cpp: datagrams and timers.
  void on_delta(PeerId from, std::span<const std::byte> payload, Instant now, RunOutbox& out);
  void on_heartbeat(PeerId from, const Heartbeat& heartbeat, Instant now, RunOutbox& out);
  [[nodiscard]] Heartbeat build_heartbeat(Instant now) const;
  void send_heartbeat_to(std::span<const PeerId> to, Instant now, RunOutbox& out);
  [[nodiscard]] std::chrono::nanoseconds heartbeat_period(Instant now) const;
  /// Sends a heartbeat to every member if a sweep is due. Returns the time of the next sweep.
  Instant send_heartbeats_if_due(Instant now, RunOutbox& out);
  void pause_if_data_missing(Instant now, RunOutbox& out);

  // run_join.cpp: entering a run.
  void try_create(Instant now, RunOutbox& out);
  void resume(Instant now, RunOutbox& out);
  void refuse(std::string reason, RunOutbox& out);
  void enter_run(RunSpec spec, Instant now, double elapsed_s);
  void start_training(Instant now, RunOutbox& out);
  void send_bootstrap_messages(Instant now, RunOutbox& out);
  void on_bootstrap_message(BootstrapMessage bootstrap_message, Instant now, RunOutbox& out);
  void switch_run(Snapshot snapshot, Instant now, RunOutbox& out);
  void adopt_termination(StateSnapshot& state, Instant now, RunOutbox& out);

  // run_transfer.cpp: TCP transfers.
  [[nodiscard]] std::optional<FetchTarget> find_fetch_target() const;
  void request_missing_state(Instant now, RunOutbox& out);
  void on_snapshot(Snapshot snapshot, PeerId from, Instant now, RunOutbox& out);
  void on_report(RunReport report, Instant now, RunOutbox& out);
  [[nodiscard]] std::optional<Bytes> serialize_for_transfer(const ChunkRequest& chunk_request,
                                                            Instant now);

  LocalMember local_;
  Bootstrap bootstrap_;
  std::unique_ptr<ActiveRun> run_;
  Pause pause_;
  Instant next_cleanup_at_;
  HeartbeatSchedule heartbeats_;
  Fetcher fetcher_;
  Donor donor_;
  SnapshotCounters snapshots_;
};

}  // namespace hogwild::sgd
