#include "sgd/cluster/reduce/tree_sum.hpp"

#include <algorithm>
#include <cassert>
#include <chrono>
#include <iterator>
#include <utility>

namespace hogwild::sgd {
namespace {

/// The answer of a branch, on its way into the total.
struct BranchAnswer {
  Subtree shares;
  std::vector<Bytes> chunks;        ///< The response of a child.
  std::optional<ReduceAnswer> own;  ///< The answer of this member.
  float elapsed_s;                  ///< See Branch::waited_s.
};

/// Appends to `times` how long each member in `added` took, so that the root of the tree can find
/// slow members. `answer` is this member's own, or comes from a direct child in the tree, and then
/// covers the members below that child too. `sum` is its decoded content.
void append_times(const BranchAnswer& answer, const PartialSum& sum, const Subtree& added,
                  std::vector<ShareTime>& times) {
  const PeerId child = answer.shares.front().member;
  if (answer.own) {
    times.push_back({.member = child, .computing_s = answer.elapsed_s});
    return;
  }

  for (const Share& share : added) {
    const auto reported = std::ranges::find(sum.times, share.member, &ShareTime::member);
    if (reported == sum.times.end()) continue;

    ShareTime& time = times.emplace_back(*reported);
    if (time.member == child) {
      // The transfer took as long as this member has waited, less the time that the child needed.
      time.transfer_s = std::max(0.0F, answer.elapsed_s - sum.elapsed_s);
    } else if (time.parent == 0) {
      time.parent = child;  // In the child's answer, the parent 0 stands for the child itself.
    }
  }
}

/// Returns the Body of the task for `shares`, with the encoded `request`.
///
/// A member relays only whole chunks, so each level of the tree lags one chunk behind its parent.
/// The chunks are therefore a small part of the request, unless their overhead would dominate.
Body make_task_body(const Subtree& shares, const std::shared_ptr<const Bytes>& request) {
  constexpr std::size_t kWantedChunks = 8;
  constexpr std::size_t kMinChunkBytes = 32U << 10U;

  Body whole = make_body(encode(shares), request);
  if (shares.size() == 1) return whole;
  const std::size_t chunk_bytes = std::max(kMinChunkBytes, request->size() / kWantedChunks + 1);
  return [whole = std::move(whole), chunk_bytes](std::uint64_t offset) {
    const std::span<const std::byte> rest = whole(offset);
    return rest.first(std::min(rest.size(), chunk_bytes));
  };
}

}  // namespace

bool Branch::has_failed(const Peers& peers, Instant now) const {
  if (is_answered()) return false;
  if (own) return own->is_done;
  if (!peers.contains(member())) return true;
  return is_computed() ? has_ended(*rpc_stream, now) : rpc_stream->is_closed();
}

void Branch::update_wait(Instant now) {
  if (waits_since) waited_s += seconds_between(*waits_since, now);
  const bool is_waiting = !is_answered() && (own || rpc_stream->has_room());
  waits_since = is_waiting ? std::optional(now) : std::nullopt;
}

// A pass of a large model takes as long as the copies of its vectors that cross one link, so two
// children are fastest. With a small model or distant members, the round trips of each level take
// longer than the bytes, which favours a shallow tree.
std::size_t count_children(const ReduceFormat& format, const Peers& peers, bool is_root) {
  constexpr std::size_t kMinWeightsForBinaryTree = 1U << 16U;
  constexpr double kWeightsPerSecond = 3e7;  // floats on a link of 1 Gbit/s
  const std::size_t weights = format.spec ? format.spec->layout().sum_count() : 0;
  const std::chrono::duration<double> sending_time(static_cast<double>(weights) /
                                                   kWeightsPerSecond);

  // Only the best round trips count, because a full link or a busy CPU prolongs the others.
  const bool has_near_peer =
      !peers.filter([&](const Peer& peer) { return peer.best_round_trip < sending_time; }).empty();
  if (weights >= kMinWeightsForBinaryTree && has_near_peer) return 2;
  return is_root ? kTreeDegree : kTreeDegree - 1;
}

Branch connect_branch(LocalMember& local, const ReduceFormat& format, Subtree shares, Instant now,
                      RunOutbox& out) {
  Branch branch{std::move(shares), now};
  branch.rpc_stream =
      start_request(local, branch.member(), {TransferKind::kReduction, format.run()}, now, out);
  branch.rpc_stream->set_capacity(kMaxChunkBytes, now);
  return branch;
}

std::vector<Subtree> split_into_subtrees(std::span<const Share> shares, std::size_t count) {
  std::vector<Subtree> subtrees;
  while (!shares.empty()) {
    // size = ⌈remaining shares / remaining subtrees⌉
    const std::size_t remaining = count - subtrees.size();
    const std::span first = shares.first((shares.size() + remaining - 1) / remaining);
    subtrees.emplace_back(first.begin(), first.end());
    shares = shares.subspan(first.size());
  }
  return subtrees;
}

struct TreeSum::State {
  ReduceFormat format;
  std::shared_ptr<const ReduceRequest> request;
  Validator is_valid;
  std::shared_ptr<const Bytes> encoded_request{};
  std::vector<BranchResult> results{};  ///< Set when a job has added its answers.
  PartialSum total{};                   ///< Belongs to that job while it runs.

