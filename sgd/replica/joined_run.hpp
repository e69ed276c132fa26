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
  SettingTexts given;           ///< settings that the user gave: joining a run that has others is
                                ///< refused
  bool must_meet_peer = false;  ///< started with seeds: creates no run before it has met a member
  bool trains = true;           ///< false: a member that only holds the state
  double rate_limit = 0;        ///< updates per second at most; 0 none
  std::size_t retained_bytes = std::size_t{64} << 20U;
  bool uploads = true;                    ///< false: it has nowhere to send the files of a run
  std::uint64_t name_key = 0;             ///< of this member's name, see MemberView
  double donor_bytes_per_second = 0;      ///< of all that members get over streams; 0: no limit
  std::size_t piece_bytes = kPieceBytes;  ///< the largest piece of a transfer
};

/// What this node has loaded.
struct LocalData {
  bool has_train = false;
  bool has_test = false;
  std::uint64_t test_fingerprint = 0;
  std::optional<RunConstants> constants{};  ///< of its training data
  /// The constants with centred and scaled columns, if some need that. A new run uses these.
  std::optional<RunConstants> changed{};
  std::uint64_t nonzeros = 0;  ///< of its training data, as a run that it creates has them
  std::uint64_t text_id = 0;   ///< of split text, see RunConstants; it then has no constants
  /// Of its private part (`--shard`), or of the share of split text that it surveyed; else null.
  std::shared_ptr<const PartSummary> part{};
  RunId laid_out_for = 0;  ///< run whose features and columns its rows have; 0: its own
  /// What a run that this member creates starts from; null: zeros. Of constants' layout.
  std::shared_ptr<const StartingPoint> initial{};
  // How any node can make the data again, `synth:…`, or nothing.
  std::string train_source{};
  std::string test_source{};
  std::string recipe{};  ///< of a run that this member creates, see RunInfo
  std::string names{};   ///< the same

  /// Whether a Founding is enough to begin a run of these data. A starting point, constants of
  /// other members' rows, a recipe and names travel only in snapshots.
  [[nodiscard]] bool needs_no_snapshot() const {
    return constants && !initial && !part && recipe.empty() && names.empty();
  }
  [[nodiscard]] SurveyShare surveyed() const { return part ? part->share : SurveyShare{}; }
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
  bool has_news = false;                   ///< its next status should go out soon
  Instant next_deadline{};                 ///< of Run::on_tick()

  [[nodiscard]] const Timeouts& timeouts() const { return peers.timeouts(); }
  void wake_at(Instant time) { next_deadline = std::min(next_deadline, time); }
  /// Sends a status at once, because something in it has changed.
  void announce(Instant now) {
    has_news = true;
    wake_at(now);
  }
  /// A random id of a run or an origin; never 0.
  [[nodiscard]] std::uint64_t draw_id() { return std::max<std::uint64_t>(random(), 1); }
};

/// How a member continued from a checkpoint.
struct Resumed {
  std::uint64_t updates = 0;
  bool has_others = false;   ///< others may have saved more of the run
  bool was_stopped = false;  ///< so nothing is trained any more
  Instant at{};
};

/// The run that this member is in: the state that the parts of Run share.
struct JoinedRun {
  /// `own` must outlive this object.
  JoinedRun(LocalMember& own, RunInfo info, double elapsed_s, Instant now);
  JoinedRun(const JoinedRun&) = delete;
  JoinedRun& operator=(const JoinedRun&) = delete;

  LocalMember& own;
  const RunInfo info;
  Replica replica;
  std::unique_ptr<Rounds> rounds;  ///< by rounds only; refers to replica
  Evaluator evaluator;
  Phase phase = Phase::kTraining;
  Instant phase_since;
  Instant start;            ///< of the run; moves while no member has rows to train on
  bool is_crowded = false;  ///< there is no room for another origin: this member only follows
  std::optional<Resumed> resumed{};
  std::optional<StopOrder> stop{};
  double stopped_at_s = 0;
  std::optional<FinalRecord> final_record{};
  std::optional<Links> links{};
  TaskTimer task_timer{};
  PeerId passed_over = 0;  ///< the last nominee that this member stood in for

  /// This member's place among the members of the run that were heard since `heard_since`.
  [[nodiscard]] Ranking ranking(Instant heard_since = {}) const;
  /// Returns true if this member should do the task that is due, see TaskTimer.
  [[nodiscard]] bool take_turn(Instant now, RunOutbox& out, bool is_able = true);
  void set_phase(Phase next, Instant now);
  /// Orders all members to stop, unless there is an order already.
  void request_stop(std::string reason, Instant now, RunOutbox& out);
  /// Follows `order` if it comes before the known one.
  void adopt_stop(const StopOrder& order, Instant now, RunOutbox& out);
  /// Stops the run if a sum has left its range.
  void check_overflow(Instant now, RunOutbox& out);
  /// REQUIRES: !evaluator.is_busy().
  void begin_evaluation(EvaluationKind kind, SumsImage image, Instant now, RunOutbox& out);

  [[nodiscard]] std::uint64_t examples() const { return replica.sums().examples(); }
  [[nodiscard]] bool is_sharded() const { return info.settings.is_sharded; }
  [[nodiscard]] bool is_reproducible() const { return info.settings.is_reproducible(); }
  /// Whether this member's rows are in the run's order: see RunInfo::is_of_parts().
  [[nodiscard]] bool has_rows_in_order() const {
    return !info.is_of_parts() || (own.data && own.data->laid_out_for == info.id);
  }
  /// Whether this member has rows of the run to train on, and to measure it with.
  [[nodiscard]] bool may_train() const;
  [[nodiscard]] bool may_measure() const;
  /// Whether it may train now, or as soon as its rows are in the run's order.
  [[nodiscard]] bool will_train() const;
  /// With private parts: rows of the run that no live member trains on.
  [[nodiscard]] std::optional<std::uint64_t> rows_missing() const;

  [[nodiscard]] double elapsed_s(Instant now) const;
  /// Founders that are not in the run may still come.
  [[nodiscard]] bool is_gathering(Instant now) const;
  /// Returns true if another member trains, or is a founder that is about to. Without the latter,
  /// the creator of a short run would be through before the others begin.
  [[nodiscard]] bool is_trainer(PeerId id, const Peer& peer, Instant now) const;
  /// With --split: whether --epochs asks for all of the current epoch. It is then trained to its
  /// last block, also if blocks that were trained twice have made up the number of updates.
  [[nodiscard]] bool owes_epoch() const;
  /// Updates of the cluster at which the run stops; infinity without such a rule.
  [[nodiscard]] double most_updates() const;
  /// Whether this member has the state that the stop was ordered for. A reproducible run ends with
  /// that state, and later work does not count.
  [[nodiscard]] bool is_at_reproducible_end() const {
    return is_reproducible() && stop && replica.sums().examples() >= stop->examples;
  }
  /// The rule by which the run stops here; empty: none.
  [[nodiscard]] std::string_view met_stop_rule(Instant now) const;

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
