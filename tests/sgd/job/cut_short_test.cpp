// Cancels small jobs of each kind at every pass of their refinement, and checks the saved models.
#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <boost/test/unit_test.hpp>
#include <cmath>
#include <cstdint>
#include <memory>
#include <numeric>
#include <optional>
#include <random>
#include <string>
#include <utility>
#include <vector>

#include "sgd/cluster/state/refinement_progress.hpp"
#include "sgd/input/data_source.hpp"
#include "sgd/input/table/columns/column.hpp"
#include "sgd/job/data_summary.hpp"
#include "sgd/job/local/train.hpp"
#include "sgd/job/stages/finalize.hpp"
#include "sgd/job/stages/plan.hpp"
#include "sgd/job/stages/reduction_codec.hpp"
#include "tests/support/temporary_directory.hpp"

namespace hogwild::sgd {

BOOST_AUTO_TEST_SUITE(cut_short)

namespace {

/// Describes a table whose columns are categories. Each category adds its own effect to the label.
struct CategoryTable {
  unsigned rows = 0;
  unsigned columns = 0;
  unsigned categories = 0;  ///< The number of categories in each column.
  double effect = 1.0;      ///< The largest effect of a category.
  unsigned classes = 2;     ///< The number of classes, or 0 if the labels are counts.
  bool is_text = false;     ///< True if the categories of a row are the words of a single column.
};

/// Returns a number in [0, 1) that depends only on `key`.
double hash_to_unit(std::uint64_t key) { return static_cast<double>(mix64(key) >> 11U) * 0x1p-53; }

/// Returns the label of a row of `table` that has the categories `ids`.
std::string draw_label(const CategoryTable& table, const std::vector<std::uint64_t>& ids,
                       std::mt19937_64& random) {
  const auto compute_score = [&](unsigned output) {
    double score = 0.0;
    for (const std::uint64_t id : ids) score += 2 * hash_to_unit(1'000 * id + output) - 1;
    return table.effect * score;
  };
  const auto draw_exponential = [&] { return -std::log1p(-hash_to_unit(random())); };

  if (table.classes == 0) {
    return std::to_string(static_cast<int>(3 * std::exp(compute_score(0)) * draw_exponential()));
  }

  // The earliest of exponential times is a draw from the softmax of the scores.
  std::vector<double> times(table.classes);
  for (unsigned c = 0; c < table.classes; ++c) {
    times[c] = draw_exponential() / std::exp(compute_score(c));
  }
  return std::to_string(std::ranges::min_element(times) - times.begin());
}

/// Returns `rows` random rows of `table` as CSV. The first categories are the most frequent.
std::string draw_csv(const CategoryTable& table, unsigned rows, std::mt19937_64& random) {
  std::string text = "label";
  for (unsigned column = 0; column < (table.is_text ? 1 : table.columns); ++column) {
    text += fmt::format(",x{}", column);
  }

  for (unsigned row = 0; row < rows; ++row) {
    std::vector<std::uint64_t> ids;
    std::string fields;
    for (unsigned column = 0; column < table.columns; ++column) {
      const double rank = table.categories * std::pow(hash_to_unit(random()), 2);
      ids.push_back(static_cast<std::uint64_t>(rank) * table.columns + column);
      fields += fmt::format("{}w{}", table.is_text && column > 0 ? ' ' : ',', ids.back());
    }
    text += "\n" + draw_label(table, ids, random) + fields;
  }
  return text + "\n";
}

/// A job whose SGD has ended, and whose refinement can be repeated with any limit on its passes.
class RepeatableJob {
 public:
  RepeatableJob(const CategoryTable& table, JobOptions options) {
    options.table.format = InputFormat::kTable;
    options.loss = options.loss.value_or(Loss::kLogistic);
    if (table.is_text) options.table.columns = {{"x0", ColumnKind::kText}};
    load(table, options);

    RunSpec sgd_only = *format_.spec;
    sgd_only.settings.refinement = Refinement::kNone;
    TrainingObserver observer;
    sums_ = train(sgd_only, {&train_}, {}, observer).value().state.sums;
  }

  /// Returns the result if the time runs out after `passes` passes. The first call must let the
  /// solver finish, because later calls replay its sums.
  EvaluationReport finish_within(std::size_t passes) {
    std::size_t next = 0;
    const auto sum = [&](const ReduceRequest& request) -> std::optional<ReduceAnswer> {
      if (request.kind != ReduceKind::kPass || next == passes) return std::nullopt;
      if (next == passes_.size()) {
        passes_.emplace_back(request, answer_reduction(request, spec(), *format_.rule, {&train_},
                                                       spec().partitions(), {}));
      }
      return passes_[next++].second;
    };
    return finish({.sum = sum});
  }

  /// Lets another member answer the request with the given `index`. Returns the result if that
  /// member then restarts from its checkpoint, and has no time left.
  EvaluationReport finish_on_successor(std::size_t index) {
    const Bytes request = encode(passes_.at(index).first, format_);
    successor_.note_request(
        std::make_shared<const ReduceRequest>(decode<ReduceRequest>(request, format_).value()));

    Bytes checkpoint;
    ByteWriter writer(checkpoint);
    Codec writing(writer);
    std::shared_ptr<const ReduceRequest> saved = successor_.saved();
    code_refinement(writing, saved, spec());

    ByteReader reader(checkpoint);
    Codec reading(reader);
    std::shared_ptr<const ReduceRequest> restored;
    code_refinement(reading, restored, spec());
    BOOST_TEST_REQUIRE((writing.ok() && reading.ok()));
    return finish({.is_out_of_time = [] { return true; }, .resume = restored.get()});
  }

  [[nodiscard]] const RunSpec& spec() const { return *format_.spec; }
  /// Returns the pass of the request with the given `index`.
  [[nodiscard]] const SolverPass& pass(std::size_t index) const {
    return *passes_.at(index).first.pass;
  }

 private:
  void load(const CategoryTable& table, const JobOptions& options) {
    std::mt19937_64 random(table.rows);
    const TemporaryDirectory directory;
    LocalData data;
    const auto read = [&](const std::string& name, unsigned rows) {
      const std::string path = directory.write(name, draw_csv(table, rows, random));
      const auto source =
          open_source(parse_data_source(path).value(),
                      {.recipe = data.recipe, .fitting = resolve_recipe_options(options)});
      Batches batches = read_all_rows(*source.value(), path, store_, {}).value();
      if (!data.recipe) data.recipe = source.value()->findings().recipe;
      return batches;
    };
    Batches train_rows = read("train.csv", table.rows);
    Batches test_rows = read("test.csv", /*rows=*/2'000);

    const auto summary = std::make_shared<const DataSummary>(
        summarize_rows(RowSelection(train_rows), options.label_kind(), /*threads=*/1).value());
    format_.spec = std::make_shared<const RunSpec>(
        plan_job(derive_spec(resolve_settings(options), data, std::array{summary}).value())
            .value());
    format_.rule = std::make_shared<const UpdateRule>(spec().rule());

    const Encoding encoding = make_encoding(spec().constants);
    train_ = encode_rows(std::move(train_rows), encoding, store_).value().rows;
    test_ = encode_rows(std::move(test_rows), encoding, store_, {DataSplit::kTest}).value().rows;
  }

  [[nodiscard]] EvaluationReport finish(const EvaluationOptions& options) const {
    return finish_training({.is_final = true, .sums = sums_}, spec(), *format_.rule,
                           {.test = &test_}, options);
  }

  RowStore store_;
  ReduceFormat format_;
  TrainingRows train_;
  TrainingRows test_;
  std::shared_ptr<const SumsSnapshot> sums_;
  std::vector<std::pair<ReduceRequest, std::optional<ReduceAnswer>>> passes_;
  RefinementProgress successor_;
};

/// Returns the test loss of `result`. The width of the Huber loss changes during the passes, so
/// that loss is replaced by the mean absolute error.
double find_test_loss(const RepeatableJob& job, const EvaluationReport& result) {
  return traits(job.spec().settings.loss).is_robust() ? result.metrics.regression.mae
                                                      : result.test_loss;
}

/// Checks that more passes never give a clearly worse model, that the last passes give the model of
/// the whole job, and that a successor of the coordinator would save the same model. Returns the
/// state of the solver at each pass.
std::vector<SolverState> check_every_cut(const CategoryTable& table, const JobOptions& options) {
  constexpr double kMaxRise = 1.02;
  RepeatableJob job(table, options);
  const EvaluationReport whole = job.finish_within(SIZE_MAX);
  const double final_loss = find_test_loss(job, whole);
  const std::size_t pass_count = whole.solution->passes;

  std::vector<SolverState> states;
  double lowest_loss = find_test_loss(job, job.finish_within(0));  // The model of SGD.
  for (std::size_t passes = 0; passes < pass_count; ++passes) {
    BOOST_TEST_CONTEXT("after " << passes << " of " << pass_count << " passes") {
      const EvaluationReport cut = job.finish_within(passes);
      const double loss = find_test_loss(job, cut);
      BOOST_TEST(loss <= kMaxRise * std::max(lowest_loss, final_loss));
      lowest_loss = std::min(lowest_loss, loss);
      BOOST_TEST((passes == 0 || (cut.solution->is_cancelled && cut.solution->passes == passes)));

      const EvaluationReport inherited = job.finish_on_successor(passes);
      const double lambda = job.spec().final_lambda(cut.solution.get());
      BOOST_TEST(inherited.test_loss == cut.test_loss);
      BOOST_TEST(job.spec().final_lambda(inherited.solution.get()) == lambda);

      // The last pass usually only measures the curvature of the final model.
      if (passes + 1 == pass_count && job.pass(passes).request.kind == PassKind::kCurvature) {
        BOOST_TEST(loss == final_loss, boost::test_tools::tolerance(1e-4));
        BOOST_TEST(lambda == job.spec().final_lambda(whole.solution.get()),
                   boost::test_tools::tolerance(1e-4));
      }
      states.push_back(job.pass(passes).state);
    }
  }
  return states;
}

/// Returns true if one of `states` has the given validation rows.
bool validates(const std::vector<SolverState>& states, Validation validation, unsigned fold = 0) {
  return std::ranges::any_of(states, [&](const SolverState& state) {
    return state.function.validation == validation && state.function.fold == fold;
  });
}

constexpr CategoryTable kSmallTable{.rows = 600, .columns = 4, .categories = 15, .effect = 0.5};
constexpr CategoryTable kClicks{.rows = 5'000, .columns = 1, .categories = 900};
constexpr CategoryTable kTexts{.rows = 4'500, .columns = 20, .categories = 40, .is_text = true};

/// Returns `table` with counts as its labels.
constexpr CategoryTable with_counts(CategoryTable table) {
  table.classes = 0;
  table.effect = 1.0 / table.columns;
  return table;
}

}  // namespace

BOOST_AUTO_TEST_CASE(a_small_model_of_any_loss_never_gets_worse) {
  for (const Loss loss :
       {Loss::kLogistic, Loss::kHinge, Loss::kSquared, Loss::kHuber, Loss::kPoisson}) {
    BOOST_TEST_CONTEXT(to_string(loss)) {
      const CategoryTable table = is_regression(loss) ? with_counts(kSmallTable) : kSmallTable;
      const auto states = check_every_cut(table, {.loss = loss});
      BOOST_CHECK(states.front().stage == SolverStage::kCommonPenalty);
    }
  }
}

BOOST_AUTO_TEST_CASE(a_wide_model_of_any_loss_never_gets_worse) {
  for (const Loss loss :
       {Loss::kLogistic, Loss::kHinge, Loss::kSquared, Loss::kHuber, Loss::kPoisson}) {
    BOOST_TEST_CONTEXT(to_string(loss)) {
      const CategoryTable table = is_regression(loss) ? with_counts(kTexts) : kTexts;
      BOOST_TEST(validates(check_every_cut(table, {.loss = loss}), Validation::kByContent));
    }
  }
}

BOOST_AUTO_TEST_CASE(a_search_that_restarts_from_zero_for_repeated_rows_keeps_its_model) {
  BOOST_TEST(validates(check_every_cut(kClicks, {}), Validation::kByPosition));
}

BOOST_AUTO_TEST_CASE(a_search_that_restarts_from_zero_for_each_fold_keeps_its_model) {
  CategoryTable few_texts = kTexts;
  few_texts.rows = 1'500;
  BOOST_TEST(validates(check_every_cut(few_texts, {}), Validation::kByContent, /*fold=*/1));
}

BOOST_AUTO_TEST_CASE(a_model_of_few_separable_rows_never_gets_worse) {
  const CategoryTable table{
      .rows = 120, .columns = 20, .categories = 4, .effect = 3, .is_text = true};
  BOOST_TEST(validates(check_every_cut(table, {}), Validation::kByContent, /*fold=*/1));
}

BOOST_AUTO_TEST_CASE(a_model_of_many_classes_with_a_score_factor_never_gets_worse) {
  const CategoryTable table{
      .rows = 4'200, .columns = 4, .categories = 250, .effect = 4, .classes = 12, .is_text = true};
  BOOST_TEST(check_every_cut(table, {}).front().function.tries_score_factors);
}

BOOST_AUTO_TEST_CASE(a_model_with_given_penalties_never_gets_worse) {
  for (const CategoryTable& table : {kSmallTable, kTexts}) {
    check_every_cut(table, {.lambda = LambdaOption{1e-3}});
    check_every_cut(table, {.lambda = LambdaOption{1e-4}, .l1 = 3e-4});
    check_every_cut(table, {.l1 = 3e-4});
  }
}

BOOST_AUTO_TEST_CASE(a_search_that_is_cut_short_keeps_its_gains_over_a_short_sgd) {
  for (const CategoryTable& table :
       {CategoryTable{.rows = 3'000, .columns = 4, .categories = 15}, kTexts}) {
    RepeatableJob job(table, {.updates = 100});
    const EvaluationReport whole = job.finish_within(SIZE_MAX);
    const double sgd_loss = job.finish_within(0).test_loss;
    const std::size_t passes = whole.solution->passes / 2;
    BOOST_CHECK(job.pass(passes).state.stage < SolverStage::kWidth);
    BOOST_TEST(job.finish_within(passes).test_loss < std::midpoint(sgd_loss, whole.test_loss));
  }
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace hogwild::sgd
