#include "sgd/job/stages/divergence.hpp"

#include <limits>
#include <optional>
#include <vector>

#include "tests/sgd/learn/toy_rows.hpp"
#include "tests/support/unit_test.hpp"

namespace hogwild::sgd {
namespace {

/// A run with the hinge loss on 2,000 rows that all have the value 1 and the label +1. The weight w
/// has the loss max(0, 1 − w), and the zero model has the loss 1.
struct HingeRun {
  static constexpr std::uint64_t kRows = 2'000;

  HingeRun() { spec.constants.rows = kRows; }

  [[nodiscard]] bool diverges_at(double weight, std::uint64_t updates = 1'000'000) const {
    const Weights weights{.w = {weight}};
    const TrainingLoss loss = measure_training_loss(weights, spec, rule, train.rows, 1);
    return has_diverged({weights, updates, loss}, spec, rule,
                        {.train = &train.rows, .initial = initial ? &*initial : nullptr}, 1);
  }

  TrainingSet train = make_training_set(std::vector<Entries>(kRows, {{0, 1.0F}}),
                                        std::vector<float>(kRows, 1.0F), 1);
  std::optional<InitialWeights> initial;
  RunSpec spec;
  UpdateRule rule{.lambda = 0.0, .preconditioner = {1.0F}};
};

constexpr double kNotANumber = std::numeric_limits<double>::quiet_NaN();

}  // namespace

BOOST_FIXTURE_TEST_SUITE(divergence, HingeRun)

BOOST_AUTO_TEST_CASE(the_limit_is_twice_the_objective_of_the_zero_model) {
  BOOST_TEST(!diverges_at(-0.99));
  BOOST_TEST(diverges_at(-1.01));
}

BOOST_AUTO_TEST_CASE(the_objective_includes_both_penalties) {
  rule.lambda = 1.0;
  BOOST_TEST(!diverges_at(1.99));
  BOOST_TEST(diverges_at(2.01));
  rule.lambda = 0.0;
  rule.l1 = 0.5;
  BOOST_TEST(!diverges_at(3.99));
  BOOST_TEST(diverges_at(4.01));
}

BOOST_AUTO_TEST_CASE(a_bad_starting_model_raises_the_limit_and_a_good_one_does_not_lower_it) {
  initial = InitialWeights{{.w = {-4.0}}, {}};
  BOOST_TEST(!diverges_at(-8.9));
  BOOST_TEST(diverges_at(-9.1));
  initial = InitialWeights{{.w = {1.0}}, {}};
  BOOST_TEST(!diverges_at(-0.99));
}

BOOST_AUTO_TEST_CASE(a_run_of_less_than_one_epoch_fails_only_if_it_is_not_finite) {
  BOOST_TEST(!diverges_at(-100, kRows - 1));
  BOOST_TEST(diverges_at(-100, kRows));
  BOOST_TEST(diverges_at(kNotANumber, 1));
}

BOOST_AUTO_TEST_CASE(a_run_with_a_time_limit_counts_as_short_until_100000_updates) {
  spec.settings.max_time_s = 0.001;
  BOOST_TEST(!diverges_at(-100, 99'999));
  BOOST_TEST(diverges_at(-100, 100'000));
}

BOOST_AUTO_TEST_CASE(without_rows_only_weights_that_are_not_finite_have_diverged) {
  const auto diverges = [&](const Weights& weights) {
    return has_diverged({weights, kRows}, spec, rule, {}, 1);
  };
  BOOST_TEST(!diverges({.w = {-100.0}}));
  BOOST_TEST(diverges({.w = {kNotANumber}}));
  BOOST_TEST(diverges({.w = {1.0}, .bias = {kNotANumber}}));
}

BOOST_AUTO_TEST_CASE(the_loss_on_a_shard_is_weighted_by_its_fraction_of_the_rows) {
  spec.settings.is_sharded = true;
  spec.constants.rows = 4 * kRows;
  BOOST_TEST(!diverges_at(-6.9));
  BOOST_TEST(diverges_at(-7.1));
  spec.constants.rows = 100 * kRows;  // counts as a tenth
  BOOST_TEST(!diverges_at(-18.9));
  BOOST_TEST(diverges_at(-19.1));
}

BOOST_AUTO_TEST_CASE(rounding_errors_on_equal_labels_are_not_divergence) {
  rule.loss = Loss::kSquared;
  rule.target.centre = 1.0;  // the zero model is exact
  BOOST_TEST(!diverges_at(1.0001));
  BOOST_TEST(diverges_at(2.0));
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace hogwild::sgd
