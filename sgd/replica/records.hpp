#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "sgd/learn/measures.hpp"
#include "sgd/replica/evaluator.hpp"
#include "sgd/replica/history.hpp"
#include "sgd/replica/ids.hpp"
#include "sgd/replica/replica.hpp"
#include "sgd/replica/round_messages.hpp"
#include "sgd/replica/run_info.hpp"
#include "sgd/replica/status.hpp"

namespace hogwild::sgd {

/// The evaluation of a run's final model. Other members get its RMSE and R² only in `measures`.
using RunResult = EvaluationReport;

/// The end of a run: the final state and its measures. One member makes it, and all have it before
/// they export.
struct FinalRecord {
  RunId run = 0;
  PeerId leader = 0;
  std::uint64_t applied_hash = 0;
  std::uint64_t digest = 0;
  std::uint64_t updates = 0;
  StopOrder stop;
  RunResult result;
  std::vector<HistoryPoint> history{};  ///< whole; its last point is the final state
  /// The row whose state is the model, if one before the last was better.
  std::optional<std::uint64_t> best_row{};
  std::uint64_t best_digest = 0;    ///< of that state
  std::uint64_t closed_epochs = 0;  ///< see BlockTally
  std::uint64_t rows_missing = 0;   ///< at the end, see JoinedRun::rows_missing()

  /// The row of the history that the model stands for. REQUIRES: a history.
  [[nodiscard]] std::uint64_t model_row() const { return best_row.value_or(history.size() - 1); }
  /// Names the record in statuses; never 0.
  [[nodiscard]] std::uint64_t id() const;
  /// Whether another record of the run counts in place of this one: the one with more updates does.
  [[nodiscard]] bool is_superseded_by(std::uint64_t other_updates, std::uint64_t other_id) const {
    return std::pair(other_updates, id()) > std::pair(updates, other_id);
  }
};

/// File names and their links.
using UploadLinks = std::vector<std::pair<std::string, std::string>>;

/// A run's state and all that belongs to it, as a joiner gets it and as it lies on a member's disk.
struct StateSnapshot {
  double elapsed_s = 0.0;
  ReplicaSnapshot replica;
  std::vector<HistoryPoint> history;
  /// The best state so far. A joiner gets it only if it is the final record's model.
  std::optional<BestModel> best_model;
  std::optional<StopOrder> stop;
  std::optional<FinalRecord> final_record;  ///< not on disk: a finished run is not resumed
  std::optional<RoundCommit> commit;             ///< by rounds: the committed one, whose state this is
  std::vector<PeerId> lost;  ///< see Peers::lost(). Not on disk: restarted nodes have new ids
};

struct Snapshot {
  RunSpec spec;
  StateSnapshot state;
};

/// What a member reports about the end of its run, or the length of its history.
struct RunReport {
  std::vector<HistoryPoint> history;
  std::optional<FinalRecord> final_record;
  std::optional<BestModel> best_model;  ///< of the final record's row
  std::optional<UploadLinks> links;
};

/// The bytes of a Snapshot, without a copy of `info`.
[[nodiscard]] Bytes encode_snapshot(const RunSpec& spec, const StateSnapshot& state);
void code(Codec& codec, Snapshot& snapshot);
void code(Codec& codec, RunReport& report, const RunSpec& spec);
void code(Codec& codec, BestModel& best_model, const RunSpec& spec);

}  // namespace hogwild::sgd
