#include "daemon/report/svg_chart.hpp"

#include <boost/test/unit_test.hpp>
#include <cmath>
#include <utility>
#include <vector>

namespace hogwild::daemon {
namespace {

BOOST_AUTO_TEST_SUITE(svg_chart)

BOOST_AUTO_TEST_CASE(ticks_are_round_and_within_the_axis) {
  BOOST_TEST(compute_axis_ticks(0, 1, 5) == (std::vector<double>{0, 0.2, 0.4, 0.6, 0.8, 1}),
             boost::test_tools::tolerance(1e-9) << boost::test_tools::per_element());
  BOOST_TEST(compute_axis_ticks(93, 95.2, 5) == (std::vector<double>{93, 93.5, 94, 94.5, 95}),
             boost::test_tools::tolerance(1e-9) << boost::test_tools::per_element());
  for (const auto& [min, max] :
       {std::pair{0.209, 0.2177}, std::pair{-3.0, 1e9}, std::pair{1e-9, 2e-9}}) {
    const auto ticks = compute_axis_ticks(min, max, 5);
    const double slack = 1e-6 * (max - min);
    BOOST_TEST_REQUIRE((ticks.size() >= 2 && ticks.size() <= 11));
    BOOST_TEST((ticks.front() >= min - slack && ticks.back() <= max + slack));
  }
}

BOOST_AUTO_TEST_CASE(curves_begin_at_the_left_and_end_at_the_right_of_the_frame) {
  const auto svg =
      render_svg_chart({"Loss", "seconds", "loss", {{"test", {{0, 0.5}, {2, 0.3}, {4, 0.2}}}}});
  BOOST_TEST(svg.contains("<path class=\"s0\" d=\"M58.0 "), svg);
  BOOST_TEST(svg.contains("L508.0 "), svg);
  BOOST_TEST(svg.contains("<title>test: 0.3 at 2</title>"), svg);
  BOOST_TEST((svg.contains("test: 0.5 at 0") && svg.contains("test: 0.2 at 4")), svg);
}

BOOST_AUTO_TEST_CASE(a_wide_range_gets_a_log_scale_if_the_chart_allows_it) {
  Chart chart{"Loss", "seconds", "loss", {{"test", {{0, 1.0}, {1, 0.1}}}}, true};
  BOOST_TEST(render_svg_chart(chart).contains("(logarithmic)"));
  chart.series[0].points[1].second = 0.9;
  BOOST_TEST(!render_svg_chart(chart).contains("(logarithmic)"));
  chart.series[0].points[1].second = 0;
  BOOST_TEST(!render_svg_chart(chart).contains("(logarithmic)"));
}

BOOST_AUTO_TEST_CASE(nan_values_are_skipped_and_a_chart_without_a_curve_is_empty) {
  const auto svg = render_svg_chart(
      {"L", "x", "y", {{"train", {{0, NAN}, {1, NAN}}}, {"test", {{0, 1}, {1, NAN}, {2, 3}}}}});
  BOOST_TEST(!svg.contains("nan"));
  BOOST_TEST(svg.find("<path") == svg.rfind("<path"));
  BOOST_TEST(render_svg_chart({"L", "x", "y", {}}) == "");
  BOOST_TEST(render_svg_chart({"L", "x", "y", {{"test", {{1, 1}}}}}) == "");
  BOOST_TEST(render_svg_chart({"L", "x", "y", {{"test", {{1, 1}, {1, 2}}}}}) == "");
  BOOST_TEST(render_svg_chart({"L", "x", "y", {{"test", {{1, 0}, {2, 0}}}}}) != "");
}

BOOST_AUTO_TEST_CASE(long_curves_are_downsampled_and_keep_their_endpoints) {
  Series series{"test", {}};
  for (int i = 0; i < 100'000; ++i) series.points.emplace_back(i, i % 7);
  const auto svg = render_svg_chart({"L", "x", "y", {series}});
  BOOST_TEST(svg.size() < 30'000U);
  BOOST_TEST(svg.contains("M58.0 "));
  BOOST_TEST(svg.contains("L508.0 "));
  BOOST_TEST(!svg.contains("<circle"));
}

// The history comes from the run's leader, so its values cannot be trusted.
BOOST_AUTO_TEST_CASE(extreme_values_give_a_chart_of_bounded_size) {
  for (const auto& [low, high] : std::vector<std::pair<double, double>>{
           {0.5, 1.79e308}, {1e-308, 1e29}, {1e25, std::nextafter(1e25, 1e26)}, {-1e308, 1e308}}) {
    const auto svg =
        render_svg_chart({"L", "x", "y", {{"test", {{0, low}, {1, high}, {2, 0.7}}}}, true});
    BOOST_TEST(svg.size() < 200'000U);
    const auto x_svg = render_svg_chart({"L", "x", "y", {{"test", {{low, 1}, {high, 2}}}}, true});
    BOOST_TEST(x_svg.size() < 200'000U);
  }
}

BOOST_AUTO_TEST_CASE(all_text_is_escaped) {
  BOOST_TEST(escape_html("<a href=\"x\">'&") == "&lt;a href=&quot;x&quot;&gt;&#39;&amp;");
  const auto svg = render_svg_chart({"</svg><script>", "<x>", "<y>", {{"<s>", {{0, 1}, {1, 2}}}}});
  BOOST_TEST(!svg.contains("<script"));
  BOOST_TEST(!svg.contains("<s>"));
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace
}  // namespace hogwild::daemon
