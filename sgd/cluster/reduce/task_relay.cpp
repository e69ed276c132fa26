#include "sgd/cluster/reduce/task_relay.hpp"

#include <cstddef>
#include <span>
#include <utility>

namespace hogwild::sgd {
namespace {

/// A generous limit for the encoded shares, which take four bytes per partition.
constexpr std::uint64_t kMaxSharesBytes = 4U << 20U;
/// Fewer bytes stay in the parent's stream, which merges them. Otherwise, a parent could send many
/// tiny chunks, which would take far more memory than their bytes.
constexpr std::uint64_t kMinRelayedBytes = 16U << 10U;

/// Returns a generous limit for the size of a task, which holds a recipe, a model, or a part
/// of the solver's state.
std::uint64_t find_max_task_bytes(const ReduceFormat& format) {
  if (!format.spec) return 256U << 20U;
  return (16U << 20U) + 2 * sizeof(double) * format.spec->layout().sum_count() +
         estimate_refinement_bytes(*format.spec);
}

/// The Body of a child's task: its encoded shares, followed by the request in the parent's task.
struct RelayedTask {
  Bytes shares;
  std::shared_ptr<const TaskRelay::Chunks> parent_task;  ///< It grows while it is being sent.
  std::uint64_t request_offset = 0;                      ///< In `parent_task`.
  std::size_t chunk_index = 0;                           ///< The chunk that is being sent.
  std::uint64_t chunk_offset = 0;                        ///< Its position in `parent_task`.

  /// REQUIRES: `offset` is not lower than in the previous call.
  std::span<const std::byte> operator()(std::uint64_t offset) {
    if (offset < shares.size()) return std::span(shares).subspan(offset);

    const std::uint64_t position = request_offset + offset - shares.size();
    for (; chunk_index < parent_task->size(); ++chunk_index) {
      const std::span<const std::byte> chunk = (*parent_task)[chunk_index];
      if (position < chunk_offset + chunk.size()) return chunk.subspan(position - chunk_offset);
      chunk_offset += chunk.size();
    }
    return {};
  }
};

}  // namespace

TaskRelay::TaskRelay(LocalMember& local, ReduceFormat format, std::shared_ptr<RpcStream> parent,
                     Instant now)
    : local_(local),
      format_(std::move(format)),
      max_bytes_(find_max_task_bytes(format_)),
      parent_(std::move(parent)) {
  parent_->set_capacity(max_bytes_, now);
}

bool TaskRelay::on_tick(Instant now, RunOutbox& out) {
  const bool has_news = parent_->has_arrived() || parent_->buffered_bytes() >= kMinRelayedBytes;
  if (has_news && !is_complete_) {
    receive_chunks();
    if (received_bytes_ > max_bytes_) return false;
    if (!request_offset_) connect_children(now, out);
  }
  if (!request_offset_) return !is_complete_ && received_bytes_ <= kMaxSharesBytes;

  const std::uint64_t request_bytes = received_bytes_ - *request_offset_;
  for (const Child& child : children_) {
    RpcStream& rpc_stream = *child.branch.rpc_stream;
    rpc_stream.limit_sending(is_complete_ ? RpcStream::kMaxCapacity
                                          : child.shares_bytes + request_bytes);
    // A child may answer before this member has decoded the task. That answer has not stalled.
    rpc_stream.set_capacity(kMaxChunkBytes, now);
  }
  return true;
}

void TaskRelay::receive_chunks() {
  received_bytes_ += parent_->buffered_bytes();
  for (Bytes& chunk : parent_->take_chunks()) chunks_->push_back(std::move(chunk));
  is_complete_ = parent_->has_arrived();
}

/// Divides the shares of the other live members among the children, and starts their tasks. Does
/// nothing if the shares are incomplete or invalid.
void TaskRelay::connect_children(Instant now, RunOutbox& out) {
  ByteReader reader(*chunks_);
  Codec codec(reader);
  Subtree shares;
  code(codec, shares);
  if (!codec.ok()) return;
  const std::uint64_t request_offset = received_bytes_ - reader.remaining();
  request_offset_ = request_offset;

  shares.erase(shares.begin());  // The first share is this member's own.
  std::erase_if(shares, [&](const Share& each) { return !local_.peers().contains(each.member); });

  const std::size_t children = count_children(format_, local_.peers(), /*is_root=*/false);
  for (Subtree& subtree : split_into_subtrees(shares, children)) {
    RelayedTask task{
        .shares = encode(subtree), .parent_task = chunks_, .request_offset = request_offset};
    children_.push_back({.branch = connect_branch(local_, format_, std::move(subtree), now, out),
                         .shares_bytes = task.shares.size()});
    children_.back().branch.rpc_stream->send(std::move(task));
  }
}

std::shared_ptr<const TaskRelay::Chunks> TaskRelay::take_task() {
  return is_complete_ ? std::exchange(chunks_, nullptr) : nullptr;
}

std::vector<Branch> TaskRelay::take_children(Instant now) {
  std::vector<Branch> branches;
  for (Child& child : std::exchange(children_, {})) {
    child.branch.started_at = now;
    child.branch.waits_since = now;
    branches.push_back(std::move(child.branch));
  }
  return branches;
}

}  // namespace hogwild::sgd
