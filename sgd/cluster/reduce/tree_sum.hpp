#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <vector>

#include "sgd/cluster/transfer/transfer.hpp"

namespace hogwild::sgd {

/// The sum over this member's own share.
struct OwnAnswer {
  bool is_done = false;
  std::optional<ReduceAnswer> answer;  ///< Absent after a failure. Read it only if `is_done`.
};

/// One term of a TreeSum: this member's own share, or the subtree of a child.
struct Branch {
  Subtree shares;
  Instant started_at;
  std::shared_ptr<OwnAnswer> own{};         ///< Set for this member's share.
  std::shared_ptr<RpcStream> rpc_stream{};  ///< Set for a child.
  /// The time for which the answer was awaited, without the time for which it was held back.
  double waited_s = 0;
  std::optional<Instant> waits_since = started_at;  ///< The end of `waited_s`, while it grows.

  /// Returns the member at the top of this branch.
  [[nodiscard]] PeerId member() const { return shares.front().member; }
  /// Returns true if the whole answer is here.
  [[nodiscard]] bool is_answered() const {
    return own ? own->is_done && own->answer : rpc_stream->has_arrived();
  }
  /// Returns true if the answer has at least begun to arrive.
  [[nodiscard]] bool is_computed() const {
    return is_answered() || (rpc_stream && rpc_stream->buffered_bytes() > 0);
  }
  /// Returns true if no answer will come: the computation or the connection has failed, the member
  /// is gone, or the answer has stalled after its first bytes.
  [[nodiscard]] bool has_failed(const Peers& peers, Instant now) const;
  /// Brings `waited_s` up to date. Call it after each change of the stream.
  void update_wait(Instant now);
};

/// The shares of a Branch that has ended, in their original order.
struct BranchResult {
  Subtree added;
  Subtree missing;
};

/// Cuts `shares` into at most `count` subtrees of nearly equal size.
[[nodiscard]] std::vector<Subtree> split_into_subtrees(std::span<const Share> shares,
                                                       std::size_t count);

/// One member's node in the tree of a reduction, be it the root, an inner node or a leaf. It sends
/// the request to its children, and adds up the answers. It never asks twice.
///
/// Answers are added in the order of their branches, so equal trees give equal bits.
///
/// Thread safety: network thread only.
class TreeSum {
 public:
  /// Decides whether a child's answer for some shares counts. It runs in one job at a time.
  using Validator = std::function<bool(const Subtree&, const ReduceAnswer&)>;

  /// `local` must outlive this object.
  TreeSum(LocalMember& local, ReduceFormat format, std::shared_ptr<const ReduceRequest> request,
          Validator is_valid = {});

  /// Connects to the first member of `shares`. Its answer counts if the result is passed to add().
  [[nodiscard]] Branch connect(Subtree shares, Instant now, RunOutbox& out);
  /// Sends its task to `branch`, if that is due and the request has been encoded.
  void send_task(const Branch& branch, RunOutbox& out);
  void add(Branch branch) { branches_.push_back(std::move(branch)); }
  /// Removes and returns the branches that satisfy `predicate`. Their answers will not count.
  [[nodiscard]] std::vector<Branch> remove_if(const std::function<bool(const Branch&)>& predicate);
  /// Sends the tasks, and adds the answers. Returns the branches that have ended since last time.
  std::vector<BranchResult> on_tick(Instant now, RunOutbox& out);

  [[nodiscard]] const std::shared_ptr<const ReduceRequest>& request() const;
  /// Returns the branches whose answers are not yet being added.
  [[nodiscard]] const std::vector<Branch>& branches() const { return branches_; }
  /// Returns true if on_tick() has reported the end of all branches.
  [[nodiscard]] bool is_idle() const { return branches_.empty() && adding_ == 0; }
  /// Moves the total out of this object. REQUIRES: is_idle().
  [[nodiscard]] PartialSum take_total();

 private:
  struct State;

  void advance_children(Instant now, RunOutbox& out);
  void add_answers(RunOutbox& out);

  LocalMember& local_;
  std::shared_ptr<State> state_;  ///< Shared with the jobs, which may outlive this object.
  std::vector<Branch> branches_;
  std::size_t adding_ = 0;  ///< The number of answers that a job is adding.
  bool is_encoding_started_ = false;
};

}  // namespace hogwild::sgd
