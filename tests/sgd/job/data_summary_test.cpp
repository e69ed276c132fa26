#include "sgd/job/data_summary.hpp"

#include <algorithm>
#include <boost/test/unit_test.hpp>
#include <cmath>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "sgd/job/summary_collector.hpp"
#include "tests/sgd/data/datasets.hpp"
#include "tests/sgd/replica/decoding.hpp"

namespace hogwild::sgd {

BOOST_AUTO_TEST_SUITE(data_summary)

namespace {

TrainingSet parse_training_set(const std::string& text) {
  return prepare_training(parse_valid(text), 1).value();
}

RunConstants merge_texts(const std::vector<std::string>& texts) {
  std::vector<DataSummary> summaries;
  for (const std::string& text : texts)
    summaries.push_back(summarize_rows(parse_training_set(text), 9));
  return merge_summaries(summaries).value();
}

/// A row's labels and its unscaled values by 1-based feature id, independent of any run's layout.
using PlainRow = std::pair<std::vector<float>, std::map<std::uint32_t, float>>;

std::vector<PlainRow> to_plain_rows(const TrainingSet& set) {
  std::vector<PlainRow> rows;
  for (std::uint64_t row = 0; row < set.rows.row_count(); ++row) {
    PlainRow& one = rows.emplace_back();
    if (set.rows.output_count() == 1) {
      one.first.push_back(set.labels.labels[set.rows.target(row) > 0 ? 1 : 0]);
    } else {
      for (const auto output : set.rows.positives(row)) {
        one.first.push_back(set.labels.labels[output]);
      }
    }
    set.rows.for_each_nonzero(row, [&](std::uint32_t index, float value) {
      one.second[set.feature_index.to_feature(index) + 1] = value / set.scale.factor;
    });
  }
  return rows;
}

const std::string kFirst = "+1 1:0.5 3:0.5\n-1 3:0.25 7:0.5\n+1 3:1\n";
const std::string kSecond = "-1 2:0.5 3:0.125\n-1 9:0.75\n";

}  // namespace

BOOST_AUTO_TEST_CASE(merged_shards_have_the_constants_of_the_combined_data) {
  const TrainingSet combined = parse_training_set(kFirst + kSecond);
  const RunConstants constants = merge_texts({kFirst, kSecond});
  BOOST_TEST(constants.rows == 5U);
  BOOST_TEST(constants.test_fingerprint == 9U);
  BOOST_TEST(constants.scale_exponent == 0);
  BOOST_CHECK(constants.labels == combined.labels);
  // Features are sorted by descending frequency over all shards, then by id.
  BOOST_TEST(constants.feature_ids == (std::vector<std::uint32_t>{2, 0, 1, 6, 8}));
  const auto preconditioner = compute_preconditioner(combined.mean_square, 5);
  for (std::size_t i = 0; i < constants.feature_ids.size(); ++i) {
    const std::uint32_t rank = combined.feature_index.to_index(constants.feature_ids[i]);
    BOOST_TEST(std::abs(constants.preconditioner[i] - preconditioner[rank]) < 1e-6F);
  }
  // The order of the summaries does not matter.
  BOOST_CHECK(merge_texts({kSecond, kFirst}) == constants);
}

BOOST_AUTO_TEST_CASE(remapping_a_shard_preserves_its_rows) {
  const RunConstants run = merge_texts({kFirst, kSecond, "+1 3:6\n-1 3:7\n"});
  for (const std::string& text : {kFirst, kSecond}) {
    const TrainingSet shard = parse_training_set(text);
    const auto remapped = remap_shard(shard, run);
    BOOST_TEST_REQUIRE(remapped.has_value());
    BOOST_TEST((to_plain_rows(*remapped) == to_plain_rows(shard)));
    BOOST_TEST(remapped->rows.feature_count() == run.preconditioner.size());
    BOOST_TEST(remapped->scale.factor == std::ldexp(1.0F, run.scale_exponent));
    // A remapped shard can be remapped again for another run.
    const auto again = remap_shard(*remapped, merge_texts({kSecond, kFirst, "+1 3:6\n"}));
    BOOST_TEST_REQUIRE(again.has_value());
    BOOST_TEST((to_plain_rows(*again) == to_plain_rows(shard)));
  }
}

// A shard with a single class gets a made-up second class, which must not reach the run.
BOOST_AUTO_TEST_CASE(merged_labels_are_the_labels_that_occur_in_rows) {
  BOOST_TEST(merge_texts({"1 1:1\n", "0 1:1\n"}).labels.labels == (std::vector<float>{0, 1}));
  const std::vector one_class{summarize_rows(parse_training_set("3 1:1\n"))};
  BOOST_TEST(merge_summaries(one_class).error().starts_with("all rows have the same label"));
  const RunConstants run = merge_texts({"1 1:1\n", "2 1:1\n", "5 1:1\n2 1:1\n"});
  BOOST_TEST(run.labels.labels == (std::vector<float>{1, 2, 5}));
  for (const std::string text : {"1 1:1\n", "5 1:1\n1 1:1\n", "1 1:1\n2 1:1\n5 1:1\n"}) {
    const TrainingSet shard = parse_training_set(text);
    BOOST_TEST((to_plain_rows(remap_shard(shard, run).value()) == to_plain_rows(shard)));
  }
  const RunConstants multilabel = merge_texts({"1 1:1\n", "1,2 1:1\n 1:1\n"});
  BOOST_TEST(multilabel.labels.is_multilabel);
  for (const std::string text : {"2 1:1\n", "1,2 1:1\n 1:1\n"}) {
    const TrainingSet shard = parse_training_set(text);
    BOOST_TEST((to_plain_rows(remap_shard(shard, multilabel).value()) == to_plain_rows(shard)));
  }
}

BOOST_AUTO_TEST_CASE(the_error_names_the_feature_or_label_that_is_unknown_to_the_run) {
  const RunConstants run = merge_texts({kFirst});
  const auto error_for = [&](const std::string& text) {
    const auto remapped = remap_shard(parse_training_set(text), run);
    return remapped ? std::string() : remapped.error();
  };
  BOOST_TEST(error_for("+1 3:1\n").empty());
  BOOST_TEST(error_for(kSecond).starts_with("feature 2 did not occur in any shard"));
  BOOST_TEST(error_for("5 3:1\n-1 3:1\n").starts_with("label 5 did not occur in any shard"));
  BOOST_TEST(error_for("+1,-1 3:1\n").starts_with("rows with several labels"));
}

BOOST_AUTO_TEST_CASE(shards_with_different_test_data_are_rejected) {
  DataSummary first = summarize_rows(parse_training_set(kFirst), 9);
  DataSummary second = summarize_rows(parse_training_set(kSecond), 8);
  BOOST_TEST(merge_summaries(std::vector{first, second})
                 .error()
                 .starts_with("members have different test data"));
  second.test_fingerprint = 0;
  BOOST_TEST(merge_summaries(std::vector{first, second}).value().test_fingerprint == 9U);
}

BOOST_AUTO_TEST_CASE(a_summary_round_trips_and_invalid_values_are_rejected) {
  const DataSummary sent = summarize_rows(parse_training_set(kFirst), 9);
  BOOST_CHECK(checked_decode<DataSummary>(encode(sent)) == sent);
  DataSummary bad = sent;
  bad.columns.entries[0].deviation = -1;
  BOOST_TEST(!decode<DataSummary>(encode(bad)));
  bad = sent;
  bad.columns.sketches[0].values[0].weight = 0;
  BOOST_TEST(!decode<DataSummary>(encode(bad)));
  bad = sent;
  bad.columns.mean_weight = 0;
  BOOST_TEST(!decode<DataSummary>(encode(bad)));
  bad = sent;
  bad.columns.rows = 0;
  BOOST_TEST(!decode<DataSummary>(encode(bad)));
}

BOOST_AUTO_TEST_CASE(a_later_shard_may_use_declared_labels) {
  const std::vector<float> labels{-1, 1, 7};
  std::vector<DataSummary> summaries;
  for (const std::string& text : {kFirst, kSecond}) {
    TrainingSet set = parse_training_set(text);
    BOOST_TEST_REQUIRE(declare_labels(labels, set).has_value());
    summaries.push_back(summarize_rows(set, 9));
  }
  const RunConstants constants = merge_summaries(summaries, {.labels = labels}).value();
  BOOST_TEST(constants.labels.output_count() == 3U);
  const auto later = remap_shard(parse_training_set("7 1:0.5\n"), constants);
  BOOST_TEST_REQUIRE(later.has_value());
  BOOST_TEST((to_plain_rows(*later) == std::vector<PlainRow>{{{7.0F}, {{1, 0.5F}}}}));
  BOOST_TEST(!remap_shard(parse_training_set("7 13:0.5\n"), constants));
  BOOST_TEST(!remap_shard(parse_training_set("8 1:0.5\n"), constants));
  BOOST_TEST(merge_summaries(summaries, {.labels = {1, 7}}).error() ==
             "a shard has a label that is not in --labels 1,7");
}

BOOST_AUTO_TEST_CASE(text_summaries_with_impossible_totals_are_rejected) {
  const auto are_accepted = [](std::uint64_t rows) {
    std::vector<DataSummary> summaries;
    for (const std::uint32_t index : {0U, 1U}) {
      DataSummary& summary = summaries.emplace_back(summarize_rows(parse_training_set(kFirst)));
      summary.columns.rows = summary.columns.sampled_rows = rows;
      summary.segments = {{.rows = rows, .index = index}};
      BOOST_TEST(decode<DataSummary>(encode(summary)).has_value());
    }
    return merge_summaries(summaries).has_value();
  };
  BOOST_TEST(are_accepted(10));
  BOOST_TEST(!are_accepted(0));
  BOOST_TEST(!are_accepted(kMaxRunRows - 1));
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace hogwild::sgd
