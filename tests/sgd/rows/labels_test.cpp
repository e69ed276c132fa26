#include "sgd/rows/dataset/labels.hpp"

#include <algorithm>
#include <boost/test/unit_test.hpp>
#include <cmath>
#include <string_view>
#include <tuple>

#include "tests/sgd/rows/datasets.hpp"

namespace hogwild::sgd {
namespace {

BOOST_AUTO_TEST_SUITE(labels)

LabelEncoding infer_classes(std::string_view text, LabelKind kind = LabelKind::kClasses) {
  DataSummary summary = summarize(parse_valid(text), kind);
  summary.columns.features.push_back({99});
  return merge_all({summary}, {.bias = true}).value().labels;
}

RowLabels encode_valid(std::string_view text, const LabelEncoding& encoding) {
  const RowBatch batch = parse_valid(text);
  return valid(encode_labels(batch, encoding,
                             valid(list_unseen_labels(RowSelection({&batch, 1}), encoding))));
}

std::vector<std::vector<std::uint32_t>> list_positives(const RowLabels& labels) {
  std::vector<std::vector<std::uint32_t>> outputs;
  for (std::size_t row = 0; row < labels.row_count(); ++row) {
    outputs.emplace_back(labels.positives(row).begin(), labels.positives(row).end());
  }
  return outputs;
}

BOOST_AUTO_TEST_CASE(larger_binary_label_is_positive) {
  const std::tuple<const char*, float, float> cases[] = {{"-1\n+1\n-1\n", -1, 1},
                                                         {"1\n0\n1\n", 0, 1},
                                                         {"2\n2\n1\n", 1, 2},
                                                         {"-3.5\n-7\n", -7, -3.5},
                                                         {"-0\n1\n0\n", 0, 1}};
  for (const auto& [text, negative, positive] : cases) {
    BOOST_TEST((infer_classes(text) == two_classes(negative, positive)), text);
    BOOST_TEST(infer_classes(text).output_count() == 1U);
  }
}

BOOST_AUTO_TEST_CASE(multiclass_labels_are_sorted) {
  const LabelEncoding classes = infer_classes("3\n1\n2.5\n3\n-7\n1\n");
  BOOST_TEST((classes.labels == std::vector<float>{-7.0F, 1.0F, 2.5F, 3.0F}));
  BOOST_TEST(!classes.is_multilabel);
  BOOST_TEST(classes.output_count() == 4U);
  BOOST_TEST(classes.find_output(2.5F) == 2U);
  BOOST_TEST(classes.find_output(2.0F) == LabelEncoding::kNoOutput);
  BOOST_TEST(classes.find_output(4.0F) == LabelEncoding::kNoOutput);
}

BOOST_AUTO_TEST_CASE(negative_zero_label_becomes_zero) {
  for (const char* text : {"-1\n-0\n", "-0\n-1\n", "-0\n1\n", "2\n-0\n1\n", "2,-0\n"}) {
    const LabelEncoding classes = infer_classes(text);
    BOOST_TEST_REQUIRE(std::ranges::count(classes.labels, 0.0F) == 1, text);
    BOOST_TEST(!std::signbit(*std::ranges::find(classes.labels, 0.0F)), text);
  }
}

BOOST_AUTO_TEST_CASE(regression_targets_are_unchanged) {
  const LabelEncoding labels =
      infer_classes("1e9\n-0.5 1:1\n16777217\n1e9\n", LabelKind::kRegression);
  BOOST_TEST((labels == LabelEncoding::regression()));
  BOOST_TEST(labels.output_count() == 1U);
  const RowLabels encoded = encode_valid("3\n1e9\n", labels);
  BOOST_TEST(encoded.targets()[1] == 1e9F);
  BOOST_TEST(encoded.unseen_count() == 0U);
}

BOOST_AUTO_TEST_CASE(row_with_several_labels_makes_the_set_multilabel_with_sorted_outputs) {
  const std::string_view text = "17,3,9\n 1:1\n9 1:1\n";
  BOOST_TEST((infer_classes(text) == LabelEncoding{{3, 9, 17}, /*is_multilabel=*/true}));
  BOOST_TEST(infer_classes("17,3\n").output_count() == 2U);
  const RowLabels encoded = encode_valid(text, infer_classes(text));
  BOOST_TEST(encoded.unseen_count() == 0U);
  BOOST_TEST(
      (list_positives(encoded) == std::vector<std::vector<std::uint32_t>>{{0, 1, 2}, {}, {1}}));
}

BOOST_AUTO_TEST_CASE(majority_fraction_counts_the_most_frequent_label) {
  BOOST_TEST(RowLabels().majority_fraction() == 0.0);
  BOOST_TEST(RowLabels({1.0F, -1.0F, -1.0F, -1.0F}).majority_fraction() == 0.75);
  BOOST_TEST(RowLabels(3, false, {0, 1, 2, 3, 4}, {2, 0, 2, 1}).majority_fraction() == 0.5);
  BOOST_TEST(RowLabels(2, false, {0, 1, 2}, {2, 2}, {9.0F}).majority_fraction() == 1.0);
}

BOOST_AUTO_TEST_CASE(unseen_labels_are_numbered_after_the_outputs) {
  const RowLabels sets =
      encode_valid("3,4,9\n4 1:1\n2,9\n", {{3.0F, 9.0F}, /*is_multilabel=*/true});
  BOOST_TEST(sets.unseen_count() == 3U);
  BOOST_TEST(sets.output_count() == 2U);
  BOOST_TEST(std::ranges::equal(sets.unseen(), std::vector<float>{2.0F, 4.0F}));
  BOOST_TEST(
      (list_positives(sets) == std::vector<std::vector<std::uint32_t>>{{0, 1, 3}, {3}, {1, 2}}));
  const RowLabels classes = encode_valid("4\n3\n", {{1.0F, 2.0F, 3.0F}});
  BOOST_TEST(classes.unseen_count() == 1U);
  BOOST_TEST(encode_valid("1:1\n", {{1.0F, 2.0F}, /*is_multilabel=*/true}).positives(0).empty());
  BOOST_TEST((list_positives(classes) == std::vector<std::vector<std::uint32_t>>{{3}, {2}}));
}

BOOST_AUTO_TEST_CASE(integer_labels_are_formatted_without_point_or_exponent) {
  for (const auto& [label, text] :
       {std::pair{3.0F, "3"}, std::pair{-1.0F, "-1"}, std::pair{100000.0F, "100000"},
        std::pair{2.5F, "2.5"}, std::pair{16777215.0F, "16777215"}, std::pair{0.1F, "0.1"}}) {
    BOOST_TEST(format_label(label) == text);
  }
}

BOOST_AUTO_TEST_CASE(models_have_at_most_2_to_the_31_weights) {
  BOOST_TEST(validate_model_size(1U << 31U, 1).has_value());
  BOOST_TEST(validate_model_size(1U << 15U, 1U << 16U).has_value());
  BOOST_TEST(validate_model_size((1U << 15U) + 1, 1U << 16U).error() ==
             "32769 features for each of 65536 labels would take 33 GiB at 16 bytes per weight; "
             "the limits are 2147483648 weights and 65536 labels");
  BOOST_TEST(!validate_model_size(1, (1U << 16U) + 1).has_value());
}

BOOST_AUTO_TEST_CASE(labels_look_like_targets_unless_they_could_number_classes) {
  const auto is_regression = [](int count, double first, double step, std::uint64_t rarest = 80) {
    std::map<double, std::uint64_t> counts{{first, rarest}};
    for (int i = 1; i < count; ++i) counts[first + step * i] = 80;
    return look_like_targets(counts);
  };
  BOOST_TEST(!is_regression(1000, 0, 1));
  BOOST_TEST(!is_regression(100, 1, 1, 10));
  BOOST_TEST(is_regression(100, 1, 1, 9));  // scores
  BOOST_TEST(is_regression(60, 18, 1));     // ages
  BOOST_TEST(is_regression(60, -30, 1));    // temperatures
  BOOST_TEST(!is_regression(20, 0, 100));
  BOOST_TEST(is_regression(21, 0, 100));
  BOOST_TEST(is_regression(3, 0.5, 0.5));
  BOOST_TEST(!is_regression(2, 0.5, 0.5));
  std::map<double, std::uint64_t> topics;
  for (unsigned i = 0; i < 30; ++i) topics[i] = 1000 / (1 + (7 * i + 9) % 30);
  BOOST_TEST(!look_like_targets(topics));
  BOOST_TEST(is_regression(6, 0, 2));    // scores
  BOOST_TEST(!is_regression(10, 0, 1));  // digits
  BOOST_TEST(look_like_targets({{0, 300}, {1, 500}, {2, 200}, {3, 60}, {4, 3}, {6, 5}}));
  BOOST_TEST(!look_like_targets({{0, 500}, {1, 60}, {2, 300}, {3, 200}, {4, 3}, {5, 5}}));
  BOOST_TEST(!look_like_targets({{0, 600}, {1, 300}, {2, 200}, {3, 150}, {4, 120}, {5, 100}}));
}

BOOST_AUTO_TEST_CASE(few_labels_that_rarely_repeat_are_targets_unless_they_count_up) {
  BOOST_TEST(look_like_targets({{120, 1}, {135, 2}, {150, 1}, {210, 1}, {400, 1}}));
  BOOST_TEST(!look_like_targets({{120, 2}, {135, 2}, {150, 2}, {210, 2}, {400, 2}}));
  BOOST_TEST(!look_like_targets({{1, 1}, {2, 1}, {3, 1}, {4, 1}, {5, 1}}));
}

BOOST_AUTO_TEST_CASE(targets_that_a_float_would_blur_get_an_offset) {
  const char* const times = "1700000001.25 1:1\n+1700000002.75 1:2\n";
  const LabelEncoding encoding = infer_classes(times, LabelKind::kRegression);
  BOOST_TEST(encoding.offset == 1700000002.0);
  const RowLabels encoded = encode_valid(times, encoding);
  BOOST_TEST(encoded.target(0) == -0.75F);
  BOOST_TEST(choose_label_offset(101, 103) == 0.0);
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace
}  // namespace hogwild::sgd
