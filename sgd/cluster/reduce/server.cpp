#include "sgd/cluster/reduce/server.hpp"

#include <algorithm>
#include <atomic>
#include <utility>
#include <vector>

#include "sgd/table/fitting/shard_statistics.hpp"

namespace hogwild::sgd {
namespace {

/// Each task may be as large as the model. Further parents are refused.
constexpr std::size_t kMaxServedParents = 3;

/// Returns a generous limit for the size of a task, which holds a recipe, a model, or a part
/// of the solver's state.
std::uint64_t find_max_task_bytes(const ReduceFormat& format) {
  if (!format.spec) return 256U << 20U;
  return (16U << 20U) + 2 * sizeof(double) * format.spec->layout().sum_count() +
         estimate_finish_bytes(*format.spec);
}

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

}  // namespace

struct ReduceServer::Task {
  std::shared_ptr<RpcStream> rpc_stream;
  bool has_started = false;
  std::optional<TreeSum> sum;  ///< Set from the decoding of the task until its total is known.
  Instant decoded_at{};
};

struct ReduceServer::Computation : OwnAnswer {
  PeerId parent = 0;
  PartitionSet partitions;
  std::shared_ptr<const ReduceRequest> request;
  std::atomic<bool> is_dropped = false;
  bool has_started = false;  ///< From then until `is_done`, `answer` belongs to another thread.
};

void ReduceServer::enter_run(RunContext& run) {
  drop_all();
  computing_.reset();
  run_ = &run;
  format_ = run.reduce_format();
}

void ReduceServer::accept(PeerId parent, std::shared_ptr<RpcStream> rpc_stream, Instant now) {
  const bool has_rows = run_ != nullptr ? run_->can_train() : local_.will_train();
  if (!has_rows || !local_.peers().contains(parent)) return;
  drop(parent);
  if (tasks_.size() >= kMaxServedParents) return;
  rpc_stream->set_capacity(find_max_task_bytes(format_), now);
  tasks_[parent] = std::make_shared<Task>();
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

void ReduceServer::on_tick(Instant now, RunOutbox& out) {
  for (auto next = tasks_.begin(); next != tasks_.end();) {
    const auto& [parent, task] = *next++;
    const RpcStream& rpc_stream = *task->rpc_stream;
    // Only the request can stall, because a parent may leave a large answer unread for long.
    const bool is_over =
        rpc_stream.has_arrived() ? rpc_stream.is_closed() : has_ended(rpc_stream, now);
    if (is_over || !local_.peers().contains(parent)) {
      drop(parent);
    } else if (rpc_stream.has_arrived() && !std::exchange(task->has_started, true)) {
      decode_task(parent, out);
    } else if (task->sum) {
      task->sum->on_tick(now, out);
      if (task->sum->is_idle()) respond(parent, now, out);
    }
  }
  compute_next(now, out);
}

void ReduceServer::decode_task(PeerId parent, RunOutbox& out) {
  const std::shared_ptr<Task>& task = tasks_.at(parent);
  auto read = [chunks = task->rpc_stream->take_chunks(), format = format_]() mutable {
    auto decoded = decode<ReduceTask>(std::exchange(chunks, {}), format);
    // Only a further pass can reuse the spare vectors. The finished model needs their memory.
    if (!decoded || decoded->request.kind != ReduceKind::kPass) format.pool.release();
    return decoded;
  };
  const auto start = [this, parent, weak = std::weak_ptr(task)](std::optional<ReduceTask> decoded,
                                                                Instant now, RunOutbox& later) {
    if (weak.expired()) return;
    decoded ? start_task(parent, std::move(*decoded), now, later) : drop(parent);
  };
  local_.start_job(make_job(std::move(read), start), out);
}

void ReduceServer::start_task(PeerId parent, ReduceTask decoded, Instant now, RunOutbox& out) {
  const auto request = std::make_shared<const ReduceRequest>(std::move(decoded.request));
  tasks_.at(parent)->decoded_at = now;
  TreeSum& sum = tasks_.at(parent)->sum.emplace(local_, format_, request);
  Subtree& shares = decoded.shares;
  sum.add({{shares.front()}, now, start_computation(parent, shares.front().partitions, request)});
  shares.erase(shares.begin());
  std::erase_if(shares,
                [this](const Share& each) { return !local_.peers().contains(each.member); });
  for (Subtree& subtree : split_into_subtrees(shares, kTreeDegree - 1)) {
    sum.add(sum.connect(std::move(subtree), now, out));
  }
}

void ReduceServer::respond(PeerId parent, Instant now, RunOutbox& out) {
  const std::shared_ptr<Task>& task = tasks_.at(parent);
  PartialSum sum = task->sum->take_total();
  sum.elapsed_s = static_cast<float>(seconds_between(task->decoded_at, now));
  auto write = [total = std::move(sum), request = task->sum->request(),
                format = format_]() mutable {
    merge_statistics(total.sums.summaries);
    return encode(total, *request, format);
  };
  task->sum.reset();
  const auto send = [this, parent, weak = std::weak_ptr(task)](Bytes bytes, Instant, RunOutbox&) {
    if (weak.expired()) return;
    bytes.empty() ? drop(parent) : weak.lock()->rpc_stream->send(make_body(std::move(bytes)));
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

void ReduceServer::compute_next(Instant now, RunOutbox& out) {
  const bool was_computing = is_computing();
  if (computing_ && computing_->is_done) {
    const auto done = std::exchange(computing_, nullptr);
    if (!done->is_dropped) computations_.erase(done->parent);
    if (run_ != nullptr && done->parent != local_.id()) run_->finish().note_request(done->request);
  }
  if (!computing_ && !computations_.empty()) computing_ = computations_.begin()->second;
  // Heartbeats are rare before a run.
  if (run_ == nullptr && is_computing() != was_computing) local_.ticks().note_change();
  if (!computing_) return;
  run_ != nullptr ? compute_reduction(computing_, out) : compute_statistics(*computing_, out);
  if (computing_->is_done) local_.ticks().wake_at(now);
}

void ReduceServer::compute_reduction(const std::shared_ptr<Computation>& work, RunOutbox& out) {
  if (std::exchange(work->has_started, true)) return;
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

// Runs on each tick, until the loader has done all that the request needs.
void ReduceServer::compute_statistics(Computation& work, RunOutbox& out) {
  if (local_.awaits_data()) return;
  const LocalData& data = *local_.data();
  const std::vector<std::uint32_t>& indices = work.partitions.indices;
  const std::vector<std::uint64_t>& starts = work.request->segment_starts;
  const bool has_segments = indices.back() < data.segment_bytes.size() &&
                            (starts.empty() || starts.size() == data.segment_bytes.size());
  if (work.request->kind == ReduceKind::kReading) {
    if (has_segments && !std::exchange(work.has_started, true)) {
      return local_.request_data(command::ReadSegments{indices}, out);
    }
    if (has_segments) work.answer = ReduceAnswer();
  } else if (has_segments || data.shard) {
    if (has_segments &&
        !(data.summary && data.segment_starts == starts &&
          std::ranges::equal(data.summary->segments, indices, {}, &SegmentSummary::index))) {
      return local_.request_data(command::ComputeStatistics{indices, nullptr, starts}, out);
    }
    const SharedShardStatistics& request = work.request->shard_statistics;
    if (request && data.shares_shard_statistics() &&
        request->id != data.summary->shard_statistics->id) {
      return local_.request_data(command::ComputeStatistics{{}, request}, out);
    }
    work.answer = ReduceAnswer{.summaries = {data.summary}};
  }
  work.is_done = true;
}

}  // namespace hogwild::sgd
