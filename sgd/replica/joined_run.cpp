#include "sgd/replica/joined_run.hpp"

#include <algorithm>
#include <limits>
#include <utility>

namespace hogwild::sgd {
namespace {

/// How long all deltas are kept for founders that have not joined yet.
constexpr std::chrono::seconds kGathering{10};

RoundOptions round_options(const Interval& interval) {
  RoundOptions rounds{.waits_for_all = interval.in_updates};
  if (!interval.in_updates) rounds.round_time = std::chrono::milliseconds(interval.amount);
  return rounds;
}

}  // namespace

JoinedRun::JoinedRun(LocalMember& own_member, RunInfo run, double elapsed_s, Instant now)
    : own(own_member),
      info(std::move(run)),
      replica(info.id, OriginId(own.draw_id()), info.layout(), own.options.retained_bytes,
              info.settings.is_by_rounds() ? ApplyMode::kByRound : ApplyMode::kAtOnce,
              BlockTally(info.block_count())),
      evaluator(info, now),
      phase_since(now),
      start(now - std::chrono::duration_cast<std::chrono::nanoseconds>(
                      std::chrono::duration<double>(elapsed_s))) {
  if (!info.settings.is_by_rounds()) return;
  rounds = std::make_unique<Rounds>(own.id, round_options(info.settings.broadcast_interval),
                                    replica, own.timeouts(), now);
}

Ranking JoinedRun::ranking(Instant heard_since) const {
  std::uint64_t most = examples();
  for (const auto& [id, peer] : own.peers.in_run()) most = std::max(most, peer.status.examples);
  const auto rank_of = [&](PeerId id, std::uint64_t start_time, std::uint64_t updates,
                           bool has_test, bool has_train) {
    return Rank{.is_not_finisher = final_record && final_record->finisher != id,
                .lacks_work = phase >= Phase::kStopped && is_clearly_more(most, updates),
                .lacks_test = !has_test,
                .lacks_train = !has_train,
                .is_led = rounds && rounds->coordinator() != id,
                .start_time = start_time,
                .id = id};
  };
  Ranking ranking(rank_of(own.id, own.start_time, examples(), may_measure(), may_train()));
  for (const auto& [id, peer] : own.peers.in_run()) {
    const Status& status = peer.status;
    if (status.phase < Phase::kTraining || peer.heard_at < heard_since) continue;
    ranking.add(rank_of(id, peer.start_time, status.examples, status.has_test, status.has_train),
                peer.worked_at);
  }
  return ranking;
}

bool JoinedRun::take_turn(Instant now, RunOutbox& out, bool is_able) {
  const Ranking place = ranking();
  const auto timeout = own.timeouts().leader_timeout();
  if (!task_timer.take_turn(place, is_able && place.has_equal_data(), timeout, now)) return false;
  if (place.ahead() > 0 && std::exchange(passed_over, place.nominee()) != place.nominee()) {
    out.events.push_back({RunEventType::kPassedOver, passed_over});
  }
  return true;
}

void JoinedRun::set_phase(Phase next, Instant now) {
  phase = next;
  phase_since = now;
  task_timer.restart(now);
  own.announce(now);
}

void JoinedRun::request_stop(std::string reason, Instant now, RunOutbox& out) {
  if (stop) return;
  // Cut between two letters: in UTF-8 the bytes after the first of a letter are 10xxxxxx.
  std::size_t kept = std::min(reason.size(), StopOrder::kMostReason);
  while (kept < reason.size() && kept > 0 && (reason[kept] & 0xC0) == 0x80) --kept;
  reason.resize(kept);
  adopt_stop({examples(), own.id, std::move(reason)}, now, out);
}

void JoinedRun::adopt_stop(const StopOrder& order, Instant now, RunOutbox& out) {
  if (stop && !order.comes_before(*stop)) return;
  own.announce(now);
  if (std::exchange(stop, order)) return;
  stopped_at_s = elapsed_s(now);
  out.events.push_back({RunEventType::kStopping, order.peer, order.reason});
  if (own.is_training) {
    out.events.push_back({RunEventType::kStopTraining, 0, order.reason});
  } else if (phase == Phase::kTraining) {
    set_phase(Phase::kStopped, now);
  }
}

void JoinedRun::check_overflow(Instant now, RunOutbox& out) {
  const PublishedSums& sums = replica.sums();
  if (const std::int64_t index = sums.overflowed(); index >= 0 && !stop) {
    const std::size_t rank = static_cast<std::size_t>(index) / sums.layout().columns();
    const auto feature = info.constants.file_index[rank] + 1;
    out.events.push_back({RunEventType::kOverflow, 0,
                          "the gradient sum of feature " + std::to_string(feature) +
                              " is too large; scale this feature down"});
    request_stop("overflow", now, out);
  }
  if (sums.examples() > ByteReader::kMostCounted / 2) request_stop("overflow", now, out);
}

void JoinedRun::begin_evaluation(EvaluationKind kind, SumsImage image, Instant now,
                                 RunOutbox& out) {
  const double at_s = kind == EvaluationKind::kRow ? elapsed_s(now) : stopped_at_s;
  out.events.push_back(
      {RunEventType::kEvaluate, 0, {}, evaluator.begin(kind, std::move(image), at_s)});
}

bool JoinedRun::may_train() const { return will_train() && has_rows_in_order(); }

bool JoinedRun::will_train() const {
  const auto& data = own.data;
  if (!own.options.trains || !data || !data->has_train || is_crowded) return false;
  if (is_sharded()) return data->part != nullptr;
  if (info.is_of_parts()) return data->text_id != 0;
  return !data->part && data->constants &&
         data->constants->train_fingerprint == info.constants.train_fingerprint;
}

bool JoinedRun::may_measure() const {
  return own.data && own.data->has_test && has_rows_in_order();
}

std::optional<std::uint64_t> JoinedRun::rows_missing() const {
  if (!is_sharded()) return std::nullopt;
  std::uint64_t present = may_train() ? own.data->part->rows : 0;
  for (const auto& [id, peer] : own.peers.in_run()) present += peer.status.part_rows;
  return info.constants.rows - std::min(info.constants.rows, present);
}

double JoinedRun::elapsed_s(Instant now) const { return seconds_between(start, now); }

bool JoinedRun::is_gathering(Instant now) const {
  return phase == Phase::kTraining && now - start < own.timeouts().extended(kGathering);
}

bool JoinedRun::is_trainer(PeerId id, const Peer& peer, Instant now) const {
  if (own.peers.is_in_run(peer) && peer.status.phase == Phase::kTraining) {
    return peer.status.has_train;
  }
  return is_gathering(now) && own.peers.is_missing_founder(id, peer);
}

bool JoinedRun::owes_epoch() const {
  return info.settings.is_split &&
         static_cast<double>(replica.tally().progress().epoch + 1) <= info.settings.epochs;
}

double JoinedRun::most_updates() const {
  const double most =
      owes_epoch() ? static_cast<double>(info.settings.updates) : info.most_updates();
  return most > 0.0 ? most : std::numeric_limits<double>::infinity();
}

std::string_view JoinedRun::met_stop_rule(Instant now) const {
  const RunSettings& settings = info.settings;
  const auto rows = static_cast<double>(info.trained_rows());
  if (settings.epochs > 0 && static_cast<double>(examples()) >= settings.epochs * rows &&
      !owes_epoch()) {
    return "epochs";
  }
  if (settings.updates > 0 && examples() >= settings.updates) return "updates";
  const bool is_late = settings.max_time_s > 0 && elapsed_s(now) >= settings.max_time_s;
  return is_late && examples() > 0 ? "max_time" : "";  // a slow start must not leave an empty model
}

// Datagrams that no live member has are void.
std::uint64_t JoinedRun::divergence() const {
  std::uint64_t sum = 0;
  for (const Gap& gap : replica.gaps()) {
    const auto has_some = [&](const Peer& peer) { return peer.has_any(gap.origin, gap.missing); };
    const bool may_come = own.peers.owner_of(gap.origin) != 0 || own.peers.any_in_run(has_some);
    if (may_come) sum += gap.count;
  }
  return sum;
}

std::uint64_t JoinedRun::lag() const {
  std::vector<std::uint64_t> lags;
  const auto knows_this_origin = [this](PeerId, const Peer& peer) {
    return own.peers.is_in_run(peer) && peer.coverage.contains(replica.self());
  };
  for (const PeerId id : own.peers.successors(own.id, kMaxWitnesses, knows_this_origin)) {
    const OriginCoverage& coverage = own.peers.find(id)->coverage.at(replica.self());
    std::uint64_t has = coverage.contiguous;
    for (const SeqRange& range : coverage.beyond) has += range.last - range.first + 1;
    lags.push_back(replica.last_seq() - std::min(has, replica.last_seq()));
  }
  if (lags.empty()) return 0;
  const auto middle = lags.begin() + static_cast<std::ptrdiff_t>(lags.size() / 2);
  std::ranges::nth_element(lags, middle);
  return *middle;
}

}  // namespace hogwild::sgd
