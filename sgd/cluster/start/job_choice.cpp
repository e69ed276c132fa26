#include "sgd/cluster/start/job_choice.hpp"

#include <algorithm>
#include <cassert>
#include <tuple>
#include <vector>

namespace hogwild::sgd {
namespace {

/// A job, and the member that defines it.
struct DefinedJob {
  std::string member;
  const Job* job;
  bool has_seeds;
  bool is_loaded;
};

/// Returns the defined jobs, sorted by member name so that messages are stable.
std::vector<DefinedJob> list_defined_jobs(const LocalMember& local) {
  std::vector<DefinedJob> definitions;
  if (const RunOptions& options = local.options(); options.defines_job()) {
    definitions.push_back({.member = options.name,
                           .job = &local.job(),
                           .has_seeds = options.must_meet_peer,
                           .is_loaded = local.data() != nullptr});
  }
  for (const auto& [id, peer] : local.peers()) {
    const Heartbeat& heartbeat = peer.heartbeat;
    if (!heartbeat.defines_job()) continue;
    definitions.push_back({.member = peer.name,
                           .job = &heartbeat.job,
                           .has_seeds = heartbeat.waiting->has_seeds,
                           .is_loaded = heartbeat.rows != RowState::kLoading});
  }

  std::ranges::sort(definitions, {}, &DefinedJob::member);
  return definitions;
}

/// Returns a sort key that is larger for a more complete job definition. It compares whether the
/// definition includes training rows, test rows and a loss, in that order.
std::tuple<bool, bool, bool> rank_job_completeness(const DefinedJob& definition) {
  const Job& job = *definition.job;
  return {job.rows.has_value(), job.rows && job.rows->test, job.loss().has_value()};
}

/// Returns the job for the cluster to run, or the reason why this member must wait or leave.
/// `definitions` holds the jobs (settings and data) defined on some members' command lines, and
/// need not include this member's job. A job has no `rows` while its member is loading them, or if
/// its shard is empty. The most complete job is therefore chosen, provided that all others agree
/// with it.
JobChoice find_common_job(const std::vector<DefinedJob>& definitions, const LocalMember& local) {
  assert(!definitions.empty());
  const DefinedJob& most_complete =
      *std::ranges::max_element(definitions, {}, rank_job_completeness);

  // If two jobs differ, all members wait for the user. Check both ways, because a job without
  // --seed accepts one with a seed, but not the reverse. A Wait's text completes "waiting for …".
  for (const DefinedJob& other : definitions) {
    auto conflict = find_conflict(*most_complete.job, *other.job);
    if (!conflict) conflict = find_conflict(*other.job, *most_complete.job);
    if (conflict) {
      return Wait{Wait::Reason::kJob, most_complete.member + " and " + other.member +
                                          " to define the same job; their jobs differ in " +
                                          conflict->option};
    }
  }

  // The job definitions agree. If this member's own settings contradict them, only this member is
  // misconfigured, so it leaves.
  if (const auto conflict = find_conflict(local.job(), *most_complete.job)) {
    const std::string hint = local.options().defines_job()
                                 ? "; a node with --expect must repeat all of the job's settings"
                                 : "";
    return Refusal{conflict->describe("on " + most_complete.member + ", which defines the job") +
                   hint};
  }

  // If no job has rows yet, a member that is still loading may supply them.
  const auto loading = std::ranges::find(definitions, false, &DefinedJob::is_loaded);
  if (!most_complete.job->rows && loading != definitions.end()) {
    return Wait{Wait::Reason::kPeers, loading->member + " to load its data"};
  }
  return *most_complete.job;
}

/// Returns the Wait used when no member defines a job.
Wait wait_for_definition(const LocalMember& local) {
  const auto names_data = [](const Peer& peer) { return peer.heartbeat.rows != RowState::kNone; };
  if (!local.options().brings_rows() && local.peers().filter(names_data).empty()) {
    return {Wait::Reason::kTrainingRows, "a node with training data (see --train)"};
  }
  return {Wait::Reason::kJob,
          "a node to define the job; start a node with --train, and either add --expect or omit "
          "--join"};
}

}  // namespace

// Chooses the cluster's job from the definitions on the members' command lines. Returns a Wait or a
// Refusal if there is no definition yet, or if the definitions conflict.
JobChoice choose_job(const LocalMember& local) {
  std::vector<DefinedJob> definitions = list_defined_jobs(local);
  if (definitions.empty()) return wait_for_definition(local);

  // The members without --join take precedence.
  std::vector<DefinedJob> without_seeds = definitions;
  std::erase_if(without_seeds, [](const DefinedJob& one) { return one.has_seeds; });
  if (!without_seeds.empty()) {
    JobChoice choice = find_common_job(without_seeds, local);
    const auto* job = std::get_if<Job>(&choice);
    if (job == nullptr || job->rows) return choice;

    // These members have empty shards, so their job has no rows. Complete it from the other
    // definitions that agree with it.
    std::erase_if(definitions,
                  [&](const DefinedJob& one) { return find_conflict(*one.job, *job); });
  }

  JobChoice choice = find_common_job(definitions, local);
  if (const auto* job = std::get_if<Job>(&choice); job != nullptr && !job->rows) {
    return Wait{Wait::Reason::kJob, "a node that has rows, and the same settings and --expect as " +
                                        definitions.front().member + ", whose shard is empty"};
  }
  return choice;
}

}  // namespace hogwild::sgd
