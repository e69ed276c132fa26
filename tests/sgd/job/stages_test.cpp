#include <boost/test/unit_test.hpp>
#include <cmath>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "sgd/job/advice/advice.hpp"
#include "sgd/job/data_summary.hpp"
#include "sgd/job/stages/finalize.hpp"
#include "sgd/job/stages/outcome.hpp"
#include "sgd/job/stages/plan.hpp"
#include "sgd/job/stages/stepwise_evaluation.hpp"
#include "sgd/job/stages/stop_rule.hpp"
#include "tests/sgd/learn/toy_rows.hpp"
#include "tests/sgd/rows/datasets.hpp"

namespace hogwild::sgd {
namespace {

/// A job on 100 rows, whose one feature equals the label. Its plan has refinement.
struct SmallJob {
  static RowBatch read_rows() {
    std::string text;
    for (int i = 0; i < 50; ++i) text += "1 1:1\n-1 1:-1\n";
    return parse_valid(text);
  }
  static RunSpec make_spec() {
    return derive_spec({}, {},
                       std::array{std::make_shared<const DataSummary>(summarize(read_rows()))})
        .value();
  }

  [[nodiscard]] EvaluationReport finalize(const JobRows& rows,
                                          const EvaluationOptions& options = {}) const {
    const auto zeros = std::make_shared<const SumsSnapshot>(SharedSums(spec.layout()).snapshot());
    return finish_training({.is_final = true, .sums = zeros}, spec, spec.rule(), rows, options);
  }
  [[nodiscard]] bool skips_a_step(const EvaluationReport& result) const {
    return derive_outcome(spec, result, {}).shortfall == Shortfall::kStepSkipped;
  }
  /// Returns the stop reason after evaluations with these updates and test losses.
  [[nodiscard]] std::string_view find_reason(
      const std::vector<std::pair<unsigned, double>>& losses) const {
    std::vector<HistoryPoint> history;
    for (const auto& [updates, loss] : losses) {
      history.push_back({.updates = updates, .test_loss = loss});
    }
    const auto reason = find_stop_reason(spec, {history.back().updates}, history);
    return reason ? to_string(*reason) : "";
  }
  /// Returns the advice after epochs with these training and test losses.
  [[nodiscard]] std::string find_advice(const std::vector<std::pair<double, double>>& losses,
                                        const Metrics& metrics = {}) const {
    std::vector<HistoryPoint> history;
    for (const auto& [train, test] : losses) {
      history.push_back(
          {.updates = 100 * (history.size() + 1), .train_loss = train, .test_loss = test});
    }
    return advise(spec, {.metrics = metrics}, history, StopReason::kEpochs).value_or("");
  }

