#include "sgd/input/table/recipe/recipe.hpp"

#include <algorithm>
#include <boost/test/unit_test.hpp>
#include <cmath>
#include <map>

#include "sgd/input/table/values/tokenizer.hpp"
#include "tests/sgd/input/table/tables.hpp"

namespace hogwild::sgd {

BOOST_FIXTURE_TEST_SUITE(recipe, Tables)

namespace {

RowBatch transformed(const Recipe& recipe, std::string_view text) {
  return valid(convert_text(recipe, text)).rows;
}

std::string load_error(const Recipe& recipe, std::string_view text) {
  return error_message(convert_text(recipe, text));
}

/// Returns the feature of a word in a line of text.
std::uint32_t at(std::string_view term, unsigned bits = 18) { return hash_to_bucket(term, bits); }

using NamedRow = std::map<std::string, float>;

/// Returns the entries of `row`, with the names that their features have in `table`.
NamedRow name_entries(const LoadedTable& table, const RowBatch& dataset, std::size_t row) {
  NamedRow named;
  for (const auto& [id, value] : entries(dataset, row)) named[table.names.at(id - 1)] = value;
  return named;
}

}  // namespace

// The buckets come from scikit-learn 1.9: HashingVectorizer(n_features=1024, ngram_range=(1, 2)).
BOOST_AUTO_TEST_CASE(common_terms_get_the_tf_idf_of_the_roots_of_their_counts) {
  std::string text;
  for (int i = 0; i < 5; ++i) {
    text += "1\tThe cat sat; the cat ran.\n-1\tA dog sat\n1\tDogs and cats_2 ran ran\n";
  }
  const Recipe recipe = fit_text(text, {.hash_bits = 10, .ngrams = 2}).recipe;
  const double own = std::log(16.0 / 6) + 1;
  const double shared = std::log(16.0 / 11) + 1;  // "sat" and "ran"
  const double norm = std::sqrt(9 * own * own + 2 * shared * shared);
  check_entries(transformed(recipe, text), 0,
                {{0, own / norm},
                 {158, std::sqrt(2) * own / norm},
                 {322, std::sqrt(2) * own / norm},
                 {690, shared / norm},
                 {807, std::sqrt(2) * own / norm},
                 {815, own / norm},
                 {948, shared / norm},
                 {1006, own / norm}});
}

BOOST_AUTO_TEST_CASE(a_short_text_gets_the_minimum_norm_of_its_own_column) {
  std::string text = "label,a,b\n";
  for (int i = 0; i < 5; ++i) text += "yes,aa bb cc dd ff gg hh ii,ee\n";
  const LoadedTable table =
      fit_csv(text, {.columns = {{"a", ColumnKind::kText}, {"b", ColumnKind::kText}}});
  BOOST_TEST((name_entries(table, transformed(table.recipe, "a,b\naa,ee\n"), 0) ==
              NamedRow{{"a:aa", 0.5F}, {"b:ee", 1.0F}}));
}

BOOST_AUTO_TEST_CASE(fitted_recipe_applies_to_new_text) {
  const Recipe recipe =
      fit_text("ham\tgood day\nspam\tgood pills\n\nham\tgood\nham\tgood\nham\tgood\n").recipe;
  BOOST_TEST((recipe.classes == std::vector<std::string>{"ham", "spam"}));
  BOOST_TEST(recipe.document_count == 5U);
  const RowBatch dataset =
      transformed(recipe, "spam\tgood day zebra\r\nno label\n\tempty label\nqueer\tx y\n");
  const double day = std::log(6.0 / 2.0) + 1;    // rare
  const double zebra = std::log(6.0 / 1.0) + 1;  // not in the training text
  check_entries(dataset, 0,
                {{at("good"), 1.0},
                 {at("day"), day / std::hypot(1.0, day)},
                 {at("zebra"), zebra / std::hypot(1.0, zebra)}});
  BOOST_TEST(dataset.label[0] == 2.0);
  BOOST_TEST(std::isnan(dataset.label[1]));
  BOOST_TEST(std::isnan(dataset.label[2]));
  BOOST_TEST(dataset.label[3] == 3.0);  // an unknown class
  BOOST_TEST(dataset.rows.features(3).empty());
}

BOOST_AUTO_TEST_CASE(csv_column_kinds_are_inferred) {
  const std::string_view text =
      "age,work,label,notes,empty\n"
      "20,clerk,yes,\"he said, that it is so\",\n"
      "40,,no,a long way to go home,\n"
      ",clerk,no,what is there to say now,\n";
  const Recipe recipe = fit_csv(text).recipe;
  BOOST_TEST(recipe.label_column == "label");
  BOOST_TEST((recipe.classes == std::vector<std::string>{"no", "yes"}));
  std::vector<Column> columns{
      {"age", NumericColumn{{.mean = 30, .deviation = 10, .range = NumberRange{20, 40}}}},
      {"work", CategoricalColumn{.categories = {"", "clerk"}, .has_all_categories = true}},
      {"notes", TextColumn{.mean_terms = (6 + 5 + 6) / 3.0}},
      {"empty", IgnoredColumn{.is_empty = true}}};
  columns[0].is_rarely_empty = columns[1].is_rarely_empty = true;
  BOOST_TEST((recipe.columns == columns));
  // Test data with an extra column, a different order and no label.
  const RowBatch dataset = transformed(recipe, "more,notes,work,age\n1,,clerk,50\n2,,,\n");
  BOOST_TEST(std::isnan(dataset.label[0]));
  check_entries(dataset, 0, {{0, 2.0}, {find_feature(recipe, "work", "clerk"), 1.0}});
  check_entries(dataset, 1, {{1, 1.0}, {find_feature(recipe, "work", ""), 1.0}});
}

BOOST_AUTO_TEST_CASE(column_kinds_can_be_declared) {
  const LoadedTable table =
      fit_csv("y,zip,x\n1,10115,2\n-1,80331,2\n",
              {.label_column = "y",
               .columns = {{"zip", ColumnKind::kCategorical}, {"x", ColumnKind::kIgnored}}});
  BOOST_TEST(table.recipe.classes.empty());
  BOOST_TEST((table.dataset.label == RowVector<double>{1, -1}));
  check_entries(table.dataset, 0, {{find_feature(table.recipe, "zip", "10115"), 1.0}});
}

BOOST_AUTO_TEST_CASE(numeric_columns_have_their_own_features_even_if_their_names_collide) {
  BOOST_TEST(at("feature_139") == at("feature_266"));
  const LoadedTable table = fit_csv("feature_139,feature_266,label\n1,30,0\n3,10,1\n");
  check_entries(table.dataset, 0, {{0, -1.0}, {1, 1.0}});
  BOOST_TEST(table.dataset.feature_count == 2U);
}

BOOST_AUTO_TEST_CASE(missing_number_sets_the_indicator_of_its_column) {
  const LoadedTable table = fit_csv("a,b,label\n1,,0\n3,10,1\nNA,30,0\n");
  check_entries(table.dataset, 0, {{0, -1.0}, {3, 1.0}});
  check_entries(table.dataset, 2, {{1, 1.0}, {2, 1.0}});
  BOOST_TEST((table.names == Strings{"a", "b", "a=", "b="}));
}

BOOST_AUTO_TEST_CASE(dates_become_day_numbers_in_the_inferred_order) {
  const LoadedTable table =
      fit_csv("since,due,label\n3/4/2026,2026-01-01,0\n21/3/2026,,1\n,2026-01-03,0\n");
  const Recipe& recipe = table.recipe;
  BOOST_TEST((std::get<DateColumn>(recipe.columns[0].reading).order == DateOrder::kDayFirst));
  // The mean is half way between 21 March and 3 April, the deviation 6.5 days.
  const RowBatch dataset = transformed(recipe, "due,since\n02.01.2026,31 Mar 2026\n-,1/4/2026\n");
  BOOST_TEST(
      (name_entries(table, dataset, 0) ==
       NamedRow{
           {"since", 3.5F / 6.5F}, {"since=Tuesday", 1}, {"since=March", 1}, {"due=Friday", 1}}));
  BOOST_TEST(
      (name_entries(table, dataset, 1) ==
       NamedRow{{"since", 4.5F / 6.5F}, {"since=Wednesday", 1}, {"since=April", 1}, {"due=", 1}}));
  BOOST_TEST(load_error(recipe, "due,since\n,4/21/2026\n,21/4/2026\n,22/4/2026\n") ==
             "f:2:2: found \"4/21/2026\" in the date column \"since\"; expected a date such as "
             "2026-08-21, or an empty field");
}

BOOST_AUTO_TEST_CASE(dates_give_their_hour_weekday_and_month) {
  const LoadedTable table = fit_csv("t,label\n2026-03-02 06:00,0\n2026-04-05 18:30,1\n");
  BOOST_TEST((name_entries(table, table.dataset, 0) ==
              NamedRow{{"t", -1}, {"t=hour 6", 1}, {"t=Monday", 1}, {"t=March", 1}}));
  // The value and the missing indicator come first, then 24 hours, 7 weekdays and 12 months.
  check_entries(table.dataset, 1, {{0, 1.0}, {2 + 18, 1.0}, {2 + 24 + 6, 1.0}, {2 + 31 + 3, 1.0}});
}

BOOST_AUTO_TEST_CASE(hours_are_those_of_the_zone_of_their_column) {
  const std::array<std::string, 4> cases[] = {
      // Two times in training, a later time, and its hour.
      {"06:00-07:00", "18:00-06:00", "06:00-06:00", "t=hour 12"},
      {"06:00+05:30", "18:00+05:30", "12:30Z", "t=hour 18"},
      {"06:00Z", "18:00Z", "20:00+02:00[Europe/Rome]", "t=hour 18"},
      {"06:00+01:00[Europe/Rome]", "18:00+01:00[Europe/Rome]", "05:00Z", "t=hour 6"},
      {"06:00-07:00", "18:00+09:00", "06:00-07:00", "t=hour 13"},
      {"06:00", "18:00+09:00", "18:00+09:00", "t=hour 18"}};
  for (const auto& [first, second, later, hour] : cases) {
    const LoadedTable table =
        fit_csv("t,label\n2026-03-02T" + first + ",0\n2026-03-23T" + second + ",1\n");
    const Recipe recipe = *valid(parse_recipe(format_recipe(table.recipe), "recipe"));
    const RowBatch dataset = transformed(recipe, "t\n2026-03-16T" + later + '\n');
    BOOST_TEST(name_entries(table, dataset, 0).contains(hour), later);
  }
}

BOOST_AUTO_TEST_CASE(a_value_of_another_type_is_refused_with_both_types) {
  const std::array<std::string, 4> cases[] = {
      {"PT1S", "2 days 01:00:00", "5", "a number; expected a duration"},
      {"1", "2", "PT1S", "a duration; expected a number"},
      {"2026-03-02", "2026-03-03", "20514", "a number; expected a date without a time zone"},
      {"2026-03-02", "2026-03-03", "06:00", "a time of day without a time zone; expected a date"},
      {"06:00", "07:00", "06:00Z", "in the time zone +00:00; expected a time of day without"},
      {"06:00Z", "07:00Z", "06:00",
       "without a time zone; expected a time of day in the time zone"}};
  for (const auto& [first, second, later, expected] : cases) {
    Recipe recipe = fit_csv("t,label\n" + first + ",0\n" + second + ",1\n").recipe;
    recipe.columns[0].scale()->is_lenient = true;
    const std::string error =
        load_error(*valid(parse_recipe(format_recipe(recipe), "recipe")), "t\n" + later + '\n');
    BOOST_TEST(error.contains(expected), error);
  }
}

BOOST_AUTO_TEST_CASE(dates_outside_the_training_range_are_clamped) {
  const LoadedTable table = fit_csv("t,label\n2026-03-02,0\n2026-04-05,1\n");
  const RowBatch dataset = transformed(table.recipe, "t\n2030-07-01\n2020-04-01\n");
  // A Monday in July and a Wednesday in April: calendar values that training saw are kept.
  BOOST_TEST(
      (name_entries(table, dataset, 0) == NamedRow{{"t", 1}, {"t=Monday", 1}, {"t=April", 1}}));
  BOOST_TEST(
      (name_entries(table, dataset, 1) == NamedRow{{"t", -1}, {"t=Monday", 1}, {"t=April", 1}}));
}

BOOST_AUTO_TEST_CASE(cross_is_the_product_of_two_columns) {
  const LoadedTable table = fit_csv(
      "x,y,c,d,label\n1,30,p,u,0\n3,10,q,v,1\n,10,p,v,0\n2,30,q,u,1\n2,,q,u,1\n2,,q,u,1\n2,,q,u,"
      "1\n2,,q,u,1\n2,,q,u,1\n",
      {.crosses = {"x:y", "x:c", "c:d"}});
  // x has the mean 2 and the deviation 0.5, and y has 20 and 10.
  BOOST_TEST((name_entries(table, table.dataset, 0) == NamedRow{{"x", -2},
                                                                {"y", 1},
                                                                {"c=p", 1},
                                                                {"d=u", 1},
                                                                {"x:y", -2},
                                                                {"x:c=p", -2},
                                                                {"c:d=p*u", 1}}));
  BOOST_TEST((
      name_entries(table, table.dataset, 1) ==
      NamedRow{
          {"x", 2}, {"y", -1}, {"c=q", 1}, {"d=v", 1}, {"x:y", -2}, {"x:c=q", 2}, {"c:d=q*v", 1}}));
  BOOST_TEST((name_entries(table, table.dataset, 2) ==
              NamedRow{{"x=", 1}, {"y", -1}, {"c=p", 1}, {"d=v", 1}, {"c:d=p*v", 1}}));
}

BOOST_AUTO_TEST_CASE(cross_with_a_date_has_its_trend_and_its_calendar) {
  const LoadedTable table =
      fit_csv("d,c,label\n2024-01-01,p,0\n2024-01-03,q,1\n,q,1\n", {.crosses = {"d:c"}});
  const NamedRow row = name_entries(table, table.dataset, 1);
  BOOST_TEST(row.at("d:c=q") == row.at("d"));
  BOOST_TEST(row.at("d:c=Wednesday*q") == 1.0F);
  BOOST_TEST((name_entries(table, table.dataset, 2) == NamedRow{{"d=", 1}, {"c=q", 1}}));
}

BOOST_AUTO_TEST_CASE(bins_have_round_edges_and_a_frequent_value_fills_only_one) {
  const auto find_edges = [](const ValueSketch& histogram, unsigned bins) {
    Factor factor{0, FactorView::kBins, bins};
    factor.fit({.histogram = histogram});
    return factor.points;
  };
  BOOST_TEST((find_edges({{0.11, 1}, {0.27, 1}, {0.34, 1}, {9, 1}}, 2) == std::vector{0.3}));
  BOOST_TEST((find_edges({{-1, 1}, {0, 90}, {1, 1}, {970, 1}}, 4) == std::vector{0.0, 1.0, 500.0}));
  BOOST_TEST((find_edges({{0, 96}, {1, 1}, {2, 1}, {3, 1}, {4, 1}}, 3) == std::vector{1.0, 3.0}));
  BOOST_TEST(find_edges({{5, 10}}, 8).empty());
  BOOST_TEST(find_edges({}, 8).empty());
}

BOOST_AUTO_TEST_CASE(a_value_is_found_after_it_was_rounded_to_a_float_but_a_code_is_exact) {
  const Factor factor{.view = FactorView::kValues, .points = {0.1, 0.7, 1e9}};
  BOOST_TEST(factor.find_level(0.1F) == 0U);
  BOOST_TEST(factor.find_level(0.7F) == 1U);
  BOOST_TEST((Factor{0, FactorView::kBins, 4, factor.points}.find_level(0.7F) == 2U));
  BOOST_TEST(factor.find_level(1e9) == 2U);
  BOOST_TEST(factor.find_level(kMissingNumber) == 3U);
  for (const double unseen : {0.0, 0.5, 1e9 + 1}) {
    BOOST_TEST(factor.find_level(unseen) == Factor::kNoLevel);
  }
}

BOOST_AUTO_TEST_CASE(pieces_of_words_keep_their_punctuation_and_whole_characters) {
  std::string pieces;
  CharacterTokenizer().for_each(" I\tÖl€ ",
                                [&](std::string_view piece) { (pieces += piece) += '|'; });
  BOOST_TEST(pieces == " i | öl|öl€|l€ | öl€|öl€ |");
}

BOOST_AUTO_TEST_CASE(cross_needs_two_existing_columns_that_are_not_text) {
  const auto cross_error = [this](const std::string& cross) {
    return error_message(try_fit({.format = InputFormat::kTable, .crosses = {cross}},
                                 "a,t,label\n1,a text of many words,0\n"));
  };
  BOOST_TEST(cross_error("a:b") == "f: --cross a:b: expected A:B, where A and B are among a, t");
  BOOST_TEST(cross_error("a:t").starts_with("f: --cross a:t: column \"t\" is text"));
}

BOOST_AUTO_TEST_CASE(numbers_may_have_a_unit_if_it_is_always_the_same) {
  const Recipe recipe = fit_csv("area,size,label\n10 m²,1 km,0\n30 m²,2 m,1\n,3 km,0\n").recipe;
  BOOST_TEST(std::get<NumericColumn>(recipe.columns[0].reading).unit == "m²");
  BOOST_TEST((recipe.columns[1].kind() == ColumnKind::kCategorical));
  check_entries(transformed(recipe, "area,size\n40 m²,\n"), 0, {{0, 2}});
  BOOST_TEST(load_error(recipe, "area,size\n40 ha,\n").starts_with("f:2:1: found \"40 ha\""));
}

BOOST_AUTO_TEST_CASE(invalid_value_in_a_declared_numeric_column_is_missing) {
  const LoadedTable table =
      fit_csv("a,label\n1,0\nk. A.,0\n3,1\n", {.columns = {{"a", ColumnKind::kNumeric}}});
  BOOST_TEST(
      table.notes.back() ==
      "column \"a\": 1 of 3 values are not numbers and are treated as missing, such as \"k. A.\" "
      "in line 3");
  const RowBatch dataset = transformed(table.recipe, "a\nother\n4\n");
  check_entries(dataset, 0, {{1, 1.0}});
  check_entries(dataset, 1, {{0, 2.0}});
}

BOOST_AUTO_TEST_CASE(blank_line_of_text_is_a_row_in_prediction) {
  const LoadedTable table = fit_text("ham\tgood day\n\nspam\tpills\n");
  BOOST_TEST(table.dataset.row_count() == 2U);
  BOOST_TEST(transformed(table.recipe, "ham\tgood day\n\nspam\tpills\n").row_count() == 3U);
}

BOOST_AUTO_TEST_CASE(a_number_is_centred_only_with_an_intercept_and_if_most_values_are_not_zero) {
  const std::string_view text = "count,size,label\n0,1,0\n0,2,1\n3,6,1\n";
  BOOST_TEST(fit_csv(text).recipe.columns[0].scale()->mean == 0.0);
  BOOST_TEST(fit_csv(text).recipe.columns[1].scale()->mean == 3.0);
  BOOST_TEST(fit_csv(text, {.has_intercept = false}).recipe.columns[1].scale()->mean == 0.0);
}

BOOST_AUTO_TEST_CASE(category_without_a_weight_is_not_reported_as_unseen) {
  Recipe recipe = fit_csv("town,label\nUlm,0\nBonn,1\n").recipe;
  recipe.unweighted_features = {find_feature(recipe, "town", "Bonn")};
  const std::vector<std::uint32_t> weighted{find_feature(recipe, "town", "Ulm")};
  const ConvertedChunk converted =
      valid(convert_text(recipe, "town\nUlm\nBonn\nKiel\n", {.model_features = weighted}));
  BOOST_TEST((
      describe_novel_values(recipe, converted.stats) ==
      Strings{
          "column \"town\": 1 of 3 values did not occur in training, such as \"Kiel\" in line 4"}));
}

BOOST_AUTO_TEST_CASE(a_missing_category_is_unseen_only_if_training_had_none) {
  const auto list_warnings = [this](const std::string& other) {
    const Recipe recipe = fit_csv("town,label\nUlm,0\n" + other + ",1\n").recipe;
    const std::vector<std::uint32_t> weighted{0, 1};
    const ConvertedChunk converted =
        valid(convert_text(recipe, "town,label\nUlm,0\n,1\n", {.model_features = weighted}));
    return describe_novel_values(recipe, converted.stats);
  };
  BOOST_TEST(list_warnings("NA").empty());
  BOOST_TEST(list_warnings("Bonn").at(0) ==
             R"(column "town": 1 of 2 values did not occur in training, such as "" in line 3)");
}

BOOST_AUTO_TEST_CASE(features_have_the_names_of_columns_values_and_words) {
  LoadedTable table = fit_csv(
      "label,age,town,note,id\nyes,1,Ulm,\"Good work, nice\",a\nno,2,Bonn,bad work and late,b\n"
      "no,3,Ulm,good good good good,c\n",
      {.columns = {{"id", ColumnKind::kIgnored}}});
  BOOST_TEST(table.names[find_feature(table.recipe, "town", "Ulm")] == "town=Ulm");
  BOOST_TEST(table.names[find_feature(table.recipe, "note", "late")] == "note:late");
  std::erase(table.names, "");
  std::ranges::sort(table.names);
  BOOST_TEST(
      (table.names == Strings{"age", "age=", "note:and", "note:bad", "note:good", "note:late",
                              "note:nice", "note:work", "town=Bonn", "town=Ulm"}));
}

BOOST_AUTO_TEST_CASE(a_label_is_missing_if_the_numbers_spell_missing_values_like_it) {
  const auto classes = [this](std::string_view rows, Strings declared = {}) {
    return fit_csv("x,label\n" + std::string(rows), {.needs_labels = true, .classes = declared})
        .recipe.classes;
  };
  BOOST_TEST((classes("1,f\n2,m\n3,NA\nNA,f\n") == Strings{"f", "m"}));
  BOOST_TEST((classes("1,EU\n2,US\n3,NA\n?,EU\n") == Strings{"EU", "NA", "US"}));
  BOOST_TEST((classes("1,+\n2,-\n-,+\n") == Strings{"+", "-"}));
  BOOST_TEST((classes("1,f\n2,m\n3,NA\nNA,f\n", {"NA", "f", "m"}) == Strings{"NA", "f", "m"}));
  // The rule holds for later rows, also if no training label was missing.
  const Recipe recipe = fit_csv("x,label\n1,f\n2,m\nNA,f\n").recipe;
  BOOST_TEST(std::isnan(transformed(recipe, "x,label\n1,NA\n").label.at(0)));
}

BOOST_AUTO_TEST_CASE(the_earliest_error_is_reported_whatever_its_column) {
  const Recipe recipe = fit_csv("a,b,label\n1,2,0\n3,4,1\n").recipe;
  BOOST_TEST(load_error(recipe, "a,b\n1,2\n1,x\ny,2\n1,2,3\n").starts_with("f:3:3: found \"x\""));
}

BOOST_AUTO_TEST_CASE(most_frequent_name_wins_a_hash_collision) {
  const std::string_view text = "a\trare common\nb\tcommon words\na\tcommon\nb\tcommon\n";
  BOOST_TEST(fit_text(text, {.hash_bits = 1}).names[at("common", 1)] == "common");
  // The winner may be longer or shorter than the name that it replaces.
  const auto name_winner = [this](const std::string& first, const std::string& winner) {
    BOOST_TEST_REQUIRE(at(first, 1) == at(winner, 1));
    const std::string rows = "a\t" + first + "\nb\t" + winner + "\na\t" + winner + "\n";
    return fit_text(rows, {.hash_bits = 1}).names[at(winner, 1)];
  };
  BOOST_TEST(name_winner("ox", "caterpillar") == "caterpillar");
  BOOST_TEST(name_winner("caterpillar", "ox") == "ox");
}

BOOST_AUTO_TEST_CASE(long_names_are_truncated_between_characters) {
  const std::string word = std::string(97, 'x') + "änd";
  const LoadedTable table =
      fit_csv("label,c\nyes," + word + "\n", {.columns = {{"c", ColumnKind::kText}}});
  BOOST_TEST(table.names.back() == "c:" + std::string(97, 'x'));
}

BOOST_AUTO_TEST_CASE(categories_have_their_own_features_and_unknown_values_have_none) {
  const LoadedTable table = fit_csv("c,label\nb %,0\n,1\n=a,0\nb %,1\n",
                                    {.hash_bits = 1, .columns = {{"c", ColumnKind::kCategorical}}});
  BOOST_TEST((table.recipe.columns[0].list_levels() == Strings{"", "=a", "b %"}));
  BOOST_TEST((*valid(parse_recipe(format_recipe(table.recipe), "r")) == table.recipe));
  check_entries(table.dataset, 0, {{2, 1.0}});
  check_entries(table.dataset, 1, {{0, 1.0}});
  check_entries(transformed(table.recipe, "c\nnew\n"), 0, {});
}

BOOST_AUTO_TEST_CASE(rarest_categories_beyond_the_limit_are_hashed_with_a_note) {
  std::string text = "c,label\na,0\n";
  for (std::size_t i = 0; i < 2 * kMaxCategories; ++i) text += 'v' + std::to_string(i / 2) + ",1\n";
  const LoadedTable table = fit_csv(text, {.columns = {{"c", ColumnKind::kCategorical}}});
  const std::uint32_t hashed = find_feature(table.recipe, "c", "a");
  BOOST_TEST(hashed >= kMaxCategories);
  check_entries(table.dataset, 0, {{hashed, 1.0}});
  check_entries(transformed(table.recipe, "c\na\n"), 0, {{hashed, 1.0}});
  BOOST_TEST(table.notes.back().starts_with(
      "some categories are hashed, and may share a weight: c (1 of 20001 rows)"));
}

BOOST_AUTO_TEST_CASE(curve_is_flat_beyond_its_reach_and_takes_the_mean_for_a_missing_value) {
  const Recipe recipe =
      fit_csv("x,flag,label\n1,0,0\n2,1,1\n3,1,0\n", {.has_splines = true}).recipe;
  BOOST_TEST(
      (std::get<NumericColumn>(recipe.columns[0].reading).knots == std::vector<double>{1, 2, 3}));
  BOOST_TEST(std::get<NumericColumn>(recipe.columns[1].reading).knots.empty());
  BOOST_TEST((*valid(parse_recipe(format_recipe(recipe), "r")) == recipe));
  const RowBatch rows = transformed(recipe, "x,flag\n9,\n,\n");
  // The 9 counts as 4, which is half a width beyond the range. Its features continue the last
  // segment.
  check_entries(rows, 0,
                {{0, 2 / recipe.columns[0].scale()->deviation}, {3, 1.0}, {4, 4.0}, {5, -2.0}});
  check_entries(rows, 1, {{2, 1.0}, {3, 1.0}, {5, 2.0}});
}

BOOST_AUTO_TEST_CASE(an_invalid_recipe_is_rejected_with_the_field) {
  constexpr InputFormat kTable = InputFormat::kTable;
  const auto check = [](const std::string& field, Recipe recipe) {
    recipe.document_count = 2;
    if (recipe.columns.empty()) recipe.format = kTable;
    BOOST_TEST(error_message(parse_recipe(format_recipe(recipe), "r")) ==
               "r: the model has an invalid field \"" + field + '"');
  };
  const auto check_column = [&](const std::string& field, const ColumnReading& reading) {
    check(field, {.format = kTable, .columns = {{"x", reading}}});
  };
  const Column text{"x", TextColumn()};
  check("hash_bits", {.hash_bits = 99});
  check("ngrams", {.ngrams = 0});
  check("delimiter", {.delimiter = '"'});
  check("decimal_separator", {.decimal_separator = ';'});
  check("label_position", {.label_position = 1});
  check("classes", {.classes = {"b", "a"}});
  check("missing_labels", {.missing_labels = {"b", "a"}});
  check("buckets", {.document_frequency = {{1, 1}, {1, 1}}});
  check("buckets", {.hash_bits = 4, .document_frequency = {{16, 1}}});
  check("document_frequencies", {.document_frequency = {{1, 3}}});
  check("columns", {.columns = {text}});
  check("columns", {.format = kTable, .columns = {{}}});
  check("columns", {.format = kTable, .columns = {text, text}});
  check("columns", {.format = kTable, .label_column = "x", .columns = {text}});
  check("crosses", {.format = kTable, .columns = {text}, .crosses = {{{Factor{0}, Factor{0}}}}});
  check(
      "crosses",
      {.format = kTable, .columns = {{"x", DateColumn()}}, .crosses = {{{Factor{0}, Factor{1}}}}});
  check_column("mean", NumericColumn{{.mean = std::nan("")}});
  check_column("range", DateColumn{{.range = NumberRange{0, 1e9}}});
  check_column("categories", CategoricalColumn{{"a", "a"}});
  for (const auto& knots : {std::vector<double>{1, 2}, {1, 2, 2}, {-1e308, 0, 1e308}}) {
    check_column("knots", NumericColumn{.knots = knots});
  }
}

BOOST_AUTO_TEST_CASE(recipe_round_trips) {
  const Recipe recipe{
      .format = InputFormat::kTable,
      .hash_bits = 12,
      .ngrams = 3,
      .delimiter = '\t',
      .decimal_separator = ',',
      .has_header = false,
      .label_column = "is it so?",
      .label_position = 2,
      .label_unit = "km / h",
      .missing_labels = {"?", "NA"},
      .columns = {{"a b%c\nd", NumericColumn{{.mean = -1.5e-7, .deviation = 0.1}}},
                  {"n n", NumericColumn{{.is_lenient = true, .range = NumberRange{-1, 2.5}}}},
                  {"d",
                   DateColumn{
                       .scale = {.mean = 20000, .deviation = 7, .range = NumberRange{19990, 20010}},
                       .order = DateOrder::kDayFirst,
                       .calendar_baseline = 0x1000000,
                       .calendar = 0x40001000001}},
                  {"u", NumericColumn{.unit = "m² or so"}},
                  {"t", TextColumn()},
                  {"ä", IgnoredColumn{.is_empty = true}},
                  {"x", CategoricalColumn()},
                  {"w", WeightColumn()},
                  {"e", ExposureColumn()}},
      .crosses = {{{Factor{0, FactorView::kBins, 4, {-1, 2.5}}, Factor{6}}},
                  {{Factor{2}, Factor{2}}}},
      .document_count = 7,
      .document_frequency = {{0, 7}, {5, 1}, {4095, 2}},
      .unweighted_features = {0, 1, 700}};
  BOOST_TEST((*valid(parse_recipe(format_recipe(recipe), "r")) == recipe));
  const Recipe plain = fit_text("a\tsome words here\nb c\tmore\n").recipe;
  BOOST_TEST((*valid(parse_recipe(format_recipe(plain), "r")) == plain));
  BOOST_TEST((plain.classes == Strings{"a", "b c"}));
}

BOOST_AUTO_TEST_CASE(the_terms_of_a_text_of_any_length_are_sorted_and_counted) {
  for (const unsigned bits : {1U, 13U, 18U, 24U}) {
    for (const std::size_t length : {64U, 65U, 127U, 511U, 512U, 70'000U}) {
      std::vector<FeatureEntry> terms;
      std::map<std::uint32_t, float> counts;
      for (std::size_t i = 0; i < length; ++i) {
        terms.push_back({hash_to_bucket(std::to_string(i * i % 997), bits), 1.0F});
        ++counts[terms.back().feature];
      }

      EntrySorter(bits).sort_and_sum(terms);
      const auto is_same = [](FeatureEntry term, const auto& count) {
        return term.feature == count.first && term.value == count.second;
      };
      BOOST_TEST(std::ranges::equal(terms, counts, is_same),
                 length << " terms of " << bits << " bits");
    }
  }
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace hogwild::sgd
