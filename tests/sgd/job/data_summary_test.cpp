#include "sgd/job/data_summary.hpp"

#include <algorithm>
#include <boost/test/unit_test.hpp>
#include <cmath>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "sgd/cluster/messages/snapshot.hpp"
#include "sgd/job/data_summary.hpp"
#include "tests/sgd/cluster/replica/decoding.hpp"
#include "tests/sgd/rows/datasets.hpp"

namespace hogwild::sgd {

BOOST_AUTO_TEST_SUITE(data_summary)

namespace {

DataSummary summarize_text(const std::string& text, std::uint64_t test_fingerprint = 0) {
  DataSummary summary = summarize(parse_valid(text));
  summary.test_fingerprint = test_fingerprint;
  return summary;
}

RunConstants merge_texts(const std::vector<std::string>& texts) {
  std::vector<DataSummary> summaries;
  for (const std::string& text : texts) summaries.push_back(summarize_text(text, 9));
  return merge_all(summaries).value();
}

/// Returns the outputs for which the only row of `text` is positive in `run`.
std::vector<std::uint32_t> encode_positives(const std::string& text, const RunConstants& run) {
  const TrainingRows rows = valid(encode_for_run(parse_valid(text), run));
  return {rows.positives(0).begin(), rows.positives(0).end()};
}

const std::string kFirst = "+1 1:0.5 3:0.5\n-1 3:0.25 7:0.5\n+1 3:1\n";
const std::string kSecond = "-1 2:0.5 3:0.125\n-1 9:0.75\n";

}  // namespace

BOOST_AUTO_TEST_CASE(merged_shards_have_the_constants_of_the_combined_data) {
  const TrainingSet combined = make_training_set(kFirst + kSecond);
  const RunConstants constants = merge_texts({kFirst, kSecond});
  BOOST_TEST(constants.rows == 5U);
  BOOST_TEST(constants.test_fingerprint == 9U);
  BOOST_TEST(constants.scale_exponent == 0);
  BOOST_CHECK(constants.labels == combined.encoding.labels);
  // Features are sorted by descending frequency over all shards, then by id.
  BOOST_TEST(constants.feature_ids == (std::vector<std::uint32_t>{2, 0, 1, 6, 8}));
  const auto preconditioner = compute_preconditioner(combined.mean_square, 5);
  for (std::size_t i = 0; i < constants.feature_ids.size(); ++i) {
    const std::uint32_t rank = combined.encoding.index.to_index(constants.feature_ids[i]);
    BOOST_TEST(std::abs(constants.preconditioner[i] - preconditioner[rank]) < 1e-6F);
  }
  // The order of the summaries does not matter.
  BOOST_CHECK(merge_texts({kSecond, kFirst}) == constants);
}

BOOST_AUTO_TEST_CASE(rare_features_are_merged_in_an_order_that_does_not_depend_on_arrival) {
  for (const std::uint32_t largest : {9U, kMaxFeatures - 1}) {
    DataSummary first = summarize_text("1 1:1\n0 1:1\n");
    DataSummary second = first;
    first.fingerprint = 1;
    second.fingerprint = 2;
    for (const std::uint32_t id : {largest, 5U}) first.columns.features.push_back({id, 1, 1});
    for (const std::uint32_t id : {7U, 5U, 3U}) second.columns.features.push_back({id, 7, -8});

    const ColumnSummary all = combine_columns(std::array{&first.columns, &second.columns});
    BOOST_CHECK((all.features.at(2) == FeatureSize{5, 5, -8}));

    const RunConstants constants = merge_all({second, first}).value();
    BOOST_TEST(constants.feature_ids == (std::vector<std::uint32_t>{0, largest, 5, 7, 3}));
    BOOST_CHECK(merge_all({first, second}).value() == constants);
  }
}

BOOST_AUTO_TEST_CASE(min_count_gives_the_constants_and_the_rows_of_data_without_the_rare_features) {
  const std::string first = "1 1:900 2:3 5:1\n0 2:5 3:700\n";
  const std::string reduced = "1 2:3 5:1\n0 2:5\n";
  const DataSummary second = summarize_text("1 2:4 5:2\n");
  const RunConstants actual = merge_all({summarize_text(first), second}, {.min_count = 2}).value();
  const RunConstants expected = merge_all({summarize_text(reduced), second}).value();

  BOOST_TEST(actual.feature_ids == (std::vector<std::uint32_t>{1, 4}));
  BOOST_CHECK((actual.dropped == RareFeatures{2, 2}));
  BOOST_TEST(actual.scale_exponent == expected.scale_exponent);
  BOOST_TEST(actual.feature_scale == expected.feature_scale);
  BOOST_TEST(actual.preconditioner == expected.preconditioner);
  BOOST_TEST(actual.profile.row_length == expected.profile.row_length);
  BOOST_TEST(valid(encode_for_run(parse_valid(first), actual)).nonzero_count() == 3U);
}

BOOST_AUTO_TEST_CASE(dropped_values_do_not_shrink_the_scale_of_the_others) {
  ColumnSummary columns = summarize_text("1 1:4 2:1e6\n0 1:4 3:1e6\n").columns;
  drop_rare_features(2, columns);
  BOOST_TEST(columns.scale_exponent == -2);
}

BOOST_AUTO_TEST_CASE(a_request_for_statistics_carries_the_first_row_of_each_segment) {
  const auto first = std::make_shared<const DataSummary>(
      DataSummary{.segments = {{.rows = 0, .index = 1}, {.rows = 9, .index = 3}}});
  const auto second = std::make_shared<const DataSummary>(
      DataSummary{.segments = {{.rows = 5, .index = 0}, {.rows = 2, .index = 2}}});
  const ReduceRequest sent{.kind = ReduceKind::kStatistics,
                           .segment_starts = find_segment_starts(std::array{first, second})};

  const auto received = checked_decode<ReduceRequest>(encode(sent, ReduceFormat()), ReduceFormat());
  BOOST_TEST(received.segment_starts == (std::vector<std::uint64_t>{0, 5, 5, 7}));
}

BOOST_AUTO_TEST_CASE(the_count_of_a_feature_saturates) {
  ColumnSummary part = summarize_text("1 1:1\n").columns;
  part.features[0].count = 1U << 31U;
  BOOST_TEST(combine_columns(std::array{&part, &part}).features[0].count == FeatureSize::kMaxCount);
}

BOOST_AUTO_TEST_CASE(merged_labels_are_the_labels_that_occur_in_rows) {
  BOOST_TEST(merge_texts({"1 1:1\n", "0 1:1\n"}).labels.labels == (std::vector<float>{0, 1}));
  const std::vector one_class{summarize_text("3 1:1\n")};
  BOOST_TEST(merge_all(one_class).error().starts_with("all 1 rows have the label 3"));
  const RunConstants run = merge_texts({"1 1:1\n", "2 1:1\n", "5 1:1\n2 1:1\n"});
  BOOST_TEST(run.labels.labels == (std::vector<float>{1, 2, 5}));
  BOOST_TEST(encode_positives("5 1:1\n", run) == std::vector{2U});
  const RunConstants multilabel = merge_texts({"1 1:1\n", "1,2 1:1\n 1:1\n"});
  BOOST_TEST(multilabel.labels.is_multilabel);
  BOOST_TEST(encode_positives("2 1:1\n", multilabel) == std::vector{1U});
}

BOOST_AUTO_TEST_CASE(training_rows_must_have_the_features_and_labels_of_the_run) {
  const RunConstants run = merge_texts({kFirst});
  const auto error_for = [&](const std::string& text) {
    return error_message(encode_for_run(parse_valid(text), run));
  };
  BOOST_TEST(error_for("+1 3:1\n") == "accepted");
  for (const std::string& text : {kSecond, with_empty_rows(kSecond, "1")}) {
    BOOST_TEST(
        error_for(text).contains("has features or labels that were not in the training data"));
  }
  BOOST_TEST(error_for("5 3:1\n-1 3:1\n").contains(":1:1: found the label 5"));
  BOOST_TEST(error_for("+1,-1 3:1\n").contains("several labels"));
}

BOOST_AUTO_TEST_CASE(shards_with_different_test_data_are_rejected) {
  DataSummary first = summarize_text(kFirst, 9);
  DataSummary second = summarize_text(kSecond, 8);
  BOOST_TEST(
      merge_all(std::vector{first, second}).error().starts_with("nodes have different test data"));
  second.test_fingerprint = 0;
  BOOST_TEST(merge_all(std::vector{first, second}).value().test_fingerprint == 9U);
}

BOOST_AUTO_TEST_CASE(a_summary_round_trips_and_invalid_values_are_rejected) {
  const DataSummary sent = summarize_text(kFirst, 9);
  BOOST_CHECK(checked_decode<DataSummary>(encode(sent)) == sent);
  DataSummary bad = sent;
  bad.columns.entries[0].deviation = -1;
  BOOST_TEST(!decode<DataSummary>(encode(bad)));
  bad = sent;
  bad.columns.sketches[0].values[0].weight = 0;
  BOOST_TEST(!decode<DataSummary>(encode(bad)));
  bad = sent;
  bad.columns.mean_weight = -1;
  BOOST_TEST(!decode<DataSummary>(encode(bad)));
  bad = sent;
  bad.columns.rows = 0;
  BOOST_TEST(!decode<DataSummary>(encode(bad)));
}

BOOST_AUTO_TEST_CASE(a_rare_feature_that_resembles_its_predecessor_takes_four_bytes) {
  DataSummary summary = summarize_text(kFirst);
  summary.columns.features.push_back({20, 0.5F, 1, 1});
  const std::size_t size = encode(summary).size();

  summary.columns.features.push_back({kMaxFeatures - 1, 0.5F, 1, 1});
  BOOST_TEST(encode(summary).size() == size + 4);
  BOOST_CHECK(checked_decode<DataSummary>(encode(summary)) == summary);
}

BOOST_AUTO_TEST_CASE(declared_labels_get_outputs_and_exclude_all_others) {
  const std::vector summaries{summarize_text(kFirst), summarize_text(kSecond)};
  const RunConstants constants = merge_all(summaries, {.labels = {-1, 1, 7}}).value();
  BOOST_TEST(encode_positives("7 1:0.5\n", constants) == std::vector{2U});
  BOOST_TEST(!encode_for_run(parse_valid("8 1:0.5\n"), constants));
  BOOST_TEST(merge_all(summaries, {.labels = {1, 7}})
                 .error()
                 .starts_with("a shard has the label -1; expected one of 1,7"));
  BOOST_TEST(merge_all({summarize_text("5 1:1\n")}, {.labels = {5, 9}}).value().labels.positive() ==
             9.0F);
}

BOOST_AUTO_TEST_CASE(text_summaries_with_impossible_totals_are_rejected) {
  const auto are_accepted = [](std::uint64_t rows) {
    std::vector<DataSummary> summaries;
    for (const std::uint32_t index : {0U, 1U}) {
      DataSummary& summary = summaries.emplace_back(summarize_text(kFirst));
      summary.columns.rows = summary.columns.sampled_rows = rows;
      summary.segments = {{.rows = rows, .index = index}};
      BOOST_TEST(decode<DataSummary>(encode(summary)).has_value());
    }
    return merge_all(summaries).has_value();
  };
  BOOST_TEST(are_accepted(10));
  BOOST_TEST(!are_accepted(0));
  BOOST_TEST(!are_accepted(kMaxRunRows - 1));
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace hogwild::sgd
