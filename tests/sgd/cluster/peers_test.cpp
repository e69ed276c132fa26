#include "sgd/cluster/member/peers.hpp"

#include <boost/test/unit_test.hpp>
#include <chrono>

#include "tests/sgd/cluster/toy_cluster.hpp"

namespace hogwild::sgd {

BOOST_AUTO_TEST_SUITE(peers)

using namespace std::chrono_literals;

BOOST_FIXTURE_TEST_CASE(responsive_members_with_recent_heartbeats_are_preferred_as_sources,
                        ToyCluster) {
  add_members({1, 2, 3});
  std::mt19937_64 random(1);
  now += 10s;
  send_heartbeat(1);
  send_heartbeat(2);
  local.peers().record_response(1, false, now);
  for (int i = 0; i < 20; ++i) BOOST_TEST(local.peers().choose_source({1, 2, 3}, random) == 2);
  BOOST_TEST(local.peers().choose_source({1, 3}, random) == 3);  // silent lately, but not failing
  BOOST_TEST(local.peers().choose_source({1}, random) == 1);
  BOOST_TEST(local.peers().choose_source({}, random) == 0);
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace hogwild::sgd
