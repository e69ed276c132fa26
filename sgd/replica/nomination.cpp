#include "sgd/replica/nomination.hpp"

#include <algorithm>
#include <tuple>

namespace hogwild::sgd {
namespace {

using std::chrono::seconds;

/// How long a nominee may take for its task. The end needs a barrier and two measurements of all
/// rows, which can take long.
constexpr seconds kFirstPatience{20};
constexpr seconds kPatienceAtEnd{240};
/// Between two ticks of a process that was not stopped.
constexpr seconds kLongestTick{2};
/// How often one that did it after all is trusted again, for twice as long.
constexpr std::uint32_t kMostPardons = 3;
/// Rows of the history that a nominee may skip.
constexpr std::uint32_t kMostRowsSkipped = 2;

}  // namespace

/// The member with the smallest claim leads. In synchronous runs the coordinator comes first among
/// equals, because it has the latest state. A member that lacks much of the work cannot tell the
/// final state.
Nomination::Standing Nomination::standing() const {
  const LocalMember& own = run_.own;
  const std::uint64_t own_examples = run_.replica.sums().examples();
  std::uint64_t most = own_examples;
  for (const auto& [id, peer] : own.peers.in_run()) most = std::max(most, peer.status.examples);
  const auto claim_of = [&](PeerId id, std::uint64_t start_time, std::uint64_t examples,
                            bool has_test, bool has_train) {
    const bool lacks_work = run_.phase >= Phase::kStopped && is_clearly_more(most, examples);
    const bool is_led = run_.rounds && run_.rounds->coordinator() != id;
    return std::pair(std::tuple(lacks_work, !has_test, !has_train, is_led, start_time), id);
  };
  const auto own_claim =
      claim_of(own.id, own.start_time, own_examples, run_.may_measure(), run_.may_train());
  auto best = own_claim;
  std::size_t rank = 0;
  for (const auto& [id, peer] : own.peers.in_run()) {
    const Status& status = peer.status;
    if (passed_over_.contains(id) || status.phase < Phase::kTraining) continue;
    const auto claim =
        claim_of(id, peer.start_time, status.examples, status.has_test, status.has_train);
    best = std::min(best, claim);
    rank += claim < own_claim ? 1 : 0;
  }
  return {best.second, rank};
}

bool Nomination::has_row_to_make_up() const {
  return rows_due_ > 0 &&
         std::ranges::none_of(passed_over_, [&](PeerId id) { return run_.own.peers.contains(id); });
}

PeerId Nomination::watch(std::size_t rows, Instant now) {
  const PeerId who = nominee();
  const bool is_gone = !run_.own.peers.contains(expected_.of);
  const bool is_past_limits =
      run_.phase == Phase::kTraining && !run_.stop && !run_.met_stop_rule(now).empty();
  const bool is_stopped = run_.phase == Phase::kStopped;
  const bool is_due = is_stopped || is_past_limits || rows_due_ > kMostRowsSkipped;
  if (is_past_limits || is_stopped) rows = 0;
  const bool is_other = run_.phase != expected_.phase || rows != expected_.rows;
  expected_ = {who, run_.phase, rows};
  const bool was_suspended = now - watched_at_ > kLongestTick;
  watched_at_ = now;
  // Who leads because another one died has its own time; else one clock runs for all.
  if (run_.final_record || who == run_.own.id || !is_due || is_other || is_gone || was_suspended) {
    if (is_gone) rows_due_ = 0;
    expected_since_ = now;
    return 0;
  }
  const auto patience = is_stopped ? kPatienceAtEnd : kFirstPatience * (1U << pardons_);
  if (now - expected_since_ < patience) return 0;
  passed_over_.insert(who);
  expected_since_ = now;
  return who;
}

void Nomination::pardon(PeerId nominee) {
  if (pardons_ < kMostPardons && passed_over_.erase(nominee) > 0) ++pardons_;
}

}  // namespace hogwild::sgd
