#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <vector>

#include "sgd/cluster/transfer/transfer.hpp"

namespace hogwild::sgd {

/// The result of summing this member's own share.
struct OwnAnswer {
  bool is_done = false;
  /// The sum, or nullopt if the computation failed. Valid only if `is_done` is true.
  std::optional<ReduceAnswer> answer;
};

/// One term of a TreeSum: this member's own share, or the subtree of a child.
struct Branch {
  Subtree shares;
  Instant started_at;
  /// The local result, if this branch is this member's own share.
  std::shared_ptr<OwnAnswer> own{};
  /// The connection to the child, if this branch is a child's subtree.
  std::shared_ptr<RpcStream> rpc_stream{};
  /// Time spent waiting for the answer, excluding any time when this member's receive buffer was
  /// full.
  double waited_s = 0;
  /// While the wait is being timed, the time at which `waited_s` was last updated. Otherwise
  /// nullopt.
  std::optional<Instant> waits_since = started_at;

  /// Returns the member at the top of this branch.
  [[nodiscard]] PeerId member() const { return shares.front().member; }
  /// Returns true if the complete answer has arrived.
  [[nodiscard]] bool is_answered() const {
    return own ? own->is_done && own->answer : rpc_stream->has_arrived();
  }
  /// Returns true if all or part of the answer has arrived.
  [[nodiscard]] bool is_computed() const {
    return is_answered() || (rpc_stream && rpc_stream->buffered_bytes() > 0);
  }
  /// Returns true if no answer will arrive, because the computation or connection failed, the
  /// member is gone, or the answer stalled after its first bytes.
  [[nodiscard]] bool has_failed(const Peers& peers, Instant now) const;
  /// Updates `waited_s`. Call this whenever the state of the stream changes.
  void update_wait(Instant now);
};

/// The outcome of a finished Branch: which shares were added to the total, and which are missing.
/// Both lists keep the original order.
struct BranchResult {
  Subtree added;
  Subtree missing;
};

/// Returns the most children that a member with these `peers` has in a reduction for `format`.
/// Members need not agree on it, because each divides only its own subtree.
[[nodiscard]] std::size_t count_children(const ReduceFormat& format, const Peers& peers,
                                         bool is_root);

/// Splits `shares` into at most `count` subtrees of nearly equal size.
[[nodiscard]] std::vector<Subtree> split_into_subtrees(std::span<const Share> shares,
                                                       std::size_t count);

/// Connects to the first member of `shares`. The member's answer is included in a total only if the
/// returned branch is passed to TreeSum::add().
[[nodiscard]] Branch connect_branch(LocalMember& local, const ReduceFormat& format, Subtree shares,
                                    Instant now, RunOutbox& out);

/// One member's node in a reduction tree, which may be the root, an inner node or a leaf. It adds
/// up the answers of its children. At the root, it also sends them the request, which a TaskRelay
/// does at the other nodes. It never retries a request.
///
/// Answers are added in branch order, so identical trees produce bit-identical results.
///
/// Thread safety: network thread only.
class TreeSum {
 public:
  /// Decides whether to accept a child's answer for the given shares. It is called from only one
  /// background job at a time.
  using Validator = std::function<bool(const Subtree&, const ReduceAnswer&)>;

  /// `local` must outlive this object.
  TreeSum(LocalMember& local, ReduceFormat format, std::shared_ptr<const ReduceRequest> request,
          Validator is_valid = {});

  /// Sends the task for `branch`, if it is due and the request has been encoded.
  void send_task(const Branch& branch, RunOutbox& out);
  void add(Branch branch) { branches_.push_back(std::move(branch)); }
  /// Removes and returns the branches that satisfy `predicate`. Their answers will be ignored.
  [[nodiscard]] std::vector<Branch> remove_if(const std::function<bool(const Branch&)>& predicate);
  /// Sends tasks and adds up answers. Returns the branches that have finished since the last call.
  std::vector<BranchResult> on_tick(Instant now, RunOutbox& out);

  [[nodiscard]] const std::shared_ptr<const ReduceRequest>& request() const;
  /// Returns the pending branches, excluding any whose answers are already being added to the
  /// total.
  [[nodiscard]] const std::vector<Branch>& branches() const { return branches_; }
  /// Returns true if on_tick() has reported all branches as finished.
  [[nodiscard]] bool is_idle() const { return branches_.empty() && adding_ == 0; }
  /// Moves the total out of this object. REQUIRES: is_idle().
  [[nodiscard]] PartialSum take_total();

 private:
  struct State;

  void advance_children(Instant now, RunOutbox& out);
  void add_answers(RunOutbox& out);

  LocalMember& local_;
  std::shared_ptr<State> state_;  ///< Shared with background jobs, which may outlive this object.
  std::vector<Branch> branches_;
  std::size_t adding_ = 0;  ///< The number of answers that a background job is currently adding.
  bool is_encoding_started_ = false;
};

}  // namespace hogwild::sgd
