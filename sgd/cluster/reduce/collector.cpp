#include "sgd/cluster/reduce/collector.hpp"

#include <algorithm>
#include <cassert>
#include <set>
#include <utility>
#include <variant>

namespace hogwild::sgd {
namespace {

/// Checks the answers that reach the coordinator in one reduction.
struct AnswerValidator {
  std::shared_ptr<const ReduceRequest> request;
  std::vector<Partition> partitions;
  std::map<std::uint32_t, int> overflows{};  ///< By partition, the answers that were not finite.

  bool operator()(const Subtree& shares, const ReduceAnswer& answer) {
    // The members of a larger subtree are asked again, until the sender of the overflow is known.
    if (!has_finite_sums(answer)) return shares.size() == 1 && confirm_overflow(shares.front());
    return request->kind != ReduceKind::kStatistics || is_summary_of(shares, answer);
  }

  /// Counts an answer that is not finite, and returns true if the weights must be the cause. A line
  /// search has to learn of that. The third answer comes from another reader, if there is one.
  bool confirm_overflow(const Share& share) {
    const bool is_gradient = request->pass && request->pass->request.kind == PassKind::kGradient;
    const bool is_loss =
        request->kind == ReduceKind::kMetrics || request->kind == ReduceKind::kUpdateTest;
    if (!is_gradient && !is_loss) return false;
    int attempts = 0;
    for (const std::uint32_t index : share.partitions.indices) {
      attempts = std::max(attempts, ++overflows[index]);
    }
    return attempts >= 3;
  }

  /// Returns true if the summaries in `answer` describe exactly the partitions of `shares`.
  [[nodiscard]] bool is_summary_of(const Subtree& shares, const ReduceAnswer& answer) const {
    std::multiset<std::variant<ShardKey, std::uint32_t>> expected;
    auto found = expected;
    for (const Share& share : shares) {
      for (const std::uint32_t index : share.partitions.indices) {
        partitions[index].shard ? expected.emplace(*partitions[index].shard)
                                : expected.emplace(index);
      }
    }
    for (const auto& summary : answer.summaries) {
      if (summary->segments.empty()) found.emplace(ShardKey{summary->fingerprint, summary->rows()});
      for (const SegmentSummary& segment : summary->segments) found.emplace(segment.index);
    }
    return found == expected;
  }
};

}  // namespace

struct ReduceCollector::Reduction {
  /// Tracks the progress of one member on its latest share.
  struct Activity {
    Instant active_at;                        ///< The last sign that the member works.
    std::optional<std::uint64_t> progress{};  ///< The member's progress counter at `active_at`.
  };

  TreeSum sum;
  std::set<std::uint32_t> unassigned{};
  Instant next_assignment_at{};
  Instant assigned_at{};
  std::multiset<PeerId> asked{};  ///< The members of all branches that have not ended.
  std::map<PeerId, Activity> activities{};
  std::size_t started_branches = 0;
  /// The time in which half of the branches were computed, or for which a bypassed one was awaited.
  std::optional<std::chrono::nanoseconds> usual_time{};
  Instant next_bypass_at{};
  std::vector<ShareTime> bypassed{};  ///< The time that each bypassed member had taken until then.
  std::map<PeerId, Instant> first_failure_at{};
  std::chrono::nanoseconds failing_time{};

