#pragma once

// sgd/cluster/ implements the protocol that the members of a cluster use to train one model
// together. A *run* is one such training session, from its creation until the members agree on the
// result. This file is the entry point.
//
//   member/     state that lives as long as the process; member/lifecycle.hpp is the state machine
//   state/      the state of one run, and the election of its coordinator
//   start/      how a member creates, joins or resumes a run
//   train/      SGD, asynchronously or in rounds
//   reduce/     reductions: sums over all partitions, for the statistics and the refinement
//   end/        the refinement, the agreement on the result, and leaving
//   transfer/   downloads of snapshots, reports and rows over TCP
//   messages/   the messages between members, and the events for the caller
//
// Run owns the components that outlive a run. ActiveRun (active_run.hpp) owns the components that
// belong to a single run.
//
// Start with the delta broadcast (train/async_mode.hpp), the synchronous rounds (train/rounds.hpp)
// or the election of the coordinator (state/election.hpp).
//
// Run is deterministic and uses no sockets, clocks or threads, so the daemon and the simulator can
// drive the same code. The caller passes in each input with the current time, and then processes
// the messages and commands that the call has added to the RunOutbox. In outline:
//
//   Run run(options, id, start_time, seed, now);
//   run.on_data_loaded(data, now, out);
//   while (!run.can_exit(now)) {
//     wait for an input, but no longer than until run.next_deadline():
//       membership change:  run.set_members(members, now, out);
//       datagram:           run.on_datagram(from, payload, now, out);
//       TCP request:        transfer the RpcStream from run.on_request(from, head, now);
//       finished RunJob:    completion(now, out);
//       deadline:           run.on_tick(now, out);
//     while the workers run: run.drive_workers(workers, link, now, out);
//     send out.datagrams, out.broadcasts and out.requests; store out.chunks; start out.jobs;
//     execute the commands in out.events (messages/events.hpp); clear `out`;
//   }
//
// No call takes time proportional to the model size, except for installing a snapshot into a
// running replica. All other work on the whole model is either split into slices or done in a
// background job (RunJob) on another thread.

#include <cassert>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "sgd/cluster/active_run.hpp"
#include "sgd/cluster/member/heartbeat_sender.hpp"
#include "sgd/cluster/reduce/server.hpp"
#include "sgd/cluster/start/bootstrap.hpp"

namespace hogwild::sgd {

/// One member's state machine for distributed training. It creates or joins a run, replicates the
/// model state, and agrees with the other members on the result. It does no I/O; the comment at the
/// top of this file shows how to drive it.
///
/// Run dispatches each input to the component that handles it, and is responsible for entering and
/// leaving runs. Every input except training traffic is followed by a tick, which either makes a
/// state transition or records what this member is waiting for.
///
/// Invariants, which check_invariants() asserts before each send:
/// * No delta is published in kStopped or any later state.
/// * A member reaches kDone only if its model state matches the final record.
///
/// Thread safety: network thread only.
/// The design uses replicated counters, which anti-entropy keeps in sync. A run ends with a barrier
/// across all live members.
class Run {
 public:
  /// Creates the state machine for member `self`, which is not in a run yet. `start_time` is the
  /// process start time in Unix milliseconds. `seed` seeds the random number generator, and must
  /// differ between members.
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
  /// RpcStream that carries the request body and the response. Returns an expired pointer if the
  /// request is refused.
  [[nodiscard]] std::weak_ptr<RpcStream> on_request(PeerId from, std::span<const std::byte> head,
                                                    Instant now);
  /// Returns the object that downloads and serves row files. REQUIRES: joined().
  [[nodiscard]] RowTransfers& row_transfers() { return active_run().rows(); }
  /// Runs all protocol timers, and adds any heartbeats, other messages and events that are due to
  /// `out`. Call it when next_deadline() is reached.
  void on_tick(Instant now, RunOutbox& out);
  /// Returns the time at which on_tick() must be called next. Any input may make it earlier.
  [[nodiscard]] Instant next_deadline() const;
  /// Feeds rows to the `workers`, and publishes their updates as fast as `link` allows. Returns the
  /// time at which this function must be called next. Also call it after every input, and whenever
  /// the workers wake the caller.
  /// REQUIRES: is_training().
  [[nodiscard]] Instant drive_workers(WorkerChannel& workers, const LinkState& link, Instant now,
                                      RunOutbox& out);
  /// Reports that the `workers` have exited, and publishes their remaining updates.
  /// REQUIRES: is_training().
  void on_workers_stopped(WorkerChannel& workers, Instant now, RunOutbox& out);
  /// Reports that the StartWorkers command has failed. REQUIRES: leave() has been called.
  void on_workers_not_started(Instant now) { local_.lifecycle().on_workers_stopped(now); }
  /// Handles the result of an Evaluate command. Reports for outdated requests are ignored.
  void on_evaluated(const EvaluationReport& report, Instant now, RunOutbox& out);
  /// Starts a reduction for the final evaluation whose EvaluationRequest::number is `evaluation`.
  /// Does nothing if that evaluation is outdated. The total is delivered in a ContinueEvaluation
  /// command.
  void start_reduction(std::uint64_t evaluation, ReduceRequest request, Instant now);
  /// Orders all members to stop training and finish the run. `note` is the user's message. If some
  /// partition has no reader, the run ends as incomplete. If training has already stopped, this
  /// call cancels the refinement instead.
  /// REQUIRES: joined().
  void request_stop(std::string note, Instant now, RunOutbox& out) {
    active_run().request_stop(std::move(note), now, out);
  }
  /// Stops waiting for the partitions that no member can read, so that the run can end without
  /// them.
  /// REQUIRES: joined().
  void give_up_on_rows() { active_run().final_reductions().stop_waiting(); }
  /// Reports that this node is making progress on a long task, such as loading data or finalizing
  /// the run. Call it about once per second during the task, so that waiting members do not time
  /// out.
  void note_progress(Instant now) { local_.note_progress(now); }
  /// Sets Heartbeat::is_overloaded.
  void set_overloaded(bool is_overloaded) { is_overloaded_ = is_overloaded; }
  /// Starts a graceful departure. This member stops training, and the run continues without it.
  /// Keep driving this object until has_left() is true and is_ending_alone() is false.
  void leave(Instant now, RunOutbox& out);
  /// Returns true if this member is waiting for a call to allow_start().
  [[nodiscard]] bool needs_seed() const { return !run_ && bootstrap_.needs_seed(); }
  /// Allows a member that was started with --join to accept a job and create a run for it. Call it
  /// once a --join address is known to belong to a cluster member, or if all --join addresses
  /// resolve only to this member.
  void allow_start(Instant now) {
    bootstrap_.allow_start(now);
    on_input(now);
  }

