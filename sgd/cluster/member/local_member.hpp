#pragma once

// sgd/cluster/member/ holds the state that lives as long as the process, across runs. Nothing here
// does I/O or reads a clock: functions take the time as `now`, and append their messages and events
// to a RunOutbox. All of it belongs to the network thread.
//
// * Lifecycle is the state machine of a member. Start there.
// * LocalMember (this file) owns the options, the data description, Lifecycle and Peers.
// * Peers lists the other members with their newest heartbeats, and measures round-trip times.
// * RunParticipants also remembers the members that are gone, and may have another result.
// * HeartbeatSender schedules the heartbeats of this member.
// * WaitTimer (wait.hpp) records what this member is waiting for, and since when.
// * StallDetector decides when a wait has lasted too long.
// * timeouts.hpp defines all of the protocol's intervals and timeouts.

#include <algorithm>
#include <cassert>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <random>
#include <string>
#include <utility>

#include "sgd/cluster/member/lifecycle.hpp"
#include "sgd/cluster/member/peers.hpp"
#include "sgd/cluster/member/run_participants.hpp"
#include "sgd/job/local_data.hpp"

namespace hogwild::sgd {

/// The work that a process has done since its start, and the CPU time that it has used.
struct ResourceUsage {
  double rows = 0;      ///< The rows that the workers have trained on.
  double nonzeros = 0;  ///< The nonzeros in these rows.
  double cpu_s = 0;     ///< The CPU time of all threads.
  double cpus = 0;      ///< The CPUs that the process may use now. A quota may allow a fraction.
};

/// A node's configuration for Run, taken from its command line.
struct RunOptions {
  /// The job options that the user specified. This node refuses to join a run whose options
  /// conflict with them.
  JobOptions job{};
  /// True if the node has seeds (--join). Such a node must contact a seed before it creates a run.
  bool must_meet_peer = false;
  bool is_trainer = true;  ///< False if this member only replicates the state.
  /// True if the user specified training data for this member, even if the data turns out to be
  /// empty.
  bool names_training_data = true;
  double rate_limit = 0;  ///< The maximum number of updates per second, or 0 if not specified.
  /// Capacity of the log that keeps deltas for retransmission.
  std::size_t delta_log_bytes = std::size_t{64} << 20U;
  /// The maximum number of origins without a live owner that are kept active; see Replica.
  /// Only the deltas of active origins can be retransmitted, so this value should exceed the number
  /// of members that may be unreachable at the same time.
  std::size_t max_ended_origins = 512;
  std::string name{};          ///< This member's name.
  std::uint64_t name_key = 0;  ///< Hash of this member's name, used to assign rows to it.
  /// The maximum number of bytes that one call may copy, encode or decode on the network thread.
  /// Processing the default amount takes a few milliseconds. Larger states are copied in slices,
  /// and are encoded or decoded in a RunJob.
  std::size_t max_inline_bytes = std::size_t{1} << 20U;
  /// How long this member waits without progress before it gives up (--join-timeout).
  std::optional<std::chrono::nanoseconds> join_timeout{};
  /// True if this member keeps running after the run (--on-finish serve).
  bool keeps_serving = false;
  /// If true, `join_timeout` applies only while this member is in a run, so the member can wait for
  /// a job indefinitely.
  bool waits_for_job = false;
  bool reads_by_job = false;  ///< True if this member reads its rows only after a LoadRows command.
  /// Returns true if the process `id` has certainly ended without a result, which only its parent
  /// can know. May be empty.
  std::function<bool(PeerId id)> is_known_dead{};
  /// Returns the current totals of this process. May be empty.
  std::function<ResourceUsage()> read_usage{};

  /// Returns true if this member is configured to train on its own rows.
  [[nodiscard]] bool brings_rows() const { return is_trainer && names_training_data; }
  /// Returns true if this member's options define a job, so that it may create a run. A member that
  /// does not define a job is a *joiner*. A joiner's options are only checked against the job.
  [[nodiscard]] bool defines_job() const {
    return brings_rows() && (!must_meet_peer || job.expect);
  }
};

/// Holds the state of this member that persists across runs: its options, data, lifecycle and peer
/// table. A single instance is shared by Run and all of its protocol steps.
///
/// Thread safety: network thread only.
class LocalMember {
 public:
  /// `start_time` is the process start time in Unix milliseconds. `seed` seeds the random number
  /// generator, and must differ between members.
  LocalMember(RunOptions options, PeerId id, std::uint64_t start_time, std::uint64_t seed,
              Instant now)
      : id_(id),
        start_time_(start_time),
        options_(std::move(options)),
        random_(seed),
        ticks_(now),
        lifecycle_(ticks_, now) {
    set_job(std::nullopt);
  }
  LocalMember(const LocalMember&) = delete;
  LocalMember& operator=(const LocalMember&) = delete;

