#include "sgd/cluster/start/bootstrap.hpp"

#include <fmt/core.h>

#include <algorithm>
#include <cassert>
#include <numeric>
#include <utility>

#include "sgd/cluster/start/compatibility.hpp"
#include "sgd/job/stages/outcome.hpp"
#include "sgd/table/fitting/shard_statistics.hpp"

namespace hogwild::sgd {
namespace {

/// Decides between two runs of one job. A run that is clearly ahead in updates wins, then a
/// finished run, then the run with the lower id.
struct RunPriority {
  /// REQUIRES: `heartbeat` has a running section.
  explicit RunPriority(const Heartbeat& heartbeat)
      : run(heartbeat.run), phase(heartbeat.phase), updates(heartbeat.running.value().updates) {}
  explicit RunPriority(const RunContext& own)
      : run(own.spec().id), phase(own.phase()), updates(own.updates()) {}

  RunId run;
  Phase phase;
  std::uint64_t updates;

  [[nodiscard]] bool wins_over(const RunPriority& other) const {
    if (is_clearly_ahead(updates, other.updates)) return true;
    if (is_clearly_ahead(other.updates, updates)) return false;
    const bool is_over = phase >= Phase::kConfirmed;
    return is_over != (other.phase >= Phase::kConfirmed) ? is_over : run < other.run;
  }
};

Wait wait_for_cluster() { return {Wait::Reason::kCluster, "a cluster to join"}; }

/// Returns `wait` for a timer that the next idle tick must check.
Wait with_timer(Wait wait, Instant now) {
  wait.until = now + kIdleTickInterval;
  return wait;
}

/// Returns the wait for the live members that have sent no heartbeat, if there are any.
std::optional<Wait> find_wait_for_heartbeats(const Peers& peers) {
  const auto silent = peers.filter([](const Peer& peer) { return !peer.has_heartbeat; });
  if (silent.empty()) return std::nullopt;
  return Wait{Wait::Reason::kPeers, "a heartbeat from " + peers.format_names(silent) +
                                        ", which needs UDP on the gossip ports"};
}

/// Returns true if the `readers` should take segments as they finish others. A small share is read
/// so quickly that the network's delays would decide, and not the speed of the members.
bool should_balance_reading(const LocalMember& local, std::size_t readers) {
  constexpr std::uint64_t kMinShareBytes = 8U << 20U;
  const std::vector<std::uint64_t>& bytes = local.data()->segment_bytes;
  return readers > 1 && !local.settings().is_reproducible() &&
         std::reduce(bytes.begin(), bytes.end()) >= readers * kMinShareBytes;
}

}  // namespace

void Bootstrap::allow_start(Instant now) {
  if (std::exchange(needs_seed_, false)) local_.waits().note_progress(now);
}

void Bootstrap::on_run_entered() {
  statistics_.reset();
  checkpoint_.reset();
}

Bootstrap::Step Bootstrap::step(Instant now, RunOutbox& out) {
  is_collecting_ = false;
  drop_checkpoint_of_other_shards();
  if (auto refusal = find_refusal()) return std::move(*refusal);
  const RunOptions& options = local_.options();
  if (will_resume()) {
    const Job& saved = checkpoint_->spec.job;
    if (options.reads_by_job && !local_.awaits_data() &&
        local_.reading_key() != saved.reading_key) {
      local_.load_rows(saved, out);
    }
    if (auto wait = find_wait_to_resume(now)) return std::move(*wait);
    return resume_unless_replaced();
  }
  if (needs_seed_) return wait_for_cluster();
  track_expected_members(out);
  if (const auto donors = list_job_donors(now); !donors.empty()) {
    return local_.peers().wait_for_transfer("the job", donors);
  }
  const bool is_loading = !local_.data() && (!options.reads_by_job || local_.awaits_data());
  // An existing run has a job of its own, which is checked when its snapshot arrives.
  if (auto wait = find_wait_for_run()) return is_loading ? wait_for_own_data() : *wait;

  // The seed's first heartbeat may bring a job to which the local job yields.
  if (accepted_job_ == 0 && options.must_meet_peer && options.states_job() && local_.data()) {
    if (auto wait = find_wait_for_newcomers(now)) return std::move(*wait);
  }
  JobChoice choice = choose_job(local_);
  const auto* job = std::get_if<Job>(&choice);
  const std::uint64_t key = job != nullptr && local_.data() ? hash_job(*job) : 0;
  if (std::exchange(accepted_job_, key) != key) local_.ticks().note_change();
  if (auto* refusal = std::get_if<Refusal>(&choice)) {
    if (auto wait = find_wait_for_newcomers(now)) return std::move(*wait);
    return std::move(*refusal);
  }
  if (is_loading) return wait_for_own_data();
  if (job != nullptr) return plan_run(*job, now, out);
  Wait wait = find_wait_for_heartbeats(local_.peers()).value_or(std::get<Wait>(choice));
  const auto finished =
      local_.peers().filter([this](const Peer& peer) { return has_rejected(peer.heartbeat.run); });
  if (!finished.empty()) {
    wait.text += "; the finished run of " + local_.peers().format_names(finished) +
                 " has other settings or rows, or this node has taken part in it";
  }
  return wait;
}

// A joiner is started for the job that is to be done, rather than for a result that is still
// served.
bool Bootstrap::is_open(const Heartbeat& heartbeat) const {
  if (heartbeat.run == 0 || has_rejected(heartbeat.run)) return false;
  if (heartbeat.phase != Phase::kDone || local_.options().states_job() ||
      local_.lifecycle().phase() >= Phase::kTraining) {
    return true;
  }
  return std::ranges::none_of(local_.peers(), [&](const auto& entry) {
    const Heartbeat& other = entry.second.heartbeat;
    if (other.phase < Phase::kTraining) return other.job.is_stated;
    return other.phase != Phase::kDone && other.run != heartbeat.run && !has_rejected(other.run);
  });
}

// A finished run refuses nobody, because its members may stay for months to serve their model.
std::optional<Refusal> Bootstrap::find_refusal() const {
  std::map<RunId, Phase> phases;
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

// Start times only decide who does the work, because all members that state the job plan one run.
CoordinatorRank Bootstrap::compute_rank(PeerId id) const {
  const Peer* peer = local_.peers().find(id);
  return {.is_unable =
              peer != nullptr ? !peer->heartbeat.job.is_stated : !local_.options().states_job(),
          .start_time = peer != nullptr ? peer->start_time : local_.start_time(),
          .id = id};
}

std::vector<PeerId> Bootstrap::list_candidates(const RunSettings& settings) const {
  return local_.peers().filter([&](const Peer& peer) {
    const Heartbeat& heartbeat = peer.heartbeat;
    return peer.has_heartbeat && !has_rejected(heartbeat.run) &&
           (!settings.divides_rows() || heartbeat.rows != RowState::kNone);
  });
}

bool Bootstrap::has_expected_members(const Job& job) const {
  const RunSettings settings = resolve_settings(job.options);
  const bool counts_self = !settings.divides_rows() || local_.options().brings_rows();
  return list_candidates(settings).size() + (counts_self ? 1 : 0) >= settings.expect;
}

void Bootstrap::track_expected_members(RunOutbox& out) {
  const Peers& peers = local_.peers();
  const auto states_other_job = [&](const Peer& peer) {
    return find_conflict(peer.heartbeat.job, local_.job()).has_value();
  };
  if (!peers.filter(states_other_job).empty()) local_.drop_inherited_job();

  const Job* job = local_.options().states_job() ? &local_.job() : nullptr;
  for (const auto& [id, peer] : local_.peers()) {
    if (is_open(peer.heartbeat)) return;
    if (job == nullptr && peer.heartbeat.job.is_stated) job = &peer.heartbeat.job;
  }
  if (job == nullptr) {
    if (met_job_ && local_.try_inherit_job(*met_job_)) {
      out.warn(
          "job_inherited",
          {{"reason", "the node that stated the job is gone, so the others do the job"},
           {"hint", "if only that node had the --test rows, start it again for test metrics"}});
    }
    return;
  }
  // A restarted member takes the word of a survivor, unless that may have counted a refused member.
  const auto has_met = [key = hash_job(*job)](const Peer& peer) {
    const Heartbeat& heartbeat = peer.heartbeat;
    return heartbeat.job_key == key && heartbeat.waiting && heartbeat.waiting->has_lost_members;
  };
  const bool is_vouched =
      !peers.filter(has_met).empty() && std::ranges::none_of(peers.gone(), &MemberView::has_failed);
  const bool is_met =
      is_vouched || (met_job_ && !find_conflict(*met_job_, *job)) || has_expected_members(*job);
  met_job_ = is_met && job->options.is_sharded != true ? std::optional(*job) : std::nullopt;
}

// A member that is refused, or whose input is unusable, was never one of the expected members.
void Bootstrap::on_member_departed(PeerId id, const Peer& peer) {
  if (!met_job_ || peer.heartbeat.job_key == hash_job(*met_job_)) return;
  for (const MemberView& member : local_.peers().gone()) {
    if (member.id == id && member.has_failed) met_job_.reset();
  }
}

std::expected<std::vector<PeerId>, Wait> Bootstrap::count_members(
    const RunSettings& settings, std::optional<std::uint64_t> job_key) const {
  const Peers& peers = local_.peers();
  const bool counts_parts = settings.divides_rows();
  std::vector<PeerId> candidates = list_candidates(settings);
  // Of two members with the same shard, the younger counts. If the older is alive, it refuses the
  // younger; otherwise the younger is its successor.
  std::ranges::sort(candidates, std::greater{},
                    [&](PeerId id) { return std::pair(peers.find(id)->start_time, id); });
  std::set<ShardKey> shards;
  if (const auto shard = local_.data()->shard) shards.insert(*shard);

  std::vector<PeerId> ready;
  std::map<std::string, std::vector<PeerId>> unready;  // by what they have yet to do
  std::size_t unready_count = 0;
  if (!counts_parts || local_.options().brings_rows()) ready.push_back(local_.id());
  for (const PeerId id : candidates) {
    const Heartbeat& heartbeat = peers.find(id)->heartbeat;
    const char* task = nullptr;
    if (heartbeat.is_leaving) {
      task = " to leave";
    } else if (heartbeat.rows == RowState::kLoading) {
      task = " to load its data";
    } else if (job_key && heartbeat.job_key != *job_key) {
      task = " to accept the job";
    } else if (heartbeat.shard && unfit_shards_.contains(*heartbeat.shard)) {
      task = " to bring a shard whose labels and features fit the others";
    } else if (!heartbeat.shard || shards.insert(*heartbeat.shard).second) {
      ready.push_back(id);
    }
    if (task == nullptr) continue;
    unready[task].push_back(id);
    ++unready_count;
  }
  if (met_job_ && unready.empty()) return ready;
  // A run takes no shard later, so it waits for each known one, even beyond --expect.
  if (ready.size() >= settings.expect && (shards.empty() || unready.empty())) return ready;

  const std::size_t present = ready.size() + unready_count;
  if (met_job_ || present >= settings.expect) {
    const auto& [task, ids] = *unready.rbegin();
    return std::unexpected(Wait{Wait::Reason::kPeers, peers.format_names(ids) + task});
  }
  const std::size_t missing = settings.expect - present;
  return std::unexpected(find_wait_for_heartbeats(peers).value_or(Wait{
      Wait::Reason::kMoreNodes, fmt::format("{} more node{} ({} of {}, see --expect)", missing,
                                            missing == 1 ? "" : "s", present, settings.expect)}));
}

Bootstrap::Step Bootstrap::plan_run(const Job& job, Instant now, RunOutbox& out) {
  const LocalData& data = *local_.data();
  const auto members = count_members(resolve_settings(job.options), accepted_job_);
  if (!members) return members.error();
  if (auto wait = find_wait_for_newcomers(now)) return std::move(*wait);

  // Only a member that states the job creates the run. It may lack the seed, or have no rows.
  RunPlan plan{.settings = local_.settings(),
               .initial_members = {},
               .data = local_.data(),
               .creator_start_time = local_.start_time(),
               .job = local_.job()};
  plan.settings.seed = job.options.seed.value_or(plan.settings.seed);
  plan.job.options.seed = job.options.seed;
  plan.job.rows = job.rows;
  for (const PeerId id : *members) {
    const Peer* peer = local_.peers().find(id);
    plan.members.push_back({id, peer != nullptr ? peer->name : local_.options().name});
    if (peer != nullptr ? peer->heartbeat.has_train() : data.has_train) {
      plan.initial_members.push_back(id);
    }
  }
  std::ranges::sort(plan.initial_members);
  if (auto wait = await_statistics(plan.initial_members, now, out)) return std::move(*wait);
  if (auto next = agree_on_recipe(now)) return std::move(*next);
  plan.id = RunId(local_.generate_id());
  plan.summaries = statistics_ ? statistics_->summaries : std::vector{data.summary};
  plan.partitions = collector_.partitions();
  if (data.files_id != 0) {
    const auto elapsed_ms = (now - reading_since_) / std::chrono::milliseconds(1);
    plan.reading_time_ms = static_cast<std::uint64_t>(elapsed_ms) * plan.initial_members.size();
  }
  return plan;
}

// A member that states the job soon takes over from an inactive one, which may be unable to reach a
// member that it waits for.
std::optional<Wait> Bootstrap::await_creator(const std::vector<PeerId>& readers, Instant now) {
  const Peers& peers = local_.peers();
  CoordinatorRanking ranking(compute_rank(local_.id()));
  std::vector<PeerId> others = readers;
  const bool may_create = std::erase(others, local_.id()) > 0 && local_.options().states_job();
  for (const PeerId id : others) ranking.add(compute_rank(id), peers.find(id)->last_active_at);
  // The statistics may take any time, as long as the members get on with them.
  takeover_timer_.restart(std::min(ranking.last_active_at(), local_.waits().progress_at()));
  if (may_create && takeover_timer_.try_take_task(ranking, /*is_capable=*/true,
                                                  local_.timeouts().coordinator_timeout(), now)) {
    return std::nullopt;
  }
  if (!others.empty()) {
    others = {std::ranges::min(others, {}, [this](PeerId id) { return compute_rank(id); })};
  }
  const Wait wait = local_.awaits_data() ? wait_for_own_data()
                                         : Wait{Wait::Reason::kPeers,
                                                peers.format_names(others) + " to create the run"};
  return may_create ? with_timer(wait, now) : wait;
}

// Returns no partitions if this member has read all rows, and so has their statistics.
std::vector<Partition> Bootstrap::list_partitions(const std::vector<PeerId>& readers) const {
  std::vector<Partition> partitions;
  for (const std::uint64_t bytes : local_.data()->segment_bytes) {
    partitions.push_back({.bytes = bytes});
  }
  if (!local_.data()->shard) return partitions;
  for (const PeerId id : readers) {
    if (const auto shard = local_.find_shard(id)) {
      partitions.push_back({.rows = shard->rows, .shard = shard});
    }
  }
  return partitions;
}

std::optional<Wait> Bootstrap::await_statistics(const std::vector<PeerId>& readers, Instant now,
                                                RunOutbox& out) {
  if (auto wait = await_creator(readers, now)) return wait;
  std::vector<Partition> partitions = list_partitions(readers);
  if (partitions.empty()) return std::nullopt;
  if (std::exchange(partitions_, partitions) != partitions) {
    reading_since_ = now;
    collector_.reset(ReduceFormat(), ReduceOwners(local_, std::move(partitions)));
    start_reduction(should_balance_reading(local_, readers.size()) ? ReduceKind::kReading
                                                                   : ReduceKind::kStatistics);
  }
  if (!statistics_) statistics_ = collector_.on_tick(readers, now, out);
  if (statistics_ && statistics_->summaries.empty()) {  // The reading has ended.
    start_reduction(ReduceKind::kStatistics);
    statistics_ = collector_.on_tick(readers, now, out);
  }
  if (statistics_ && local_.settings().needs_segment_starts() && !has_sent_starts_) {
    // The members have only counted their rows so far.
    start_reduction(ReduceKind::kStatistics, nullptr, find_segment_starts(statistics_->summaries));
    statistics_ = collector_.on_tick(readers, now, out);
  }
  if (statistics_) return std::nullopt;

  const Peers& peers = local_.peers();
  std::vector<PeerId> awaited = collector_.list_failing_members();
  is_collecting_ = awaited.empty();
  if (is_collecting_) awaited = collector_.list_awaited_members();
  std::erase_if(awaited, [&](PeerId id) { return !peers.contains(id); });
  if (local_.awaits_data() || awaited.empty()) return with_timer(wait_for_own_data(), now);
  Wait wait = peers.wait_for_transfer("the statistics of the rows", awaited);
  wait.reason = Wait::Reason::kPeers;  // Their progress in reading the rows counts.
  return with_timer(std::move(wait), now);
}

void Bootstrap::start_reduction(ReduceKind kind, SharedShardStatistics shard_statistics,
                                std::vector<std::uint64_t> segment_starts) {
  statistics_.reset();
  shard_statistics_ = shard_statistics;
  has_sent_starts_ = !segment_starts.empty();
  collector_.start(std::make_shared<const ReduceRequest>(
      ReduceRequest{.kind = kind,
                    .shard_statistics = std::move(shard_statistics),
                    .segment_starts = std::move(segment_starts)}));
  local_.ticks().note_change();
}

std::optional<Bootstrap::Step> Bootstrap::agree_on_recipe(Instant now) {
  if (!statistics_) return std::nullopt;
  std::map<std::uint64_t, SharedShardStatistics>
      by_shard;  // Every creator merges them in this order.
  for (const auto& summary : statistics_->summaries) {
    if (summary->shard_statistics) by_shard[summary->fingerprint] = summary->shard_statistics;
  }
  if (by_shard.empty()) return std::nullopt;
  if (by_shard.size() < statistics_->summaries.size()) {
    return Refusal{
        "only some shards are CSV or text; give all nodes the --recipe that converted the others"};
  }
  const auto values = by_shard | std::views::values;
  auto next = plan_next_round(shard_statistics_, std::vector(values.begin(), values.end()));
  if (!next) return Refusal{std::move(next.error())};
  // The run gets the recipe of this member, which another creator may have led elsewhere since.
  const LocalData& own = *local_.data();
  if (!*next && own.shares_shard_statistics() &&
      own.summary->shard_statistics->id == shard_statistics_->id) {
    return std::nullopt;
  }
  start_reduction(ReduceKind::kStatistics, std::move(*next));
  return with_timer(wait_for_own_data(), now);
}

// ── Joining the run of another member ──

// A newcomer may state a job that replaces a finished run.
bool Bootstrap::is_joinable(const Heartbeat& heartbeat, Instant now) const {
  return heartbeat.running && is_open(heartbeat) &&
         (heartbeat.phase != Phase::kDone || !has_newcomers(now));
}

// The precedence is that of step(): a checkpoint, a run, and then the order of choose_job().
std::vector<PeerId> Bootstrap::list_job_donors(Instant now) const {
  if (!local_.options().reads_by_job || local_.lifecycle().phase() != Phase::kNoRun ||
      local_.awaits_data() || will_resume()) {
    return {};
  }
  const Peers& peers = local_.peers();
  const auto list_stating = [&](bool has_seeds) {
    return peers.filter([=](const Peer& peer) {
      return peer.heartbeat.states_job() && peer.heartbeat.waiting->has_seeds == has_seeds;
    });
  };
  auto donors = peers.filter([&](const Peer& peer) { return is_joinable(peer.heartbeat, now); });
  if (donors.empty()) donors = list_stating(/*has_seeds=*/false);
  if (donors.empty()) donors = list_stating(/*has_seeds=*/true);
  for (const PeerId id : donors) {
    if (peers.find(id)->heartbeat.reading_key == local_.reading_key()) return {};
  }
  return donors;
}

bool Bootstrap::should_join(const Peer& peer, const RunContext* current, Instant now) const {
  const Heartbeat& heartbeat = peer.heartbeat;
  const Lifecycle& lifecycle = local_.lifecycle();
  if (!heartbeat.running || heartbeat.run == lifecycle.target_run()) return false;
  if (!local_.data() || lifecycle.phase() >= Phase::kConfirmed || now < peer.retry_at ||
      !is_joinable(heartbeat, now) || is_checkpoint_ahead_of(peer)) {
    return false;
  }
  if (current == nullptr && local_.options().reads_by_job &&
      heartbeat.reading_key != local_.reading_key()) {
    return false;
  }
  if (current != nullptr && (heartbeat.job_key != current->job_key() ||
                             RunPriority(*current).wins_over(RunPriority(heartbeat)))) {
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

// --expect is the only setting of a resumed run that may change, because a host may be gone for
// good.
void Bootstrap::set_checkpoint(Snapshot checkpoint) {
  const RunOptions& options = local_.options();
  RunSpec& spec = checkpoint.spec;
  if (const auto& record = checkpoint.state.final_record) {
    // A spare node is restarted for the next job. It would exit at once with the last one.
    if (options.waits_for_job && !options.keeps_serving) {
      return reject_run(spec.id, "this node has finished that run");
    }
    // More training does not repair a state that has diverged, so the job starts again.
    const RunEnd end{.stop_reason = record->stop.reason, .missing_rows = record->missing_rows()};
    if (derive_outcome(spec, record->result, end).is_incomplete()) return;
  }
  if (options.job.expect && !checkpoint.state.final_record) {
    spec.job.options.expect = spec.settings.expect = *options.job.expect;
  }
  checkpoint_ = std::move(checkpoint);
}

std::expected<void, std::string> Bootstrap::validate_run(const RunSpec& spec,
                                                         const StateSnapshot& state) const {
  if (auto valid = validate_compatibility(local_, spec, state); !valid) return valid;
  if (checkpoint_ && !checkpoint_->state.final_record) {
    if (checkpoint_->spec.id == spec.id) return {};
    return std::unexpected("the checkpoint in --state belongs to run " + hex(checkpoint_->spec.id) +
                           ", but the cluster trains run " + hex(spec.id));
  }
  // With --split, a job knows only a sample of its files, and a finished run reads no rows again.
  const bool is_new =
      local_.options().states_job() && local_.lifecycle().phase() < Phase::kTraining;
  if (is_new && state.final_record &&
      local_.data()->files_changed_unix_ms > spec.creator_start_time) {
    return std::unexpected("the --train files have changed since the run began");
  }
  return {};
}

std::expected<void, std::string> Bootstrap::validate_checkpoint() {
  if (!checkpoint_) return {};
  auto valid = validate_run(checkpoint_->spec, checkpoint_->state);
  if (valid || !checkpoint_->state.final_record) return valid;
  reject_run(take_checkpoint().spec.id, std::move(valid.error()));
  return {};
}

// A finished run is another job if a new run would start with other shards now.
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
  const std::vector<ShardKey>& saved = spec.constants.shards;
  if (std::ranges::includes(saved, shards) &&
      (shards.size() == saved.size() || !count_members(spec.settings, std::nullopt))) {
    return;
  }
  reject_run(take_checkpoint().spec.id, "the run has finished with other shards");
  local_.ticks().note_change();
}

// A joiner's command line does not say which job it is started for, so it must not exit with the
// result of an earlier job.
bool Bootstrap::will_resume() const {
  if (!checkpoint_) return false;
  const auto is_in_saved_run = [this](const Peer& peer) {
    return peer.heartbeat.run == checkpoint_->spec.id;
  };
  return !checkpoint_->state.final_record || local_.options().states_job() ||
         !local_.peers().filter(is_in_saved_run).empty();
}

bool Bootstrap::is_checkpoint_ahead_of(const Peer& peer) const {
  if (!checkpoint_ || !peer.heartbeat.running) return false;
  // Two runs of one job decide between themselves which of them goes on.
  if (peer.heartbeat.run != checkpoint_->spec.id) {
    return will_resume() && peer.heartbeat.job_key == compute_job_key(checkpoint_->spec);
  }
  if (checkpoint_->state.final_record) return true;
  const auto& finish = checkpoint_->state.finish;
  if (finish && finish->passes() > peer.heartbeat.saved_pass() &&
      peer.heartbeat.final_record_id() == 0) {
    return true;
  }
  const ReplicaSnapshot& saved = checkpoint_->state.replica;
  // A peer that has trained further may omit an origin because it has retired that origin.
  const bool may_have_retired = peer.version_vector.size() >= local_.options().max_ended_origins &&
                                peer.heartbeat.running->updates >= saved.sums.updates();
  return std::ranges::any_of(saved.version_vector, [&](const VersionVectorEntry& entry) {
    if (may_have_retired && !peer.version_vector.contains(entry.origin)) return false;
    return entry.cumulative_ack > peer.cumulative_ack(entry.origin);
  });
}

std::optional<Wait> Bootstrap::find_wait_to_resume(Instant now) const {
  if (!local_.data()) return wait_for_own_data();
  const Peers& peers = local_.peers();
  const auto& [spec, state] = *checkpoint_;
  if (state.final_record && spec.constants.shards.empty()) return std::nullopt;
  if (needs_seed_ && now < local_.lifecycle().state_since() + kMaxSeedWait) {
    return with_timer(wait_for_cluster(), now);
  }

  const auto has_run = [this](const Peer& peer) {
    return peer.heartbeat.phase >= Phase::kTraining && !has_rejected(peer.heartbeat.run);
  };
  // The first shard must not end the run alone, or return a result if another shard has changed.
  if (!spec.constants.shards.empty() && state.stop && peers.filter(has_run).empty()) {
    if (auto members = count_members(spec.settings, std::nullopt); !members) {
      return std::move(members.error());
    }
  }
  if (state.final_record) return std::nullopt;
  // A member that has all deltas of the checkpoint provides the state instead.
  const auto donors = peers.filter([&](const Peer& peer) {
    return has_run(peer) && (!is_checkpoint_ahead_of(peer) ||
                             now - *peer.first_seen_in_run_at < kHeartbeatFragmentWait);
  });
  if (donors.empty()) return find_wait_for_newcomers(now);
  return with_timer(peers.wait_for_transfer("the state of the run", donors), now);
}

// A joiner's unfinished run must not displace the job that another member states now. A member with
// a checkpoint of its own compares its job with that.
Bootstrap::Step Bootstrap::resume_unless_replaced() const {
  const auto& [spec, state] = *checkpoint_;
  if (state.final_record || local_.options().states_job()) return Resume{};
  for (const auto& [id, peer] : local_.peers()) {
    const Heartbeat& heartbeat = peer.heartbeat;
    if (!heartbeat.states_job() || heartbeat.has_checkpoint()) continue;
    if (const auto conflict = find_run_conflict(heartbeat.job, spec, /*is_finished=*/false)) {
      return Refusal{
          fmt::format("the unfinished run in --state differs in {} from the job that {} states; "
                      "remove the checkpoint to join that job",
                      conflict->option, peer.name)};
    }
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
