// Takes a RowLoader through the steps of each mode, in the order in which a node calls them.
#include "daemon/load/rows/row_loader.hpp"

#include <fmt/format.h>

#include <boost/test/unit_test.hpp>

#include "daemon/load/rows/download.hpp"
#include "sgd/input/formats/row_file.hpp"
#include "sgd/input/table/fitting/shard_statistics.hpp"
#include "sgd/input/table/stats/row_evidence.hpp"
#include "sgd/job/stages/plan.hpp"
#include "sgd/job/training_sums.hpp"
#include "sgd/model/model_file.hpp"
#include "tests/support/temporary_directory.hpp"

namespace hogwild::daemon {
namespace {

/// Returns the value of `result`, or ends the test with its message.
template <class T>
T require_loaded(DataResult<T> result) {
  BOOST_TEST_REQUIRE(result.has_value(), (result ? "" : result.error().message.text));
  if constexpr (!std::is_void_v<T>) return std::move(*result);
}

/// Writes input files, and creates loaders for them.
struct LoaderFixture {
  /// Writes a table in which every fourth row is positive. Its towns are named after `region`.
  std::string write_table(const std::string& name, int rows, std::string_view region = "north") {
    std::string text = "label,size,town\n";
    for (int row = 0; row < rows; ++row) {
      text += fmt::format("{},{}.5,{}{}\n", row % 4 == 0 ? "yes" : "no", row % 17, region, row % 3);
    }
    write_string_to_file(directory.path() / name, text);
    return directory.path() / name;
  }

  /// Writes svmlight rows, of which the model of use_initial_model() misclassifies every fifth.
  std::string write_sparse(const std::string& name, int rows) {
    std::string text;
    for (int row = 0; row < rows; ++row) {
      const int sign = row % 2 == 0 ? 1 : -1;
      text += fmt::format("{} 1:{} 2:{}\n", row % 5 == 0 ? -sign : sign, sign, 1 + row % 3);
    }
    write_string_to_file(directory.path() / name, text);
    return directory.path() / name;
  }

  /// Sets --init to a model that predicts the sign of the first feature.
  void use_initial_model() {
    const sgd::LinearModel model{
        .loss = sgd::Loss::kLogistic, .feature_count = 2, .feature = {0}, .weight = {1.0}};
    learn.init = directory.write("old.model", sgd::serialize_model(model).value());
  }

  /// Returns the loader of a node with the options `learn` and the training input `train`.
  RowLoader make_loader(const std::string& train) {
    learn.train = train;
    learn.threads = 1;
    const JobInputs inputs = require_loaded(load_job_inputs(learn));
    return {learn, inputs, {.progress = &progress, .handlers = ReadHandlers()}};
  }

  /// Returns the run that `creator` would plan from the summaries of both loaders.
  sgd::RunSpec plan_run(RowLoader& creator, RowLoader& other) const {
    const sgd::LocalData data = creator.take_data().description;
    const std::array summaries{data.summary, other.take_data().description.summary};
    return sgd::plan_job(sgd::derive_spec(learn.settings(), data, summaries).value()).value();
  }

  /// Opens two files with --split, lets the loaders confirm their recipe and summarize one file
  /// each, and returns the run.
  sgd::RunSpec plan_split_run(RowLoader& first, RowLoader& second) const {
    BOOST_TEST(!require_loaded(first.open()).has_value());
    BOOST_TEST(!require_loaded(second.open()).has_value());
    require_loaded(second.split_input().read_ahead(std::array{1U}, /*readers=*/2));

    sgd::EvidenceRounds rounds;
    const auto answer = [&rounds](RowLoader& node, std::uint32_t segment) {
      require_loaded(node.split_input().review(rounds));
      require_loaded(node.split_input().summarize({&segment, 1}, {}, /*needs_class_pairs=*/false));
      return node.split_input().description().summary->evidence;
    };
    while (const auto evidence = sgd::merge_evidence({answer(first, 0), answer(second, 1)})) {
      rounds = sgd::add_round(rounds, *evidence);
    }
    return plan_run(first, second);
  }