  // ── Copying. Large models are copied one slice per call, so repeat until there is a result. ──
  /// Returns the model to export or serve: the final model if the final record has been confirmed,
  /// and the current model otherwise. REQUIRES: joined().
  [[nodiscard]] std::optional<ModelState> try_copy_model() { return active_run().try_copy_model(); }
  /// Returns a snapshot of the run to save as a checkpoint. REQUIRES: joined().
  [[nodiscard]] std::optional<SharedSnapshot> try_copy_checkpoint(Instant now) {
    return active_run().try_copy_checkpoint(now);
  }

  // ── Status ──
  /// Returns the current status metrics. Takes O(members) time.
  [[nodiscard]] RunStatus status(Instant now) const;
  [[nodiscard]] ReplicaStatus replica_status() const;
  /// Returns the status of the synchronous rounds, or nullopt if not in a synchronous run.
  [[nodiscard]] std::optional<RoundStatus> round_status() const {
    return run_ ? run_->mode().round_status() : std::nullopt;
  }
  /// Returns the status of peer `id`, or nullopt if `id` is not another live member.
  [[nodiscard]] std::optional<PeerStatus> peer_status(PeerId id, Instant now) const;
  [[nodiscard]] std::vector<PeerStatus> list_peers(Instant now) const;

  // ── This member ──
  [[nodiscard]] const LocalMember& local() const { return local_; }
  [[nodiscard]] const Lifecycle& lifecycle() const { return local_.lifecycle(); }
  [[nodiscard]] Phase phase() const { return lifecycle().phase(); }
  /// Returns true from the StartWorkers command until on_workers_stopped().
  [[nodiscard]] bool is_training() const { return lifecycle().has_workers(); }
  /// Returns true once leave() has been called and the other members no longer need this member.
  [[nodiscard]] bool has_left() const { return lifecycle().has_left(); }
  /// Returns true if this member was the last to leave the run and has not yet issued the
  /// ExportModel command.
  [[nodiscard]] bool is_ending_alone() const {
    return lifecycle().presence() == Lifecycle::Presence::kLastOut && phase() != Phase::kDone;
  }
  /// Returns true if the run is done and no other member needs this process any more.
  [[nodiscard]] bool can_exit(Instant now) const {
    return run_ && run_->termination().can_exit(now);
  }
  /// Returns what this member was waiting for at the last tick, if anything.
  [[nodiscard]] const std::optional<Wait>& wait() const { return local_.waits().current(); }