  [[nodiscard]] PeerId id() const { return id_; }
  [[nodiscard]] std::uint64_t start_time() const { return start_time_; }
  /// Returns true if this member started later than `peer`, whose id is `id`.
  [[nodiscard]] bool is_younger_than(PeerId id, const Peer& peer) const {
    return std::pair(peer.start_time, id) < std::pair(start_time_, id_);
  }
  [[nodiscard]] const RunOptions& options() const { return options_; }
  /// Returns the description of the loaded data, or null until loading has finished.
  [[nodiscard]] const std::shared_ptr<const LocalData>& data() const { return data_; }
  /// Returns true if this member has training rows, and is allowed to train on them.
  [[nodiscard]] bool will_train() const { return options_.is_trainer && data_ && data_->has_train; }
  /// Replaces the description of the loaded data. The first call also fills in the parts of
  /// settings() and job() that depend on the data.
  void set_data(LocalData data);
  /// Adds `command` to `out`. The caller of Run responds to the command by supplying new data.
  /// REQUIRES: !awaits_data().
  void request_data(RunEvent command, RunOutbox& out);
  /// Discards the loaded data, and requests a reload with the input options of `job`.
  /// REQUIRES: !awaits_data(), and this member is not in a run.
  void load_rows(Job job, RunOutbox& out);
  /// Returns the Job::reading_key of the job most recently passed to load_rows(), or nullopt if
  /// load_rows() has not been called.
  [[nodiscard]] std::optional<std::uint64_t> reading_key() const {
    return read_job_ ? std::optional(read_job_->reading_key) : std::nullopt;
  }
  /// Returns true if request_data() has been called and the matching set_data() call is still
  /// pending.
  [[nodiscard]] bool awaits_data() const { return awaits_data_; }
  /// Adds the background job `job` to `out`. Its completion counts as an input and triggers a tick.
  void start_job(RunJob job, RunOutbox& out);
  /// Records progress on a long task, so that members waiting for the task do not time out.
  void note_progress(Instant now);
  /// Returns the number of calls to note_progress().
  [[nodiscard]] std::uint64_t progress() const { return progress_; }
  /// Returns the shard of the member `id`, if it has one.
  /// REQUIRES: `id` is a live peer or this member. If it is this member, the data must be loaded.
  [[nodiscard]] std::optional<ShardKey> find_shard(PeerId id) const {
    assert(id == id_ ? data_ != nullptr : peers_.contains(id));
    return id == id_ ? data_->shard : peers_.find(id)->heartbeat.shard;
  }
  /// Returns the settings to use if this member creates a run. apply_defaults() has not been
  /// applied to them yet.
  [[nodiscard]] const RunSettings& settings() const { return settings_; }
  /// Returns the job that this member defines. If this member is a joiner, the result instead
  /// describes the requirements that a job must satisfy.
  [[nodiscard]] const Job& job() const { return job_; }
  /// Adopts `job` as this joiner's own job, as if the job's options had been given on the command
  /// line. Returns false and changes nothing if the job's rows or any other required input is
  /// unavailable on this member.
  bool try_inherit_job(const Job& job);
  /// Undoes a successful call to try_inherit_job(), if there was one.
  void drop_inherited_job();

  [[nodiscard]] Lifecycle& lifecycle() { return lifecycle_; }
  [[nodiscard]] const Lifecycle& lifecycle() const { return lifecycle_; }
  [[nodiscard]] Peers& peers() { return peers_; }
  [[nodiscard]] const Peers& peers() const { return peers_; }
  [[nodiscard]] RunParticipants& participants() { return participants_; }
  [[nodiscard]] const RunParticipants& participants() const { return participants_; }
  [[nodiscard]] TickSchedule& ticks() { return ticks_; }
  [[nodiscard]] const TickSchedule& ticks() const { return ticks_; }
  [[nodiscard]] WaitTimer& waits() { return waits_; }
  [[nodiscard]] const WaitTimer& waits() const { return waits_; }
  /// Returns the protocol's intervals and timeouts, adapted to the cluster's size and delays.
  [[nodiscard]] const Timeouts& timeouts() const { return peers_.timeouts(); }
  [[nodiscard]] std::mt19937_64& random() { return random_; }
  /// Returns a random, nonzero id for a new run or origin.
  [[nodiscard]] std::uint64_t generate_id() { return std::max<std::uint64_t>(random_(), 1); }

 private:
  void set_job(std::optional<RowIdentity> rows);

  PeerId id_;
  std::uint64_t start_time_;
  RunOptions options_;
  RunSettings settings_ = resolve_settings(options_.job);
  Job job_;
  /// While an inherited job is in effect, holds the original values of `options_.job` and
  /// `settings_` so that they can be restored.
  std::optional<std::pair<JobOptions, RunSettings>> own_options_;
  std::optional<RowIdentity> rows_;
  std::shared_ptr<const LocalData> data_;
  std::optional<Job> read_job_;  ///< The job most recently passed to load_rows().
  bool awaits_data_ = false;
  std::uint64_t progress_ = 0;
  Peers peers_;
  RunParticipants participants_{id_, options_.name};
  std::mt19937_64 random_;
  TickSchedule ticks_;
  WaitTimer waits_{options_.join_timeout};
  Lifecycle lifecycle_;
};

}  // namespace hogwild::sgd