  /// Opens two shards, lets them agree on a recipe if they need one, and returns the run.
  sgd::RunSpec plan_sharded_run(RowLoader& first, RowLoader& second) const {
    BOOST_TEST(!require_loaded(first.open()).has_value());
    BOOST_TEST(!require_loaded(second.open()).has_value());

    const auto answer = [](RowLoader& shard) {
      return shard.take_data().description.summary->shard_statistics;
    };
    for (sgd::SharedShardStatistics request; answer(first);) {
      request = sgd::plan_next_round(request, std::array{answer(first), answer(second)}).value();
      if (!request) break;
      require_loaded(first.shard_input().answer_round(*request));
      require_loaded(second.shard_input().answer_round(*request));
    }
    return plan_run(first, second);
  }

  /// Writes the file that a node with `rows` would send for the `split` of the run `spec`.
  std::string write_download(const sgd::TrainingRows& rows, sgd::DataSplit split,
                             const sgd::RunSpec& spec) {
    const auto id = make_download_id(spec.constants, sgd::hash_encoding(spec.constants), split);
    const sgd::RowFileImage image(rows, spec.constants.labels, id);
    std::string bytes(image.file_bytes(), '\0');
    image.read(0, std::as_writable_bytes(std::span(bytes)));
    return directory.write(fmt::format("{}.hwd", id), bytes);
  }

