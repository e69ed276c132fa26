#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "sgd/base/ids.hpp"
#include "sgd/job/run_spec.hpp"
#include "sgd/learn/metrics/history.hpp"
#include "sgd/learn/metrics/metrics.hpp"
#include "sgd/replica/replica.hpp"
#include "sgd/run/messages/heartbeat.hpp"
#include "sgd/run/messages/outbox.hpp"
#include "sgd/run/messages/round_messages.hpp"

namespace hogwild::sgd {

/// A saved copy of the model state that had the lowest test loss so far. It becomes the result of
/// the run if the final state is worse.
struct BestModel {
  std::uint64_t row = 0;  ///< The index of the model's evaluation in the history.
  SumsSnapshot sums;
};

/// The evaluation of a run's final model. `test_loss_error`, `test_rmse` and `test_r2` are not
/// encoded, so members other than the leader find the last two only in `metrics`.
using RunResult = EvaluationReport;

/// The agreed outcome of a run. It identifies the final state and holds the metrics of the final
/// model. The leader creates it, and every member obtains it before it exports the model.
struct FinalRecord {
  RunId run = 0;
  PeerId leader = 0;               ///< The member that created this record.
  std::uint64_t applied_hash = 0;  ///< Identifies the set of deltas in the final state.
  std::uint64_t digest = 0;        ///< The checksum of the final state.
  std::uint64_t updates = 0;       ///< The number of updates in the final state.
  StopOrder stop;
  RunResult result;
  /// The whole evaluation history. Its last row is the final state.
  std::vector<HistoryPoint> history{};
  /// The index of an earlier history row whose test loss was better than that of the final state.
  /// If it is set, the model of that row is the run's result.
  std::optional<std::uint64_t> best_row{};
  std::uint64_t best_digest = 0;  ///< The checksum of the model at best_row, or 0.
  /// The number of epochs for which the counts of missed and repeated rows are final.
  std::uint64_t closed_epochs = 0;
  /// The number of rows whose private shard (--shard) was on no live trainer at the end, or 0.
  std::uint64_t rows_missing = 0;

  /// Returns the index of the history row that describes the resulting model.
  /// REQUIRES: the history is not empty.
  [[nodiscard]] std::uint64_t model_row() const { return best_row.value_or(history.size() - 1); }
  /// Returns a nonzero hash that identifies this record in heartbeats.
  [[nodiscard]] std::uint64_t id() const;
  /// Returns true if another final record of the same run wins over this record. The record with
  /// more updates wins, and the lower id breaks a tie.
  [[nodiscard]] bool is_superseded_by(std::uint64_t other_updates, std::uint64_t other_id) const {
    return std::pair(other_updates, id()) > std::pair(updates, other_id);
  }
};

/// Pairs of file name and URL, one for each uploaded result file.
using UploadLinks = std::vector<std::pair<std::string, std::string>>;

/// A copy of everything that changes during a run. It is sent to members that join or have fallen
/// behind, and is stored in checkpoints.
struct StateSnapshot {
  double elapsed_s = 0.0;   ///< The time since the start of the run.
  ReplicaSnapshot replica;  ///< The sums, and the version vector of the deltas that they contain.
  std::vector<HistoryPoint> history;
  /// The model with the best test loss so far. Checkpoints include it. Other members receive it
  /// only if the final record names it as the result.
  std::optional<BestModel> best_model;
  std::optional<StopOrder> stop;
  /// Absent in checkpoints, because a finished run is not resumed.
  std::optional<FinalRecord> final_record;
  /// In a synchronous run, the commit that produced this state.
  std::optional<RoundCommit> commit;
  /// The members that were declared dead for their silence and may only be partitioned. Empty in
  /// checkpoints, because restarted nodes have new ids.
  std::vector<PeerId> lost;
};

/// A complete copy of a run, which is all that a member needs to join or resume the run.
struct Snapshot {
  RunSpec spec;
  StateSnapshot state;
};

/// A member's evaluation history and its knowledge of the run's outcome. Other members fetch it
/// over TCP when a heartbeat shows that they miss history rows, the final record or the upload
/// links.
struct RunReport {
  std::vector<HistoryPoint> history;
  std::optional<FinalRecord> final_record;
  std::optional<BestModel> best_model;  ///< Present if the final record has a best_row.
  std::optional<UploadLinks> links;
};

/// Serializes a run's fixed description `spec` and its changing `state` as one Snapshot, without
/// copying them.
[[nodiscard]] Bytes encode_snapshot(const RunSpec& spec, const StateSnapshot& state);
/// Encodes or decodes a message, depending on the direction of `codec`. Decoding fails if the sizes
/// or digests in the message do not match the run's spec.
void code(Codec& codec, Snapshot& snapshot);
/// Encodes or decodes `report`, depending on the direction of `codec`. Decoding fails if it does
/// not match the run that `spec` describes.
void code(Codec& codec, RunReport& report, const RunSpec& spec);
/// Encodes or decodes `best_model`, depending on the direction of `codec`. Decoding fails if it
/// does not match the run that `spec` describes.
void code(Codec& codec, BestModel& best_model, const RunSpec& spec);

}  // namespace hogwild::sgd
