#pragma once

// sgd/cluster/ is the protocol by which the members of a cluster train one model together. A *run*
// is one such training, from its creation to the agreed result. This file is the entry point.
//
//   start/      how a member creates, joins or resumes a run
//   train/      SGD, asynchronously or in rounds
//   reduce/     reductions: sums over all partitions, for the statistics and the exact finish
//   end/        the finish, the agreement on the result, and leaving
//   member/     the state that all of these share; member/lifecycle.hpp has the state machine
//   messages/   the messages between members, and the events for the caller
//
// Start with the delta broadcast (train/async_mode.hpp), the synchronous rounds (train/rounds.hpp)
// or the election of the coordinator (state/election.hpp).
//
// Run is deterministic and has no sockets, clocks or threads, so the daemon and the simulator drive
// the same code. The caller passes in the time and each input, and then carries out the RunOutbox
// that the call has filled. In outline:
//
//   Run run(options, id, start_time, seed, now);
//   run.on_data_loaded(data, now, out);
//   while (!run.can_exit(now)) {
//     wait for an input, but no longer than until run.next_deadline():
//       membership change:  run.set_members(members, now, out);
//       datagram:           run.on_datagram(from, payload, now, out);
//       TCP request:        carry the RpcStream of run.on_request(from, head, now);
//       finished job:       completion(now, out);
//       deadline:           run.on_tick(now, out);
//     while the workers run: run.drive_workers(workers, link, now, out);
//     send out.datagrams, out.broadcasts and out.requests; store out.chunks; start out.jobs;
//     carry out the commands in out.events (messages/events.hpp); clear `out`;
//   }
//
// No call takes time in proportion to the size of the model, except for installing a snapshot into
// a running replica. Such work is done in slices, or in a RunJob on another thread.

#include <cassert>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <vector>

#include "sgd/cluster/end/report_exchange.hpp"
#include "sgd/cluster/end/termination.hpp"
#include "sgd/cluster/member/heartbeat_sender.hpp"
#include "sgd/cluster/member/run_context.hpp"
#include "sgd/cluster/member/stall_detector.hpp"
#include "sgd/cluster/reduce/server.hpp"
#include "sgd/cluster/start/bootstrap.hpp"
#include "sgd/cluster/train/anti_entropy.hpp"
#include "sgd/cluster/train/stop_rules.hpp"
#include "sgd/cluster/train/sync_mode.hpp"
#include "sgd/cluster/transfer/row_transfers.hpp"
#include "sgd/cluster/transfer/state_transfers.hpp"
#include "sgd/cluster/transfer/transfer.hpp"
#include "sgd/job/stages/export_model.hpp"
#include "sgd/job/stages/outcome.hpp"

namespace hogwild::sgd {

/// The figures that a member shows of itself and its run. Without a run, most keep their defaults.
struct RunStatus {
  Instant waiting_since{};           ///< The time since which Run::wait() has had its reason.
  bool has_background_work = false;  ///< True while other threads train, evaluate or decode.
  /// The member that commits the rounds, or in an asynchronous run the coordinator; 0
  /// if there is none.
  PeerId coordinator = 0;
  bool lacks_coordinator = false;  ///< True if the rounds stall because no member commits them.
  bool is_progressing = false;     ///< True during SGD, unless it lacks a coordinator.
  bool lacks_memory = false;       ///< True if this member cannot lead the exact finish.
  double local_rate = 0;           ///< This member's updates per second.
  double cluster_rate = 0;  ///< The updates per second of all members, while `is_progressing`.
  std::optional<double> rate_limit{};  ///< This member's own or inherited limit; see RowFeeder.
  double elapsed_s = kUnknown;
  double remaining_s = kUnknown;  ///< The estimated time until SGD reaches its first limit.
  std::optional<std::uint64_t> rows_missing{};  ///< The rows of the shards whose nodes are gone.
};

/// A copy of a run that shares its large parts, so that taking it is cheap.
struct SharedSnapshot {
  std::shared_ptr<const RunSpec> spec;
  StateSnapshot state;  ///< Its gradient sums are in `sums` instead.
  std::shared_ptr<const SumsSnapshot> sums;

