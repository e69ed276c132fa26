#include "sgd/run/steps/bootstrap.hpp"

#include <algorithm>
#include <array>
#include <numeric>
#include <utility>

#include "sgd/data/features/recipe.hpp"
#include "sgd/job/defaults.hpp"

namespace hogwild::sgd {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;

/// The time within which all fragments of a member's first heartbeat are expected to arrive.
constexpr milliseconds kHeartbeatFragmentWait{200};
/// How long the creation of a run waits for the first heartbeat of a live member.
constexpr seconds kMaxSilenceWait{10};
/// How long requests for a member's data summary may fail before the run starts without its shard.
constexpr seconds kSummaryFetchTimeout{60};

/// Decides between two runs in one cluster. A finished run wins, then a run that is clearly ahead
/// in updates, then the run with the lower id.
struct RunPriority {
  RunId run;
  Phase phase;
  std::uint64_t updates;

  [[nodiscard]] bool wins_over(const Heartbeat& other) const {
    const bool is_over = phase >= Phase::kConfirmed;
    if (is_over != (other.phase >= Phase::kConfirmed)) return is_over;
    if (is_clearly_ahead(updates, other.updates)) return true;
    return !is_clearly_ahead(other.updates, updates) && run < other.run;
  }
};

}  // namespace

Bootstrap::Bootstrap(LocalMember& local)
    : local_(local),
      settings_merger_({local.start_time, local.id}, local.options.settings,
                       local.options.explicit_settings) {}

std::expected<void, std::string> Bootstrap::add_member_settings(
    PeerId from, const SettingValues& explicit_settings) {
  return settings_merger_.add_member_settings({local_.peers.find(from)->start_time, from},
                                              explicit_settings);
}

void Bootstrap::on_run_entered() {
  clear_target_run();
  summaries_.clear();
  incompatible_.clear();
  summary_source_ = 0;
  assigned_share_ = {};
  checkpoint_.reset();
}

bool Bootstrap::consider_run(const Peer& peer, const RunContext* current, Instant now) {
  const Heartbeat& heartbeat = peer.heartbeat;
  if (heartbeat.phase < Phase::kTraining || heartbeat.run == target_run_) return false;
  if (!local_.data || now < peer.retry_at || is_checkpoint_ahead_of(peer)) return false;
  if (current != nullptr &&
      RunPriority{current->spec.id, current->phase, current->updates()}.wins_over(heartbeat)) {
    return false;
  }
  // Keep the target if it wins. Otherwise the heartbeats of two runs would alternately replace the
  // target, and no snapshot would ever be fetched.
  for (const auto& [id, other] : local_.peers) {
    const RunPriority priority{other.heartbeat.run, other.heartbeat.phase, other.heartbeat.updates};
    if (priority.run == target_run_ && priority.phase >= Phase::kTraining &&
        priority.wins_over(heartbeat)) {
      return false;
    }
  }
  target_run_ = heartbeat.run;
  return true;
}

// ── Settings ──

// Settings that affected loading cannot change. The rows were built for one schema, and the
// features were centred for one value of --bias.
std::optional<SettingsMerger::Merged> Bootstrap::merge_settings() const {
  const auto find_role = [this](PeerId id) {
    const Peer* peer = local_.peers.find(id);
    if (peer == nullptr) return SettingsMerger::MemberRole::kDead;
    return peer->heartbeat.has_train || !peer->heartbeat.is_loaded
               ? SettingsMerger::MemberRole::kCanCreate
               : SettingsMerger::MemberRole::kFollower;
  };
  return settings_merger_.merge(find_role, [this](const RunSettings& settings) {
    const RunSettings& local = local_.options.settings;
    const bool is_text = local_.data->text_id != 0;
    const bool has_columns = !(local_.data->standardized || is_text) || settings.bias == local.bias;
    if (is_text && !settings.option_requiring_all_rows().empty()) return false;
    return has_columns &&
           is_regression(settings.loss) == is_regression(local_.data->loss.value_or(local.loss)) &&
           settings.schema == local.schema && settings.init == local.init &&
           settings.recipe == local.recipe && settings.is_sharded == local.is_sharded;
  });
}

