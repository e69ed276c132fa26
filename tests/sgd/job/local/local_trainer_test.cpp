#include "sgd/job/local/local_trainer.hpp"

#include <algorithm>
#include <boost/test/unit_test.hpp>
#include <vector>

#include "sgd/job/local/worker_pool.hpp"
#include "sgd/learn/metrics/evaluate.hpp"
#include "tests/sgd/learn/objective.hpp"
#include "tests/sgd/learn/unbalanced_set.hpp"
#include "tests/support/labels.hpp"

namespace hogwild::sgd {

BOOST_AUTO_TEST_SUITE(local_trainer)

BOOST_AUTO_TEST_CASE(the_worst_of_fifty_runs_of_two_threads_is_near_the_median, *real_time()) {
  const TrainingSet& set = unbalanced_set();
  UpdateRule rule{.has_bias = true,
                  .lambda = 1e-4 * std::pow(set.factor(), 2),
                  .preconditioner = compute_preconditioner(set.mean_square, set.rows.row_count())};
  std::vector<double> objectives;
  for (std::uint64_t seed = 0; seed < 50; ++seed) {
    RunSpec spec;
    spec.constants.rows = set.rows.row_count();
    spec.settings.epochs = 10;
    spec.settings.seed = seed;
    LocalTrainer trainer(set.rows, rule, spec, get_kernels(best_instruction_set()), 2);
    while (!trainer.train_to_next_evaluation().is_done) {
    }
    const Weights weights = compute_weights(trainer.snapshot(), trainer.rule());
    objectives.push_back(
        objective(weights, trainer.rule(), evaluate(weights, set.rows, Loss::kHinge, 1).mean_loss));
  }
  std::ranges::sort(objectives);
  BOOST_TEST_MESSAGE("median " << objectives[25] << " worst " << objectives.back());
  BOOST_TEST(objectives.back() < 1.05 * objectives[25]);
}

BOOST_AUTO_TEST_CASE(workers_are_limited_by_the_work_of_the_node_and_the_rows_of_the_run) {
  constexpr std::uint32_t kRows = 64'000;
  RunSpec spec;
  spec.constants.rows = kRows;
  const auto workers = [&](std::uint64_t row_length, std::size_t nodes, unsigned max_workers,
                           bool is_requested = false) {
    RowMatrix matrix(kRows, kRows * row_length);
    std::ranges::fill(matrix.all_features(), 0U);
    std::ranges::fill(matrix.all_values(), 1.0F);
    for (std::uint32_t row = 0; row <= kRows; ++row) matrix.starts()[row] = row * row_length;
    const TrainingRows rows(std::move(matrix), std::vector(kRows, 1.0F), 1000);
    return choose_worker_count(rows, spec, nodes, {max_workers, is_requested});
  };
  BOOST_TEST(workers(1, 1, 64) == 1U);
  BOOST_TEST(workers(16, 1, 64) == 2U);
  BOOST_TEST(workers(80, 1, 4) == 4U);
  BOOST_TEST(workers(80, 1, 64) == 8U);
  BOOST_TEST(workers(80, 4, 64) == 2U);
  BOOST_TEST(workers(80, 100, 64) == 1U);
  BOOST_TEST(workers(1, 1, 4, /*is_requested=*/true) == 4U);
  BOOST_TEST(workers(1, 4, 64, /*is_requested=*/true) == 2U);
  spec.settings.updates = kRows / 4;
  BOOST_TEST(workers(80, 1, 64) == 4U);
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace hogwild::sgd
