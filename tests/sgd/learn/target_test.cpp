#include "sgd/learn/target.hpp"

#include <boost/test/unit_test.hpp>
#include <vector>

namespace hogwild::sgd {

BOOST_AUTO_TEST_SUITE(target)

BOOST_AUTO_TEST_CASE(a_range_has_mean_and_median_with_their_deviations) {
  const NumberRange range = range_of(std::vector<float>{1, 2, 3, 4, 100});
  BOOST_TEST(range.mean == 22.0, boost::test_tools::tolerance(1e-12));
  BOOST_TEST(range.deviation * range.deviation == (441 + 400 + 361 + 324 + 6084) / 5.0,
             boost::test_tools::tolerance(1e-12));
  BOOST_TEST(range.median == 3.0);
  BOOST_TEST(range.median_deviation == 1.0);
  BOOST_TEST((range_of(std::vector<float>{}) == NumberRange{}));
}

BOOST_AUTO_TEST_CASE(wrong_labels_do_not_decide_for_the_huber_loss) {
  const NumberRange range = range_of(std::vector<float>{1, 2, 3, 4, 100});
  const Target squared = target_of(range, Loss::kSquared, true);
  BOOST_TEST(squared.centre == 22.0);
  BOOST_TEST(squared.unit == range.deviation);
  const Target huber = target_of(range, Loss::kHuber, true);
  BOOST_TEST(huber.centre == 3.0);
  BOOST_TEST(huber.unit == 1.4826);
  BOOST_TEST(target_of(range, Loss::kHinge, true).unit == 1.0);
}

BOOST_AUTO_TEST_CASE(numbers_without_an_intercept_keep_their_zero) {
  const NumberRange range = range_of(std::vector<float>{1003, 1004, 1005});
  const Target target = target_of(range, Loss::kSquared, false);
  BOOST_TEST(target.centre == 0.0);
  BOOST_TEST(target.unit == 1004.0, boost::test_tools::tolerance(1e-5));
}

BOOST_AUTO_TEST_CASE(numbers_that_are_all_alike_have_a_unit) {
  for (const Loss loss : {Loss::kSquared, Loss::kHuber}) {
    for (const bool has_bias : {false, true}) {
      BOOST_TEST(target_of(range_of(std::vector<float>(9, 5.0F)), loss, has_bias).unit > 0.0);
      BOOST_TEST(target_of(range_of(std::vector<float>(9, 0.0F)), loss, has_bias).unit == 1.0);
    }
  }
  // More than half are alike: no median deviation.
  const NumberRange mostly = range_of(std::vector<float>{0, 0, 0, 0, 8});
  BOOST_TEST(target_of(mostly, Loss::kHuber, true).unit == mostly.deviation);
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace hogwild::sgd