namespace {

/// Returns a message on how the local text input differs from that of `other_name`.
/// REQUIRES: the text ids `local` and `other` differ.
std::string format_text_mismatch(std::uint64_t local, std::uint64_t other,
                                 const std::string& other_name) {
  if (local != 0 && other != 0)
    return "the number or sizes of the --train files differ between this node and " + other_name;
  return (local == 0 ? other_name + " reads text with --split, and this node"
                     : "this node reads text with --split, and " + other_name) +
         " does not; expected the same --split, --train, --test, --init, --class-weight and "
         "--probabilities on all nodes";
}

std::expected<void, std::string> validate_training_data(const LocalMember& local,
                                                        const RunSpec& spec) {
  const LocalData& data = *local.data;
  const RunConstants& constants = spec.constants;
  if (data.has_train && spec.settings.is_sharded) {
    return std::unexpected("the run trains on private shards; expected --shard here, too");
  }
  if (data.has_train && data.text_id != constants.text_id) {
    return std::unexpected(format_text_mismatch(data.text_id, constants.text_id, "the run"));
  }
  if (!data.constants) return {};
  if (data.constants->labels.is_regression() != constants.labels.is_regression()) {
    return std::unexpected("the run has --loss " + std::string(to_string(spec.settings.loss)) +
                           "; expected the same --loss here");
  }
  if (data.constants->train_fingerprint != constants.train_fingerprint) {
    return std::unexpected(
        "the training data has fingerprint " + hex(data.constants->train_fingerprint) +
        " here and " + hex(constants.train_fingerprint) +
        " in the run; expected the same rows, and the same share of them in --test N%");
  }
  if (spec.settings.init != local.options.settings.init &&
      data.constants->preconditioner.size() != constants.preconditioner.size()) {
    return std::unexpected("the run starts from a model; expected --init with the same model here");
  }
  if (data.constants->preconditioner.size() != constants.preconditioner.size() ||
      data.constants->labels != constants.labels) {
    const DeclaredSchema& schema = spec.settings.schema;
    return std::unexpected(
        "the run has " +
        (schema.features == 0 ? "no --features" : "--features " + std::to_string(schema.features)) +
        " and " + (schema.labels.empty() ? "no --labels" : "--labels " + schema.format_labels()) +
        "; expected the same here");
  }
  if (data.constants->rows != constants.rows ||
      data.constants->feature_ids != constants.feature_ids) {
    return std::unexpected(
        "the training data here has other rows or features than the run; expected the same --train "
        "here");
  }
  const bool has_columns = data.standardized &&
                           data.standardized->feature_scale == constants.feature_scale &&
                           data.standardized->feature_mean == constants.feature_mean;
  if (!constants.is_standardized() || has_columns) return {};
  return std::unexpected("the run's columns are scaled for its --bias=" +
                         std::string(spec.settings.bias ? "true" : "false") +
                         "; expected the same --bias here");
}

}  // namespace

std::expected<void, std::string> validate_compatibility(const LocalMember& local,
                                                        const RunSpec& spec) {
  for (const auto& [name, value] : spec.settings.items()) {
    const auto setting = local.options.explicit_settings.find(name);
    if (setting == local.options.explicit_settings.end() || setting->second == value) continue;
    // Data sets are compared by fingerprint, not by file name.
    if (name == "train" || name == "test") continue;
    return std::unexpected(format_difference(name, setting->second, value) + " in the run");
  }
  if (!local.data) return {};
  if (!local.data->summary || local.data->text_id != 0) {
    if (auto valid = validate_training_data(local, spec); !valid) return valid;
  }
  return validate_test_data(local.data->has_test ? local.data->test_fingerprint : 0, spec);
}

std::expected<void, std::string> validate_test_data(std::uint64_t fingerprint,
                                                    const RunSpec& spec) {
  const std::uint64_t run_fingerprint = spec.constants.test_fingerprint;
  if (fingerprint == 0 || run_fingerprint == 0 || fingerprint == run_fingerprint) return {};
  return std::unexpected("the test data has fingerprint " + hex(fingerprint) + " here and " +
                         hex(run_fingerprint) + " in the run");
}

// ── Creating ──

bool Bootstrap::is_awaited(const Peer& peer, Instant now) const {
  if (!peer.has_heartbeat) {
    return now - peer.joined_at < local_.timeouts().extended(kMaxSilenceWait) &&
           now - loaded_at_ < kTaskTimeout;
  }
  if (peer.heartbeat.phase >= Phase::kTraining) {
    return now - peer.failing_since.value_or(now) < kTaskTimeout;
  }
  // A --shard run waits for its members without a time limit; see missing_member_count().
  if (local_.options.settings.is_sharded && peer.heartbeat.has_checkpoint) return true;
  return (peer.heartbeat.run != 0 || peer.heartbeat.has_checkpoint) &&
         now - std::max(peer.first_seen_in_run_at.value_or(peer.joined_at), loaded_at_) <
             kTaskTimeout;
}

