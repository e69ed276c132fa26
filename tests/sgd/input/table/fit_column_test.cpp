#include "sgd/input/table/fitting/fit_column.hpp"

#include <fmt/format.h>

#include <boost/test/unit_test.hpp>
#include <functional>
#include <string>
#include <vector>

namespace hogwild::sgd {

BOOST_AUTO_TEST_SUITE(column_fitting)

namespace {

using ValueMaker = std::function<std::string(int)>;

/// Infers the column "c" from the values make(0) to make(199), which start on line 2.
FittedColumn infer(const ValueMaker& make, std::optional<ColumnKind> declared = std::nullopt) {
  std::vector<std::string> texts;
  for (int i = 0; i < 200; ++i) texts.push_back(make(i));
  std::vector<SampledValue> values;
  for (const std::string& text : texts) values.push_back({text, '.', values.size() + 2});
  const DeclaredColumn declaration{.kind = declared.value_or(ColumnKind())};
  return fit_column("c", ColumnProfile::from_values(values, 200), declared ? &declaration : nullptr)
      .value();
}

std::string infer_kind(const ValueMaker& make) {
  return std::string(infer(make).column.traits().name);
}

/// Returns a maker of `invalid` words, followed by numbers with `distinct` different values.
ValueMaker words_then_numbers(int invalid, int distinct) {
  return [=](int i) { return i < invalid ? "many" : fmt::format("{}.5", i % distinct); };
}

}  // namespace

BOOST_AUTO_TEST_CASE(column_of_99_percent_numbers_is_numeric) {
  BOOST_TEST(infer_kind(words_then_numbers(2, 5)) == "numeric");
  BOOST_TEST(infer_kind(words_then_numbers(3, 5)) == "categorical");
  BOOST_TEST(
      infer(words_then_numbers(3, 5)).note ==
      "column \"c\" is not numeric: line 2 has \"many\", but 197 of 200 values are numbers; use "
      "--columns 'c=numeric' to treat the others as missing");
}

BOOST_AUTO_TEST_CASE(ninety_percent_are_enough_if_the_numbers_hardly_repeat) {
  BOOST_TEST(infer_kind(words_then_numbers(20, 200)) == "numeric");
  BOOST_TEST(infer_kind(words_then_numbers(21, 200)) == "categorical");
}

BOOST_AUTO_TEST_CASE(missing_values_do_not_count) {
  BOOST_TEST(infer_kind([](int i) { return i % 50 == 0 ? "7" : "NA"; }) == "numeric");
  BOOST_TEST(
      (infer([](int) { return "?"; }).column == Column{"c", IgnoredColumn{.is_empty = true}}));
}

BOOST_AUTO_TEST_CASE(codes_with_leading_zeros_are_categories) {
  BOOST_TEST(infer_kind([](int i) { return i % 2 == 0 ? "02134" : "10115"; }) == "categorical");
  BOOST_TEST(infer_kind([](int i) { return fmt::format("{:02}", i % 12 + 1); }) == "numeric");
}

BOOST_AUTO_TEST_CASE(row_numbers_and_ids_are_ignored_unless_declared) {
  const auto row_number = [](int i) { return std::to_string(i + 1); };
  BOOST_TEST(infer_kind(row_number) == "ignored");
  BOOST_TEST((infer(row_number, ColumnKind::kNumeric).column.kind() == ColumnKind::kNumeric));
  BOOST_TEST(infer_kind([](int i) { return fmt::format("id_{}", i * 7); }) == "ignored");
  BOOST_TEST(infer_kind([](int i) { return std::to_string(1800 + i); }) == "numeric");
}

BOOST_AUTO_TEST_CASE(short_titles_are_text_but_repeated_phrases_are_categories) {
  BOOST_TEST(infer_kind([](int i) { return fmt::format("red{} shoe{}", i % 10, i % 11); }) ==
             "text");
  BOOST_TEST(infer_kind([](int i) { return i % 2 == 0 ? "New York" : "San Jose"; }) ==
             "categorical");
  BOOST_TEST(infer_kind([](int i) { return fmt::format("这家餐厅的菜非常好吃服务也很好{}", i); }) ==
             "text");
}

BOOST_AUTO_TEST_CASE(a_few_long_values_are_categories_but_texts_with_duplicates_are_not) {
  const auto phrase = [](int i) { return fmt::format("energy efficiency class {}", i); };
  BOOST_TEST(infer_kind([&](int i) { return phrase(i % 25); }) == "categorical");
  BOOST_TEST(infer_kind([&](int i) { return phrase(i < 195 ? i % 5 : i); }) == "categorical");
  BOOST_TEST(infer_kind([&](int i) { return phrase(i / 5); }) == "text");
  BOOST_TEST(infer_kind([&](int i) { return phrase(i < 190 ? 0 : i); }) == "text");
}

BOOST_AUTO_TEST_CASE(the_date_order_is_known_only_if_a_date_shows_it) {
  for (const std::string_view text : {"3/4/2026", "2026-04-13", "13 Apr 2026"}) {
    const FittedColumn unclear = infer([text](int) { return std::string(text); });
    BOOST_TEST(std::get<DateColumn>(unclear.column.reading).is_order_unknown, text);
  }
  const FittedColumn clear = infer([](int i) { return i == 199 ? "13/4/2026" : "3/4/2026"; });
  BOOST_TEST((clear.column == Column{"c", DateColumn{.order = DateOrder::kDayFirst}}));
  BOOST_TEST(clear.note == "");
}

BOOST_AUTO_TEST_CASE(the_position_and_the_century_of_short_years_are_inferred) {
  for (const std::string_view format :
       {"{0:02}/{1:02}/{2:02}", "{1}/{2}/{0:02}", "{2:02}.{1:02}.{0:02}"}) {
    for (const auto& years : {std::pair{2020, 4}, {2005, 20}, {1950, 50}, {1925, 85}, {2025, 31}}) {
      const auto write = [&](std::string_view form, int i, int modulus) {
        return fmt::format(fmt::runtime(form), (years.first + i % years.second) % modulus,
                           3 + i % 7, 1 + i % 29);
      };
      const FittedColumn inferred = infer([&](int i) { return write(format, i, 100); });
      BOOST_TEST(inferred.note.contains(fmt::format("read as {}-03-01", years.first)),
                 inferred.note);
      for (int i = 0; i < years.second; ++i) {
        BOOST_TEST((inferred.column.parse(write(format, i, 100), '.') ==
                    parse_date(write("{}-{}-{}", i, 10'000), DateOrder::kYearFirst)));
      }
    }
  }
}

BOOST_AUTO_TEST_CASE(a_field_that_is_always_one_is_the_day) {
  const std::pair<std::string_view, DateOrder> cases[] = {
      {"{0}-{1:02}-01", DateOrder::kYearFirst},
      {"01/{1:02}/{0}", DateOrder::kDayFirst},
      {"01.{1:02}.{0}", DateOrder::kDayFirst},
      {"{1:02}/01/{0}", DateOrder::kMonthFirst}};
  for (const auto& [format, order] : cases) {
    const std::string_view form = format;
    const FittedColumn inferred =
        infer([form](int i) { return fmt::format(fmt::runtime(form), 14 + i % 11, 1 + i % 12); });
    for (const DateOrder stated :
         {DateOrder::kMonthFirst, DateOrder::kDayFirst, DateOrder::kYearFirst}) {
      const DeclaredColumn declared{.kind = ColumnKind::kDate, .date_order = stated};
      BOOST_TEST(declared.matches(inferred.column) == (stated == order), form);
    }
  }
}

BOOST_AUTO_TEST_CASE(knots_are_quantiles_that_a_frequent_value_cannot_crowd_out) {
  ValueSketch values;
  for (int i = 160; i >= 0; --i) values.push_back({static_cast<double>(i), 1});
  const ValueSketch knots = choose_quantiles(values);
  BOOST_TEST_REQUIRE(knots.size() == 17U);
  for (unsigned i = 0; i < knots.size(); ++i) BOOST_TEST(knots[i].value == 10.0 * i);
  values.push_back({0.0, 3039});
  BOOST_TEST(choose_quantiles(values).size() == 9U);
  BOOST_TEST(choose_quantiles({}).empty());
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace hogwild::sgd
