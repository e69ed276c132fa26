#include "sgd/learn/kernels/row_block.hpp"

#include <boost/mp11/list.hpp>
#include <boost/test/unit_test.hpp>
#include <cmath>
#include <limits>
#include <random>
#include <vector>

#include "sgd/refinement/passes/pass_layout.hpp"
#include "tests/sgd/refinement/dense_problem.hpp"
#include "tests/support/labels.hpp"

namespace hogwild::sgd {

BOOST_AUTO_TEST_SUITE(row_blocks)

namespace {

using Precisions = boost::mp11::mp_list<float, double>;

/// Returns `count` small whole numbers, whose products and sums are exact in any order.
template <class T>
std::vector<T> draw_integers(std::size_t count, std::mt19937& random) {
  std::vector<T> values(count);
  for (T& value : values) value = static_cast<T>(random() % 9) - 4;
  return values;
}

/// Returns rows of each length from 0 to `features`, in a mixed order.
TrainingRows make_rows_of_all_lengths(std::uint32_t features, std::mt19937& random) {
  std::vector<Entries> rows(features + 1);
  for (std::uint32_t i = 0; i <= features; ++i) {
    for (const float value : draw_integers<float>(i * 7 % (features + 1), random)) {
      rows[i].emplace_back((i + rows[i].size()) % features, value);
    }
  }
  return make_rows(rows, RowLabels(std::vector(rows.size(), 1.0F)), features);
}

/// Returns `rows` rows with the values 0.7 and 0.3. In the sparse layout, the second one goes round
/// the `features` after the first. Every fourth row is negative.
TrainingRows make_many_rows(std::size_t rows, std::uint32_t features, bool is_dense) {
  RowMatrix matrix =
      is_dense ? RowMatrix::dense(2, Array<float>(2 * rows), 2 * rows) : RowMatrix(rows, 2 * rows);
  float* const values = matrix.all_values().data();
  std::uint32_t* const indices = matrix.all_features().data();
  std::uint64_t* const starts = matrix.starts().data();
  std::vector<float> targets(rows, 1.0F);
  for (std::size_t i = 0; i < rows; ++i) {
    values[2 * i] = 0.7F;
    values[2 * i + 1] = 0.3F;
    if (i % 4 == 0) targets[i] = -1.0F;
    if (is_dense) continue;
    indices[2 * i] = 0;
    indices[2 * i + 1] = static_cast<std::uint32_t>(1 + i % (features - 1));
    starts[i + 1] = 2 * i + 2;
  }
  return {std::move(matrix), std::move(targets), features};
}

}  // namespace

BOOST_AUTO_TEST_CASE_TEMPLATE(sparse_products_are_right_for_any_row_length_and_outputs, T,
                              Precisions) {
  constexpr std::uint32_t kFeatures = 39;
  std::mt19937 random(1);
  const TrainingRows rows = make_rows_of_all_lengths(kFeatures, random);
  const std::size_t count = rows.row_count() - 1;
  for (const std::size_t outputs : {1U, 2U, 3U, 4U, 5U, 7U, 8U, 9U, 16U, 17U, 26U, 32U, 33U, 77U}) {
    const std::vector<T> weights = draw_integers<T>(kFeatures * outputs, random);
    const std::vector<T> bias = draw_integers<T>(outputs, random);
    const std::vector<T> factors = draw_integers<T>(count * outputs, random);
    std::vector<T> expected_scores(count * outputs);
    std::vector<T> expected_sums((1 + kFeatures) * outputs);
    for (std::size_t i = 0; i < expected_scores.size(); ++i) {
      const std::size_t c = i % outputs;
      expected_scores[i] = bias[c];
      expected_sums[c] += factors[i];
      rows.for_each_nonzero(1 + i / outputs, [&](std::size_t j, float value) {
        expected_scores[i] += value * weights[j * outputs + c];
        expected_sums[(1 + j) * outputs + c] += value * factors[i];
      });
    }
    for (const InstructionSet set : {InstructionSet::kPortable, best_instruction_set()}) {
      RowBlock<T> block(set);
      block.assign(rows.matrix(), 1, count);
      std::vector<T> scores(count * outputs);
      block.score(weights.data(), bias, scores.data());
      BOOST_TEST((scores == expected_scores), to_string(set) << ", " << outputs << " outputs");
      ColumnAccumulator accumulator(Array<T>(expected_sums.size()), outputs);
      accumulator.add(block, factors.data());
      const Array<T> sums = std::move(accumulator).finish(/*has_ones=*/true);
      BOOST_TEST(std::ranges::equal(sums.span(), expected_sums),
                 to_string(set) << ", " << outputs << " outputs");
    }
  }
}

BOOST_AUTO_TEST_CASE(an_infinite_weight_affects_only_the_rows_that_have_its_feature) {
  const TrainingRows rows = make_rows({{{0, 1.0F}}, {{1, 1.0F}}, {}}, RowLabels({1, 1, 1}), 2);
  const std::vector weights{2.0, std::numeric_limits<double>::infinity()};
  std::vector<double> scores;
  for_each_scored_row(rows.matrix(), weights, std::vector{0.0},
                      [&](std::size_t, std::span<double> row) { scores.push_back(row[0]); });
  BOOST_TEST(scores == std::vector({2.0, weights[1], 0.0}));
}

// Equal terms are the worst case, because their rounding errors do not cancel. A plain sum of
// floats is wrong by several percent here.
BOOST_AUTO_TEST_CASE(sums_in_single_precision_stay_accurate_on_ten_million_rows, *expensive()) {
  constexpr std::size_t kRows = 10'000'000;
  for (const bool is_dense : {false, true}) {
    const std::uint32_t features = is_dense ? 2 : 626;
    LocalProblem local(make_many_rows(kRows, features, is_dense),
                       {.loss = Loss::kLogistic, .has_bias = true, .preconditioner = {}});
    PassRequest request = local.first_request;
    request.parameters = request.parameters.convert(/*to_floats=*/true);
    request.computes_in_floats = true;
    const PassSums sums = local.sum_partitions(request);
    // At the score 0, the derivative is −½ for a positive row and ½ for a negative one.
    const auto near = boost::test_tools::tolerance(1e-4);
    BOOST_TEST(sums.scalars[GradientLayout::kWeight] == kRows);
    BOOST_TEST(sums.scalars[GradientLayout::kLoss] == kRows * std::log(2.0),
               boost::test_tools::tolerance(1e-6));
    BOOST_TEST(sums.vectors[0][0] == -0.25 * kRows, near);
    BOOST_TEST(sums.vectors[0][1] == -0.25 * kRows * 0.7, near);
    BOOST_TEST(sums.vectors[0][features] == -0.25 * kRows * 0.3 / (features - 1), near);
  }
}

BOOST_AUTO_TEST_CASE(a_long_pass_has_a_range_for_each_of_many_threads) {
  LocalProblem local(make_many_rows(600'000, 1'000, /*is_dense=*/false),
                     {.loss = Loss::kLogistic, .preconditioner = {}});
  const PassSums expected = local.sum_partitions(local.first_request);
  local.resources = {.threads = 48};
  const PassSums actual = local.sum_partitions(local.first_request);
  BOOST_TEST(local.resources.pool.allocation_count() >= 48U);  // Each range has its own sums.
  BOOST_TEST((to_eigen(actual.vectors[0]) - to_eigen(expected.vectors[0])).norm() < 1e-3);
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace hogwild::sgd