  TrainingSet set = prepare_training(to_batches(read_rows()));
  RunSpec spec = plan_job(make_spec()).value();
};

}  // namespace

BOOST_FIXTURE_TEST_SUITE(job_stages, SmallJob)

BOOST_AUTO_TEST_CASE(min_count_is_suggested_if_it_halves_over_a_million_weights) {
  const auto is_suggested = [&](std::size_t features, std::uint64_t rare) {
    spec.constants.preconditioner.resize(features);
    spec.constants.single_row_features = rare;
    return suggest_min_count(spec).has_value();
  };
  BOOST_TEST(is_suggested(1'000'002, 500'001));
  BOOST_TEST(!is_suggested(1'000'002, 500'000));
  BOOST_TEST(!is_suggested(1'000'000, 900'000));
  BOOST_TEST(!is_suggested(1'000'002, 1'000'002));
}

BOOST_AUTO_TEST_CASE(each_limit_stops_the_job) {
  spec.settings = {.epochs = 2, .max_time_s = 9, .updates = 300};
  BOOST_TEST(!find_stop_reason(spec, {199, 8.9}, {}));
  BOOST_TEST(to_string(find_stop_reason(spec, {200}, {}).value()) == "epochs");
  BOOST_TEST(to_string(find_stop_reason(spec, {199, 9}, {}).value()) == "max_time");
  BOOST_TEST(
      to_string(find_stop_reason(spec, {.updates = 300, .must_finish_epoch = true}, {}).value()) ==
      "updates");
}

BOOST_AUTO_TEST_CASE(a_result_that_lacks_many_updates_is_incomplete_unless_it_has_converged) {
  spec.settings = {.updates = 1000};
  spec.settings.refinement = Refinement::kNone;
  EvaluationReport result;
  result.is_checked = true;
  const auto find_outcome = [&](std::uint64_t updates, std::uint64_t updates_at_stop) {
    const RunEnd end{.updates = updates, .updates_at_stop = updates_at_stop};
    return derive_outcome(spec, result, end).reason().value_or("complete");
  };
  BOOST_TEST(find_outcome(800, 1000) == "updates_missing");
  BOOST_TEST(find_outcome(950, 1000) == "complete");
  BOOST_TEST(find_outcome(300, 300) == "complete");
  BOOST_TEST(find_outcome(1000, 1900) == "complete");  // The other updates repeat work.

  Solution solution;
  solution.has_converged = true;
  result.solution = std::make_shared<const Solution>(solution);
  BOOST_TEST(find_outcome(100, 1000) == "complete");
}

BOOST_AUTO_TEST_CASE(the_test_loss_stops_a_job_only_on_request) {
  BOOST_TEST(find_reason({{100, 0.0}, {499, 9}}) == "");
  spec.settings.min_loss = 0.3;
  BOOST_TEST(find_reason({{100, 0.31}}) == "");
  BOOST_TEST(find_reason({{100, 0.3}}) == "min_loss");
}

BOOST_AUTO_TEST_CASE(the_finalization_needs_the_training_rows_even_without_a_refinement) {
  for (const Refinement refinement : {Refinement::kExact, Refinement::kNone}) {
    spec.settings.refinement = refinement;
    BOOST_TEST(!skips_a_step(finalize({.train = &set.rows})));
    BOOST_TEST(skips_a_step(finalize({.test = &set.rows})));
  }
}

BOOST_AUTO_TEST_CASE(a_coordinator_without_rows_finalizes_from_the_answers_for_unequal_partitions) {
  StepwiseEvaluation coordinator([&](const auto& sum) { return finalize({}, {.sum = sum}); });
  StepwiseEvaluation::Step step = coordinator.advance(std::nullopt);
  while (const auto* request = std::get_if<ReduceRequest>(&step)) {
    ReduceAnswer total;
    for (const Partition& part : {Partition{0, 7}, Partition{7, 93}}) {
      total.add(answer_reduction(*request, spec, spec.rule(), {&set.rows}, {&part, 1}, {}).value());
    }
    step = coordinator.advance(std::move(total));
  }
  const auto& result = std::get<EvaluationReport>(step);
  BOOST_TEST(!skips_a_step(result));
  BOOST_TEST(result.train_accuracy == 1.0);
  BOOST_TEST(result.objective == finalize({&set.rows}).objective,
             boost::test_tools::tolerance(1e-6));
}

BOOST_AUTO_TEST_CASE(a_bad_model_has_diverged) {
  const auto diverges = [&](double weight) {
    const ReduceRequest last{
        .kind = ReduceKind::kMetrics,
        .model = std::make_shared<Solution>(Solution{.weights = {.w = {weight}}, .passes = 1})};
    return finalize({.train = &set.rows}, {.resume = &last}).has_diverged;
  };
  BOOST_TEST(!diverges(0.5));
  BOOST_TEST(diverges(-0.5));
  BOOST_TEST(diverges(1e4));  // Only its penalty is high.
  BOOST_TEST(diverges(kUnknown));
}

BOOST_AUTO_TEST_CASE(a_cancelled_refinement_is_not_done) {
  BOOST_TEST(
      skips_a_step(finalize({&set.rows}, {.resources = {.is_cancelled = [] { return true; }}})));
}

BOOST_AUTO_TEST_CASE(a_sum_that_is_abandoned_after_its_start_has_no_answer) {
  const auto sum = [&](const ReduceRequest& request) {
    int checks = 0;
    BOOST_TEST(!answer_reduction(request, spec, spec.rule(), {&set.rows}, spec.partitions(), {},
                                 [&] { return ++checks > 1; }));
    return answer_reduction(request, spec, spec.rule(), {&set.rows}, spec.partitions(), {});
  };
  BOOST_TEST(finalize({&set.rows}, {.sum = sum}).is_checked);
}

BOOST_AUTO_TEST_CASE(the_time_limit_ends_the_refinement_with_a_complete_result_and_advice) {
  for (const int checks_in_time : {0, 1}) {
    int checks = 0;
    const EvaluationReport result =
        finalize({&set.rows}, {.is_out_of_time = [&] { return ++checks > checks_in_time; }});
    BOOST_TEST(result.is_out_of_time);
    BOOST_TEST((result.solution != nullptr) == (checks_in_time > 0));
    BOOST_TEST(derive_outcome(spec, result, {.stop_reason = StopReason::kMaxTime}).name() ==
               "complete");
    BOOST_TEST(advise(spec, result, {}, StopReason::kMaxTime).value().contains("--max-time cut"));
  }
  BOOST_TEST(!finalize({&set.rows}, {.is_out_of_time = [] { return false; }}).is_out_of_time);
}

BOOST_AUTO_TEST_CASE(a_refinement_needs_each_sum_and_resumes_from_any_of_them) {
  spec.settings.loss = Loss::kSquaredHinge;
  spec.initial_members = {PeerId(1), PeerId(2)};
  std::vector<ReduceRequest> requests;
  const auto finalize_within = [&](std::size_t max_sums, const ReduceRequest* resume = nullptr) {
    requests.clear();
    const auto sum = [&](const ReduceRequest& request) -> std::optional<ReduceAnswer> {
      if (requests.size() == max_sums) return std::nullopt;
      requests.push_back(request);
      return answer_reduction(request, spec, spec.rule(), {&set.rows}, spec.partitions(), {});
    };
    return finalize({}, {.sum = sum, .resume = resume});
  };
  const double minimum = finalize_within(SIZE_MAX).objective;
  std::vector<ReduceRequest> all = requests;
  for (std::size_t done = 0; done < all.size(); ++done) {
    BOOST_TEST(skips_a_step(finalize_within(done)));
    const EvaluationReport resumed = finalize_within(SIZE_MAX, &all[done]);
    BOOST_TEST(done + requests.size() <= all.size() + 5);
    BOOST_TEST_REQUIRE(!skips_a_step(resumed));
    BOOST_TEST(resumed.objective == minimum, boost::test_tools::tolerance(0.02));
  }
}

BOOST_AUTO_TEST_CASE(a_job_that_an_overflow_has_stopped_is_incomplete) {
  BOOST_TEST(derive_outcome(spec, finalize({&set.rows}), {.stop_reason = StopReason::kOverflow})
                 .is_incomplete());
}

BOOST_AUTO_TEST_CASE(lost_test_rows_change_only_the_advice) {
  spec.constants.test_fingerprint = 7;
  const EvaluationReport result = finalize({.train = &set.rows});
  BOOST_TEST(derive_outcome(spec, result, {}).name() == "complete");
  BOOST_TEST(advise(spec, result, {}, StopReason::kEpochs).value().contains("were unavailable"));
}

BOOST_AUTO_TEST_CASE(a_stop_rule_that_has_lost_its_test_rows_is_a_skipped_step) {
  spec.settings.min_loss = 0.1;
  const EvaluationReport result = finalize({.train = &set.rows});
  BOOST_TEST(derive_outcome(spec, result, {.stop_reason = StopReason::kEpochs}).is_incomplete());
  BOOST_TEST(!derive_outcome(spec, result, {.stop_reason = StopReason::kMinLoss}).is_incomplete());
}

BOOST_AUTO_TEST_CASE(more_epochs_are_advised_unless_the_test_loss_has_settled) {
  BOOST_TEST(find_advice({{0.5, 0.5}}) == "");
  BOOST_TEST(find_advice({{0.5, 0.5}, {0.4, 0.48}}).contains("more --epochs"));
  BOOST_TEST(find_advice({{0.5, kUnknown}, {0.4, kUnknown}}).contains("more --epochs"));
  BOOST_TEST(find_advice({{0.5, 0.5}, {0.4, 0.495}}) == "");
  BOOST_TEST(find_advice({{0.5, 0.5}, {0.499, 0.4}}) == "");
  BOOST_TEST(find_advice({{0.5, 0.4}, {0.4, 0.401}}) == "");
}

BOOST_AUTO_TEST_CASE(evaluations_within_the_first_epoch_do_not_ask_for_more_epochs) {
  spec.constants.rows = 200;
  BOOST_TEST(find_advice({{0.5, kUnknown}, {0.4, kUnknown}}) == "");
}

BOOST_AUTO_TEST_CASE(the_advice_on_overfitting_names_the_best_epoch) {
  BOOST_TEST(find_advice({{0.6, 0.5}, {0.5, 0.4}, {0.4, 0.5}}).contains("lowest after epoch 2 "));
}

BOOST_AUTO_TEST_CASE(advice_reports_a_model_that_is_no_better_than_a_constant) {
  spec.settings.loss = Loss::kHinge;
  const auto judge = [&](LabelCounts first, LabelCounts second) {
    return find_advice({}, {.rows = 100,
                            .weight = 100,
                            .correct = first.true_positives + second.true_positives,
                            .labels = {first, second}});
  };
  const std::string guesses = "the accuracy is no better than always predicting the ";
  BOOST_TEST(judge({60, 60, 50}, {40, 40, 30}).empty());
  BOOST_TEST(judge({60, 60, 36}, {40, 40, 16}) == guesses + "largest class");
  BOOST_TEST(judge({95, 100, 95}, {5, 0, 0}) ==
             guesses +
                 "largest class; --class-weight balanced may help to detect the rare classes");
  BOOST_TEST(judge({95, 81, 80}, {5, 19, 4}).empty());  // less accurate, but useful
  BOOST_TEST(find_advice({}, {.rows = 9, .regression = {.rmse = 2, .r2 = -0.1}}) ==
             "the RMSE is no better than always predicting the mean");
  BOOST_TEST(find_advice({}, {.rows = 9, .regression = {.rmse = 2, .r2 = 0.1}}).empty());
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace hogwild::sgd