  /// Returns the bytes of the Snapshot. Takes O(cells) time; any thread may call it.
  [[nodiscard]] Bytes encode() const;
};

/// One member's state machine for distributed training. It creates or joins a run, replicates the
/// model state, and agrees with the other members on the result. It does no I/O; the comment at the
/// top of this file shows how to drive it.
///
/// Run itself enters runs, sends heartbeats and fetches missing state. A tick follows each input
/// other than the traffic of training. It calls the one function of the current state, which makes
/// a transition or returns what this member waits for.
///
/// Invariants, which check_invariants() asserts before each send:
/// * No delta is published from kStopped on.
/// * kDone is reached only with the state that the final record names.
///
/// Thread safety: network thread only.
/// Source: replicated counters with anti-entropy, and a barrier over the live members at the end.
class Run {
 public:
  /// Creates member `self`, which is in no run yet. `start_time` is the start of its process as
  /// Unix time in milliseconds. `seed` initializes all random choices,
  /// and must differ between members.
  Run(RunOptions options, PeerId self, std::uint64_t start_time, std::uint64_t seed, Instant now);

  // ── Inputs ──
  /// Sets the saved run that this member should resume. Call it before on_data_loaded().
  void set_checkpoint(Snapshot checkpoint);
  /// Sets SWIM's view of the other members of the cluster. Call it after each membership change.
  void set_members(const std::vector<MemberView>& members, Instant now, RunOutbox& out);
  /// Reports that this node has loaded its data, or has none to load. No run is created or joined
  /// before the first call. Call it again after each command that changes the data.
  void on_data_loaded(LocalData data, Instant now, RunOutbox& out);
  /// Handles a UDP payload from member `from`. Malformed payloads are counted and dropped. Adds any
  /// replies and resulting events to `out`.
  void on_datagram(PeerId from, std::span<const std::byte> payload, Instant now, RunOutbox& out);
  /// Handles the `head` of a TCP request (a TransferRequest) from member `from`. Returns the
  /// RpcStream for its body and its response, which has expired if the request is refused.
  [[nodiscard]] std::weak_ptr<RpcStream> on_request(PeerId from, std::span<const std::byte> head,
                                                    Instant now);
  /// Returns the downloads and offers of row files. REQUIRES: joined().
  [[nodiscard]] RowTransfers& row_transfers() {
    assert(joined());
    return run_->rows;
  }
  /// Runs all timers of the protocol. Call it when next_deadline() is reached. Adds the heartbeats,
  /// other messages and events that are due to `out`.
  void on_tick(Instant now, RunOutbox& out);
  /// Returns the time at which on_tick() must be called next. Any input may make it earlier.
  [[nodiscard]] Instant next_deadline() const;
  /// Gives the `workers` rows, and publishes their updates as far as `link` allows. Returns the
  /// time at which to call it again. Also call it after every input, and when the workers wake the
  /// caller. REQUIRES: is_training().
  [[nodiscard]] Instant drive_workers(WorkerChannel& workers, const LinkState& link, Instant now,
                                      RunOutbox& out);
  /// Reports that the `workers` have exited, and publishes their remaining updates.
  /// REQUIRES: is_training().
  void on_workers_stopped(WorkerChannel& workers, Instant now, RunOutbox& out);
  /// Reports that the StartWorkers command has failed. REQUIRES: leave() has been called.
  void on_workers_not_started(Instant now) { local_.lifecycle().on_workers_stopped(now); }
  /// Handles the result of an Evaluate command. Reports for outdated requests are ignored.
  void on_evaluated(const EvaluationReport& report, Instant now, RunOutbox& out);
  /// Starts a sum for the final evaluation with the EvaluationRequest::number `evaluation`, unless
  /// that is outdated. A ContinueEvaluation command brings the total.
  void start_reduction(std::uint64_t evaluation, ReduceRequest request, Instant now);
  /// Orders all members to stop training and finish the run. `note` has the words of
  /// the user. If a partition has no reader, the run then ends as incomplete. If training has
  /// already stopped, it cancels the exact finish instead. REQUIRES: joined().
  void request_stop(std::string note, Instant now, RunOutbox& out);
  /// Lets the run end without the partitions that have no reader. REQUIRES: joined().
  void give_up_on_rows() {
    assert(joined());
    run_->final_reductions.stop_waiting();
  }
  /// Reports that this node is getting on with a long task, such as loading or finishing. Call it
  /// about once per second then, so that the members that wait for it do not give up.
  void note_progress(Instant now) { local_.note_progress(now); }
  /// Sets Heartbeat::is_overloaded.
  void set_overloaded(bool is_overloaded) { is_overloaded_ = is_overloaded; }
  /// Starts a graceful departure. This member stops training, and the run continues without it.
  /// Keep driving this object until has_left() is true and is_ending_alone() is false.
  void leave(Instant now, RunOutbox& out);
  /// Returns true if this member waits for allow_start().
  [[nodiscard]] bool needs_seed() const { return !run_ && bootstrap_.needs_seed(); }
  /// Allows a member with --join to accept a job and create its run. Call it when one of the --join
  /// addresses belongs to a member, or if they all resolve only to this member.
  void allow_start(Instant now) {
    bootstrap_.allow_start(now);
    on_input(now);
  }

