#include "sgd/model/prediction_table.hpp"

#include <boost/test/unit_test.hpp>

#include "tests/sgd/input/table/tables.hpp"
#include "tests/sgd/model/dense_model.hpp"

namespace hogwild::sgd {
namespace {

/// A fixture with a model whose score for "yes" is (a − 2), or −5 if a is missing.
struct TableModel : Tables {
  /// Returns the output for the table `text`, or the error message, and sets `warnings`.
  std::string predict_csv(std::string_view text, PredictionOptions options = {},
                          PredictionFormat format = PredictionFormat::kLabels) {
    const std::string path = write_file("g", text);
    const auto source = valid(open_table(path, InputFormat::kTable,
                                         {.recipe = std::make_shared<Recipe>(recipe),
                                          .use = TableUse::kPredict,
                                          .keeps_records = true}));
    const Predictor predictor(model, recipe.classes);
    options.format = format;
    std::string out;
    const auto result = predict_source(*source, path, predictor, options, make_string_sink(out));
    if (!result) return result.error().message();
    warnings = source->findings().warnings;
    return out;
  }

  Recipe recipe = fit_csv("a,label\n1,no\n3,yes\n").recipe;
  LinearModel model = dense({.labels = {2.0F, 1.0F}, .weight = {1.0, -5.0}});
  Strings warnings;
};

BOOST_FIXTURE_TEST_SUITE(prediction_table, TableModel)

BOOST_AUTO_TEST_CASE(every_record_gets_exactly_one_result) {
  BOOST_TEST(predict_csv("a,label,note\n3,,\"two\nlines\"\n,,\n1,no,\n,,\n") ==
             "yes\nno\nno\nno\n");
  // With one column, a blank line is a missing value.
  BOOST_TEST(predict_csv("a\n3\n\n2.5\n", {}, PredictionFormat::kScores) ==
             "yes 1\nno -5\nyes 0.5\n");
  BOOST_TEST(warnings.empty());
}

BOOST_AUTO_TEST_CASE(results_of_several_threads_are_in_input_order_under_one_header) {
  const std::string padding(8192, 'x');
  std::string text = "a,note\n";
  std::string expected = "a,note,predicted_label\n";
  for (int row = 0; row < 300; ++row) {  // three chunks
    const std::string record = (row % 7 == 0 ? "3," : "1,") + std::to_string(row) + padding;
    text += record + "\n";
    expected += record + (row % 7 == 0 ? ",yes\n" : ",no\n");
  }
  BOOST_TEST(
      (predict_csv(text, {.table = TableFormat::kCsv, .reading = {.threads = 3}}) == expected));
}

BOOST_AUTO_TEST_CASE(appended_columns_use_the_syntax_of_the_input) {
  BOOST_TEST(predict_csv("predicted_label;a\n\"x;y\";2,5\n", {.table = TableFormat::kCsv},
                         PredictionFormat::kScores) ==
             "predicted_label;a;predicted_label_;score_yes\n\"x;y\";\"2,5\";yes;\"0,5\"\n");
}

BOOST_AUTO_TEST_CASE(warnings_name_far_numbers_and_unknown_labels) {
  BOOST_TEST(predict_csv("a,label\n9,yes\n1000,maybe\n") == "yes\nyes\n");
  BOOST_TEST((warnings ==
              Strings{"column \"a\": 1 of 2 values are far outside the training range of 1 to 3, "
                      "such as \"1000\" in line 3",
                      "1 of 2 labels did not occur in training, such as \"maybe\" in line 3; the "
                      "classes are no, yes"}));
}

BOOST_AUTO_TEST_CASE(invalid_input_and_an_empty_file_are_errors) {
  BOOST_TEST(predict_csv("a\n1\nx\n").starts_with(temp_path("g") + ":3:1: found \"x\""));
  BOOST_TEST(predict_csv("") == temp_path("g") + ": the file is empty; expected a header and rows");
}

BOOST_AUTO_TEST_CASE(a_table_without_rows_has_an_empty_result) {
  BOOST_TEST(predict_csv("a\n") == "");
  BOOST_TEST(predict_csv("a,b", {.table = TableFormat::kCsv}) == "a,b,predicted_label\n");
  BOOST_TEST(predict_csv("b,c\n").contains("no column \"a\""));
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace
}  // namespace hogwild::sgd
