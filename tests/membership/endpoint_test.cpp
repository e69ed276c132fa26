#include "membership/endpoint.hpp"

#include <boost/test/unit_test.hpp>
#include <utility>

#include "tests/membership/test_members.hpp"

namespace hogwild::membership {

BOOST_AUTO_TEST_SUITE(endpoint)

BOOST_AUTO_TEST_CASE(text_of_an_endpoint_is_canonical) {
  const std::pair<Endpoint, const char*> cases[] = {
      {Endpoint::v4({10, 0, 0, 7}, 7420), "10.0.0.7:7420"},
      {v6_endpoint({0, 0, 0, 0, 0, 0xffff, 0x0a00, 7}, 80), "10.0.0.7:80"},
      {v6_endpoint({0, 0, 0, 0, 0, 0, 0, 1}, 1), "[::1]:1"},
      {v6_endpoint({0, 0, 0, 0, 0, 0, 0, 0}, 0), "[::]:0"},
      {v6_endpoint({0x2001, 0xdb8, 0, 0, 0, 0, 0, 1}, 65535), "[2001:db8::1]:65535"},
      {v6_endpoint({0x2001, 0xdb8, 0, 1, 1, 1, 1, 1}, 80), "[2001:db8:0:1:1:1:1:1]:80"},
      {v6_endpoint({1, 0, 0, 2, 0, 0, 0, 3}, 80), "[1:0:0:2::3]:80"},
      {v6_endpoint({0xfe80, 0, 0, 0, 0, 0, 0, 0}, 80), "[fe80::]:80"}};
  for (const auto& [endpoint, text] : cases) BOOST_TEST(to_string(endpoint) == text);
}

BOOST_AUTO_TEST_CASE(nobody_can_dial_any_address_or_port_zero) {
  BOOST_TEST(Endpoint::v4({0, 0, 0, 0}, 7420).is_unspecified());
  BOOST_TEST(v6_endpoint({}, 7420).is_unspecified());
  BOOST_TEST(Endpoint::v4({10, 0, 0, 1}, 0).is_unspecified());
  BOOST_TEST(!v6_endpoint({0, 0, 0, 0, 0, 0, 0, 1}, 7420).is_unspecified());
  BOOST_TEST(!Endpoint::v4({10, 0, 0, 1}, 1).is_unspecified());
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace hogwild::membership
