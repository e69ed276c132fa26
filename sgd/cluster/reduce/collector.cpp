#include "sgd/cluster/reduce/collector.hpp"

#include <algorithm>
#include <cassert>
#include <set>
#include <utility>
#include <variant>

#include "sgd/job/data_summary.hpp"

namespace hogwild::sgd {
namespace {

// The factors and counts in this file were chosen by hand. They balance waiting for a slow member
// against repeating its work elsewhere.

/// A member is a straggler if it takes this many times as long as usual. The factor exceeds 2,
/// because the faster half of the members would need twice the time for the work of all.
constexpr int kReduceStragglerFactor = 3;

/// Checks the answers that reach the coordinator in one reduction.
struct AnswerValidator {
  std::shared_ptr<const ReduceRequest> request;
  std::vector<Partition> partitions;
  std::map<std::uint32_t, int> overflows{};  ///< By partition, the answers that were not finite.

  /// Returns true if `answer`, which covers `shares`, may be added to the total.
  bool operator()(const Subtree& shares, const ReduceAnswer& answer) {
    // The members of a larger subtree are asked again, until the sender of the overflow is known.
    if (!has_finite_sums(answer)) return shares.size() == 1 && confirm_overflow(shares.front());
    return request->kind != ReduceKind::kStatistics || is_summary_of(shares, answer);
  }

  /// Counts an answer that is not finite. Returns true if it has recurred so often that the weights
  /// must be the cause, and not a faulty member. A line search needs to learn of such an overflow.
  bool confirm_overflow(const Share& share) {
    const bool is_gradient = request->pass && request->pass->request.kind == PassKind::kGradient;
    const bool is_loss =
        request->kind == ReduceKind::kMetrics || request->kind == ReduceKind::kUpdateTest;
    if (!is_gradient && !is_loss) return false;

    // After two failures, the partitions go to another reader, if there is one.
    constexpr int kAttemptsToConfirm = 3;
    int attempts = 0;
    for (const std::uint32_t index : share.partitions.indices) {
      ++overflows[index];
      attempts = std::max(attempts, overflows[index]);
    }
    return attempts >= kAttemptsToConfirm;
  }

  /// Returns true if the summaries in `answer` describe exactly the partitions of `shares`.
  ///
  /// A share lists the partitions that one member was asked for. A partition is either a node's
  /// private rows (a shard) or a piece of a file (a segment).
  [[nodiscard]] bool is_summary_of(const Subtree& shares, const ReduceAnswer& answer) const {
    // A shard is identified by its key, and a segment by its index.
    using PartitionIds = std::multiset<std::variant<ShardKey, std::uint32_t>>;
    PartitionIds expected;
    for (const Share& share : shares) {
      for (const std::uint32_t index : share.partitions.indices) {
        if (const auto& shard = partitions[index].shard) {
          expected.emplace(*shard);
        } else {
          expected.emplace(index);
        }
      }
    }

    PartitionIds found;
    for (const auto& summary : answer.summaries) {
      // A summary without segments describes a shard.
      if (summary->segments.empty()) found.emplace(ShardKey{summary->fingerprint, summary->rows()});
      for (const SegmentSummary& segment : summary->segments) found.emplace(segment.index);
    }
    return found == expected;
  }
};

}  // namespace

/// The state of the reduction that is under way.
struct ReduceCollector::Reduction {
  /// Tracks the progress of one member on its latest share.
  struct Activity {
    Instant active_at;                        ///< The last sign that the member works.
    std::optional<std::uint64_t> progress{};  ///< The member's progress counter at `active_at`.
    std::optional<Instant> summing_since{};   ///< The first heartbeat that showed it summing.
  };

  TreeSum sum;
  std::set<std::uint32_t> unassigned{};  ///< The partitions that are in no branch and not summed.
  Instant next_assignment_at{};
  Instant assigned_at{};
  std::multiset<PeerId> asked{};  ///< The members of all branches that have not ended.
  std::map<PeerId, Activity> activities{};
  std::size_t started_branches = 0;
  /// The time in which half of the branches were computed, or for which a bypassed one was awaited.
  std::optional<std::chrono::nanoseconds> usual_time{};
  /// The time until a branch was computed, and at most half of the members were still summing.
  std::optional<std::chrono::nanoseconds> majority_time{};
  Instant next_bypass_at{};
  std::vector<ShareTime> bypassed{};  ///< The time that each bypassed member had taken until then.
  std::map<PeerId, Instant> first_failure_at{};
  std::chrono::nanoseconds failing_time{};

