#include "sgd/cluster/reduce/collector.hpp"

#include <algorithm>
#include <cassert>
#include <numeric>
#include <set>
#include <utility>

namespace hogwild::sgd {

struct ReduceCollector::Task {
  enum class State : std::uint8_t { kPending, kAnswered, kAdding, kAdded, kFailed };

  /// Returns true if the answer has begun to arrive.
  [[nodiscard]] bool is_computed() const {
    if (state != State::kPending) return state != State::kFailed;
    return fetcher && fetcher->has_chunks(TransferKind::kReduceAnswer);
  }

  /// Returns true if `summary` describes exactly the partitions of this task.
  [[nodiscard]] bool is_covered_by(const DataSummary& summary) const {
    if (shard)
      return summary.segments.empty() && shard == ShardKey{summary.fingerprint, summary.rows()};
    return std::ranges::equal(summary.segments, partitions.indices, {}, &SegmentSummary::index);
  }

  void decode_answer(const ReduceRequest& request, const ReduceFormat& format) {
    answer = decode<ReduceAnswer>(concatenate(std::move(parts)), request, format);
    if (answer && !answer->summaries.empty() && !is_covered_by(*answer->summaries.front()))
      answer.reset();
  }

  PeerId member;
  PartitionSet partitions;
  std::optional<ShardKey> shard;
  std::weak_ptr<Reduction> sum;
  Instant started_at;
  Instant active_at = started_at;           ///< The last sign that the member works on the task.
  std::optional<std::uint64_t> progress{};  ///< The member's progress counter at `active_at`.
  State state = State::kPending;
  bool is_trial = false;
  // These three fields are not used for this member's own task.
  std::uint64_t id = 0;
  std::optional<Fetcher> fetcher{};
  Bytes head{};
  // In kAdding, the remaining fields belong to another thread.
  std::vector<Bytes> parts{};
  std::optional<ReduceAnswer> answer{};
};

struct ReduceCollector::Reduction {
  std::shared_ptr<const ReduceRequest> request;
  std::vector<std::uint32_t> unassigned;
  Instant next_assignment_at{};
  std::vector<std::shared_ptr<Task>> tasks{};  ///< Without the trials and the added tasks.
  std::size_t started_tasks = 0;
  /// The time in which half of the tasks were computed.
  std::optional<std::chrono::nanoseconds> median_time{};
  Instant next_bypass_at{};
  std::map<PeerId, Instant> first_failure_at{};
  std::chrono::nanoseconds failing_time{};
  bool is_encoding_started = false;
  std::optional<Bytes> encoded_request{};
  ReduceAnswer total{};  ///< Belongs to another thread while a task is in kAdding.
};

void ReduceCollector::reset(ReduceFormat format, ReduceOwners owners) {
  cancel();
  format_ = std::move(format);
  owners_ = std::move(owners);
}

void ReduceCollector::start(std::shared_ptr<const ReduceRequest> request) {
  assert(!reduction_);
  std::vector<std::uint32_t> all(partitions().size());
  std::iota(all.begin(), all.end(), 0U);
  reduction_ = std::make_shared<Reduction>(Reduction{std::move(request), std::move(all)});
}

void ReduceCollector::cancel() {
  reduction_.reset();
  pending_.clear();
  server_.drop(local_.id());
}

std::optional<ReduceAnswer> ReduceCollector::on_tick(const std::vector<PeerId>& readers,
                                                     Instant now, RunOutbox& out) {
  assert(reduction_);
  owners_.set_readers(readers);
  review_pending_tasks(now);
  // The total of a reproducible run must not depend on the speed of the members.
  if (format_.spec && !format_.spec->settings.is_reproducible()) bypass_stragglers(now);
  retire_tasks(now);
  if (reduction_->tasks.empty() && reduction_->unassigned.empty())
    return std::move(std::exchange(reduction_, nullptr)->total);
  assign_partitions(now, out);
  fetch_answers(now, out);
  add_answers(out);
  return std::nullopt;
}

bool ReduceCollector::lacks_reader() const {
  assert(reduction_);
  return std::ranges::any_of(reduction_->unassigned,
                             [this](std::uint32_t index) { return owners_.owner(index) == 0; });
}

std::vector<PeerId> ReduceCollector::list_awaited_members() const {
  assert(reduction_);
  std::set<PeerId> members;
  for (const auto& task : reduction_->tasks) {
    if (task->state == Task::State::kPending || reduction_->first_failure_at.contains(task->member))
      members.insert(task->member);
  }
  for (const std::uint32_t index : reduction_->unassigned) members.insert(owners_.owner(index));
  members.erase(0);
  return {members.begin(), members.end()};
}

std::vector<PeerId> ReduceCollector::list_failing_members() const {
  std::vector<PeerId> members = list_awaited_members();
  std::erase_if(members, [this](PeerId id) { return !owners_.is_suspect(id); });
  return members;
}

std::chrono::nanoseconds ReduceCollector::failing_time() const {
  assert(reduction_);
  return reduction_->failing_time;
}

// ── Assigning partitions ──

void ReduceCollector::assign_partitions(Instant now, RunOutbox& out) {
  if (reduction_->unassigned.empty() || now < reduction_->next_assignment_at) return;
  reduction_->next_assignment_at = now + kMinFetchInterval;
  if (reduction_->started_tasks == 0) {
    for (auto& [member, share] : owners_.find_lost_shares()) {
      if (!pending_.contains(member))
        start_task(member, std::move(share), now, out)->is_trial = true;
    }
  }
  std::map<PeerId, PartitionSet> shares;
  std::vector<PeerId> members;  // In the order of their first partitions.
  std::ranges::sort(reduction_->unassigned);
  for (const std::uint32_t index : std::exchange(reduction_->unassigned, {})) {
    const PeerId owner = owners_.owner(index);
    if (owner == 0 || (pending_.contains(owner) && !pending_[owner]->is_trial)) {
      reduction_->unassigned.push_back(index);
      continue;
    }
    if (!shares.contains(owner)) members.push_back(owner);
    shares[owner].indices.push_back(index);
  }
  for (const PeerId member : members)
    reduction_->tasks.push_back(start_task(member, std::move(shares[member]), now, out));
  reduction_->started_tasks += members.size();
}

std::shared_ptr<ReduceCollector::Task> ReduceCollector::start_task(PeerId member,
                                                                   PartitionSet partitions,
                                                                   Instant now, RunOutbox& out) {
  const auto shard = owners_.partitions()[partitions.indices.front()].shard;
  const auto task = pending_[member] =
      std::make_shared<Task>(Task{member, std::move(partitions), shard, reduction_, now});
  if (member == local_.id()) {
    server_.start_own_task(task->partitions, reduction_->request);
    return task;
  }
  task->id = local_.generate_id();
  task->head = encode(task->partitions);
  task->fetcher.emplace(local_.peers(), local_.random());
  task->fetcher->start_from(member, {TransferKind::kReduceAnswer, format_.run(), task->id});
  const auto encode_request = [sum = reduction_, format = format_]() -> JobCompletion {
    Bytes encoded = encode(*sum->request, format);
    return [sum, bytes = std::move(encoded)](Instant, RunOutbox&) mutable {
      sum->encoded_request = std::move(bytes);
    };
  };
  if (!std::exchange(reduction_->is_encoding_started, true)) local_.start_job(encode_request, out);
  return task;
}

std::expected<OfferedData, Unavailable> ReduceCollector::find_task(PeerId member, std::uint64_t id,
                                                                   Instant now) {
  const auto entry = pending_.find(member);
  if (!reduction_ || !reduction_->encoded_request || entry == pending_.end())
    return std::unexpected(Unavailable::kAbsent);
  Task& task = *entry->second;
  if (task.id != id || task.sum.lock() != reduction_) return std::unexpected(Unavailable::kAbsent);
  task.active_at = now;
  const std::span<const std::byte> tail = *reduction_->encoded_request;
  return view_as_offer(id, task.head, tail);
}

// ── Watching the members ──

// Takes this member's own answer, fails the task of a member that is gone, and notices a stall.
void ReduceCollector::poll(Task& task, Instant now) {
  const Peer* peer = local_.peers().find(task.member);
  if (!task.fetcher) {
    if (auto answer = server_.take_own_answer()) {
      task.answer = std::move(*answer);
      task.state = Task::State::kAnswered;
    } else if (answer.error() == Unavailable::kAbsent) {
      task.state = Task::State::kFailed;
    }
  } else if (peer == nullptr) {
    task.state = Task::State::kFailed;
  }
  if (task.state != Task::State::kPending || task.is_trial) return;
  const std::uint64_t progress = peer != nullptr ? peer->heartbeat.progress : local_.progress();
  if (std::exchange(task.progress, progress).value_or(progress) != progress || task.is_computed()) {
    task.active_at = now;
    owners_.set_suspect(task.member, false);
  } else if (now - task.active_at > local_.timeouts().extended(kStallDelay)) {
    owners_.set_suspect(task.member, true);
  }
}

void ReduceCollector::review_pending_tasks(Instant now) {
  for (auto entry = pending_.begin(); entry != pending_.end();) {
    Task& task = *entry->second;
    if (task.state == Task::State::kPending) poll(task, now);
    const bool has_passed_trial = task.is_trial && task.is_computed();
    if (has_passed_trial) owners_.set_suspect(task.member, false);
    const bool has_ended = has_passed_trial || task.state != Task::State::kPending;
    entry = has_ended ? pending_.erase(entry) : std::next(entry);
  }
}

// Source: the backup tasks of MapReduce (Dean and Ghemawat, 2004, section 3.6).
void ReduceCollector::bypass_stragglers(Instant now) {
  // Half of the members can do the work of all in twice the time.
  constexpr int kMaxSlowdown = 3;
  std::vector<const Task*> computing;
  for (const auto& task : reduction_->tasks) {
    if (!task->is_computed()) computing.push_back(task.get());
  }
  if (computing.empty() || 2 * computing.size() > reduction_->started_tasks) return;
  if (!reduction_->median_time) reduction_->median_time = now - computing.front()->started_at;
  const auto limit = std::max(local_.timeouts().extended(kMinReduceStragglerWait),
                              kMaxSlowdown * *reduction_->median_time);
  std::set<PeerId> slow;
  for (const Task* task : computing) {
    if (now - task->started_at > limit) slow.insert(task->member);
  }
  if (slow.empty() || now < reduction_->next_bypass_at) return;
  reduction_->next_bypass_at = now + limit;
  owners_.bypass_if_loaded(slow);
}

void ReduceCollector::retire_tasks(Instant now) {
  for (auto& task : std::exchange(reduction_->tasks, {})) {
    const PeerId member = task->member;
    if (task->state == Task::State::kAdded) {
      owners_.set_suspect(member, false);
      owners_.note_loaded(member, task->partitions);
      local_.note_progress(now);
      continue;
    }
    if (task->state == Task::State::kFailed) {
      // One failure may be a lost connection, which is no reason to read the rows elsewhere.
      const auto [first, is_first] = reduction_->first_failure_at.try_emplace(member, now);
      if (!is_first) owners_.set_suspect(member, true);
      reduction_->failing_time = std::max(reduction_->failing_time, now - first->second);
    } else if (!task->is_computed() && owners_.is_suspect(member) &&
               !owners_.is_suspect(owners_.owner(task->partitions.indices.front()))) {
      task->is_trial = true;
    } else {
      reduction_->tasks.push_back(std::move(task));
      continue;
    }
    std::ranges::copy(task->partitions.indices, std::back_inserter(reduction_->unassigned));
  }
}

// ── Collecting answers ──

// Only the answers that are next to be added get beyond their first chunk, which limits the memory.
// The statistics are all kept anyway.
void ReduceCollector::fetch_answers(Instant now, RunOutbox& out) {
  if (reduction_->is_encoding_started && !reduction_->encoded_request) return;
  const auto next =
      std::span(reduction_->tasks).first(std::min(reduction_->tasks.size(), kMaxHeldAnswers));
  for (const auto& [member, task] : pending_) {
    const bool is_held = format_.spec && task->is_computed() && std::ranges::count(next, task) == 0;
    if (!task->fetcher || is_held) continue;
    if (const Peer* peer = local_.peers().find(member); peer && peer->heartbeat.has_answer)
      task->fetcher->note_ready(TransferKind::kReduceAnswer, peer->last_heartbeat_at);
    task->fetcher->request_chunks(TransferKind::kReduceAnswer, {member}, now, out);
    local_.ticks().wake_at(task->fetcher->next_deadline(now));
  }
}

bool ReduceCollector::on_response(std::uint64_t token,
                                  std::optional<std::span<const std::byte>> response, Instant now) {
  for (const auto& [member, task] : pending_) {
    if (!task->fetcher || !task->fetcher->awaits(token)) continue;
    if (auto fetched = task->fetcher->on_response(token, response, now)) {
      task->parts = std::move(fetched->parts);
      task->state = task->parts.empty() ? Task::State::kFailed : Task::State::kAnswered;
    } else if (task->is_computed() && reduction_ &&
               !reduction_->first_failure_at.contains(member)) {
      local_.waits().note_progress(now);
    }
    return true;
  }
  return false;
}

void ReduceCollector::add_answers(RunOutbox& out) {
  std::vector<std::shared_ptr<Task>> tasks;
  for (const auto& task : reduction_->tasks) {
    if (task->state != Task::State::kAnswered) break;
    task->state = Task::State::kAdding;
    tasks.push_back(task);
  }
  if (tasks.empty()) return;
  const auto add = [tasks, sum = reduction_, format = format_]() -> JobCompletion {
    for (const auto& task : tasks) {
      if (!task->answer) task->decode_answer(*sum->request, format);
      if (task->answer) sum->total.add(std::move(*task->answer));
    }
    return [tasks](Instant, RunOutbox& later) {
      for (const auto& task : tasks) {
        task->state = task->answer ? Task::State::kAdded : Task::State::kFailed;
        if (!task->answer) later.events.push_back(notice::InvalidObject{task->member, "sum"});
      }
    };
  };
  local_.start_job(add, out);
}

}  // namespace hogwild::sgd
