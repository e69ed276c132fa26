#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "sgd/learn/model.hpp"
#include "sgd/replica/part.hpp"
#include "sgd/replica/peers.hpp"
#include "sgd/replica/records.hpp"
#include "sgd/replica/replica.hpp"
#include "sgd/replica/rounds.hpp"
#include "sgd/replica/run_info.hpp"

namespace hogwild::sgd {

/// What this node was started with.
struct RunOptions {
  RunSettings settings;         ///< of the run, should this node create it
  SettingValues explicit_settings;           ///< settings that the user gave: joining a run that has others is
                                ///< refused
  bool must_meet_peer = false;  ///< started with seeds: creates no run before it has met a member
  bool is_trainer = true;           ///< false: a member that only holds the state
  double rate_limit = 0;        ///< updates per second at most; 0 none
  std::size_t retained_bytes = std::size_t{64} << 20U;
  bool can_upload = true;                    ///< false: it has nowhere to send the files of a run
  std::uint64_t name_key = 0;             ///< of this member's name, see MemberView
  double donor_bytes_per_second = 0;      ///< of all that members get over streams; 0: no limit
  std::size_t chunk_bytes = kMaxChunkBytes;  ///< the largest piece of a transfer
};

/// What this node has loaded.
struct LocalData {
  bool has_train = false;
  bool has_test = false;
  std::uint64_t test_fingerprint = 0;
  std::optional<RunConstants> constants{};  ///< of its training data
  /// The constants with centred and scaled columns, if some need that. A new run uses these.
  std::optional<RunConstants> standardized{};
  std::uint64_t nonzeros = 0;  ///< of its training data, as a run that it creates has them
  std::uint64_t text_id = 0;   ///< of split text, see RunConstants; it then has no constants
  /// Of its private part (`--shard`), or of the share of split text that it surveyed; else null.
  std::shared_ptr<const DataSummary> summary{};
  RunId indexed_for_run = 0;  ///< run whose features and columns its rows have; 0: its own
  /// What a run that this member creates starts from; null: zeros. Of constants' layout.
  std::shared_ptr<const InitialWeights> initial_model{};
  // How any node can make the data again, `synth:…`, or nothing.
  std::string train_source{};
  std::string test_source{};
  std::string recipe{};  ///< of a run that this member creates, see RunInfo
  std::string names{};   ///< the same

  /// Whether a Founding is enough to begin a run of these data. A starting point, constants of
  /// other members' rows, a recipe and names travel only in snapshots.
  [[nodiscard]] bool can_skip_snapshot() const {
    return constants && !initial_model && !summary && recipe.empty() && names.empty();
  }
  [[nodiscard]] StatsAssignment summarized_share() const { return summary ? summary->assignment : StatsAssignment{}; }
};

/// This member and its peers, independent of a run.
struct LocalMember {
  PeerId id = 0;
  std::uint64_t start_time = 0;  ///< see MemberView
  RunOptions options;
  std::optional<LocalData> data{};  ///< once it is loaded, or there is none to load
  Peers peers{};
  std::mt19937_64 random{};
  bool is_training = false;                ///< its workers run
  std::optional<Instant> leaving_since{};  ///< since then, no new rows are trained on
  std::optional<Snapshot> next_run{};      ///< is entered when the workers have stopped
  bool has_heartbeat_changes = false;                   ///< its next status should go out soon
  Instant next_deadline{};                 ///< of Run::on_tick()

  [[nodiscard]] const Timeouts& timeouts() const { return peers.timeouts(); }
  void wake_at(Instant time) { next_deadline = std::min(next_deadline, time); }
  /// Sends a status at once, because something in it has changed.
  void schedule_heartbeat(Instant now) {
    has_heartbeat_changes = true;
    wake_at(now);
  }
  /// A random id of a run or an origin; never 0.
  [[nodiscard]] std::uint64_t generate_id() { return std::max<std::uint64_t>(random(), 1); }
};

/// How a member continued from a checkpoint.
struct ResumeInfo {
  std::uint64_t updates = 0;
  bool has_other_origins = false;   ///< others may have saved more of the run
  bool was_stopped = false;  ///< so nothing is trained any more
  Instant at{};
};

/// The run that this member is in: the state that the parts of Run share.
struct RunContext {
  /// `own` must outlive this object.
  RunContext(LocalMember& local, RunSpec spec, double elapsed_s, Instant now);
  RunContext(const RunContext&) = delete;
  RunContext& operator=(const RunContext&) = delete;

