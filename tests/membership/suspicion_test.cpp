#include "membership/view/suspicion.hpp"

#include <boost/test/unit_test.hpp>

#include "tests/membership/test_members.hpp"

namespace hogwild::membership {

using namespace std::chrono_literals;

BOOST_AUTO_TEST_SUITE(suspicion)

// ── Suspicion ──

// Lifeguard: max - (max - min) * log(C + 1) / log(K + 1), C confirmations beyond the first accuser.
BOOST_AUTO_TEST_CASE(deadline_falls_with_the_logarithm_of_confirmations) {
  Suspicion suspicion(kTestStart, {.min_timeout = 2s, .max_timeout = 8s, .confirmations = 3});
  BOOST_CHECK(suspicion.deadline() == kTestStart + 8s);
  suspicion.set_accusers(2);
  BOOST_CHECK(suspicion.deadline() == kTestStart + 5s);  // log 2 / log 4 = 1/2
  suspicion.set_accusers(4);
  BOOST_CHECK(suspicion.deadline() == kTestStart + 2s);
  suspicion.set_accusers(1);
  BOOST_CHECK(suspicion.deadline() == kTestStart + 2s);
}

BOOST_AUTO_TEST_CASE(postponing_overrides_a_capped_deadline) {
  Suspicion suspicion(kTestStart, {.min_timeout = 2s, .max_timeout = 8s, .confirmations = 3});
  suspicion.cap_deadline(kTestStart + 300ms);
  suspicion.cap_deadline(kTestStart + 400ms);
  BOOST_CHECK(suspicion.deadline() == kTestStart + 300ms);
  suspicion.postpone(kTestStart + 1s);
  BOOST_CHECK(suspicion.deadline() == kTestStart + 1s);
}

// ── Local health ──

BOOST_AUTO_TEST_CASE(health_score_is_bounded_and_scales_timeouts) {
  LocalHealth health;
  health.record_success();
  BOOST_TEST(health.score() == 0U);
  BOOST_CHECK(health.scale_timeout(10ms) == 10ms);
  for (int i = 0; i < 2; ++i) health.record_failure();
  BOOST_CHECK(health.scale_timeout(10ms) == 30ms);
  BOOST_CHECK(health.scale_long_timeout(10ms) == 15ms);
  for (int i = 0; i < 100; ++i) health.record_failure();
  BOOST_TEST(health.score() == LocalHealth::kMaxScore);
  health.record_success();
  BOOST_TEST(health.score() == LocalHealth::kMaxScore - 1);
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace hogwild::membership
