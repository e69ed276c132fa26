#include "http/text.hpp"

#include <boost/json.hpp>
#include <boost/test/unit_test.hpp>
#include <cmath>
#include <random>

#include "http/json.hpp"
#include "http/numbers.hpp"

namespace hogwild::http {
namespace {

BOOST_AUTO_TEST_SUITE(texts)

using namespace std::chrono;

/// The texts of `numbers`, with a comma after each one.
std::string all(auto text_of, std::initializer_list<double> numbers) {
  std::string texts;
  for (const double number : numbers) texts += text_of(number) + ',';
  return texts;
}

BOOST_AUTO_TEST_CASE(numbers_and_durations_are_short) {
  BOOST_TEST(all([](double x) { return number_text(x); },
                 {1e-4, 0.1, 2e5, 0, -1.5, 1e-9, 1e300, NAN, -INFINITY}) ==
             "0.0001,0.1,200000,0,-1.5,1e-09,1e+300,null,null,");
  BOOST_TEST(all(rounded_text, {0.123456789, 1234567.8, 99999.5, 0, NAN}) ==
             "0.123457,1234568,99999.5,0,-,");
  BOOST_TEST(all([](double x) { return short_number(x); },
                 {0, 950, 999.99, 12345, 9.996e6, 4.5e11, NAN}) ==
             "0,950,1.00 k,12.3 k,10.0 M,450 G,-,");
  BOOST_TEST(short_number(950, "B") + ',' + short_number(1.2e6, "B") == "950 B,1.20 MB");
  BOOST_TEST(percent_text(0.94416) + ',' + percent_text(NAN) == "94.42 %,-");
  BOOST_TEST(all(tick_text, {1e-17, 2500, 12500, -3e6}) == "0,2500,12.5k,-3M,");
  BOOST_TEST(all(short_duration, {0.26, 59.4, 59.6, 192.4, 11100, 187200, INFINITY}) ==
             "0.3 s,59 s,1 min 00 s,3 min 12 s,3 h 05 min,2 d 04 h,-,");
  BOOST_TEST(all([](double x) { return age_text(seconds(std::lround(x))); },
                 {-1, 45, 750, 11100, 187200}) == "0s,45s,12m30s,3h05m,2d04h,");
}

/// Checks that `parse` reads each of `right` as its value, and refuses each of `wrong`.
template <typename Value>
void check(std::optional<Value> (*parse)(std::string_view),
           std::initializer_list<std::pair<std::string_view, std::type_identity_t<Value>>> right,
           std::initializer_list<std::string_view> wrong) {
  for (const auto& [text, value] : right) BOOST_TEST((parse(text) == value), text);
  for (const std::string_view text : wrong) BOOST_TEST(!parse(text).has_value(), text);
}

BOOST_AUTO_TEST_CASE(each_parser_reads_the_whole_text_or_fails) {
  check(parse_duration,
        {{"250us", 250us},
         {"1.5s", 1500ms},
         {"2m", 2min},
         {"1h", 1h},
         {"1e300h", Duration(1LL << 53)}},
        {"", "60", "s", "-1s", "1 s", "1S", "1sec", "1s1ms", "nan s", "infs", "1e999s", "0x1s",
         "1m "});
  check(parse_bandwidth,
        {{"200Mbit", 200'000'000}, {"1.5Gbit", 1'500'000'000}, {"64kbit", 64'000}, {"9bit", 9}},
        {"", "1", "1MB", "1Mb", "1mbit", "-1Mbit", "Mbit", "1Gibit"});
  check(parse_number, {{"1e-4", 1e-4}, {"-.5", -0.5}},
        {"", "x", "1x", " 1", "1 ", "nan", "inf", "1e999", "1,5", "+1"});
}

BOOST_AUTO_TEST_CASE(durations_and_rates_read_back_as_themselves) {
  for (const std::string text : {"1m", "90s", "5ms", "0ns"}) {
    BOOST_TEST(duration_text(parse_duration(text).value()) == text);
  }
  for (const std::string text : {"1Gbit", "200500kbit", "999bit", "0bit"}) {
    BOOST_TEST(bandwidth_text(parse_bandwidth(text).value()) == text);
  }
  std::mt19937_64 random(3);
  for (int i = 0; i < 10'000; ++i) {
    const Duration duration(static_cast<std::int64_t>(random() % 1'000'000'000'000U));
    BOOST_TEST_REQUIRE((parse_duration(duration_text(duration)) == duration));
  }
}

BOOST_AUTO_TEST_CASE(every_double_reads_back_as_itself) {
  std::mt19937_64 random(1);
  for (int i = 0; i < 10'000; ++i) {
    const auto number = std::bit_cast<double>(random());
    if (!std::isfinite(number)) continue;
    BOOST_TEST_REQUIRE(std::strtod(number_text(number).c_str(), nullptr) == number);
  }
}

BOOST_AUTO_TEST_CASE(dates_are_those_of_the_standards) {
  BOOST_TEST(http_date(sys_days(1994y / November / 6) + 8h + 49min + 37s) ==
             "Sun, 06 Nov 1994 08:49:37 GMT");
  BOOST_TEST(iso_8601(WallTime(-1ms)) == "1969-12-31T23:59:59.999Z");
  BOOST_TEST(iso_8601(WallTime(7ms)) == "1970-01-01T00:00:00.007Z");
}

BOOST_AUTO_TEST_CASE(tables_align_characters_and_numbers_to_the_right) {
  BOOST_TEST(table_text({"name", "updates"}, {{"a", "5"}, {"b", ""}, {"node-10", "12345678"}}) ==
             "name      updates\n"
             "a               5\n"
             "b               -\n"
             "node-10  12345678\n");
  BOOST_TEST(table_text({}, {{"éé", "x"}, {"abc", ""}, {"c"}}) == "éé   x\nabc  -\nc\n");
}

BOOST_AUTO_TEST_CASE(screen_is_cut_to_the_terminal_by_characters_not_bytes) {
  BOOST_TEST(clipped("abcdef\nab\nx\n", 3, 2) == "abc\nab\n");
  BOOST_TEST(clipped("äöü…\n", 3, 9) == "äöü\n");
  BOOST_TEST(clipped("no end", 80, 1) == "no end\n");
  BOOST_TEST(clipped("a\n\nb", 1, 9) == "a\n\nb\n");
}

BOOST_AUTO_TEST_CASE(terminal_commands_in_names_are_defused) {
  BOOST_TEST(printable("a\x1b[31m\r\n\x7f") == "a?[31m???");
  BOOST_TEST(printable("\xc2\x9b"
                       "2J") == "?2J");  // U+009B begins a command too.
  BOOST_TEST(printable("caf\xc3\xa9 \xc2\xa0") == "caf\xc3\xa9 \xc2\xa0");
}

BOOST_AUTO_TEST_CASE(valid_utf8_stays_as_it_is) {
  for (const std::string text : {"", "abc", "\xc3\xa9", "\xe2\x82\xac", "\xf0\x9f\x90\x97",
                                 "\xef\xbf\xbf", "\xf4\x8f\xbf\xbf", "\xed\x9f\xbf"}) {
    BOOST_TEST(valid_utf8(text) == text);
  }
}

// RFC 3629, 3 and 4: overlong forms, surrogates, values above U+10FFFF and cut sequences are not
// UTF-8.
BOOST_AUTO_TEST_CASE(each_wrong_byte_becomes_one_replacement_character) {
  const std::string mark = "\xef\xbf\xbd";
  BOOST_TEST(valid_utf8("\xc0\xaf") == mark + mark);
  BOOST_TEST(valid_utf8("\xe0\x80\xaf") == mark + mark + mark);
  BOOST_TEST(valid_utf8("\xed\xa0\x80") == mark + mark + mark);
  BOOST_TEST(valid_utf8("\xf4\x90\x80\x80") == mark + mark + mark + mark);
  BOOST_TEST(valid_utf8("\xf0\x80\x80\x80") == mark + mark + mark + mark);
  BOOST_TEST(valid_utf8("a\xe2\x82") == "a" + mark + mark);
  BOOST_TEST(valid_utf8("\xe2\x82z") == mark + mark + "z");
  BOOST_TEST(valid_utf8("\x80") == mark);
}

BOOST_AUTO_TEST_CASE(json_is_in_order_without_blanks_and_escaped) {
  const std::string text = R"({"b":[1,2.5,null,true],"a":{},"c":[],"d":"a\"\\\n\u0001"})";
  BOOST_TEST(json_text(parse_json(text)) == text);
}

BOOST_AUTO_TEST_CASE(random_bytes_become_printable_text_and_valid_json) {
  std::mt19937 random(2);
  for (int i = 0; i < 2'000; ++i) {
    std::string bytes(random() % 20, '\0');
    for (char& byte : bytes) byte = static_cast<char>(random());
    BOOST_TEST_REQUIRE(std::ranges::none_of(printable(bytes), is_control));
    const auto value = parse_json(json_text(boost::json::string(bytes)));
    BOOST_TEST_REQUIRE(std::string(value.as_string()) == valid_utf8(bytes));
  }
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace
}  // namespace hogwild::http