  // ── Copies. For a large model, each call copies one slice; repeat it until it has a result. ──
  /// Returns the model to export or to serve. Once the final record is confirmed, that is the model
  /// that it names, and otherwise the current state. REQUIRES: joined().
  [[nodiscard]] std::optional<ModelState> try_copy_model();
  /// Returns the run as it goes into a checkpoint. REQUIRES: joined().
  [[nodiscard]] std::optional<SharedSnapshot> try_copy_checkpoint(Instant now);

  // ── This member ──
  /// Returns the current figures. Takes O(members) time.
  [[nodiscard]] RunStatus status(Instant now) const;
  [[nodiscard]] const RunOptions& options() const { return local_.options(); }
  [[nodiscard]] const Lifecycle& lifecycle() const { return local_.lifecycle(); }
  [[nodiscard]] Phase phase() const { return lifecycle().phase(); }
  /// Returns true from the StartWorkers command until on_workers_stopped().
  [[nodiscard]] bool is_training() const { return lifecycle().has_workers(); }
  /// Returns true if the other members no longer need this member, after leave().
  [[nodiscard]] bool has_left() const { return lifecycle().has_left(); }
  /// Returns true if this member was the last to leave, and has not reached ExportModel yet.
  [[nodiscard]] bool is_ending_alone() const {
    return lifecycle().presence() == Lifecycle::Presence::kLastOut && phase() != Phase::kDone;
  }
  /// Returns true if the run is done and no other member needs this process any more.
  [[nodiscard]] bool can_exit(Instant now) const { return run_ && run_->termination.can_exit(now); }
  /// Returns the table of the other live members.
  [[nodiscard]] const Peers& peers() const { return local_.peers(); }
  /// Returns the protocol's intervals and timeouts, adapted to the cluster's size and delays.
  [[nodiscard]] const Timeouts& timeouts() const { return local_.timeouts(); }
  /// Returns what this member waited for at its last tick, if anything.
  [[nodiscard]] const std::optional<Wait>& wait() const { return local_.waits().current(); }
  /// Returns the counters of the snapshots that this member has sent and received.
  [[nodiscard]] const SnapshotCounters& snapshots() const { return transfers_.counters(); }

