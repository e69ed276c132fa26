#pragma once

#include <cstdint>
#include <map>
#include <optional>

#include "sgd/run/state/run_context.hpp"

namespace hogwild::sgd {

/// Combines the members' test results if each holds out rows of its own (--shard --test N%).
///
/// These rows never leave their node. So every member evaluates the final state on its own rows,
/// and the leader fetches the results and merges them into the final record. In other runs, this
/// class does nothing.
///
/// Thread safety: network thread only.
class Holdouts {
 public:
  /// `run` must outlive this object.
  explicit Holdouts(RunContext& run) : run_(run) {}

  /// Starts to evaluate the current state on the local test rows, unless that has been done. Call
  /// it when all members have stopped with the same deltas.
  void evaluate_if_due(Instant now, RunOutbox& out);
  /// Stores the `report` of that evaluation.
  void on_evaluated(const EvaluationReport& report, Instant now);
  /// Returns this member's result, if it has one.
  [[nodiscard]] const std::optional<HoldoutResult>& local_result() const { return local_result_; }

  /// Returns the members that have stopped with the same deltas, and whose results are missing.
  [[nodiscard]] std::vector<PeerId> list_missing(Instant now) const;
  /// Returns a member whose result for the current state is ready to be fetched, or 0.
  [[nodiscard]] PeerId next_source() const;
  /// Stores the `result` of the member `from`.
  void store(PeerId from, HoldoutResult result) {
    results_.insert_or_assign(from, std::move(result));
  }
  /// Returns `report`, this member's final evaluation, merged with the results of the others.
  [[nodiscard]] EvaluationReport merge_into(EvaluationReport report) const;

 private:
  [[nodiscard]] bool is_missing(PeerId id, const Peer& peer, Instant now) const;
  [[nodiscard]] bool has_result_of(PeerId id) const;

  RunContext& run_;
  std::uint64_t evaluated_hash_ = 0;  ///< The applied hash when the local evaluation began.
  std::optional<HoldoutResult> local_result_;
  std::map<PeerId, HoldoutResult> results_;
};

}  // namespace hogwild::sgd
