#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>

#include "sgd/cluster/member/local_member.hpp"
#include "sgd/cluster/state/attendance.hpp"
#include "sgd/cluster/state/commit_policy.hpp"
#include "sgd/cluster/state/coverage.hpp"
#include "sgd/cluster/state/election.hpp"
#include "sgd/cluster/state/evaluation.hpp"
#include "sgd/cluster/state/evaluator.hpp"
#include "sgd/cluster/state/finish_progress.hpp"
#include "sgd/cluster/state/run_clock.hpp"
#include "sgd/cluster/state/sums_copier.hpp"
#include "sgd/cluster/train/rounds.hpp"
#include "sgd/cluster/train/training_mode.hpp"
#include "sgd/job/stages/stop_rule.hpp"
#include "sgd/replica/replica.hpp"

namespace hogwild::sgd {

/// Creates the commit policy of a run. `rounds` is null if the run is asynchronous.
[[nodiscard]] std::unique_ptr<CommitPolicy> make_commit_policy(const LocalMember& local,
                                                               RunState& state,
                                                               const Coverage& coverage,
                                                               Rounds* rounds);

/// The run that this member is in. The steps of the protocol share one instance,
/// which is replaced when the member enters another run.
///
/// Thread safety: network thread only.
class RunContext : public RunState, public Coverage {
 public:
  /// Takes the replica and the history out of `run`, which comes from `source`.
  /// `local` must outlive this object.
  RunContext(LocalMember& local, PreparedRun& run, SnapshotSource source, Instant now);
  RunContext(const RunContext&) = delete;
  RunContext& operator=(const RunContext&) = delete;

  // ── Parts ──
  [[nodiscard]] Election& election() { return election_; }
  [[nodiscard]] const Election& election() const { return election_; }
  [[nodiscard]] Rounds* rounds() const { return rounds_.get(); }
  [[nodiscard]] CommitPolicy& commits() const { return *commits_; }
  [[nodiscard]] LocalMember& local() const { return local_; }
  [[nodiscard]] Lifecycle& lifecycle() const { return local_.lifecycle(); }
  [[nodiscard]] Peers& peers() const { return local_.peers(); }
  [[nodiscard]] const Timeouts& timeouts() const { return local_.timeouts(); }

  // ── Queries ──
  [[nodiscard]] Phase phase() const { return lifecycle().phase(); }
  [[nodiscard]] const std::optional<StopOrder>& stop_order() const {
    return lifecycle().stop_order();
  }
  [[nodiscard]] const std::optional<FinalRecord>& final_record() const {
    return lifecycle().final_record();
  }
  /// Returns true if this member can train now, or will once its rows use the run's feature order.
  [[nodiscard]] bool will_train() const { return local_.will_train(); }

 private:
  LocalMember& local_;
  std::unique_ptr<Rounds> rounds_;
  std::unique_ptr<CommitPolicy> commits_;
  Election election_{local_, *this, *this, *commits_};
};

}  // namespace hogwild::sgd
