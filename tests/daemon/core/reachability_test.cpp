#include "daemon/core/reachability.hpp"

#include <boost/test/unit_test.hpp>
#include <chrono>

namespace hogwild::daemon {

BOOST_AUTO_TEST_SUITE(route_health)

BOOST_AUTO_TEST_CASE(only_consecutive_missed_probes_block_a_route) {
  using namespace std::chrono_literals;
  RouteHealth route;
  membership::Instant now{1h};
  const auto miss_probes = [&](int count) {
    for (int i = 0; i < count; ++i) route.record_probe(now += 1s, /*timeout=*/2s);
  };

  miss_probes(3);
  route.confirm(now += 1s);
  BOOST_TEST(!route.has_missed_probes());

  miss_probes(3);
  BOOST_TEST(!route.is_blocked());
  miss_probes(1);
  BOOST_TEST(route.is_blocked());
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace hogwild::daemon
