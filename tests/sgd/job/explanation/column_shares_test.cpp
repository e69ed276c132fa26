#include "sgd/job/explanation/column_shares.hpp"

#include <boost/test/unit_test.hpp>

namespace hogwild::sgd {

BOOST_AUTO_TEST_SUITE(column_shares)

BOOST_AUTO_TEST_CASE(a_cheap_sample_has_the_rows_that_its_precision_needs) {
  BOOST_TEST(choose_share_sample_size(/*needed_rows=*/100, /*columns=*/10, /*outputs=*/1) ==
             10'000U);
  BOOST_TEST(choose_share_sample_size(1'000'000, 10, 1) == 1'000'000U);
  BOOST_TEST(choose_share_sample_size(50'000, 10, 20) == 50'000U);
}

BOOST_AUTO_TEST_CASE(many_classes_or_columns_limit_the_sample) {
  constexpr std::uint64_t kAllRows = 100'000'000;
  BOOST_TEST(choose_share_sample_size(kAllRows, /*columns=*/3, /*outputs=*/5000) < 1000U);
  BOOST_TEST(choose_share_sample_size(kAllRows, 129, 100) < 2000U);
  BOOST_TEST(choose_share_sample_size(kAllRows, 129, 20'000) == 500U);
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace hogwild::sgd