  TemporaryDirectory directory;
  sgd::ProgressMeter progress;
  LearnOptions learn;
};

}  // namespace

BOOST_FIXTURE_TEST_SUITE(row_loader, LoaderFixture)

using sgd::DataSplit;

// ── All rows ──

BOOST_AUTO_TEST_CASE(all_rows_and_the_test_file_are_encoded_when_they_are_opened) {
  learn.test = write_table("test.csv", 20);
  RowLoader loader = make_loader(write_table("train.csv", 100));
  const sgd::RunSpec spec = require_loaded(loader.open()).value();

  const TrainingData data = loader.take_data();
  BOOST_TEST(data.train.value().row_count() == 100U);
  BOOST_TEST(data.test.value().row_count() == 20U);
  BOOST_TEST(data.majority_accuracy.value() == 0.75);
  BOOST_TEST(data.description.has_test);
  BOOST_TEST(data.description.encoding_key == sgd::hash_encoding(spec.constants));
  BOOST_TEST(data.description.test_fingerprint != 0U);
  BOOST_TEST(data.description.test_fingerprint == spec.constants.test_fingerprint);
}

BOOST_AUTO_TEST_CASE(notes_are_handed_out_once) {
  RowLoader loader = make_loader(write_table("train.csv", 100));
  require_loaded(loader.open());
  BOOST_TEST(!loader.take_data().notes.lines.empty());
  BOOST_TEST(loader.take_data().notes.lines.empty());
}

BOOST_AUTO_TEST_CASE(held_out_rows_are_removed_from_the_training_rows) {
  learn.test = "25%";
  learn.job.holdout = 0.25;
  RowLoader loader = make_loader(write_table("train.csv", 400));
  const sgd::RunSpec spec = require_loaded(loader.open()).value();

  const TrainingData data = loader.take_data();
  BOOST_TEST(data.train.value().row_count() == spec.constants.rows);
  BOOST_TEST(data.test.value().row_count() == 400 - spec.constants.rows);
  BOOST_TEST(spec.constants.test_fingerprint != 0U);
}

BOOST_AUTO_TEST_CASE(the_initial_model_is_tested_on_all_rows) {
  use_initial_model();
  RowLoader loader = make_loader(write_sparse("train.svm", 100));
  const sgd::RunSpec spec = require_loaded(loader.open()).value();
  BOOST_TEST(spec.update_test.model.accuracy == 0.8);
  BOOST_TEST(loader.take_data().description.update_test.model.accuracy == 0.8);
}

BOOST_AUTO_TEST_CASE(rows_are_read_again_only_for_another_encoding_and_must_not_have_changed) {
  RowLoader loader = make_loader(write_sparse("train.svm", 100));
  const sgd::RunSpec spec = require_loaded(loader.open()).value();
  sgd::RunSpec reordered = spec;
  std::ranges::reverse(reordered.constants.feature_ids);
  require_loaded(loader.encode(reordered));
  BOOST_TEST(loader.take_data().train.value().row_count() == 100U);

  write_sparse("train.svm", 101);
  require_loaded(loader.encode(reordered));
  const DataResult<void> changed = loader.encode(spec);
  BOOST_TEST_REQUIRE(!changed.has_value());
  BOOST_TEST(changed.error().message.text.contains("the rows have changed"));
}

// ── --split ──

BOOST_AUTO_TEST_CASE(split_nodes_summarize_their_share_and_can_train_on_all_rows) {
  write_table("rows/0.csv", 100);
  write_table("rows/1.csv", 60, "south");
  learn.test = write_table("test.csv", 20);
  learn.job.is_split = true;
  RowLoader first = make_loader(directory.path() / "rows");
  RowLoader second = make_loader(directory.path() / "rows");
  const sgd::RunSpec spec = plan_split_run(first, second);

  require_loaded(second.encode(spec));
  const TrainingData data = second.take_data();
  BOOST_TEST(data.description.summary->rows() == 60U);
  BOOST_TEST(data.train.value().row_count() == 160U);
  BOOST_TEST(data.test.value().row_count() == 20U);
  BOOST_TEST(data.description.test_fingerprint == spec.constants.test_fingerprint);
}

BOOST_AUTO_TEST_CASE(split_nodes_pass_the_initial_model_to_the_run) {
  use_initial_model();
  write_sparse("rows/0.svm", 100);
  write_sparse("rows/1.svm", 60);
  learn.job.is_split = true;
  RowLoader first = make_loader(directory.path() / "rows");
  RowLoader second = make_loader(directory.path() / "rows");
  const sgd::RunSpec spec = plan_split_run(first, second);

  BOOST_TEST((spec.initial != nullptr));
  require_loaded(first.encode(spec));
  BOOST_TEST(first.take_data().train.value().row_count() == 160U);
}

BOOST_AUTO_TEST_CASE(an_input_that_cannot_be_split_is_read_whole) {
  learn.job.is_split = true;
  RowLoader loader = make_loader("synth:rcv1?n=50");
  BOOST_TEST(require_loaded(loader.open()).value().constants.rows == 50U);
}

// ── --shard ──

BOOST_AUTO_TEST_CASE(shards_of_a_table_agree_on_a_recipe_which_a_restarted_shard_adopts) {
  learn.test = write_table("test.csv", 20);
  learn.job.is_sharded = true;
  RowLoader first = make_loader(write_table("north.csv", 100));
  RowLoader second = make_loader(write_table("south.csv", 60, "south"));
  const sgd::RunSpec spec = plan_sharded_run(first, second);
  BOOST_TEST(spec.recipe->columns.at(1).count_features().listed == 6U);

  RowLoader restarted = make_loader(directory.path() / "south.csv");
  require_loaded(restarted.open());
  for (RowLoader* const loader : {&second, &restarted}) {
    require_loaded(loader->encode(spec));
    const TrainingData data = loader->take_data();
    BOOST_TEST(sgd::hash_recipe(data.description.recipe) == spec.settings.recipe);
    BOOST_TEST(std::ranges::count(spec.constants.shards, data.description.shard.value()) == 1);
    BOOST_TEST(data.train.value().row_count() == 60U);
    BOOST_TEST(data.test.value().row_count() == 20U);
  }
}

BOOST_AUTO_TEST_CASE(each_shard_tests_the_initial_model_on_its_own_rows) {
  use_initial_model();
  learn.job.is_sharded = true;
  RowLoader first = make_loader(write_sparse("first.svm", 100));
  RowLoader second = make_loader(write_sparse("second.svm", 60));
  require_loaded(second.encode(plan_sharded_run(first, second)));

  const TrainingData data = second.take_data();
  BOOST_TEST_REQUIRE((data.train.value().initial_sums() != nullptr));
  BOOST_TEST(data.train->initial_sums()->metrics.correct == 48);
}

BOOST_AUTO_TEST_CASE(only_a_shard_may_be_empty) {
  const std::string empty = write_table("empty.csv", 0);
  BOOST_TEST(!make_loader(empty).open().has_value());

  learn.job.is_sharded = true;
  RowLoader shard = make_loader(empty);
  require_loaded(shard.open());
  BOOST_TEST(!shard.take_data().description.has_train);
}

// ── Downloaded rows ──

BOOST_AUTO_TEST_CASE(a_node_without_files_loads_the_rows_of_a_peer_if_their_id_matches) {
  use_initial_model();
  learn.test = write_sparse("test.svm", 20);
  RowLoader donor = make_loader(write_sparse("train.svm", 100));
  const sgd::RunSpec spec = require_loaded(donor.open()).value();
  const TrainingData sent = donor.take_data();
  const std::string train = write_download(sent.train.value(), DataSplit::kTrain, spec);
  const std::string test = write_download(sent.test.value(), DataSplit::kTest, spec);

  learn = {};
  RowLoader joiner = make_loader("");
  require_loaded(joiner.encode(spec));
  BOOST_TEST(!joiner.take_data().description.has_train);
  BOOST_TEST(!joiner.add_download(train, DataSplit::kTest, spec).has_value());
  require_loaded(joiner.add_download(train, DataSplit::kTrain, spec));
  require_loaded(joiner.add_download(test, DataSplit::kTest, spec));

  const TrainingData received = joiner.take_data();
  BOOST_TEST((received.description.has_train && received.description.has_test));
  BOOST_TEST(received.train.value().nonzero_count() == sent.train->nonzero_count());
  BOOST_TEST(received.test.value().row_count() == 20U);
}

BOOST_AUTO_TEST_CASE(a_node_with_only_a_test_file_reads_it_with_the_recipe_of_the_run) {
  learn.test = write_table("test.csv", 20);
  const sgd::RunSpec spec =
      require_loaded(make_loader(write_table("train.csv", 100)).open()).value();

  RowLoader joiner = make_loader("");
  require_loaded(joiner.encode(spec));
  const TrainingData data = joiner.take_data();
  BOOST_TEST(data.test.value().row_count() == 20U);
  BOOST_TEST(data.description.test_fingerprint == spec.constants.test_fingerprint);
}

// ── Early errors ──

BOOST_AUTO_TEST_CASE(mistakes_are_reported_before_any_training_row_is_read) {
  const std::string train = write_table("train.csv", 100);
  const auto check_fails_early = [&](std::string_view expected) {
    const auto opened = make_loader(train).open();
    BOOST_TEST_REQUIRE(!opened.has_value(), expected);
    BOOST_TEST(opened.error().message.text.contains(expected), opened.error().message.text);
    BOOST_TEST((progress.read().stage <= sgd::JobStage::kExamining), expected);
  };

  for (const sgd::JobOptions& mode :
       {sgd::JobOptions(), {.is_split = true}, {.is_sharded = true}}) {
    learn.job = mode;
    learn.test = directory.path() / "mistyped.csv";
    check_fails_early("mistyped.csv");

    // Shards must read their rows to find out which columns are required.
    if (!mode.is_sharded) {
      learn.test = directory.write("narrow.csv", "label,size\nyes,1\n");
      check_fails_early(R"(no column "town")");
      write_table("tests/0.csv", 20);
      learn.test = directory.write("tests/1.csv", "label,size\nyes,1\n").parent_path();
      check_fails_early(R"(1.csv:1:1: no column "town")");
      learn.test = directory.write("unlabeled.csv", "size,town\n1,north0\n");
      check_fails_early("no row has a label");
    }

    learn.test = "";
    learn.job.loss = sgd::Loss::kHinge;
    learn.job.threshold = 0.2;
    check_fails_early("--threshold");
  }
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace hogwild::daemon
