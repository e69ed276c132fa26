#include "sgd/cluster/reduce/collector.hpp"

#include <algorithm>
#include <cassert>
#include <numeric>
#include <set>
#include <utility>

namespace hogwild::sgd {

/// The answer to a task, on its way into the total.
struct ReduceCollector::Answer {
  PeerId member;
  PartitionSet partitions;
  std::optional<ShardKey> shard;
  std::vector<Bytes> chunks;        ///< The response of another member.
  std::optional<ReduceAnswer> own;  ///< The answer of this member.
  bool is_added = false;

  /// Returns true if `summary` describes exactly the partitions of the task.
  [[nodiscard]] bool is_covered_by(const DataSummary& summary) const {
    if (shard)
      return summary.segments.empty() && shard == ShardKey{summary.fingerprint, summary.rows()};
    return std::ranges::equal(summary.segments, partitions.indices, {}, &SegmentSummary::index);
  }
};

struct ReduceCollector::Reduction {
  std::shared_ptr<const ReduceRequest> request;
  std::vector<std::uint32_t> unassigned;
  Instant next_assignment_at{};
  std::vector<Task> tasks{};  ///< In the order in which their answers will be added.
  std::size_t started_tasks = 0;
  /// The time in which half of the tasks were computed.
  std::optional<std::chrono::nanoseconds> median_time{};
  Instant next_bypass_at{};
  std::map<PeerId, Instant> first_failure_at{};
  std::chrono::nanoseconds failing_time{};
  bool is_encoding_started = false;
  std::shared_ptr<const Bytes> encoded_request{};
  std::vector<PeerId> adding{};  ///< The members whose answers a job is adding.
  // The remaining fields belong to that job.
  ReduceAnswer total{};
  std::map<std::uint32_t, int> overflows{};  ///< By partition, the answers that were not finite.

  /// Adds `answer` to the total, unless it is invalid.
  void add(Answer& answer, const ReduceFormat& format) {
    auto sums = std::move(answer.own);
    if (!sums) {
      sums = decode<ReduceAnswer>(concatenate(std::move(answer.chunks)), *request, format);
      if (!sums || (!has_finite_sums(*sums) && !confirm_overflow(answer.partitions))) return;
      if (!sums->summaries.empty() && !answer.is_covered_by(*sums->summaries.front())) return;
    }
    total.add(std::move(*sums));
    answer.is_added = true;
  }

