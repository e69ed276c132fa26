// The waits of Run that no single step owns, and the limit on all waits; see state/wait.hpp.

#include <chrono>
#include <utility>

#include "sgd/run/run.hpp"

namespace hogwild::sgd {

void Run::note_progress(Instant now) {
  if (phase() == Phase::kDone) return;
  ++progress_;
  local_.waits().note_progress(now);
  if (!run_) local_.ticks().announce_change(now);  // Its heartbeats may be rare.
}

// The donors of a transfer train in the meantime, which does not help this member.
void Run::note_progress_of(const Peer& peer, const Heartbeat& heartbeat, Instant now) {
  // A node that is refused and restarted again and again must not prolong a pause for ever.
  const auto timeout = options().join_timeout;
  if (is_paused_ && timeout && peer.joined_at > local_.waits().since() + *timeout) return;
  const bool is_foreign = run_ && heartbeat.run != 0 && heartbeat.run != run_->spec().id;
  if (run_ && !is_foreign && heartbeat.finish_pass > peer.heartbeat.finish_pass) {
    run_->note_task_done(now);  // A finish may take any time, as long as its passes go on.
    local_.waits().note_progress(now);
  }
  if (peer.has_heartbeat && heartbeat.progress > peer.heartbeat.progress && !is_foreign &&
      !local_.waits().is_waiting_for(Wait::Reason::kTransfer)) {
    local_.waits().note_progress(now);
  }
}

std::optional<Wait> Run::find_training_wait(Instant now) {
  if (std::exchange(last_updates_, run_->updates()) != run_->updates()) last_update_at_ = now;
  if (auto wait = run_->find_wait_for_partitions()) {
    is_paused_ = true;
    last_update_at_ = now;
    run_->discount_pause(now - last_tick_at_, now);
    return wait;
  }
  const auto has_train = [](const Peer& peer) { return peer.heartbeat.has_train; };
  if (fetcher_.is_fetching(TransferKind::kTrain))
    return peers().wait_for_transfer("the rows of the run", peers().filter_in_run(has_train));
  if (rounds() != nullptr && rounds()->lacks_coordinator(now))
    return Wait{Wait::Reason::kPeers, "the members of the run", /*ends_by_itself=*/true};

  if (now - std::max(last_update_at_, run_->entered_at()) < timeouts().extended(kStallDelay))
    return std::nullopt;
  // Under --rate, any time may pass between two updates.
  const auto is_limited = [](const Peer& peer) { return peer.heartbeat.rate_limit.has_value(); };
  const auto trainers = peers().filter_in_run([](const Peer& peer) {
    return peer.heartbeat.has_train || peer.heartbeat.names_training_data;
  });
  if (trainers.empty() || rate_limit() || peers().any_in_run(is_limited)) return std::nullopt;
  return Wait{Wait::Reason::kPeers, "updates from " + peers().format_names(trainers)};
}

void Run::set_wait(std::optional<Wait> wait, Instant now, RunOutbox& out) {
  WaitTimer& waits = local_.waits();
  const Instant previous_tick = std::exchange(last_tick_at_, now);
  waits.set(lifecycle().is_staying() ? std::move(wait) : std::nullopt, now);

  if (waits.is_waiting_for(Wait::Reason::kTrainingRows)) {
    const Instant warning_at = waits.since() + kMissingDataWarningDelay;
    if (now < warning_at) {
      local_.ticks().wake_at(warning_at);
    } else if (previous_tick < warning_at && (run_ || options().is_trainer)) {
      out.events.push_back(notice::DataMissing{run_ ? run_->spec().id : 0});
    }
  }

  if (!run_ && options().waits_for_job) return waits.note_progress(now);
  if (!waits.current() || waits.current()->ends_by_itself) return;
  if (now < waits.deadline()) return local_.ticks().wake_at(waits.deadline());
  // A member with rows cannot leave the wait to others, because its own rows would be missing next.
  if (is_paused_ && run_->can_train()) {
    waits.note_progress(now);
    return request_stop(std::string(stop_reason::kDataMissing), now, out);
  }
  out.events.push_back(
      command::LeaveTimedOut{"--join-timeout has passed in the wait for " + waits.current()->text});
  leave(now, out);
}

}  // namespace hogwild::sgd
