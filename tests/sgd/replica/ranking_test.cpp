#include "sgd/replica/ranking.hpp"

#include <boost/test/unit_test.hpp>

#include "sgd/replica/timeouts.hpp"

namespace hogwild::sgd {

BOOST_AUTO_TEST_SUITE(ranking)

namespace {

using namespace std::chrono_literals;

constexpr Instant kDue{1h};
constexpr Rank kOwn{.start_time = 100, .id = 1};

/// The time until the turn of a member that has so many before it. One of these, and one after it,
/// report work until the given times.
std::chrono::nanoseconds wait_behind(std::uint64_t ahead, Instant work_before = {},
                                     Instant work_after = {}, bool is_able = true) {
  TaskTimer timer;
  for (Instant now = kDue;; now += 100ms) {
    Ranking ranking(kOwn);
    ranking.add({.start_time = 101}, std::min(now, work_after));
    for (std::uint64_t i = 0; i < ahead; ++i) {
      ranking.add({.start_time = i}, i == 0 ? std::min(now, work_before) : Instant{});
    }
    if (timer.take_turn(ranking, is_able, kMinLeaderTimeout, now)) return now - kDue;
  }
}

}  // namespace

BOOST_AUTO_TEST_CASE(each_member_waits_for_each_one_before_it) {
  BOOST_CHECK(wait_behind(0) == 0s);
  BOOST_CHECK(wait_behind(1) == 1500ms);
  BOOST_CHECK(wait_behind(3) == 4500ms);
}

BOOST_AUTO_TEST_CASE(only_work_of_members_before_this_one_delays_its_turn) {
  BOOST_CHECK(wait_behind(1, kDue + 60s) == 60s + kMinLeaderTimeout);
  BOOST_CHECK(wait_behind(1, {}, kDue + 60s) == kMinLeaderTimeout);
}

BOOST_AUTO_TEST_CASE(work_that_never_ends_is_not_waited_for_forever) {
  BOOST_CHECK(wait_behind(1, Instant::max()) == kLongestTask + kMinLeaderTimeout);
  BOOST_CHECK(wait_behind(2, Instant::max()) == 2 * (kLongestTask + kMinLeaderTimeout));
}

BOOST_AUTO_TEST_CASE(a_member_that_is_not_able_waits_as_if_the_others_worked) {
  BOOST_CHECK(wait_behind(0, {}, {}, /*is_able=*/false) == 0s);
  BOOST_CHECK(wait_behind(1, {}, {}, /*is_able=*/false) == kLongestTask + kMinLeaderTimeout);
}

BOOST_AUTO_TEST_CASE(time_before_a_suspension_or_of_an_earlier_task_does_not_count) {
  Ranking ranking(kOwn);
  ranking.add({}, {});
  TaskTimer timer;
  BOOST_TEST(!timer.take_turn(ranking, true, kMinLeaderTimeout, kDue - 60s));
  for (Instant now = kDue; now < kDue + 2 * kMinLeaderTimeout; now += 100ms) {
    if (now == kDue + 1s) timer.restart(now);
    BOOST_TEST(timer.take_turn(ranking, true, kMinLeaderTimeout, now) ==
               (now >= kDue + 1s + kMinLeaderTimeout));
  }
}

BOOST_AUTO_TEST_CASE(the_nominee_is_the_first_by_its_data_and_then_by_its_start) {
  for (bool Rank::*lacks : {&Rank::lacks_test, &Rank::lacks_train}) {
    Rank own = kOwn;
    own.*lacks = true;
    Ranking ranking(own);
    BOOST_TEST(ranking.has_equal_data());
    for (const std::uint64_t start : {300U, 200U, 400U})
      ranking.add({.start_time = start, .id = PeerId(start)}, {});
    BOOST_TEST(ranking.nominee().bits == 200U);
    BOOST_TEST(!ranking.has_equal_data());
  }
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace hogwild::sgd
