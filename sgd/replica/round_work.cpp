#include "sgd/replica/round_work.hpp"

#include <algorithm>
#include <cmath>
#include <utility>

namespace hogwild::sgd {
namespace {

/// How a node's share of the work is smoothed from round to round.
constexpr double kShareKept = 0.8;
/// Rows per second that a node is given until it has shown what it does.
constexpr double kFirstSpeed = 1e6;

}  // namespace

std::size_t RoundWork::trainers() const {
  const auto& roster = run_.rounds->border().roster;
  const auto able = std::ranges::count(roster, true, &RosterEntry::trains);
  return std::min(static_cast<std::size_t>(able), run_.info.most_trainers());
}

// Early rounds move the model far, so that all nodes together add no more than half of what is
// there; late ones no more than is left of the run.
RoundWork::Limit RoundWork::limit() const {
  const auto nodes = static_cast<double>(std::max<std::size_t>(1, trainers()));
  const auto rows = static_cast<double>(run_.info.trained_rows());
  const auto examples = static_cast<double>(run_.replica.sums().examples());
  const double unknown = is_numeric(run_.info.settings.loss) ? most_unknown_numbers(examples)
                                                             : std::max(2000.0, examples / 2);
  const double guard = std::min(rows / 2, unknown) / nodes;
  const double left = std::ceil(std::max(0.0, run_.most_updates() - examples) / nodes);
  const double most = std::min(std::max(1.0, std::floor(guard)), left);
  const Interval& interval = run_.info.settings.broadcast_interval;
  if (interval.in_updates) {
    const double amount = std::min(most, static_cast<double>(interval.amount));
    return {static_cast<std::uint64_t>(amount), true};
  }
  const double seconds = std::chrono::duration<double>(run_.rounds->round_time()).count();
  const double in_time = 2 * (speed_ > 0 ? speed_ : kFirstSpeed) * seconds + 256;
  return {static_cast<std::uint64_t>(std::min(most, in_time)), most <= in_time};
}

void RoundWork::begin(RoundBoard& board, Instant now) {
  const Rounds& rounds = *run_.rounds;
  const std::uint64_t next = rounds.border().round + 1;
  if (!rounds.border().is_open || !rounds.is_member() || next <= rounds.contributed_round()) return;
  Limit most = limit();
  if (most.rows == 0) return;  // all is done; the order to stop comes
  const double allowance = supply_.allowance(most.rows, now);
  if (static_cast<double>(most.rows) > allowance) {
    if (run_.is_reproducible()) return;  // a round has its rows whatever time they take
    most = {static_cast<std::uint64_t>(std::max(0.0, allowance)), false};
  }
  const std::vector<RowRange> rows = supply_.take(most.rows, now);
  granted_ = 0;
  for (const RowRange& range : rows) granted_ += range.count;
  round_ = next;
  is_bounded_ = most.is_bounded;
  is_collected_ = false;
  begun_ = now;
  ends_ = run_.is_reproducible() ? Instant::max() : now + rounds.round_time();
  board.open(rows);
}

bool RoundWork::end(RoundBoard& board, bool must_end, Instant now) {
  if (!is_collected_) {
    is_collected_ = true;
    const std::vector<RowRange> left = board.left_over();
    supply_.put_back(left);
    std::uint64_t done = granted_;
    for (const RowRange& range : left) done -= range.count;
    // With rows to spare the time was used; else what was there was done in less.
    if (const double seconds = seconds_between(begun_, now); seconds > 0 && done > 0) {
      const double speed = static_cast<double>(done) / seconds;
      speed_ = speed_ > 0 ? 0.7 * speed_ + 0.3 * speed : speed;
    }
  }
  // A part that is as large as it may be need not wait for the round's time.
  return now >= ends_ || is_bounded_ || must_end;
}

std::optional<RoundSummary> RoundWork::committed(Instant now) {
  RoundSummary summary{.round = run_.rounds->border().round};
  for (const RosterEntry& entry : run_.rounds->border().roster) {
    const std::uint64_t examples = run_.replica.examples_applied(entry.origin);
    Share& share = shares_[entry.origin];
    summary.contributors += examples > share.examples ? 1 : 0;
    summary.examples += examples - share.examples;
    share.recent = kShareKept * share.recent + static_cast<double>(examples - share.examples);
    share.examples = examples;
  }
  const Instant before = std::exchange(last_at_, now);
  if (summary.contributors == 0) return std::nullopt;
  summary.seconds = seconds_between(before, now);
  const bool is_first = last_.round == 0;  // it has nothing before it
  last_ = summary;
  ++(summary.contributors < trainers() ? partial_total_ : complete_total_);
  return is_first ? std::nullopt : std::optional(summary);
}

// A function of the committed state. Members that were not counted yet count as the mean of the
// others.
double RoundWork::lookahead() const {
  const auto all = static_cast<double>(std::max<std::size_t>(1, trainers()));
  double known = 0;
  double sum = 0;
  double own = 0;
  for (const RosterEntry& entry : run_.rounds->border().roster) {
    if (!entry.trains) continue;
    const auto at = shares_.find(entry.origin);
    if (at == shares_.end() || at->second.recent <= 0) continue;
    known += 1;
    sum += at->second.recent;
    if (entry.origin == run_.replica.self()) own = at->second.recent;
  }
  return own <= 0 ? all : std::clamp(sum * all / known / own, 1.0, 4 * all);
}

}  // namespace hogwild::sgd
