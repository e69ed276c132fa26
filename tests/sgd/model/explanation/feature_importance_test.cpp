#include "sgd/model/explanation/feature_importance.hpp"

#include <boost/test/unit_test.hpp>
#include <cmath>

#include "sgd/model/explanation/weight_table.hpp"
#include "tests/sgd/model/dense_model.hpp"

namespace hogwild::sgd {
namespace {

BOOST_AUTO_TEST_SUITE(feature_importance)

BOOST_AUTO_TEST_CASE(features_are_ranked_by_weight_times_spread_for_each_class) {
  const FeatureInfo two{.features = {{"small"}, {"large"}, {""}, {"against"}},
                        .spread = {0.1, 10.0, 1.0, 1.0},
                        .classes = {"no", "yes"}};
  const auto effects =
      rank_features(dense({.labels = {2.0F, 1.0F}, .weight = {2.0, 1.0, 5.0, -3.0}}), two);
  BOOST_TEST(
      (effects == std::vector<FeatureImportance>{
                      {"large", "yes", 10.0}, {"small", "yes", 0.2}, {"against", "no", 3.0}}));
  BOOST_TEST(
      format_feature_importance(effects) ==
      "what predicts \"yes\" (weight times spread):\n  10.0000  large\n   0.2000  "
      "small\nwhat predicts \"no\" (weight times spread):\n"
      "   3.0000  against\neach effect assumes that the other columns and words stay fixed\n");
  const FeatureInfo three{.features = {{"a"}, {"b"}}, .spread = {1.0, 1.0}};
  BOOST_TEST(
      (rank_features(dense({.labels = {1.0F, 2.0F, 3.0F}, .weight = {1, -1, 0, 0, 2, 3}}), three) ==
       std::vector<FeatureImportance>{{"a", "1", 1.0}, {"b", "2", 2.0}, {"b", "3", 3.0}}));
  BOOST_TEST(rank_features(dense({.weight = {1.0}}), {}).empty());
}

BOOST_AUTO_TEST_CASE(a_very_long_name_is_cut_off_between_two_characters) {
  const std::string start = std::string(99, 'a') + "é";
  const std::vector<FeatureImportance> effects{{start + "é", "yes", 2.0}, {start, "yes", 1.0}};
  const std::string text = format_feature_importance(effects);
  BOOST_TEST(text.contains("2.0000  " + start + "…\n"));
  BOOST_TEST(text.contains("1.0000  " + start + "\n"));
}

// Three quarters of the rows have news=yes. The raw weights of both values favour "leaves".
BOOST_AUTO_TEST_CASE(categories_are_compared_with_the_average_of_their_column) {
  using enum FeatureRole;
  const FeatureInfo info{.features = {{"news=yes", kCategory, 0},
                                      {"news=no", kCategory, 0},
                                      {"news=", kCategory, 0},
                                      {"age", kValue, 1}},
                         .spread = {std::sqrt(0.75), 0.5, 0.0, 1.0},
                         .frequency = {0.75, 0.25, 0.0, 0.0},
                         .classes = {"stays", "leaves"}};
  const auto recipe = std::make_shared<const Recipe>(
      Recipe{.columns = {{"news", CategoricalColumn()}, {"age", NumericColumn()}}});
  const auto effects = rank_features(dense({.labels = {2.0F, 1.0F},
                                            .weight = {2.0, 6.0, 3.0, 3.0},
                                            .recipe = recipe,
                                            .column_shares = {{"age", 0.75}, {"news", 0.25}}}),
                                     info);
  BOOST_TEST_REQUIRE(effects.size() == 5U);
  BOOST_TEST(effects[0].name == "age");
  BOOST_TEST(effects[0].label.empty());
  BOOST_TEST(effects[0].effect == 0.75, boost::test_tools::tolerance(1e-12));
  BOOST_TEST(effects[1].name == "news");
  BOOST_TEST(effects[3].name == "news=no");
  BOOST_TEST(effects[3].label == "leaves");
  BOOST_TEST(effects[3].effect == 1.5, boost::test_tools::tolerance(1e-12));
  BOOST_TEST(effects[4].name == "news=yes");
  BOOST_TEST(effects[4].label == "stays");
  BOOST_TEST(format_feature_importance(effects).starts_with(
      "what matters most:\n     75 %  age\n     25 %  news\n"
      "what predicts \"leaves\" (weight times spread):\n   3.0000  higher age\n"));
}

BOOST_AUTO_TEST_CASE(a_pair_without_a_weight_has_the_effect_of_the_weight_zero) {
  using enum FeatureRole;
  const FeatureInfo info{.features = {{"a=x", kCategory, 0}, {"a=y", kCategory, 0}},
                         .spread = {0.5, 0.5},
                         .frequency = {0.5, 0.5}};
  const LinearModel full = dense({.labels = {1, 2, 3}, .weight = {4, 0, 0, 0, 0, -8}});
  BOOST_TEST((rank_features(without_zeros(full), info) ==
              std::vector<FeatureImportance>{{"a=x", "1", 1.0}, {"a=x", "3", 2.0}}));
  BOOST_TEST(to_weights_csv(without_zeros(full), info) == to_weights_csv(full, info));
}

BOOST_AUTO_TEST_CASE(frequent_words_do_not_head_the_list) {
  // By weight times spread, "the" would have 4 and "superb" 2.
  FeatureInfo info{.features = {{"the"}, {"that"}, {"superb"}}, .spread = {8.0, 4.0, 0.5}};
  std::vector<double> weight{0.5, 0.75, 4.0};
  info.features.resize(40, {"rare"});
  info.spread.resize(40, 0.25);
  weight.resize(40, 0.125);
  const auto effects = rank_features(dense({.weight = weight}), info);
  BOOST_TEST_REQUIRE(effects.size() == 10U);
  BOOST_TEST((effects[0] == FeatureImportance{"superb", "1", 2.0}));
  BOOST_TEST((effects[1] == FeatureImportance{"that", "1", 0.375}));
  BOOST_TEST((effects[2] == FeatureImportance{"the", "1", 0.25}));
}

BOOST_AUTO_TEST_CASE(weight_table_has_the_scale_of_a_number_without_a_weight) {
  Recipe recipe{.format = InputFormat::kTable, .crosses = {{{Factor{0}, Factor{1}}}}};
  recipe.columns.push_back({"a", NumericColumn{{.mean = 5, .deviation = 2}}});
  recipe.columns.push_back({"b", NumericColumn{{.mean = 7, .deviation = 3}}});
  const LinearModel model =
      dense({.weight = {0.0, 1.5}, .recipe = std::make_shared<const Recipe>(recipe)});
  BOOST_TEST(to_weights_csv(model, make_feature_info(model)) ==
             "id,weight,name,label,effect,mean,deviation\n2,1.5,b,1,,7,3\n1,0,a,1,,5,2\n");
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace
}  // namespace hogwild::sgd
