#include "sgd/learn/rule/target_scale.hpp"

#include <boost/test/unit_test.hpp>
#include <vector>

namespace hogwild::sgd {

BOOST_AUTO_TEST_SUITE(target_scale)

namespace {

TargetStats measure_targets(const std::vector<float>& values) {
  ValueSketch targets;
  for (const float value : values) targets.push_back({value, 1.0});
  return compute_target_stats(targets);
}

}  // namespace

BOOST_AUTO_TEST_CASE(target_stats_hold_the_mean_the_median_and_their_deviations) {
  const TargetStats stats = measure_targets(std::vector<float>{1, 2, 3, 4, 100});
  BOOST_TEST(stats.mean == 22.0, boost::test_tools::tolerance(1e-12));
  BOOST_TEST(stats.stddev * stats.stddev == (441 + 400 + 361 + 324 + 6084) / 5.0,
             boost::test_tools::tolerance(1e-12));
  BOOST_TEST(stats.median == 3.0);
  BOOST_TEST(stats.median_abs_deviation == 1.0);
  BOOST_TEST((measure_targets(std::vector<float>{}) == TargetStats{}));
}

BOOST_AUTO_TEST_CASE(outliers_do_not_affect_the_scale_for_the_huber_loss) {
  const TargetStats stats = measure_targets(std::vector<float>{1, 2, 3, 4, 100});
  const TargetScale squared = make_target_scale(stats, Loss::kSquared, true);
  BOOST_TEST(squared.centre == 22.0);
  BOOST_TEST(squared.unit == stats.stddev);
  const TargetScale huber = make_target_scale(stats, Loss::kHuber, true);
  BOOST_TEST(huber.centre == 3.0);
  BOOST_TEST(huber.unit == 1.4826);
  BOOST_TEST(make_target_scale(stats, Loss::kHinge, true).unit == 1.0);
}

BOOST_AUTO_TEST_CASE(targets_are_not_centred_without_an_intercept) {
  const TargetStats stats = measure_targets(std::vector<float>{1003, 1004, 1005});
  const TargetScale target = make_target_scale(stats, Loss::kSquared, false);
  BOOST_TEST(target.centre == 0.0);
  BOOST_TEST(target.unit == 1004.0, boost::test_tools::tolerance(1e-5));
}

BOOST_AUTO_TEST_CASE(constant_targets_get_a_positive_unit) {
  for (const Loss loss : {Loss::kSquared, Loss::kHuber}) {
    for (const bool has_bias : {false, true}) {
      BOOST_TEST(
          make_target_scale(measure_targets(std::vector<float>(9, 5.0F)), loss, has_bias).unit >
          0.0);
      BOOST_TEST(
          make_target_scale(measure_targets(std::vector<float>(9, 0.0F)), loss, has_bias).unit ==
          1.0);
    }
  }
  // More than half of the targets are equal, so the median absolute deviation is 0.
  const TargetStats mostly = measure_targets(std::vector<float>{0, 0, 0, 0, 8});
  BOOST_TEST(make_target_scale(mostly, Loss::kHuber, true).unit == mostly.stddev);
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace hogwild::sgd
