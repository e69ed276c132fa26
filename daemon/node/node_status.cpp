// The state of a node, its members and its traffic, as the HTTP API shows them.

#include <algorithm>
#include <cmath>
#include <limits>
#include <numeric>
#include <set>
#include <string_view>

#include "daemon/host/clocks.hpp"
#include "daemon/host/version.hpp"
#include "daemon/node/node_backend.hpp"
#include "daemon/report/run_report.hpp"

namespace hogwild::daemon {
namespace {

using sgd::hex;
using std::chrono::duration;

/// Larger models are only computed in the background, when they are downloaded.
constexpr std::size_t kMostSummed = 1U << 20U;

std::optional<double> known(double value) {
  return std::isfinite(value) ? std::optional(value) : std::nullopt;
}

/// The nonzeros of so many average training rows. Nothing if this node has no rows.
std::optional<double> nonzeros_of(double rows, const RunData& run_data) {
  const auto data = run_data.of_run();
  if (!data || !data->train) return std::nullopt;
  const auto& set = data->train->rows;
  return known(rows * static_cast<double>(set.nonzero_count()) /
               static_cast<double>(set.row_count()));
}

void add_measures(const sgd::Measures& measures, const sgd::RunInfo& run,
                  http::ResultInfo& result) {
  if (measures.rows == 0) return;
  if (measures.is_numeric()) {
    result.rmse = known(measures.regression.rmse);
    result.mae = known(measures.regression.mae);
    result.r2 = known(measures.regression.r2);
    result.mean_rmse = known(measures.regression.mean_rmse);
    return;
  }
  result.log_loss = known(measures.log_loss);
  if (measures.is_multilabel) return;
  result.majority_accuracy = measures.majority_accuracy();
  result.balanced_accuracy = measures.balanced_accuracy();
  if (!measures.is_binary()) return;
  result.f1 = sgd::f1_of(measures.labels[1]);
  result.positive = sgd::label_text(run.constants.labels.positive(), sgd::classes_of(run.recipe));
  result.roc_auc = known(measures.roc_auc);
}

/// Until the first of the run's limits is reached as the cluster goes now; infinite without one.
double seconds_left(const sgd::Run& run, Instant now) {
  const sgd::RunSettings& settings = run.info()->settings;
  const auto done = static_cast<double>(run.replica()->sums().examples());
  const double rate = run.cluster_rate();
  double left = std::numeric_limits<double>::infinity();
  const auto limit = [&](double seconds) { left = std::min(left, std::max(0.0, seconds)); };
  if (settings.max_time_s > 0) {
    limit(settings.max_time_s - run.joined()->elapsed_s(now));
  }
  if (const double most = run.info()->most_updates(); rate > 0 && most > 0) {
    limit((most - done) / rate);
  }
  return left;
}

}  // namespace

http::HistoryRow NodeBackend::row_of(const sgd::HistoryPoint& point) const {
  const auto rows = static_cast<double>(base_.run().info()->trained_rows());
  const double epoch = static_cast<double>(point.updates) / rows;
  return {point.t_seconds,
          point.updates,
          known(point.train_loss),
          known(point.test_loss),
          known(point.test_accuracy),
          known(epoch),
          known(point.test_rmse),
          known(point.test_r2),
          nonzeros_of(static_cast<double>(point.updates) / point.t_seconds, data_)};
}

http::NodeState NodeBackend::state() const {
  using State = http::NodeState;
  const sgd::Run& run = base_.run();
  if (base_.has_failed) return State::kFailed;
  if (results_.is_reported()) return State::kFinished;
  if (run.phase() > sgd::Phase::kTraining) return State::kFinishing;
  if (base_.lacks_coordinator()) return State::kWaiting;
  if (run.stop_order()) return State::kFinishing;
  if (run.is_training()) return State::kTraining;
  if (data_.is_loading() || data_.is_fetching()) return State::kLoading;
  return run.joined() == nullptr ? State::kWaiting : State::kFollowing;
}

// Counted once: the rows stay the same, and the network thread has other things to do.
std::optional<double> NodeBackend::majority_accuracy() const {
  const auto data = data_.of_run();
  if (!data || !data->test || data->test->labels().is_multilabel()) return std::nullopt;
  if (sgd::is_numeric(base_.run().info()->settings.loss)) return std::nullopt;
  if (majority_accuracy_.first != data->test_fingerprint) {
    majority_accuracy_ = {data->test_fingerprint, data->test->labels().largest_share()};
  }
  return majority_accuracy_.second;
}

http::TrainingInfo NodeBackend::training() const {
  const sgd::Run& run = base_.run();
  http::TrainingInfo training;
  training.node_updates_total = training_.updates();
  if (run.info() == nullptr) return training;
  if (run.rounds() != nullptr) training.round = run.rounds()->border().round;
  const auto rows = static_cast<double>(run.info()->trained_rows());
  const std::uint64_t examples = run.replica()->sums().examples();
  const bool is_moving = run.phase() == sgd::Phase::kTraining && !base_.lacks_coordinator();
  training.updates_total = examples;
  training.epoch = static_cast<double>(examples) / rows;
  training.updates_per_second = is_moving ? run.cluster_rate() : 0.0;
  training.nonzeros_per_second = nonzeros_of(*training.updates_per_second, data_);
  training.majority_accuracy = majority_accuracy();
  if (run.is_training() && run.rounds() == nullptr) {
    training.waiting_ratio = training_.waiting_ratio();
  }
  for (const sgd::HistoryPoint& point : run.history()) {
    if (known(point.train_loss)) training.train_loss = point.train_loss;
    if (!known(point.test_loss)) continue;
    training.test_loss = point.test_loss;
    training.test_accuracy = known(point.test_accuracy);
    training.test_rmse = known(point.test_rmse);
    training.test_r2 = known(point.test_r2);
    training.best_test_loss =
        std::min(training.best_test_loss.value_or(point.test_loss), point.test_loss);
  }
  if (run.phase() >= sgd::Phase::kConfirmed) {  // of the model that is exported
    const sgd::RunResult& result = run.final_record()->result;
    if (known(result.test_loss)) training.test_loss = result.test_loss;
    if (known(result.test_accuracy)) training.test_accuracy = result.test_accuracy;
    if (result.measures.is_numeric()) {
      training.test_rmse = known(result.measures.regression.rmse);
      training.test_r2 = known(result.measures.regression.r2);
    }
  }
  training.sampling = sampling_of(*run.replica());
  if (run.stop_order()) training.stop_reason = run.stop_order()->reason;
  if (is_moving) training.eta_seconds = known(seconds_left(run, NodeBase::Clock::now()));
  return training;
}

http::ClusterInfo NodeBackend::cluster() const {
  const sgd::Run& run = base_.run();
  http::ClusterInfo cluster;
  cluster.name = base_.options.cluster;
  cluster.mode = run.info() != nullptr                   ? run.info()->settings.mode
                 : base_.options.mode == NodeMode::kIdle ? "idle"
                 : base_.options.mode == NodeMode::kSync ? "sync"
                                                         : "async";
  const membership::MemberCounts counts = base_.members().counts();
  cluster.members = {counts.alive, counts.suspect, counts.dead, counts.left};
  // A member that came back under its name, as a new process, is not missed.
  std::set<std::string_view> live;
  for (const membership::Member& member : base_.members().all()) {
    if (member.is_live()) live.insert(member.profile.name);
  }
  for (const membership::Member& member : base_.members().all()) {
    const bool is_dead = member.state == membership::MemberState::kDead;
    if (is_dead && live.contains(member.profile.name)) --cluster.members.dead;
  }
  if (const auto* member = base_.members().find(run.nominee().bits)) {
    cluster.evaluator = {membership::to_string(member->profile.id), member->profile.name};
  }
  if (const sgd::Rounds* rounds = run.rounds(); rounds != nullptr && !base_.lacks_coordinator()) {
    if (const auto* member = base_.members().find(rounds->coordinator().bits)) {
      cluster.coordinator = {membership::to_string(member->profile.id), member->profile.name,
                             rounds->border().term, wall_time(rounds->coordinator_since()),
                             rounds->coordinator_reason()};
    }
  }
  return cluster;
}

// How the rounds of a synchronous run go.
std::optional<http::RoundsInfo> NodeBackend::rounds_info() const {
  const NodeCore& core = *base_.core;
  const sgd::Rounds* rounds = core.run().rounds();
  if (rounds == nullptr) return std::nullopt;
  http::RoundsInfo info;
  info.members = rounds->border().roster.size();
  info.member = rounds->is_member();
  info.contributors = core.run().round_work().last().contributors;
  info.round_seconds = duration<double>(rounds->round_time()).count();
  info.elections_total = rounds->counters().elections_total;
  info.stragglers_total = rounds->counters().stragglers_total;
  if (base_.lacks_coordinator()) {
    info.waiting = "coordinator";
  } else if (!rounds->border().is_open) {
    info.waiting = "members";
  }
  return info;
}

// REQUIRES: this node has a run.
http::RunOverview NodeBackend::run_info() const {
  const sgd::Run& run = base_.run();
  const sgd::RunInfo& info = *run.info();
  http::RunOverview shown;
  shown.id = hex(info.id);
  shown.loss = std::string(sgd::to_string(info.settings.loss));
  shown.lambda = info.settings.lambda;
  shown.features = info.constants.metric.size();
  shown.rows = info.constants.rows;
  shown.seed = std::to_string(info.settings.seed);
  shown.rows_missing = run.joined()->rows_missing();
  if (const auto& resumed = run.joined()->resumed) {
    shown.resumed_from = shown.id;
    shown.resumed_updates = resumed->updates;
  }
  const Instant now = NodeBase::Clock::now();
  shown.started_at = wall_time(now - std::chrono::duration_cast<NodeBase::Clock::duration>(
                                         duration<double>(run.joined()->elapsed_s(now))));
  return shown;
}

http::NodeStatus NodeBackend::status() const {
  const NodeCore& core = *base_.core;
  const sgd::Run& run = core.run();
  const membership::Member& self = base_.members().self();
  const std::optional<WaitStatus> wait = waiting_.status();
  http::NodeStatus status;
  status.node = {membership::to_string(self.profile.id),
                 self.profile.name,
                 std::string(version()),
                 state(),
                 wait ? std::optional(wait->text) : std::nullopt,
                 wait ? std::optional(wait->reason) : std::nullopt,
                 wait ? wait->join_error : std::nullopt,
                 wait ? wait->served_model : std::nullopt,
                 duration<double>(NodeBase::Clock::now() - base_.started_at).count(),
                 membership::to_string(self.profile.gossip),
                 base_.options.http.text()};
  status.cluster = cluster();
  status.rounds = rounds_info();
  status.training = training();
  const NodeTraffic& traffic = core.traffic();
  status.network.sent_bytes_total = traffic.sent_bytes_total;
  status.network.received_bytes_total = traffic.received_bytes_total;
  const sgd::RejectionCounts& rejected = run.peers().rejections();
  status.network.datagrams_rejected_total =
      std::reduce(rejected.begin(), rejected.end()) +
      std::reduce(traffic.refused_total.begin(), traffic.refused_total.end());
  status.checkpoint = checkpoints_.info();
  if (run.info() == nullptr) return status;

  status.run = run_info();
  status.replica = {.state_digest = hex(run.replica()->digest()),
                    .pending_updates = training_.pending_updates(),
                    .divergence = run.joined()->divergence(),
                    .published_seq = run.replica()->last_seq()};
  status.network.datagrams_lost_total = run.replica()->counters().lost_total;
  status.network.datagrams_repaired_total = run.replica()->counters().repaired_total;
  if (run.phase() == sgd::Phase::kDone) {
    status.result.emplace();
    status.result->partial = !run.unreached().empty();
    for (const sgd::PeerId peer : run.unreached()) {
      status.result->unreached.push_back(core.name_of(peer));
    }
    status.result->nodes = run.holders();
    if (run.final_record()) {
      status.result->objective = known(run.final_record()->result.objective);
      add_measures(run.final_record()->result.measures, *run.info(), *status.result);
      status.result->advice = advice_for(*run.info(), *run.final_record());
      status.result->diverged = run.final_record()->result.has_diverged;
    }
  }
  return status;
}

http::MemberStatus NodeBackend::row_of(const membership::Member& member) const {
  http::MemberStatus row;
  row.id = membership::to_string(member.profile.id);
  row.name = member.profile.name;
  static_assert(std::size(http::kMemberStates) == 1 + std::size_t(membership::MemberState::kLeft));
  row.state = static_cast<http::MemberState>(member.state);  // They have the same order.
  row.gossip = membership::to_string(member.profile.gossip);
  if (const auto meta = decode_meta(member.profile.meta)) {
    row.http = meta->http;
    row.version = meta->version;
    for (const std::uint16_t key : meta->keys) row.keys.push_back(key_id_text(key));
  }
  for (const membership::Accusation& accusation : member.suspected_by) {
    row.suspected_by.push_back(base_.core->name_of(sgd::PeerId(accusation.accuser)));
  }
  row.incarnation = member.incarnation;
  if (const auto rtt = member.rtt.smoothed()) row.rtt_seconds = duration<double>(*rtt).count();
  row.since = wall_time(member.since);
  row.self = member.is_self;
  if (const auto found = changes_.find(member.short_id()); found != changes_.end()) {
    row.change = found->second.name;
    row.evidence = found->second.evidence;
  }
  const sgd::Run& run = base_.run();
  const sgd::PeerId id(member.short_id());
  if (run.rounds() != nullptr && run.rounds()->coordinator() == id && !base_.lacks_coordinator()) {
    row.roles.emplace_back("coordinator");
  }
  if (run.nominee() == id) row.roles.emplace_back("evaluator");
  if (run.phase() != sgd::Phase::kTraining || base_.lacks_coordinator()) return row;
  if (member.is_self) {
    row.updates_per_second = run.own_rate();
  } else if (const sgd::Status* said = run.peers().status_of(id)) {
    row.updates_per_second = static_cast<double>(said->rate);
  }
  return row;
}

http::MemberList NodeBackend::members() const {
  const membership::MemberTable& table = base_.members();
  http::MemberList list;
  for (const membership::Member& member : table.all()) list.members.push_back(row_of(member));
  list.now = wall_now();
  std::ranges::sort(list.members, {}, &http::MemberStatus::id);
  std::ranges::stable_sort(list.members, is_listed_before, &http::MemberStatus::name);
  list.digest = hex(table.view_digest());
  for (const RefusedBy& refused : base_.core->refused_by()) {
    list.refused_by.push_back(
        {membership::to_string(refused.at), std::string(to_string(refused.reason)),
         refusal_text(refused.reason, refused.version), wall_time(refused.last)});
  }
  return list;
}

http::History NodeBackend::history() const {
  http::History history;
  for (const sgd::HistoryPoint& point : base_.run().history()) {
    history.points.push_back(row_of(point));
  }
  return history;
}

http::Deltas NodeBackend::deltas() const {
  http::Deltas deltas;
  for (const auto& [id, traffic] : base_.core->peer_traffic()) {
    const membership::Member* member = base_.members().find(id);
    http::DeltaPeer peer;
    peer.id = member == nullptr ? membership::short_id_to_string(id)
                                : membership::to_string(member->profile.id);
    peer.name = base_.core->name_of(sgd::PeerId(id));
    peer.datagrams_sent_total = traffic.datagrams_sent_total;
    peer.datagrams_received_total = traffic.datagrams_received_total;
    peer.bytes_sent_total = traffic.bytes_sent_total;
    peer.bytes_received_total = traffic.bytes_received_total;
    const sgd::Run& run = base_.run();
    peer.rejected_total = by_reason<sgd::Rejection>(run.peers().rejections_of(sgd::PeerId(id)));
    std::erase_if(peer.rejected_total, [](const auto& each) { return each.second == 0; });
    if (const sgd::Status* said = run.peers().status_of(sgd::PeerId(id)))
      origins_[id] = said->origin;
    if (const auto origin = origins_.find(id); origin != origins_.end() && run.replica()) {
      const sgd::ReplicaCounters counters = run.replica()->counters_of(origin->second);
      peer.lost_total = counters.lost_total;
      peer.repaired_total = counters.repaired_total;
      peer.duplicate_total = counters.duplicate_total;
    }
    if (traffic.datagrams_received_total > 0) {
      peer.staleness_seconds = duration<double>(NodeBase::Clock::now() - traffic.last_received).count();
    }
    deltas.peers.push_back(std::move(peer));
  }
  return deltas;
}

double NodeBackend::staleness() const {
  double longest = 0;
  for (const auto& [id, traffic] : base_.core->peer_traffic()) {
    const membership::Member* member = base_.members().find(id);
    if (member == nullptr || !member->is_live() || traffic.datagrams_received_total == 0) continue;
    longest =
        std::max(longest, duration<double>(NodeBase::Clock::now() - traffic.last_received).count());
  }
  return longest;
}

http::ModelSummary NodeBackend::model_summary() const {
  http::ModelSummary summary;
  const sgd::Run& run = base_.run();
  if (run.info() == nullptr || !base_.rule) return summary;
  const sgd::Replica& replica = *run.replica();
  summary.state_digest = hex(replica.digest());
  summary.updates = replica.sums().examples();
  summary.features = run.info()->constants.metric.size();
  if (run.info()->layout().sum_count() > kMostSummed) return summary;
  const sgd::Weights weights = sgd::weights_of(run.model_image(), *base_.rule);
  const sgd::RunConstants& constants = run.info()->constants;
  double square = 0;
  std::uint64_t nonzero = 0;
  for (std::size_t i = 0; i < weights.w.size(); ++i) {
    const double w = weights.w[i] * constants.unit_of(i / weights.column_count());
    square += w * w;
    nonzero += w != 0 ? 1U : 0U;
  }
  summary.nonzero_weights = nonzero;
  summary.norm = std::sqrt(square);
  return summary;
}

http::Health NodeBackend::health() const {
  const sgd::Run& run = base_.run();
  const bool is_loaded = data_.loaded() || base_.options.learn.train.empty() ||
                         base_.options.mode == NodeMode::kIdle;
  const bool gets_data = data_.is_loading() || data_.is_fetching();
  const bool has_data = is_loaded && (!gets_data || run.phase() == sgd::Phase::kDone);
  const bool lacks_run = !run.info() && std::ranges::any_of(run.peers(), [](const auto& peer) {
    return peer.second.status.run != 0;
  });
  const bool is_alone = !run.info() && !base_.options.join.empty() && base_.is_alone();
  return {.live = {{"not_failed", base_.has_failed ? "this node found itself faulty" : ""}},
          // A rolling update continues with the next node when this one is ready.
          .ready = {{"data_loaded", has_data ? "" : "data is being loaded"},
                    {"joined", is_alone    ? "no other member was found"
                               : lacks_run ? "the state of the run has not come yet"
                                           : ""},
                    {"not_leaving", base_.is_leaving ? "this node is leaving the cluster" : ""}},
          .startup = {{"data_loaded", is_loaded ? "" : "data is being loaded"}}};
}

}  // namespace hogwild::daemon
