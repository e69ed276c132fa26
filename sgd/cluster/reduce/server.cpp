#include "sgd/cluster/reduce/server.hpp"

#include <algorithm>
#include <atomic>
#include <utility>
#include <vector>

#include "sgd/cluster/reduce/task_relay.hpp"
#include "sgd/input/table/fitting/shard_statistics.hpp"
#include "sgd/input/table/stats/row_evidence.hpp"
#include "sgd/job/data_summary.hpp"
#include "sgd/job/stages/pass_rounding.hpp"

namespace hogwild::sgd {
namespace {

/// Each task may be as large as the model. Further parents are refused.
constexpr std::size_t kMaxServedParents = 3;

/// Merges the `summaries` of segments. Shards, and members with different test rows, stay apart,
/// because the creator of the run checks them against each other.
void merge_statistics(std::vector<std::shared_ptr<const DataSummary>>& summaries) {
  if (summaries.size() < 2 || summaries.front()->segments.empty()) return;

  const auto inputs = std::exchange(summaries, {});
  std::map<std::uint64_t, std::vector<const DataSummary*>> groups;
  for (const auto& input : inputs) groups[input->test_fingerprint].push_back(input.get());

  for (const auto& [test_fingerprint, parts] : groups) {
    DataSummary merged = combine_summaries(parts);
    merged.fingerprint = parts.front()->fingerprint;
    merged.test_fingerprint = test_fingerprint;
    summaries.push_back(std::make_shared<const DataSummary>(std::move(merged)));
  }
}

/// Returns true if all `partitions` are segments of the local input, and `request` assumes the
/// right number of segments.
bool has_requested_segments(const LocalData& data, const PartitionSet& partitions,
                            const ReduceRequest& request) {
  const std::size_t count = data.segment_bytes.size();
  return partitions.indices.back() < count &&
         (request.segment_starts.empty() || request.segment_starts.size() == count);
}

}  // namespace

/// The request of one parent, from its first byte until the response has been sent.
struct ReduceServer::Task {
  std::shared_ptr<RpcStream> rpc_stream;
  std::optional<TaskRelay> relay;  ///< Set until the task has been decoded.
  std::optional<TreeSum> sum;      ///< Set from the decoding of the task until its total is known.
  Instant decoded_at{};
};

/// The sum over this member's own share of one task.
struct ReduceServer::Computation : OwnAnswer {
  PeerId parent = 0;
  PartitionSet partitions;
  std::shared_ptr<const ReduceRequest> request;
  std::atomic<bool> is_dropped = false;
  bool has_started = false;  ///< From then until `is_done`, `answer` belongs to another thread.
};

void ReduceServer::enter_run(RunState& state, const Coverage& coverage) {
  drop_all();
  computing_.reset();
  state_ = &state;
  coverage_ = &coverage;
  format_ = state.reduce_format();
}

void ReduceServer::accept(PeerId parent, std::shared_ptr<RpcStream> rpc_stream, Instant now) {
  const bool has_rows = coverage_ != nullptr ? coverage_->can_train() : local_.will_train();
  if (!has_rows || !local_.peers().contains(parent)) return;

  drop(parent);
  if (tasks_.size() >= kMaxServedParents) return;

  tasks_[parent] = std::make_shared<Task>();
  tasks_[parent]->relay.emplace(local_, format_, rpc_stream, now);
  tasks_[parent]->rpc_stream = std::move(rpc_stream);
}

void ReduceServer::drop(PeerId parent) {
  tasks_.erase(parent);
  if (const auto entry = computations_.extract(parent)) entry.mapped()->is_dropped = true;
}

void ReduceServer::drop_all() {
  tasks_.clear();
  while (!computations_.empty()) drop(computations_.begin()->first);
}

// Advances the tasks, each a request from this member's parent in a tree to sum over some rows. A
// task is received and relayed, decoded, summed, and answered.
void ReduceServer::on_tick(Instant now, RunOutbox& out) {
  for (auto next = tasks_.begin(); next != tasks_.end();) {
    const auto& [parent, task] = *next;
    ++next;  // drop() erases the current entry.

    const RpcStream& rpc_stream = *task->rpc_stream;
    // Only the request can stall, because a parent may leave a large answer unread for long.
    const bool is_over =
        rpc_stream.has_arrived() ? rpc_stream.is_closed() : has_ended(rpc_stream, now);
    if (is_over || !local_.peers().contains(parent)) {
      drop(parent);
    } else if (task->relay) {
      receive_task(parent, now, out);
    } else if (task->sum) {
      task->sum->on_tick(now, out);
      if (task->sum->is_idle()) respond(parent, now, out);
    }
  }

  compute_next(now, out);
}

/// Relays the new bytes of the task of `parent`. Once the task is complete, decodes it on another
/// thread, and then starts it. An invalid task is dropped.
void ReduceServer::receive_task(PeerId parent, Instant now, RunOutbox& out) {
  const std::shared_ptr<Task>& task = tasks_.at(parent);
  if (!task->relay->on_tick(now, out)) {
    drop(parent);
    return;
  }
  std::shared_ptr<const TaskRelay::Chunks> encoded = task->relay->take_task();
  if (!encoded) return;

  auto read = [chunks = std::move(encoded), format = format_]() mutable {
    auto decoded = decode<ReduceTask>(*std::exchange(chunks, nullptr), format);
    // Only another pass can reuse the pooled vectors. Otherwise, free them for the refined model.
    if (!decoded || decoded->request.kind != ReduceKind::kPass) format.pool.release();
    return decoded;
  };

  const auto start = [this, parent, weak = std::weak_ptr(task)](std::optional<ReduceTask> decoded,
                                                                Instant at, RunOutbox&) {
    if (weak.expired()) return;  // The task has been dropped in the meantime.
    if (decoded) {
      start_task(parent, std::move(*decoded), at);
    } else {
      drop(parent);
    }
  };
  local_.start_job(make_job(std::move(read), start), out);
}

/// Starts the sum over the subtree of the `decoded` task of `parent`.
void ReduceServer::start_task(PeerId parent, ReduceTask decoded, Instant now) {
  Task& task = *tasks_.at(parent);
  const auto request = std::make_shared<const ReduceRequest>(std::move(decoded.request));
  task.decoded_at = now;
  TreeSum& sum = task.sum.emplace(local_, format_, request);

  // The first share is this member's own. The relay has passed the other shares on.
  const Share& own = decoded.shares.front();
  sum.add({.shares = {own},
           .started_at = now,
           .own = start_computation(parent, own.partitions, request)});
  for (Branch& child : task.relay->take_children(now)) sum.add(std::move(child));
  task.relay.reset();
}

/// Encodes the total of the task of `parent` on another thread, and then sends it as the response.
void ReduceServer::respond(PeerId parent, Instant now, RunOutbox& out) {
  const std::shared_ptr<Task>& task = tasks_.at(parent);
  PartialSum sum = task->sum->take_total();
  sum.elapsed_s = static_cast<float>(seconds_between(task->decoded_at, now));

  auto write = [total = std::move(sum), request = task->sum->request(),
                format = format_]() mutable {
    merge_statistics(total.sums.summaries);
    if (request->pass) {
      round_pass_sums(total.sums.pass, request->pass->request, *format.spec, *format.rule,
                      format.pool);
    }
    return encode(total, *request, format);
  };
  task->sum.reset();

  const auto send = [this, parent, weak = std::weak_ptr(task)](Bytes bytes, Instant, RunOutbox&) {
    if (weak.expired()) return;  // The task has been dropped in the meantime.
    if (bytes.empty()) {
      drop(parent);  // The total is invalid, and does not encode.
    } else {
      weak.lock()->rpc_stream->send(make_body(std::move(bytes)));
    }
  };
  local_.start_job(make_job(std::move(write), send), out);
}

// ── This member's share ──

std::shared_ptr<OwnAnswer> ReduceServer::start_computation(
    PeerId parent, PartitionSet partitions, std::shared_ptr<const ReduceRequest> request) {
  const auto& work = computations_[parent] = std::make_shared<Computation>();
  work->parent = parent;
  work->partitions = std::move(partitions);
  work->request = std::move(request);
  return work;
}

/// Runs the queued computations one at a time: retires the current computation if it is done, and
/// starts or continues the next.
///
/// A computation is this member's own part of a sum that the member `parent` has requested.
void ReduceServer::compute_next(Instant now, RunOutbox& out) {
  const bool was_computing = is_computing();
  if (computing_ && computing_->is_done) {
    const auto done = std::exchange(computing_, nullptr);
    if (!done->is_dropped) computations_.erase(done->parent);
    // Keep another leader's request, so that the refinement can resume here if that leader dies.
    if (state_ != nullptr && done->parent != local_.id()) {
      state_->refinement().note_request(done->request);
    }
  }
  if (!computing_ && !computations_.empty()) computing_ = computations_.begin()->second;

  // Heartbeats tell whether this member is summing. They are rare before a run, so send one early.
  if (state_ == nullptr && is_computing() != was_computing) local_.ticks().note_change();
  if (!computing_) return;

  if (state_ != nullptr) {
    compute_reduction(computing_, out);
  } else if (computing_->request->kind == ReduceKind::kReading) {
    read_segments(*computing_, out);
  } else {
    compute_statistics(*computing_, out);
  }
  if (computing_->is_done) local_.ticks().wake_at(now);
}

/// Emits, once, the command to sum the partitions of `work` on another thread. The TreeSum that
/// shares `work` picks up the answer. There is none if this member cannot read a partition.
void ReduceServer::compute_reduction(const std::shared_ptr<Computation>& work, RunOutbox& out) {
  if (work->has_started) return;
  work->has_started = true;

  const auto compute = [work, format = format_, shard = local_.data()->shard](
                           const JobRows& rows, const PassResources& resources) {
    const std::vector<Partition> all = format.spec->partitions();
    std::vector<Partition> partitions;
    for (const std::uint32_t index : work->partitions.indices) {
      if (index >= all.size() || all[index].shard != shard) return;
      partitions.push_back(all[index]);
    }
    work->answer = answer_reduction(*work->request, *format.spec, *format.rule, rows, partitions,
                                    resources, [&] { return work->is_dropped.load(); });
  };

  const auto on_done = [work, &ticks = local_.ticks()](Instant now) {
    work->is_done = true;
    ticks.wake_at(now);
  };
  out.events.push_back(command::ComputeReduction{compute, on_done});
}

/// Answers a kReading request. The first call asks the loader to parse the segments, and the first
/// call after the loader has finished completes `work`.
void ReduceServer::read_segments(Computation& work, RunOutbox& out) {
  if (local_.awaits_data()) return;

  if (!has_requested_segments(*local_.data(), work.partitions, *work.request)) {
    work.is_done = true;  // Without an answer, the work has failed.
  } else if (!work.has_started) {
    work.has_started = true;
    local_.request_data(command::ReadSegments{work.partitions.indices}, out);
  } else {
    work.answer = ReduceAnswer();
    work.is_done = true;
  }
}

/// Answers a kStatistics request with the summary of the local data. If that summary does not match
/// the request yet, asks the loader for a new summary, and checks again on a later tick.
void ReduceServer::compute_statistics(Computation& work, RunOutbox& out) {
  if (local_.awaits_data()) return;

  const LocalData& data = *local_.data();
  const bool has_segments = has_requested_segments(data, work.partitions, *work.request);
  if (!has_segments && !data.shard) {
    work.is_done = true;  // Without an answer, the work has failed.
    return;
  }

  const bool needs_pairs = work.request->needs_class_pairs;
  const bool lacks_pairs = needs_pairs && !(data.summary && data.summary->class_pairs);

  // With --split, the summary must cover exactly the requested segments, and reflect the evidence.
  if (has_segments) {
    const std::vector<std::uint32_t>& indices = work.partitions.indices;
    const std::vector<std::uint64_t>& starts = work.request->segment_starts;
    const bool is_current =
        data.summary && data.segment_starts == starts && !lacks_pairs &&
        data.evidence_id == identify_rounds(work.request->evidence) &&
        std::ranges::equal(data.summary->segments, indices, {}, &SegmentSummary::index);
    if (!is_current) {
      local_.request_data(command::ComputeStatistics{.segments = indices,
                                                     .segment_starts = starts,
                                                     .needs_class_pairs = needs_pairs,
                                                     .evidence = work.request->evidence},
                          out);
      return;
    }
  }

  // With CSV or text shards, the members agree in several rounds on how columns become features.
  // The summary must answer the current round, which `id` identifies.
  const SharedShardStatistics& request = work.request->shard_statistics;
  if (request && data.shares_shard_statistics() &&
      request->id != data.summary->shard_statistics->id) {
    local_.request_data(command::ComputeStatistics{.segments = {}, .request = request}, out);
    return;
  }

  if (lacks_pairs) {
    local_.request_data(command::ComputeStatistics{.segments = {}, .needs_class_pairs = true}, out);
    return;
  }

  work.answer = ReduceAnswer{.summaries = {data.summary}};
  work.is_done = true;
}

}  // namespace hogwild::sgd
