#include "daemon/report/run_timeline.hpp"

#include <boost/test/unit_test.hpp>
#include <cmath>
#include <string>
#include <vector>

#include "http/util/json.hpp"

namespace hogwild::daemon {
namespace {

BOOST_AUTO_TEST_SUITE(run_timeline)

using Rates = std::vector<NodeRate>;

/// Returns one line per series: its name and its rates, as JSON.
std::string format_series(const RunTimeline& timeline) {
  std::string text;
  for (const auto& [name, rates] : timeline.to_response().nodes) {
    text += name.value_or("others") + " " + http::format_json(rates) + "\n";
  }
  return text;
}

BOOST_AUTO_TEST_CASE(a_node_has_rate_0_before_it_joins_and_after_it_dies) {
  RunTimeline timeline;
  timeline.add_rates(0, 0.75, Rates{{"a", 100}, {"b", 200}, {"idle", 0}});
  timeline.add_rates(0.75, 1.6, Rates{{"a", 100}, {"c", 40}});
  BOOST_TEST(format_series(timeline) == "a [100,100,100,100]\nb [200,100,0,0]\nc [0,20,40,40]\n");
  BOOST_TEST(timeline.to_response().end_seconds == 1.6);
}

BOOST_AUTO_TEST_CASE(intervals_that_were_not_observed_are_null) {
  RunTimeline timeline;
  timeline.add_rates(1, 1.5, Rates{{"a", 100}});
  timeline.add_rates(2, 2.5, {});
  BOOST_TEST(format_series(timeline) == "a [null,null,100,null,0]\n");
}

BOOST_AUTO_TEST_CASE(a_long_run_keeps_its_start_and_its_number_of_rows) {
  RunTimeline timeline;
  for (int second = 0; second < 10'000; ++second) {
    timeline.add_rates(second, second + 1, Rates{{"a", second < 96 ? 100.0 : 300.0}});
  }
  const http::Timeline response = timeline.to_response();
  const auto& rates = response.nodes.at(0).updates_per_second;
  BOOST_TEST(response.interval_seconds == 64);
  BOOST_TEST(rates.size() == 157U);
  BOOST_TEST(http::format_json(rates).starts_with("[100,200,300,300,"));
  BOOST_TEST(rates.back().value() == 300U);
}

BOOST_AUTO_TEST_CASE(nodes_and_events_beyond_the_limits_do_not_grow_the_timeline) {
  RunTimeline timeline;
  Rates rates;
  for (int node = 0; node < 1000; ++node) {
    rates.push_back({std::to_string(node), 1});
    timeline.add_event({0, "joined", std::to_string(node), ""});
  }
  timeline.add_rates(0, 0.5, rates);
  BOOST_TEST(format_series(timeline).ends_with("\n199 [1]\nothers [800]\n"));
  BOOST_TEST(timeline.to_response().events.size() == RunTimeline::kMaxEvents);
  BOOST_TEST(timeline.to_response().events.back().name == "999");
}

BOOST_AUTO_TEST_CASE(absurd_times_and_rates_keep_the_timeline_small_and_finite) {
  const std::vector<double> values{NAN, -INFINITY, -1, 0, 1e-300, 1, 1e300, INFINITY};
  for (const double first : values) {
    for (const double second : values) {
      RunTimeline timeline;
      timeline.add_rates(first, second, Rates{{"a", first}, {"b", second}});
      for (const auto& node : timeline.to_response().nodes) {
        BOOST_TEST(node.updates_per_second.size() <= RunTimeline::kMaxIntervals);
        for (const auto& rate : node.updates_per_second) {
          BOOST_TEST(rate.value_or(0) <= 1'000'000'000'000'000U);
        }
      }
    }
  }
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace
}  // namespace hogwild::daemon
