#pragma once

#include <optional>

#include "sgd/cluster/end/termination.hpp"
#include "sgd/cluster/train/stop_rules.hpp"
#include "sgd/cluster/transfer/state_transfers.hpp"

namespace hogwild::sgd {

/// Synchronizes the run's results between members: the learning curve, the solver's saved pass and
/// the final record. Heartbeats carry only the most recent points of the curve and the record's id.
/// If this member is missing any other results that a peer has, it downloads a RunReport.
///
/// Invariant: once this member has a final record, only a better record can change its results.
class ReportExchange {
 public:
  /// All arguments must outlive this object.
  ReportExchange(LocalMember& local, RunState& state, StopRules& stop_rules,
                 Termination& termination)
      : local_(local), state_(state), stop_rules_(stop_rules), termination_(termination) {}

  /// Handles a `heartbeat` from a member of this run. Adopts the stop order and results that it
  /// contains, and records whether a report must be downloaded.
  void on_heartbeat(PeerId from, const Heartbeat& heartbeat, Instant now, RunOutbox& out);
  /// Returns the report to download and the members that have it, or nullopt if none is needed.
  [[nodiscard]] std::optional<FetchTarget> find_target() const;
  /// Returns a background job that decodes and adopts a downloaded report. This object must outlive
  /// the job.
  [[nodiscard]] RunJob make_decoder(TransferKind kind, FetchResult fetched);
  /// Returns an encoder for this member's own report.
  [[nodiscard]] Encoder make_encoder(TransferKind kind) const;

 private:
  [[nodiscard]] std::vector<PeerId> find_members_ahead_in_refinement() const;
  void adopt(std::optional<RunReport> report, TransferKind kind, PeerId from, Instant now,
             RunOutbox& out);

  LocalMember& local_;
  RunState& state_;
  StopRules& stop_rules_;
  Termination& termination_;
  /// True if a peer has a longer history, or a final record that this member should adopt.
  bool needs_report_ = false;
  /// True if a full report is needed, because a brief report referred to an unknown model.
  bool needs_full_report_ = false;
};

}  // namespace hogwild::sgd
