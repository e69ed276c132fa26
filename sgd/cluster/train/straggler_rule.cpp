#include "sgd/cluster/train/straggler_rule.hpp"

#include <algorithm>
#include <cmath>
#include <numeric>
#include <utility>

#include "sgd/cluster/state/evaluation.hpp"

namespace hogwild::sgd {
namespace {

/// A member is slow if it needs this many times as long as the median member for the same rows. The
/// factor exceeds 2, so that a machine with half of the speed remains a full member.
constexpr double kSlowFactor = 2.5;
/// Speeds are averaged over this time, and a slow member may keep the others waiting for as long.
/// The time grows with the age of the run, which has ever more to lose by giving up a member.
constexpr double kMinToleranceS = 1;
constexpr double kToleratedFractionOfAge = 0.02;
/// A speed is known only after this much work, which spans several periods of a CPU quota.
constexpr double kMinBusyS = 0.4;
/// A member that publishes nothing for longer than this is no longer just pausing.
constexpr double kMaxPauseS = 4;

}  // namespace

void SpeedMeter::add(std::uint64_t rows, double busy_s, double averaging_s) {
  if (last_batch_rows_ == 0) {
    last_batch_rows_ = static_cast<double>(rows);
    return;
  }

  // Only repeated delays count fully, so a batch weighs at most twice the longest recent gap.
  gap_s_ += busy_s;
  const double weight_s = gap_s_ > kMaxPauseS ? gap_s_ : std::min(gap_s_, 2 * longest_gap_s_);
  const double decay = std::exp(-weight_s / averaging_s);
  if (rows > 0) last_batch_rows_ = static_cast<double>(rows);
  const double weighted_rows = gap_s_ > 0 ? last_batch_rows_ * weight_s / gap_s_ : 0;
  with_next_ = {.rows = work_.rows * decay + weighted_rows,
                .busy_s = work_.busy_s * decay + weight_s};
  if (rows == 0) return;

  work_ = with_next_;
  longest_gap_s_ = std::max(longest_gap_s_ * decay, std::exchange(gap_s_, 0));
}

// Between two batches, the speed falls only once the next batch is overdue.
double SpeedMeter::speed() const {
  if (with_next_.busy_s == 0) return 0;
  const double speed = with_next_.rows / with_next_.busy_s;
  return std::max(1.0, work_.busy_s > 0 ? std::min(speed, work_.rows / work_.busy_s) : speed);
}

// An optimistic guess would make the others seem slow. But a member that has completed its part of
// a short epoch cannot measure for any longer.
double StragglerRule::speed() const {
  return meter_.completed_s() > (is_idle_ ? 0 : kMinBusyS) ? meter_.speed() : 0;
}

void StragglerRule::on_tick(Instant now, RunOutbox& out) {
  const bool is_training = local_.lifecycle().state() == Lifecycle::State::kTraining;
  if (coverage_.is_on_standby()) {
    // A slow reader is better than none.
    const auto can_replace = [this](const Peer& peer) { return can_replace_this_member(peer); };
    if (local_.lifecycle().phase() >= Phase::kConfirmed || local_.peers().any_in_run(can_replace)) {
      return;
    }
    coverage_.set_standby(false);
    local_.ticks().note_change();
    if (is_training) {
      out.warn("standby_ended",
               {{"reason", "no other node can replace this node, so it trains again"}});
    }
  }

  // With shards and in reproducible rounds, all members keep pace with the slowest, so their speeds
  // prove nothing. A rate limit is deliberate.
  const RunSpec& spec = state_.spec();
  const bool is_paced = !spec.constants.shards.empty() || spec.settings.is_reproducible();
  if (!is_training || is_paced || feeder_.rate_limit()) return;

  measure(now);
  if (now - judged_at_ >= local_.timeouts().coordinator_heartbeat_interval()) judge(now, out);
}

double StragglerRule::tolerance_s(Instant now) const {
  return kMinToleranceS + kToleratedFractionOfAge * state_.clock().elapsed_s(now);
}

/// Passes the rows and the busy time since the last tick to the meter.
void StragglerRule::measure(Instant now) {
  const auto elapsed = now - std::exchange(measured_at_, now);
  const std::uint64_t rows = feeder_.published_rows() - published_rows_;
  published_rows_ += rows;

  // An idle member keeps its speed, so that the others can compare theirs with it. A freeze says
  // nothing about the speed, so the measurement starts anew.
  const bool was_idle = std::exchange(is_idle_, feeder_.is_idle());
  const double busy_s = was_idle ? 0 : std::chrono::duration<double>(elapsed).count();
  meter_.add(rows, busy_s, /*averaging_s=*/tolerance_s(now));
  if (elapsed > kHeartbeatFreshness) meter_ = {};
}

/// Returns the speeds of all members that train, including this member, in ascending order.
std::vector<double> StragglerRule::list_speeds() const {
  std::vector<double> speeds{meter_.speed()};
  for (const auto& [id, peer] : local_.peers().in_run()) {
    const auto& running = peer.heartbeat.running;
    if (running && running->speed > 0) speeds.push_back(static_cast<double>(running->speed));
  }
  std::ranges::sort(speeds);
  return speeds;
}

/// Returns true if `peer` can read the rows, and can also lead the run as well as this member.
bool StragglerRule::can_replace_this_member(const Peer& peer) const {
  const Heartbeat& heartbeat = peer.heartbeat;
  return heartbeat.running && heartbeat.has_train() &&
         heartbeat.has_test >= coverage_.can_evaluate() &&
         (!heartbeat.running->lacks_memory || lacks_memory(local_, state_));
}

/// Returns true if at least half of the members that bring rows could replace this member, and are
/// waiting for the epoch to end. As a result, at most half of the members go on standby.
bool StragglerRule::is_awaited(Instant now) const {
  std::size_t members = 1;
  std::size_t waiting = 0;
  for (const auto& [id, peer] : local_.peers().in_run()) {
    const auto& running = peer.heartbeat.running;
    if (running && running->rate_limit) return false;
    if (peer.heartbeat.rows >= RowState::kStandby) ++members;
    const bool is_idle = local_.peers().is_fresh(peer, now) && running && running->is_idle;
    if (is_idle && can_replace_this_member(peer)) ++waiting;
  }
  return !is_idle_ && 2 * waiting >= members;
}

void StragglerRule::judge(Instant now, RunOutbox& out) {
  const double elapsed_s = seconds_between(std::exchange(judged_at_, now), now);
  if (!feeder_.is_trainer(now)) meter_ = {};

  // Of two middle speeds, the higher one is the median, so at most half of the members are slow.
  const std::vector<double> speeds = list_speeds();
  const double own_speed = meter_.speed();
  const bool is_measured = meter_.busy_s() >= kMinBusyS;
  const double slowdown = is_measured ? speeds[speeds.size() / 2] / own_speed : 1;
  election_.set_slow(slowdown > kSlowFactor);

  // Without --split, the others cover for a slow member anyway.
  const auto& sampler = feeder_.partition_sampler();
  if (!sampler) return;

  // A slow member still helps if it does its own rows sooner than the others would do all rows.
  const PartitionSampler::Load load = sampler->load();
  const double others_speed = std::reduce(speeds.begin(), speeds.end()) - own_speed;
  const bool does_help = load.owned * others_speed <= own_speed;
  if (!election_.is_slow() || does_help) {
    delay_s_ = 0;
    was_awaited_ = false;
    return;
  }
  if (std::exchange(was_awaited_, is_awaited(now))) delay_s_ += elapsed_s;

  // Rows that this member has taken over from another member must first be read.
  const double reading_s = 1e-3 * static_cast<double>(state_.spec().reading_time_ms) * load.adopted;
  if (!was_awaited_ || delay_s_ <= tolerance_s(now) + kSlowFactor * reading_s) return;

  coverage_.set_standby(true);
  meter_ = {};
  local_.ticks().note_change();
  out.warn("slow_node",
           {{"node", local_.id()},
            {"reason", "the node needs " + std::to_string(std::lround(slowdown)) +
                           " times as long per row as the others, and keeps them waiting, so its "
                           "rows are reassigned to other nodes"}});
}

}  // namespace hogwild::sgd