  // ── The run. Each result is null, empty or 0 if this member is in no run. ──
  [[nodiscard]] const RunContext* joined() const { return run_.get(); }
  [[nodiscard]] const RunSpec* spec() const { return run_ ? &run_->spec() : nullptr; }
  [[nodiscard]] Replica* replica() { return run_ ? &run_->replica() : nullptr; }
  [[nodiscard]] const Replica* replica() const { return run_ ? &run_->replica() : nullptr; }
  /// Returns the synchronous mode with its statistics, or null in an asynchronous run.
  [[nodiscard]] const SyncMode* sync_mode() const {
    return run_ ? dynamic_cast<const SyncMode*>(run_->training_mode.get()) : nullptr;
  }
  [[nodiscard]] const AntiEntropy& anti_entropy() const { return run_->anti_entropy; }
  /// REQUIRES: joined().
  [[nodiscard]] const TrainingMode& mode() const { return *run_->training_mode; }
  /// Returns the state of the synchronous rounds, or null in an asynchronous run.
  [[nodiscard]] const Rounds* rounds() const {
    return sync_mode() != nullptr ? &sync_mode()->rounds() : nullptr;
  }
  /// Returns the run's evaluations so far, oldest first.
  [[nodiscard]] const std::vector<HistoryPoint>& history() const;
  /// Returns the earliest known order to stop training.
  [[nodiscard]] const std::optional<StopOrder>& stop_order() const {
    return lifecycle().stop_order();
  }
  /// Returns the run's agreed outcome, once this member has created or adopted it.
  [[nodiscard]] const std::optional<FinalRecord>& final_record() const {
    return lifecycle().final_record();
  }
  /// Returns the result of the exact finish, once the final record is confirmed.
  [[nodiscard]] const Solution* solution() const;
  /// Returns which members hold the result, once the run is done.
  [[nodiscard]] const Confirmation& confirmation() const;
  /// Returns whether the job was done as stated, once the run is done.
  [[nodiscard]] std::optional<Outcome> outcome() const;
  /// Returns the member that evaluates and finishes the run.
  [[nodiscard]] PeerId coordinator() const {
    return run_ ? run_->election().ranking().coordinator() : 0;
  }

 private:
  /// A RunContext together with the steps that work on it. It is created again for each run.
  struct ActiveRun : RunContext {
    ActiveRun(LocalMember& local, ReduceCollector& collector, PreparedRun& run,
              SnapshotSource source, Instant now);

    RowFeeder feeder;
    StopRules stop_rules{local(), *this, election()};
    AntiEntropy anti_entropy{local(), *this, *this, commits()};
    FinalReductions final_reductions;
    Termination termination{local(), *this, *this, election(), commits(), feeder, final_reductions};
    std::unique_ptr<TrainingMode> training_mode;
    ReportExchange reports{local(), *this, stop_rules, termination};
    RowTransfers rows{local(), spec().id};
    std::set<RunId> ignored_runs;  ///< The runs that `run_ignored` has reported.
  };

  /// Schedules the tick that follows an input.
  void on_input(Instant now) { local_.ticks().wake_at(now); }
  [[nodiscard]] RunId run_id() const { return run_ ? spec()->id : 0; }
  void check_invariants() const;
  /// Runs `job`, which processes about `bytes` bytes, at once if it is small. Otherwise adds it to
  /// `out`. No other run is considered and nothing else is fetched until it has completed.
  void start_input_job(std::size_t bytes, RunJob job, Instant now, RunOutbox& out);

  // The functions below are grouped by source file, and mostly documented at their definitions.

  // run.cpp: members, workers and datagrams.
  void warn_if_shard_lost(PeerId id, const Peer& peer, RunOutbox& out) const;
  [[nodiscard]] bool dispatch_datagram(PeerId from, std::span<const std::byte> payload, Instant now,
                                       RunOutbox& out);
  void on_delta(std::span<const std::byte> payload, Instant now, RunOutbox& out);
  void check_workers(const WorkerChannel& workers, Instant now, RunOutbox& out);
  void complete_leave_if_due(Instant now, RunOutbox& out);
  /// Returns the outcome that the final record implies. REQUIRES: there is one.
  [[nodiscard]] Outcome judge_record() const;
  [[nodiscard]] std::optional<SharedSnapshot> try_copy_run(Instant now);

  // run_heartbeat.cpp: heartbeats.
  void on_heartbeat(PeerId from, const Heartbeat& heartbeat, Instant now, RunOutbox& out);
  [[nodiscard]] RowState row_state() const;
  [[nodiscard]] RunningSection build_running_section(Instant now) const;
  [[nodiscard]] EndingSection build_ending_section() const;
  [[nodiscard]] Heartbeat build_heartbeat(Instant now) const;
  void send_heartbeat_to(std::span<const PeerId> to, Instant now, RunOutbox& out);
  [[nodiscard]] std::chrono::nanoseconds heartbeat_period(Instant now) const;
  /// Returns true during the short handshakes that end a run or a membership.
  [[nodiscard]] bool is_ending() const;
  /// Sends a heartbeat to every member if a sweep is due. Returns the time of the next sweep.
  Instant send_heartbeats_if_due(Instant now, RunOutbox& out);