  /// Takes `shares` away from their members, so that their partitions are assigned again.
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
  on_probation_.clear();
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

// Advances a sum over all partitions of the rows, at the root of its tree. `readers` are the live
// members with rows. A branch is a request to one member, which may pass parts of it on to others.
std::optional<ReduceAnswer> ReduceCollector::on_tick(const std::vector<PeerId>& readers,
                                                     Instant now, RunOutbox& out) {
  assert(reduction_);
  owners_.set_readers(readers);
  TreeSum& sum = reduction_->sum;

  // Find the members that are stuck or slow, and take their partitions back.
  for (const Branch& branch : sum.branches()) watch_progress(branch, now);
  const bool is_in_run = format_.spec != nullptr;
  const bool adapts_to_speed = is_in_run && !is_reproducible();
  if (adapts_to_speed) {
    note_members_on_standby(out);
    relieve_known_slow_members(readers, out);
    bypass_stragglers(now);
  }
  review_trials(now);
  withdraw_suspect_branches();

  // Add the answers that have arrived, and return the total if it covers all partitions.
  for (const BranchResult& result : sum.on_tick(now, out)) on_branch_ended(result, now);
  if (sum.is_idle() && reduction_->unassigned.empty()) {
    PartialSum total = sum.take_total();
    if (adapts_to_speed && sum.request()->kind == ReduceKind::kPass) {
      relieve_slow_members(std::move(total.times), out);
    }
    reduction_.reset();
    return std::move(total.sums);
  }

  // Ask for the partitions that nobody is working on.
  assign_partitions(readers, now, out);
  for (const Branch& branch : sum.branches()) sum.send_task(branch, out);
  // A trial tests whether a stuck member works again. Its answer is not added to the total.
  for (const auto& [member, trial] : trials_) sum.send_task(trial, out);
  return std::nullopt;
}

/// Returns true if totals must depend neither on the speed of the members, nor on which member
/// leads.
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

  // A member that has failed before counts while it is asked again, even if it shows no work.
  std::set<PeerId> members(reduction_->asked.begin(), reduction_->asked.end());
  std::erase_if(members, [this](PeerId id) { return !reduction_->first_failure_at.contains(id); });
  for (const Branch& branch : reduction_->sum.branches()) {
    if (!branch.is_answered()) members.merge(find_working_members(branch));
  }

