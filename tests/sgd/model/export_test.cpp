
#include <fmt/format.h>

#include <algorithm>
#include <boost/test/unit_test.hpp>
#include <cmath>
#include <cstddef>
#include <cstdlib>
#include <filesystem>
#include <iterator>
#include <random>
#include <utility>

#include "sgd/model/explanation/weight_table.hpp"
#include "sgd/model/liblinear.hpp"
#include "sgd/model/predictor.hpp"
#include "tests/sgd/model/dense_model.hpp"
#include "tests/sgd/rows/datasets.hpp"
#include "tests/sgd/rows/files.hpp"

namespace hogwild::sgd {
namespace {

BOOST_FIXTURE_TEST_SUITE(exports, Files)

const std::string kHeader =
    "solver_type L2R_L1LOSS_SVC_DUAL\nnr_class 2\nlabel 1 -1\nnr_feature 3\nbias -1\nw\n";

std::string to_liblinear(const LinearModel& model) {
  std::string text;
  const auto written = write_liblinear(model, make_string_sink(text));
  return written ? text : written.error();
}

BOOST_AUTO_TEST_CASE(models_are_written_as_liblinear_writes_them) {
  const auto check = [](const LinearModel& model, const std::string& text) {
    BOOST_TEST(to_liblinear(model) == text);
  };
  const auto header = [](std::string_view solver, std::string_view labels, int features, int bias) {
    return fmt::format("solver_type {}\nnr_class {}\nnr_feature {}\nbias {}\nw\n", solver, labels,
                       features, bias);
  };
  check(dense({.weight = {0.5, 0, -2e-7}}), kHeader + "0.5\n0\n-2e-07\n");
  check(
      dense(
          {.loss = Loss::kLogistic, .labels = {-1, 1}, .weight = {1.0 / 3}, .intercept = {-0.25}}),
      header("L2R_LR", "2\nlabel -1 1", 1, 1) + "0.3333333333333333\n-0.25\n");
  check({.loss = Loss::kSquaredHinge, .labels = {7, 0}, .intercept = {0.5}},
        header("L2R_L2LOSS_SVC_DUAL", "2\nlabel 7 0", 0, 1) + "0.5\n");
  check(dense({.loss = Loss::kSquared, .labels = {}, .weight = {0.5, -2}, .intercept = {3}}),
        header("L2R_L2LOSS_SVR", "2", 2, 1) + "0.5\n-2\n3\n");
  check(dense({.loss = Loss::kHuber, .labels = {}, .weight = {4}}),
        header("L2R_L1LOSS_SVR_DUAL", "2", 1, -1) + "4\n");
  LinearModel model = dense(
      {.labels = {1, 100000, 2}, .weight = {0.5, 0, -1, 2, 3e-7, 0}, .intercept = {1, -1, 0}});
  std::string text =
      header("L2R_L1LOSS_SVC_DUAL", "3\nlabel 1 100000 2", 2, 1) + "0.5 0 -1\n2 3e-07 0\n1 -1 0\n";
  check(model, text);
}

BOOST_AUTO_TEST_CASE(a_model_of_two_classes_has_the_positive_one_first) {
  BOOST_TEST((make_empty_model(two_classes(0, 1)).labels == std::vector<float>{1, 0}));
  BOOST_TEST(
      (make_empty_model({{1, 2}, true}) == LinearModel{.labels = {1, 2}, .is_multilabel = true}));
}

BOOST_AUTO_TEST_CASE(a_wide_model_is_written_in_chunks_until_writing_fails) {
  const LinearModel model{.feature_count = 2'000'000, .feature = {1'999'998}, .weight = {7}};
  const std::string text = to_liblinear(model);
  BOOST_TEST(text.size() - text.find("\nw\n") == 4'000'003U);
  BOOST_TEST(text.ends_with("0\n7\n0\n"));
  int chunks = 0;
  const auto fail = [&](std::string_view) {
    return ++chunks < 2 ? WriteResult() : std::unexpected("full");
  };
  BOOST_TEST(write_liblinear(model, fail).error() == "full");
  BOOST_TEST(chunks == 2);
}

BOOST_AUTO_TEST_CASE(a_model_too_large_for_the_liblinear_format_is_rejected) {
  BOOST_TEST(
      to_liblinear({.labels = {1, 2, 3, 4}, .feature_count = (1U << 26U) + 1})
          .contains("feature ids up to 67108865 and 4 labels need more than 268435456 weights"));
}

BOOST_AUTO_TEST_CASE(csv_lists_the_weights_that_are_not_zero_with_their_labels) {
  BOOST_TEST(to_weights_csv(dense({.weight = {0.5, 0.0, -0.0, -2e-7}})) ==
             "id,weight\n1,0.5\n4,-2e-07\n");
  const LinearModel three =
      dense({.labels = {3, 1, 17}, .weight = {0, 0.5, 0, 1, 0, -2}, .intercept = {0, 0.25, 0}});
  BOOST_TEST(to_weights_csv(three) == "id,weight,label\n0,0.25,1\n1,0.5,1\n2,1,3\n2,-2,17\n");
}

BOOST_AUTO_TEST_CASE(csv_keeps_the_order_of_its_lines_on_many_threads) {
  std::vector<double> weights;
  std::string expected = "id,weight\n";
  for (int id = 1; id <= 20'000; ++id) {
    weights.push_back(id + 0.5);
    expected += std::to_string(id) + "," + std::to_string(id) + ".5\n";
  }
  BOOST_TEST((to_weights_csv(dense({.weight = weights}), {}, /*threads=*/4) == expected));
}

BOOST_AUTO_TEST_CASE(csv_has_names_effects_and_scales_where_features_have_names) {
  const FeatureInfo info{
      .features = {{"age", FeatureRole::kValue, 0}, {"town=Ulm, \"old\""}, {"age="}},
      .spread = {2.0, 0.5, 0.25},
      .classes = {"no", "yes"}};
  const auto recipe = std::make_shared<const Recipe>(
      Recipe{.columns = {{"age", NumericColumn{{.mean = 40, .deviation = 12.5}}}}});
  BOOST_TEST(to_weights_csv(dense({.labels = {2.0F, 1.0F},
                                   .weight = {0.5, -3.0, 2.0},
                                   .intercept = {1.0},
                                   .recipe = recipe}),
                            info) ==
             "id,weight,name,label,effect,mean,deviation\n"
             "0,1,,yes,,,\n"
             "2,-3,\"town=Ulm, \"\"old\"\"\",yes,-1.5,,\n"
             "1,0.5,age,yes,1,40,12.5\n"
             "3,2,age=,yes,0.5,,\n");
}

/// A fixture that runs LIBLINEAR's programs (Debian package liblinear-tools).
struct Liblinear : Files {
  static bool is_installed(boost::unit_test::test_unit_id /*test*/) {
    return std::filesystem::exists("/usr/bin/liblinear-train");
  }

