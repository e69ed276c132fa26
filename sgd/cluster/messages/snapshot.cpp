#include "sgd/cluster/messages/snapshot.hpp"

#include <algorithm>
#include <cmath>
#include <numeric>

#include "sgd/base/mix64.hpp"
#include "sgd/input/table/fitting/shard_statistics.hpp"
#include "sgd/job/explanation/term_means.hpp"
#include "sgd/job/update/continuation.hpp"
#include "sgd/learn/rule/finite.hpp"
#include "sgd/learn/rule/update_rule.hpp"
#include "sgd/model/model_file.hpp"
#include "sgd/refinement/passes/sparse_floats.hpp"
#include "sgd/rows/dataset/labels.hpp"
#include "sgd/rows/io/archive.hpp"

namespace hogwild::sgd {
namespace {

constexpr std::size_t kMaxMemberNameBytes = 63;
constexpr double kMaxRunSeconds = 1e9;  // about 30 years

/// Returns true if the per-label arrays of `metrics` have the sizes that the run's labels imply.
bool matches_labels(const Metrics& metrics, const RunSpec& spec) {
  if (spec.constants.labels.is_regression()) {
    return metrics.labels.empty() && metrics.unseen.empty() && metrics.confusion.empty();
  }

  // A binary classifier has one output for two labels.
  const std::uint32_t outputs = spec.constants.labels.output_count();
  const std::size_t labels = (outputs == 1 ? 2 : outputs) + metrics.unseen.size();
  return metrics.labels.size() == labels &&
         (metrics.confusion.empty() || metrics.confusion.size() == labels * labels) &&
         std::ranges::all_of(metrics.unseen, [](float label) { return std::isfinite(label); });
}

bool has_valid_size(const std::vector<ProbabilityBin>& bins) {
  return bins.empty() || bins.size() == kProbabilityBinEdges.size();
}

/// One entry of MetricSums::unseen, as it is sent.
struct UnseenCount {
  float label;
  std::uint32_t predicted;
  double sample_weight;  ///< The total over the rows with this label and this prediction.
};

/// Adds up all of `sums`, so that the result is not finite if one of them is not.
double add_all(const MetricSums& sums) {
  double total = sums.weight + sums.loss + sums.correct + sums.log_loss + sums.log_loss_weight +
                 sums.absolute_error + sums.squared_error + sums.target_mean + sums.target_scatter +
                 (sums.deviance ? sums.deviance->at_zero : 0.0);
  for (const LabelCounts& each : sums.labels) {
    total += each.actual + each.predicted + each.true_positives;
  }
  for (const ProbabilityBin& bin : sums.probability_bins) {
    total += bin.rows[0] + bin.rows[1] + bin.probability_sum;
  }
  for (const auto& [key, sample_weight] : sums.unseen) total += sample_weight;
  for (const auto& scores : sums.scores) {
    for (const WeightedValue& score : scores) total += score.weight;
  }
  return std::accumulate(sums.confusion.begin(), sums.confusion.end(), total);
}

}  // namespace

bool has_finite_sums(const ReduceAnswer& answer) {
  // An infinity or a NaN survives every addition, so one total shows whether there is any.
  const TrainingSums& training = answer.training;
  double total = add_all(training.metrics) + training.zero_loss + add_all(answer.private_test);
  for (const double sum : training.column_moments) total += sum;
  for (const float sum : answer.moments) total += sum;
  for (const auto& summary : answer.summaries) {  // Its code() checks the other numbers.
    total += summary->columns.mean_squared_weight + static_cast<double>(summary->columns.max_norm);
  }
  return std::isfinite(total) && answer.pass.is_finite();
}

std::uint64_t FinalRecord::id() const {
  const std::uint64_t hash =
      mix64(run.bits ^ mix64(coordinator.bits ^ mix64(applied_hash ^ mix64(digest))));

  // The shift frees the two highest bits for the flags, and the lowest bit makes the id nonzero.
  const bool is_refined = result.solution && !result.solution->is_cancelled;
  return (hash >> 2U) | 1U | (is_refined ? 0 : kUnrefinedBit) |
         (result.is_checked ? 0 : kUncheckedBit);
}

std::uint64_t FinalRecord::rows_missing() const {
  std::uint64_t rows = 0;
  for (const ShardResult& shard : shards) rows += shard.is_missing ? shard.shard.rows : 0;
  return rows;
}

// These functions are static, because Codec would not find them in an unnamed namespace.

static void code(Codec& codec, WeightedValue& score) {
  codec.fixed(score.value, score.weight);
  // Sums of the weights, and their products, must stay finite.
  codec.check(
      [&] { return !std::isnan(score.value) && score.weight > 0 && score.weight < 0x1p400; });
}

/// Encodes or decodes `sums`. The sizes of the per-label arrays are not sent, but follow from the
/// run's label `encoding`.
static void code(Codec& codec, MetricSums& sums, const LabelEncoding& encoding) {
  const MetricSums empty = MetricSums::create(encoding.labels.size(), encoding.is_multilabel);
  codec.counter(sums.rows);
  if (sums.rows == 0) return;

  if (codec.is_reading()) sums.is_multilabel = empty.is_multilabel;
  codec.fixed(sums.weight, sums.loss, sums.correct, sums.log_loss, sums.log_loss_weight,
              sums.absolute_error, sums.squared_error, sums.target_mean, sums.target_scatter);
  codec.flags(sums.deviance);
  if (sums.deviance) {
    codec.enumerator(sums.deviance->loss);
    codec.fixed(sums.deviance->at_zero);
  }

  codec.raw(sums.labels, empty.labels.size());
  codec.raw(sums.confusion, empty.confusion.size());
  for (auto& scores : sums.scores) codec.list(scores, MetricSums::kMaxSummaryScores);
  codec.array(sums.probability_bins, kProbabilityBinEdges.size());
  codec.check([&] { return sums.weight > 0 && has_valid_size(sums.probability_bins); });

  // The map of the labels that training has not seen travels as an array.
  std::vector<UnseenCount> unseen;
  for (const auto& [key, sample_weight] : sums.unseen) {
    unseen.push_back({.label = key.first, .predicted = key.second, .sample_weight = sample_weight});
  }
  codec.array(unseen, Codec::kAnySize);
  for (const UnseenCount& count : unseen) {
    codec.check([&] { return std::isfinite(count.label) && count.predicted < sums.labels.size(); });
    if (codec.is_reading() && codec.ok()) {
      sums.unseen[{count.label, count.predicted}] = count.sample_weight;
    }
  }
}

static void code(Codec& codec, ColumnShare& column) {
  codec.array(column.name, Codec::kAnySize);
  codec.fixed(column.share);
  codec.array(column.terms, Codec::kAnySize);
}

/// Returns true if all numbers in `terms` are finite, and its sizes and indices fit the run `spec`.
///
/// A term is a column of a table, or a cross of columns. `shares` rates the importance of the
/// terms, `unseen` lists the features that training never saw, and `moments` is optional.
static bool is_valid(const TermStatistics& terms, const RunSpec& spec) {
  const TermLayout layout(*spec.recipe);
  const std::size_t features = spec.constants.feature_ids.size();
  const auto fits = [](const auto& numbers, std::size_t count) {
    return numbers.size() == count && are_finite(numbers);
  };
  const auto is_valid_share = [&](const ColumnShare& share) {
    return share.is_valid(spec.recipe->term_count());
  };

  const auto& [means, unseen, shares, moments] = terms;
  const bool has_valid_moments =
      moments == RowMoments() ||
      (fits(moments.features, features) && fits(moments.pairs, layout.pair_moment_count()));
  const bool has_valid_means =
      fits(means, layout.slot_count() * spec.constants.labels.output_count());
  const bool has_valid_unseen =
      is_sorted_and_unique(unseen) && (unseen.empty() || unseen.back() < features);
  return has_valid_means && has_valid_unseen && std::ranges::all_of(shares, is_valid_share) &&
         has_valid_moments;
}

static void code(Codec& codec, TermStatistics& terms, const RunSpec& spec) {
  codec.array(terms.means, Codec::kAnySize);
  codec.array(terms.unseen_features, Codec::kAnySize);
  codec.list(terms.shares, kMaxColumnShares);
  codec.array(terms.moments.features, Codec::kAnySize);
  codec.array(terms.moments.pairs, Codec::kAnySize);
  codec.check([&] { return is_valid(terms, spec); });
}

/// Encodes or decodes `metrics`. The positive class, and whether there is a deviance, are not sent
/// but follow from `spec`.
static void code(Codec& codec, Metrics& metrics, const RunSpec& spec) {
  codec.counter(metrics.rows);
  if (metrics.rows == 0) return;

  codec.flags(metrics.is_multilabel);
  if (codec.is_reading()) metrics.positive = spec.constants.positive;
  codec.array(metrics.labels, Codec::kAnySize);
  codec.array(metrics.unseen, Codec::kAnySize);
  codec.array(metrics.confusion, kMaxConfusionClasses * kMaxConfusionClasses);

  codec.fixed(metrics.roc_auc, metrics.average_precision, metrics.log_loss, metrics.regression.rmse,
              metrics.regression.mae, metrics.regression.r2, metrics.regression.null_rmse,
              metrics.regression.mean_target, metrics.weight, metrics.correct, metrics.mean_loss);
  if (traits(spec.settings.loss).has_log_link()) {
    Deviance deviance = metrics.regression.deviance.value_or(Deviance());
    codec.fixed(deviance.model, deviance.baseline);
    if (codec.is_reading()) metrics.regression.deviance = deviance;
  }

  codec.array(metrics.probability_bins, kProbabilityBinEdges.size());
  codec.check([&] { return has_valid_size(metrics.probability_bins); });
  codec.array(metrics.predictions, kMaxSampledPredictions);
  codec.check([&] { return matches_labels(metrics, spec); });
}

static void code(Codec& codec, LossExpansion& expansion, const RunSpec& spec) {
  const std::size_t parameters = measure_problem(spec).parameters();
  const bool has_slopes = keeps_slopes(spec);

  codec.fixed(expansion.unit, expansion.width, expansion.loss, expansion.squared_slope,
              expansion.head_size);
  code_sparse(codec, expansion.slopes, has_slopes ? parameters : 0);
  code_sparse(codec, expansion.spreads, parameters);
  code_sparse(codec, expansion.centres, parameters);
  codec.array(expansion.head, Codec::kAnySize);
  codec.array(expansion.penalty_scales, kMaxFeatures);

  codec.check([&] {
    return has_slopes ? expansion.is_valid(parameters)
                      : expansion.is_valid_except_slopes(parameters);
  });
}

/// Encodes or decodes `weights` without changing a bit. The solver of a large model computes
/// floats, and multiplies them by the unit of the targets. Such weights travel as these floats and
/// their factor, and all other weights as doubles.
static void code(Codec& codec, Weights& weights, const RunSpec& spec) {
  const SumsLayout layout = spec.layout();
  double factor = spec.target().unit;
  std::optional<std::vector<float>> floats;
  if (!codec.is_reading()) floats = try_narrow(weights.w, factor);

  // One bit tells whether the optional has a value, and so which of the two forms follows.
  codec.flags(floats);
  if (floats) {
    codec.fixed(factor);
    code_sparse(codec, *floats, layout.sum_count());
    if (codec.is_reading()) weights.w = widen(*floats, factor);
  } else {
    codec.raw(weights.w, layout.sum_count());
  }

  codec.raw(weights.bias, layout.outputs());
  codec.fixed(weights.unit);
  codec.check([&] {
    return are_finite(weights.w) && are_finite(weights.bias) && weights.unit > 0 &&
           std::isfinite(weights.unit);
  });
}

static void code(Codec& codec, Solution& solution, const RunSpec& spec) {
  codec.reserve(3 * sizeof(float) * solution.weights.w.size());  // Weights, spreads and centres.
  code(codec, solution.weights, spec);
  codec.fixed(solution.lambda_ratio, solution.score_factor);
  codec.counter(solution.passes);

  codec.flags(solution.gap, solution.has_converged, solution.is_cancelled,
              solution.is_lambda_at_bound, solution.expansion);
  if (solution.expansion) code(codec, *solution.expansion, spec);
  if (solution.gap) codec.fixed(*solution.gap);

  codec.check([&] {
    return solution.gap.value_or(0) >= 0 && solution.gap.value_or(0) < 1 &&
           is_storable_lambda(spec.final_lambda(&solution)) &&
           is_score_factor(solution.score_factor);
  });
}

/// Encodes the record that `shared` points to, or decodes a new record into it.
template <typename Record>
static void code(Codec& codec, std::shared_ptr<const Record>& shared, const auto&... context) {
  if (codec.is_reading()) shared = std::make_shared<Record>();
  code(codec, const_cast<Record&>(*shared), context...);  // A writing Codec only reads it.
}

/// Encodes or decodes `terms`, which may be null. Only a run with a recipe has terms.
static void code_terms(Codec& codec, std::shared_ptr<const TermStatistics>& terms,
                       const RunSpec& spec) {
  if (!spec.recipe) return;
  bool is_present = terms != nullptr;
  codec.flags(is_present);
  if (is_present) code(codec, terms, spec);
}

void code(Codec& codec, EvaluationReport& result, const RunSpec& spec,
          const std::shared_ptr<const Solution>& known) {
  codec.fixed(result.test_loss, result.test_accuracy, result.objective, result.test_rmse,
              result.test_r2, result.train_loss, result.train_accuracy, result.train_rmse);

  // The model is absent, or is `known` to both ends, or is sent in full.
  // Decoding overwrites the flags.
  bool has_known_model = known && result.solution == known;
  bool has_other_model = result.solution && !has_known_model;
  codec.flags(result.has_diverged, result.is_checked, result.lacks_memory, has_known_model,
              has_other_model);
  if (spec.initial) code(codec, result.update_test);
  codec.check([&] { return !has_known_model || (known && !has_other_model); });
  if (has_known_model && codec.is_reading()) result.solution = known;
  if (has_other_model) code(codec, result.solution, spec);

  code(codec, result.metrics, spec);
  code_terms(codec, result.terms, spec);
}

static void code(Codec& codec, ShardResult& result) {
  code(codec, result.shard);
  codec.array(result.holder, kMaxMemberNameBytes);
  codec.fixed(result.epochs);
  codec.flags(result.is_missing);
  codec.check([&] { return std::isfinite(result.epochs); });
}

static void code(Codec& codec, RunMember& member) {
  codec.fixed(member.id, member.confirmed_record, member.job_key);
  codec.counter(member.arrival, member.known_arrivals);
  codec.flags(member.has_withdrawn_confirmation);
  // Leave room for further arrivals.
  codec.check([&] {
    return std::max(member.arrival, member.known_arrivals) < ByteReader::kMaxCounter / 2;
  });
  codec.array(member.name, kMaxMemberNameBytes);
}

static void code(Codec& codec, FinalRecord& record, const RunSpec& spec,
                 const std::shared_ptr<const Solution>& known) {
  codec.fixed(record.run, record.coordinator, record.applied_hash, record.digest);
  codec.counter(record.updates);
  code(codec, record.stop);
  code(codec, record.result, spec, known);
  codec.list(record.history, kMaxHistoryPoints);
  codec.counter(record.closed_epochs);
  codec.list(record.shards, kMaxInitialMembers);
  codec.check([&] { return record.run == spec.id && !record.history.empty(); });
}

/// Encodes or decodes the replicated `sums`, and checks them against their `digest`.
static void code(Codec& codec, SumsSnapshot& sums, const RunSpec& spec, std::uint64_t digest) {
  codec.raw(sums.scalars, spec.layout().scalar_count());

  // With room for the padding, SharedSums::install() can adopt the vector without a copy.
  const std::size_t count = spec.layout().sum_count();
  codec.expect(count * sizeof(std::int32_t));
  if (codec.is_reading() && codec.ok()) {
    reserve_large(sums.sums, spec.layout().padded_sum_count());
    sums.sums.resize(count);
  }
  codec.check([&] { return sums.sums.size() == count; });
  codec.elements(std::span(sums.sums));

  codec.check(
      [&] { return compute_digest(sums) == digest && sums.updates() <= ByteReader::kMaxCounter; });
}

/// Encodes or decodes `replica` without its sums, which come at the end of the snapshot.
static void code(Codec& codec, ReplicaSnapshot& replica, const RunSpec& spec) {
  codec.fixed(replica.digest, replica.applied_hash);
  codec.list(replica.version_vector, ByteReader::kMaxCounter, SeqWindow::kSize);
  codec.list(replica.retired, ByteReader::kMaxCounter, SeqWindow::kSize);
  code(codec, replica.block_counts);
  codec.check([&] {
    const std::uint64_t blocks = replica.block_counts.blocks_per_epoch();
    return blocks == 0 || blocks == spec.block_count();
  });
}

/// Encodes or decodes the `saved` request of the refinement, which may be null.
static void code_refinement(Codec& codec, std::shared_ptr<const ReduceRequest>& saved,
                            const RunSpec& spec) {
  bool is_present = saved != nullptr;
  codec.flags(is_present);
  if (!is_present || !codec.ok()) return;

  // ReduceFormat wants a shared_ptr. This pointer refers to `spec` without owning it.
  const std::shared_ptr<const RunSpec> borrowed(std::shared_ptr<void>(), &spec);
  code(codec, saved, ReduceFormat{borrowed, std::make_shared<const UpdateRule>(spec.rule())});
  codec.check([&] { return saved->has_weights(); });
}

/// Encodes or decodes `state`, except for the sums of its replica.
static void code(Codec& codec, StateSnapshot& state, const RunSpec& spec) {
  codec.fixed(state.elapsed_s, state.paused_s);
  code(codec, state.replica, spec);
  codec.list(state.history, kMaxHistoryPoints);
  codec.flags(state.stop, state.final_record, state.commit);
  codec.list(state.members, kMaxRunMembers);
  if (state.stop) code(codec, *state.stop);

  // `refinement` is the solver's last accepted request, from which the refinement can resume.
  // Resuming also takes the L-BFGS correction pairs, which code_refinement() leaves out.
  code_refinement(codec, state.refinement, spec);
  if (state.refinement && state.refinement->pass) {  // A writing Codec only reads the pairs.
    codec.list(const_cast<CorrectionPairs&>(state.refinement->pass->pairs), kMaxCorrectionPairs,
               measure_problem(spec).parameters());
  }

  // If the final record has the same model as `refinement`, that model is sent only once.
  if (state.final_record) {
    code(codec, *state.final_record, spec, state.refinement ? state.refinement->model : nullptr);
  }
  if (state.commit) code(codec, *state.commit);

  codec.check([&] {
    return state.elapsed_s >= 0 && state.elapsed_s < kMaxRunSeconds && state.paused_s >= 0 &&
           state.paused_s < kMaxRunSeconds && (state.commit || !spec.settings.is_sync());
  });
}

void code(Codec& codec, RunReport& report, const RunSpec& spec,
          const std::shared_ptr<const Solution>& known) {
  codec.list(report.history, kMaxHistoryPoints);
  codec.flags(report.final_record);
  if (report.final_record) {
    code(codec, *report.final_record, spec, known);
    // A hash stands in for an omitted model, so that a receiver with another model notices.
    if (known && report.final_record->result.solution == known) codec.tag(hash_solution(*known));
  }
  code_refinement(codec, report.refinement, spec);
}

static void code(Codec& codec, PartitionSet& partitions) {
  std::vector<std::uint32_t>& indices = partitions.indices;
  codec.array(indices, Codec::kAnySize);
  const auto is_strictly_ascending = [&] {
    return std::ranges::adjacent_find(indices, std::greater_equal{}) == indices.end();
  };
  codec.check([&] { return !indices.empty() && is_strictly_ascending(); });
}

static void code(Codec& codec, Share& share) {
  codec.fixed(share.member);
  code(codec, share.partitions);
}

void code(Codec& codec, Subtree& shares) {
  codec.list(shares, kMaxRunMembers);
  codec.check([&] { return !shares.empty(); });
}

// Encodes or decodes a request to sum something over a member's rows. `format.spec` is null while
// there is no run yet.
void code(Codec& codec, ReduceRequest& request, const ReduceFormat& format) {
  codec.enumerator(request.kind);

  // Reading and statistics are requested before a run, and all other kinds only in a run.
  const bool is_before_run = request.kind <= ReduceKind::kStatistics;
  codec.check([&] { return is_before_run == (format.spec == nullptr); });
  if (format.spec == nullptr) {
    codec.array(request.segment_starts, kMaxSegments);
    code(codec, request.shard_statistics);
    return;
  }

  // Each kind has its own fields, and is valid only in a run that needs it.
  const RunSpec& spec = *format.spec;
  if (request.kind == ReduceKind::kPass) {
    code(codec, request.pass, measure_problem(spec), format.pool);
    codec.check([&] {
      return spec.settings.refinement != Refinement::kNone &&
             is_valid(*request.pass, make_problem(spec, *format.rule));
    });
  } else if (request.kind == ReduceKind::kUpdateTest) {
    // This kind measures the --init model on the training rows, and has no fields.
    codec.check([&] { return spec.initial && spec.is_read_in_parts(); });
  } else if (request.kind == ReduceKind::kMoments) {
    codec.check([&] { return spec.recipe != nullptr; });
  } else {  // kMetrics
    code(codec, request.model, spec);
    code_terms(codec, request.terms, spec);
  }
}

void code(Codec& codec, ReduceTask& task, const ReduceFormat& format) {
  code(codec, task.shares);
  code(codec, task.request, format);
}

// Encodes or decodes a member's sums. The kind of the `request` decides which fields they have.
void code(Codec& codec, ReduceAnswer& answer, const ReduceRequest& request,
          const ReduceFormat& format) {
  switch (request.kind) {
    case ReduceKind::kReading:
      break;
    case ReduceKind::kStatistics:
      codec.list(answer.summaries, kMaxInitialMembers);
      break;
    case ReduceKind::kPass:
      code(codec, answer.pass, request.pass->request, measure_problem(*format.spec), format.pool);
      break;
    case ReduceKind::kMoments:
      codec.raw(answer.moments, MomentAccumulator::count_sums(*format.spec));
      break;
    case ReduceKind::kUpdateTest:  // The metrics of the --init model.
    case ReduceKind::kMetrics:
      TrainingSums& sums = answer.training;
      code(codec, sums.metrics, format.spec->constants.labels);
      codec.fixed(sums.zero_loss);
      codec.flags(sums.has_clamped_outliers);
      codec.array(sums.column_moments, Codec::kAnySize);
      if (format.spec->has_private_test()) {
        code(codec, answer.private_test, format.spec->constants.labels);
      }
  }

  // The sender declares whether its sums are finite, so that damage on the way is never mistaken
  // for an overflow.
  codec.tag(static_cast<std::uint8_t>(has_finite_sums(answer)));
}

static void code_seconds(Codec& codec, float& seconds) {
  codec.fixed(seconds);
  codec.check([&] { return seconds >= 0 && seconds < kMaxRunSeconds; });
}

static void code(Codec& codec, ShareTime& time) {
  codec.fixed(time.member, time.parent);
  code_seconds(codec, time.computing_s);
  code_seconds(codec, time.transfer_s);
}

void code(Codec& codec, PartialSum& sum, const ReduceRequest& request, const ReduceFormat& format) {
  code(codec, sum.covered);
  codec.list(sum.times, kMaxRunMembers);
  code_seconds(codec, sum.elapsed_s);
  code(codec, sum.sums, request, format);
}

void code(Codec& codec, Snapshot& snapshot) {
  code(codec, snapshot.spec);
  if (codec.ok()) code(codec, snapshot.state, snapshot.spec);
  ReplicaSnapshot& replica = snapshot.state.replica;
  if (codec.ok()) code(codec, replica.sums, snapshot.spec, replica.digest);
}

Bytes encode_snapshot(const RunSpec& spec, const StateSnapshot& state, const SumsSnapshot& sums) {
  // Reserve the estimated size, because growing the buffer would hold the snapshot in memory twice.
  // A snapshot has the names, four constants per feature, and several vectors of the size of the
  // model. The sums are one, a refined model adds about four, and a saved pass adds its weights
  // and two per L-BFGS pair.
  std::size_t vectors = state.refinement || state.final_record ? 5 : 1;
  if (state.refinement && state.refinement->pass) {
    vectors = 2 + 2 * state.refinement->pass->pairs.size();
  }
  if (spec.initial) vectors += 6;  // The --init file has a refined model and two feature lists.
  Bytes bytes;
  ByteWriter(bytes).reserve(
      sizeof(float) * (4 * std::size_t{spec.layout().features()} + vectors * sums.sums.size()) +
      spec.feature_names->size_bytes());

  if (!encode_into(bytes, spec) || !encode_into(bytes, state, spec) ||
      !encode_into(bytes, sums, spec, state.replica.digest)) {
    return {};
  }
  return bytes;
}

}  // namespace hogwild::sgd