  LocalMember& local;
  const RunSpec spec;
  Replica replica;
  std::unique_ptr<Rounds> rounds;  ///< by rounds only; refers to replica
  Evaluator evaluator;
  Phase phase = Phase::kTraining;
  Instant phase_since;
  Instant start;            ///< of the run; moves while no member has rows to train on
  bool is_over_origin_limit = false;  ///< there is no room for another origin: this member only follows
  std::optional<ResumeInfo> resumed{};
  std::optional<StopOrder> stop{};
  double stopped_at_s = 0;
  std::optional<FinalRecord> final_record{};
  std::optional<UploadLinks> links{};
  TakeoverTimer takeover_timer{};
  PeerId bypassed_leader = 0;  ///< the last nominee that this member stood in for

  /// This member's place among the members of the run that were heard since `heard_since`.
  [[nodiscard]] LeaderRanking ranking(Instant heard_since = {}) const;
  /// Returns true if this member should do the task that is due, see TaskTimer.
  [[nodiscard]] bool try_take_task(Instant now, RunOutbox& out, bool is_capable = true);
  void set_phase(Phase next, Instant now);
  /// Orders all members to stop, unless there is an order already.
  void request_stop(std::string reason, Instant now, RunOutbox& out);
  /// Follows `order` if it comes before the known one.
  void adopt_stop(const StopOrder& order, Instant now, RunOutbox& out);
  /// Stops the run if a sum has left its range.
  void check_overflow(Instant now, RunOutbox& out);
  /// REQUIRES: !evaluator.is_busy().
  void begin_evaluation(EvaluationKind kind, SumsSnapshot sums, Instant now, RunOutbox& out);

  [[nodiscard]] std::uint64_t updates() const { return replica.sums().updates(); }
  [[nodiscard]] bool is_sharded() const { return spec.settings.is_sharded; }
  [[nodiscard]] bool is_reproducible() const { return spec.settings.is_reproducible(); }
  /// Whether this member's rows are in the run's order: see RunInfo::is_of_parts().
  [[nodiscard]] bool has_indexed_rows() const {
    return !spec.is_built_from_summaries() || (local.data && local.data->indexed_for_run == spec.id);
  }
  /// Whether this member has rows of the run to train on, and to measure it with.
  [[nodiscard]] bool can_train() const;
  [[nodiscard]] bool can_evaluate() const;
  /// Whether it may train now, or as soon as its rows are in the run's order.
  [[nodiscard]] bool will_train() const;
  /// With private parts: rows of the run that no live member trains on.
  [[nodiscard]] std::optional<std::uint64_t> rows_missing() const;

  [[nodiscard]] double elapsed_s(Instant now) const;
  /// Founders that are not in the run may still come.
  [[nodiscard]] bool is_waiting_for_initial_members(Instant now) const;
  /// Returns true if another member trains, or is a founder that is about to. Without the latter,
  /// the creator of a short run would be through before the others begin.
  [[nodiscard]] bool is_trainer(PeerId id, const Peer& peer, Instant now) const;
  /// With --split: whether --epochs asks for all of the current epoch. It is then trained to its
  /// last block, also if blocks that were trained twice have made up the number of updates.
  [[nodiscard]] bool must_finish_epoch() const;
  /// Updates of the cluster at which the run stops; infinity without such a rule.
  [[nodiscard]] double max_updates() const;
  /// Whether this member has the state that the stop was ordered for. A reproducible run ends with
  /// that state, and later work does not count.
  [[nodiscard]] bool is_at_reproducible_end() const {
    return is_reproducible() && stop && replica.sums().updates() >= stop->updates;
  }
  /// The rule by which the run stops here; empty: none.
  [[nodiscard]] std::string_view find_met_stop_rule(Instant now) const;

  /// Returns true if a synchronous run has not committed this member's latest contribution yet.
  [[nodiscard]] bool has_uncommitted_work() const {
    return rounds && replica.applied_through(replica.self()) < replica.last_seq();
  }
  /// Datagrams that a live member has and that are not applied here.
  [[nodiscard]] std::uint64_t divergence() const;
  /// Returns how many datagrams of this member another one is not known to have: the median over
  /// the next kMaxWitnesses members.
  [[nodiscard]] std::uint64_t lag() const;
};

}  // namespace hogwild::sgd
