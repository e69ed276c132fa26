#include "daemon/core/strangers.hpp"

#include <boost/test/unit_test.hpp>
#include <chrono>

#include "membership/view/member_table.hpp"
#include "tests/membership/test_members.hpp"

namespace hogwild::daemon {

BOOST_AUTO_TEST_SUITE(unknown_senders)

namespace {

using namespace std::chrono_literals;

struct LoneMember {
  membership::Instant start{1h};
  membership::MemberTable members{membership::test_profile(1), start};
  Strangers strangers;
};

}  // namespace

BOOST_FIXTURE_TEST_CASE(a_stranger_that_gossip_introduces_in_time_causes_no_fetch, LoneMember) {
  strangers.record(2, start);
  strangers.record(3, start + 200ms);
  membership::Member introduced;
  introduced.profile = membership::test_profile(2);
  members.add(introduced);

  BOOST_TEST(!strangers.poll(members, start + Strangers::kPatience));
  BOOST_CHECK(strangers.next_poll_at() == start + 200ms + Strangers::kPatience);
  BOOST_TEST(strangers.poll(members, strangers.next_poll_at()));
  BOOST_CHECK(strangers.next_poll_at() == membership::Instant::max());
}

BOOST_FIXTURE_TEST_CASE(gossip_gets_more_time_under_overload, LoneMember) {
  strangers.record(2, start, /*queueing_delay=*/1s);
  BOOST_TEST(!strangers.poll(members, start + 3s));
  BOOST_TEST(strangers.poll(members, start + 5s));
}

BOOST_FIXTURE_TEST_CASE(a_lasting_stranger_causes_one_fetch_per_second, LoneMember) {
  int fetches = 0;
  for (auto now = start; now < start + 10s; now += 10ms) {
    strangers.record(2, now);
    fetches += strangers.poll(members, now) ? 1 : 0;
  }
  BOOST_TEST(fetches == 10);
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace hogwild::daemon
