#include "daemon/training/grid_search.hpp"

#include <limits>

#include "tests/support/unit_test.hpp"

namespace hogwild::daemon {

BOOST_AUTO_TEST_SUITE(grid_search)

BOOST_AUTO_TEST_CASE(the_smallest_loss_wins_and_a_tie_goes_to_the_largest_lambda) {
  // Returns the chosen lambda, or 0 if there is none.
  const auto choose = [](double first_loss, double second_loss, double third_loss) {
    std::vector<GridSearchResult> results;
    for (const auto& [lambda, loss] :
         {std::pair(1e-4, first_loss), {1e-2, second_loss}, {1e-3, third_loss}}) {
      results.push_back({lambda, std::vector<sgd::Evaluation>(1)});
      results.back().folds[0].mean_loss = loss;
    }
    const GridSearchResult* const best = find_best_result(results);
    return best == nullptr ? 0.0 : best->lambda;
  };
  const double nan = std::numeric_limits<double>::quiet_NaN();
  BOOST_TEST(choose(0.5, 0.3, 0.4) == 1e-2);
  BOOST_TEST(choose(0.3, 0.5, 0.3) == 1e-3);
  BOOST_TEST(choose(0.5, 0.3, 0.3) == 1e-2);
  BOOST_TEST(choose(nan, 0.5, 0.6) == 1e-2);
  BOOST_TEST(choose(nan, nan, nan) == 0.0);
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace hogwild::daemon
