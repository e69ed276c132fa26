#include "sgd/learn/losses/vector_math.hpp"

#include <boost/test/unit_test.hpp>
#include <cmath>
#include <limits>
#include <tuple>

namespace hogwild::sgd {

BOOST_AUTO_TEST_SUITE(vectorized_math)

namespace {

using Precisions = std::tuple<float, double>;

/// Returns true if `value` is within two units in the last place of `exact`.
template <class T>
bool is_accurate(T value, long double exact) {
  return std::abs(value - exact) <= 2 * std::numeric_limits<T>::epsilon() * std::abs(exact);
}

}  // namespace

BOOST_AUTO_TEST_CASE_TEMPLATE(exp_agrees_with_libm_on_its_whole_range, T, Precisions) {
  const T first = vector_math::Format<T>::kMinExpArgument;
  const T last = std::is_same_v<T, float> ? 88 : 709;
  for (int i = 0; i <= 10'000; ++i) {
    const T x = std::lerp(first, last, static_cast<T>(i) / 10'000);
    BOOST_TEST_REQUIRE(is_accurate(vector_math::exp(x), std::exp(static_cast<long double>(x))), x);
  }
  BOOST_TEST(vector_math::exp(T{0}) == 1);
  BOOST_TEST(vector_math::exp(first - 1) == 0);
  BOOST_TEST(vector_math::exp(-std::numeric_limits<T>::infinity()) == 0);
  BOOST_TEST(std::isnan(vector_math::exp(std::numeric_limits<T>::quiet_NaN())));
}

BOOST_AUTO_TEST_CASE_TEMPLATE(logarithms_agree_with_libm_for_all_magnitudes, T, Precisions) {
  using Limits = std::numeric_limits<T>;
  const auto check = [](T x) {
    const auto wide = static_cast<long double>(x);
    BOOST_TEST_REQUIRE(is_accurate(vector_math::log(x), std::log(wide)), x);
    BOOST_TEST_REQUIRE(is_accurate(vector_math::log1p(x), std::log1p(wide)), x);
  };
  for (T x = Limits::min(); x < Limits::max() / 2; x *= static_cast<T>(1.37)) check(x);
  for (int i = 500; i <= 2000; ++i) check(static_cast<T>(i) / 1000);
  check(1 + Limits::epsilon());
  check(Limits::max());
  BOOST_TEST(vector_math::log1p(T{0}) == 0);
  BOOST_TEST(std::isnan(vector_math::log1p(Limits::quiet_NaN())));
}

BOOST_AUTO_TEST_CASE(the_remainder_of_exp_does_not_cancel) {
  for (const double x : {-1e-9, 1e-9}) {
    const double expected = x * x / 2 * (1 + x / 3);
    BOOST_TEST(vector_math::exp_remainder(x) == expected, boost::test_tools::tolerance(1e-15));
  }
}

BOOST_AUTO_TEST_CASE(reductions_visit_each_term_once) {
  for (std::size_t count = 0; count < 40; ++count) {
    const auto power = [](std::size_t i) { return std::ldexp(1.0, static_cast<int>(i)); };
    BOOST_TEST(vector_math::sum(count, power) == power(count) - 1);
    for (std::size_t peak = 0; peak < count; ++peak) {
      const auto term = [&](std::size_t i) { return i == peak ? -1.0 : -2.0; };
      BOOST_TEST(vector_math::max(count, term) == -1.0);
    }
  }
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace hogwild::sgd
