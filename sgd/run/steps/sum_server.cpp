#include "sgd/run/steps/sum_server.hpp"

#include <utility>
#include <vector>

namespace hogwild::sgd {

struct SumServer::Task {
  enum class State : std::uint8_t { kDownloading, kDownloaded, kComputing, kDone };

  std::uint64_t id;
  Fetcher fetcher;
  State state = State::kDownloading;
  Instant asked_at{};
  // In kComputing, the remaining fields belong to another thread.
  std::vector<Bytes> parts{};
  std::shared_ptr<const SumRequest> request{};
  Bytes answer{};  ///< Stays empty if the task fails.
};

std::expected<OfferedData, Unavailable> SumServer::find_answer(PeerId leader, std::uint64_t id,
                                                               Instant now) {
  if (!run_.can_train() || !run_.peers().contains(leader))
    return std::unexpected(Unavailable::kAbsent);
  std::shared_ptr<Task>& task = tasks_[leader];
  if (!task || task->id != id) {
    task = std::make_shared<Task>(Task{id, Fetcher(run_.peers(), run_.local().random())});
    task->fetcher.start_from(leader, {TransferKind::kSumTask, run_.spec().id, id});
    run_.local().ticks().wake_at(now);
  }
  task->asked_at = now;
  if (task->state != Task::State::kDone) return std::unexpected(Unavailable::kBusy);
  if (task->answer.empty()) return std::unexpected(Unavailable::kAbsent);
  return view_as_offer(id, task->answer);
}

bool SumServer::on_response(std::uint64_t token, std::optional<std::span<const std::byte>> response,
                            Instant now) {
  for (const auto& [leader, task] : tasks_) {
    if (!task->fetcher.awaits(token)) continue;
    if (auto fetched = task->fetcher.on_response(token, response, now)) {
      task->parts = std::move(fetched->parts);
      task->state = task->parts.empty() ? Task::State::kDone : Task::State::kDownloaded;
    }
    return true;
  }
  return false;
}

void SumServer::on_tick(Instant now, RunOutbox& out) {
  if (computing_ && computing_->state == Task::State::kDone) {
    if (computing_->request) run_.set_last_sum(std::move(computing_->request));
    computing_.reset();
  }
  if (run_.phase() == Phase::kDone) run_.set_last_sum(nullptr);
  std::erase_if(tasks_, [&](const auto& entry) {
    const auto& [leader, task] = entry;
    return !run_.peers().contains(leader) ||
           (run_.final_record() && now - task->asked_at > kReaderIdleTimeout);
  });
  for (const auto& [leader, task] : tasks_) {
    if (task->state == Task::State::kDownloading) {
      task->fetcher.request_chunks(TransferKind::kSumTask, {leader}, now, out);
      run_.local().ticks().wake_at(task->fetcher.next_deadline(now));
    } else if (task->state == Task::State::kDownloaded && !computing_) {
      compute(task, out);
    }
  }
}

void SumServer::compute(const std::shared_ptr<Task>& task, RunOutbox& out) {
  computing_ = task;
  task->state = Task::State::kComputing;
  const auto answer = [task, spec = run_.shared_spec(), rule = run_.rule(),
                       shard = run_.local().data()->shard()](const JobRows& rows,
                                                             const FinishOptions& resources) {
    const Problem problem = make_problem(*spec, *rule);
    auto decoded = decode<SumTask>(concatenate(std::move(task->parts)), *spec, problem);
    if (!decoded) return;
    const std::vector<Partition> all = spec->partitions();
    std::vector<Partition> partitions;
    for (const std::uint32_t index : decoded->partitions.indices) {
      if (index >= all.size() || all[index].shard != shard) return;
      partitions.push_back(all[index]);
    }
    task->request = std::make_shared<const SumRequest>(std::move(decoded->request));
    if (const auto sum = answer_sum(*task->request, *spec, *rule, rows, partitions, resources))
      task->answer = encode(*sum, *task->request, *spec, problem);
  };
  const auto on_done = [task, &ticks = run_.local().ticks()](Instant now) {
    task->state = Task::State::kDone;
    ticks.wake_at(now);
  };
  out.events.push_back(command::ComputeSum{answer, on_done});
}

}  // namespace hogwild::sgd
