#include "sgd/run/steps/bootstrap.hpp"

#include <algorithm>
#include <utility>

#include "sgd/data/features/recipe.hpp"
#include "sgd/run/steps/compatibility.hpp"

namespace hogwild::sgd {
namespace {

/// Decides between two runs of one job. A run that is clearly ahead in updates wins, then a
/// finished run, then the run with the lower id.
struct RunPriority {
  RunId run;
  Phase phase;
  std::uint64_t updates;

  [[nodiscard]] bool wins_over(const Heartbeat& other) const {
    if (is_clearly_ahead(updates, other.updates)) return true;
    if (is_clearly_ahead(other.updates, updates)) return false;
    const bool is_over = phase >= Phase::kConfirmed;
    return is_over != (other.phase >= Phase::kConfirmed) ? is_over : run < other.run;
  }
};

/// Returns true if the sender of `heartbeat` has training rows, or may have some once it has
/// loaded.
bool may_have_rows(const Heartbeat& heartbeat) {
  return heartbeat.is_loaded ? heartbeat.has_train : heartbeat.names_training_data;
}

/// Returns true if two members would create the same run, apart from a random seed.
bool are_equivalent(SettingValues settings, SettingValues other, bool has_explicit_seed) {
  if (!has_explicit_seed) settings["seed"] = other["seed"];
  return settings == other;
}

}  // namespace

void Bootstrap::on_data_loaded(Instant now) {
  loaded_at_ = now;
  const LocalData& data = *local_.data();
  if (data.loss) settings_.loss = *data.loss;
  settings_.recipe = hash_text(strip_observations(data.recipe));
  settings_.train_source = data.summary ? "" : data.train_source;
  settings_.test_source = data.test_source;
  heartbeat_settings_ = to_heartbeat_settings(settings_);
}

bool Bootstrap::can_start() const {
  const Lifecycle& lifecycle = local_.lifecycle();
  return local_.data() && !needs_peer_ && lifecycle.is_staying() &&
         lifecycle.state() == Lifecycle::State::kWaiting;
}

void Bootstrap::on_run_entered() {
  summaries_.clear();
  summary_source_ = 0;
  assigned_share_ = {};
  checkpoint_.reset();
}

// ── Agreeing on the settings ──

LeaderRank Bootstrap::compute_rank(PeerId id) const {
  return {
      .start_time = id == local_.id() ? local_.start_time() : local_.peers().find(id)->start_time,
      .id = id};
}

// A member that is silent or still loading may turn out to have data, so it counts for some time.
PeerId Bootstrap::find_decider(Instant now) const {
  const auto& data = local_.data();
  const RunOptions& options = local_.options();
  std::vector<PeerId> candidates = local_.peers().filter([&](const Peer& peer) {
    if (!peer.has_heartbeat) return is_awaited(peer, now);
    const Heartbeat& heartbeat = peer.heartbeat;
    const bool is_overdue = !heartbeat.is_loaded && data && now - loaded_at_ >= kTaskTimeout;
    return heartbeat.run == 0 && may_have_rows(heartbeat) && !heartbeat.is_leaving && !is_overdue;
  });
  if (options.is_trainer && (data ? data->has_train : options.names_training_data))
    candidates.push_back(local_.id());
  if (candidates.empty()) return 0;
  return std::ranges::min(candidates, {}, [this](PeerId id) { return compute_rank(id); });
}

const SettingValues* Bootstrap::find_settings(PeerId decider) const {
  if (decider == local_.id()) return local_.data() ? &heartbeat_settings_ : nullptr;
  const Peer* peer = local_.peers().find(decider);
  return peer != nullptr && peer->heartbeat.decider == decider ? &peer->heartbeat.settings
                                                               : nullptr;
}

bool Bootstrap::is_run_expected() const {
  return checkpoint_ || std::ranges::any_of(local_.peers(), [](const auto& entry) {
           return entry.second.heartbeat.run != 0 || entry.second.heartbeat.has_checkpoint;
         });
}

bool Bootstrap::has_different_text(const Peer& peer) const {
  const auto& data = local_.data();
  return data && data->has_train && peer.heartbeat.run == 0 && peer.heartbeat.has_train &&
         peer.heartbeat.text_id != data->text_id;
}

std::expected<void, std::string> Bootstrap::check_agreement(Instant now) {
  const auto has_open_run = [this](const auto& entry) {
    const RunId run = entry.second.heartbeat.run;
    return run != 0 && !rejected_runs_.contains(run);
  };
  if (!rejected_runs_.empty() && std::ranges::none_of(local_.peers(), has_open_run))
    return std::unexpected(rejected_runs_.begin()->second);

  const PeerId decider = find_decider(now);
  const SettingValues* decided = find_settings(decider);
  agreed_decider_ = decided != nullptr ? decider : 0;
  // An existing run has settings of its own, which are checked when its snapshot arrives.
  if (decided == nullptr || decider == local_.id() || is_run_expected()) return {};
  const Peer& peer = *local_.peers().find(decider);
  const std::string name = peer.name + ", the oldest node with data";
  SettingValues required = local_.options().explicit_settings;
  // Leaving out --shard is a statement about this member's rows, and not a request for a default.
  if (local_.data() && local_.data()->has_train)
    required["shard"] = heartbeat_settings_.at("shard");
  auto agreed = validate_settings(required, *decided, "on " + name);
  if (agreed && has_different_text(peer)) {
    agreed =
        std::unexpected(format_text_mismatch(local_.data()->text_id, peer.heartbeat.text_id, name));
  }
  if (!agreed) agreed_decider_ = 0;
  return agreed;
}

// ── Counting the members ──

std::pair<std::uint32_t, bool> Bootstrap::find_expectation(PeerId decider) const {
  RunSettings settings = checkpoint_ ? checkpoint_->spec.settings : settings_;
  if (const SettingValues* decided = find_settings(decider); decided != nullptr && !checkpoint_) {
    SettingValues relevant;  // Other values may be abbreviated.
    for (const char* name : {"expect", "shard", "split"}) {
      if (decided->contains(name)) relevant[name] = decided->at(name);
    }
    settings = settings.with_overrides(relevant).value_or(settings);
  }
  return {settings.expect, settings.is_sharded || settings.is_split};
}

// Of two members with the same shard, the younger counts. If the older is alive, it refuses the
// younger; otherwise the younger is its successor.
std::vector<PeerId> Bootstrap::list_attending(bool counts_parts, auto&& is_ready) const {
  const auto& data = local_.data();
  std::vector<PeerId> members = local_.peers().filter([&](const Peer& peer) {
    const Heartbeat& heartbeat = peer.heartbeat;
    return peer.has_heartbeat && !heartbeat.is_leaving && !has_different_text(peer) &&
           (!counts_parts || heartbeat.names_training_data) && is_ready(peer);
  });
  const RunOptions& options = local_.options();
  if (!counts_parts || (options.is_trainer && options.names_training_data))
    members.push_back(local_.id());
  std::ranges::sort(members, {}, [this](PeerId id) { return compute_rank(id); });
  std::set<ShardKey> shards;
  if (data && data->shard()) shards.insert(*data->shard());
  std::vector<PeerId> distinct;
  for (const PeerId id : members | std::views::reverse) {
    const Peer* peer = local_.peers().find(id);
    const bool is_repeated =
        peer != nullptr && peer->heartbeat.shard && !shards.insert(*peer->heartbeat.shard).second;
    if (!is_repeated) distinct.push_back(id);
  }
  std::ranges::reverse(distinct);
  return distinct;
}

Attendance Bootstrap::count_attendance(Instant now) const {
  // Only a resumed --shard run waits, because its first member would train on its shard alone.
  const bool is_free_to_resume =
      checkpoint_ && (!checkpoint_->spec.settings.is_sharded || checkpoint_->state.stop);
  const bool has_run = std::ranges::any_of(local_.peers(), [](const auto& entry) {
    return entry.second.heartbeat.phase >= Phase::kTraining;
  });
  if (is_free_to_resume || has_run || local_.lifecycle().state() != Lifecycle::State::kWaiting)
    return {};
  const auto [expected, counts_parts] = find_expectation(find_decider(now));
  const auto members = list_attending(counts_parts, [](const Peer&) { return true; });
  return {static_cast<std::uint32_t>(members.size()), expected};
}

// ── Creating a run ──

bool Bootstrap::is_awaited(const Peer& peer, Instant now) const {
  if (!peer.has_heartbeat) {
    return now - peer.joined_at < local_.timeouts().extended(kMaxSilenceWait) &&
           (!local_.data() || now - loaded_at_ < kTaskTimeout);
  }
  if (peer.heartbeat.phase >= Phase::kTraining) {
    return now - peer.failing_since.value_or(now) < kTaskTimeout;
  }
  // A resumed --shard run waits for its members without a time limit.
  if (settings_.is_sharded && peer.heartbeat.has_checkpoint) return true;
  return (peer.heartbeat.run != 0 || peer.heartbeat.has_checkpoint) &&
         now - std::max(peer.first_seen_in_run_at.value_or(peer.joined_at), loaded_at_) <
             kTaskTimeout;
}

bool Bootstrap::can_be_initial_member(PeerId id, Instant now) const {
  if (id == local_.id()) return true;
  const Peer& peer = *local_.peers().find(id);
  if (!peer.heartbeat.has_train || peer.heartbeat.shard.has_value() != settings_.is_sharded)
    return false;
  const bool is_responsive =
      !peer.failing_since || now - *peer.failing_since < kSummaryFetchTimeout;
  const bool is_excluded = summaries_.contains(id) && summaries_.at(id) == nullptr;
  return !peer.heartbeat.shard || (is_responsive && !is_excluded);
}

// A member with the decider's settings soon takes over from an inactive decider, which may be
// unable to reach a member that it waits for. With other settings, it waits as long as it can.
bool Bootstrap::should_create(PeerId decider, const std::vector<PeerId>& initial_members,
                              Instant now) {
  LeaderRanking ranking(compute_rank(local_.id()));
  for (const PeerId id : initial_members) {
    if (id != local_.id()) ranking.add(compute_rank(id), local_.peers().find(id)->last_active_at);
  }
  const bool has_explicit_seed = local_.options().explicit_settings.contains("seed");
  const bool is_capable =
      are_equivalent(heartbeat_settings_, *find_settings(decider), has_explicit_seed);
  return takeover_timer_.try_take_task(ranking, is_capable, local_.timeouts().leader_timeout(),
                                       now);
}

std::optional<RunPlan> Bootstrap::plan_run(Instant now) {
  is_due_ = false;
  const LocalData& data = *local_.data();
  const PeerId decider = find_decider(now);
  const auto blocks_creation = [&](const auto& entry) { return is_awaited(entry.second, now); };
  if (!data.has_train || !local_.options().is_trainer || find_settings(decider) == nullptr ||
      std::ranges::any_of(local_.peers(), blocks_creation)) {
    return std::nullopt;
  }
  const auto [expected, counts_parts] = find_expectation(decider);
  const auto is_loaded = [](const Peer& peer) {
    return peer.heartbeat.run == 0 && peer.heartbeat.is_loaded;
  };
  std::vector<PeerId> members = list_attending(counts_parts, is_loaded);
  if (members.size() < expected) return std::nullopt;
  // A member that may still refuse the settings must neither count nor bring its rows.
  const bool is_agreed =
      decider != local_.id() || std::ranges::all_of(members, [&](PeerId id) {
        const Peer* peer = local_.peers().find(id);
        return peer == nullptr || peer->heartbeat.decider == decider ||
               now - std::max(peer->joined_at, loaded_at_) > local_.timeouts().leader_timeout();
      });
  std::erase_if(members, [&](PeerId id) { return !can_be_initial_member(id, now); });
  std::vector<PeerId> summarizers = members;
  is_due_ = !is_agreed;
  if (!is_agreed) return std::nullopt;
  if (data.text_id != 0) {  // members beyond --expect must not change the shares
    summarizers.resize(std::clamp<std::size_t>(expected, 1, members.size()));
    if (!assign_shares(summarizers)) return std::nullopt;
  }
  is_due_ = true;
  if (!should_create(decider, members, now)) {
    summary_source_ = 0;
    return std::nullopt;
  }
  if (!collect_summaries(summarizers)) return std::nullopt;
  std::ranges::sort(members);
  RunPlan plan{RunId(local_.generate_id()), settings_, local_.options().explicit_settings,
               std::move(members), local_.data()};
  if (data.summary) plan.summaries.push_back(data.summary);
  for (const auto& [id, summary] : summaries_) {
    if (summary) plan.summaries.push_back(summary);
  }
  return plan;
}

// Assigns one share of the text to each of `readers` for the statistics pass. Returns true if all
// readers have finished, and this member is one of them.
bool Bootstrap::assign_shares(const std::vector<PeerId>& readers) {
  const auto count = static_cast<std::uint32_t>(readers.size());
  assigned_share_ = {};
  bool is_complete = true;
  for (std::uint32_t index = 0; index < count; ++index) {
    const PeerId id = readers[index];
    const StatsAssignment share{index, count};
    if (id == local_.id()) assigned_share_ = share;
    if (const auto stored = summaries_.find(id); stored != summaries_.end()) {
      if (!stored->second || stored->second->assignment != share) summaries_.erase(stored);
    }
    is_complete &=
        share == (id == local_.id() ? local_.data()->summarized_share()
                                    : local_.peers().find(id)->heartbeat.summarized_share);
  }
  if (!is_complete) summary_source_ = 0;
  return is_complete && assigned_share_.count > 0;
}

// Chooses the next member whose summary must be fetched. Returns true if no summary is missing.
bool Bootstrap::collect_summaries(const std::vector<PeerId>& members) {
  if (!local_.data()->summary) return true;
  std::erase_if(summaries_, [&](const auto& entry) {
    return entry.second && std::ranges::find(members, entry.first) == members.end();
  });
  std::vector<PeerId> missing;
  for (const PeerId member : members) {
    if (member != local_.id() && !summaries_.contains(member)) missing.push_back(member);
  }
  if (!has_leader_task() || std::ranges::find(missing, summary_source_) == missing.end()) {
    summary_source_ = local_.peers().choose_source(missing, local_.random());
    if (has_leader_task()) local_.ticks().note_change();
  }
  return missing.empty();
}

void Bootstrap::store_summary(PeerId member, std::shared_ptr<const DataSummary> summary) {
  summaries_.insert_or_assign(member, std::move(summary));
}

// ── Joining the run of another member ──

bool Bootstrap::should_join(const Peer& peer, const RunContext* current, Instant now) const {
  const Heartbeat& heartbeat = peer.heartbeat;
  const Lifecycle& lifecycle = local_.lifecycle();
  if (heartbeat.phase < Phase::kTraining || heartbeat.run == lifecycle.target_run()) return false;
  if (!local_.data() || lifecycle.phase() >= Phase::kConfirmed || now < peer.retry_at ||
      rejected_runs_.contains(heartbeat.run) || is_checkpoint_ahead_of(peer)) {
    return false;
  }
  if (current != nullptr &&
      (heartbeat.job_key != current->job_key() ||
       RunPriority{current->spec().id, current->phase(), current->updates()}.wins_over(
           heartbeat))) {
    return false;
  }
  // Keep the target if it wins. Otherwise the heartbeats of two runs would alternately replace the
  // target, and no snapshot would ever be fetched.
  return std::ranges::none_of(local_.peers(), [&](const auto& entry) {
    const Heartbeat& other = entry.second.heartbeat;
    return other.run == lifecycle.target_run() && other.phase >= Phase::kTraining &&
           RunPriority{other.run, other.phase, other.updates}.wins_over(heartbeat);
  });
}

// ── Resuming a checkpoint ──

// --expect is the only setting of a resumed run that may change, because a host may be gone for
// good. The user then also vouches that the absent members have not finished the run.
void Bootstrap::set_checkpoint(Snapshot checkpoint) {
  std::uint32_t& expect = checkpoint.spec.settings.expect;
  if (local_.options().explicit_settings.contains("expect") && expect != settings_.expect) {
    expect = settings_.expect;
    checkpoint.state.lost.clear();
  }
  checkpoint_ = std::move(checkpoint);
  had_checkpoint_ = true;
}

bool Bootstrap::is_checkpoint_ahead_of(const Peer& peer) const {
  if (!checkpoint_ || peer.heartbeat.run != checkpoint_->spec.id) return false;
  const ReplicaSnapshot& saved = checkpoint_->state.replica;
  // A peer that has trained further may omit an origin because it has retired that origin.
  const bool may_have_retired = peer.version_vector.size() >= local_.options().max_ended_origins &&
                                peer.heartbeat.updates >= saved.sums.updates();
  return std::ranges::any_of(saved.version_vector, [&](const VersionVectorEntry& entry) {
    if (may_have_retired && !peer.version_vector.contains(entry.origin)) return false;
    return entry.cumulative_ack > peer.cumulative_ack(entry.origin);
  });
}

bool Bootstrap::can_resume(Instant now) const {
  const auto is_loaded = [](const Peer& peer) { return peer.heartbeat.is_loaded; };
  if (list_attending(/*counts_parts=*/true, is_loaded).size() < count_attendance(now).expected)
    return false;
  return std::ranges::all_of(local_.peers(), [&](const auto& entry) {
    const Peer& peer = entry.second;
    if (!peer.has_heartbeat) return !is_awaited(peer, now);
    if (peer.heartbeat.phase < Phase::kTraining || rejected_runs_.contains(peer.heartbeat.run))
      return true;
    return is_checkpoint_ahead_of(peer) &&
           now - *peer.first_seen_in_run_at >= kHeartbeatFragmentWait;
  });
}

Snapshot Bootstrap::take_checkpoint() { return *std::exchange(checkpoint_, std::nullopt); }

}  // namespace hogwild::sgd
