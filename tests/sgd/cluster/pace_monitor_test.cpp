#include "sgd/cluster/reduce/pace_monitor.hpp"

#include <boost/test/unit_test.hpp>
#include <random>

namespace hogwild::sgd {

BOOST_AUTO_TEST_SUITE(pace_monitor)

namespace {

/// A monitor of the members 1 to 4, of which the first is the root.
struct FourMembers {
  std::map<PeerId, double> compute(std::array<float, 4> seconds) {
    std::vector<ShareTime> times;
    for (int member = 1; const float each : seconds) times.push_back({member++, 0, each});
    return monitor.add(times, loads);
  }
  std::map<PeerId, double> compute_thrice(std::array<float, 4> seconds) {
    for (int window = 0; window < 2; ++window) BOOST_TEST(compute(seconds).empty());
    return compute(seconds);
  }

  PaceMonitor monitor{1};
  PaceMonitor::Loads loads{{1, 0.25}, {2, 0.25}, {3, 0.25}, {4, 0.25}};
};

}  // namespace

BOOST_FIXTURE_TEST_CASE(a_slow_member_costs_its_time_beyond_that_of_the_others_with_its_rows,
                        FourMembers) {
  BOOST_TEST((compute_thrice({3, 3, 12, 3}) == std::map<PeerId, double>{{3, 3 * (12 - 4)}}));
}

BOOST_FIXTURE_TEST_CASE(half_of_the_members_can_be_slow, FourMembers) {
  BOOST_TEST(compute_thrice({4, 1, 1, 4}).size() == 2U);
}

BOOST_FIXTURE_TEST_CASE(members_that_still_help_are_not_slow, FourMembers) {
  BOOST_TEST(compute_thrice({1, 1, 1, 1.5}).empty());
  BOOST_TEST(compute_thrice({1, 1, 2, 2}).empty());
}

BOOST_FIXTURE_TEST_CASE(a_member_with_a_large_partition_is_not_slow, FourMembers) {
  loads = {{1, 0.1}, {2, 0.1}, {3, 0.1}, {4, 0.7}};
  BOOST_TEST(compute_thrice({1, 1, 1, 7}).empty());
}

BOOST_FIXTURE_TEST_CASE(equal_members_on_a_noisy_host_are_not_slow, FourMembers) {
  std::mt19937_64 random(1);
  for (int pass = 0; pass < 1000; ++pass) {
    std::array seconds{0.005F, 0.005F, 0.005F, 0.005F};
    seconds[random() % 4] *= pass % 100 == 0 ? 1000.0F : 4.0F;
    BOOST_TEST(compute(seconds).empty());
  }
}

BOOST_FIXTURE_TEST_CASE(a_member_that_is_only_far_from_the_root_is_not_slow, FourMembers) {
  const std::vector<ShareTime> times{{1, 0, 0.01F, 0}, {2, 0, 0.01F, 1}};
  for (int pass = 0; pass < 10; ++pass) {
    BOOST_TEST(monitor.add(times, {{1, 0.5}, {2, 0.5}}).empty());
  }
}

BOOST_FIXTURE_TEST_CASE(a_slow_link_of_a_parent_is_not_blamed_on_its_children, FourMembers) {
  const std::vector<ShareTime> slow_root{{1, 0, 1, 0}, {2, 0, 1, 9}, {3, 2, 1, 0}, {4, 2, 1, 0}};
  for (int pass = 0; pass < 3; ++pass) BOOST_TEST(monitor.add(slow_root, loads).empty());
  const std::vector<ShareTime> slow_inner{{1, 0, 1, 0}, {2, 0, 1, 9}, {3, 2, 1, 9}, {4, 0, 1, 0}};
  for (int pass = 0; pass < 2; ++pass) BOOST_TEST(monitor.add(slow_inner, loads).empty());
  const auto slow = monitor.add(slow_inner, loads);
  BOOST_TEST((slow.size() == 1 && slow.contains(2)));
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace hogwild::sgd
