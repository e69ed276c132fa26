#pragma once

#include <cstdint>
#include <optional>
#include <vector>

#include "sgd/cluster/state/run_state.hpp"

namespace hogwild::sgd {

/// Reports which members can read which training rows, and what the run is waiting for if some rows
/// have no reader. A *reader* is a live member whose rows are encoded in the run's feature order.
///
/// Invariant: nothing is cached, so all results reflect the newest heartbeats and the local data.
class Coverage {
 public:
  /// Both arguments must outlive this object.
  Coverage(const LocalMember& local, const RunState& state) : local_(local), state_(state) {}

  // ── This member's rows ──
  /// Returns true if the local rows use the run's feature order. If the rows are divided among
  /// members, that order depends on the merged statistics. Members then encode their rows only
  /// after joining the run.
  [[nodiscard]] bool has_encoded_rows() const;
  /// Returns true if this member is a reader.
  [[nodiscard]] bool can_train() const {
    return local_.will_train() && has_encoded_rows() && !is_on_standby_;
  }
  /// Returns true if this member is no reader because it is too slow; see StragglerRule.
  [[nodiscard]] bool is_on_standby() const { return is_on_standby_; }
  void set_standby(bool is_on_standby) { is_on_standby_ = is_on_standby; }
  /// Returns true if this member has test rows in the run's feature order.
  [[nodiscard]] bool can_evaluate() const;
  /// Returns true if this member must download the training rows before it can train.
  [[nodiscard]] bool awaits_download() const;

  // ── Other trainers ──
  /// Returns true while late initial members are still expected. This period lasts for
  /// kInitialMemberTimeout.
  [[nodiscard]] bool is_waiting_for_initial_members(Instant now) const;
  /// Returns true if `peer` is training in this run, or is an initial member that is still
  /// expected. Expected members are included so that the creator of a short run does not finish
  /// before the others begin.
  [[nodiscard]] bool is_trainer(PeerId id, const Peer& peer, Instant now) const;

  // ── Partitions ──
  /// Returns the run's partitions. Messages refer to a partition by its index in this list.
  [[nodiscard]] const std::vector<Partition>& partitions() const { return partitions_; }
  /// Returns all readers, which may include this member.
  [[nodiscard]] std::vector<PeerId> find_readers() const;
  /// Returns the shards that have no reader.
  [[nodiscard]] std::vector<ShardKey> find_missing_shards() const;
  /// Returns the number of rows in the missing shards, or nullopt if the run has no shards.
  [[nodiscard]] std::optional<std::uint64_t> rows_missing() const;
  /// Returns a Wait if none of the live members of the run has training rows.
  [[nodiscard]] std::optional<Wait> find_wait_for_rows() const;
  /// Returns a Wait if any partition has no reader. Training is paused in that case.
  [[nodiscard]] std::optional<Wait> find_wait_for_partitions() const;
  /// Lists the shards for the final record. A shard without a reader is marked as missing only if
  /// `has_given_up` is true, meaning that the run has stopped waiting for it.
  [[nodiscard]] std::vector<ShardResult> list_shards(bool has_given_up) const;

 private:
  const LocalMember& local_;
  const Peers& peers_ = local_.peers();
  const RunState& state_;
  std::vector<Partition> partitions_ = state_.spec().partitions();
  bool is_on_standby_ = false;
};

}  // namespace hogwild::sgd
