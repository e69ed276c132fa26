#include "sgd/replica/round_work.hpp"

#include <algorithm>
#include <cmath>
#include <utility>

namespace hogwild::sgd {
namespace {

/// The rows per second that are assumed until a node's speed is measured.
constexpr double kFirstSpeed = 1e6;

}  // namespace

// Early rounds move the model far, so all nodes together add at most half of the updates so far.
// Late rounds add at most the rest of the run. Where rounds do not wait for all, half of the
// contributions may arrive after the others have finished the run (Rounds::is_time_over).
RoundWork::Limit RoundWork::limit(Instant now) const {
  const std::size_t trainers = std::max<std::size_t>(1, supply_.trainers(now).size());
  const auto nodes = static_cast<double>(trainers);
  const auto rows = static_cast<double>(run_.info.trained_rows());
  const auto examples = static_cast<double>(run_.examples());
  const double unknown = is_numeric(run_.info.settings.loss) ? most_unknown_numbers(examples)
                                                             : std::max(2000.0, examples / 2);
  const double guard = std::min(rows / 2, unknown) / nodes;
  const double left = std::ceil(std::max(0.0, run_.most_updates() - examples) / nodes);
  double most = std::min(std::max(1.0, std::floor(guard)), left);
  const Interval& interval = run_.info.settings.broadcast_interval;
  if (interval.in_updates) {
    const double amount = std::min(most, static_cast<double>(interval.amount));
    return {static_cast<std::uint64_t>(amount), true};
  }
  if (trainers > 1) most = std::min(most, 2 * supply_.max_overshoot(trainers));
  const double seconds = std::chrono::duration<double>(run_.rounds->round_time()).count();
  const double in_time = 2 * (speed_ > 0 ? speed_ : kFirstSpeed) * seconds + 256;
  return {static_cast<std::uint64_t>(std::min(most, in_time)), most <= in_time};
}

// Further work on the same stale state would be added all at once when it is finally committed.
bool RoundWork::may_begin() const {
  const Rounds& rounds = *run_.rounds;
  return rounds.border().is_open && rounds.contributed_round() <= rounds.border().round &&
         !run_.has_uncommitted_work() && rounds.is_member();
}

void RoundWork::begin(RoundBoard& board, Instant now) {
  if (!may_begin()) return;
  const Rounds& rounds = *run_.rounds;
  const std::uint64_t next = rounds.border().round + 1;
  Limit most = limit(now);
  if (most.rows == 0) return;  // all is done; the order to stop comes
  const double allowance = supply_.allowance(most.rows, now);
  if (static_cast<double>(most.rows) > allowance) {
    if (run_.is_reproducible()) return;  // a round has its rows whatever time they take
    most = {static_cast<std::uint64_t>(std::max(0.0, allowance)), false};
  }
  const std::vector<RowRange> rows = supply_.take(most.rows, now);
  shift_ = {.round = next,
            .is_bounded = most.is_bounded,
            .begun = now,
            .ends = run_.is_reproducible() ? Instant::max() : now + rounds.round_time()};
  for (const RowRange& range : rows) shift_->rows += range.count;
  run_.own.wake_at(shift_->ends);
  board.open(rows);
}

// Takes back the rows that the parked workers have left, and measures their speed.
void RoundWork::collect(RoundBoard& board, Instant now) {
  const std::vector<RowRange> left = board.left_over();
  supply_.put_back(left);
  std::uint64_t done = shift_->rows;
  for (const RowRange& range : left) done -= range.count;
  if (const double seconds = seconds_between(shift_->begun, now); seconds > 0 && done > 0) {
    const double speed = static_cast<double>(done) / seconds;
    speed_ = speed_ > 0 ? 0.7 * speed_ + 0.3 * speed : speed;
  }
}

void RoundWork::work(OwnWork& own, RoundBoard& board, bool may_send, Instant now, RunOutbox& out) {
  const bool must_end =
      run_.own.leaving_since || run_.own.next_run || (run_.stop && !run_.is_reproducible());
  const bool is_over = now >= ends() || must_end;
  if (board.is_running()) {
    if (is_over) board.close();
    return;
  }
  if (shift_) {
    if (!std::exchange(shift_->is_collected, true)) collect(board, now);
    // A part that is as large as it may be need not wait for the round's time.
    if (!(is_over || shift_->is_bounded) || !may_send) return;
    contribute(own, shift_->round, now, out);
    // This may have ended the round. The caller first gives the workers the new look-ahead.
    if (run_.is_reproducible()) return;
  }
  if (!must_end && !run_.stop) begin(board, now);
}

void RoundWork::contribute(OwnWork& own, std::uint64_t round, Instant now, RunOutbox& out) {
  shift_.reset();
  supply_.publish(own, now, out);
  with_rounds(now, out,
              [&](Rounds& rounds, RunOutbox& wanted) { rounds.contributed(round, now, wanted); });
}

void RoundWork::members_changed(Instant now) {
  std::map<PeerId, OriginId> live;
  for (const auto& [id, peer] : run_.own.peers) {
    live.emplace(id, run_.own.peers.is_in_run(peer) ? peer.status.origin : 0);
  }
  run_.rounds->set_live(std::move(live), now);
}

void RoundWork::set_wishes(Instant now) {
  const auto founders = std::ranges::count_if(run_.info.founders, [this](PeerId founder) {
    return founder == run_.own.id || run_.own.peers.contains(founder);
  });
  // Reproducible rounds wait for a member that still lays out its rows.
  const bool trains = run_.is_reproducible() ? run_.will_train() : run_.may_train();
  run_.rounds->set_wishes(
      {.trains = trains && !run_.own.leaving_since,
       .is_leaving = run_.own.leaving_since && !run_.own.is_training,
       .is_stopping = run_.stop.has_value(),
       .is_at_end = run_.is_at_reproducible_end(),
       .is_held = run_.is_reproducible() && run_.evaluator.is_busy(),
       .founders = std::max<std::size_t>(1, static_cast<std::size_t>(founders)),
       .ahead = run_.ranking(/*heard_since=*/now - run_.own.timeouts().leader_timeout()).ahead()});
}

void RoundWork::on_tick(Instant now, RunOutbox& out) {
  set_wishes(now);
  if (now < run_.rounds->next_deadline()) return;
  with_rounds(now, out, [&](Rounds& rounds, RunOutbox& wanted) { rounds.on_tick(now, wanted); });
}

void RoundWork::route(RunOutbox& wanted, Instant now, RunOutbox& out) {
  std::ranges::move(wanted.datagrams, std::back_inserter(out.datagrams));
  for (const RunEvent& event : wanted.events) {
    if (event.type == RunEventType::kRound) {
      if (!run_.final_record) recovery_.need_state(false);  // the missing deltas have come
      committed(now, out);
      run_.check_overflow(now, out);
      monitor_.on_tick(now, out);  // before the next round changes the state
      set_wishes(now);
    } else if (event.type == RunEventType::kFellBehind) {
      recovery_.fall_behind(event.peer, now, out);
    } else {
      run_.own.has_news = true;
      out.events.push_back(event);
    }
  }
  run_.own.wake_at(run_.rounds->next_deadline());
}

void RoundWork::committed(Instant now, RunOutbox& out) {
  run_.own.wake_at(now);
  RoundSummary summary{.round = run_.rounds->border().round};
  for (const RosterEntry& entry : run_.rounds->border().roster) {
    const std::uint64_t through = run_.replica.applied_through(entry.origin);
    summary.contributors += std::exchange(counted_[entry.origin], through) < through ? 1 : 0;
  }
  summary.examples = run_.examples() - std::min(run_.examples(), examples_);
  examples_ = run_.examples();
  const Instant before = std::exchange(last_at_, now);
  // The first border that a member applies also counts all earlier rounds.
  if (summary.contributors == 0 || before == Instant{}) return;
  summary.seconds = seconds_between(before, now);
  last_ = summary;
  out.events.push_back({RunEventType::kRound});
  ++(summary.contributors < supply_.trainers(now).size() ? partial_total_ : complete_total_);
}

}  // namespace hogwild::sgd
