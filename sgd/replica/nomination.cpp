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
/// How often a nominee that was only slow is trusted again, each time for twice as long.
constexpr std::uint32_t kMostPardons = 3;
/// Rows of the history that a nominee may skip.
constexpr std::uint32_t kMostRowsSkipped = 2;
/// Members besides the nominee that keep the best state, for the time when it dies.
constexpr std::size_t kStandIns = 2;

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

// The nominee's best state outlives it: the next two in the order of nomination have it too.
PeerId Nomination::best_state_source() const {
  if (run_.final_record || rank() > kStandIns) return 0;
  std::uint64_t most = run_.evaluator.rows_considered();
  PeerId source = 0;
  for (const auto& [id, peer] : run_.own.peers.in_run()) {
    if (peer.status.kept_rows <= most) continue;
    if (peer.status.kept_rows > run_.evaluator.history().size()) continue;  // not known here yet
    most = peer.status.kept_rows;
    source = id;
  }
  return source;
}

void Nomination::on_tick(Instant now, RunOutbox& out) {
  decide(now, out);
  watch(now, out);
}

void Nomination::decide(Instant now, RunOutbox& out) {
  if (run_.phase != Phase::kTraining || run_.own.leaving_since || run_.stop) return;
  const bool is_nominee = leads();
  if (const std::string_view rule = run_.met_stop_rule(now); is_nominee && !rule.empty()) {
    return run_.request_stop(std::string(rule), now, out);
  }
  Evaluator& evaluator = run_.evaluator;
  if (evaluator.is_busy() || !has_room(evaluator.history(), run_.examples())) return;
  const bool is_due = evaluator.advance(run_.examples(), now);
  if (!is_nominee) {
    rows_due_ += is_due ? 1 : 0;
    return;
  }
  // The row that a dead nominee left undone is due, too. One that was passed over may still do it.
  const auto is_alive = [&](PeerId id) { return run_.own.peers.contains(id); };
  if (!is_due && (rows_due_ == 0 || std::ranges::any_of(passed_over_, is_alive))) return;
  rows_due_ = 0;
  run_.begin_evaluation(EvaluationKind::kRow, run_.replica.sums().image(), now, out);
}

void Nomination::row_measured(Evaluator::Outcome outcome, Instant now, RunOutbox& out) {
  if (run_.stop) return;  // the final evaluation follows
  const RunSettings& settings = run_.info.settings;
  const std::vector<HistoryPoint>& history = run_.evaluator.history();
  const bool is_new_row = append(outcome.point, outcome.image.scalars, out);
  run_.own.has_news = true;
  const Improvement improvement = improvement_of(history, run_.info.trained_rows());
  if (is_new_row && improvement.best_row == history.size() - 1) {
    run_.evaluator.keep({history.size() - 1, std::move(outcome.image)});
  }
  const double loss = is_numeric(settings.loss) ? outcome.point.test_rmse : outcome.point.test_loss;
  if (settings.min_loss > 0 && loss <= settings.min_loss) {
    run_.request_stop("min_loss", now, out);
  } else if (settings.early_stopping > 0 && improvement.epochs_since >= settings.early_stopping) {
    run_.request_stop("early_stopping", now, out);
  }
}

bool Nomination::on_status(PeerId from, const Status& status, RunOutbox& out) {
  const std::size_t known = run_.evaluator.history().size();
  if (run_.final_record || status.history_size <= known) return true;
  if (pardons_ < kMostPardons && passed_over_.erase(from) > 0) ++pardons_;
  if (from != nominee()) return true;
  if (status.first_point > known) return false;
  const auto is_of_run = [this](const HistoryPoint& point) {
    return point.candidate < run_.info.candidate_count();
  };
  if (!std::ranges::all_of(status.points, is_of_run)) {
    run_.own.peers.reject(from, Rejection::kMessage);
    return true;
  }
  for (std::size_t i = known - status.first_point; i < status.points.size(); ++i) {
    append(status.points[i], run_.replica.sums().image_scalars(), out);
  }
  return true;
}

bool Nomination::append(const HistoryPoint& point, std::vector<std::int64_t> scalars,
                        RunOutbox& out) {
  if (!run_.evaluator.append(point, std::move(scalars))) return false;
  rows_due_ = 0;
  out.events.push_back({RunEventType::kPoint});
  return true;
}

// Passes over a nominee that leaves its task undone for too long.
void Nomination::watch(Instant now, RunOutbox& out) {
  const PeerId who = nominee();
  const bool is_gone = !run_.own.peers.contains(expected_.of);
  const bool is_past_limits =
      run_.phase == Phase::kTraining && !run_.stop && !run_.met_stop_rule(now).empty();
  const bool is_stopped = run_.phase == Phase::kStopped;
  const bool is_due = is_stopped || is_past_limits || rows_due_ > kMostRowsSkipped;
  const std::size_t rows = is_past_limits || is_stopped ? 0 : run_.evaluator.history().size();
  const bool is_other = run_.phase != expected_.phase || rows != expected_.rows;
  expected_ = {who, run_.phase, rows};
  const bool was_suspended = now - watched_at_ > kLongestTick;
  watched_at_ = now;
  // The successor of a dead nominee gets its own time. Otherwise one clock runs for all nominees.
  if (run_.final_record || who == run_.own.id || !is_due || is_other || is_gone || was_suspended) {
    if (is_gone) rows_due_ = 0;
    expected_since_ = now;
    return;
  }
  const auto patience = is_stopped ? kPatienceAtEnd : kFirstPatience * (1U << pardons_);
  if (now - expected_since_ < patience) return;
  passed_over_.insert(who);
  expected_since_ = now;
  out.events.push_back({RunEventType::kPassedOver, who});
}

}  // namespace hogwild::sgd
