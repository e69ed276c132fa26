#include <boost/test/unit_test.hpp>
#include <string>
#include <string_view>
#include <utility>

#include "sgd/data/raw_values.hpp"
#include "tests/sgd/data/datasets.hpp"

namespace hogwild::sgd {
namespace {

BOOST_AUTO_TEST_SUITE(raw_dates)

constexpr double k21August2024 = 19956;  // date -d 2024-08-21 +%s, by the seconds of a day

BOOST_AUTO_TEST_CASE(dates_are_read_as_people_and_programs_write_them) {
  for (const std::string_view text :
       {"2024-08-21", "2024/8/21", "2024.08.21", "21.08.2024", "21.8.2024", " 21.08.24 ",
        "21 Aug 2024", "21 august 2024", "21. August 2024", "Aug 21, 2024", "August 21 2024",
        "21-Aug-2024", "21-AUG-24", "2024-08-21T00:00:00Z", "2024-08-21 00:00:00.000"}) {
    for (const DateOrder order : {DateOrder::kMonthFirst, DateOrder::kDayFirst}) {
      BOOST_TEST_REQUIRE(raw_date(text, order).has_value(), text);
      BOOST_TEST(*raw_date(text, order) == k21August2024, text);
    }
  }
  for (const std::string_view text : {"2024-08", "August 2024", "Aug-2024", "8/2024"}) {
    BOOST_TEST(raw_date(text, DateOrder::kMonthFirst).value() == k21August2024 - 20, text);
  }
  BOOST_TEST(raw_date("1969-12-31", DateOrder::kMonthFirst).value() == -1);
  BOOST_TEST(raw_date("1/1/70", DateOrder::kMonthFirst).value() == 0);
  BOOST_TEST(raw_date("1/1/68", DateOrder::kMonthFirst).value() > k21August2024);
}

BOOST_AUTO_TEST_CASE(the_order_is_for_numbers_with_slashes_and_hyphens) {
  for (const std::string_view text : {"3/4/2026", "3-4-2026", "03/04/26"}) {
    const double fourth_of_march = raw_date("2026-03-04", DateOrder::kMonthFirst).value();
    BOOST_TEST(raw_date(text, DateOrder::kMonthFirst).value() == fourth_of_march, text);
    BOOST_TEST(raw_date(text, DateOrder::kDayFirst).value() == fourth_of_march + 30, text);
  }
  BOOST_TEST(!raw_date("21/8/2024", DateOrder::kMonthFirst).has_value());
  BOOST_TEST(!raw_date("8/21/2024", DateOrder::kDayFirst).has_value());
}

BOOST_AUTO_TEST_CASE(times_are_parts_of_a_day) {
  const std::pair<std::string_view, double> times[] = {
      {"06:00", 6},           {"6:00 AM", 6},      {"12:30 am", 0.5},       {"12:30pm", 12.5},
      {"18:00:36.00", 18.01}, {"18:00+02:00", 16}, {"18:00:00-0130", 19.5}, {"18:00 UTC", 18}};
  for (const auto& [text, hours] : times) {
    BOOST_TEST_REQUIRE(raw_date(text, DateOrder::kMonthFirst).has_value(), text);
    BOOST_TEST(*raw_date(text, DateOrder::kMonthFirst) == hours / 24.0,
               boost::test_tools::tolerance(1e-12));
    const auto with_day = raw_date("21.08.2024 " + std::string(text), DateOrder::kMonthFirst);
    BOOST_TEST(with_day.value() == k21August2024 + hours / 24.0,
               boost::test_tools::tolerance(1e-12));
  }
}

BOOST_AUTO_TEST_CASE(what_may_mean_something_else_is_no_date) {
  for (const std::string& text : words_of(
           "|2024|20240821|30.2.2024|31.12|12/24|2024-13-01|2024-00-10|10.0.0.1|1.2.24|078-05-1120|"
           "21 08 2024|1,2,2024|Monday|May|Ma 2024|2024-08-21 25:00|2024-08-21x|24:00|1:5|5:60|"
           "13:00 PM|12:30 +|Aug Aug 2024|21 8 Aug|+1-2-2024",
           '|')) {
    BOOST_TEST(!raw_date(text, DateOrder::kMonthFirst).has_value(), text);
    BOOST_TEST(!raw_date(text, DateOrder::kDayFirst).has_value(), text);
  }
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace
}  // namespace hogwild::sgd
