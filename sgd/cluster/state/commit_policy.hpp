#pragma once

#include <cstdint>
#include <optional>
#include <vector>

#include "sgd/cluster/messages/snapshot.hpp"

namespace hogwild::sgd {

/// Defines when deltas take effect: as they arrive (ImmediateCommits), or when a coordinator
/// commits their round (RoundCommits). The protocol steps that both modes share use only this
/// interface.
class CommitPolicy {
 public:
  virtual ~CommitPolicy() = default;

  /// Stores the last commit in `snapshot`, if there is one.
  virtual void save(StateSnapshot& snapshot) const = 0;
  /// Continues from `snapshot`, which has just replaced the local state.
  virtual void on_snapshot_installed(const StateSnapshot& snapshot, Instant now) = 0;
  /// Applies all received deltas. Called when this member ends the run alone.
  virtual void apply_all_deltas() = 0;

  /// Returns true if the deltas of `origin` up to `seq` have been applied, or never will be because
  /// the state is final.
  [[nodiscard]] virtual bool has_applied(OriginId origin, std::uint64_t seq) const = 0;
  /// Returns true if the other members no longer need this member in order to obtain its deltas.
  [[nodiscard]] virtual bool has_handed_over() const = 0;
  /// Returns the other members that are contributing deltas.
  [[nodiscard]] virtual std::vector<PeerId> other_trainers(Instant now) const = 0;
  /// Returns the member that commits rounds, or 0 if there is currently none. Returns nullopt in an
  /// asynchronous run.
  [[nodiscard]] virtual std::optional<PeerId> coordinator() const = 0;
  /// Returns a member that probably has the newest deltas, even if its heartbeats do not show them
  /// yet. Returns 0 if there is none.
  [[nodiscard]] virtual PeerId newest_source() const = 0;
};

}  // namespace hogwild::sgd
