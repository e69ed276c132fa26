#include "sgd/cluster/messages/snapshot.hpp"

#include <algorithm>
#include <bit>
#include <boost/test/unit_test.hpp>
#include <cmath>
#include <limits>
#include <memory>
#include <numeric>
#include <string>
#include <vector>

#include "sgd/input/table/recipe/recipe.hpp"
#include "sgd/job/stages/result_codec.hpp"
#include "sgd/refinement/passes/pass_layout.hpp"
#include "sgd/refinement/passes/sparse_floats.hpp"
#include "tests/sgd/cluster/replica/decoding.hpp"
#include "tests/support/fuzz.hpp"
#include "tests/support/print_ids.hpp"

namespace hogwild::sgd {

BOOST_AUTO_TEST_SUITE(snapshot)

namespace {

Snapshot full_snapshot() {
  Snapshot snapshot;
  snapshot.spec.id = 5;
  snapshot.spec.settings.lambda = 1e-5;
  snapshot.spec.settings.bias = true;
  snapshot.spec.recipe =
      std::make_shared<Recipe>(Recipe{.format = InputFormat::kTable, .document_count = 3});
  snapshot.spec.settings.recipe = hash_recipe(snapshot.spec.recipe);
  snapshot.spec.feature_names = std::make_shared<HashedNames>(
      HashedNames{{4, 9}, {0, 1}, std::string("note:a\0town=Ulm\0", 16)});
  snapshot.spec.settings.holdout = 0.1;
  snapshot.spec.constants.rows = 100;
  snapshot.spec.constants.scale_exponent = -3;
  snapshot.spec.constants.preconditioner = {0.5F, 0.25F, 2.0F};
  snapshot.spec.constants.feature_ids = {2, 0, 7};
  snapshot.spec.constants.feature_scale = {1.0F, 0.125F, 4.0F};
  snapshot.spec.constants.feature_mean = {0.0F, -293.0F, 0.5F};
  snapshot.spec.constants.labels = {{3.0F, 4.0F, 17.0F}, /*is_multilabel=*/true};
  snapshot.spec.constants.positive_shares = {0.1, 0.0, 1.0};
  snapshot.spec.settings.class_weight.by_label = {{"4", 2.5F}};
  snapshot.spec.settings.l1 = 1e-6;
  snapshot.spec.settings.init = "0123456789abcdef";
  snapshot.spec.initial_members = {11, 12};
  snapshot.state.elapsed_s = 1.5;
  SharedSums sums(snapshot.spec.layout());
  sums.add({0, 64});
  sums.add({7, -3});
  snapshot.state.replica = {sums.snapshot(), sums.digest(), 99, {{21, 4, {{6, 7}}}}};
  snapshot.state.history = {{0.5, 64, 0.4, 0.8, 0.3, 0.9, 2.5, 0.25}};
  snapshot.state.stop = StopOrder{64, 11, StopReason::kEpochs};
  FinalRecord record;
  record.run = 5;
  record.coordinator = 11;
  record.stop = *snapshot.state.stop;
  record.result.objective = 0.25;
  record.result.has_diverged = true;
  record.result.metrics = {.rows = 9,
                           .weight = 9,
                           .correct = 4,
                           .mean_loss = 0.5,
                           .is_multilabel = false,
                           .labels = {{5, 4, 3}, {1, 3, 1}, {2, 2, 0}, {1, 0, 0}},
                           .unseen = {9.5F},
                           .confusion = {3, 1, 1, 0, 0, 1, 0, 0, 1, 1, 0, 0, 0, 0, 1, 0},
                           .roc_auc = 0.75,
                           .average_precision = 0.25,
                           .log_loss = 0.5,
                           .regression = {.rmse = 2.5, .mae = 2, .r2 = 0.25, .null_rmse = 3}};
  record.history = snapshot.state.history;
  record.shards = {{{31, 60}, "a", 2.0, false}, {{32, 40}, "", 0.25, true}};
  snapshot.state.final_record = record;
  snapshot.state.members = {{13, "c"}, {14, "d", /*confirmed_record=*/9}};
  return snapshot;
}

Bytes encoded(const Snapshot& snapshot) {
  return encode_snapshot(snapshot.spec, snapshot.state, snapshot.state.replica.sums);
}

bool is_refused(auto&& change) {
  Snapshot snapshot = full_snapshot();
  change(snapshot);
  const Bytes bytes = encoded(snapshot);
  BOOST_TEST(decode<Snapshot>(bytes).has_value() == !bytes.empty());
  return bytes.empty();
}

Solution make_solution() {
  const std::vector<float> values(12, 0.25F);
  return {
      .weights = {.w = {0.1, -2, 0, 3, 1e-300, 5, 6, 7, 8}, .bias = {1.0 / 3, 0, -1}, .unit = 0.5},
      .lambda_ratio = 12.5,
      .passes = 300,
      .gap = 1e-7,
      .has_converged = true,
      .expansion = LossExpansion{2, 0.5, 0.3, 0.1, values, values, values, 2, {1, 0.5, 1}}};
}

Bytes encode_vector(const PassVector& vector) { return encode(vector, vector.size(), ArrayPool()); }

std::optional<PassVector> decode_vector(const auto& bytes, const ArrayPool& pool = {}) {
  return decode<PassVector>(bytes, /*max_size=*/std::size_t{10'000}, pool);
}

/// Returns random floats, in runs that are all zeros, mixed, or without zeros.
std::vector<float> draw_sparse_floats(FuzzRandom& random, std::size_t count) {
  std::vector<float> values;
  while (values.size() < count) {
    const std::size_t quarters = random.below(5);
    for (std::size_t run = random.below(300); run > 0; --run) {
      const auto any = std::bit_cast<float>(static_cast<std::uint32_t>(random.bits()));
      values.push_back(random.below(4) < quarters ? random.one_of({any, 1.5F, -0.0F}) : 0.0F);
    }
  }
  values.resize(count);
  return values;
}

/// Cuts `bytes` into chunks of random sizes, some of which are empty.
std::vector<Bytes> cut_into_chunks(FuzzRandom& random, std::span<const std::byte> bytes) {
  std::vector<Bytes> chunks;
  while (!bytes.empty()) {
    const auto chunk = bytes.first(std::min(bytes.size(), random.below(random.one_of({4U, 900U}))));
    chunks.emplace_back(chunk.begin(), chunk.end());
    bytes = bytes.subspan(chunk.size());
  }
  return chunks;
}

/// Damages the encoding of `record`. Returns a message unless the decoder treats the bytes alike in
/// one piece and in chunks, and accepts only a record that can be passed on.
template <class Record>
std::string check_damaged(FuzzRandom& random, const Record& record, const auto&... context) {
  const Bytes valid = encode(record, context...);
  if (valid.empty()) return "the undamaged record is invalid";
  std::string text(reinterpret_cast<const char*>(valid.data()), valid.size());
  mutate(random, {"\xff\xff\xff\xff\x7f", "\x80", "\x01"}, text);

  const auto bytes = std::as_bytes(std::span(text));
  const auto whole = decode<Record>(bytes, context...);
  const auto chunked = decode<Record>(cut_into_chunks(random, bytes), context...);
  if (whole.has_value() != chunked.has_value()) return "chunks change the verdict";
  if (!whole) return "";
  const Bytes passed_on = encode(*whole, context...);
  if (passed_on.empty()) return "an accepted record cannot be encoded";
  return passed_on == encode(*chunked, context...) ? "" : "chunks change the record";
}

/// Returns `solution` as a member receives it in a final record, or null if that is rejected.
std::shared_ptr<const Solution> transfer_solution(const Solution& solution) {
  Snapshot snapshot = full_snapshot();
  snapshot.state.final_record->result.solution = std::make_shared<const Solution>(solution);
  const auto got = decode<Snapshot>(encoded(snapshot));
  return got ? got->state.final_record->result.solution : nullptr;
}

}  // namespace

BOOST_AUTO_TEST_CASE(a_synchronous_snapshot_carries_its_commit) {
  Snapshot sent = full_snapshot();
  sent.spec.settings.mode = Mode::kSync;
  sent.state.commit = RoundCommit{.number = 1, .term = 1, .roster = {{70, 7, true, 0}}};
  BOOST_CHECK(checked_decode<Snapshot>(encoded(sent)).state.commit == sent.state.commit);
}

BOOST_AUTO_TEST_CASE(the_members_of_the_run_round_trip) {
  const auto members = decode<Snapshot>(encoded(full_snapshot())).value().state.members;
  BOOST_TEST_REQUIRE(members.size() == 2U);
  BOOST_TEST((members[0].id == 13 && members[0].name == "c"));
  BOOST_TEST((members[1].name == "d" && members[1].confirmed_record == 9));
  BOOST_TEST(is_refused([](Snapshot& s) { s.state.members[0].name.resize(64, 'c'); }));
}

BOOST_AUTO_TEST_CASE(the_results_of_shards_round_trip) {
  const Snapshot sent = full_snapshot();
  const StateSnapshot got = decode<Snapshot>(encoded(sent)).value().state;
  const std::vector<ShardResult>& shards = got.final_record.value().shards;
  BOOST_TEST_REQUIRE(shards.size() == 2U);
  BOOST_CHECK((shards[0].shard == ShardKey{31, 60}));
  BOOST_TEST(shards[0].holder == "a");
  BOOST_TEST(shards[0].epochs == 2.0);
  BOOST_TEST(got.final_record->rows_missing() == 40U);
  BOOST_TEST(is_refused([](Snapshot& s) { s.state.final_record->shards[0].shard.rows = 0; }));
  BOOST_TEST(is_refused([](Snapshot& s) { s.state.final_record->shards[0].epochs = kUnknown; }));
}

BOOST_AUTO_TEST_CASE(the_messages_of_a_sum_must_fit_the_run_and_the_request) {
  RunSpec spec = full_snapshot().spec;
  spec.settings.refinement = Refinement::kExact;
  const Problem problem = make_problem(spec, spec.rule());
  const ReduceFormat format{std::make_shared<RunSpec>(spec),
                            std::make_shared<UpdateRule>(spec.rule())};
  const PassVector halves(std::vector(problem.size.parameters(), 0.5));
  const LossFunction function{problem.loss};
  const ReduceRequest request{.pass = std::make_shared<SolverPass>(SolverPass{
                                  .request = {.function = function, .parameters = halves},
                                  .state = {.function = function, .l2 = problem.l2}})};
  const Bytes task = encode(ReduceTask{{Share{1, {{0, 2}}}}, request}, format);
  BOOST_TEST(checked_decode<ReduceTask>(task, format).request.pass->request.parameters[1] == 0.5);
  BOOST_TEST(encode(ReduceTask{{Share{1, {{2, 2}}}}, request}, format).empty());
  ReduceAnswer sent{
      .pass = {{halves}, std::vector(GradientLayout::kCurvatures + problem.size.outputs, 0.25)}};
  const Bytes answer = encode(sent, request, format);
  const PassSums received = checked_decode<ReduceAnswer>(answer, request, format).pass;
  BOOST_TEST((received.scalars == sent.pass.scalars && received.vectors.at(0)[1] == 0.5));
  sent.pass.vectors[0] = halves.convert(/*to_floats=*/true);
  BOOST_TEST(encode(sent, request, format).empty());
  BOOST_TEST(!decode<ReduceTask>(task, ReduceFormat()));
  const Bytes statistics =
      encode(ReduceTask{{Share{1, {{0}}}}, {ReduceKind::kStatistics}}, ReduceFormat());
  BOOST_TEST(
      (decode<ReduceTask>(statistics, ReduceFormat()) && !decode<ReduceTask>(statistics, format)));
  spec.constants.feature_ids.push_back(99);
  spec.constants.preconditioner.push_back(1);
  const ReduceFormat wider{std::make_shared<RunSpec>(spec), format.rule};
  BOOST_TEST(!decode<ReduceTask>(task, wider));
  BOOST_TEST(!decode<ReduceAnswer>(answer, request, wider));
}

BOOST_AUTO_TEST_CASE(a_vector_travels_in_its_own_precision) {
  const PassVector doubles(std::vector(1000, 0.1));
  const PassVector floats = doubles.convert(/*to_floats=*/true);
  BOOST_TEST(encode_vector(floats).size() ==
             encode_vector(doubles).size() - 4000 + 128);  // With its bitmap.
  BOOST_TEST(decode_vector(encode_vector(doubles)).value().view<double>()[999] == 0.1);
  BOOST_TEST(decode_vector(encode_vector(floats)).value().view<float>()[999] == 0.1F);
}

BOOST_AUTO_TEST_CASE(a_rounded_tail_takes_two_bytes_per_value_and_keeps_what_is_finite) {
  using Limits = std::numeric_limits<float>;
  std::vector<float> values(kExactLeadingFloats + 1'000, 1.007F);
  std::ranges::copy(std::vector{Limits::max(), Limits::infinity(), Limits::quiet_NaN()},
                    values.end() - 3);
  std::vector<float> rounded(values.size());
  round_tail(values, rounded);

  const Bytes bytes = encode_vector(PassVector(rounded));
  BOOST_TEST(bytes.size() == encode_vector(PassVector(values)).size() - 2'000);
  const PassVector got = decode_vector(bytes).value();
  BOOST_TEST(got[kExactLeadingFloats - 1] == 1.007F);
  BOOST_TEST(got[kExactLeadingFloats] == 1 + 1.0 / 128);
  BOOST_TEST(std::isfinite(got[got.size() - 3]));
  BOOST_TEST((std::isinf(got[got.size() - 2]) && std::isnan(got[got.size() - 1])));
}

BOOST_AUTO_TEST_CASE(a_zero_takes_one_bit_and_no_bit_may_lie_beyond_the_vector) {
  std::vector<float> values(100);
  values[99] = 2.0F;
  Bytes bytes = encode_vector(PassVector(values));
  BOOST_TEST_REQUIRE(bytes.size() == 2 + 16 + sizeof(float));
  bytes[2 + 99 / 8] <<= 1;
  BOOST_TEST(!decode_vector(bytes));
}

BOOST_AUTO_TEST_CASE(a_vector_that_is_too_long_for_the_run_is_rejected_before_it_takes_memory) {
  const ArrayPool pool;
  BOOST_TEST(!decode_vector(encode_vector(PassVector(std::vector<float>(10'001))), pool));
  BOOST_TEST(pool.allocation_count() == 0U);
}

BOOST_AUTO_TEST_CASE(received_vectors_reuse_their_memory_and_add_up_in_place) {
  const ArrayPool pool;
  const Bytes bytes = encode_vector(PassVector(std::vector{0.0F, 1.5F}));
  PassVector total = decode_vector(bytes, pool).value();
  const float* const memory = total.view<float>().data();
  for (int i = 0; i < 3; ++i) total.add(decode_vector(bytes, pool).value());
  BOOST_TEST((total[1] == 6.0 && total.view<float>().data() == memory));
  BOOST_TEST(pool.allocation_count() == 2U);

  const PassVector copy = total;
  total.add(copy);
  BOOST_TEST((total[1] == 12.0 && copy[1] == 6.0));
}

BOOST_AUTO_TEST_CASE(fuzzed_vectors_arrive_bit_for_bit_or_are_rejected) {
  fuzz(500, [](FuzzRandom& random) -> std::string {
    const std::size_t size = random.one_of({0U, 60U, 200U, 4'092U, 9'000U}) + random.below(8);
    std::vector<float> values = draw_sparse_floats(random, size);
    if (random.one_in(2)) round_tail(std::vector(values), values);
    const PassVector sent(values);
    const PassVector got = decode_vector(cut_into_chunks(random, encode_vector(sent))).value();
    if (!std::ranges::equal(std::as_bytes(got.view<float>()), std::as_bytes(std::span(values)))) {
      return "the bits have changed";
    }
    if (got.is_finite() != std::ranges::all_of(values, [](float x) { return std::isfinite(x); })) {
      return "is_finite() is wrong";
    }
    return check_damaged(random, sent.convert(/*to_floats=*/!random.one_in(4)), size, ArrayPool());
  });
}

BOOST_AUTO_TEST_CASE(fuzzed_models_are_valid_or_rejected) {
  fuzz(2'000, [](FuzzRandom& random) {
    Solution model = make_solution();
    if (!random.one_in(4)) model.weights.w = {0.5, -2, 0, 3, 0, 0, 6, -0.0, 8};
    Snapshot snapshot = full_snapshot();
    EvaluationReport& result = snapshot.state.final_record->result;
    result.solution = std::make_shared<const Solution>(model);
    return random.one_in(2) ? check_damaged(random, snapshot)
                            : check_damaged(random, result, snapshot.spec);
  });
}

BOOST_AUTO_TEST_CASE(fuzzed_term_statistics_fit_the_run_or_are_rejected) {
  RunSpec spec = full_snapshot().spec;
  spec.recipe = std::make_shared<const Recipe>(Recipe{.columns = {{"x", NumericColumn()}}});
  const TermStatistics terms{.means = {1, 2, 3},
                             .unseen_features = {2},
                             .shares = {{"x", 1.0, {0}}},
                             .moments = {.features = {0.5F, 1, 0}}};
  const EvaluationReport result{.terms = std::make_shared<const TermStatistics>(terms)};

  const Bytes bytes = encode(result, spec);
  BOOST_CHECK(decode<EvaluationReport>(bytes, spec).value().terms->moments == terms.moments);
  fuzz(1'000, [&](FuzzRandom& random) { return check_damaged(random, result, spec); });

  spec.recipe = std::make_shared<const Recipe>(Recipe{.columns = {{"x", DateColumn()}}});
  BOOST_TEST(!decode<EvaluationReport>(bytes, spec));
}

BOOST_AUTO_TEST_CASE(weights_are_narrowed_only_if_that_changes_no_bit) {
  const std::vector floats{0.1F, -3e38F, 0.0F, 1e-42F};
  std::vector<double> weights = widen(floats, 1.0 / 3);
  BOOST_CHECK(try_narrow(weights, 1.0 / 3) == floats);
  weights[0] = std::nextafter(weights[0], 1.0);
  BOOST_TEST(!try_narrow(weights, 1.0 / 3));
  BOOST_TEST(!try_narrow(std::vector{1e300}, 1.0));
}

BOOST_AUTO_TEST_CASE(metric_sums_arrive_unchanged_unless_they_do_not_fit_the_run) {
  const ReduceFormat format{std::make_shared<const RunSpec>(full_snapshot().spec)};
  const ReduceRequest request{.kind = ReduceKind::kMetrics};
  const auto send = [&](const MetricSums& sums) {
    return decode<ReduceAnswer>(encode(ReduceAnswer{.training = {sums}}, request, format), request,
                                format);
  };
  MetricSums sums = MetricSums::create(3, format.spec->constants.labels.is_multilabel);
  sums.add_labels({.actual = {1}, .predicted = {1}, .weight = 2.5});
  sums.add_labels({.unseen = {9}, .predicted = {2}});
  sums.scores[1] = {{0.5, 2}};
  sums.probability_bins.assign(kProbabilityBinEdges.size(), {{3, 1}, 0.5});
  BOOST_CHECK(send(sums).value().training.metrics == sums);
  std::vector invalid(4, sums);
  invalid[0].scores[1] = {{kUnknown, 1}};
  invalid[1].unseen[{9.0F, 3U}] = 1;
  invalid[2].labels.pop_back();
  invalid[3].probability_bins.pop_back();
  for (const MetricSums& each : invalid) BOOST_TEST(!send(each));
}

BOOST_AUTO_TEST_CASE(a_snapshot_round_trips) {
  const Snapshot sent = full_snapshot();
  const auto got = checked_decode<Snapshot>(encoded(sent));
  BOOST_CHECK(got.spec.settings == sent.spec.settings);
  BOOST_CHECK(got.spec.constants == sent.spec.constants);
  BOOST_TEST(got.spec.initial_members == sent.spec.initial_members);
  BOOST_TEST(hash_recipe(got.spec.recipe) == hash_recipe(sent.spec.recipe));
  BOOST_TEST((*got.spec.feature_names == *sent.spec.feature_names));
  BOOST_TEST(got.state.elapsed_s == 1.5);
  BOOST_TEST((got.state.stop == sent.state.stop));
  BOOST_TEST(got.state.replica.sums.sums == sent.state.replica.sums.sums);
  BOOST_TEST(got.state.replica.digest == sent.state.replica.digest);
  BOOST_CHECK(got.state.replica.version_vector == sent.state.replica.version_vector);
  BOOST_TEST(got.state.final_record->id() == sent.state.final_record->id());
  BOOST_TEST(got.state.final_record->result.objective == 0.25);
  BOOST_TEST(got.state.final_record->result.has_diverged);
  BOOST_CHECK(got.state.final_record->result.metrics == sent.state.final_record->result.metrics);
  BOOST_TEST(got.spec.layout().outputs() == 3U);
}

BOOST_AUTO_TEST_CASE(the_equal_constants_of_the_last_features_are_sent_once) {
  Snapshot sent = full_snapshot();
  sent.spec.constants.feature_scale = {4.0F, 1.0F, 1.0F};
  sent.spec.constants.feature_mean = {0.0F, 0.0F, 0.0F};
  BOOST_TEST(encoded(sent).size() == encoded(full_snapshot()).size() - 3 * sizeof(float));
  BOOST_CHECK(checked_decode<Snapshot>(encoded(sent)).spec.constants == sent.spec.constants);
}

BOOST_AUTO_TEST_CASE(the_solution_of_a_final_record_round_trips) {
  for (const bool has_gap : {true, false}) {
    Solution sent = make_solution();
    sent.has_converged = !has_gap;
    if (!has_gap) sent.gap.reset();
    const auto got = transfer_solution(sent);
    BOOST_TEST_REQUIRE(got != nullptr);
    BOOST_TEST(got->weights.w == sent.weights.w);
    BOOST_TEST(got->weights.bias == sent.weights.bias);
    BOOST_CHECK(got->expansion == sent.expansion);
    BOOST_TEST(got->weights.unit == 0.5);
    BOOST_TEST(got->lambda_ratio == 12.5);
    BOOST_TEST(got->passes == 300U);
    BOOST_CHECK(got->gap == sent.gap);
    BOOST_TEST(got->has_converged == sent.has_converged);
  }
  BOOST_TEST(
      !checked_decode<Snapshot>(encoded(full_snapshot())).state.final_record->result.solution);
}

BOOST_AUTO_TEST_CASE(an_invalid_solution_is_rejected) {
  constexpr double kInfinity = std::numeric_limits<double>::infinity();
  const auto refuses = [](auto&& change) {
    Solution solution = make_solution();
    change(solution);
    return transfer_solution(solution) == nullptr;
  };
  BOOST_TEST(!refuses([](Solution&) {}));
  BOOST_TEST(refuses([](Solution& s) { s.weights.w[8] = kUnknown; }));
  BOOST_TEST(refuses([](Solution& s) { s.weights.bias[2] = kInfinity; }));
  BOOST_TEST(refuses([](Solution& s) { s.expansion->head_size = 3; }));
  BOOST_TEST(refuses([](Solution& s) { s.weights.unit = 0; }));
  BOOST_TEST(refuses([](Solution& s) { s.lambda_ratio = -1; }));
  BOOST_TEST(refuses([](Solution& s) { s.lambda_ratio = 1e300; }));
  BOOST_TEST(refuses([](Solution& s) { s.lambda_ratio = kUnknown; }));
}

BOOST_AUTO_TEST_CASE(a_refinement_that_the_solver_cannot_run_is_rejected) {
  RunSpec spec = full_snapshot().spec;
  spec.settings.refinement = Refinement::kExactWithLambda;
  spec.settings.l1 = 0;
  BOOST_TEST(validate_run_spec(spec).has_value());
  spec.settings.lambda = 0;
  BOOST_TEST(!validate_run_spec(spec).has_value());
  spec.settings.refinement = Refinement::kExact;
  BOOST_TEST(validate_run_spec(spec).has_value());
}

BOOST_AUTO_TEST_CASE(a_run_report_round_trips) {
  RunReport sent;
  sent.history = {{0.5, 64, 0.4, 0.8, 0.3, 0.9}};
  const RunSpec spec = full_snapshot().spec;
  const auto got = checked_decode<RunReport>(encode(sent, spec), spec);
  BOOST_TEST(got.history.at(0).updates == 64U);
  BOOST_TEST(!got.final_record);
}

BOOST_AUTO_TEST_CASE(a_brief_report_is_accepted_only_with_the_model_that_it_refers_to) {
  const auto [spec, state] = full_snapshot();
  const Solution model = make_solution();
  RunReport sent{state.history, state.final_record};
  const auto& original = sent.final_record.value().result.solution =
      std::make_shared<Solution>(model);
  const Bytes brief = encode(sent, spec, original);
  BOOST_TEST(brief.size() < encode(sent, spec).size());

  const auto copy = transfer_solution(model);
  BOOST_TEST((decode<RunReport>(brief, spec, copy).value().final_record->result.solution == copy));
  BOOST_TEST(!decode<RunReport>(brief, spec));

  std::vector others(7, model);
  others[0].weights.w.back() = 0.25;
  others[1].weights.bias.back() = 0.25;
  others[2].lambda_ratio = 1;
  others[3].has_converged = false;
  others[4].expansion->centres.back() = 0;
  others[5].expansion->head.back() = 2;
  others[6].expansion.reset();
  for (const Solution& other : others) {
    BOOST_TEST(!decode<RunReport>(brief, spec, std::make_shared<const Solution>(other)));
  }
}

BOOST_AUTO_TEST_CASE(a_snapshot_holds_the_largest_values_that_options_and_data_can_give) {
  BOOST_TEST(!is_refused([](Snapshot& s) {
    RunSettings& settings = s.spec.settings;
    settings.labels.resize(kMaxOutputs);
    std::iota(settings.labels.begin(), settings.labels.end(), -kMaxClassLabel);
    settings.seed = settings.updates = UINT64_MAX;
    settings.loss_interval = settings.broadcast_interval = {true, UINT64_MAX};
    settings.lambda = settings.l1 = 1e6;
    settings.epochs = std::numeric_limits<double>::denorm_min();
    s.spec.constants.feature_ids[0] = kMaxFeatures - 1;
    s.state.history.resize(kMaxHistoryPoints);
    s.state.stop->note.resize(StopOrder::kMaxNoteBytes);
    Metrics& metrics = s.state.final_record->result.metrics;  // Test rows may have any labels.
    metrics.unseen.resize(kMaxOutputs + 1);
    metrics.labels.resize(3 + metrics.unseen.size());
    metrics.confusion.clear();
  }));
  BOOST_TEST(is_refused([](Snapshot& s) { s.state.history.resize(kMaxHistoryPoints + 1); }));
}

BOOST_AUTO_TEST_CASE(an_inconsistent_snapshot_is_rejected) {
  BOOST_TEST(!is_refused([](Snapshot&) {}));
  BOOST_TEST(is_refused([](Snapshot& s) { s.state.replica.digest += 1; }));
  BOOST_TEST(
      is_refused([](Snapshot& s) { s.state.replica.version_vector[0].cumulative_ack = ~0ULL; }));
  BOOST_TEST(is_refused(
      [](Snapshot& s) { s.state.replica.version_vector[0].cumulative_ack = 1ULL << 49U; }));
  // The run's 100 rows make two blocks.
  BOOST_TEST(!is_refused([](Snapshot& s) { s.state.replica.block_counts = BlockCounts(2); }));
  BOOST_TEST(is_refused([](Snapshot& s) { s.state.replica.block_counts = BlockCounts(3); }));
  BOOST_TEST(is_refused([](Snapshot& s) { s.spec.constants.rows = 1ULL << 41U; }));
  BOOST_TEST(is_refused([](Snapshot& s) { s.spec.constants.feature_ids[0] = 0xffff'ffffU; }));
  BOOST_TEST(is_refused([](Snapshot& s) { s.spec.constants.feature_ids[0] = 7; }));  // twice
  BOOST_TEST(is_refused([](Snapshot& s) { s.spec.settings.lambda = 1e308; }));
  BOOST_TEST(is_refused([](Snapshot& s) { s.spec.constants.scale_exponent = INT32_MIN; }));
  BOOST_TEST(is_refused([](Snapshot& s) { s.spec.settings.l1 = -1; }));
  BOOST_TEST(is_refused([](Snapshot& s) { s.spec.settings.loss_interval.amount = 1ULL << 50U; }));
  BOOST_TEST(is_refused([](Snapshot& s) { s.spec.initial_members = {12, 11}; }));
  // A synchronous run needs a commit.
  BOOST_TEST(is_refused([](Snapshot& s) { s.spec.settings.mode = Mode::kSync; }));
  BOOST_TEST(is_refused([](Snapshot& s) { s.state.elapsed_s = 1e300; }));
  BOOST_TEST(is_refused([](Snapshot& s) { s.state.final_record->history.clear(); }));
  BOOST_TEST(is_refused([](Snapshot& s) { s.state.final_record->run = 6; }));
}

BOOST_AUTO_TEST_CASE(an_impossible_run_spec_is_rejected) {
  BOOST_TEST(is_refused([](Snapshot& s) { s.spec.constants.preconditioner[1] = 0.0F; }));
  BOOST_TEST(is_refused([](Snapshot& s) { s.spec.settings.mode = Mode{2}; }));
  BOOST_TEST(is_refused([](Snapshot& s) {
    s.spec.settings.class_weight.by_label = {{"5", 2.5F}};
  }));  // a label that the run does not have
  BOOST_TEST(is_refused([](Snapshot& s) { s.spec.constants.positive_shares[1] = 1.01; }));
  BOOST_TEST(is_refused([](Snapshot& s) { s.spec.constants.class_rows = {1, 2}; }));
  BOOST_TEST(is_refused([](Snapshot& s) { s.spec.constants.feature_scale[1] = 0.0F; }));
  BOOST_TEST(is_refused([](Snapshot& s) {
    s.spec.constants.feature_mean[1] = std::numeric_limits<float>::infinity();
  }));
  BOOST_TEST(is_refused([](Snapshot& s) { s.spec.constants.rows = 0; }));
  constexpr float kNan = std::numeric_limits<float>::quiet_NaN();
  constexpr float kInfinity = std::numeric_limits<float>::infinity();
  for (const std::vector<float>& labels : {std::vector<float>{},
                                           {3},
                                           {3, 17, 4},
                                           {3, 3, 4},
                                           {3, kNan, 4},
                                           {kNan, 3, 4},
                                           {3, 4, kInfinity},
                                           {-kInfinity, 3, 4},
                                           std::vector<float>(65'537)}) {
    Snapshot snapshot = full_snapshot();
    snapshot.spec.constants.labels.labels = labels;
    if (labels.size() > 4) {  // all different, and too many
      std::iota(snapshot.spec.constants.labels.labels.begin(),
                snapshot.spec.constants.labels.labels.end(), 0.0F);
    }
    snapshot.spec.constants.positive_shares.resize(labels.size());
    snapshot.spec.settings.class_weight = {};
    snapshot.state.replica.sums.sums.resize(3 * labels.size());
    snapshot.state.replica.sums.scalars.resize(3 + 4 * labels.size());
    BOOST_TEST(!decode<Snapshot>(encoded(snapshot)), labels.size());
  }
}

BOOST_AUTO_TEST_CASE(the_update_rule_accounts_for_row_scaling) {
  RunSpec spec = full_snapshot().spec;
  const UpdateRule rule = spec.rule();
  BOOST_TEST(rule.loss_scale == 2.5);
  BOOST_TEST(rule.lambda == 1e-5 / 64 / 2.5);
  BOOST_TEST(rule.l1 == 1e-6 / 8 / 2.5);
  BOOST_CHECK((rule.class_weight == std::vector<ClassWeight>{{}, {2.5F, 1.0F}, {}}));
  spec.settings.loss = Loss::kSquaredHinge;
  BOOST_TEST(spec.rule().loss_scale == 5.0);
  spec.settings.class_weight = {};
  BOOST_TEST(spec.rule().loss_scale == 2.0);
}

BOOST_AUTO_TEST_CASE(settings_round_trip_unless_they_are_invalid) {
  RunSettings settings;
  settings.loss = Loss::kLogistic;
  settings.lambda = 3e-7;
  settings.l1 = 2e-7;
  settings.class_weight.is_balanced = true;
  settings.init = "0123456789abcdef";
  settings.max_time_s = 1.25;
  settings.refinement = Refinement::kExactWithLambda;
  settings.loss_interval = {true, 5'000};
  const auto back = decode<RunSettings>(encode(settings));
  BOOST_TEST_REQUIRE(back.has_value());
  BOOST_CHECK(*back == settings);
  for (const RunSettings& invalid :
       {RunSettings{.mode = Mode{2}}, RunSettings{.lambda = kUnknown},
        RunSettings{.labels = {1, 1}}, RunSettings{.loss_interval = {}}}) {
    BOOST_TEST(!decode<RunSettings>(encode(invalid)));
  }
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace hogwild::sgd
