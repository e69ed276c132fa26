#include "daemon/training/local_trainer.hpp"

#include <algorithm>
#include <boost/test/unit_test.hpp>
#include <vector>

#include "daemon/training/worker_pool.hpp"
#include "sgd/learn/metrics/evaluate.hpp"
#include "tests/sgd/learn/unbalanced_set.hpp"
#include "tests/support/labels.hpp"

namespace hogwild::daemon {

BOOST_AUTO_TEST_SUITE(local_trainer)

BOOST_AUTO_TEST_CASE(the_worst_of_fifty_runs_of_two_threads_is_near_the_median, *real_time()) {
  const sgd::TrainingSet& set = sgd::unbalanced_set();
  sgd::UpdateRule rule{
      .has_bias = true,
      .lambda = 1e-4 * std::pow(set.scale.factor, 2),
      .preconditioner = sgd::compute_preconditioner(set.mean_square, set.rows.row_count())};
  std::vector<double> objectives;
  for (std::uint64_t seed = 0; seed < 50; ++seed) {
    LocalTrainer trainer(set.rows, rule, {.epochs = 10}, seed,
                         sgd::get_kernels(sgd::best_instruction_set()), 2, Pinning::kOff);
    while (!trainer.train_to_next_evaluation().is_done) {
    }
    const sgd::Weights weights = sgd::compute_weights(trainer.snapshot(), trainer.rule());
    objectives.push_back(sgd::objective(
        weights, trainer.rule(), sgd::evaluate(weights, set.rows, sgd::Loss::kHinge, 1).mean_loss));
  }
  std::ranges::sort(objectives);
  BOOST_TEST_MESSAGE("median " << objectives[25] << " worst " << objectives.back());
  BOOST_TEST(objectives.back() < 1.05 * objectives[25]);
}

BOOST_AUTO_TEST_CASE(small_data_get_one_worker) {
  const auto workers = [](std::uint32_t rows, unsigned max_workers) {
    constexpr std::uint64_t kNonzerosPerRow = 8;
    sgd::RowMatrix matrix(rows, rows * kNonzerosPerRow);
    std::ranges::fill(matrix.all_features(), 0U);
    std::ranges::fill(matrix.all_values(), 1.0F);
    for (std::uint32_t row = 0; row <= rows; ++row) matrix.starts()[row] = row * kNonzerosPerRow;
    return choose_worker_count(sgd::TrainingRows(std::move(matrix), std::vector(rows, 1.0F), 1000),
                               max_workers);
  };
  BOOST_TEST(workers(1'000, 4) == 1U);
  BOOST_TEST(workers(130'000, 4) == 2U);
  BOOST_TEST(workers(400'000, 4) == 4U);
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace hogwild::daemon
