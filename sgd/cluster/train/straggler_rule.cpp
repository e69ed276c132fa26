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
/// The time grows with the age of the run, in which a brief delay matters less and less.
constexpr double kMinToleranceS = 1;
constexpr double kToleratedFractionOfAge = 0.02;
/// The same on probation. It just exceeds one period of a CPU quota.
constexpr double kProbationToleranceS = 0.15;
/// The same on probation, for a member that publishes nothing, so that its speed stays unknown.
constexpr double kProbationSilenceS = 8;

}  // namespace

void StragglerRule::on_tick(bool awaits_others, bool is_sending_rows, Instant now, RunOutbox& out) {
  if (coverage_.is_on_standby()) end_standby_if_due(now, out);

  // With shards and in reproducible rounds, all members keep pace with the slowest, so their speeds
  // prove nothing. A rate limit is deliberate.
  const RunSpec& spec = state_.spec();
  const bool is_paced = !spec.constants.shards.empty() || spec.settings.is_reproducible();
  const bool is_training = local_.lifecycle().state() == Lifecycle::State::kTraining;
  if (!is_training || coverage_.is_on_standby() || is_paced || feeder_.rate_limit()) return;

  unjudged_busy_s_ += speed_.measure(awaits_others, /*averaging_s=*/tolerance_s(now), now);
  if (is_sending_rows) speed_.restart();
  if (now - judged_at_ >= local_.timeouts().coordinator_heartbeat_interval()) judge(now, out);
}

double StragglerRule::tolerance_s(Instant now) const {
  return kMinToleranceS + kToleratedFractionOfAge * state_.clock().active_s(now);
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
    if (!local_.peers().is_fresh(peer, now) || !can_replace_this_member(peer)) continue;

    // With short epochs, a single heartbeat is a poor sample, but the rate shows the waiting.
    if (running->is_idle || 2 * running->rate < running->speed.rows_per_second) ++waiting;
  }
  return 2 * waiting >= members;
}

/// Returns true if this member lacks no delta of a live member, and no other member has reported
/// more updates. A member that cannot even follow the model would only make the others wait.
bool StragglerRule::is_up_to_date() const {
  // Under long delays, the heartbeats are outdated, and lost deltas take long to repair.
  if (local_.timeouts().queueing_delay() > std::chrono::seconds(1)) return false;

  // The last deltas of a dead member may be lost for good.
  const auto has_owner = [this](const Gap& gap) {
    return local_.peers().find_owner(gap.origin) != 0;
  };
  if (std::ranges::any_of(state_.replica().gaps(), has_owner)) return false;
  return !local_.peers().any_in_run([&](const Peer& peer) {
    const auto& running = peer.heartbeat.running;
    return running && running->updates > state_.updates();
  });
}

void StragglerRule::judge(Instant now, RunOutbox& out) {
  const double elapsed_s = seconds_between(std::exchange(judged_at_, now), now);
  const double busy_s = std::exchange(unjudged_busy_s_, 0);
  if (!feeder_.is_trainer(now)) speed_.restart();
  speed_.measure_costs();

  // Of two middle speeds, the higher one is the median, so at most half of the members are slow.
  const std::vector<double> speeds = speed_.list_speeds();
  const double own_speed = speed_.own_speed();
  const bool is_measured = speed_.is_measured();
  const double slowdown = is_measured ? speeds[speeds.size() / 2] / own_speed : 1;
  const bool is_slow = slowdown > kSlowFactor;
  if (is_slow || !is_measured) doubted_at_ = now;
  if (now - doubted_at_ > kProbationTime) standby_time_.reset();
  election_.set_slow(is_slow || standby_time_.has_value());

  // Without --split, the others cover for a slow member anyway.
  const auto& sampler = feeder_.partition_sampler();
  if (!sampler) return;

  // A process must first read the rows that it has not parsed itself, which says nothing about its
  // speed of training.
  const RunSpec& spec = state_.spec();
  const PartitionSampler::Load load =
      sampler->load(/*is_parser=*/std::ranges::binary_search(spec.initial_members, local_.id()));
  if (reading_s_ > 0 && load.unread == 0) speed_.restart();
  const double unread_s = 1e-3 * static_cast<double>(spec.reading_time_ms) * load.unread;
  reading_s_ = is_slow && unread_s > 0 ? std::max(reading_s_, unread_s) : unread_s;

  silent_s_ = standby_time_ && own_speed == 0 ? silent_s_ + busy_s : 0;
  if (silent_s_ > kProbationSilenceS + kSlowFactor * reading_s_ && is_awaited(now)) {
    return begin_standby("trains no rows, unlike the others", now, out);
  }

  // A slow member still helps if it does its own rows sooner than the others would do all rows.
  const double others_speed = std::reduce(speeds.begin(), speeds.end()) - own_speed;
  const bool does_help = load.owned * others_speed <= own_speed;
  if (!is_slow || does_help || !speed_.is_measured()) {
    delay_s_ = 0;
    was_awaited_ = false;
    return;
  }

  // If this member often waits too, the others are not waiting for it, but for the network.
  const double waiting_s = elapsed_s - busy_s;
  if (std::exchange(was_awaited_, is_awaited(now))) {
    delay_s_ = std::max(0.0, delay_s_ + busy_s - waiting_s);
  }

  const double allowance_s = standby_time_ ? kProbationToleranceS : tolerance_s(now);
  if (was_awaited_ && delay_s_ > allowance_s + kSlowFactor * reading_s_) {
    begin_standby(
        "needs " + std::to_string(std::lround(slowdown)) + " times as long per row as the others",
        now, out);
  }
}

void StragglerRule::begin_standby(const std::string& fault, Instant now, RunOutbox& out) {
  standby_time_ = standby_time_ ? std::min(2 * *standby_time_, kMaxStandbyTime) : kMinStandbyTime;
  doubted_at_ = now;
  silent_s_ = 0;
  speed_.restart();
  coverage_.set_standby(true);
  local_.ticks().note_change();
  out.warn(
      "slow_node",
      {{"node", local_.id()},
       {"reason", "the node " + fault +
                      ", and keeps them waiting, so its rows are reassigned to other nodes for " +
                      std::to_string(standby_time_->count()) + " s"}});
}

/// Ends the standby once its time is up, or sooner if this member is needed, because a slow reader
/// is better than none.
void StragglerRule::end_standby_if_due(Instant now, RunOutbox& out) {
  const auto can_replace = [this](const Peer& peer) { return can_replace_this_member(peer); };
  const bool is_needed = !local_.peers().any_in_run(can_replace);
  const bool has_expired = now - doubted_at_ >= *standby_time_ && is_up_to_date();

  // Between SGD and the first exact pass, nothing can test this member, so its standby goes on.
  const bool can_be_tested =
      !local_.lifecycle().stop_order() || local_.peers().any_in_run([](const Peer& peer) {
        return peer.heartbeat.ending && peer.heartbeat.ending->refinement_pass > 0;
      });
  if (!(is_needed || (has_expired && can_be_tested)) || local_.lifecycle().final_record()) return;

  coverage_.set_standby(false);
  local_.ticks().note_change();
  if (!local_.lifecycle().is_staying()) return;
  out.warn("standby_ended",
           {{"reason", is_needed ? "no other node can replace this node, so it takes rows again"
                                 : "this node takes rows again, to see whether it has recovered"}});
}

}  // namespace hogwild::sgd
