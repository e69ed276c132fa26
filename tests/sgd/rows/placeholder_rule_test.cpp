#include "sgd/rows/training/placeholder_rule.hpp"

#include <algorithm>
#include <boost/test/unit_test.hpp>
#include <cmath>
#include <cstddef>
#include <cstdint>
#include <limits>
#include <map>
#include <random>
#include <span>
#include <vector>

namespace hogwild::sgd {
namespace {

using Numbers = std::vector<double>;

Numbers list_values(const std::vector<Placeholder>& placeholders) {
  Numbers values;
  for (const Placeholder each : placeholders) values.push_back(each.value);
  return values;
}

BOOST_AUTO_TEST_SUITE(placeholder_rule)

BOOST_AUTO_TEST_CASE(the_extremes_do_not_depend_on_how_the_rows_are_divided) {
  std::mt19937 random(1);  // NOLINT(bugprone-random-generator-seed)
  for (const int levels : {2, 8, 9, 30, 100'000}) {
    Numbers column;
    std::map<double, double> counts;
    for (int row = 0; row < 1000; ++row) {
      const double number = std::uniform_int_distribution(-1, levels - 2)(random);
      column.push_back(row % 7 == 0 ? std::numeric_limits<double>::quiet_NaN() : number);
      if (row % 7 != 0) ++counts[number];
    }
    ValueSketch expected;
    for (const auto [value, rows] : counts) expected.push_back({.value = value, .weight = rows});
    if (expected.size() > 8) expected.erase(expected.begin() + 4, expected.end() - 4);

    for (const std::size_t part_size : {1UZ, 100UZ, 1000UZ}) {
      ExtremeValues all;
      for (std::size_t first = 0; first < column.size(); first += part_size) {
        ExtremeValues part;
        part.add_rows(std::span(column).subspan(first, part_size));
        all.merge(part);
      }
      BOOST_CHECK(all.values == expected);
      BOOST_TEST(all.numbers == 857U);
      BOOST_TEST(all.zeros == static_cast<std::uint64_t>(std::ranges::count(column, 0.0)));
    }
  }
}

BOOST_AUTO_TEST_CASE(a_repeated_code_is_found_in_rows_and_in_a_sketch_whatever_its_share) {
  for (const double code : {-999.0, -1.0, double{-999.9F}, 9999.0}) {
    for (const std::size_t count : {0U, 1U, 2U, 10U, 500U}) {
      Numbers column(count, code);
      for (int i = 1; i <= 100; ++i) column.push_back(i);
      const Numbers expected = count > 1 ? Numbers{code} : Numbers();

      ExtremeValues exact;
      exact.add_rows(column);
      BOOST_TEST(list_values(find_placeholders(exact)) == expected);

      ValueSketch shares;
      for (const double value : column) {
        shares.push_back({.value = value, .weight = 1.0 / static_cast<double>(column.size())});
      }
      const auto sketched = ExtremeValues::from_sketch(compress_values(shares, 2), column.size());
      BOOST_TEST(list_values(find_placeholders(sketched)) == expected);
    }
  }
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace
}  // namespace hogwild::sgd