  /// Counts an answer that is not finite, and returns true if the weights must be the cause. A line
  /// search has to learn of that. The third answer comes from another reader, if there is one.
  bool confirm_overflow(const PartitionSet& partitions) {
    int attempts = 0;
    for (const std::uint32_t index : partitions.indices)
      attempts = std::max(attempts, ++overflows[index]);
    return attempts >= 3;
  }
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
  if (reduction_) reduction_->tasks.clear();  // A job may keep the rest alive on another thread.
  reduction_.reset();
  trials_.clear();
  server_.drop(local_.id());
}

std::optional<ReduceAnswer> ReduceCollector::on_tick(const std::vector<PeerId>& readers,
                                                     Instant now, RunOutbox& out) {
  assert(reduction_);
  owners_.set_readers(readers);
  for (Task& task : reduction_->tasks) watch_progress(task, now);
  // The total of a reproducible run must not depend on the speed of the members.
  if (format_.spec && !format_.spec->settings.is_reproducible()) bypass_stragglers(now);
  review_tasks(now);
  if (reduction_->tasks.empty() && reduction_->unassigned.empty() && reduction_->adding.empty())
    return std::move(std::exchange(reduction_, nullptr)->total);
  assign_partitions(now, out);
  for (const Task& task : reduction_->tasks) send_request(task, out);
  for (const auto& [member, trial] : trials_) send_request(trial, out);
  add_answers(out);
  make_room_for_answers(now);
  return std::nullopt;
}

bool ReduceCollector::lacks_reader() const {
  assert(reduction_);
  return std::ranges::any_of(reduction_->unassigned,
                             [this](std::uint32_t index) { return owners_.owner(index) == 0; });
}

std::vector<PeerId> ReduceCollector::list_awaited_members() const {
  assert(reduction_);
  std::set<PeerId> members(reduction_->adding.begin(), reduction_->adding.end());
  std::erase_if(members, [this](PeerId id) { return !reduction_->first_failure_at.contains(id); });
  for (const Task& task : reduction_->tasks) {
    if (!task.is_answered() || reduction_->first_failure_at.contains(task.member))
      members.insert(task.member);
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
      if (!trials_.contains(member))
        trials_.emplace(member, start_task(member, std::move(share), now, out));
    }
  }
  std::set<PeerId> busy;  // A member works on one task at a time.
  for (const Task& task : reduction_->tasks) {
    if (!task.is_answered()) busy.insert(task.member);
  }
  std::map<PeerId, PartitionSet> shares;
  std::vector<PeerId> members;  // In the order of their first partitions.
  std::ranges::sort(reduction_->unassigned);
  for (const std::uint32_t index : std::exchange(reduction_->unassigned, {})) {
    const PeerId owner = owners_.owner(index);
    if (owner == 0 || busy.contains(owner)) {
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

ReduceCollector::Task ReduceCollector::start_task(PeerId member, PartitionSet partitions,
                                                  Instant now, RunOutbox& out) {
  trials_.erase(member);
  Task task{member, std::move(partitions), now};
  if (member == local_.id()) {
    task.own = server_.start_own_task(task.partitions, reduction_->request);
  } else {
    task.exchange =
        start_request(local_, member, {TransferKind::kReduction, format_.run()}, now, out);
    task.exchange->set_capacity(kMaxChunkBytes, now);
  }
  return task;
}

// The first task of another member starts the job that encodes the request for all of them.
void ReduceCollector::send_request(const Task& task, RunOutbox& out) {
  if (task.own || task.exchange->has_body()) return;
  if (reduction_->encoded_request)
    return task.exchange->send(make_body(encode(task.partitions), reduction_->encoded_request));
  if (std::exchange(reduction_->is_encoding_started, true)) return;
  const auto write = [request = reduction_->request, format = format_] {
    return encode(*request, format);
  };
  const auto keep = [reduction = reduction_](Bytes bytes, Instant, RunOutbox&) {
    reduction->encoded_request = std::make_shared<const Bytes>(std::move(bytes));
  };
  local_.start_job(make_job(write, keep), out);
}

// ── Watching the members ──

bool ReduceCollector::has_failed(const Task& task, Instant now) const {
  if (task.is_answered()) return false;
  if (task.own) return task.own->is_done;
  if (!local_.peers().contains(task.member)) return true;
  return task.is_computed() ? has_ended(*task.exchange, now) : task.exchange->is_closed();
}

// A member may compute for any time, as long as its heartbeats show progress.
void ReduceCollector::watch_progress(Task& task, Instant now) {
  if (task.is_answered() || has_failed(task, now)) return;
  if (task.exchange) task.active_at = std::max(task.active_at, task.exchange->active_at());
  if (task.is_computed() && task.exchange->has_room() &&
      !reduction_->first_failure_at.contains(task.member))
    local_.waits().note_progress(now);
  const std::uint64_t progress =
      task.own ? local_.progress() : local_.peers().find(task.member)->heartbeat.progress;
  if (std::exchange(task.progress, progress).value_or(progress) != progress) {
    task.active_at = now;
    owners_.set_suspect(task.member, false);
  } else if (now - task.active_at > local_.timeouts().extended(kStallDelay)) {
    owners_.set_suspect(task.member, true);
  }
}

// Source: the backup tasks of MapReduce (Dean and Ghemawat, 2004, section 3.6).
void ReduceCollector::bypass_stragglers(Instant now) {
  // Half of the members can do the work of all in twice the time.
  constexpr int kMaxSlowdown = 3;
  std::vector<const Task*> computing;
  for (const Task& task : reduction_->tasks) {
    if (!task.is_computed()) computing.push_back(&task);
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

void ReduceCollector::review_tasks(Instant now) {
  std::erase_if(trials_, [&](const auto& entry) {
    const auto& [member, trial] = entry;
    if (trial.is_computed()) owners_.set_suspect(member, false);
    return trial.is_computed() || has_failed(trial, now);
  });
  for (Task& task : std::exchange(reduction_->tasks, {})) {
    const PeerId member = task.member;
    const PeerId owner = owners_.owner(task.partitions.indices.front());
    if (has_failed(task, now)) {
      local_.peers().record_response(member, false, now);
      ask_again(member, task.partitions, now);
    } else if (!task.is_computed() && owners_.is_suspect(member) && !owners_.is_suspect(owner)) {
      std::ranges::copy(task.partitions.indices, std::back_inserter(reduction_->unassigned));
      trials_.insert_or_assign(member, std::move(task));
    } else {
      reduction_->tasks.push_back(std::move(task));
    }
  }
}

// One failure may be a lost connection, which is no reason to read the rows elsewhere.
void ReduceCollector::ask_again(PeerId member, const PartitionSet& partitions, Instant now) {
  const auto [first, is_first] = reduction_->first_failure_at.try_emplace(member, now);
  if (!is_first) owners_.set_suspect(member, true);
  reduction_->failing_time = std::max(reduction_->failing_time, now - first->second);
  std::ranges::copy(partitions.indices, std::back_inserter(reduction_->unassigned));
}

// ── Adding answers ──

// Only the answers that are next to be added are read in full, which limits the memory. The
// statistics are all kept anyway.
void ReduceCollector::make_room_for_answers(Instant now) {
  for (std::size_t position = reduction_->adding.size(); const Task& task : reduction_->tasks) {
    const bool is_next = position++ < kMaxHeldAnswers || !format_.spec;
    if (task.exchange)
      task.exchange->set_capacity(is_next ? Exchange::kMaxCapacity : kMaxChunkBytes, now);
  }
}

void ReduceCollector::add_answers(RunOutbox& out) {
  std::vector<Task>& tasks = reduction_->tasks;
  const auto end = std::ranges::find_if_not(tasks, &Task::is_answered);
  if (end == tasks.begin() || !reduction_->adding.empty()) return;
  std::vector<Answer> answers;
  for (const Task& task : std::span(tasks.begin(), end)) {
    answers.push_back({task.member, task.partitions, partitions()[task.partitions.indices[0]].shard,
                       task.own ? std::vector<Bytes>() : task.exchange->take_chunks(),
                       task.own ? std::move(task.own->answer) : std::nullopt});
    reduction_->adding.push_back(task.member);
  }
  tasks.erase(tasks.begin(), end);
  auto add = [answers = std::move(answers), reduction = reduction_, format = format_]() mutable {
    for (Answer& answer : answers) reduction->add(answer, format);
    return std::move(answers);
  };
  const auto on_done = [this, reduction = reduction_](const auto& added, Instant now,
                                                      RunOutbox& later) {
    if (reduction != reduction_) return;
    reduction_->adding.clear();
    for (const Answer& answer : added) on_added(answer, now, later);
  };
  local_.start_job(make_job(std::move(add), on_done), out);
}

void ReduceCollector::on_added(const Answer& answer, Instant now, RunOutbox& out) {
  local_.peers().record_response(answer.member, true, now);
  if (!answer.is_added) {
    out.events.push_back(notice::InvalidObject{answer.member, "sum"});
    return ask_again(answer.member, answer.partitions, now);
  }
  owners_.set_suspect(answer.member, false);
  owners_.note_loaded(answer.member, answer.partitions);
  local_.note_progress(now);
}

}  // namespace hogwild::sgd