  void run(const std::string& command) const {
    BOOST_TEST_REQUIRE(std::system(("cd " + temp_path(".") + " && liblinear-" + command).c_str()) ==
                       0);
  }

  /// Returns the output of liblinear-predict for the files "rows" and "model".
  [[nodiscard]] std::string labels() const {
    run("predict -q rows model labels");
    return read_file_to_string(temp_path("labels"));
  }

  /// Returns the output of our Predictor for the file "rows".
  [[nodiscard]] std::string our_labels(const LinearModel& model) const {
    return predict(model, PredictionFormat::kLabels, valid(load(temp_path("rows")))).lines;
  }
};

BOOST_FIXTURE_TEST_CASE(liblinear_predicts_the_same_with_our_models, Liblinear,
                        *boost::unit_test::precondition(Liblinear::is_installed)) {
  const RowBatch& dataset = synthetic_rows(500);
  write_file("rows", write_all(dataset));
  std::mt19937 random(47);
  for (const auto& classes : {std::vector<float>{1, -1}, {-3, 1, 2, 7, 100000}}) {
    LinearModel model{.labels = classes};
    const auto draw = [&random] { return static_cast<double>(random()) / 0x1p31 - 1.0; };
    std::generate_n(std::back_inserter(model.weight), model.output_count() * dataset.feature_count,
                    draw);
    model = dense(std::move(model));
    for (int round = 0; round < 2; ++round) {
      write_file("model", to_liblinear(model));
      BOOST_TEST((labels() == our_labels(model)));
      std::generate_n(std::back_inserter(model.intercept), model.output_count(), draw);
    }
  }
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace
}  // namespace hogwild::sgd
