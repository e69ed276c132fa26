#include "sgd/job/stages/divergence.hpp"

#include <boost/test/unit_test.hpp>

namespace hogwild::sgd {
namespace {

/// A regression run on 2,000 rows whose targets have the unit 1.
struct JudgedRun {
  static constexpr std::uint64_t kRows = 2'000;

  JudgedRun() {
    spec.settings.loss = Loss::kSquared;
    spec.constants.rows = kRows;
    spec.constants.target_stats.stddev = 1;
  }

  RunSpec spec;
};

}  // namespace

BOOST_FIXTURE_TEST_SUITE(divergence, JudgedRun)

BOOST_AUTO_TEST_CASE(the_model_of_sgd_may_have_twice_the_baseline) {
  BOOST_TEST(!has_diverged({1.99, kRows}, 1, spec));
  BOOST_TEST(has_diverged({2.01, kRows}, 1, spec));
}

BOOST_AUTO_TEST_CASE(a_refined_model_must_reach_the_baseline_even_after_a_short_run) {
  spec.settings.loss = Loss::kHinge;
  BOOST_TEST(!has_diverged({.objective = 1.02, .is_refined = true}, 1, spec));
  spec.settings.loss = Loss::kLogistic;
  BOOST_TEST(!has_diverged({.objective = 1.001, .is_refined = true}, 1, spec));
  BOOST_TEST(has_diverged({.objective = 1.02, .is_refined = true}, 1, spec));
}

BOOST_AUTO_TEST_CASE(a_run_of_less_than_one_epoch_fails_only_if_it_is_not_finite) {
  BOOST_TEST(!has_diverged({100, kRows - 1}, 1, spec));
  BOOST_TEST(has_diverged({std::nan(""), 1}, 1, spec));
}

BOOST_AUTO_TEST_CASE(a_run_with_a_time_limit_counts_as_short_until_100000_updates) {
  spec.settings.max_time_s = 0.001;
  BOOST_TEST(!has_diverged({100, 99'999}, 1, spec));
  BOOST_TEST(has_diverged({100, 100'000}, 1, spec));
}

BOOST_AUTO_TEST_CASE(a_time_limit_that_cuts_off_the_refinement_makes_a_run_short) {
  spec.settings.max_time_s = 0.001;
  spec.settings.epochs = 1;
  BOOST_TEST(has_diverged({100, kRows}, 1, spec));
  spec.settings.refinement = Refinement::kExact;
  BOOST_TEST(!has_diverged({100, kRows}, 1, spec));
}

BOOST_AUTO_TEST_CASE(rounding_errors_on_equal_labels_are_not_divergence) {
  BOOST_TEST(!has_diverged({1e-8, kRows}, 0, spec));
  BOOST_TEST(has_diverged({0.5, kRows}, 0, spec));
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace hogwild::sgd
