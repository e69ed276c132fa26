#include "sgd/run/state/evaluator.hpp"

#include <cmath>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "sgd/learn/rule/update_rule.hpp"
#include "tests/support/unit_test.hpp"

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

std::vector<HistoryPoint> make_history(std::vector<std::pair<std::uint64_t, double>> rows) {
  std::vector<HistoryPoint> points;
  for (const auto& [updates, loss] : rows) {
    points.push_back({.updates = updates, .test_loss = loss});
  }
  return points;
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

BOOST_AUTO_TEST_CASE(more_epochs_are_advised_unless_the_test_loss_has_settled) {
  const auto advice = [](std::vector<std::pair<double, double>> rows) {
    RecentLosses losses;
    for (const auto& [train, test] : rows) losses.add(train, test);
    return std::string(diagnose_model(losses, {})).substr(0, 8);
  };
  BOOST_TEST(advice({}).empty());
  BOOST_TEST(advice({{0.5, 0.5}}).empty());
  BOOST_TEST(advice({{0.5, 0.5}, {0.4, 0.48}}) == "the trai");
  BOOST_TEST(advice({{0.5, 0.5}, {0.4, 0.495}}).empty());
  BOOST_TEST(advice({{0.5, kUnknown}, {0.4, kUnknown}}) == "the trai");
  BOOST_TEST(advice({{0.5, 0.4}, {0.4, 0.5}}) == "the test");
  BOOST_TEST(advice({{0.5, 0.4}, {0.499, 0.4}}).empty());
  BOOST_TEST(advice({{0.5, 0.4}, {0.4, 0.401}}).empty());  // the test loss no longer improves
  BOOST_TEST(diagnose_model({.min_test = 0.4, .test = 0.5}, {}, "").empty());
}

BOOST_AUTO_TEST_CASE(advice_reports_a_model_that_is_no_better_than_a_constant) {
  const auto advise = [](LabelCounts first, LabelCounts second) {
    return diagnose_model({}, {.rows = 100, .labels = {first, second}});
  };
  const std::string guesses = "the model is no better than always predicting the ";
  BOOST_TEST(advise({60, 60, 50}, {40, 40, 30}).empty());
  BOOST_TEST(advise({60, 60, 36}, {40, 40, 16}) == guesses + "largest class");
  BOOST_TEST(advise({95, 100, 95}, {5, 0, 0}) ==
             guesses + "largest class; --class-weight balanced may find the rare classes");
  BOOST_TEST(advise({95, 81, 80}, {5, 19, 4}).empty());  // less accurate, but useful
  BOOST_TEST(diagnose_model({}, {.rows = 9, .regression = {.rmse = 2, .r2 = -0.1}}) ==
             guesses + "mean");
  BOOST_TEST(diagnose_model({}, {.rows = 9, .regression = {.rmse = 2, .r2 = 0.1}}).empty());
}

BOOST_AUTO_TEST_CASE(each_epoch_milestone_is_evaluated_once_whatever_the_interval) {
  const Instant start{};
  const RunSpec spec = make_spec(100, {true, 1'000'000});
  Evaluator evaluator(spec, start);
  BOOST_TEST(!poll_due(evaluator, 0, start));
  BOOST_TEST(!poll_due(evaluator, 9, start));
  BOOST_TEST(poll_due(evaluator, 10, start));
  BOOST_TEST(!poll_due(evaluator, 19, start));
  BOOST_TEST(poll_due(evaluator, 250, start));  // 0.2, 0.5, 1 and 2 at once: one evaluation
  BOOST_TEST(!poll_due(evaluator, 299, start));
  BOOST_TEST(poll_due(evaluator, 300, start));
}

BOOST_AUTO_TEST_CASE(epoch_milestones_become_sparser_in_long_runs) {
  std::vector<double> marks;
  for (double epoch = 0.0; epoch < 5'000.0; epoch = marks.back())
    marks.push_back(next_milestone_epoch(epoch));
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

BOOST_AUTO_TEST_CASE(an_improvement_is_more_than_a_ten_thousandth) {
  BOOST_TEST(is_improvement(0.9998, 1.0));
  BOOST_TEST(!is_improvement(0.99991, 1.0));
  BOOST_TEST(!is_improvement(1.0, 1.0));
  BOOST_TEST(!is_improvement(kUnknown, 1.0));
  BOOST_TEST(!is_improvement(0.5, kUnknown));
}

BOOST_AUTO_TEST_CASE(epochs_since_the_best_row_ignore_rows_before_the_first_epoch) {
  const auto none = compute_early_stopping_state(make_history({{10, 0.1}, {99, 0.01}}), 100);
  BOOST_TEST(!none.best_row.has_value());
  BOOST_TEST(none.epochs_since_best == 0U);
  const auto some = compute_early_stopping_state(
      make_history({{10, 0.1}, {100, 0.5}, {150, 0.4}, {200, 0.39999}, {250, 0.41}, {370, 0.4}}),
      100);
  BOOST_TEST(some.best_row.value() == 2U);
  BOOST_TEST(some.epochs_since_best == 2U);
  // Early stopping counts epochs, not evaluations.
  const auto often = compute_early_stopping_state(
      make_history({{100, 0.5}, {110, 0.6}, {120, 0.6}, {130, 0.6}, {190, 0.6}, {199, 0.6}}), 100);
  BOOST_TEST(often.epochs_since_best == 0U);
  const auto unknown =
      compute_early_stopping_state(make_history({{100, kUnknown}, {200, kUnknown}}), 100);
  BOOST_TEST(!unknown.best_row.has_value());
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
