#include "sgd/cluster/start/bootstrap.hpp"

#include <fmt/core.h>

#include <algorithm>
#include <cassert>
#include <utility>

#include "sgd/cluster/start/compatibility.hpp"
#include "sgd/cluster/start/run_priority.hpp"
#include "sgd/job/stages/outcome.hpp"

namespace hogwild::sgd {
namespace {

Wait wait_for_cluster() { return {Wait::Reason::kCluster, "a cluster to join"}; }

/// Returns the wait for the live members that have sent no heartbeat, if there are any.
std::optional<Wait> find_wait_for_heartbeats(const Peers& peers) {
  const auto silent = peers.filter([](const Peer& peer) { return !peer.has_heartbeat; });
  if (silent.empty()) return std::nullopt;
  return Wait{Wait::Reason::kPeers,
              "a heartbeat from " + peers.format_names(silent) +
                  "; check that this node's address is reachable over UDP (see --advertise)"};
}

}  // namespace

void Bootstrap::allow_start(Instant now) {
  if (!needs_seed_) return;
  needs_seed_ = false;
  local_.waits().note_progress(now);
}

void Bootstrap::fill_heartbeat(Heartbeat& heartbeat) const {
  // A joiner announces its target before it requests the snapshot, so that the other members keep
  // all later deltas for it.
  heartbeat.run = local_.lifecycle().target_run();
  heartbeat.job_key = accepted_job_;
  heartbeat.reading_key = local_.job().reading_key;
  if (local_.options().defines_job()) heartbeat.job = abridge(local_.job());
  heartbeat.has_test = local_.data() && local_.data()->has_test;
  heartbeat.has_coordinator_task = has_coordinator_task();
  heartbeat.waiting = {.has_checkpoint = will_resume(),
                       .has_seeds = local_.options().must_meet_peer,
                       .has_lost_members = has_lost_members()};
}

void Bootstrap::on_run_entered() {
  statistics_.drop_total();
  checkpoint_.reset();
}

// A member prefers its own checkpoint, then the run of another member, and then a new run.
Bootstrap::Step Bootstrap::step(Instant now, RunOutbox& out) {
  statistics_.pause();
  drop_checkpoint_of_other_shards();
  if (auto refusal = find_refusal()) return std::move(*refusal);
  if (will_resume()) return step_towards_resuming(now, out);
  if (needs_seed_) return wait_for_cluster();

  track_expected_members(out);
  if (const auto donors = list_job_donors(now); !donors.empty()) {
    return local_.peers().wait_for_transfer("the job", donors);
  }

  // An existing run already has a job, which is checked when the run's snapshot arrives.
  if (auto wait = find_wait_for_run()) return is_loading() ? wait_for_own_data() : *wait;
  return step_towards_new_run(now, out);
}

/// Returns true while this member loads its data. A joiner that still needs the job for that is not
/// loading yet.
bool Bootstrap::is_loading() const {
  return !local_.data() && (!local_.options().reads_by_job || local_.awaits_data());
}

/// Returns the next step of a member that means to resume its checkpoint.
Bootstrap::Step Bootstrap::step_towards_resuming(Instant now, RunOutbox& out) {
  const Job& saved_job = checkpoint_->spec.job;
  const bool must_read_rows =
      local_.options().reads_by_job && local_.reading_key() != saved_job.reading_key;
  if (must_read_rows && !local_.awaits_data()) local_.load_rows(saved_job, out);

  if (auto wait = find_wait_to_resume(now)) return std::move(*wait);
  return resume_unless_replaced();
}

/// Returns the next step if there is no run to enter: agree on a job, and then plan its run.
Bootstrap::Step Bootstrap::step_towards_new_run(Instant now, RunOutbox& out) {
  // If the command line has both a job and --join, the job of the joined node takes precedence. So
  // wait for its first heartbeat before accepting any job.
  const RunOptions& options = local_.options();
  const bool may_yield = accepted_job_ == 0 && options.must_meet_peer && options.defines_job();
  if (may_yield && local_.data()) {
    if (auto wait = find_wait_for_newcomers(now)) return std::move(*wait);
  }

  // Choose the job. Once this member has its data, its heartbeats announce the job's hash as
  // `accepted_job_`, which is 0 until then.
  JobChoice choice = choose_job(local_);
  const auto* job = std::get_if<Job>(&choice);
  const std::uint64_t job_key = job != nullptr && local_.data() ? hash_job(*job) : 0;
  if (accepted_job_ != job_key) {
    accepted_job_ = job_key;
    local_.ticks().note_step();
  }

  // A refusal is final, so first hear the new members, whose jobs may change the choice.
  if (auto* refusal = std::get_if<Refusal>(&choice)) {
    if (auto wait = find_wait_for_newcomers(now)) return std::move(*wait);
    return std::move(*refusal);
  }

  if (is_loading()) return wait_for_own_data();
  if (job == nullptr) return explain_missing_job(std::get<Wait>(choice));
  return plan_run(*job, now, out);
}

/// Returns the wait to show while there is no job. Missing heartbeats are a likelier cause than
/// `wait_for_job`. The text also says why this member does not enter a finished run.
Wait Bootstrap::explain_missing_job(const Wait& wait_for_job) const {
  Wait wait = find_wait_for_heartbeats(local_.peers()).value_or(wait_for_job);
  const auto finished =
      local_.peers().filter([this](const Peer& peer) { return has_rejected(peer.heartbeat.run); });
  if (!finished.empty()) {
    wait.text += "; the finished run of " + local_.peers().format_names(finished) +
                 " cannot be joined, because it used different settings or rows, or this node "
                 "already took part in it";
  }
  return wait;
}

/// Returns true if the sender of `heartbeat` has a run that this member should try to enter.
bool Bootstrap::is_open(const Heartbeat& heartbeat) const {
  if (heartbeat.run == 0 || has_rejected(heartbeat.run)) return false;

  const bool is_new_joiner =
      !local_.options().defines_job() && local_.lifecycle().phase() < Phase::kTraining;
  if (heartbeat.phase != Phase::kDone || !is_new_joiner) return true;

  // A joiner is started to help with training. It enters a finished run only if no member defines a
  // new job or has another, unfinished run.
  const auto has_work = [&](const auto& entry) {
    const Heartbeat& other = entry.second.heartbeat;
    if (other.phase < Phase::kTraining) return other.job.is_defined;
    return other.phase != Phase::kDone && other.run != heartbeat.run && !has_rejected(other.run);
  };
  return std::ranges::none_of(local_.peers(), has_work);
}

/// Returns the reason to leave if this member has rejected all runs in the cluster, and one of them
/// is unfinished. A finished run is no such reason, because its members may stay for months to
/// serve their model.
std::optional<Refusal> Bootstrap::find_refusal() const {
  std::map<RunId, Phase> phases;  // The furthest phase of any member of each run.
  for (const auto& [id, peer] : local_.peers()) {
    const Heartbeat& heartbeat = peer.heartbeat;
    if (heartbeat.phase < Phase::kTraining) continue;
    if (!has_rejected(heartbeat.run)) return std::nullopt;
    phases[heartbeat.run] = std::max(phases[heartbeat.run], heartbeat.phase);
  }

  for (const auto& [run, phase] : phases) {
    if (phase < Phase::kConfirmed) return Refusal{rejected_runs_.at(run)};
  }
  return std::nullopt;
}

std::optional<Wait> Bootstrap::find_wait_for_run() const {
  const Peers& peers = local_.peers();
  const auto donors = peers.filter([&](const Peer& peer) {
    return is_open(peer.heartbeat) && peer.heartbeat.phase >= Phase::kTraining;
  });
  if (!donors.empty()) return peers.wait_for_transfer("the state of the run", donors);

  const auto starting = peers.filter(
      [&](const Peer& peer) { return is_open(peer.heartbeat) || peer.heartbeat.has_checkpoint(); });
  if (starting.empty()) return std::nullopt;
  return Wait{Wait::Reason::kPeers, peers.format_names(starting) + " to start or resume the run"};
}

/// Returns true if a member has joined recently, and has not sent its first heartbeat yet.
bool Bootstrap::has_newcomers(Instant now) const {
  return std::ranges::any_of(local_.peers() | std::views::values, [&](const Peer& peer) {
    return !peer.has_heartbeat &&
           now - peer.joined_at < local_.timeouts().extended(kMaxSilenceWait);
  });
}

std::optional<Wait> Bootstrap::find_wait_for_newcomers(Instant now) const {
  if (!has_newcomers(now) || now >= local_.waits().deadline()) return std::nullopt;
  return with_timer(*find_wait_for_heartbeats(local_.peers()), now);
}

// ── Creating a run ──

std::vector<PeerId> Bootstrap::list_candidates(const RunSettings& settings) const {
  return local_.peers().filter([&](const Peer& peer) {
    const Heartbeat& heartbeat = peer.heartbeat;
    return peer.has_heartbeat && !has_rejected(heartbeat.run) &&
           (!settings.divides_rows() || heartbeat.rows != RowState::kNone);
  });
}

/// Returns true if as many members are present as the --expect of `job` asks for, ready or not.
bool Bootstrap::has_expected_members(const Job& job) const {
  const RunSettings settings = resolve_settings(job.options);
  const bool counts_self = !settings.divides_rows() || local_.options().brings_rows();
  return list_candidates(settings).size() + (counts_self ? 1 : 0) >= settings.expect;
}

/// Stores the job in `met_job_` once its --expect count has been reached. If all members that
/// define the job later leave or die, this member inherits the job, so that the run can still
/// start.
void Bootstrap::track_expected_members(RunOutbox& out) {
  // Drop an inherited job if a live member defines a different job.
  const Peers& peers = local_.peers();
  const auto defines_other_job = [&](const Peer& peer) {
    return find_conflict(peer.heartbeat.job, local_.job()).has_value();
  };
  if (!peers.filter(defines_other_job).empty()) local_.drop_inherited_job();

  // Find the defined job. There is nothing to track if there is a run to enter.
  const Job* job = local_.options().defines_job() ? &local_.job() : nullptr;
  for (const auto& [id, peer] : local_.peers()) {
    const bool has_run_to_enter = is_open(peer.heartbeat);
    if (has_run_to_enter) return;
    if (job == nullptr && peer.heartbeat.job.is_defined) job = &peer.heartbeat.job;
  }

  // Until --expect is met, a member that goes away is no longer part of this job.
  if (!met_job_) local_.participants().drop_absent(peers);

  if (job == nullptr) {
    if (met_job_ && local_.try_inherit_job(*met_job_)) {
      out.warn(
          "job_inherited",
          {{"reason", "the node that defined the job is gone, so the remaining nodes will run it"},
           {"hint", "if only that node had the --test rows, restart it to get test metrics"}});
    }
    return;
  }

  // A job with --shard needs all of its members, so it is never remembered as met.
  if (is_expect_met(*job) && job->options.is_sharded != true) {
    met_job_ = *job;
  } else {
    met_job_.reset();
  }
}

/// Returns true if the --expect of `job` is met now, or is known to have been met earlier.
bool Bootstrap::is_expect_met(const Job& job) const {
  const bool was_met = met_job_ && !find_conflict(*met_job_, job);
  if (was_met || has_expected_members(job)) return true;

  // A restarted member takes the word of a survivor, unless the survivor may have counted a member
  // that was then refused.
  const Peers& peers = local_.peers();
  const auto reports_met = [key = hash_job(job)](const Peer& peer) {
    const Heartbeat& heartbeat = peer.heartbeat;
    return heartbeat.job_key == key && heartbeat.waiting && heartbeat.waiting->has_lost_members;
  };
  return !peers.filter(reports_met).empty() &&
         std::ranges::none_of(peers.gone(), &MemberView::has_failed);
}

// A member that is refused, or whose input is unusable, was never one of the expected members. Nor
// was a member that has never seen the job, because it does not define the job itself and no
// heartbeat has reached it, as with a wrong --advertise.
void Bootstrap::on_member_departed(PeerId id, const Peer& peer) {
  if (!met_job_ || peer.heartbeat.job_key == hash_job(*met_job_)) return;
  const bool was_never_reached = peer.has_heartbeat && peer.heartbeat.echo_us == 0;
  const bool defines_job =
      peer.heartbeat.job.is_defined && !find_conflict(peer.heartbeat.job, *met_job_);
  if (was_never_reached && !defines_job) met_job_.reset();
  for (const MemberView& member : local_.peers().gone()) {
    if (member.id == id && member.has_failed) met_job_.reset();
  }
}

/// Returns what the sender of `heartbeat` has yet to do before it counts for --expect, as a phrase
/// that follows its name. Returns null if it is ready.
const char* Bootstrap::find_pending_step(const Heartbeat& heartbeat,
                                         std::optional<std::uint64_t> job_key) const {
  if (heartbeat.is_leaving) return " to leave";
  if (heartbeat.rows == RowState::kLoading) return " to load its data";
  if (job_key && heartbeat.job_key != *job_key) return " to accept the job";
  if (heartbeat.shard && unfit_shards_.contains(*heartbeat.shard)) {
    return " to provide a shard whose labels, features and test rows match the other shards";
  }
  return nullptr;
}

/// The members that may count for --expect, grouped by whether they are ready for the run.
struct Bootstrap::Readiness {
  std::vector<PeerId> ready;
  std::set<ShardKey> shards;  ///< The shards of this member and of the ready members.
  std::map<std::string, std::vector<PeerId>> unready;  ///< By find_pending_step().
  std::size_t unready_count = 0;
};

/// Groups this member and the candidates for --expect by their readiness. Each shard counts once.
Bootstrap::Readiness Bootstrap::group_by_readiness(const RunSettings& settings,
                                                   std::optional<std::uint64_t> job_key) const {
  Readiness members;
  // With --shard or --split, this member counts only if it has training rows.
  if (!settings.divides_rows() || local_.options().brings_rows()) {
    members.ready.push_back(local_.id());
  }
  if (const auto shard = local_.data()->shard) members.shards.insert(*shard);

  // Visit the youngest peers first, so that if two peers have the same shard, the younger one is
  // counted. It is either a restart of the older peer, or will be refused soon.
  const Peers& peers = local_.peers();
  std::vector<PeerId> candidates = list_candidates(settings);
  std::ranges::sort(candidates, std::greater{},
                    [&](PeerId id) { return std::pair(peers.find(id)->start_time, id); });

  for (const PeerId id : candidates) {
    const Heartbeat& heartbeat = peers.find(id)->heartbeat;
    // Unready peers are grouped by a phrase that says what they have yet to do.
    if (const char* pending_step = find_pending_step(heartbeat, job_key)) {
      members.unready[pending_step].push_back(id);
      ++members.unready_count;
    } else if (!heartbeat.shard || !members.shards.contains(*heartbeat.shard)) {
      members.ready.push_back(id);
      if (heartbeat.shard) members.shards.insert(*heartbeat.shard);
    }
  }
  return members;
}

/// Returns the members with which a run of `settings` can start, or the wait for more members. If
/// `job_key` is given, only peers that accept that job count.
std::expected<std::vector<PeerId>, Wait> Bootstrap::count_members(
    const RunSettings& settings, std::optional<std::uint64_t> job_key) const {
  const Readiness members = group_by_readiness(settings, job_key);
  const bool are_all_ready = members.unready.empty();
  const bool was_expect_met = met_job_.has_value();  // --expect need only be met once.
  if (was_expect_met && are_all_ready) return members.ready;

  // A run takes no shard later, so it waits for every known shard, even beyond --expect.
  const bool awaits_shard = !members.shards.empty() && !are_all_ready;
  if (members.ready.size() >= settings.expect && !awaits_shard) return members.ready;

  // If enough members are present, some of them are not ready. Name the members that have the same
  // step pending.
  const Peers& peers = local_.peers();
  const std::size_t present = members.ready.size() + members.unready_count;
  if (was_expect_met || present >= settings.expect) {
    const auto& [pending_step, ids] = *members.unready.rbegin();
    return std::unexpected(Wait{Wait::Reason::kPeers, peers.format_names(ids) + pending_step});
  }

  if (auto wait = find_wait_for_heartbeats(peers)) return std::unexpected(std::move(*wait));
  const std::size_t missing = settings.expect - present;
  std::string text = fmt::format("{} more node{} ({} of {}, see --expect)", missing,
                                 missing == 1 ? "" : "s", present, settings.expect);
  return std::unexpected(Wait{Wait::Reason::kMoreNodes, std::move(text)});
}

/// Returns the plan for a run of the agreed `job` with `members`, still without an id and
/// statistics.
RunPlan Bootstrap::draft_plan(const Job& job, const std::vector<PeerId>& members) const {
  RunPlan plan{.settings = local_.settings(),
               .initial_members = {},
               .data = local_.data(),
               .creator_start_time = local_.start_time(),
               .job = local_.job()};

  // This member's own version of the job may be missing the --seed or the identity of the rows, so
  // take both from the agreed job.
  plan.settings.seed = job.options.seed.value_or(plan.settings.seed);
  plan.job.options.seed = job.options.seed;
  plan.job.rows = job.rows;

  // A member that is gone may be cut off, and start a run too, so the result must list it. A live
  // member that is not ready joins the run later.
  plan.members = local_.participants().list_all();
  std::erase_if(plan.members, [&](const RunMember& member) {
    return local_.peers().contains(member.id) && std::ranges::count(members, member.id) == 0;
  });

  // The initial members are the members with training rows.
  for (const PeerId id : members) {
    const Peer* peer = local_.peers().find(id);
    const bool is_self = peer == nullptr;
    const bool has_train = is_self ? local_.data()->has_train : peer->heartbeat.has_train();
    if (has_train) plan.initial_members.push_back(id);
  }
  std::ranges::sort(plan.initial_members);
  return plan;
}

/// Returns the plan of a new run of `job`, once all members are ready, this member is elected to
/// create the run, and it has the statistics of all rows. Until then, returns what it waits for.
Bootstrap::Step Bootstrap::plan_run(const Job& job, Instant now, RunOutbox& out) {
  const auto members = count_members(resolve_settings(job.options), accepted_job_);
  if (!members) return members.error();
  if (auto wait = find_wait_for_newcomers(now)) return std::move(*wait);

  RunPlan plan = draft_plan(job, *members);
  if (auto wait = await_creator(plan.initial_members, now)) return std::move(*wait);
  if (auto obstacle = statistics_.step(plan.initial_members, now, out)) {
    return std::visit([](auto& reason) -> Step { return std::move(reason); }, *obstacle);
  }

  plan.id = RunId(local_.generate_id());
  statistics_.complete_plan(now, plan);
  return plan;
}

/// Elects the creator of the run among the `readers`. Returns nothing if it is this member's turn,
/// and otherwise the wait for the creator. An inactive creator is replaced, because it may be
/// unable to reach a member that it waits for.
std::optional<Wait> Bootstrap::await_creator(const std::vector<PeerId>& readers, Instant now) {
  const Peers& peers = local_.peers();
  CoordinatorRanking ranking(rank_creator(local_, local_.id()));
  std::vector<PeerId> others = readers;
  const bool is_reader = std::erase(others, local_.id()) > 0;
  for (const PeerId id : others) {
    ranking.add(rank_creator(local_, id), peers.find(id)->last_active_at);
  }

  // Collecting the statistics may take any time. Postpone a takeover as long as both hold: a member
  // ahead is active, and the work makes progress. The earlier of the two times is the last at which
  // both held.
  takeover_timer_.restart(std::min(ranking.last_active_at(), local_.waits().progress_at()));
  // Only a member with rows whose own options define the job can create its run.
  const bool may_create = is_reader && local_.options().defines_job();
  if (may_create && takeover_timer_.try_take_task(ranking, /*is_capable=*/true,
                                                  local_.timeouts().coordinator_timeout(), now)) {
    return std::nullopt;
  }

  // Name the best-ranked other reader in the message.
  std::string creator_name = "another node";
  if (!others.empty()) {
    const PeerId creator =
        std::ranges::min(others, {}, [this](PeerId id) { return rank_creator(local_, id); });
    creator_name = peers.find(creator)->name;
  }
  const Wait wait = local_.awaits_data()
                        ? wait_for_own_data()
                        : Wait{Wait::Reason::kPeers, creator_name + " to create the run"};

  // A member that may take over must wake up to check for its turn.
  return may_create ? with_timer(wait, now) : wait;
}

// ── Joining the run of another member ──

/// Returns true if this member may fetch the run of `heartbeat` now. Before fetching a finished
/// run, it waits to hear from new members, which may define a job that replaces that run.
bool Bootstrap::is_joinable(const Heartbeat& heartbeat, Instant now) const {
  return heartbeat.running && is_open(heartbeat) &&
         (heartbeat.phase != Phase::kDone || !has_newcomers(now));
}

// A node that only joins must parse its rows with the options of the cluster's job. Returns the
// members from which it can download that job, or none if it needs no job now.
std::vector<PeerId> Bootstrap::list_job_donors(Instant now) const {
  if (!local_.options().reads_by_job || local_.lifecycle().phase() != Phase::kNoRun ||
      local_.awaits_data() || will_resume()) {
    return {};
  }

  // Prefer members in a run. Next come members whose command lines define a job: first those
  // without --join (which have no seeds), and then the others.
  const Peers& peers = local_.peers();
  const auto list_defining = [&](bool has_seeds) {
    return peers.filter([=](const Peer& peer) {
      return peer.heartbeat.defines_job() && peer.heartbeat.waiting->has_seeds == has_seeds;
    });
  };
  auto donors = peers.filter([&](const Peer& peer) { return is_joinable(peer.heartbeat, now); });
  if (donors.empty()) donors = list_defining(/*has_seeds=*/false);
  if (donors.empty()) donors = list_defining(/*has_seeds=*/true);

  // Equal reading keys mean that the rows have already been parsed with that member's options.
  for (const PeerId id : donors) {
    if (peers.find(id)->heartbeat.reading_key == local_.reading_key()) return {};
  }
  return donors;
}

// Returns true if the run of `peer` should become the target, the run whose snapshot this member
// fetches in order to join. `current` is this member's present run, or null. RunPriority decides
// which of two runs wins.
bool Bootstrap::should_join(const Peer& peer, const RunState* current, Instant now) const {
  const Heartbeat& heartbeat = peer.heartbeat;
  const Lifecycle& lifecycle = local_.lifecycle();
  if (!heartbeat.running || heartbeat.run == lifecycle.target_run()) return false;

  const bool is_ready = local_.data() && lifecycle.phase() != Phase::kDone && now >= peer.retry_at;
  if (!is_ready || !is_joinable(heartbeat, now) || is_checkpoint_ahead_of(peer)) return false;

  if (current == nullptr) {
    // A joiner must first read its rows by the options of that run.
    if (local_.options().reads_by_job && heartbeat.reading_key != local_.reading_key()) {
      return false;
    }
  } else if (!should_switch_run(local_, *current, heartbeat)) {
    return false;
  }

  // Keep the target if it wins. Otherwise the heartbeats of two runs would alternately replace the
  // target, and no snapshot would ever be fetched.
  return std::ranges::none_of(local_.peers(), [&](const auto& entry) {
    const Heartbeat& other = entry.second.heartbeat;
    return other.run == lifecycle.target_run() && other.running &&
           RunPriority(other).wins_over(RunPriority(heartbeat));
  });
}

// ── Resuming a checkpoint ──

// Keeps `checkpoint` for resuming, unless it holds a finished run that is of no use to this node.
void Bootstrap::set_checkpoint(Snapshot checkpoint) {
  const RunOptions& options = local_.options();
  RunSpec& spec = checkpoint.spec;

  if (const auto& record = checkpoint.state.final_record) {
    // A spare node is restarted to work on the next job. If it resumed a finished run, it would
    // exit immediately.
    if (options.waits_for_job && !options.keeps_serving) {
      reject_run(spec.id, "this node has already finished that run");
      return;
    }

    // A checkpoint has an incomplete result only if the run diverged or overflowed. More training
    // does not repair that, so ignore the checkpoint, and let the job start again.
    if (derive_outcome(spec, record->result, record->run_end()).is_incomplete()) return;
  }

  // --expect is the only setting of a resumed run that may change,
  // because a host may be gone for good.
  if (options.job.expect && !checkpoint.state.final_record) {
    spec.settings.expect = *options.job.expect;
    spec.job.options.expect = spec.settings.expect;
  }
  checkpoint_ = std::move(checkpoint);
}

// Checks that this member may enter the run `spec`. A run with a final record has finished.
std::expected<void, std::string> Bootstrap::validate_run(const RunSpec& spec,
                                                         const StateSnapshot& state) const {
  if (auto valid = validate_compatibility(local_, spec, state); !valid) return valid;

  // Entering another run would discard the unfinished work in the checkpoint.
  if (checkpoint_ && !checkpoint_->state.final_record) {
    if (checkpoint_->spec.id == spec.id) return {};
    return std::unexpected("the checkpoint in --state belongs to run " + hex(checkpoint_->spec.id) +
                           ", but the cluster is training run " + hex(spec.id));
  }

  // Do not return an old result for changed files. With --split, the job hashes only the sizes and
  // a few pieces of its files, and a finished run reads no rows again, so compare the times.
  const bool is_starting_own_job =
      local_.options().defines_job() && local_.lifecycle().phase() < Phase::kTraining;
  if (is_starting_own_job && state.final_record &&
      local_.data()->files_changed_unix_ms > spec.creator_start_time) {
    return std::unexpected("the --train files have changed since the run began");
  }
  return {};
}

std::expected<void, std::string> Bootstrap::validate_checkpoint() {
  if (!checkpoint_) return {};
  auto valid = validate_run(checkpoint_->spec, checkpoint_->state);
  if (valid || !checkpoint_->state.final_record) return valid;

  // The checkpoint is a finished run of another job, which is not an error.
  reject_run(take_checkpoint().spec.id, std::move(valid.error()));
  return {};
}

/// Drops the checkpoint of a finished --shard run if a new run would have other shards, which makes
/// it another job.
void Bootstrap::drop_checkpoint_of_other_shards() {
  if (!checkpoint_ || !local_.data()) return;
  const auto& [spec, state] = *checkpoint_;
  if (!state.final_record || spec.constants.shards.empty()) return;

  std::set<ShardKey> shards;
  if (const auto shard = local_.data()->shard) shards.insert(*shard);
  for (const auto& [id, peer] : local_.peers()) {
    if (peer.heartbeat.run == spec.id) return;  // That member has made this check.
    if (peer.heartbeat.shard) shards.insert(*peer.heartbeat.shard);
  }

  // Keep the checkpoint if the same shards are back, or if the missing shards may still arrive.
  const std::vector<ShardKey>& saved = spec.constants.shards;
  const bool has_no_new_shard = std::ranges::includes(saved, shards);
  if (has_no_new_shard) {
    if (shards.size() == saved.size()) return;
    const bool could_start = count_members(spec.settings, /*job_key=*/std::nullopt).has_value();
    if (!could_start) return;
  }

  reject_run(take_checkpoint().spec.id, "the finished run used a different set of shards");
  local_.ticks().note_change();
}

bool Bootstrap::will_resume() const {
  if (!checkpoint_) return false;
  if (!checkpoint_->state.final_record || local_.options().defines_job()) return true;

  // A joiner's command line does not say which job it is started for. It must not exit with the
  // result of an earlier job, so it resumes a finished run only after another member has.
  const auto is_in_saved_run = [this](const Peer& peer) {
    return peer.heartbeat.run == checkpoint_->spec.id;
  };
  return !local_.peers().filter(is_in_saved_run).empty();
}

// Returns true if the local checkpoint has updates that `peer` is missing. This member then resumes
// the checkpoint instead of downloading the peer's state.
bool Bootstrap::is_checkpoint_ahead_of(const Peer& peer) const {
  if (!checkpoint_ || !peer.heartbeat.running) return false;

  // If the peer has another run of the same job, resume, and let RunPriority choose between the
  // two.
  if (peer.heartbeat.run != checkpoint_->spec.id) {
    return will_resume() && peer.heartbeat.job_key == compute_job_key(checkpoint_->spec);
  }

  // The checkpoint is ahead if it has the result, or a later pass of a refinement that is under
  // way.
  if (checkpoint_->state.final_record) return true;
  const auto& refinement = checkpoint_->state.refinement;
  if (refinement && refinement->passes() > peer.heartbeat.saved_pass() &&
      peer.heartbeat.final_record_id() == 0) {
    return true;
  }

  // The checkpoint is also ahead if it has a delta that the peer is missing. A version vector
  // records how many deltas a state contains from each publishing process (origin). However, ended
  // origins are dropped (retired) from a long vector, so a missing origin proves nothing if the
  // peer has trained at least as far.
  const ReplicaSnapshot& saved = checkpoint_->state.replica;
  const bool may_have_retired = peer.version_vector.size() >= local_.options().max_ended_origins &&
                                peer.heartbeat.running->updates >= saved.sums.updates();
  return std::ranges::any_of(saved.version_vector, [&](const VersionVectorEntry& entry) {
    if (may_have_retired && !peer.version_vector.contains(entry.origin)) return false;
    return entry.cumulative_ack > peer.cumulative_ack(entry.origin);
  });
}

/// Returns what this member must wait for before it resumes its checkpoint, if anything.
std::optional<Wait> Bootstrap::find_wait_to_resume(Instant now) const {
  if (!local_.data()) return wait_for_own_data();
  const Peers& peers = local_.peers();
  const auto& [spec, state] = *checkpoint_;
  // A finished run without --shard needs no other member.
  if (state.final_record && spec.constants.shards.empty()) return std::nullopt;

  // Give the nodes that --join names a moment, because they may have a newer state or job.
  if (needs_seed_ && now < local_.lifecycle().state_since() + kMaxSeedWait) {
    return with_timer(wait_for_cluster(), now);
  }

  // A stopped --shard run waits for its members. The first member back must neither end the run
  // alone, nor return the old result if another shard has changed.
  const auto has_run = [this](const Peer& peer) {
    return peer.heartbeat.phase >= Phase::kTraining && !has_rejected(peer.heartbeat.run);
  };
  if (!spec.constants.shards.empty() && state.stop && peers.filter(has_run).empty()) {
    if (auto members = count_members(spec.settings, std::nullopt); !members) {
      return std::move(members.error());
    }
  }
  if (state.final_record) return std::nullopt;

  // A member that has all deltas of the checkpoint provides the state instead. A member that was
  // first heard just now may yet prove to have them, because its version vector comes in fragments.
  const auto donors = peers.filter([&](const Peer& peer) {
    return has_run(peer) && (!is_checkpoint_ahead_of(peer) ||
                             now - *peer.first_seen_in_run_at < kHeartbeatFragmentWait);
  });
  if (donors.empty()) return find_wait_for_newcomers(now);
  return with_timer(peers.wait_for_transfer("the state of the run", donors), now);
}

/// Returns Resume, unless this member's command line defines no job, and its unfinished run would
/// displace a different job that another member's command line defines. Members with checkpoints
/// are skipped, because they check their jobs against their own checkpoints.
Bootstrap::Step Bootstrap::resume_unless_replaced() const {
  const auto& [spec, state] = *checkpoint_;
  if (state.final_record || local_.options().defines_job()) return Resume{};

  for (const auto& [id, peer] : local_.peers()) {
    const Heartbeat& heartbeat = peer.heartbeat;
    if (!heartbeat.defines_job() || heartbeat.has_checkpoint()) continue;

    if (const auto conflict = find_run_conflict(heartbeat.job, spec, /*is_finished=*/false)) {
      return Refusal{fmt::format(
          "the unfinished run in --state does not use the same {} as the job defined by {}; "
          "remove the checkpoint to join that job",
          conflict->option, peer.name)};
    }
    // A job definition is complete only once its rows are loaded.
    if (heartbeat.rows == RowState::kLoading) {
      return Wait{Wait::Reason::kPeers, peer.name + " to load its data"};
    }
  }
  return Resume{};
}

Snapshot Bootstrap::take_checkpoint() {
  assert(checkpoint_);
  return *std::exchange(checkpoint_, std::nullopt);
}

}  // namespace hogwild::sgd
