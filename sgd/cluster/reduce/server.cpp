#include "sgd/cluster/reduce/server.hpp"

#include <algorithm>
#include <atomic>
#include <utility>
#include <vector>

namespace hogwild::sgd {
namespace {

/// Each task may be as large as the model. Further leaders wait for the result of the first ones.
constexpr std::size_t kMaxServedLeaders = 3;

}  // namespace

struct ReduceServer::Task {
  enum class State : std::uint8_t { kDownloading, kReady, kComputing, kDone };

  /// Decodes the download, if there is one. Returns false if the task is invalid.
  bool decode_request(const ReduceFormat& format) {
    if (request) return true;
    auto decoded = decode<ReduceTask>(concatenate(std::move(parts)), format);
    if (!decoded) return false;
    partitions = std::move(decoded->partitions);
    request = std::make_shared<const ReduceRequest>(std::move(decoded->request));
    return true;
  }

  void set_answer(ReduceAnswer answer, const ReduceFormat& format) {
    if (fetcher) {
      encoded_answer = encode(answer, *request, format);
    } else {
      own_answer = std::move(answer);
    }
  }

  std::uint64_t id = 0;
  std::optional<Fetcher> fetcher;  ///< Absent for this member's own task.
  State state = State::kReady;
  Instant asked_at{};
  bool is_announced = false;  ///< True once a heartbeat has told the leader of kDone.
  bool is_read = false;       ///< True once the leader has asked in kDone.
  std::atomic<bool> is_dropped = false;
  // In kComputing, the remaining fields belong to another thread.
  std::vector<Bytes> parts;
  PartitionSet partitions;
  std::shared_ptr<const ReduceRequest> request;
  // Both stay empty if the task fails.
  std::optional<ReduceAnswer> own_answer;
  Bytes encoded_answer;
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

std::expected<OfferedData, Unavailable> ReduceServer::find_answer(PeerId leader, std::uint64_t id,
                                                                  Instant now) {
  if (!has_rows() || !local_.peers().contains(leader)) return std::unexpected(Unavailable::kAbsent);
  if (!tasks_.contains(leader) && tasks_.size() >= kMaxServedLeaders)
    return std::unexpected(Unavailable::kBusy);
  if (tasks_.contains(leader) && tasks_[leader]->id != id) drop(leader);
  std::shared_ptr<Task>& task = tasks_[leader];
  if (!task) {
    task = std::make_shared<Task>();
    task->id = id;
    task->state = Task::State::kDownloading;
    task->fetcher.emplace(local_.peers(), local_.random());
    task->fetcher->start_from(leader, {TransferKind::kReduceTask, format_.run(), id});
  }
  task->asked_at = now;
  if (task->state != Task::State::kDone) return std::unexpected(Unavailable::kBusy);
  task->is_read = true;
  if (task->encoded_answer.empty()) return std::unexpected(Unavailable::kAbsent);
  return view_as_offer(id, task->encoded_answer);
}

bool ReduceServer::has_unread_answer(PeerId leader) const {
  const auto entry = tasks_.find(leader);
  if (entry == tasks_.end()) return false;
  const Task& task = *entry->second;
  return task.fetcher && task.state == Task::State::kDone && !task.is_read;
}

std::vector<PeerId> ReduceServer::take_leaders_to_notify() {
  std::vector<PeerId> leaders;
  for (const auto& [leader, task] : tasks_) {
    if (has_unread_answer(leader) && !std::exchange(task->is_announced, true))
      leaders.push_back(leader);
  }
  return leaders;
}

void ReduceServer::start_own_task(PartitionSet partitions,
                                  std::shared_ptr<const ReduceRequest> request) {
  drop(local_.id());
  const auto& task = tasks_[local_.id()] = std::make_shared<Task>();
  task->partitions = std::move(partitions);
  task->request = std::move(request);
}

std::expected<ReduceAnswer, Unavailable> ReduceServer::take_own_answer() {
  const auto entry = tasks_.find(local_.id());
  if (entry == tasks_.end()) return std::unexpected(Unavailable::kAbsent);
  if (entry->second->state != Task::State::kDone) return std::unexpected(Unavailable::kBusy);
  const std::shared_ptr<Task> task = tasks_.extract(entry).mapped();
  if (!task->own_answer) return std::unexpected(Unavailable::kAbsent);
  return std::move(*task->own_answer);
}

void ReduceServer::drop(PeerId leader) {
  if (const auto entry = tasks_.extract(leader)) entry.mapped()->is_dropped = true;
}

void ReduceServer::drop_all() {
  while (!tasks_.empty()) drop(tasks_.begin()->first);
}

// A leader may leave a large answer unread for long, so idle tasks stay while there is room.
void ReduceServer::drop_idle_tasks(Instant now) {
  const bool needs_room = tasks_.size() >= kMaxServedLeaders || local_.lifecycle().final_record();
  for (auto next = tasks_.begin(); next != tasks_.end();) {
    const auto& [leader, task] = *next++;
    const bool is_idle = needs_room && now - task->asked_at > kReaderIdleTimeout;
    if (task->fetcher && (is_idle || !local_.peers().contains(leader))) drop(leader);
  }
}

bool ReduceServer::on_response(std::uint64_t token,
                               std::optional<std::span<const std::byte>> response, Instant now) {
  for (const auto& [leader, task] : tasks_) {
    if (!task->fetcher || !task->fetcher->awaits(token)) continue;
    if (auto fetched = task->fetcher->on_response(token, response, now)) {
      task->parts = std::move(fetched->parts);
      task->state = task->parts.empty() ? Task::State::kDone : Task::State::kReady;
    }
    return true;
  }
  return false;
}

void ReduceServer::on_tick(Instant now, RunOutbox& out) {
  if (computing_ && computing_->state == Task::State::kDone) {
    if (run_ != nullptr && computing_->fetcher && computing_->request)
      run_->finish().note_request(std::exchange(computing_->request, nullptr));
    computing_.reset();
  }
  drop_idle_tasks(now);
  for (const auto& [leader, task] : tasks_) {
    if (task->state == Task::State::kDownloading) {
      task->fetcher->request_chunks(TransferKind::kReduceTask, {leader}, now, out);
      local_.ticks().wake_at(task->fetcher->next_deadline(now));
    } else if (task->state == Task::State::kReady && !computing_) {
      computing_ = task;
    }
  }
  if (!computing_ || computing_->state != Task::State::kReady) return;
  run_ != nullptr ? compute_reduction(computing_, out) : compute_statistics(computing_, out);
}

void ReduceServer::compute_reduction(const std::shared_ptr<Task>& task, RunOutbox& out) {
  task->state = Task::State::kComputing;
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
    task->state = Task::State::kDone;
    ticks.wake_at(now);
  };
  out.events.push_back(command::ComputeReduction{compute, on_done});
}

// The task stays ready until the loader has the right summary.
void ReduceServer::compute_statistics(const std::shared_ptr<Task>& task, RunOutbox& out) {
  if (local_.awaits_data()) return;
  const LocalData& data = *local_.data();
  const std::vector<std::uint32_t>& indices = task->partitions.indices;
  if (!task->decode_request(format_) ||
      (!data.shard && indices.back() >= data.segment_bytes.size())) {
    task->state = Task::State::kDone;
    return;
  }
  if (!data.shard && !(data.summary && std::ranges::equal(data.summary->segments, indices, {},
                                                          &SegmentSummary::index))) {
    return local_.request_data(command::ComputeStatistics{indices}, out);
  }
  const SharedRecipe& recipe = task->request->recipe;
  if (recipe && data.proposes_recipe() && hash_recipe(recipe) != data.common_recipe)
    return local_.request_data(command::ComputeStatistics{{}, recipe}, out);
  task->state = Task::State::kComputing;
  const auto answer = [task, summary = data.summary]() -> JobCompletion {
    task->set_answer({.summaries = {summary}}, ReduceFormat());
    return [task](Instant, RunOutbox&) { task->state = Task::State::kDone; };
  };
  local_.start_job(answer, out);
}

}  // namespace hogwild::sgd
