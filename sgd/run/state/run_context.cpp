#include "sgd/run/state/run_context.hpp"

#include <algorithm>
#include <limits>
#include <utility>

#include "sgd/job/repeated_work.hpp"

namespace hogwild::sgd {
namespace {

/// How long a new run expects its missing initial members, and keeps all deltas for them.
constexpr std::chrono::seconds kInitialMemberTimeout{10};

RoundOptions round_options(const Interval& interval) {
  RoundOptions rounds{.waits_for_all = interval.in_updates};
  if (!interval.in_updates) rounds.round_time = std::chrono::milliseconds(interval.amount);
  return rounds;
}

}  // namespace

RunContext::RunContext(LocalMember& local_member, RunSpec run, double elapsed_s, Instant now)
    : local(local_member),
      spec(std::move(run)),
      replica(spec.id, OriginId(local.generate_id()), spec.layout(), local.options.delta_log_bytes,
              spec.settings.is_sync() ? ApplyMode::kOnCommit : ApplyMode::kImmediate,
              BlockCounts(spec.block_count())),
      evaluator(spec, now),
      phase_since(now),
      start(now - std::chrono::duration_cast<std::chrono::nanoseconds>(
                      std::chrono::duration<double>(elapsed_s))) {
  if (!spec.settings.is_sync()) return;
  rounds = std::make_unique<Rounds>(local.id, round_options(spec.settings.broadcast_interval),
                                    replica, local.timeouts(), now);
}

LeaderRanking RunContext::ranking(Instant seen_since) const {
  std::uint64_t max_seen = updates();
  for (const auto& [id, peer] : local.peers.in_run())
    max_seen = std::max(max_seen, peer.heartbeat.updates);
  const auto compute_rank = [&](PeerId id, std::uint64_t start_time, std::uint64_t updates,
                                bool has_test, bool has_train) {
    return LeaderRank{.is_not_record_author = final_record && final_record->leader != id,
                      .is_behind = phase >= Phase::kStopped && is_clearly_ahead(max_seen, updates),
                      .is_missing_test = !has_test,
                      .is_missing_train = !has_train,
                      .is_not_coordinator = rounds && rounds->coordinator() != id,
                      .start_time = start_time,
                      .id = id};
  };
  LeaderRanking ranking(
      compute_rank(local.id, local.start_time, updates(), can_evaluate(), can_train()));
  for (const auto& [id, peer] : local.peers.in_run()) {
    const Heartbeat& heartbeat = peer.heartbeat;
    if (heartbeat.phase < Phase::kTraining || peer.last_heartbeat_at < seen_since) continue;
    ranking.add(compute_rank(id, peer.start_time, heartbeat.updates, heartbeat.has_test,
                             heartbeat.has_train),
                peer.last_active_at);
  }
  return ranking;
}

bool RunContext::try_take_task(Instant now, RunOutbox& out, bool is_capable) {
  const LeaderRanking current = ranking();
  const auto timeout = local.timeouts().leader_timeout();
  if (!takeover_timer.try_take_task(current, is_capable && current.has_equal_data(), timeout, now))
    return false;
  if (current.members_ahead() > 0 &&
      std::exchange(bypassed_leader, current.leader()) != current.leader()) {
    out.events.push_back({RunEventType::kLeaderBypassed, bypassed_leader});
  }
  return true;
}

void RunContext::set_phase(Phase next, Instant now) {
  phase = next;
  phase_since = now;
  takeover_timer.restart(now);
  local.schedule_heartbeat(now);
}

void RunContext::request_stop(std::string reason, Instant now, RunOutbox& out) {
  if (stop) return;
  // Truncate at a character boundary. UTF-8 continuation bytes have the form 10xxxxxx.
  std::size_t length = std::min(reason.size(), StopOrder::kMaxReasonBytes);
  while (length < reason.size() && length > 0 && (reason[length] & 0xC0) == 0x80) --length;
  reason.resize(length);
  adopt_stop({updates(), local.id, std::move(reason)}, now, out);
}

void RunContext::adopt_stop(const StopOrder& order, Instant now, RunOutbox& out) {
  if (stop && !order.is_before(*stop)) return;
  local.schedule_heartbeat(now);
  if (std::exchange(stop, order)) return;
  stopped_at_s = elapsed_s(now);
  out.events.push_back({RunEventType::kStopping, order.peer, order.reason});
  if (local.is_training) {
    out.events.push_back({RunEventType::kStopTraining, 0, order.reason});
  } else if (phase == Phase::kTraining) {
    set_phase(Phase::kStopped, now);
  }
}

void RunContext::check_overflow(Instant now, RunOutbox& out) {
  const SharedSums& sums = replica.sums();
  if (const std::int64_t index = sums.overflowed_index(); index >= 0 && !stop) {
    const std::size_t rank = static_cast<std::size_t>(index) / sums.layout().outputs();
    const auto feature = spec.constants.feature_ids[rank] + 1;
    out.events.push_back({RunEventType::kOverflow, 0,
                          "the gradient sum of feature " + std::to_string(feature) +
                              " is too large; scale this feature down"});
    request_stop("overflow", now, out);
  }
  if (sums.updates() > ByteReader::kMaxCounter / 2) request_stop("overflow", now, out);
}

void RunContext::begin_evaluation(EvaluationKind kind, SumsSnapshot sums, Instant now,
                                  RunOutbox& out) {
  const double at_s = kind == EvaluationKind::kPeriodic ? elapsed_s(now) : stopped_at_s;
  out.events.push_back(
      {RunEventType::kEvaluate, 0, {}, evaluator.begin(kind, std::move(sums), at_s)});
}

bool RunContext::can_train() const { return will_train() && has_indexed_rows(); }

bool RunContext::will_train() const {
  const auto& data = local.data;
  if (!local.options.is_trainer || !data || !data->has_train) return false;
  if (is_sharded()) return data->summary != nullptr;
  if (spec.is_built_from_summaries()) return data->text_id != 0;
  return !data->summary && data->constants &&
         data->constants->train_fingerprint == spec.constants.train_fingerprint;
}

bool RunContext::can_evaluate() const {
  return local.data && local.data->has_test && has_indexed_rows();
}

std::optional<std::uint64_t> RunContext::rows_missing() const {
  if (!is_sharded()) return std::nullopt;
  std::uint64_t present = can_train() ? local.data->summary->rows : 0;
  for (const auto& [id, peer] : local.peers.in_run()) present += peer.heartbeat.shard_rows;
  return spec.constants.rows - std::min(spec.constants.rows, present);
}

double RunContext::elapsed_s(Instant now) const { return seconds_between(start, now); }

bool RunContext::is_waiting_for_initial_members(Instant now) const {
  return phase == Phase::kTraining &&
         now - start < local.timeouts().extended(kInitialMemberTimeout);
}

bool RunContext::is_trainer(PeerId id, const Peer& peer, Instant now) const {
  if (local.peers.is_in_run(peer) && peer.heartbeat.phase == Phase::kTraining) {
    return peer.heartbeat.has_train;
  }
  return is_waiting_for_initial_members(now) && local.peers.is_missing_initial_member(id, peer);
}

bool RunContext::must_finish_epoch() const {
  return spec.settings.is_split &&
         static_cast<double>(replica.block_counts().progress().epoch + 1) <= spec.settings.epochs;
}

std::uint64_t RunContext::repeated_updates() const {
  return estimate_repeated_updates(spec, replica.block_counts(), updates());
}

double RunContext::max_updates() const {
  const double limit =
      must_finish_epoch() ? static_cast<double>(spec.settings.updates) : spec.max_updates();
  return limit > 0.0 ? limit + static_cast<double>(repeated_updates())
                     : std::numeric_limits<double>::infinity();
}

std::string_view RunContext::find_met_stop_rule(Instant now) const {
  const RunSettings& settings = spec.settings;
  const auto rows = static_cast<double>(spec.trained_rows());
  const std::uint64_t progress = updates() - repeated_updates();
  if (settings.epochs > 0 && static_cast<double>(progress) >= settings.epochs * rows &&
      !must_finish_epoch()) {
    return "epochs";
  }
  if (settings.updates > 0 && progress >= settings.updates) return "updates";
  const bool is_late = settings.max_time_s > 0 && elapsed_s(now) >= settings.max_time_s;
  return is_late && updates() > 0 ? "max_time" : "";  // a slow start must not leave an empty model
}

// Deltas that no live member has are lost for good, and are not counted.
std::uint64_t RunContext::divergence() const {
  std::uint64_t sum = 0;
  for (const Gap& gap : replica.gaps()) {
    const auto has_some = [&](const Peer& peer) {
      return peer.has_any_delta(gap.origin, gap.missing);
    };
    const bool is_recoverable =
        local.peers.find_owner(gap.origin) != 0 || local.peers.any_in_run(has_some);
    if (is_recoverable) sum += gap.count;
  }
  return sum;
}

std::uint64_t RunContext::lag() const {
  std::vector<std::uint64_t> lags;
  const auto knows_this_origin = [this](PeerId, const Peer& peer) {
    return local.peers.is_in_run(peer) && peer.version_vector.contains(replica.self());
  };
  for (const PeerId id : local.peers.successors(local.id, kMaxWitnesses, knows_this_origin)) {
    const VersionVectorEntry& entry = local.peers.find(id)->version_vector.at(replica.self());
    std::uint64_t received = entry.cumulative_ack;
    for (const SeqRange& range : entry.selective_acks) received += range.last - range.first + 1;
    lags.push_back(replica.last_seq() - std::min(received, replica.last_seq()));
  }
  if (lags.empty()) return 0;
  const auto middle = lags.begin() + static_cast<std::ptrdiff_t>(lags.size() / 2);
  std::ranges::nth_element(lags, middle);
  return *middle;
}

}  // namespace hogwild::sgd