  // run_join.cpp: entering a run.
  void refuse(std::string reason, Instant now, RunOutbox& out);
  void check_shard(PeerId from, const Peer& peer, Instant now, RunOutbox& out);
  void warn_of_foreign_run(PeerId from, RunId run, RunOutbox& out);
  void consider_run(PeerId from, const Peer& peer, Instant now, RunOutbox& out);
  void resume_checkpoint(Instant now, RunOutbox& out);
  void create_run(const RunPlan& plan, Instant now, RunOutbox& out);
  void on_creation_failed(const std::string& reason, const std::vector<ShardKey>& unfit_shards,
                          Instant now, RunOutbox& out);
  /// Returns a function that prepares a snapshot for on_run_prepared(). Any thread may call it.
  [[nodiscard]] std::function<JobCompletion(Snapshot)> make_preparer(SnapshotSource source);
  void on_run_prepared(PreparedRun run, SnapshotSource source, Instant now, RunOutbox& out);
  void enter_run(PreparedRun run, SnapshotSource source, Instant now, RunOutbox& out);
  void adopt_termination(const StateSnapshot& state, Instant now, RunOutbox& out);
  void request_rows(RunOutbox& out);
  void start_workers_if_ready(Instant now, RunOutbox& out);

  // run_tick.cpp: the tick of each state, and its wait.
  [[nodiscard]] std::optional<Wait> tick_state(Instant now, RunOutbox& out);
  [[nodiscard]] std::optional<Wait> tick_waiting(Instant now, RunOutbox& out);
  [[nodiscard]] std::optional<Wait> tick_joining() const;
  [[nodiscard]] std::optional<Wait> tick_training(Instant now, RunOutbox& out);
  [[nodiscard]] std::optional<Wait> tick_stopped(Instant now, RunOutbox& out);
  [[nodiscard]] std::optional<Wait> tick_done(Instant now);
  void discount_freeze(Instant now);
  void maintain_run(Instant now, RunOutbox& out);
  void collect_garbage(Instant now);
  [[nodiscard]] Instant find_next_timer(Instant now) const;
  [[nodiscard]] std::optional<Wait> find_training_wait(Instant now);
  void on_wait_timed_out(Instant now, RunOutbox& out);

  // run_transfer.cpp: TCP transfers.
  [[nodiscard]] std::optional<FetchTarget> find_fetch_target() const;
  void fetch_missing_state(Instant now, RunOutbox& out);
  [[nodiscard]] const Job& job() const { return run_ ? run_->spec().job : local_.job(); }
  void on_snapshot(FetchResult fetched, Instant now, RunOutbox& out);
  void catch_up(Snapshot& snapshot, PeerId from, Instant now, RunOutbox& out);
  [[nodiscard]] std::optional<SharedSnapshot> try_copy_snapshot(Instant now);
  void respond(TransferKind kind, Instant now, RunOutbox& out);

  LocalMember local_;
  ReduceServer reduce_server_{local_};
  ReduceCollector reduce_collector_{local_, reduce_server_};
  Bootstrap bootstrap_{local_, reduce_collector_};
  std::unique_ptr<ActiveRun> run_;
  /// A run that replaces `run_` as soon as the workers have stopped.
  std::optional<PreparedRun> next_run_;
  std::size_t input_jobs_ = 0;   ///< The number of running jobs; see start_input_job().
  bool has_overflowed_ = false;  ///< True if the workers have failed, so the model is worthless.
  bool is_overloaded_ = false;
  StallDetector stalls_;
  Instant next_cleanup_at_;
  HeartbeatSender heartbeats_{local_};
  StateTransfers transfers_{local_};
};

}  // namespace hogwild::sgd
