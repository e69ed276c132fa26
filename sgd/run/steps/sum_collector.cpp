#include "sgd/run/steps/sum_collector.hpp"

#include <algorithm>
#include <cassert>
#include <cmath>
#include <map>
#include <tuple>
#include <utility>

#include "sgd/sampling/partition_sampler.hpp"

namespace hogwild::sgd {
namespace {

/// Returns how many members should share a pass over rows that all of them have. With k members, a
/// pass takes computing/k + k·sending, because all messages go through the leader.
std::size_t count_useful_members(const ProblemSize& size) {
  // The costs are in multiplications, each of which takes about a nanosecond.
  constexpr double kCostOfTask = 2e6;
  constexpr double kCostOfParameter = 40;  // 16 bytes to copy, encrypt and send
  ProblemSize rows_only = size;
  rows_only.features = 0;
  const double sending = kCostOfTask + kCostOfParameter * static_cast<double>(size.parameters());
  return 1 + static_cast<std::size_t>(std::sqrt(rows_only.pass_cost() / sending));
}

}  // namespace

struct SumCollector::Task {
  enum class State : std::uint8_t { kComputing, kFetching, kAnswered, kAdding, kAdded, kFailed };

  PeerId member;
  PartitionSet partitions;
  Fetcher fetcher;
  Instant active_at;  ///< The last sign that the member works on the task.
  State state = State::kFetching;
  std::uint64_t id = 0;
  std::uint64_t progress = 0;  ///< The member's Heartbeat::progress at `active_at`.
  Bytes encoded_partitions{};
  // In kComputing and kAdding, the remaining fields belong to another thread.
  std::vector<Bytes> parts{};
  std::optional<SumAnswer> answer{};
};

struct SumCollector::Sum {
  std::shared_ptr<const SumRequest> request;
  bool has_begun_alone = false;  ///< True if this member had already left the others.
  std::vector<std::uint32_t> unassigned{};
  Instant next_assignment_at{};
  std::vector<std::shared_ptr<Task>> tasks{};
  std::map<PeerId, Instant> first_failure_at{};
  /// The longest time for which one member has kept failing, whatever progress it showed meanwhile.
  std::chrono::nanoseconds failing_time{};
  bool is_encoding_started = false;
  std::optional<Bytes> encoded_request{};
  SumAnswer total{};  ///< Belongs to another thread while a task is in kAdding.
};

void SumCollector::start(SumRequest request, Instant now) {
  assert(!sum_);
  run_.set_last_sum(std::make_shared<const SumRequest>(std::move(request)));
  sum_ = std::make_shared<Sum>(Sum{run_.last_sum(), run_.lifecycle().has_left()});
  for (std::uint32_t i = 0; i < owners_.size(); ++i) {
    const Partition& partition = run_.partitions()[i];
    if (partition.rows + partition.reserved_rows > 0) sum_->unassigned.push_back(i);
  }
  run_.local().ticks().wake_at(now);
}

std::optional<Wait> SumCollector::on_tick(Instant now, RunOutbox& out) {
  if (!sum_) return std::nullopt;
  // The last one out measures the model so far if it can, but does not improve it.
  const bool has_left = run_.lifecycle().has_left();
  const bool is_interrupted =
      has_left && (!sum_->has_begun_alone || sum_->request->kind == SumKind::kPass);
  if (is_interrupted || run_.final_record()) {
    end_sum(std::nullopt, out);
    return std::nullopt;
  }
  retire_tasks(now);
  if (sum_->tasks.empty() && sum_->unassigned.empty()) {
    end_sum(std::move(sum_->total), out);
    return std::nullopt;
  }
  std::optional<Wait> wait = find_wait();
  const WaitTimer& waits = run_.local().waits();
  const auto timeout = run_.local().options().join_timeout.value_or(kDefaultJoinTimeout);
  const bool has_timed_out =
      sum_->failing_time >= timeout || (waits.current() && now - waits.progress_at() >= timeout);
  if (wait && (!may_wait_ || has_left || has_timed_out)) {
    stop_waiting();
    end_sum(std::nullopt, out);
    return std::nullopt;
  }
  assign_partitions(now, out);
  fetch_answers(now, out);
  add_answers(out);
  return wait;
}

void SumCollector::end_sum(std::optional<SumAnswer> total, RunOutbox& out) {
  out.events.push_back(
      command::ContinueEvaluation{std::make_shared<std::optional<SumAnswer>>(std::move(total))});
  sum_.reset();
}

std::optional<Wait> SumCollector::find_wait() const {
  std::set<PeerId> awaited;
  for (const auto& task : sum_->tasks) awaited.insert(task->member);
  for (const std::uint32_t index : sum_->unassigned) {
    const Partition& partition = run_.partitions()[index];
    const std::vector<PeerId> readers = choose_readers(partition);
    if (readers.empty()) {
      Wait wait =
          run_.find_wait_for_partitions().value_or(Wait{Wait::Reason::kOwnData, "its data"});
      wait.ends_by_itself = true;
      return wait;
    }
    awaited.insert(readers.front());
    if (!partition.shard) break;  // The other partitions have the same readers.
  }
  std::vector<PeerId> failing;
  std::ranges::set_intersection(awaited, suspects_, std::back_inserter(failing));
  if (failing.empty()) return std::nullopt;
  std::erase_if(failing, [this](PeerId id) { return !run_.peers().contains(id); });
  Wait wait = failing.empty() ? Wait{Wait::Reason::kOwnData, "its data"}
                              : run_.peers().wait_for_transfer("the sums of the rows", failing);
  wait.ends_by_itself = true;
  return wait;
}

// ── Assigning partitions ──

std::vector<PeerId> SumCollector::choose_readers(const Partition& partition) const {
  const std::vector<PeerId> readers = run_.find_readers(partition);
  std::vector<PeerId> trusted = readers;
  std::erase_if(trusted, [this](PeerId id) { return suspects_.contains(id); });
  return trusted.empty() ? readers : trusted;
}

// Returns an owner for each partition. REQUIRES: each of `readers` can read all partitions.
std::vector<PeerId> SumCollector::divide_among(std::vector<PeerId> readers) const {
  std::vector<PeerId> owners;
  if (run_.spec().settings.is_split) {  // The owners of the first stage have read the rows.
    std::map<std::uint64_t, PeerId> by_key;
    std::set<std::uint64_t> keys;
    for (const PeerId id : readers) {
      const Peer* peer = run_.peers().find(id);
      const std::uint64_t key = peer != nullptr ? peer->name_key : run_.local().options().name_key;
      keys.insert(key);
      by_key[key] = id;
    }
    const PartitionSampler sampler(run_.partitions(), /*shard=*/{}, /*is_shuffled=*/true, 0, 0);
    for (const std::uint64_t key : sampler.assign_owners(keys)) owners.push_back(by_key[key]);
    return owners;
  }
  // This member and its successors come first, because only a member with a task can resume.
  std::ranges::sort(readers, {}, [this](PeerId id) {
    const Peer* peer = run_.peers().find(id);
    if (peer == nullptr) return LeaderRank{};
    return LeaderRank{
        .is_missing_test = !peer->heartbeat.has_test, .start_time = peer->start_time, .id = id};
  });
  const std::size_t count =
      std::min(readers.size(), count_useful_members(measure_problem(run_.spec())));
  for (std::size_t i = 0; i < owners_.size(); ++i)
    owners.push_back(readers[i * count / owners_.size()]);
  return owners;
}

void SumCollector::assign_partitions(Instant now, RunOutbox& out) {
  if (sum_->unassigned.empty() || now < sum_->next_assignment_at) return;
  sum_->next_assignment_at = now + kMinFetchInterval;
  std::set<PeerId> busy;  // A member keeps only one task, until its answer has been fetched.
  for (const auto& task : sum_->tasks) {
    if (task->state == Task::State::kFetching) busy.insert(task->member);
  }
  std::vector<PeerId> readers;
  std::vector<PeerId> new_owners;
  std::map<PeerId, PartitionSet> shares;
  std::vector<PeerId> members;  // In the order of their first partitions.
  std::ranges::sort(sum_->unassigned);
  for (const std::uint32_t index : std::exchange(sum_->unassigned, {})) {
    const Partition& partition = run_.partitions()[index];
    if (partition.shard || readers.empty()) readers = choose_readers(partition);
    PeerId& owner = owners_[index];
    if (!readers.empty() && std::ranges::find(readers, owner) == readers.end()) {
      if (!partition.shard && new_owners.empty()) new_owners = divide_among(readers);
      owner = partition.shard ? readers.front() : new_owners[index];
    }
    if (readers.empty() || busy.contains(owner)) {
      sum_->unassigned.push_back(index);
      continue;
    }
    if (!shares.contains(owner)) members.push_back(owner);
    shares[owner].indices.push_back(index);
  }
  for (const PeerId member : members) start_task(member, std::move(shares[member]), now, out);
}

void SumCollector::start_task(PeerId member, PartitionSet partitions, Instant now, RunOutbox& out) {
  const auto task = std::make_shared<Task>(
      Task{member, std::move(partitions), Fetcher(run_.peers(), run_.local().random()), now});
  sum_->tasks.push_back(task);
  if (member == run_.local().id()) return compute_locally(task, out);
  task->id = run_.local().generate_id();
  task->progress = run_.peers().find(member)->heartbeat.progress;
  task->encoded_partitions = encode(task->partitions);
  task->fetcher.start_from(member, {TransferKind::kSumAnswer, run_.spec().id, task->id});
  if (!std::exchange(sum_->is_encoding_started, true)) encode_request(out);
}

void SumCollector::compute_locally(const std::shared_ptr<Task>& task, RunOutbox& out) {
  task->state = Task::State::kComputing;
  std::vector<Partition> partitions;
  for (const std::uint32_t index : task->partitions.indices)
    partitions.push_back(run_.partitions()[index]);
  const auto answer = [task, partitions, request = sum_->request, spec = run_.shared_spec(),
                       rule = run_.rule()](const JobRows& rows, const FinishOptions& resources) {
    task->answer = answer_sum(*request, *spec, *rule, rows, partitions, resources);
  };
  const auto on_done = [task, &ticks = run_.local().ticks()](Instant now) {
    task->state = task->answer ? Task::State::kAnswered : Task::State::kFailed;
    ticks.wake_at(now);
  };
  out.events.push_back(command::ComputeSum{answer, on_done});
}

void SumCollector::encode_request(RunOutbox& out) {
  out.jobs.emplace_back([sum = sum_, spec = run_.shared_spec(), rule = run_.rule(),
                         &ticks = run_.local().ticks()]() -> JobCompletion {
    Bytes bytes = encode(*sum->request, *spec, make_problem(*spec, *rule));
    return [sum, &ticks, encoded = std::move(bytes)](Instant now, RunOutbox&) mutable {
      sum->encoded_request = std::move(encoded);
      ticks.wake_at(now);
    };
  });
}

std::expected<OfferedData, Unavailable> SumCollector::find_task(PeerId member, std::uint64_t id,
                                                                Instant now) {
  if (!sum_ || !sum_->encoded_request) return std::unexpected(Unavailable::kAbsent);
  for (const auto& task : sum_->tasks) {
    if (task->member != member || task->id != id) continue;
    task->active_at = now;
    return view_as_offer(id, task->encoded_partitions, *sum_->encoded_request);
  }
  return std::unexpected(Unavailable::kAbsent);
}

// ── Collecting answers ──

// Fails a task whose member is gone, or has stalled and can be replaced.
void SumCollector::check_member(Task& task, Instant now) {
  const Heartbeat* heartbeat = run_.peers().find_heartbeat(task.member);
  if (heartbeat == nullptr) {
    task.state = Task::State::kFailed;
  } else if (std::exchange(task.progress, heartbeat->progress) != heartbeat->progress ||
             task.fetcher.has_chunks(TransferKind::kSumAnswer)) {
    task.active_at = now;
    suspects_.erase(task.member);
  } else if (now - task.active_at > run_.timeouts().extended(kStallDelay)) {
    suspects_.insert(task.member);
    const auto readers = choose_readers(run_.partitions()[task.partitions.indices.front()]);
    if (std::ranges::find(readers, task.member) == readers.end()) task.state = Task::State::kFailed;
  }
}

void SumCollector::retire_tasks(Instant now) {
  for (auto& task : std::exchange(sum_->tasks, {})) {
    if (task->state == Task::State::kFetching) check_member(*task, now);
    if (task->state == Task::State::kAdded) {
      suspects_.erase(task->member);
    } else if (task->state == Task::State::kFailed) {
      // One failure may be a lost connection, which is no reason to read the rows elsewhere.
      const auto [first, is_first] = sum_->first_failure_at.try_emplace(task->member, now);
      if (!is_first) suspects_.insert(task->member);
      sum_->failing_time = std::max(sum_->failing_time, now - first->second);
      std::ranges::copy(task->partitions.indices, std::back_inserter(sum_->unassigned));
    } else {
      sum_->tasks.push_back(std::move(task));
    }
  }
}

// Only the answers that are next to be added get beyond their first chunk, which limits the memory.
void SumCollector::fetch_answers(Instant now, RunOutbox& out) {
  if (!sum_->encoded_request) return;
  for (std::size_t i = 0; i < sum_->tasks.size(); ++i) {
    Task& task = *sum_->tasks[i];
    if (task.state != Task::State::kFetching) continue;
    if (i >= kMaxHeldAnswers && task.fetcher.has_chunks(TransferKind::kSumAnswer)) continue;
    task.fetcher.request_chunks(TransferKind::kSumAnswer, {task.member}, now, out);
    run_.local().ticks().wake_at(task.fetcher.next_deadline(now));
  }
}

bool SumCollector::on_response(std::uint64_t token,
                               std::optional<std::span<const std::byte>> response, Instant now) {
  if (!sum_) return false;
  for (const auto& task : sum_->tasks) {
    if (!task->fetcher.awaits(token)) continue;
    if (auto fetched = task->fetcher.on_response(token, response, now)) {
      task->parts = std::move(fetched->parts);
      task->state = task->parts.empty() ? Task::State::kFailed : Task::State::kAnswered;
    }
    return true;
  }
  return false;
}

void SumCollector::add_answers(RunOutbox& out) {
  std::vector<std::shared_ptr<Task>> tasks;
  for (const auto& task : sum_->tasks) {
    if (task->state != Task::State::kAnswered) break;
    task->state = Task::State::kAdding;
    tasks.push_back(task);
  }
  if (tasks.empty()) return;
  out.jobs.emplace_back([tasks, sum = sum_, spec = run_.shared_spec(), rule = run_.rule(),
                         &ticks = run_.local().ticks()]() -> JobCompletion {
    const Problem problem = make_problem(*spec, *rule);
    for (const auto& task : tasks) {
      if (!task->answer)
        task->answer =
            decode<SumAnswer>(concatenate(std::move(task->parts)), *sum->request, *spec, problem);
      if (task->answer) sum->total.add(std::move(*task->answer));
    }
    return [tasks, &ticks](Instant now, RunOutbox& later) {
      for (const auto& task : tasks) {
        task->state = task->answer ? Task::State::kAdded : Task::State::kFailed;
        if (!task->answer) later.events.push_back(notice::InvalidObject{task->member, "sum"});
      }
      ticks.wake_at(now);
    };
  });
}

}  // namespace hogwild::sgd
