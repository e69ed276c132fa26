#include "sgd/refinement/methods/temperature.hpp"

#include <boost/test/unit_test.hpp>

#include "tests/sgd/learn/objective.hpp"
#include "tests/sgd/refinement/dense_problem.hpp"

namespace hogwild::sgd {

BOOST_AUTO_TEST_SUITE(temperature)

namespace {

const UpdateRule kRule{
    .loss = Loss::kLogistic, .has_bias = true, .lambda = 1e-4, .preconditioner = {}};

/// Returns 4,000 short texts in 8 classes. Two of a text's six words usually belong to its class.
TrainingRows make_keyword_rows(bool is_weighted, unsigned seed = 1) {
  constexpr std::uint32_t kClasses = 8;
  constexpr std::uint32_t kWordsPerSlot = 50 * kClasses;
  std::mt19937 engine(seed);
  std::vector<Entries> entries(4'000);
  std::vector<std::uint64_t> starts{0};
  std::vector<std::uint32_t> classes;
  std::vector<float> weights;

  for (Entries& row : entries) {
    classes.push_back(static_cast<std::uint32_t>(engine() % kClasses));
    starts.push_back(classes.size());
    if (is_weighted) weights.push_back(static_cast<float>(engine() % 4));
    for (std::uint32_t slot = 0; slot < 6; ++slot) {
      auto word = static_cast<std::uint32_t>(engine() % kWordsPerSlot);
      if (slot < 2 && engine() % 20 > 0) word = word / kClasses * kClasses + classes.back();
      row.emplace_back(slot * kWordsPerSlot + word, 0.4F);
    }
  }

  RowLabels labels(kClasses, /*is_multilabel=*/false, starts, classes);
  labels.set_weights(weights);
  return make_rows(entries, std::move(labels), 6 * kWordsPerSlot);
}

}  // namespace

BOOST_AUTO_TEST_CASE(the_factor_minimizes_the_weighted_validation_loss_of_all_partitions) {
  LocalProblem local(make_keyword_rows(/*is_weighted=*/true), kRule);
  local.partitions = {{0, 700}, {700, 4'000}};
  local.problem.class_weight.resize(8);
  local.problem.class_weight[0].positive = 5;
  local.problem.class_dispersion = 0.0;  // Removes the prior of the factor.
  local.problem.log_priors = {1.0, 0.5, 0.0, 0.0, 0.0, 0.0, -0.5, -1.0};

  // Each of the 800 keywords votes for its class.
  Eigen::VectorXd model = Eigen::VectorXd::Zero(Eigen::Index(local.problem.size.parameters()));
  for (int word = 0; word < 800; ++word) model[(word + 1) * 8 + word % 8] = 7.0;
  local.loss.set_function({.validation = Validation::kByContent, .tries_score_factors = true});
  const LossPoint best = local.evaluate(model);

  local.loss.set_function({.validation = Validation::kByContent});
  const auto measure = [&](double ratio) {
    const double factor = ratio * best.score_factor;
    Eigen::VectorXd scaled = factor * model;
    scaled.head(8) = (1.0 - factor) * Eigen::VectorXd::Map(local.problem.log_priors.data(), 8);
    return local.evaluate(scaled).validation_loss;
  };
  BOOST_TEST(best.validation_loss == measure(1.0), boost::test_tools::tolerance(0.002));
  BOOST_TEST(measure(1.0) < std::min(measure(0.98), measure(1.02)));
}

BOOST_AUTO_TEST_CASE(scaling_keeps_the_class_priors_and_can_be_undone,
                     *boost::unit_test::tolerance(1e-12)) {
  const std::vector<double> log_priors = to_log_priors(std::vector{16.0 / 21, 4.0 / 21, 1.0 / 21});
  const double ln4 = std::log(4.0);

  // Only the last intercept differs from its log prior.
  const Weights original{.w = {1.0, -0.5, 0.25}, .bias = {ln4, 0.0, 1.0 - ln4}};
  Weights weights = original;
  scale_scores(2.0, log_priors, weights);
  BOOST_TEST(weights.w == std::vector({2.0, -1.0, 0.5}));
  BOOST_TEST(weights.bias == std::vector({ln4, 0.0, 2.0 - ln4}), boost::test_tools::per_element());

  scale_scores(0.5, log_priors, weights);
  BOOST_TEST(weights.w == original.w);
  BOOST_TEST(weights.bias == original.bias, boost::test_tools::per_element());
}

BOOST_AUTO_TEST_CASE(a_scaled_model_survives_a_cancellation_and_a_resume_from_any_request) {
  LocalProblem local(make_keyword_rows(/*is_weighted=*/false), kRule);
  local.problem.chooses_l2 = true;
  const Solution whole = local.solve_from_zero();
  BOOST_TEST_REQUIRE(whole.score_factor > 1.05);

  const TrainingRows test_rows = make_keyword_rows(/*is_weighted=*/false, /*seed=*/2);
  const auto measure_test_loss = [&](const Solution& solution) {
    return evaluate(solution.weights, test_rows, Loss::kLogistic, /*threads=*/1).mean_loss;
  };
  const double max_loss = 1.03 * measure_test_loss(whole);

  for (std::uint64_t passes = 0; passes < whole.passes; ++passes) {
    local.max_passes = passes;
    const Solution cancelled = local.solve_from_zero();
    if (2 * passes > whole.passes) BOOST_TEST(cancelled.score_factor > 1.0);

    const SolverPass last = decode<SolverPass>(local.last_pass, local.problem.size).value();
    local.max_passes = 1'000;
    const Solution resumed = local.solve_from_zero(&last);

    // Many pairs of λ and a factor are about equally good, so a resumed search may choose another.
    BOOST_TEST(measure_test_loss(resumed) < max_loss);
    if (last.state.stage >= SolverStage::kWidth) {
      BOOST_TEST(resumed.score_factor == whole.score_factor);
    }
  }
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace hogwild::sgd
