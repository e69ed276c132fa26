
#include <boost/test/unit_test.hpp>

#include "daemon/host/load_display.hpp"

namespace hogwild::daemon {
namespace {

BOOST_AUTO_TEST_SUITE(load_line_)

BOOST_AUTO_TEST_CASE(line_says_what_is_known) {
  BOOST_TEST(load_line({1'240'000'000, 3'500'000'000, 4'100'000}, 0.5) ==
             "loading: 1.24 of 3.50 GB (35 %), 4.1 million rows, 2.48 GB/s");
  BOOST_TEST(load_line({50'000'000, 0, 200'000}, 1) ==
             "loading: 0.05 GB, 0.2 million rows, 0.05 GB/s");
  BOOST_TEST(load_line({}, 12.4) == "loading: 12 s");
  BOOST_TEST(load_line({9, 0, 11'700'000, 3'000'000}, 1) == "mixing: 3.0 of 11.7 million rows");
}

BOOST_AUTO_TEST_CASE(share_is_whole_only_at_the_end_and_never_more) {
  BOOST_TEST(percent_loaded({999, 1000}) == "99");
  BOOST_TEST(percent_loaded({1000, 1000}) == "100");
  BOOST_TEST(percent_loaded({2000, 1000}) == "100");
  BOOST_TEST(percent_loaded({2000, 0}) == "");
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace
}  // namespace hogwild::daemon
