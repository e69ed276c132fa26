#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <boost/test/unit_test.hpp>
#include <memory>
#include <numeric>

#include "sgd/cluster/messages/snapshot.hpp"
#include "sgd/cluster/replica/delta.hpp"
#include "sgd/cluster/transfer/transfer.hpp"
#include "sgd/input/table/fitting/shard_statistics.hpp"
#include "sgd/input/table/stats/row_evidence.hpp"
#include "sgd/job/data_summary.hpp"
#include "sgd/model/initial_model.hpp"
#include "sgd/refinement/passes/census.hpp"
#include "sgd/refinement/passes/column_powers.hpp"
#include "sgd/refinement/passes/pass_layout.hpp"
#include "sgd/refinement/passes/sparse_floats.hpp"
#include "tests/daemon/encoding/samples.hpp"

namespace hogwild::samples {
namespace {

using namespace sgd;

constexpr RunId kRun = 77;
/// Both sample runs have an intercept and three features.
constexpr std::size_t kParameters = 4;

template <class T>
std::shared_ptr<const T> share(T value) {
  return std::make_shared<T>(std::move(value));
}

/// Returns `count` consecutive numbers, starting with `first`.
template <class T>
std::vector<T> count_from(T first, std::size_t count) {
  std::vector<T> numbers(count);
  std::iota(numbers.begin(), numbers.end(), first);
  return numbers;
}

// ---- Options and settings -----------------------------------------------------------------------

TableOptions make_table_options() {
  return {.format = InputFormat::kTable,
          .label = "y",
          .classes = {"no", "yes"},
          .columns = {{"x", ColumnKind::kGroup, DateOrder::kYearFirst, 1950, "UTC"}},
          .crosses = {"a*b"},
          .has_splines = true,
          .has_char_ngrams = false,
          .hash_bits = 20,
          .ngrams = 3,
          .delimiter = ';',
          .decimal_separator = ',',
          .quoting = Quoting::kNone,
          .has_header = true};
}

JobOptions make_options() {
  return {.mode = Mode::kSync,
          .solver = SolverKind::kSgd,
          .loss = Loss::kPoisson,
          .lambda = LambdaOption{0.5},
          .l1 = 0.25,
          .bias = false,
          .threshold = 0.75,
          .positive = "yes",
          .class_weight = ClassWeightSetting{.is_balanced = true},
          .labels = std::vector{1.0F, 2.0F},
          .init = "abc",
          .forget = 3,
          .is_forced = true,
          .epochs = 4,
          .max_time_s = 5,
          .updates = 6,
          .min_loss = 7,
          .loss_interval = Interval{true, 8},
          .broadcast_interval = Interval{false, 9},
          .expect = 10,
          .seed = 11,
          .is_sharded = true,
          .is_split = false,
          .holdout = 0.125,
          .min_count = 12,
          .table = make_table_options()};
}

Job make_job() {
  return {.options = make_options(),
          .is_defined = true,
          .rows = RowIdentity{Loss::kHuber, 1, 2, "abc", 3},
          .omitted = {{.position = 4, .hash = 5}},
          .reading_key = 6};
}

RunSettings make_settings() {
  return {.mode = Mode::kSync,
          .solver = SolverKind::kAuto,
          .loss = Loss::kLogistic,
          .is_loss_automatic = true,
          .lambda = 0.5,
          .l1 = 0,
          .bias = true,
          .threshold = 0.75,
          .positive = "2",
          .class_weight = {.by_label = {{"2", 2.5F}}},
          .labels = {1, 2},
          .init = "abc",
          .is_forced = false,
          .epochs = 4,
          .max_time_s = 5,
          .updates = 6,
          .min_loss = 7,
          .is_lambda_automatic = true,
          .refinement = Refinement::kExactWithLambda,
          .loss_interval = {true, 8},
          .broadcast_interval = {false, 9},
          .expect = 10,
          .seed = 11,
          .is_sharded = true,
          .is_split = false,
          .holdout = 0.125,
          .min_count = 12};
}

// ---- Parts of several messages ------------------------------------------------------------------

HistoryPoint make_history_point() { return {1, 2, 3, 4, 5, 6, 7, 8, 9}; }
StopOrder make_stop_order() { return {1, 2, StopReason::kRequested, "enough"}; }
VersionVectorEntry make_version_entry() { return {1, 2, {{5, 9}, {300, 300}}}; }
RoundCommit make_commit() { return {1, 2, 3, 4, true, {{5, 6, true, 7}}}; }
SegmentSummary make_segment() { return {100, 1, 2, 3, 4, 5}; }
UpdateTest make_update_test() { return {{1, 2, 3}, {4, 5, 6}, true, false}; }

std::vector<ProbabilityBin> make_probability_bins() {
  return std::vector(kProbabilityBinEdges.size(),
                     ProbabilityBin{.rows = {1, 2}, .probability_sum = 3});
}

TermStatistics make_terms() {
  return {.means = {1},
          .unseen_features = {2},
          .shares = {{"x", 1.0, {0}}},
          .moments = {.features = {3, 4, 5}}};
}

Solution make_solution(std::vector<double> weights) {
  return {.weights = {.w = std::move(weights), .bias = {2}, .unit = 3},
          .lambda_ratio = 4,
          .score_factor = 1.5,
          .passes = 5,
          .gap = 0.25,
          .has_converged = false,
          .is_cancelled = true,
          .is_lambda_at_bound = false,
          .expansion = LossExpansion{.unit = 1,
                                     .width = 2,
                                     .loss = 3,
                                     .squared_slope = 4,
                                     .slopes = count_from(0.0F, kParameters),
                                     .spreads = count_from(5.0F, kParameters),
                                     .centres = count_from(9.0F, kParameters),
                                     .head_size = 2,
                                     .head = {6, 7, 8},
                                     .penalty_scales = {0.5}}};
}

SolverPass make_pass(PassKind kind) {
  const LossFunction function{
      .loss = Loss::kLogistic, .width = 0.5, .fold = 2, .tries_score_factors = true};
  SolverPass pass;
  pass.request = {.kind = kind,
                  .function = function,
                  .parameters = PassVector(count_from(1.0, kParameters)),
                  .computes_in_floats = true,
                  .hessian = {2, 3, 4}};
  if (kind == PassKind::kCovariance) {
    pass.request.directions = PassVector(count_from(5.0, kParameters - 1));
  }

  pass.state = {.stage = SolverStage::kLastSteps,
                .passes = 1,
                .function = function,
                .l2 = 0.25,
                .scales = {2},
                .fallback = AcceptedScales{{3}, 4, 5, 6},
                .score_factor = 1.25,
                .trials = {{-1, 7, 8, true, false, 1.75}},
                .best_step_by_fold = {1.5},
                .minimizer = {.descent = Descent{9, {10}, {11}, 12}, .accepted_pass = 13}};
  pass.pairs.push_back({.step = PassVector(count_from(0.0F, kParameters)),
                        .change = PassVector(count_from(4.0F, kParameters)),
                        .l2 = 8});
  pass.best = {.pass = 14,
               .function = function,
               .training_loss = 15,
               .validation_loss = 16,
               .l2 = 0.25,
               .scales = {17},
               .score_factor = 1.5,
               .parameters = PassVector(count_from(18.0, kParameters))};
  return pass;
}

// ---- Snapshots ----------------------------------------------------------------------------------

/// Returns a synchronous run that trains a classifier on shards.
RunSpec make_classifier_spec() {
  const RunConstants constants{.rows = 100,
                               .scale_exponent = -3,
                               .train_fingerprint = 1,
                               .test_fingerprint = 2,
                               .labels = {.labels = {1, 2}},
                               .positive = 1,
                               .is_positive_guessed = false,
                               .has_groups = true,
                               .positive_shares = {0.25},
                               .class_rows = {3, 4},
                               .target_stats = {3, 4, 5, 6},
                               .mean_weight = 2,
                               .mean_squared_weight = 8,
                               .sample_weight_by_class = {2, 0.5},
                               .may_have_counts = true,
                               .preconditioner = {0.5F, 2, 2},
                               .feature_ids = {2, 0, 7},
                               .array_columns = 9,
                               .feature_scale = {1, 2, 4},
                               .feature_mean = {5, 6, 7},
                               .outliers = {{1, 2, 3, 4, true}},
                               .shards = {{31, 60}, {32, 40}},
                               .profile = {1, 2, 3, 4, {5}, {0.5F}, {1}, {6}, {0.25F}},
                               .dropped = {10, 11},
                               .single_row_features = 1};
  return {.id = kRun,
          .settings = make_settings(),
          .constants = constants,
          .initial_members = {1, 2},
          .feature_names = share(HashedNames{{7}, {0}, std::string("x=a\0", 4)}),
          .creator_start_time = 3,
          .nonzeros = 4,
          .reading_time_ms = 5};
}

/// Returns an asynchronous run that updates a model of counts on a split table.
RunSpec make_update_spec() {
  RunSpec spec = make_classifier_spec();
  spec.job = make_job();
  spec.recipe = share(Recipe{.format = InputFormat::kTable,
                             .hash_bits = 4,
                             .label_column = "y",
                             .columns = {{"x", NumericColumn()}},
                             .document_count = 5});
  spec.settings = {.mode = Mode::kAsync,
                   .loss = Loss::kPoisson,
                   .lambda = 0.5,
                   .l1 = 0.25,
                   .refinement = Refinement::kExact,
                   .loss_interval = {false, 1},
                   .broadcast_interval = {true, 2},
                   .is_split = true,
                   .recipe = hash_recipe(spec.recipe)};

  spec.constants.labels = {.labels = {}, .offset = 0.5};
  spec.constants.class_rows.clear();
  spec.constants.sample_weight_by_class.clear();
  spec.constants.shards.clear();
  spec.constants.files_id = 12;
  spec.constants.segments = {make_segment()};

  const LinearModel model{.loss = Loss::kPoisson,
                          .labels = {},
                          .feature_count = 8,
                          .feature = {2},
                          .weight = {3},
                          .intercept = {4}};
  spec.initial = share(InitialModel{.model = model, .max_weight = 5});
  spec.update_test = make_update_test();
  return spec;
}

Metrics make_metrics(const RunSpec& spec) {
  Metrics metrics{.rows = 1,
                  .weight = 2,
                  .correct = 3,
                  .mean_loss = 4,
                  .roc_auc = 5,
                  .average_precision = 6,
                  .log_loss = 7,
                  .regression = {8, 9, 10, 11, 12, Deviance{13, 14}},
                  .predictions = {{15, 16}}};
  if (spec.constants.labels.is_regression()) return metrics;

  metrics.labels.assign(3, {.actual = 1, .predicted = 2, .true_positives = 3});
  metrics.unseen = {4};
  metrics.confusion = count_from(5.0, 9);
  metrics.probability_bins = make_probability_bins();
  return metrics;
}

FinalRecord make_final_record(const RunSpec& spec, std::shared_ptr<const Solution> model) {
  const EvaluationReport result{.test_loss = 1,
                                .test_accuracy = 2,
                                .test_rmse = 3,
                                .test_r2 = 4,
                                .objective = 5,
                                .metrics = make_metrics(spec),
                                .has_diverged = false,
                                .update_test = make_update_test(),
                                .is_checked = true,
                                .solution = std::move(model),
                                .train_loss = 6,
                                .train_accuracy = 7,
                                .train_rmse = 8,
                                .terms = share(make_terms())};
  return {.run = kRun,
          .coordinator = 1,
          .applied_hash = 2,
          .digest = 3,
          .updates = 4,
          .stop = make_stop_order(),
          .result = result,
          .history = {make_history_point()},
          .closed_epochs = 5,
          .shards = {{{31, 60}, "a", 6, true}}};
}

Snapshot make_snapshot(const RunSpec& spec, const ReduceRequest& refinement,
                       std::shared_ptr<const Solution> model) {
  const SumsSnapshot sums{.scalars = count_from(std::int64_t{1}, spec.layout().scalar_count()),
                          .sums = count_from(std::int32_t{-1}, spec.layout().sum_count())};
  BlockCounts blocks(spec.block_count());
  blocks.add(0, BlockCounts::kAssigned);
  blocks.add(1, BlockCounts::kLeftover);
  blocks.close_before(1);

  const ReplicaSnapshot replica{.sums = sums,
                                .digest = compute_digest(sums),
                                .applied_hash = 1,
                                .version_vector = {make_version_entry()},
                                .block_counts = blocks,
                                .retired = {{3, 4, {}}}};
  const StateSnapshot state{
      .elapsed_s = 1.5,
      .paused_s = 0.5,
      .replica = replica,
      .history = {make_history_point()},
      .stop = make_stop_order(),
      .refinement = share(refinement),
      .final_record = make_final_record(spec, std::move(model)),
      .commit = spec.settings.is_sync() ? std::optional(make_commit()) : std::nullopt,
      .members = {{5, "b", 6, 7, 8, 9, true}}};
  return {spec, state};
}

/// Returns a snapshot in the middle of a pass. Its weights travel as floats.
Snapshot make_classifier_snapshot() {
  const ReduceRequest pass{.pass = share(make_pass(PassKind::kGradient))};
  return make_snapshot(make_classifier_spec(), pass, share(make_solution({1, 0, 2})));
}

/// Returns a snapshot of an update with a recipe. Its weights travel as doubles.
Snapshot make_update_snapshot() {
  const ReduceRequest metrics{.kind = ReduceKind::kMetrics,
                              .model = share(make_solution({0.1, 0, 1e-300})),
                              .terms = share(make_terms())};
  return make_snapshot(make_update_spec(), metrics, metrics.model);
}

// ---- Summaries of the data ----------------------------------------------------------------------

ColumnProfile make_column_profile() {
  ColumnProfile column{.nesting = {1, 2, 19, {{3, 4}}, true},
                       .rows = 5,
                       .filled_rows = 6,
                       .values = 7,
                       .missing = {{"NA"}},
                       .numbers = {8, 9, 10, "kg", true, false, 11, true, 12, 13, {14, 15}, 31},
                       .do_orders_differ = true,
                       .rows_hinting_day_first = 16,
                       .words = {.spaces = 17, .terms = 18}};
  column.types[static_cast<std::size_t>(WriterType::kString)] = {.is_present = true, .values = 19};
  column.dotted_orders = {32, 33, 34};
  column.other_orders = {35, 36, 37};
  column.distinct.count_in_parts = 20;
  column.distinct.smallest = {{.hash = 21, .count = 22, .parts = 23}};
  column.dates[1] = {24, 25, 26, "UTC", {27, 28}, false, {29, 30}};
  column.extremes = {.values = {{38, 39}}, .numbers = 41, .zeros = 40};
  return column;
}

ShardStatistics make_shard_statistics() {
  TableProfile profile{.options_hash = 1,
                       .delimiter = ';',
                       .decimal_separator = ',',
                       .has_header = true,
                       .is_fasttext = true,
                       .label_column = "y",
                       .label_position = 1,
                       .names = {"x"},
                       .columns = {make_column_profile()},
                       .has_optional_columns = true,
                       .label_unit = "m",
                       .has_tags = true,
                       .rows = 2};
  profile.labels["yes"].count = 3;
  profile.hash_demand = {.sampled_rows = 1, .rows = 2, .memory_bytes = 3};
  profile.hash_demand.buckets.add(4);

  const NumberStats numbers{1, 2, 3, 4, {5, 6}, 7};
  const ColumnSample column{.quantiles = {{1, 2}},
                            .categories = {{"a", 3}},
                            .terms = 4,
                            .histogram = {{5, 6}},
                            .frequent_values = {{7, 8}},
                            .dimensions = {numbers},
                            .spelling = SpellingRules::kKeepsCase};
  SampleSummary sample{.stats = {.rows = 1, .numbers = {numbers}, .unlisted = {0}},
                       .columns = {column},
                       .documents = 2,
                       .frequencies = {{3, 4}},
                       .is_complete = true};
  sample.stats.unexpected[0] = {.other_type = {.count = 5}, .misfits = 6};
  return {.profile = profile, .sample = sample, .recipe_hash = "abc", .id = 7};
}

RowEvidence make_row_evidence() {
  const Occurrences values{
      .count = 1, .value = "a", .file = "b", .position = {2, 3}, .has_true_line = true, .rank = 4};
  const NumberStats numbers{1, 2, 3, 4, {5, 6}, 7};
  TableStats stats{.rows = 1, .numbers = {numbers}, .unlisted = {2}};
  stats.extremes = {{.values = {{1, 2}}, .numbers = 3, .zeros = 4}};
  stats.unexpected[0] = {.invalid = values,
                         .other_type = values,
                         .misfits = 3,
                         .examples = {"c"},
                         .missing = {{"NA"}},
                         .other_offset = values,
                         .has_day_first = true};
  stats.joined = stats.unlabeled = stats.extreme_target = stats.labels["yes"] = values;
  stats.targets = numbers;
  return {.stats = stats, .late_keys = {"d"}, .memory_bytes = 4, .first_segment = 5, .id = 6};
}

DataSummary make_data_summary() {
  const ColumnSummary columns{.rows = 100,
                              .sampled_rows = 1,
                              .nonzeros = 2,
                              .mean_weight = 3,
                              .mean_squared_weight = 4,
                              .max_norm = 5,
                              .scale_exponent = -6,
                              .features = {{0, 1, 2, 3}, {4, 1, 2, 3}, {5, 6, 7, 8}},
                              .entries = {{.density = 0.5F, .mean = 1, .deviation = 2}},
                              .sketches = {{0, {{.value = 3, .weight = 4}}}}};
  const LabelSummary labels{
      .may_be_classes = false,
      .may_be_targets = true,
      .classes = {{.label = 1, .rows = 2, .weight = 3, .weighted_rows = 1, .max_weight = 4}},
      .targets = {{4, 5}},
      .profiles = {{.label = 1, .rows = 3, .means = {4, 5}, .deviations = {6}}}};
  return {.columns = columns,
          .labels = labels,
          .close_pairs = {{.gap = 0.01F, .first = 4, .second = 5}},
          .array_columns = 1,
          .fingerprint = 2,
          .test_fingerprint = 3,
          .segments = {make_segment()},
          .ranges = {{4, ObservedRange{{5, 6}, 7}, 8}},
          .shard_statistics = share(make_shard_statistics()),
          .groups = {8},
          .class_pairs = ClassPairs{.pairs = {{1, 2, 3}}, .classes = {{2, 4}}},
          .evidence = share(make_row_evidence())};
}

// ---- Reductions ---------------------------------------------------------------------------------

MetricSums make_metric_sums(const RunSpec& spec, std::uint64_t rows) {
  MetricSums sums{.rows = rows,
                  .weight = 2,
                  .loss = 3,
                  .correct = 4,
                  .log_loss = 5,
                  .log_loss_weight = 6,
                  .absolute_error = 7,
                  .squared_error = 8,
                  .target_mean = 9,
                  .target_scatter = 10};
  if (spec.constants.labels.is_regression()) {
    sums.deviance = {.loss = Loss::kPoisson, .at_zero = 11};
    return sums;
  }

  sums.labels = {{1, 2, 3}, {4, 5, 6}};
  sums.confusion = count_from(7.0, 4);
  sums.unseen[{11.0F, 1U}] = 12;
  sums.scores[0] = {{13, 14}};
  sums.scores[1] = {{15, 16}};
  sums.probability_bins = make_probability_bins();
  return sums;
}

ReduceAnswer make_metrics_answer(const RunSpec& spec) {
  return {.training = {.metrics = make_metric_sums(spec, /*rows=*/90),
                       .zero_loss = 1,
                       .column_moments = {2},
                       .has_clamped_outliers = true},
          .private_test = make_metric_sums(spec, /*rows=*/10)};
}

ReduceAnswer make_pass_answer(std::size_t vectors, std::size_t scalars) {
  const PassVector vector(count_from(2.0, kParameters));
  return {.pass = {.vectors = std::vector(vectors, vector), .scalars = count_from(1.0, scalars)}};
}

void add_reductions(Fingerprints& fingerprints) {
  const auto add = [&](const std::string& name, const ReduceFormat& format,
                       const ReduceRequest& request, const ReduceAnswer& answer) {
    const PartitionSet partitions{.indices = {2, 3}};
    fingerprints.add(name + "_task", ReduceTask{{Share{1, partitions}}, request}, format);
    fingerprints.add(name + "_sum", PartialSum{partitions, answer, {{4, 5, 6, 7}}, 8}, request,
                     format);
  };

  // The last element lies in the tail, and takes two bytes.
  std::vector<float> rounded(kExactLeadingFloats + 1);
  rounded.back() = 1.5F;
  fingerprints.add("rounded_vector", PassVector(rounded), rounded.size(), ArrayPool());

  const ReduceFormat before_run;
  add("reading", before_run, {.kind = ReduceKind::kReading, .segment_starts = {1, 2}}, {});
  add("statistics", before_run,
      {.kind = ReduceKind::kStatistics,
       .shard_statistics = share(make_shard_statistics()),
       .needs_class_pairs = true,
       .evidence = {share(make_row_evidence())}},
      {.summaries = {share(make_data_summary())}});

  const RunSpec update = make_update_spec();
  const ReduceFormat in_update{share(update), share(update.rule())};
  add("update_test", in_update, {.kind = ReduceKind::kUpdateTest}, make_metrics_answer(update));
  add("moments", in_update, {.kind = ReduceKind::kMoments}, {.moments = {1, 2, 3, 4}});

  const RunSpec classifier = make_classifier_spec();
  const ReduceFormat in_classifier{share(classifier), share(classifier.rule())};
  add("metrics", in_classifier,
      {.kind = ReduceKind::kMetrics, .model = share(make_solution({1, 0, 2}))},
      make_metrics_answer(classifier));

  const auto add_pass = [&](const std::string& name, PassKind kind, std::size_t vectors,
                            std::size_t scalars) {
    add(name, in_classifier, {.kind = ReduceKind::kPass, .pass = share(make_pass(kind))},
        make_pass_answer(vectors, scalars));
  };
  add_pass("gradient", PassKind::kGradient, /*vectors=*/1, GradientLayout::kCurvatures + 1);
  add_pass("curvature", PassKind::kCurvature, /*vectors=*/2,
           CurvatureLayout::kHead + count_head_sums(/*columns=*/2, /*outputs=*/1) +
               (2 * ColumnPowers::kCount));
  add_pass("covariance", PassKind::kCovariance, /*vectors=*/3, /*scalars=*/1);
  add_pass("census", PassKind::kCensus, /*vectors=*/0,
           count_census_sums(measure_problem(classifier)));

  // A classifier cannot ask for residuals. Their task is like the others, but their sums are not.
  const ReduceRequest residuals{.pass = share(make_pass(PassKind::kResiduals))};
  const ReduceAnswer histogram = make_pass_answer(/*vectors=*/0, ResidualLayout::kCount);
  fingerprints.add_bytes("residuals_sum", encode(histogram, residuals, in_update));
}

// ---- Other messages -----------------------------------------------------------------------------

void add_heartbeats(Fingerprints& fingerprints) {
  const Heartbeat waiting{.phase = Phase::kJoining,
                          .run = kRun,
                          .job = make_job(),
                          .rows = RowState::kLoading,
                          .has_test = true,
                          .has_coordinator_task = true,
                          .waiting = WaitingSection{.has_seeds = true}};
  fingerprints.add("heartbeat_waiting", waiting);

  const RunningSection running{.origin = 1,
                               .has_workers = false,
                               .lacks_memory = true,
                               .is_idle = true,
                               .updates = 2,
                               .last_seq = 3,
                               .rate = 4,
                               .speed = {10, 12, 13, 14},
                               .rate_limit = 5,
                               .first_epoch = 6,
                               .sweep = 15,
                               .applied_hash = 7,
                               .digest = 8,
                               .history_size = 9,
                               .recent_rows = {make_history_point()},
                               .version_vector = {make_version_entry()}};
  const EndingSection ending{.stop = make_stop_order(),
                             .is_barrier_complete = true,
                             .has_reached_goal = true,
                             .may_differ = true,
                             .refinement_pass = 1,
                             .saved_pass = 2,
                             .led_pass = 3,
                             .confirmed_members = 4,
                             .final_record_id = 5};
  const Heartbeat done{.number = 1,
                       .sent_us = 2,
                       .echo_us = 3,
                       .progress = 400,
                       .phase = Phase::kDone,
                       .run = kRun,
                       .job_key = 6,
                       .reading_key = 7,
                       .rows = RowState::kReady,
                       .shard = ShardKey{8, 9},
                       .is_summing = true,
                       .is_overloaded = true,
                       .has_test = true,
                       .is_leaving = true,
                       .running = running,
                       .ending = ending};
  fingerprints.add("heartbeat_done", done);
}

void add_replication(Fingerprints& fingerprints) {
  // Cells 32 to 47 are sent as a group, and the others one by one.
  std::vector<CellDelta> entries{{SumsLayout::kUpdatesCell, 300}, {20, -1}};
  for (std::uint32_t cell = 32; cell < 48; ++cell) entries.push_back({cell, cell});
  Bytes delta;
  encode_delta({.run = kRun, .origin = 1, .seq = 200}, entries, delta);
  fingerprints.add_bytes("delta", delta);

  fingerprints.add("ack", Ack{.run = kRun, .origin = 1, .seq = 2, .is_request = true});
  fingerprints.add("nack", Nack{.run = kRun, .origin = 1, .missing = {{2, 5}, {9, 9}}});
  fingerprints.add(
      "round_commit",
      RoundMessage{.run = kRun, .fragment_count = 3, .fragment_index = 2, .commit = make_commit()});
  fingerprints.add("round_report",
                   RoundMessage{.run = kRun, .report = {1, 2, true, false, 4, 5, 6}});
}

void add_transfers(Fingerprints& fingerprints) {
  fingerprints.add("transfer_request", TransferRequest{TransferKind::kTest, kRun, 1});

  const RunSpec spec = make_classifier_spec();
  const auto model = share(make_solution({1, 0, 2}));
  const RunReport report{.history = {make_history_point()},
                         .final_record = make_final_record(spec, model)};
  fingerprints.add("run_report", report, spec);
  fingerprints.add_bytes("run_report_brief", encode(report, spec, model));
}

/// Adds the `names` of an enumeration, whose values travel as their positions in this list.
void add_names(Fingerprints& fingerprints, const std::string& sample,
               std::span<const std::string_view> names) {
  const std::string text = fmt::format("{}", fmt::join(names, " "));
  fingerprints.add_bytes(sample, std::as_bytes(std::span(text)));
}

}  // namespace

void add_run_messages(Fingerprints& fingerprints) {
  add_heartbeats(fingerprints);
  add_replication(fingerprints);
  add_transfers(fingerprints);
  add_reductions(fingerprints);
}

void add_snapshots(Fingerprints& fingerprints) {
  fingerprints.add("job", make_job());
  fingerprints.add("settings", make_settings());
  add_names(fingerprints, "losses", kLossNames);
  add_names(fingerprints, "column_kinds", kColumnKindNames);
  fingerprints.add("snapshot_classifier", make_classifier_snapshot());

  // Trying changes to the model files in this snapshot would take seconds, and their checksums
  // reject them all. The flags that only this snapshot has get a sample of their own.
  const Snapshot update = make_update_snapshot();
  fingerprints.add_bytes("snapshot_update", encode(update));
  fingerprints.add("update_test", update.spec.update_test);
}

void add_checkpoints(Fingerprints& fingerprints) {
  fingerprints.add_bytes("job", encode(make_job()));
  fingerprints.add_bytes("settings", encode(make_settings()));
  fingerprints.add_bytes("snapshot_classifier", encode(make_classifier_snapshot()));
  fingerprints.add_bytes("pattern", encode(WeightPattern({{0, 2, 3}, {1, 4, 0}}), 2U, 5U));

  // The recipe and the initial model have the version of the model file, so they are left out.
  const Snapshot update = make_update_snapshot();
  Bytes bytes = encode(update);
  for (const Bytes& file : {encode(update.spec.initial), encode(update.spec.recipe)}) {
    const auto found = std::ranges::search(bytes, file);
    BOOST_REQUIRE(!found.empty());
    bytes.erase(found.begin(), found.end());
  }
  fingerprints.add_bytes("snapshot_update", bytes);

  // A sample for each element lets these lists grow, but not change.
  const auto add_text = [&](const std::string& name, const std::string& text) {
    fingerprints.add_bytes(name, std::as_bytes(std::span(text)));
  };
  for (const auto& [name, value] : RunSettings().items()) add_text("default." + name, '=' + value);
  const auto add_enumerators = [&](std::string_view type, std::span<const std::string_view> names) {
    for (std::size_t i = 0; i < names.size(); ++i) {
      add_text(fmt::format("{}.{}", type, i), std::string(names[i]));
    }
  };
  add_enumerators("loss", kLossNames);
  add_enumerators("column_kind", kColumnKindNames);
  add_enumerators("date_order", kDateOrderNames);
  add_enumerators("quoting", kQuotingNames);
}

}  // namespace hogwild::samples