  /// Adds `answer` to the total if it is valid, and covers only whole shares of its branch.
  ///
  /// A share is the partitions that one member was asked to sum. The answer is either this member's
  /// `own`, or the encoded sum of a child in the tree and of the members below that child.
  BranchResult add(BranchAnswer answer) {
    auto sum = answer.own ? PartialSum{answer.shares.front().partitions, std::move(*answer.own)}
                          : decode<PartialSum>(std::exchange(answer.chunks, {}), *request, format);
    if (!sum) {
      // Decoding has failed, and may have left buffers in the pool.
      format.pool.release();  // The pool would keep vectors of a wrong size for good.
      return {.added = {}, .missing = answer.shares};
    }

    // A child leaves out the shares of failed members. Find the shares that the answer includes.
    BranchResult result;
    std::vector<std::uint32_t> covered;
    for (const Share& share : answer.shares) {
      const std::vector<std::uint32_t>& indices = share.partitions.indices;
      // One partition stands for its whole share here. The others are checked below.
      const bool is_covered = std::ranges::binary_search(sum->covered.indices, indices.front());
      if (is_covered) {
        result.added.push_back(share);
        std::ranges::copy(indices, std::back_inserter(covered));
      } else {
        result.missing.push_back(share);
      }
    }

    // The answer must cover exactly the partitions of these shares.
    std::ranges::sort(covered);
    const bool needs_validation = !answer.own && is_valid != nullptr;  // The callback is optional.
    if (covered != sum->covered.indices ||
        (needs_validation && !is_valid(result.added, sum->sums))) {
      return {.added = {}, .missing = answer.shares};
    }

    total.sums.add(std::move(sum->sums));
    append_times(answer, *sum, result.added, total.times);
    std::ranges::copy(covered, std::back_inserter(total.covered.indices));
    return result;
  }
};

TreeSum::TreeSum(LocalMember& local, ReduceFormat format,
                 std::shared_ptr<const ReduceRequest> request, Validator is_valid)
    : local_(local),
      state_(std::make_shared<State>(
          State{std::move(format), std::move(request), std::move(is_valid)})) {}

const std::shared_ptr<const ReduceRequest>& TreeSum::request() const { return state_->request; }

void TreeSum::send_task(const Branch& branch, RunOutbox& out) {
  if (branch.own || branch.rpc_stream->has_body()) return;
  if (state_->encoded_request) {
    branch.rpc_stream->send(make_task_body(branch.shares, state_->encoded_request));
    return;
  }

  // The first child starts the job that encodes the request for all children.
  if (is_encoding_started_) return;
  is_encoding_started_ = true;
  const auto write = [state = state_] { return encode(*state->request, state->format); };
  const auto keep = [state = state_](Bytes bytes, Instant, RunOutbox&) {
    state->encoded_request = std::make_shared<const Bytes>(std::move(bytes));
  };
  local_.start_job(make_job(write, keep), out);
}

std::vector<Branch> TreeSum::remove_if(const std::function<bool(const Branch&)>& predicate) {
  std::vector<Branch> removed;
  std::vector<Branch> kept;
  for (Branch& branch : branches_) {
    if (predicate(branch)) {
      removed.push_back(std::move(branch));
    } else {
      kept.push_back(std::move(branch));
    }
  }
  branches_ = std::move(kept);
  return removed;
}

// Advances the branches: this member's own sum, and the requests to its children in the tree. For
// each branch that has ended, returns whose parts (shares) were added, and whose are missing.
std::vector<BranchResult> TreeSum::on_tick(Instant now, RunOutbox& out) {
  // Take the results that add_answers() has left. An answer that added nothing was invalid.
  std::vector<BranchResult> results = std::exchange(state_->results, {});
  adding_ -= results.size();
  for (const auto& [added, missing] : results) {
    if (added.empty()) out.events.push_back(notice::InvalidObject{missing.front().member, "sum"});
  }

  // All shares of a failed branch are missing.
  Peers& peers = local_.peers();
  std::vector<Branch> failed =
      remove_if([&](const Branch& branch) { return branch.has_failed(peers, now); });
  for (Branch& branch : failed) {
    peers.record_response(branch.member(), /*is_success=*/false, now);
    results.push_back({.added = {}, .missing = std::move(branch.shares)});
  }

  advance_children(now, out);
  for (Branch& branch : branches_) branch.update_wait(now);
  add_answers(out);
  return results;
}

/// Sends the children their tasks, and lets their answers in. To limit the memory, only the answers
/// that are next to be added are read in full. Statistics are exempt, because they are all kept
/// anyway.
void TreeSum::advance_children(Instant now, RunOutbox& out) {
  const bool is_statistics = !state_->format.spec;
  std::size_t answers_ahead = adding_;
  for (const Branch& branch : branches_) {
    if (branch.own) continue;
    send_task(branch, out);

    const bool may_read_all = answers_ahead < kMaxHeldAnswers || is_statistics;
    branch.rpc_stream->set_capacity(may_read_all ? RpcStream::kMaxCapacity : kMaxChunkBytes, now);
    if (branch.is_answered()) {
      local_.peers().record_response(branch.member(), /*is_success=*/true, now);
    }
    ++answers_ahead;
  }
}

/// Starts a background job that adds answers to the total, unless such a job is running. It takes
/// only the branches before the first unanswered branch, so that the order of the floating-point
/// additions is fixed.
void TreeSum::add_answers(RunOutbox& out) {
  const auto end = std::ranges::find_if_not(branches_, &Branch::is_answered);
  const bool is_job_running = adding_ > 0;
  if (end == branches_.begin() || is_job_running) return;

  // This member's own answer is an object. Another member's answer is still encoded in chunks.
  std::vector<BranchAnswer> answers;
  for (Branch& branch : std::span(branches_.begin(), end)) {
    answers.push_back(
        {.shares = std::move(branch.shares),
         .chunks = branch.own ? std::vector<Bytes>() : branch.rpc_stream->take_chunks(),
         .own = branch.own ? std::move(branch.own->answer) : std::nullopt,
         .elapsed_s = static_cast<float>(branch.waited_s)});
  }
  branches_.erase(branches_.begin(), end);
  adding_ = answers.size();

  auto work = [answers = std::move(answers), state = state_]() mutable {
    std::vector<BranchResult> results;
    for (BranchAnswer& answer : answers) results.push_back(state->add(std::move(answer)));
    return results;
  };
  // The next on_tick() returns these results to its caller, and resets `adding_`.
  const auto keep = [state = state_](std::vector<BranchResult> results, Instant, RunOutbox&) {
    state->results = std::move(results);
  };
  local_.start_job(make_job(std::move(work), keep), out);
}

PartialSum TreeSum::take_total() {
  assert(is_idle());
  std::ranges::sort(state_->total.covered.indices);
  return std::move(state_->total);
}

}  // namespace hogwild::sgd