  void unassign(const Subtree& shares) {
    for (const auto& [member, partitions] : shares) {
      unassigned.insert(partitions.indices.begin(), partitions.indices.end());
      asked.extract(member);
    }
  }
};

void ReduceCollector::reset(ReduceFormat format, ReduceOwners owners) {
  cancel();
  format_ = std::move(format);
  owners_ = std::move(owners);
  unreached_.clear();
  pace_ = PaceMonitor(local_.id());
}

void ReduceCollector::start(std::shared_ptr<const ReduceRequest> request) {
  assert(!reduction_);
  reduction_ = std::make_shared<Reduction>(
      Reduction{TreeSum(local_, format_, request, AnswerValidator{request, partitions()})});
  for (std::uint32_t i = 0; i < partitions().size(); ++i) reduction_->unassigned.insert(i);
}

void ReduceCollector::cancel() {
  reduction_.reset();
  trials_.clear();
  server_.drop(local_.id());
}

std::optional<ReduceAnswer> ReduceCollector::on_tick(const std::vector<PeerId>& readers,
                                                     Instant now, RunOutbox& out) {
  assert(reduction_);
  owners_.set_readers(readers);
  TreeSum& sum = reduction_->sum;
  for (const Branch& branch : sum.branches()) watch_progress(branch, now);
  const bool adapts_to_speed = format_.spec && !is_reproducible();
  if (adapts_to_speed) {
    relieve_slow_predecessors(readers);
    bypass_stragglers(now);
  }
  review_branches(now);
  for (const BranchResult& result : sum.on_tick(now, out)) on_branch_ended(result, now);
  if (sum.is_idle() && reduction_->unassigned.empty()) {
    PartialSum total = sum.take_total();
    if (adapts_to_speed && sum.request()->kind == ReduceKind::kPass) {
      relieve_slow_members(std::move(total.times), out);
    }
    reduction_.reset();
    return std::move(total.sums);
  }
  assign_partitions(readers, now, out);
  for (const Branch& branch : sum.branches()) sum.send_task(branch, out);
  for (const auto& [member, trial] : trials_) sum.send_task(trial, out);
  return std::nullopt;
}

// The total of such a run must depend neither on the speed of the members, nor on which one leads.
bool ReduceCollector::is_reproducible() const {
  return (format_.spec ? format_.spec->settings : local_.settings()).is_reproducible();
}

bool ReduceCollector::lacks_reader() const {
  assert(reduction_);
  return std::ranges::any_of(reduction_->unassigned,
                             [this](std::uint32_t index) { return owners_.owner(index) == 0; });
}

std::vector<PeerId> ReduceCollector::list_awaited_members() const {
  assert(reduction_);
  std::set<PeerId> members(reduction_->asked.begin(), reduction_->asked.end());
  std::erase_if(members, [this](PeerId id) { return !reduction_->first_failure_at.contains(id); });
  for (const Branch& branch : reduction_->sum.branches()) {
    if (!branch.is_answered()) members.merge(find_working_members(branch));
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

void ReduceCollector::assign_partitions(const std::vector<PeerId>& readers, Instant now,
                                        RunOutbox& out) {
  if (reduction_->unassigned.empty() || now < reduction_->next_assignment_at) return;
  reduction_->assigned_at = now;
  if (reduction_->started_branches == 0) {
    for (auto& [member, share] : owners_.find_lost_shares()) {
      if (!trials_.contains(member)) {
        trials_.emplace(member, start_branch({{member, std::move(share)}}, now, out));
      }
    }
  }
  TreeSum& sum = reduction_->sum;
  std::set<PeerId> idle(readers.begin(), readers.end());  // A member has one share at a time.
  for (const Branch& branch : sum.branches()) {
    if (branch.is_answered()) continue;
    for (const Share& share : branch.shares) idle.erase(share.member);
  }
  const bool is_reading = sum.request()->kind == ReduceKind::kReading;
  std::vector<Subtree> subtrees;
  std::vector<Share> relayed;
  for (Share& share : is_reading ? take_batches(idle, readers.size()) : take_shares(idle)) {
    const PeerId id = share.member;
    trials_.erase(id);
    reduction_->asked.insert(id);
    reduction_->activities[id] = {now};
    // A doubtful member is a leaf below the coordinator, where it holds up no other member.
    const bool is_doubtful = owners_.is_suspect(id) || unreached_.contains(id) ||
                             reduction_->first_failure_at.contains(id);
    const bool is_direct = id == local_.id() || is_doubtful || is_reading || is_reproducible();
    (is_direct ? subtrees.emplace_back() : relayed).push_back(std::move(share));
  }
  std::ranges::move(split_into_subtrees(relayed, kTreeDegree), std::back_inserter(subtrees));
  for (Subtree& subtree : subtrees) sum.add(start_branch(std::move(subtree), now, out));
  reduction_->started_branches += subtrees.size();
}

// Returns the shares in the order of their first partitions.
std::vector<Share> ReduceCollector::take_shares(const std::set<PeerId>& idle) {
  std::vector<Share> shares;
  std::map<PeerId, std::size_t> positions;
  std::erase_if(reduction_->unassigned, [&](std::uint32_t index) {
    const PeerId owner = owners_.owner(index);
    if (!idle.contains(owner)) return false;
    if (positions.try_emplace(owner, shares.size()).second) shares.push_back({owner, {}});
    shares[positions[owner]].partitions.indices.push_back(index);
    return true;
  });
  return shares;
}

// A member reads its own segments first, and then those that others have not begun. The batches
// shrink, so that all members end together. Source: guided self-scheduling (Polychronopoulos and
// Kuck, 1987).
std::vector<Share> ReduceCollector::take_batches(const std::set<PeerId>& idle,
                                                 std::size_t readers) {
  constexpr std::size_t kMaxSlowdown = 4;  // A member this slow still ends its batch in time.
  // Each batch costs the other members a round trip, so tiny ones would favour this member.
  constexpr std::size_t kMaxBatchesPerShare = 16;
  std::set<std::uint32_t>& unassigned = reduction_->unassigned;
  std::vector<Share> batches;
  for (const PeerId member : idle) {
    const std::size_t size =
        std::max({local_.data()->parallel_segments, unassigned.size() / (kMaxSlowdown * readers),
                  partitions().size() / (kMaxBatchesPerShare * readers)});
    const auto is_own = [&](std::uint32_t index) { return owners_.owner(index) == member; };
    const bool takes_any = !owners_.is_suspect(member) && std::ranges::none_of(unassigned, is_own);
    PartitionSet batch;
    for (const std::uint32_t index : unassigned) {
      if (takes_any || is_own(index)) batch.indices.push_back(index);
      if (batch.indices.size() == size) break;
    }
    for (const std::uint32_t index : batch.indices) unassigned.erase(index);
    if (!batch.indices.empty()) batches.push_back({member, std::move(batch)});
  }
  return batches;
}

Branch ReduceCollector::start_branch(Subtree shares, Instant now, RunOutbox& out) {
  TreeSum& sum = reduction_->sum;
  if (shares.front().member != local_.id()) return sum.connect(std::move(shares), now, out);
  server_.drop(local_.id());
  return {shares, now,
          server_.start_computation(local_.id(), shares.front().partitions, sum.request())};
}

// ── Watching the members ──

std::set<PeerId> ReduceCollector::find_working_members(const Branch& branch) const {
  std::set<PeerId> members;
  for (const Share& share : branch.shares) {
    const Peer* peer = local_.peers().find(share.member);
    if (peer != nullptr && peer->heartbeat.is_summing) members.insert(share.member);
  }
  return members.empty() ? std::set{branch.member()} : members;
}

// A member may compute for any time, as long as its heartbeats show progress.
void ReduceCollector::watch_progress(const Branch& branch, Instant now) {
  if (branch.is_answered() || branch.has_failed(local_.peers(), now)) return;
  if (branch.is_computed() && branch.rpc_stream->has_room() &&
      !reduction_->first_failure_at.contains(branch.member())) {
    local_.waits().note_progress(now);
  }
  const std::set<PeerId> working = find_working_members(branch);
  for (const auto& [member, share] : branch.shares) {
    auto& [active_at, last_progress] = reduction_->activities.at(member);
    if (!working.contains(member)) {
      active_at = now;
      continue;
    }
    if (branch.rpc_stream) active_at = std::max(active_at, branch.rpc_stream->active_at());
    const std::uint64_t progress =
        branch.own ? local_.progress() : local_.peers().find(member)->heartbeat.progress;
    if (std::exchange(last_progress, progress).value_or(progress) != progress) {
      active_at = now;
      owners_.set_suspect(member, false);
    } else if (now - active_at > local_.timeouts().extended(kStallDelay)) {
      owners_.set_suspect(member, true);
    }
  }
}

// Source: the backup tasks of MapReduce (Dean and Ghemawat, 2004, section 3.6).
void ReduceCollector::bypass_stragglers(Instant now) {
  // Half of the members can do the work of all in twice the time.
  constexpr int kMaxSlowdown = 3;
  std::vector<const Branch*> computing;
  for (const Branch& branch : reduction_->sum.branches()) {
    if (!branch.is_computed()) computing.push_back(&branch);
  }
  if (computing.empty() || 2 * computing.size() > reduction_->started_branches) return;
  if (!reduction_->usual_time) reduction_->usual_time = now - computing.front()->started_at;
  const auto limit = std::max(local_.timeouts().extended(kMinReduceStragglerWait),
                              kMaxSlowdown * *reduction_->usual_time);
  std::set<PeerId> overdue;
  Instant asked_at{};
  for (const Branch* branch : computing) {
    if (now - branch->started_at <= limit) continue;
    overdue.merge(find_working_members(*branch));
    asked_at = std::max(asked_at, branch->started_at);
  }
  if (overdue.empty() || now < reduction_->next_bypass_at) return;
  reduction_->next_bypass_at = now + kMinReduceStragglerWait;

  const std::optional<double> move_s = owners_.estimate_move_s(overdue);
  if (!move_s) return;
  const PaceMonitor::Loads loads = owners_.compute_loads();
  const double usual_s = std::chrono::duration<double>(*reduction_->usual_time).count();
  const double waited_s = seconds_between(asked_at, now);
  for (const PeerId member : overdue) {
    // The member may be reading these rows itself, so that time gets the same allowance.
    if (waited_s < kMaxSlowdown * (usual_s * compute_overload(loads, member) + *move_s)) continue;
    owners_.set_suspect(member, true);
    reduction_->bypassed.push_back({.member = member, .computing_s = static_cast<float>(waited_s)});
    // If the rows are the cause, the next owner ends them.
    reduction_->usual_time = now - asked_at;
  }
}

void ReduceCollector::relieve_slow_members(std::vector<ShareTime> times, RunOutbox& out) {
  std::ranges::copy(reduction_->bypassed, std::back_inserter(times));
  for (const auto& [member, lost_s] : pace_.add(times, owners_.compute_loads())) {
    const std::optional<double> move_s = owners_.estimate_move_s({member});
    if (!move_s || lost_s < *move_s || !owners_.try_relieve(member)) continue;
    trials_.erase(member);
    out.warn("slow_node",
             {{"node", member},
              {"reason", "it delays the exact passes, so the other nodes take over its rows"}});
  }
}

// An earlier coordinator that has found itself slow need not prove that again.
void ReduceCollector::relieve_slow_predecessors(const std::vector<PeerId>& readers) {
  for (const auto& [id, peer] : local_.peers()) {
    const auto& running = peer.heartbeat.running;
    if (running && running->is_slow && !owners_.is_relieved(id) &&
        std::ranges::count(readers, id) > 0) {
      std::ignore = owners_.try_relieve(id);
    }
  }
}

void ReduceCollector::review_branches(Instant now) {
  std::erase_if(trials_, [&](const auto& entry) {
    const auto& [member, trial] = entry;
    if (trial.is_computed()) owners_.set_suspect(member, false);
    return trial.is_computed() || trial.has_failed(local_.peers(), now);
  });
  const auto is_suspect = [this](const Share& share) { return owners_.is_suspect(share.member); };
  const auto should_replace = [&](const Branch& branch) {
    if (branch.is_computed() || std::ranges::none_of(branch.shares, is_suspect)) return false;
    const PeerId next_owner = owners_.owner(branch.shares.front().partitions.indices.front());
    return branch.shares.size() > 1 || !owners_.is_suspect(next_owner);
  };
  for (Branch& branch : reduction_->sum.remove_if(should_replace)) {
    reduction_->unassign(branch.shares);
    if (branch.shares.size() == 1) trials_.insert_or_assign(branch.member(), std::move(branch));
  }
}

void ReduceCollector::on_branch_ended(const BranchResult& result, Instant now) {
  for (const auto& [member, share] : result.added) {
    reduction_->asked.extract(member);
    owners_.set_suspect(member, false);
    owners_.note_loaded(member, share);
    local_.note_progress(now);
  }
  if (result.missing.empty()) return;
  reduction_->unassign(result.missing);
  reduction_->next_assignment_at = reduction_->assigned_at + kMinFetchInterval;
  // The later members may be missing only because they are below the first.
  const PeerId member = result.missing.front().member;
  if (!result.added.empty()) unreached_.insert(member);
  // One failure may be a lost connection, which is no reason to read the rows elsewhere.
  const auto [first, is_first] = reduction_->first_failure_at.try_emplace(member, now);
  if (!is_first) owners_.set_suspect(member, true);
  reduction_->failing_time = std::max(reduction_->failing_time, now - first->second);
}

}  // namespace hogwild::sgd
