#include "daemon/serving/waiting_bytes.hpp"

#include <boost/test/unit_test.hpp>
#include <string>
#include <vector>

namespace hogwild::daemon {
namespace {

BOOST_AUTO_TEST_SUITE(waiting_bytes)

BOOST_AUTO_TEST_CASE(bytes_are_limited_and_requests_are_not) {
  WaitingBytes waiting;
  const http::PredictionQuery small{.rows = "1:1"};
  const http::PredictionQuery large{.rows = std::string(WaitingBytes::kMaxBytes / 2, ' ')};
  std::vector<WaitingBytes::Reservation> held;
  for (int i = 0; i < 5000; ++i) held.push_back(waiting.reserve(small).value());
  held.push_back(waiting.reserve(large).value());
  const auto refused = waiting.reserve(large);
  BOOST_TEST((!refused && refused.error().status == http::ApiError::kUnavailable));
  BOOST_TEST(waiting.reserve(small).has_value());
  held.pop_back();
  BOOST_TEST(waiting.reserve(large).has_value());
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace
}  // namespace hogwild::daemon
