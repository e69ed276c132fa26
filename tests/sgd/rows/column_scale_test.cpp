#include "sgd/rows/training/column_scale.hpp"

#include <algorithm>
#include <boost/test/unit_test.hpp>
#include <cmath>
#include <vector>

namespace hogwild::sgd {

BOOST_AUTO_TEST_SUITE(column_scale, *boost::unit_test::tolerance(1e-9))

namespace {

/// Returns the scale of a column of `values`, measured on their sketch.
ColumnScale measure(const std::vector<float>& values, const std::vector<float>& weights = {}) {
  ValueSketch column;
  for (std::size_t row = 0; row < values.size(); ++row) {
    column.push_back({values[row], weights.empty() ? 1.0F : weights[row]});
  }
  return measure_column_scale(compress_values(column, 2));
}

}  // namespace

BOOST_AUTO_TEST_CASE(an_ordinary_column_has_its_mean_and_standard_deviation) {
  for (const float offset : {0.0F, 1e7F}) {
    const ColumnScale scale = measure({offset, offset + 2, offset + 4, offset + 6});
    BOOST_TEST(scale.centre == static_cast<double>(offset) + 3.0);
    BOOST_TEST(scale.unit == std::sqrt(5.0));
    BOOST_TEST(scale.deviation == std::sqrt(5.0));
  }
}

BOOST_AUTO_TEST_CASE(the_unit_of_a_column_of_two_values_is_their_distance) {
  const ColumnScale indicator = measure({0, 1, 0, 0, 0});
  BOOST_TEST(indicator.unit == 1.0);
  BOOST_TEST(indicator.deviation == 0.4);
  BOOST_TEST(measure({7, 10, 7}).unit == 3.0);
  BOOST_TEST(measure({7, 7, 7}).unit == 0.0);
}

BOOST_AUTO_TEST_CASE(a_nearly_constant_column_is_scaled_as_if_a_twentieth_of_the_rows_varied) {
  std::vector values(1'000, 8.0F);
  values[0] = 5.0F;
  values[500] = 11.0F;
  const ColumnScale scale = measure(values);
  BOOST_TEST(scale.deviation == 3.0 * std::sqrt(0.002));
  BOOST_TEST(scale.unit == 3.0 * std::sqrt(0.05));
}

BOOST_AUTO_TEST_CASE(an_outlier_leaves_the_centre_and_enlarges_the_unit_at_most_eightfold) {
  std::vector<float> values{9'999.0F};
  for (int i = 0; i < 1'000; ++i) values.push_back(static_cast<float>(2 * (i % 4)));
  const ColumnScale scale = measure(values);
  BOOST_TEST(scale.centre == 3.0);
  BOOST_TEST(scale.unit == 8 * std::sqrt(5.0));
  BOOST_TEST(scale.deviation > 300.0);
  values[0] = 100.0F;  // A long tail is part of the spread.
  BOOST_TEST(measure(values).unit == measure(values).deviation);
}

BOOST_AUTO_TEST_CASE(a_sample_weight_counts_as_copies_of_the_row) {
  const ColumnScale weighted = measure({1e6F, 0, 2, 7}, {0, 3, 1, 2});
  const ColumnScale copied = measure({0, 0, 0, 2, 7, 7});
  BOOST_TEST(weighted.centre == copied.centre);
  BOOST_TEST(weighted.unit == copied.unit);
  BOOST_TEST(measure({1e6F, 4, 5}, {0, 1, 1}).unit == 1.0);
}

BOOST_AUTO_TEST_CASE(a_sketch_keeps_the_moments_and_the_range_of_values_in_any_order) {
  ValueSketch values;
  for (int i = 0; i < 5000; ++i) values.push_back({std::exp(i / 500.0) - 40, 1.0 + i % 3});
  const Moments exact = measure_moments(values);
  const auto [min, max] = std::ranges::minmax(values, {}, &WeightedValue::value);
  for (int order = 0; order < 4; ++order) {
    const ValueSketch sketch = compress_values(values, 2);
    BOOST_TEST(sketch.size() < 50U);
    BOOST_TEST(measure_moments(sketch).weight() == exact.weight());
    BOOST_TEST(measure_moments(sketch).mean() == exact.mean());
    BOOST_TEST(measure_moments(sketch).deviation() == exact.deviation());
    BOOST_CHECK(std::ranges::min(sketch, {}, &WeightedValue::value) == min);
    BOOST_CHECK(std::ranges::max(sketch, {}, &WeightedValue::value) == max);
    std::reverse(values.begin() + 1000 * order, values.end());
  }
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace hogwild::sgd