  // Unassigned partitions wait for their owners. The owner 0 stands for none.
  for (const std::uint32_t index : reduction_->unassigned) members.insert(owners_.owner(index));
  members.erase(0);
  return {members.begin(), members.end()};
}

std::vector<PeerId> ReduceCollector::list_failing_members() const {
  std::vector<PeerId> members = list_awaited_members();
  std::erase_if(members, [this](PeerId id) { return !owners_.is_suspect(id); });
  return members;
}

bool ReduceCollector::has_broken_link() const {
  if (!reduction_ || reduction_->first_failure_at.empty()) return false;
  return std::ranges::any_of(list_failing_members(), [this](PeerId id) {
    const Peer* peer = local_.peers().find(id);
    return peer != nullptr && peer->failing_since && peer->heartbeat.shard;
  });
}

std::chrono::nanoseconds ReduceCollector::failing_time() const {
  assert(reduction_);
  return reduction_->failing_time;
}

// ── Assigning partitions ──

/// Gives the unassigned partitions to their owners, as far as these are idle, and starts the
/// branches that ask for them.
///
/// A Share is the partitions that one member must sum. A branch is a request to one member, which
/// relays the other shares of its subtree.
void ReduceCollector::assign_partitions(const std::vector<PeerId>& readers, Instant now,
                                        RunOutbox& out) {
  if (reduction_->unassigned.empty() || now < reduction_->next_assignment_at) return;
  reduction_->assigned_at = now;

  // Once per reduction, test whether the members that were stuck work again.
  const bool is_first_assignment = reduction_->started_branches == 0;
  if (is_first_assignment) start_trials(now, out);

  TreeSum& sum = reduction_->sum;
  const std::set<PeerId> idle = find_idle_readers(readers);
  // Parsing work is assigned in small batches. For other reductions, a member is assigned all of
  // its partitions in a single task.
  const bool is_reading = sum.request()->kind == ReduceKind::kReading;
  std::vector<Share> shares = is_reading ? take_batches(idle, readers.size()) : take_shares(idle);

  // Some members are given their own branch. The others are divided into subtrees.
  std::vector<Subtree> subtrees;
  std::vector<Share> relayed;
  for (Share& share : shares) {
    const PeerId id = share.member;
    trials_.erase(id);
    reduction_->asked.insert(id);
    reduction_->activities[id] = {.active_at = now};
    if (is_reading || must_ask_directly(id)) {
      subtrees.emplace_back().push_back(std::move(share));
    } else {
      relayed.push_back(std::move(share));
    }
  }
  const std::size_t children = count_children(format_, local_.peers(), /*is_root=*/true);
  std::ranges::move(split_into_subtrees(relayed, children), std::back_inserter(subtrees));

  for (Subtree& subtree : subtrees) sum.add(start_branch(std::move(subtree), now, out));
  reduction_->started_branches += subtrees.size();
}

/// Sends each suspect the share that it has lost, as a trial, unless it still works on a trial.
void ReduceCollector::start_trials(Instant now, RunOutbox& out) {
  for (auto& [member, share] : owners_.find_lost_shares()) {
    if (trials_.contains(member)) continue;
    trials_.emplace(member, start_branch({{member, std::move(share)}}, now, out));
  }
}

/// Returns the `readers` that are in no unanswered branch. A member has one share at a time.
std::set<PeerId> ReduceCollector::find_idle_readers(const std::vector<PeerId>& readers) const {
  std::set<PeerId> idle(readers.begin(), readers.end());
  for (const Branch& branch : reduction_->sum.branches()) {
    if (branch.is_answered()) continue;
    for (const Share& share : branch.shares) idle.erase(share.member);
  }
  return idle;
}

/// Returns true if `member` must be a leaf directly below the coordinator. A doubtful member holds
/// up no other member there.
bool ReduceCollector::must_ask_directly(PeerId member) const {
  const bool is_doubtful = owners_.is_suspect(member) || unreached_.contains(member) ||
                           reduction_->first_failure_at.contains(member);
  return member == local_.id() || is_doubtful || is_reproducible();
}

/// Takes the unassigned partitions whose owners are `idle`, and groups them by owner. Returns these
/// shares in the order of their first partitions.
std::vector<Share> ReduceCollector::take_shares(const std::set<PeerId>& idle) {
  std::vector<Share> shares;
  std::map<PeerId, std::size_t> positions;  // The index of each owner's entry in `shares`.
  for (const std::uint32_t index : reduction_->unassigned) {
    const PeerId owner = owners_.owner(index);
    if (!idle.contains(owner)) continue;
    if (!positions.contains(owner)) {
      positions[owner] = shares.size();
      shares.push_back({owner, {}});
    }
    shares[positions[owner]].partitions.indices.push_back(index);
  }

  for (const Share& share : shares) {
    for (const std::uint32_t index : share.partitions.indices) reduction_->unassigned.erase(index);
  }
  return shares;
}

/// Takes a batch of unassigned segments for each `idle` member to parse. The batches shrink with
/// the remaining work, so that all `readers` end together.
///
/// Source: guided self-scheduling (Polychronopoulos and Kuck, 1987).
std::vector<Share> ReduceCollector::take_batches(const std::set<PeerId>& idle,
                                                 std::size_t readers) {
  constexpr std::size_t kMaxSlowdown = 4;  // A member this slow still ends its batch in time.
  // Each batch costs the other members a round trip, so tiny ones would favour this member.
  constexpr std::size_t kMaxBatchesPerReader = 16;

  std::set<std::uint32_t>& unassigned = reduction_->unassigned;
  std::vector<Share> batches;
  for (const PeerId member : idle) {
    const std::size_t part_of_rest = unassigned.size() / (kMaxSlowdown * readers);
    const std::size_t min_size = std::max(local_.data()->parallel_segments,
                                          partitions().size() / (kMaxBatchesPerReader * readers));
    const std::size_t size = std::max(min_size, part_of_rest);

    // A member reads its own segments first, and then segments that their owners have not begun.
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

/// Starts the work on `shares`: by a request to their first member, or locally if that is this
/// member.
Branch ReduceCollector::start_branch(Subtree shares, Instant now, RunOutbox& out) {
  const TreeSum& sum = reduction_->sum;
  if (shares.front().member != local_.id()) {
    return connect_branch(local_, format_, std::move(shares), now, out);
  }

  server_.drop(local_.id());
  return {.shares = shares,
          .started_at = now,
          .own = server_.start_computation(local_.id(), shares.front().partitions, sum.request())};
}

// ── Watching the members ──

/// Returns the members for which `branch` waits: the members whose heartbeats say that they are
/// summing, or else its first member.
std::set<PeerId> ReduceCollector::find_working_members(const Branch& branch) const {
  std::set<PeerId> members;
  for (const Share& share : branch.shares) {
    const Peer* peer = local_.peers().find(share.member);
    if (peer != nullptr && peer->heartbeat.is_summing) members.insert(share.member);
  }
  return members.empty() ? std::set{branch.member()} : members;
}

/// Makes a member of `branch` a suspect if it has shown no activity for kStallDelay. A member may
/// compute for any time, as long as the progress counter in its heartbeats rises.
///
/// A branch is a subtree of members that sum their rows. A suspect loses its rows to other members
/// that can read them.
void ReduceCollector::watch_progress(const Branch& branch, Instant now) {
  if (branch.is_answered() || branch.has_failed(local_.peers(), now)) return;

  // An arriving answer restarts --join-timeout, unless its sender has already failed.
  const bool is_arriving = branch.is_computed() && branch.rpc_stream->has_room();
  if (is_arriving && !reduction_->first_failure_at.contains(branch.member())) {
    local_.waits().note_progress(now);
  }

  const std::set<PeerId> working = find_working_members(branch);
  for (const auto& [member, share] : branch.shares) {
    auto& [active_at, last_progress, summing_since] = reduction_->activities.at(member);
    if (!working.contains(member)) {
      active_at = now;  // The member only waits for others.
      continue;
    }
    if (branch.rpc_stream) active_at = std::max(active_at, branch.rpc_stream->active_at());

    const std::uint64_t progress =
        branch.own ? local_.progress() : local_.peers().find(member)->heartbeat.progress;
    const bool has_progressed = last_progress && *last_progress != progress;
    last_progress = progress;
    if (has_progressed) {
      active_at = now;
      owners_.set_suspect(member, /*is_suspect=*/false);
    } else if (now - active_at > local_.timeouts().extended(kStallDelay)) {
      owners_.set_suspect(member, /*is_suspect=*/true);
    }
  }
}

/// Finds the members that take much longer than the faster half of the branches did, and lets
/// others redo their work.
///
/// Source: the backup tasks of MapReduce (Dean and Ghemawat, 2004, section 3.6).
void ReduceCollector::bypass_stragglers(Instant now) {
  std::vector<const Branch*> computing;
  for (const Branch& branch : reduction_->sum.branches()) {
    if (!branch.is_computed()) computing.push_back(&branch);
  }

  // Wait until half of the branches are done. The age of the oldest unfinished branch at that
  // moment is about the median time of a branch, and is kept as the usual time.
  if (computing.empty()) return;
  if (2 * computing.size() > reduction_->started_branches) {
    bypass_lone_workers(computing, now);
    return;
  }
  if (!reduction_->usual_time) reduction_->usual_time = now - computing.front()->started_at;
  const auto limit = std::max(local_.timeouts().extended(kMinReduceStragglerWait),
                              kReduceStragglerFactor * *reduction_->usual_time);

  std::set<PeerId> overdue;
  Instant asked_at{};
  for (const Branch* branch : computing) {
    if (now - branch->started_at <= limit) continue;
    overdue.merge(find_working_members(*branch));
    asked_at = std::max(asked_at, branch->started_at);
  }

  if (overdue.empty() || now < reduction_->next_bypass_at) return;
  reduction_->next_bypass_at = now + kMinReduceStragglerWait;
  bypass_if_worthwhile(overdue, asked_at, now);
}

/// Finds stragglers while most branches are still `computing`. A tree has so few branches that two
/// slow members can hold up most of them. The heartbeats then show that these members keep summing
/// long after the majority has finished.
void ReduceCollector::bypass_lone_workers(const std::vector<const Branch*>& computing,
                                          Instant now) {
  // Find out for how long each member is known to have been summing.
  std::map<PeerId, std::chrono::nanoseconds> summing_times;
  for (const Branch* branch : computing) {
    if (branch->own) summing_times[local_.id()] = now - branch->started_at;
    for (const Share& share : branch->shares) {
      const Peer* peer = local_.peers().find(share.member);
      if (peer == nullptr || !peer->heartbeat.is_summing) continue;

      // A heartbeat from before the request describes an earlier reduction.
      std::optional<Instant>& since = reduction_->activities.at(share.member).summing_since;
      if (!since && peer->last_heartbeat_at > branch->started_at) since = peer->last_heartbeat_at;
      summing_times[share.member] =
          peer->last_heartbeat_at - since.value_or(peer->last_heartbeat_at);
    }
  }

  const Instant asked_at = computing.front()->started_at;
  const bool is_majority_summing = computing.size() == reduction_->started_branches ||
                                   2 * summing_times.size() > reduction_->activities.size();
  if (is_majority_summing) {
    reduction_->majority_time.reset();
    return;
  }
  if (!reduction_->majority_time) reduction_->majority_time = now - asked_at;

  const auto usual_time = std::max(*reduction_->majority_time, reduction_->usual_time.value_or({}));
  const auto limit = std::max(local_.timeouts().extended(kMinReduceStragglerWait),
                              kReduceStragglerFactor * usual_time);
  std::set<PeerId> overdue;
  for (const auto& [member, time] : summing_times) {
    if (time > limit) overdue.insert(member);
  }

  if (overdue.empty() || now < reduction_->next_bypass_at) return;
  reduction_->next_bypass_at = now + kMinReduceStragglerWait;
  reduction_->usual_time = usual_time;
  bypass_if_worthwhile(overdue, asked_at, now);
}

/// Makes an `overdue` member a suspect, which moves its partitions to other readers, if
///
///   time waited ≥ kReduceStragglerFactor × (time to sum its rows + time to read them elsewhere).
///
/// The factor covers the reading too, because the member may be reading these rows itself.
void ReduceCollector::bypass_if_worthwhile(const std::set<PeerId>& overdue, Instant asked_at,
                                           Instant now) {
  const std::optional<double> move_s = owners_.estimate_move_s(overdue);
  if (!move_s) return;

  const PaceMonitor::Loads loads = owners_.compute_loads();
  const double usual_s = std::chrono::duration<double>(*reduction_->usual_time).count();
  const double waited_s = seconds_between(asked_at, now);
  for (const PeerId member : overdue) {
    const double summing_s = usual_s * compute_overload(loads, member);
    if (waited_s < kReduceStragglerFactor * (summing_s + *move_s)) continue;

    owners_.set_suspect(member, /*is_suspect=*/true);
    reduction_->bypassed.push_back({.member = member, .computing_s = static_cast<float>(waited_s)});
    // The rows themselves may be slow to sum, so allow their next owner more time.
    reduction_->usual_time = now - asked_at;
  }
}

/// Records the `times` of a finished pass. Takes the partitions of a slow member away for good,
/// once it has cost more time than the others need to read them.
void ReduceCollector::relieve_slow_members(std::vector<ShareTime> times, RunOutbox& out) {
  std::ranges::copy(reduction_->bypassed, std::back_inserter(times));
  for (const auto& [member, lost_s] : pace_.add(times, owners_.compute_loads())) {
    const std::optional<double> move_s = owners_.estimate_move_s({member});
    const bool is_worthwhile = move_s && lost_s >= *move_s;
    if (!is_worthwhile) continue;
    if (!owners_.try_relieve(member)) continue;

    trials_.erase(member);
    out.warn(
        "slow_node",
        {{"node", member},
         {"reason",
          "the node is slowing down the exact passes, so its rows are reassigned to other nodes"}});
  }
}

/// Makes each member on standby a suspect, so that it must pass a trial when it returns.
void ReduceCollector::note_members_on_standby(RunOutbox& out) {
  if (reduction_->sum.request()->kind != ReduceKind::kPass) return;

  for (const auto& [id, peer] : local_.peers().in_run()) {
    if (!peer.heartbeat.is_on_standby() || !on_probation_.insert(id).second) continue;
    owners_.set_suspect(id, /*is_suspect=*/true);
    out.warn("slow_node",
             {{"node", id}, {"reason", "the node skips the exact passes until it has recovered"}});
  }
}

/// Takes the partitions away from members that are known to be slow, without measuring them again.
/// This applies to earlier coordinators that have stepped down, and to members that were slow
/// during SGD if they have few rows. Receiving the weights and sending the sums then outweighs
/// their help.
void ReduceCollector::relieve_known_slow_members(const std::vector<PeerId>& readers,
                                                 RunOutbox& out) {
  constexpr double kMaxDispensableLoad = 0.125;

  std::vector<PeerId> slow;
  for (const auto& [id, peer] : local_.peers()) {
    const bool is_slow =
        peer.heartbeat.is_slow() && !owners_.is_relieved(id) && !on_probation_.contains(id);
    if (is_slow && std::ranges::count(readers, id) > 0) slow.push_back(id);
  }
  if (slow.empty()) return;

  PaceMonitor::Loads loads = owners_.compute_loads();
  double slow_load = 0;
  for (const PeerId id : slow) slow_load += loads[id];
  for (const PeerId id : slow) {
    const auto& ending = local_.peers().find(id)->heartbeat.ending;
    const bool has_led = ending && ending->led_pass > 0;
    const bool is_dispensable = has_led || slow_load <= kMaxDispensableLoad;
    if (!is_dispensable || !owners_.try_relieve(id)) continue;
    if (!has_led && loads[id] > 0 && reduction_->sum.request()->kind == ReduceKind::kPass) {
      out.warn("slow_node", {{"node", id},
                             {"reason", "the node has proved slow, so it skips the exact passes"}});
    }
  }
}

/// Drops the trials that have ended. A member that has answered its trial is no longer a suspect.
/// After a standby, it must also be as fast as the others, and answer within the same reduction.
void ReduceCollector::review_trials(Instant now) {
  std::erase_if(trials_, [&](const auto& entry) {
    const auto& [member, trial] = entry;
    const bool is_late =
        on_probation_.contains(member) && trial.started_at < reduction_->assigned_at;
    if (trial.is_computed() && !is_late) owners_.set_suspect(member, /*is_suspect=*/false);
    return trial.is_computed() || trial.has_failed(local_.peers(), now);
  });
}

/// Stops waiting for the branches that contain a suspect, so that their partitions are assigned
/// again. The branch of a single suspect goes on as its trial.
void ReduceCollector::withdraw_suspect_branches() {
  const auto is_suspect = [this](const Share& share) { return owners_.is_suspect(share.member); };
  const auto should_replace = [&](const Branch& branch) {
    if (branch.is_computed() || std::ranges::none_of(branch.shares, is_suspect)) return false;
    if (branch.shares.size() > 1) return true;

    // A single suspect keeps its share if only suspects could take it.
    const PeerId next_owner = owners_.owner(branch.shares.front().partitions.indices.front());
    return !owners_.is_suspect(next_owner);
  };

  for (Branch& branch : reduction_->sum.remove_if(should_replace)) {
    reduction_->unassign(branch.shares);
    if (branch.shares.size() == 1) trials_.insert_or_assign(branch.member(), std::move(branch));
  }
}

/// Handles the end of the request to one subtree of members. The members whose sums were added are
/// known to work. The partitions of the missing members are assigned again.
void ReduceCollector::on_branch_ended(const BranchResult& result, Instant now) {
  for (const auto& [member, share] : result.added) {
    reduction_->asked.extract(member);
    owners_.set_suspect(member, /*is_suspect=*/false);
    owners_.note_loaded(member, share);
    local_.note_progress(now);
  }
  if (result.missing.empty()) return;

  reduction_->unassign(result.missing);
  reduction_->next_assignment_at = reduction_->assigned_at + kMinFetchInterval;

  // Blame only the first missing member, because the others may be below it in the tree. If other
  // sums of the subtree have arrived, the link from its parent may be broken, so
  // must_ask_directly() bypasses the parent from now on.
  const PeerId member = result.missing.front().member;
  if (!result.added.empty()) unreached_.insert(member);

  // One failure may be a lost connection, which is no reason to read the rows elsewhere.
  const auto [first_failure, is_first] = reduction_->first_failure_at.try_emplace(member, now);
  if (!is_first) owners_.set_suspect(member, /*is_suspect=*/true);
  reduction_->failing_time = std::max(reduction_->failing_time, now - first_failure->second);
}

}  // namespace hogwild::sgd
