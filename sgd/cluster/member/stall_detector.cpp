#include "sgd/cluster/member/stall_detector.hpp"

#include <algorithm>
#include <utility>

namespace hogwild::sgd {

std::optional<std::chrono::nanoseconds> StallDetector::detect_freeze(Instant due, RunId run,
                                                                     Instant now) {
  if (now - kHeartbeatFreshness < std::max(due, local_.peers().stalled_until())) {
    return std::nullopt;
  }

  local_.peers().note_stall(now);
  local_.waits().note_progress(now);
  const auto frozen_for = now - last_tick_at_;
  if (run != 0) last_tick_at_ = now;  // Otherwise a paused run would discount this time twice.
  return frozen_for;
}

void StallDetector::note_training(std::uint64_t updates, bool is_paused, Instant now) {
  if (is_paused || updates != last_updates_) last_update_at_ = now;
  last_updates_ = updates;
  is_paused_ = is_paused;
}

std::optional<Wait> StallDetector::find_wait_for_updates(Instant entered_at, Instant now) const {
  const auto idle_time = now - std::max(last_update_at_, entered_at);
  if (idle_time < local_.timeouts().extended(kStallDelay)) return std::nullopt;

  // Under --rate, any time may pass between two updates.
  const auto is_limited = [](const Peer& peer) {
    return peer.heartbeat.running && peer.heartbeat.running->rate_limit;
  };
  const Peers& peers = local_.peers();
  const auto trainers =
      peers.filter_in_run([](const Peer& peer) { return peer.heartbeat.rows != RowState::kNone; });
  if (trainers.empty() || peers.any_in_run(is_limited)) return std::nullopt;
  return Wait{Wait::Reason::kPeers, "updates from " + peers.format_names(trainers)};
}

bool StallDetector::note_heartbeat(const Peer& peer, const Heartbeat& heartbeat, RunId run,
                                   Instant now) {
  // During a pause, ignore peers that joined more than one timeout after the pause began. Otherwise
  // a node that is repeatedly refused and restarted would extend the wait indefinitely.
  WaitTimer& waits = local_.waits();
  const auto timeout = local_.options().join_timeout;
  if (is_paused_ && timeout && peer.joined_at > waits.since() + *timeout) return false;

  const bool is_from_other_run = run != 0 && heartbeat.run != 0 && heartbeat.run != run;
  if (is_from_other_run) return false;

  const bool has_new_pass =
      run != 0 && heartbeat.ending && peer.heartbeat.ending &&
      heartbeat.ending->refinement_pass > peer.heartbeat.ending->refinement_pass;
  // Other progress does not count during a download, because training does not advance a download.
  const bool has_other_progress = peer.has_heartbeat &&
                                  heartbeat.progress > peer.heartbeat.progress &&
                                  !waits.is_waiting_for(Wait::Reason::kTransfer);
  if (has_new_pass || has_other_progress) waits.note_progress(now);
  return has_new_pass;
}

void StallDetector::record_wait(std::optional<Wait> wait, RunId run, Instant now, RunOutbox& out) {
  const Instant previous_tick = std::exchange(last_tick_at_, now);
  local_.waits().set(local_.lifecycle().is_staying() ? std::move(wait) : std::nullopt, now);
  if (!local_.waits().is_waiting_for(Wait::Reason::kTrainingRows)) return;

  // Warn only once, in the first tick after the delay.
  const Instant warning_at = local_.waits().since() + kMissingDataWarningDelay;
  if (now < warning_at) {
    local_.ticks().wake_at(warning_at);
  } else if (previous_tick < warning_at && (run != 0 || local_.options().is_trainer)) {
    out.events.push_back(notice::DataMissing{run});
  }
}

bool StallDetector::check_timeout(RunId run, Instant now) {
  WaitTimer& waits = local_.waits();
  if (run == 0 && local_.options().waits_for_job) {
    waits.note_progress(now);  // A spare node may wait for a job indefinitely.
    return false;
  }
  if (!waits.current() || waits.current()->ends_by_itself) return false;
  if (now >= waits.deadline()) return true;

  local_.ticks().wake_at(waits.deadline());
  return false;
}

}  // namespace hogwild::sgd
