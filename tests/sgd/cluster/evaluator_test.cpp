#include "sgd/cluster/state/evaluator.hpp"

#include <boost/test/unit_test.hpp>
#include <cmath>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "sgd/learn/rule/update_rule.hpp"

namespace hogwild::sgd {

BOOST_AUTO_TEST_SUITE(evaluator)

namespace {

using std::chrono::milliseconds;

RunSpec make_spec(std::uint64_t rows, Interval interval) {
  RunSpec spec;
  spec.constants.rows = rows;
  spec.constants.preconditioner = {1.0F, 1.0F};
  spec.settings.loss_interval = interval;
  return spec;
}

std::shared_ptr<const SumsSnapshot> share(SumsSnapshot sums) {
  return std::make_shared<const SumsSnapshot>(std::move(sums));
}

/// Returns true if an evaluation is due, and then advances the schedule.
bool poll_due(Evaluator& evaluator, std::uint64_t updates, Instant now) {
  const bool is_due = evaluator.is_due(updates, now);
  if (is_due) evaluator.schedule_after(updates, now);
  return is_due;
}

}  // namespace

BOOST_AUTO_TEST_CASE(each_epoch_milestone_is_evaluated_once_whatever_the_interval) {
  const Instant start{};
  const RunSpec spec = make_spec(100, {true, 1'000'000});
  Evaluator evaluator(spec, start);
  BOOST_TEST(!poll_due(evaluator, 0, start));
  BOOST_TEST(!poll_due(evaluator, 9, start));
  BOOST_TEST(poll_due(evaluator, 10, start));
  BOOST_TEST(!poll_due(evaluator, 19, start));
  BOOST_TEST(poll_due(evaluator, 250, start));  // One evaluation covers epochs 0.2, 0.5, 1 and 2.
  BOOST_TEST(!poll_due(evaluator, 299, start));
  BOOST_TEST(poll_due(evaluator, 300, start));
}

BOOST_AUTO_TEST_CASE(epoch_milestones_become_sparser_in_long_runs) {
  std::vector<double> marks;
  for (double epoch = 0.0; epoch < 5'000.0; epoch = marks.back()) {
    marks.push_back(next_milestone_epoch(epoch));
  }
  const std::vector<double> expected{0.1, 0.2, 0.5, 1,   2,   3,     4,     5,    10,
                                     20,  50,  100, 200, 500, 1'000, 2'000, 5'000};
  BOOST_TEST(marks == expected, boost::test_tools::per_element());
  BOOST_TEST(next_milestone_epoch(4.5) == 5.0);
  BOOST_TEST(next_milestone_epoch(99.9) == 100.0);
}

BOOST_AUTO_TEST_CASE(the_evaluation_interval_counts_from_the_last_history_row) {
  const Instant start{};
  const RunSpec timed_run = make_spec(1'000'000, {false, 50});
  Evaluator timed(timed_run, start + milliseconds(500));
  BOOST_TEST(!poll_due(timed, 1, start + milliseconds(549)));
  BOOST_TEST(poll_due(timed, 2, start + milliseconds(550)));
  BOOST_TEST(!poll_due(timed, 3, start + milliseconds(599)));
  const RunSpec counted_run = make_spec(1'000'000, {true, 50});
  Evaluator counted(counted_run, start);
  BOOST_TEST(!poll_due(counted, 0, start));
  BOOST_TEST(!poll_due(counted, 49, start));
  BOOST_TEST(poll_due(counted, 55, start));
  BOOST_TEST(!poll_due(counted, 104, start));
  BOOST_TEST(poll_due(counted, 105, start));
}

BOOST_AUTO_TEST_CASE(training_metrics_cover_the_updates_since_the_last_history_row) {
  const RunSpec spec = make_spec(100, {});
  Evaluator evaluator(spec, Instant{});
  SumsSnapshot sums = SharedSums(spec.layout()).snapshot();
  std::vector<std::int64_t> before(spec.layout().scalar_count());
  before[SumsLayout::kUpdatesCell] = 100;
  before[SumsLayout::errors_cell(0)] = 50;
  sums.scalars[SumsLayout::kUpdatesCell] = 300;
  sums.scalars[SumsLayout::errors_cell(0)] = 60;
  sums.scalars[SumsLayout::loss_cell(0)] = static_cast<std::int64_t>(100 / kLossUnit);
  evaluator.set_history({}, before, {});
  const auto request = evaluator.begin(EvaluationKind::kPeriodic, share(sums), 1.5);
  BOOST_TEST(!request.is_final);
  BOOST_TEST(evaluator.is_busy());
  BOOST_TEST(!evaluator.complete({.number = request.number + 1}).has_value());
  const auto outcome =
      evaluator.complete({.number = request.number, .test_loss = 0.25, .test_accuracy = 0.9});
  BOOST_TEST_REQUIRE(outcome.has_value());
  BOOST_TEST(!evaluator.is_busy());
  BOOST_TEST(outcome->point.t_seconds == 1.5);
  BOOST_TEST(outcome->point.updates == 300U);
  BOOST_TEST(outcome->point.train_loss == 0.5);
  BOOST_TEST(outcome->point.train_accuracy == 0.95);
  BOOST_TEST(outcome->point.test_loss == 0.25);
  BOOST_TEST(!evaluator.complete({.number = request.number}).has_value());
}

// A member may enter another run during an evaluation.
BOOST_AUTO_TEST_CASE(an_evaluation_report_from_another_run_is_ignored) {
  const RunSpec given_up = make_spec(100, {});
  RunSpec spec = given_up;
  spec.id = RunId(0x9e3779b97f4a7c15U);
  const auto sums = share(SharedSums(spec.layout()).snapshot());
  const auto late = Evaluator(given_up, Instant{}).begin(EvaluationKind::kPeriodic, sums, 1.0);
  Evaluator evaluator(spec, Instant{});
  const auto request = evaluator.begin(EvaluationKind::kFinal, sums, 1.0);
  BOOST_TEST(!evaluator.complete({.number = late.number}));
  BOOST_TEST(evaluator.complete({.number = request.number}).has_value());
}

BOOST_AUTO_TEST_CASE(history_timestamps_never_decrease) {
  const RunSpec spec = make_spec(100, {});
  Evaluator evaluator(spec, Instant{});
  const std::vector<std::int64_t> scalars(spec.layout().scalar_count());
  RunOutbox out;
  for (const double seconds : {5.0, 4.5}) evaluator.append({.t_seconds = seconds}, scalars, out);
  BOOST_TEST(evaluator.history().at(1).t_seconds == 5.0);
}

BOOST_AUTO_TEST_CASE(every_epoch_is_evaluated_if_the_test_loss_can_stop_the_run) {
  RunSpec spec = make_spec(100, {true, 1'000'000});
  spec.settings.min_loss = 0.1;
  Evaluator evaluator(spec, Instant{});
  BOOST_TEST(poll_due(evaluator, 2'050, {}));
  BOOST_TEST(!poll_due(evaluator, 2'099, {}));
  BOOST_TEST(poll_due(evaluator, 2'100, {}));
}

// A forged state may claim any number of epochs.
BOOST_AUTO_TEST_CASE(a_jump_over_many_epochs_causes_one_evaluation) {
  const Instant start{};
  constexpr std::uint64_t kMany = std::uint64_t{1} << 47U;
  const RunSpec spec = make_spec(1, {true, ~std::uint64_t{0}});
  Evaluator evaluator(spec, start);
  BOOST_TEST(!poll_due(evaluator, 0, start));
  BOOST_TEST(poll_due(evaluator, kMany, start));
  BOOST_TEST(!poll_due(evaluator, kMany, start));
  BOOST_TEST(!poll_due(evaluator, kMany + 1, start));
  BOOST_TEST(poll_due(evaluator, 2 * kMany, start));
}

BOOST_AUTO_TEST_CASE(the_history_has_capacity_until_the_end_of_a_very_long_run) {
  constexpr std::uint64_t kInterval = 1000;
  std::vector<HistoryPoint> points;
  std::uint64_t updates = 0;
  for (int i = 0; i < 5'000'000; ++i) {
    updates += kInterval;
    if (can_add_history_point(points, updates)) points.push_back({.updates = updates});
  }
  BOOST_TEST(points[kMaxHistoryPoints / 2 - 1].updates == kMaxHistoryPoints / 2 * kInterval);
  BOOST_TEST(points.size() < kMaxHistoryPoints);
  BOOST_TEST(updates - points.back().updates <= updates / 5000 + kInterval);
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace hogwild::sgd
