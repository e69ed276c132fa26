#include "sgd/input/table/values/parse_values.hpp"

#include <boost/test/unit_test.hpp>
#include <cmath>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "sgd/base/text_buffer.hpp"
#include "tests/sgd/rows/datasets.hpp"

namespace hogwild::sgd {
namespace {

BOOST_AUTO_TEST_SUITE(raw_values)

BOOST_AUTO_TEST_CASE(formatted_numbers_are_parsed) {
  // clang-format off
  const std::pair<std::string_view, double> with_point[] = {
      {"5", 5}, {" -1.5e3 ", -1500}, {"+.5", 0.5}, {"\u22125", -5}, {"1.5E+03", 1500},
      {"1,234", 1234}, {"-1,234,567.5", -1234567.5}, {"12,34,567", 1234567}, {"1 234.5", 1234.5},
      {"1\u00a0234\u00a0567", 1234567}, {"1\u202f234", 1234}, {"1'234.50", 1234.5},
      {"5%", 0.05}, {"12.5 %", 0.125},
      {"$5", 5}, {"-$1,000", -1000}, {"$-5", -5}, {"5 €", 5}, {"£ 2.50", 2.5},
      {"(1,234)", -1234}, {"($5)", -5}, {" $(1,165.00)", -1165}, {"(5) €", -5}, {" $-   ", 0},
      {" -   € ", 0}};
  // clang-format on
  for (const auto& [text, number] : with_point) {
    BOOST_TEST_REQUIRE(parse_formatted_number(text, '.').has_value(), text);
    BOOST_TEST(*parse_formatted_number(text, '.') == number, text);
  }
  const std::pair<std::string_view, double> with_comma[] = {
      {"2,5", 2.5},           {"1.234,5", 1234.5},  {"1.234", 1234}, {"-0,5", -0.5},
      {"1 234,5", 1234.5},    {"12,5 %", 0.125},    {"5", 5},        {"1,5E+03", 1500},
      {"1.234,50 €", 1234.5}, {"58,17 EUR", 58.17}, {"CHF 5", 5}};
  for (const auto& [text, number] : with_comma) {
    BOOST_TEST_REQUIRE(parse_formatted_number(text, ',').has_value(), text);
    BOOST_TEST(*parse_formatted_number(text, ',') == number, text);
  }
}

BOOST_AUTO_TEST_CASE(short_decimals_are_exact_at_every_length) {
  const auto parse = [](const std::string& text) {
    // The copy has no spare bytes, so that a sanitizer notices any read beyond it.
    const std::vector<char> copy(text.begin(), text.end());
    const std::string_view view(copy.data(), copy.size());
    double number = 0.0;
    parse_short_decimals({&view, 1}, '.', {&number, 1});
    return number;
  };

  for (std::size_t length = 1; length <= 15; ++length) {
    const std::string digits = std::string("907182635409871").substr(0, length);
    BOOST_TEST(parse(digits) == std::stod(digits), digits);
    for (std::size_t at = 0; at < length; ++at) {
      std::string text = digits;
      for (const char other : {',', '/', ':', ' ', '\0', '\xb5'}) {
        text[at] = other;
        BOOST_TEST(std::isnan(parse(text)), text);
      }

      text[at] = '.';
      if (at + 1 == length) continue;
      BOOST_TEST(parse(text) == std::stod(text), text);
      BOOST_TEST(parse("-" + text) == -std::stod(text), text);
      for (std::size_t second = at + 1; second < length; ++second) {
        BOOST_TEST(std::isnan(parse(std::string(text).replace(second, 1, "."))), text);
      }
    }
  }
  for (const char* text : {"", "-", ".", "5.", "--5", "1234567890123456"}) {
    BOOST_TEST(std::isnan(parse(text)), text);
  }
  BOOST_TEST(std::signbit(parse("-0")));
}

BOOST_AUTO_TEST_CASE(ambiguous_text_is_not_a_number) {
  using namespace std::string_view_literals;
  for (const auto text :
       {""sv,    "-"sv,      "%"sv,          "$"sv,     "()"sv,    "--5"sv,       "(-5)"sv,
        "2,5"sv, "1,2345"sv, "1234,567"sv,   "0,123"sv, "1,23"sv,  "1,234 567"sv, "1.234.567"sv,
        "5 6"sv, "5%%"sv,    "$5€"sv,        "0x10"sv,  "1e400"sv, "inf"sv,       "-inf"sv,
        "nan"sv, "5\0"sv,    "2024-01-05"sv, "1:30"sv,  "12 km"sv, "e5"sv}) {
    BOOST_TEST(!parse_formatted_number(text, '.').has_value(), text);
  }
  for (const auto text : {"1.5"sv, "0.123"sv, "1,2,3"sv, "10.0.0.1"sv, "31.12.2024"sv}) {
    BOOST_TEST(!parse_formatted_number(text, ',').has_value(), text);
  }
}

BOOST_AUTO_TEST_CASE(pandas_na_strings_and_bare_punctuation_are_missing_values) {
  for (const std::string_view text :
       {"",           "  ",      "NA",   "na",   "N/A",  "n/a",      "NaN",    "nan",    "-nan",
        "null",       "NULL",    "None", "<NA>", "#N/A", "#N/A N/A", "#NA",    "1.#IND", "-1.#QNAN",
        "0000-00-00", "#DIV/0!", "-",    "--",   "?",    ".",        "\u2013", " NA "}) {
    BOOST_TEST(is_missing(text), text);
  }
  for (const std::string_view text : {"0", "no", "Nana", "inf", "unknown", "\u00e4", "#5", "$-"}) {
    BOOST_TEST(!is_missing(text), text);
  }
}

BOOST_AUTO_TEST_CASE(unit_is_the_suffix_after_a_number) {
  // The '|' marks where the unit should start.
  for (const std::string& text : split_words("194 |m²;194 |m2;1,234.5 |kWh;1 234 |km;5|ms;55|\";-3 "
                                             "|°C;3 |of 5;5|;|;A5|;5-7|;room 5 left|;5 |",
                                             ';')) {
    const std::size_t bar = text.find('|');
    BOOST_TEST(find_unit(std::string(text).erase(bar, 1)) == text.substr(bar + 1), text);
  }
  BOOST_TEST(find_unit("12 months") == "month");
  BOOST_TEST(parse_formatted_number(strip_unit("1,234.5 kWh", "kWh")).value() == 1234.5);
  BOOST_TEST(parse_formatted_number(strip_unit("1 month", "month")).value() == 1);
  BOOST_TEST(parse_formatted_number(strip_unit("12 months", "month")).value() == 12);
  BOOST_TEST(parse_formatted_number(strip_unit("12", "month")).value() == 12);
  BOOST_TEST(!parse_formatted_number(strip_unit("12 days", "month")).has_value());
}

BOOST_AUTO_TEST_CASE(quoted_values_escape_control_characters) {
  BOOST_TEST(quote_value(std::string_view("a\0\x1b\u00e4", 5)) == "\"a\\x00\\x1b\u00e4\"");
  BOOST_TEST(quote_value(std::string(40, 'x')) == "\"" + std::string(32, 'x') + "…\"");
}

BOOST_AUTO_TEST_CASE(quoted_values_are_valid_utf8) {
  BOOST_TEST(quote_value("a€b", 3) == "\"a…\"");
  BOOST_TEST(quote_value("a€b", 4) == "\"a€…\"");
  BOOST_TEST(quote_value("f\xfcr \xe2\x82") == R"("f\xfcr \xe2\x82")");
  BOOST_TEST(quote_value("\xed\xa0\x80\xc0\x80") == R"("\xed\xa0\x80\xc0\x80")");
  BOOST_TEST(quote_value("€\u200b") == R"("€\u200b")");
}

constexpr double k21August2024 = 19956;  // `date -ud 2024-08-21 +%s` divided by 86,400

BOOST_AUTO_TEST_CASE(common_date_formats_are_parsed) {
  for (const std::string_view text : {"2024-08-21",
                                      "2024/8/21",
                                      "2024.08.21",
                                      "21.08.2024",
                                      "21.8.2024",
                                      " 21.08.24 ",
                                      "21 Aug 2024",
                                      "21 august 2024",
                                      "21. August 2024",
                                      "Aug 21, 2024",
                                      "August 21 2024",
                                      "21-Aug-2024",
                                      "21-AUG-24",
                                      "2024-08-21T00:00:00Z",
                                      "2024-08-21 00:00:00.000",
                                      "20240821",
                                      "2024年8月21日",
                                      "2024년 8월 21일 00:00",
                                      "2024. 8. 21.",
                                      "21. 8. 2024."}) {
    for (const DateOrder order : {DateOrder::kBySeparator, DateOrder::kDayFirst}) {
      BOOST_TEST_REQUIRE(parse_date(text, order).has_value(), text);
      BOOST_TEST(*parse_date(text, order) == k21August2024, text);
    }
  }
  for (const std::string_view text :
       {"2024-08", "August 2024", "Aug-2024", "8/2024", "2024年8月"}) {
    BOOST_TEST(parse_date(text, DateOrder::kBySeparator).value() == k21August2024 - 20, text);
  }
  BOOST_TEST(parse_date("1969-12-31", DateOrder::kBySeparator).value() == -1);
  BOOST_TEST(parse_date("1/1/70", DateOrder::kBySeparator).value() == 0);
  BOOST_TEST(parse_date("1/1/68", DateOrder::kBySeparator).value() > k21August2024);
}

BOOST_AUTO_TEST_CASE(date_order_applies_to_slashes_and_hyphens) {
  for (const std::string_view text : {"3/4/2026", "3-4-2026", "03/04/26"}) {
    const double fourth_of_march = parse_date("2026-03-04", DateOrder::kBySeparator).value();
    BOOST_TEST(parse_date(text, DateOrder::kBySeparator).value() == fourth_of_march, text);
    BOOST_TEST(parse_date(text, DateOrder::kDayFirst).value() == fourth_of_march + 30, text);
  }
  BOOST_TEST(!parse_date("21/8/2024", DateOrder::kBySeparator).has_value());
  BOOST_TEST(!parse_date("8/21/2024", DateOrder::kDayFirst).has_value());
}

BOOST_AUTO_TEST_CASE(times_are_fractions_of_a_day) {
  const std::pair<std::string_view, double> times[] = {
      {"06:00", 6},           {"6:00 AM", 6},      {"12:30 am", 0.5},       {"12:30pm", 12.5},
      {"18:00:36.00", 18.01}, {"18:00+02:00", 16}, {"18:00:00-0130", 19.5}, {"18:00 UTC", 18}};
  for (const auto& [text, hours] : times) {
    BOOST_TEST_REQUIRE(parse_date(text, DateOrder::kBySeparator).has_value(), text);
    BOOST_TEST(*parse_date(text, DateOrder::kBySeparator) == hours / 24.0,
               boost::test_tools::tolerance(1e-12));
    const auto with_day = parse_date("21.08.2024 " + std::string(text), DateOrder::kBySeparator);
    BOOST_TEST(with_day.value() == k21August2024 + hours / 24.0,
               boost::test_tools::tolerance(1e-12));
  }
}

BOOST_AUTO_TEST_CASE(the_timestamps_of_browsers_mail_and_http_are_parsed) {
  const double expected = parse_date("2022-07-28 17:27:43", DateOrder::kBySeparator).value();
  for (const std::string_view text :
       {"7/28/2022, 5:27:43 PM", "7/28/2022  5:27:43  PM", "7/28/2022, 5:27:43\u202fPM",
        "28.07.2022, 17:27:43", "2022-07-28 17:27:43 CET", "2022-07-28\u00a017:27:43",
        "Thu, 28 Jul 2022 17:27:43 GMT", "Thu, 28 Jul 2022 19:27:43 +0200 (CEST)",
        "Thursday, 28-Jul-22 17:27:43 GMT", "Thu Jul 28 17:27:43 2022",
        "Thu Jul 28 17:27:43 +0000 2022", "Thu Jul 28 05:27:43 PM EDT 2022",
        "Thu Jul 28 2022 19:27:43 GMT+0200 (Central European Summer Time)",
        "Thursday, July 28, 2022 at 5:27:43 PM"}) {
    BOOST_TEST(parse_date(text, DateOrder::kBySeparator).value_or(0) == expected, text);
  }
  BOOST_TEST((parse_date("Sun Nov  6 08:49:37 1994", DateOrder::kBySeparator) ==
              parse_date("1994-11-06 08:49:37", DateOrder::kBySeparator)));
}

BOOST_AUTO_TEST_CASE(only_two_different_leading_numbers_depend_on_the_date_order) {
  for (const std::string_view text :
       {"", "2024-03-01", "01/01/2024", "1 Mar 2024", "3/2024", "13/14/2024", "1.5", "14:30"}) {
    BOOST_TEST(!find_day_and_month(text, DateOrder::kBySeparator), text);
  }
  BOOST_TEST(!find_day_and_month("24/03/01", DateOrder::kYearFirst));

  const auto find_only_order = [](std::string_view text) {
    return find_day_and_month(text, DateOrder::kYearFirst).value().only_order;
  };
  BOOST_TEST(!find_only_order("Fri 1/3/2024, 14:30"));
  BOOST_TEST((find_only_order("23-09-2024") == DateOrder::kDayFirst));
  BOOST_TEST((find_only_order("9.23.2024") == DateOrder::kMonthFirst));
}

BOOST_AUTO_TEST_CASE(durations_are_seconds) {
  const std::pair<std::string_view, double> durations[] = {{"PT0.5S", 0.5},
                                                           {"P1DT1H1M1S", 90'061},
                                                           {"-PT2M", -120},
                                                           {"PT-1e3S", -1000},
                                                           {"P-1DT23H0M0S", -3600},
                                                           {"1 day", 86'400},
                                                           {"2 days 01:30:00", 178'200},
                                                           {"-1 days +23:00:00", -3600}};
  for (const auto& [text, seconds] : durations) {
    BOOST_TEST(parse_seconds(text).value_or(0) == seconds, text);
  }
  for (const std::string& text :
       split_words("|5|P|PT|P1M|PT5|PTS|PTinfS|a day|2 days ago|01:30", '|')) {
    BOOST_TEST(!parse_seconds(text).has_value(), text);
  }
}

BOOST_AUTO_TEST_CASE(ambiguous_text_is_not_a_date) {
  for (const std::string& text : split_words(
           "|2024|20240832|18990821|202408211|2024082|20240821.5|2024年|24年8月21日|2024年13月|"
           "30.2.2024|31.12|12/24|2024-13-01|2024-00-10|10.0.0.1|1.2.24|078-05-1120|"
           "21 08 2024|1,2,2024|Monday|May|Ma 2024|2024-08-21 25:00|2024-08-21x|24:00|1:5|5:60|"
           "13:00 PM|12:30 +|Aug Aug 2024|21 8 Aug|+1-2-2024|Monday,|Mon 5|2024-08-21,|"
           "2024-08-21, 7|10:30 LHR|10:30 (late)|May 5 2|May 5 10:30 24",
           '|')) {
    BOOST_TEST(!parse_date(text, DateOrder::kBySeparator).has_value(), text);
    BOOST_TEST(!parse_date(text, DateOrder::kDayFirst).has_value(), text);
  }
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace
}  // namespace hogwild::sgd
