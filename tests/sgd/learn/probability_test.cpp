#include "sgd/learn/metrics/probability.hpp"

#include <boost/test/unit_test.hpp>
#include <cmath>
#include <vector>

namespace hogwild::sgd {
namespace {

BOOST_AUTO_TEST_SUITE(probabilities)

BOOST_AUTO_TEST_CASE(probabilities_do_not_overflow) {
  BOOST_TEST(sigmoid(1e308) == 1.0);
  BOOST_TEST(sigmoid(-1e308) == 0.0);
  BOOST_TEST(sigmoid(-40.0) > 0.0);  // 1 - P would be 0
}

BOOST_AUTO_TEST_CASE(probabilities_of_labels_are_independent) {
  std::vector<double> labels{1.0, 1.0};
  to_probabilities(labels, true);
  BOOST_TEST(labels[0] == 1 / (1 + std::exp(-1.0)), boost::test_tools::tolerance(1e-15));
}

BOOST_AUTO_TEST_CASE(probabilities_of_classes_are_a_softmax_of_their_log_odds) {
  std::vector<double> scores{1.5, -1.0, 0.0};
  to_probabilities(scores, false);
  const double sum = std::exp(1.5) + std::exp(-1.0) + 1.0;
  BOOST_TEST(scores[0] == std::exp(1.5) / sum, boost::test_tools::tolerance(1e-15));
  BOOST_TEST(scores[1] == std::exp(-1.0) / sum, boost::test_tools::tolerance(1e-15));
  BOOST_TEST(scores[2] == 1.0 / sum, boost::test_tools::tolerance(1e-15));
}

BOOST_AUTO_TEST_CASE(large_scores_keep_their_order_as_probabilities) {
  for (std::vector<double> scores : {std::vector<double>{383.0, 579.0, -20.0},
                                     {-9'000.0, -8'000.0, -10'000.0},
                                     {40.0, 41.0, 39.0},
                                     {-1e308, 1e308, -1e308}}) {
    to_probabilities(scores, false);
    BOOST_TEST(scores[1] > 0.6);
    BOOST_TEST(scores[1] > scores[0]);
    BOOST_TEST(scores[0] >= scores[2]);
  }
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace
}  // namespace hogwild::sgd