  // ── The current run. These return null, empty or 0 if this member is not in a run. ──
  [[nodiscard]] const ActiveRun* joined() const { return run_.get(); }
  [[nodiscard]] const RunState* state() const { return run_ ? &run_->state() : nullptr; }
  [[nodiscard]] const RunSpec* spec() const { return run_ ? &run_->state().spec() : nullptr; }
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
  /// Returns the result of the refinement, once the final record is confirmed.
  [[nodiscard]] const Solution* solution() const;
  /// Returns the record of which members hold the result. Available once the run is done.
  [[nodiscard]] const Confirmation& confirmation() const;
  /// Returns whether the job was completed as specified. Available once the run is done.
  [[nodiscard]] std::optional<Outcome> outcome() const;

 private:
  [[nodiscard]] ActiveRun& active_run() {
    assert(joined());
    return *run_;
  }
  [[nodiscard]] RunId run_id() const { return run_ ? spec()->id : 0; }
  /// Schedules an immediate tick after an input has been handled.
  void on_input(Instant now) { local_.ticks().wake_at(now); }
  void check_invariants() const;
  /// Runs `job` inline if its input size `bytes` is small, and otherwise adds it to `out` as a
  /// background job. Until the job completes, this member does not enter another run or start
  /// another download.
  void start_input_job(std::size_t bytes, RunJob job, Instant now, RunOutbox& out);

  // The functions below are documented at their definitions.
  [[nodiscard]] Instant find_next_timer(Instant now) const;
  void discount_freeze(Instant now);
  void on_wait_timed_out(Instant now, RunOutbox& out);
  void check_workers(const WorkerChannel& workers, Instant now, RunOutbox& out);
  [[nodiscard]] bool dispatch_datagram(PeerId from, std::span<const std::byte> payload, Instant now,
                                       RunOutbox& out);
  void on_heartbeat(PeerId from, const Heartbeat& heartbeat, Instant now, RunOutbox& out);
  [[nodiscard]] std::chrono::nanoseconds heartbeat_period(Instant now) const;
  Instant send_heartbeats_if_due(Instant now, RunOutbox& out);
  void send_heartbeat_to(std::span<const PeerId> to, Instant now, RunOutbox& out);
  void respond(TransferKind kind, Instant now, RunOutbox& out);
  [[nodiscard]] std::optional<FetchTarget> find_fetch_target() const;
  void fetch_missing_state(Instant now, RunOutbox& out);
  void complete_leave_if_due(Instant now, RunOutbox& out);

  // Entering a run; see run_join.cpp.
  [[nodiscard]] std::optional<Wait> tick_without_run(Instant now, RunOutbox& out);
  void refuse(std::string reason, Instant now, RunOutbox& out);
  void check_shard(PeerId from, const Peer& peer, Instant now, RunOutbox& out);
  void consider_run(PeerId from, const Peer& peer, Instant now, RunOutbox& out);
  void resume_checkpoint(Instant now, RunOutbox& out);
  void create_run(const RunPlan& plan, Instant now, RunOutbox& out);
  void on_creation_failed(const std::string& reason, const std::vector<ShardKey>& unfit_shards,
                          Instant now, RunOutbox& out);
  void on_snapshot(FetchResult fetched, Instant now, RunOutbox& out);
  void on_run_prepared(PreparedRun run, SnapshotSource source, Instant now, RunOutbox& out);
  void enter_run(PreparedRun run, SnapshotSource source, Instant now, RunOutbox& out);
  /// Returns a function that prepares a snapshot for on_run_prepared(). The returned function may
  /// be called from any thread.
  [[nodiscard]] std::function<JobCompletion(Snapshot)> make_preparer(SnapshotSource source);

  LocalMember local_;
  StallDetector stalls_;
  HeartbeatSender heartbeats_{local_};
  StateTransfers transfers_{local_};
  ReduceServer reduce_server_{local_};
  ReduceCollector reduce_collector_{local_, reduce_server_};
  Bootstrap bootstrap_{local_, reduce_collector_};
  std::unique_ptr<ActiveRun> run_;
  /// A run that replaces `run_` as soon as the workers have stopped.
  std::optional<PreparedRun> next_run_;
  std::size_t input_jobs_ = 0;  ///< Number of running jobs; see start_input_job().
  /// True if the workers overflowed, which makes the model unusable.
  bool has_overflowed_ = false;
  bool is_overloaded_ = false;
  Instant next_cleanup_at_;
};

}  // namespace hogwild::sgd
