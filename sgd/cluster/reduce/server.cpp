#include "sgd/cluster/reduce/server.hpp"

#include <algorithm>
#include <atomic>
#include <utility>
#include <vector>

namespace hogwild::sgd {
namespace {

/// Each task may be as large as the model. Further leaders are refused, and ask again.
constexpr std::size_t kMaxServedLeaders = 3;

/// Returns a generous limit for the size of a task, which holds a recipe, a model, or a part
/// of the solver's state.
std::uint64_t find_max_task_bytes(const ReduceFormat& format) {
  if (!format.spec) return 256U << 20U;
  return (16U << 20U) + 2 * sizeof(double) * format.spec->layout().sum_count() +
         estimate_finish_bytes(*format.spec);
}

}  // namespace

struct ReduceServer::Task : OwnAnswer {
  /// Decodes the task of another member. Returns false if the task is invalid.
  bool decode_request(const ReduceFormat& format) {
    if (request) return true;
    auto decoded = decode<ReduceTask>(concatenate(std::move(chunks)), format);
    if (!decoded) return false;
    partitions = std::move(decoded->partitions);
    request = std::make_shared<const ReduceRequest>(std::move(decoded->request));
    return true;
  }

  void set_answer(ReduceAnswer computed, const ReduceFormat& format) {
    if (is_own) {
      answer = std::move(computed);
    } else {
      encoded_answer = encode(computed, *request, format);
    }
  }

  bool is_own = false;
  std::shared_ptr<Exchange> exchange;  ///< Null if the task is this member's own, or is dropped.
  std::atomic<bool> is_dropped = false;
  bool has_started = false;
  // From `has_started` until `is_done`, the remaining fields belong to another thread.
  std::vector<Bytes> chunks;
  PartitionSet partitions;
  std::shared_ptr<const ReduceRequest> request;
  Bytes encoded_answer;  ///< Stays empty if the task fails.
};

void ReduceServer::enter_run(RunContext& run) {
  drop_all();
  computing_.reset();
  run_ = &run;
  format_ = {run.shared_spec(), run.rule()};
}

bool ReduceServer::has_rows() const {
  if (run_ != nullptr) return run_->can_train();
  return local_.options().is_trainer && local_.data() && local_.data()->has_train;
}

void ReduceServer::accept(PeerId leader, std::shared_ptr<Exchange> exchange, Instant now) {
  if (!has_rows() || !local_.peers().contains(leader)) return;
  drop(leader);
  if (tasks_.size() >= kMaxServedLeaders) return;
  exchange->set_capacity(find_max_task_bytes(format_), now);
  tasks_[leader] = std::make_shared<Task>();
  tasks_[leader]->exchange = std::move(exchange);
}

std::shared_ptr<OwnAnswer> ReduceServer::start_own_task(
    PartitionSet partitions, std::shared_ptr<const ReduceRequest> request) {
  drop(local_.id());
  const auto& task = tasks_[local_.id()] = std::make_shared<Task>();
  task->is_own = true;
  task->partitions = std::move(partitions);
  task->request = std::move(request);
  return task;
}

void ReduceServer::drop(PeerId leader) {
  const auto entry = tasks_.extract(leader);
  if (!entry) return;
  entry.mapped()->is_dropped = true;
  entry.mapped()->exchange.reset();
}

void ReduceServer::drop_all() {
  while (!tasks_.empty()) drop(tasks_.begin()->first);
}

void ReduceServer::respond(Task& task) {
  if (run_ != nullptr && !task.is_own && task.request)
    run_->finish().note_request(std::move(task.request));
  if (task.encoded_answer.empty()) task.exchange.reset();
  if (task.exchange) task.exchange->send(make_body(std::move(task.encoded_answer)));
}

void ReduceServer::on_tick(Instant now, RunOutbox& out) {
  if (computing_ && computing_->is_done) respond(*std::exchange(computing_, nullptr));
  for (auto next = tasks_.begin(); next != tasks_.end();) {
    const auto& [leader, task] = *next++;
    Exchange* const exchange = task->exchange.get();
    const bool has_arrived = exchange == nullptr || exchange->has_arrived();
    // Only the request can stall, because a leader may leave a large answer unread for long.
    const bool is_over = exchange == nullptr
                             ? task->is_done
                             : exchange->is_closed() || !local_.peers().contains(leader);
    if (is_over || (!has_arrived && has_ended(*exchange, now))) {
      drop(leader);
    } else if (has_arrived && !task->is_done && !computing_) {
      if (exchange != nullptr) task->chunks = exchange->take_chunks();
      computing_ = task;
    }
  }
  if (!computing_ || computing_->has_started) return;
  run_ != nullptr ? compute_reduction(computing_, out) : compute_statistics(computing_, out);
  if (computing_->is_done) local_.ticks().wake_at(now);
}

void ReduceServer::compute_reduction(const std::shared_ptr<Task>& task, RunOutbox& out) {
  task->has_started = true;
  const auto compute = [task, format = format_, shard = local_.data()->shard](
                           const JobRows& rows, const FinishOptions& resources) {
    if (!task->decode_request(format)) return;
    const std::vector<Partition> all = format.spec->partitions();
    std::vector<Partition> partitions;
    for (const std::uint32_t index : task->partitions.indices) {
      if (index >= all.size() || all[index].shard != shard) return;
      partitions.push_back(all[index]);
    }
    auto answer = answer_reduction(*task->request, *format.spec, *format.rule, rows, partitions,
                                   resources, [&] { return task->is_dropped.load(); });
    if (answer) task->set_answer(std::move(*answer), format);
  };
  const auto on_done = [task, &ticks = local_.ticks()](Instant now) {
    task->is_done = true;
    ticks.wake_at(now);
  };
  out.events.push_back(command::ComputeReduction{compute, on_done});
}

// The task does not start until the loader has the right summary.
void ReduceServer::compute_statistics(const std::shared_ptr<Task>& task, RunOutbox& out) {
  if (local_.awaits_data()) return;
  const LocalData& data = *local_.data();
  const std::vector<std::uint32_t>& indices = task->partitions.indices;
  if (!task->decode_request(format_) ||
      (!data.shard && indices.back() >= data.segment_bytes.size())) {
    task->is_done = true;
    return;
  }
  if (!data.shard && !(data.summary && std::ranges::equal(data.summary->segments, indices, {},
                                                          &SegmentSummary::index))) {
    return local_.request_data(command::ComputeStatistics{indices}, out);
  }
  const SharedRecipe& recipe = task->request->recipe;
  if (recipe && data.proposes_recipe() && hash_recipe(recipe) != data.common_recipe)
    return local_.request_data(command::ComputeStatistics{{}, recipe}, out);
  task->has_started = true;
  const auto answer = [task, summary = data.summary]() -> JobCompletion {
    task->set_answer({.summaries = {summary}}, ReduceFormat());
    return [task](Instant, RunOutbox&) { task->is_done = true; };
  };
  local_.start_job(answer, out);
}

}  // namespace hogwild::sgd