LeaderRank Bootstrap::compute_rank(PeerId id) const {
  return {.start_time = id == local_.id ? local_.start_time : local_.peers.find(id)->start_time,
          .id = id};
}

bool Bootstrap::has_different_text(const Peer& peer) const {
  return peer.heartbeat.run == 0 && peer.heartbeat.has_train &&
         peer.heartbeat.text_id != local_.data->text_id;
}

bool Bootstrap::can_be_initial_member(PeerId id, const Peer& peer, Instant now) const {
  if (!peer.heartbeat.has_train || peer.heartbeat.has_shard != local_.options.settings.is_sharded) {
    return false;
  }
  const bool is_responsive =
      !peer.failing_since || now - *peer.failing_since < kSummaryFetchTimeout;
  return !peer.heartbeat.has_shard || (is_responsive && !incompatible_.contains(id));
}

// Returns the initial members of a new run, including this member, in ranking order. Returns an
// empty list if fewer than `expected` members have loaded their data, or if a member may have a
// run.
std::vector<PeerId> Bootstrap::find_initial_members(std::uint32_t expected, Instant now) const {
  std::uint32_t ready = 1;
  std::vector<PeerId> initial_members = {local_.id};
  for (const auto& [id, peer] : local_.peers) {
    if (is_awaited(peer, now)) return {};
    if (!peer.has_heartbeat || peer.heartbeat.run != 0 || !peer.heartbeat.is_loaded) continue;
    if (has_different_text(peer)) continue;  // that member will exit
    ++ready;
    if (can_be_initial_member(id, peer, now)) initial_members.push_back(id);
  }
  if (ready < expected) return {};
  std::ranges::sort(initial_members, {}, [this](PeerId id) { return compute_rank(id); });
  return initial_members;
}

std::expected<std::optional<RunSpec>, std::string> Bootstrap::create(Instant now) {
  is_due_ = false;
  if (!local_.data->has_train || !local_.options.is_trainer) return std::nullopt;
  for (const auto& [id, peer] : local_.peers) {
    if (!has_different_text(peer) || compute_rank(local_.id) < compute_rank(id)) continue;
    return std::unexpected(format_text_mismatch(local_.data->text_id, peer.heartbeat.text_id,
                                                "a node that started earlier"));
  }
  auto merged = merge_settings();
  if (!merged) return std::nullopt;
  std::vector<PeerId> initial_members = find_initial_members(merged->settings.expect, now);
  if (initial_members.empty()) return std::nullopt;
  std::vector<PeerId> summarizers = initial_members;
  if (local_.data->text_id != 0) {  // members beyond --expect must not change the shares
    summarizers.resize(std::clamp<std::size_t>(merged->settings.expect, 1, initial_members.size()));
    if (!assign_shares(summarizers)) return std::nullopt;
  }
  is_due_ = true;
  LeaderRanking ranking(compute_rank(local_.id));
  for (const PeerId id : initial_members) {
    if (id != local_.id) ranking.add(compute_rank(id), local_.peers.find(id)->last_active_at);
  }
  if (!takeover_timer_.try_take_task(ranking, /*is_capable=*/true,
                                     local_.timeouts().leader_timeout(), now)) {
    summary_source_ = 0;
    return std::nullopt;
  }
  if (!collect_summaries(summarizers)) return std::nullopt;
  auto spec = build_spec(std::move(*merged));
  if (!spec) return std::unexpected(spec.error());
  spec->id = RunId(local_.generate_id());
  std::ranges::sort(initial_members);
  spec->initial_members = std::move(initial_members);
  return std::move(*spec);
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
    if (id == local_.id) assigned_share_ = share;
    if (summaries_.contains(id) && summaries_.at(id).assignment != share) summaries_.erase(id);
    is_complete &= share == (id == local_.id ? local_.data->summarized_share()
                                             : local_.peers.find(id)->heartbeat.summarized_share);
  }
  if (!is_complete) summary_source_ = 0;
  return is_complete && assigned_share_.count > 0;
}

