#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <vector>

#include "sgd/cluster/reduce/tree_sum.hpp"

namespace hogwild::sgd {

/// Receives one task from this member's parent in a reduction tree, and passes it on to the
/// member's children while it is still arriving. All levels of the tree thus receive the weights at
/// the same time, and only the coordinator encodes them.
///
/// An encoded task consists of the shares of a subtree, followed by the request. Each child gets
/// the shares of its own subtree, and the unchanged bytes of the request. A child's task ends only
/// after the parent's task has ended, so a child never mistakes a part of a request for the whole.
/// Destroying the relay closes the connections to the children, which then drop their tasks too.
///
/// The relay keeps the whole task, so a slow child holds up neither its parent nor its siblings.
///
/// Thread safety: network thread only.
class TaskRelay {
 public:
  using Chunks = std::vector<Bytes>;

  /// Starts to receive a task for `format` from `parent`. `local` must outlive this object.
  TaskRelay(LocalMember& local, ReduceFormat format, std::shared_ptr<RpcStream> parent,
            Instant now);

  /// Forwards the bytes that have arrived. Returns false if they cannot be a valid task.
  [[nodiscard]] bool on_tick(Instant now, RunOutbox& out);

  /// Returns the encoded ReduceTask, which any thread may read. Returns it only once, and null
  /// until on_tick() has received all of it.
  [[nodiscard]] std::shared_ptr<const Chunks> take_task();
  /// Returns the branches of the children. Their time starts `now`, because they are not to blame
  /// for the time that the task took to get here. REQUIRES: take_task() has returned the task.
  [[nodiscard]] std::vector<Branch> take_children(Instant now);

 private:
  struct Child {
    Branch branch;
    std::uint64_t shares_bytes = 0;  ///< The size of the shares at the start of the child's task.
  };

  void receive_chunks();
  void connect_children(Instant now, RunOutbox& out);

  LocalMember& local_;
  ReduceFormat format_;
  std::uint64_t max_bytes_;
  std::shared_ptr<RpcStream> parent_;
  /// The task so far. The streams of the children share it. Null after take_task().
  std::shared_ptr<Chunks> chunks_ = std::make_shared<Chunks>();
  std::uint64_t received_bytes_ = 0;
  bool is_complete_ = false;
  /// The position of the request in the task. It is known as soon as the shares have arrived.
  std::optional<std::uint64_t> request_offset_;
  std::vector<Child> children_;
};

}  // namespace hogwild::sgd
