// Converts the state of a node, its members and its traffic to the response types of the HTTP API.

#include <algorithm>
#include <cassert>
#include <cmath>
#include <numeric>

#include "daemon/net/addresses.hpp"
#include "daemon/node/api/backend.hpp"
#include "daemon/node/context/join_command.hpp"
#include "daemon/node/context/replaced_members.hpp"
#include "daemon/os/clocks.hpp"
#include "daemon/os/version.hpp"
#include "daemon/report/run_files.hpp"
#include "daemon/report/run_report.hpp"

namespace hogwild::daemon {
namespace {

using sgd::hex;
using std::chrono::duration;

/// The summary omits the norm of larger models, because computing it would block the network
/// thread.
constexpr std::size_t kMaxSummaryWeights = 1U << 20U;

/// Returns the nonzeros in `rows` average training rows, or std::nullopt without training data.
std::optional<double> estimate_nonzeros(double rows, const DataLoader& loader) {
  const auto& data = loader.loaded();
  if (!data || !data->train) return std::nullopt;
  const auto& set = *data->train;
  return if_finite(rows * static_cast<double>(set.nonzero_count()) /
                   static_cast<double>(set.row_count()));
}

/// Sets the losses and the test metrics in `training` to the latest values that `run` has.
void fill_latest_quality(const sgd::Run& run, http::TrainingInfo& training) {
  // Either loss may be missing from an evaluation, so each value comes from the last point that has
  // it.
  for (const sgd::HistoryPoint& point : run.history()) {
    if (if_finite(point.train_loss)) training.train_loss = point.train_loss;
    if (!if_finite(point.test_loss)) continue;
    training.test_loss = point.test_loss;
    training.test_accuracy = if_finite(point.test_accuracy);
    training.test_rmse = if_finite(point.test_rmse);
    training.test_r2 = if_finite(point.test_r2);
    training.best_test_loss =
        std::min(training.best_test_loss.value_or(point.test_loss), point.test_loss);
  }

  // Once this node has confirmed the run's result, report the metrics of the final model instead.
  if (run.phase() >= sgd::Phase::kConfirmed) {
    const sgd::EvaluationReport& result = run.final_record()->result;
    training.test_loss = if_finite(result.test_loss);
    training.test_accuracy = if_finite(result.test_accuracy);
    training.test_rmse = if_finite(result.test_rmse);
    training.test_r2 = if_finite(result.test_r2);
  }
}

/// Returns the mode of `run`, or the node's `own_mode` if it has joined no run.
std::string name_cluster_mode(const sgd::Run& run, NodeMode own_mode) {
  if (run.spec() != nullptr) return sgd::enum_name(sgd::kModeNames, run.spec()->settings.mode);
  if (own_mode == NodeMode::kIdle) return "idle";
  return own_mode == NodeMode::kSync ? "sync" : "async";
}

/// Counts the members by state. A restarted node counts once.
http::MemberCounts count_members_for_status(const NodeCore& core) {
  const membership::MemberTable& members = core.swim().members();
  const auto replaced = find_replaced_members(members);

  http::MemberCounts counts;
  for (const membership::Member& member : members.all()) {
    using State = membership::MemberState;
    if (replaced.contains(member.short_id())) continue;
    const State state = core.effective_member(member).state;
    if (state == State::kAlive) ++counts.alive;
    if (state == State::kSuspect) ++counts.suspect;
    if (state == State::kDead) ++counts.dead;
    if (state == State::kLeft) ++counts.left;
  }
  return counts;
}

/// Returns why the node does not count as having joined its cluster, or "" if it does.
const char* describe_pending_join(const NodeContext& context) {
  const sgd::Run& run = context.run();
  if (run.spec() != nullptr) return "";
  if (!context.options.join.empty() && context.is_alone()) return "no other node was found";

  const bool has_peer_in_run =
      std::ranges::any_of(run.list_peers(Clock::now()), &sgd::PeerStatus::has_run);
  return has_peer_in_run ? "this node has not received the state of the run yet" : "";
}

}  // namespace

http::HistoryRow NodeBackend::to_history_row(const sgd::HistoryPoint& point) const {
  http::HistoryRow row = make_history_row(*context_.run().spec(), point);
  if (point.exact_passes > 0) return row;
  row.nonzeros_per_second =
      estimate_nonzeros(static_cast<double>(point.updates) / point.t_seconds, services_.loader);
  return row;
}

// Condenses the states of the run and of the services into one word. The first match wins.
http::NodeState NodeBackend::state() const {
  using State = http::NodeState;
  const sgd::Run& run = context_.run();
  if (context_.has_failed) return State::kFailed;
  if (services_.results.stage() == RunResults::Stage::kComplete &&
      !run.lifecycle().is_interrupted()) {
    return State::kFinished;
  }

  if (run.phase() > sgd::Phase::kTraining) return State::kFinishing;
  if (context_.run_status().lacks_coordinator) return State::kWaiting;
  if (run.stop_order()) return State::kFinishing;
  if (run.is_training()) {
    return context_.run_status().is_on_standby ? State::kFollowing : State::kTraining;
  }

  if (services_.loader.is_loading() || services_.loader.is_fetching()) return State::kLoading;
  return run.joined() == nullptr ? State::kWaiting : State::kFollowing;
}

// Returns the progress and the speed of the run, the quality of its model, and how it ends. An
// update is one processed training row.
http::TrainingInfo NodeBackend::training() const {
  const sgd::Run& run = context_.run();
  http::TrainingInfo training;
  training.node_updates_total = services_.trainer.updates();
  if (!context_.has_joined_run()) return training;

  const auto rounds = run.round_status();
  if (rounds) training.round = rounds->round;
  const sgd::ReplicaStatus replica = run.replica_status();
  const sgd::RunStatus run_status = context_.run_status();
  training.updates_total = replica.updates;
  training.epoch = run.spec()->to_epochs(replica.updates);
  training.updates_per_second = run_status.cluster_rate;
  training.nonzeros_per_second = estimate_nonzeros(*training.updates_per_second, services_.loader);
  if (run.is_training() && !rounds) {
    training.waiting_ratio = services_.trainer.waiting_ratio();
  }
  training.sampling = to_sampling_info(replica);

  if (const auto& data = services_.loader.loaded()) {
    training.majority_accuracy = data->majority_accuracy;
  }
  fill_latest_quality(run, training);

  training.refinement = services_.progress_monitor.describe_refinement();
  if (run.stop_order()) training.stop_reason = run.stop_order()->text();
  if (run.final_record()) training.stop_reason = run.final_record()->stop.text();
  training.eta_seconds = if_finite(run_status.remaining_s);
  return training;
}

http::ClusterInfo NodeBackend::cluster() const {
  const sgd::Run& run = context_.run();
  http::ClusterInfo cluster;
  cluster.name = context_.options.cluster;
  cluster.mode = name_cluster_mode(run, context_.options.mode);
  cluster.members = count_members_for_status(*context_.core);
  cluster.unreachable = services_.address_monitor.list_faults();

  // Every run has a coordinator, but only synchronous rounds give it a term.
  const membership::Member* member =
      context_.members().find(context_.run_status().coordinator.bits);
  if (member == nullptr) return cluster;
  cluster.coordinator = {membership::to_string(member->profile.id), member->profile.name};
  if (const auto rounds = run.round_status()) {
    cluster.coordinator->term = rounds->term;
    cluster.coordinator->since = to_wall_time(rounds->coordinator_since);
    cluster.coordinator->reason = rounds->coordinator_reason;
  }
  return cluster;
}

// Returns std::nullopt unless the run is synchronous.
std::optional<http::RoundsInfo> NodeBackend::rounds_info() const {
  const auto rounds = context_.run().round_status();
  if (!rounds) return std::nullopt;

  http::RoundsInfo info;
  info.members = rounds->members;
  info.member = rounds->is_member;
  info.contributors = rounds->contributors;
  info.round_seconds = duration<double>(rounds->round_time).count();
  info.elections_total = rounds->counters.elections_total;
  info.stragglers_total = rounds->counters.stragglers_total;

  if (context_.run_status().lacks_coordinator) {
    info.waiting = "coordinator";
  } else if (!rounds->has_started) {
    info.waiting = "members";
  }
  return info;
}

// Describes the task and the data of the run. REQUIRES: the node has joined a run.
http::RunOverview NodeBackend::run_overview() const {
  assert(context_.run().joined());
  const sgd::Run& run = context_.run();
  const sgd::RunSpec& spec = *run.spec();

  http::RunOverview overview;
  overview.id = hex(spec.id);
  overview.task = sgd::name_task(spec.settings.loss, spec.constants.labels.is_multilabel);
  overview.loss = sgd::to_string(spec.settings.loss);
  overview.link = sgd::to_string(sgd::traits(spec.settings.loss).link);
  overview.lambda = spec.final_lambda(run.solution());
  overview.features = spec.constants.preconditioner.size();  // It has one entry per feature.
  overview.rows = spec.constants.rows;
  overview.has_test_data = spec.has_test_rows();
  overview.seed = std::to_string(spec.settings.seed);
  overview.rows_missing = context_.run_status().rows_missing;

  if (const auto& resumed = run.state()->resumed()) {
    overview.resumed_from = overview.id;  // A run keeps its id when it resumes from a checkpoint.
    overview.resumed_updates = resumed->updates;
  }

  const Instant now = Clock::now();
  const duration<double> elapsed(run.state()->clock().elapsed_s(now));
  overview.started_at = to_wall_time(now - std::chrono::duration_cast<Clock::duration>(elapsed));
  return overview;
}

// Returns the identity and the state of this node, and what it waits for.
http::NodeInfo NodeBackend::node_info() const {
  const membership::Profile& self = context_.members().self().profile;
  http::NodeInfo info;
  info.id = membership::to_string(self.id);
  info.name = self.name;
  info.version = version();
  info.state = state();
  info.uptime_seconds = sgd::seconds_between(context_.started_at, Clock::now());
  info.gossip = to_host_port(self.gossip).text();
  info.http = context_.options.http.text();
  if (context_.is_leaving) info.is_leaving = true;

  if (const std::optional<WaitStatus> wait = services_.wait_monitor.status()) {
    info.waiting_for = wait->text;
    info.wait_reason = wait->reason;
    info.join_error = wait->join_error;
  }
  if (info.wait_reason == http::WaitReason::kMoreNodes) {
    info.join_command = "hogwild " + format_join_arguments(context_.options, info.gossip);
  }

  info.progress = services_.progress_monitor.observe();
  if (info.progress && info.progress->total_bytes) info.loaded_ratio = info.progress->done_ratio;
  return info;
}

http::NodeStatus NodeBackend::status(http::Audience audience) const {
  const NodeCore& core = *context_.core;
  const sgd::Run& run = core.run();
  http::NodeStatus status;
  status.node = node_info();
  status.cluster = cluster();
  status.rounds = rounds_info();
  status.training = training();

  const NodeTraffic& traffic = core.traffic();
  status.network.sent_bytes_total = traffic.sent_bytes_total;
  status.network.received_bytes_total = traffic.received_bytes_total;
  const sgd::RejectionCounts rejected = context_.run_status().rejections;
  status.network.datagrams_rejected_total =
      std::reduce(rejected.begin(), rejected.end()) +
      std::reduce(traffic.refused_total.begin(), traffic.refused_total.end());
  status.checkpoint = services_.checkpointer.info();
  if (!context_.has_joined_run()) return status;

  status.run = run_overview();
  const sgd::ReplicaStatus replica = run.replica_status();
  status.replica = {.state_digest = hex(replica.digest),
                    .pending_updates = services_.trainer.pending_updates(),
                    .lag = replica.lag,
                    .published_seq = replica.published_seq};
  status.network.datagrams_lost_total = replica.counters.lost_total;
  status.network.datagrams_repaired_total = replica.counters.repaired_total;
  if (!run.outcome()) return status;

  // The run has ended. The status is polled often, so it omits the large tables of the result.
  const NodeReport report = build_report_for(audience);
  status.summary = summarize_result(report, services_.results.paths());
  status.result = report.result;
  if (auto& metrics = status.result->metrics) {
    metrics->labels.reset();
    metrics->confusion.reset();
    metrics->thresholds.reset();
    metrics->calibration.reset();
  }
  return status;
}

// Returns the entry of `member` in /v1/members.
http::MemberStatus NodeBackend::to_member_status(const membership::Member& member) const {
  http::MemberStatus row;
  row.id = membership::to_string(member.profile.id);
  row.name = member.profile.name;
  static_assert(std::size(http::kMemberStates) == 1 + std::size_t(membership::MemberState::kLeft));
  row.state = static_cast<http::MemberState>(member.state);  // Both enums have the same order.
  row.gossip = to_host_port(member.profile.gossip).text();
  if (const auto meta = decode_meta(member.profile.meta)) {
    row.http = meta->http;
    row.version = meta->version;
    for (const std::uint16_t key : meta->keys) row.keys.push_back(format_key_id(key));
  }

  // The view of the failure detector.
  for (const membership::Accusation& accusation : member.suspected_by) {
    row.suspected_by.push_back(context_.members().name(accusation.accuser));
  }
  row.incarnation = member.incarnation;
  if (const auto rtt = member.rtt.smoothed()) row.rtt_seconds = duration<double>(*rtt).count();
  row.since = to_wall_time(member.since);
  row.self = member.is_self;
  if (const auto failure = find_failure_report(member)) {
    row.exit_code = failure->exit_code;
    row.failure = failure->reason;
  }
  if (const auto found = last_transitions_.find(member.short_id());
      found != last_transitions_.end()) {
    row.change = found->second.name;
    row.reason = found->second.evidence;
  }

  // The member's part in the run. A peer's rate comes from its heartbeats.
  const sgd::Run& run = context_.run();
  const sgd::PeerId id(member.short_id());
  const sgd::RunStatus run_status = context_.run_status();
  if (has_confirmed_result(run, id)) row.has_result = true;
  if (run_status.coordinator == id) row.roles.emplace_back("coordinator");
  const auto peer = run.peer_status(id, Clock::now());
  if (member.is_self ? run_status.is_on_standby : peer && peer->is_on_standby) {
    row.roles.emplace_back("standby");
  }
  if (!run_status.is_progressing) return row;
  if (member.is_self) {
    row.updates_per_second = run_status.local_rate;
  } else if (peer) {
    row.updates_per_second = peer->rate;
  }
  return row;
}

http::MemberList NodeBackend::members() const {
  const membership::MemberTable& table = context_.members();
  const auto replaced = find_replaced_members(table);
  http::MemberList list;
  for (const membership::Member& member : table.all()) {
    list.members.push_back(to_member_status(context_.core->effective_member(member)));
    if (replaced.contains(member.short_id())) list.members.back().replaced = true;
  }
  list.now = wall_now();

  // Sort by name, and members with the same name by id.
  std::ranges::sort(list.members, {}, &http::MemberStatus::id);
  std::ranges::stable_sort(list.members, node_name_less, &http::MemberStatus::name);

  list.digest = hex(table.view_digest());
  for (const RefusalEvent& refused : context_.core->refused_by()) {
    list.refused_by.push_back(
        {to_host_port(refused.from).text(), std::string(to_string(refused.reason)),
         describe_refusal(refused, context_.options), to_wall_time(refused.time)});
  }
  return list;
}

http::History NodeBackend::history() const {
  http::History history;
  for (const sgd::HistoryPoint& point : context_.run().history()) {
    history.points.push_back(to_history_row(point));
  }
  return history;
}

double NodeBackend::max_staleness_s() const {
  double max_s = 0;
  for (const auto& [id, traffic] : context_.core->peer_traffic()) {
    const membership::Member* member = context_.members().find(id);
    if (member == nullptr || !member->is_live() || traffic.datagrams_received_total == 0) continue;
    max_s = std::max(max_s, sgd::seconds_between(traffic.last_received, Clock::now()));
  }
  return max_s;
}

http::ModelSummary NodeBackend::model_summary() const {
  const sgd::Run& run = context_.run();
  if (!context_.has_joined_run()) return {};

  http::ModelSummary summary = describe_model_interface();
  const sgd::ReplicaStatus replica = run.replica_status();
  summary.state_digest = hex(replica.digest);
  summary.updates = replica.updates;
  summary.features = run.spec()->constants.preconditioner.size();  // One entry per feature.

  // The rest visits every weight, which for a large model would block the network thread.
  if (run.spec()->layout().sum_count() > kMaxSummaryWeights) return summary;

  // try_copy_model() copies one slice per call, and returns the model with the last slice.
  std::optional<sgd::ModelState> model;
  while (!model) model = context_.run().try_copy_model();
  const sgd::Weights weights = model->weights(*run.spec(), *run.state()->rule());

  // Count the nonzero weights and compute their L2 norm. Training scales the features, and
  // total_scale() gives the weight for unscaled input.
  const sgd::RunConstants& constants = run.spec()->constants;
  double squared_norm = 0;
  std::uint64_t nonzero = 0;
  for (std::size_t i = 0; i < weights.w.size(); ++i) {
    const std::size_t feature = weights.pattern.find_feature(i, weights.output_count());
    const double weight = weights.w[i] * constants.total_scale(feature);
    squared_norm += weight * weight;
    if (weight != 0) ++nonzero;
  }
  summary.nonzero_weights = nonzero;
  summary.norm = std::sqrt(squared_norm);
  return summary;
}

http::Health NodeBackend::health() const {
  const sgd::Run& run = context_.run();
  const bool is_loaded = services_.loader.loaded() || context_.options.learn.train.empty() ||
                         context_.options.mode == NodeMode::kIdle;
  const bool is_loading = services_.loader.is_loading() || services_.loader.is_fetching();
  const bool has_data = is_loaded && (!is_loading || run.phase() == sgd::Phase::kDone);

  const bool is_leaving = context_.is_leaving || services_.results.is_asked_to_leave();

  // Each check has a name and the reason why it fails, which is empty if it passes.
  return {.live = {{"not_failed",
                    context_.has_failed ? "this node has encountered a fatal error" : ""}},
          // A rolling update proceeds to the next node once this node is ready.
          .ready = {{"data_loaded", has_data ? "" : "data is being loaded"},
                    {"joined", describe_pending_join(context_)},
                    {"result", services_.results.withholds_model() ? kIncompleteModelNotice : ""},
                    {"not_leaving", is_leaving ? "this node is leaving the cluster" : ""}},
          .startup = {{"data_loaded", is_loaded ? "" : "data is being loaded"}}};
}

}  // namespace hogwild::daemon