std::expected<RunSpec, std::string> Bootstrap::build_spec(SettingsMerger::Merged merged) const {
  const LocalData& data = *local_.data;
  RunSpec spec;
  spec.settings = std::move(merged.settings);
  spec.recipe = data.recipe;
  spec.feature_names = data.names;
  spec.settings.recipe = hash_text(strip_observations(spec.recipe));
  spec.settings.test_source = data.test_source;
  std::uint64_t nonzeros = data.nonzeros;
  if (data.summary) {
    std::vector<DataSummary> summaries = {*data.summary};
    for (const auto& [id, summary] : summaries_) summaries.push_back(summary);
    nonzeros = 0;
    for (const DataSummary& summary : summaries) {
      nonzeros = std::accumulate(summary.frequency.begin(), summary.frequency.end(), nonzeros);
    }
    auto constants = merge_summaries(summaries, spec.settings.schema);
    if (!constants) return std::unexpected(constants.error());
    spec.constants = std::move(*constants);
    spec.constants.text_id = data.text_id;
  } else {
    spec.settings.train_source = data.train_source;
    spec.constants = data.standardized ? *data.standardized : *data.constants;
  }
  apply_defaults(merged.explicit_settings, nonzeros, spec, data.initial_model.get());
  if (auto valid = validate_run_spec(spec); !valid) {
    return std::unexpected(std::move(valid.error()));
  }
  return spec;
}

// Chooses the next member whose summary must be fetched. Returns true if no summary is missing.
bool Bootstrap::collect_summaries(const std::vector<PeerId>& members) {
  if (!local_.data->summary) return true;
  std::erase_if(summaries_, [&](const auto& entry) {
    return std::ranges::find(members, entry.first) == members.end();
  });
  std::vector<PeerId> missing;
  for (const PeerId member : members) {
    if (member != local_.id && !summaries_.contains(member)) missing.push_back(member);
  }
  if (!has_leader_task() || std::ranges::find(missing, summary_source_) == missing.end()) {
    summary_source_ = local_.peers.choose_source(missing, local_.random);
    local_.has_heartbeat_changes |= has_leader_task();
  }
  return missing.empty();
}

bool Bootstrap::store_summary(PeerId member, DataSummary summary) {
  if (local_.data->text_id != 0) {  // assign_shares() validates the share
    // Different test data is detected when the member joins.
    if (local_.data->has_test) summary.test_fingerprint = 0;
    summaries_.insert_or_assign(member, std::move(summary));
    return true;
  }
  const auto both =
      merge_summaries(std::array{*local_.data->summary, summary}, local_.options.settings.schema);
  if (!both || summary.assignment.count != 0) {
    incompatible_.insert(member);  // the member learns the reason when it tries to join
    return false;
  }
  summaries_.insert_or_assign(member, std::move(summary));
  return true;
}

// ── Resuming a checkpoint ──

// --expect is the only setting of a resumed run that may change, because a host may be gone.
std::uint32_t Bootstrap::expected_members() const {
  const auto merged = local_.data ? merge_settings() : std::nullopt;
  const SettingValues& explicit_settings =
      merged ? merged->explicit_settings : local_.options.explicit_settings;
  if (!explicit_settings.contains("expect")) return checkpoint_->spec.settings.expect;
  return (merged ? merged->settings : local_.options.settings).expect;
}

bool Bootstrap::is_checkpoint_ahead_of(const Peer& peer) const {
  if (!checkpoint_ || peer.heartbeat.run != checkpoint_->spec.id) return false;
  const ReplicaSnapshot& saved = checkpoint_->state.replica;
  // A peer that has trained further may omit an origin because it has retired that origin.
  const bool may_have_retired = peer.version_vector.size() >= local_.options.max_ended_origins &&
                                peer.heartbeat.updates >= saved.sums.updates();
  return std::ranges::any_of(saved.version_vector, [&](const VersionVectorEntry& entry) {
    if (may_have_retired && !peer.version_vector.contains(entry.origin)) return false;
    return entry.cumulative_ack > peer.cumulative_ack(entry.origin);
  });
}

std::uint32_t Bootstrap::missing_member_count() const {
  if (!checkpoint_ || !checkpoint_->spec.settings.is_sharded) return 0;
  if (checkpoint_->state.stop) return 0;
  std::uint32_t present = 1;
  for (const auto& [id, peer] : local_.peers) {
    if (peer.heartbeat.phase >= Phase::kTraining) return 0;
    if (peer.heartbeat.is_loaded) ++present;
  }
  const std::uint32_t expected = expected_members();
  return expected - std::min(expected, present);
}

bool Bootstrap::can_resume(Instant now) const {
  return missing_member_count() == 0 && std::ranges::all_of(local_.peers, [&](const auto& entry) {
           const Peer& peer = entry.second;
           if (!peer.has_heartbeat) return !is_awaited(peer, now);
           if (peer.heartbeat.phase < Phase::kTraining) return true;
           return is_checkpoint_ahead_of(peer) &&
                  now - *peer.first_seen_in_run_at >= kHeartbeatFragmentWait;
         });
}

Snapshot Bootstrap::take_checkpoint() {
  checkpoint_->spec.settings.expect = expected_members();
  return std::move(*checkpoint_);
}

}  // namespace hogwild::sgd
