#include "sgd/base/spline.hpp"

#include <boost/test/unit_test.hpp>
#include <cmath>
#include <vector>

namespace hogwild::sgd {

BOOST_AUTO_TEST_SUITE(spline)

// Then the L2 penalty is the same as with one ramp per segment.
BOOST_AUTO_TEST_CASE(squared_distance_of_two_knots_is_proportional_to_the_segments_between_them) {
  for (std::vector<double> knots{1, 2, 4}; knots.size() <= kMaxKnots;
       knots.push_back(2 * knots.back())) {
    for (unsigned a = 0; a < knots.size(); ++a) {
      for (unsigned b = 0; b < a; ++b) {
        std::vector<float> difference(knots.size() - 1);
        std::uint32_t next = 0;
        for (const auto [index, value] : evaluate_spline_basis(knots, knots[a])) {
          if (value == 0.0F) continue;
          BOOST_TEST_REQUIRE(index >= next);
          next = index + 1;
          difference.at(index) += value;
        }
        for (const auto [index, value] : evaluate_spline_basis(knots, knots[b])) {
          difference.at(index) -= value;
        }
        double squares = 0.0;
        for (const float each : difference) squares += std::pow(each, 2);
        BOOST_TEST(squares == 16.0 * (a - b) / static_cast<double>(difference.size()),
                   boost::test_tools::tolerance(1e-5));
      }
    }
  }
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace hogwild::sgd
