#include "sgd/job/stages/reduction_codec.hpp"

#include <cmath>
#include <numeric>

#include "sgd/input/table/fitting/shard_statistics.hpp"
#include "sgd/input/table/stats/row_evidence.hpp"
#include "sgd/job/data_summary.hpp"
#include "sgd/job/explanation/term_means.hpp"
#include "sgd/job/stages/result_codec.hpp"

namespace hogwild::sgd {
namespace {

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

// This function is static, because Codec would not find it in an unnamed namespace.
static void code(Codec& codec, std::shared_ptr<const DataSummary>& summary) {
  code_shared(codec, summary);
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
    codec.flags(request.needs_class_pairs);
    code_rounds(codec, request.evidence);
    return;
  }

  // Each kind has its own fields, and is valid only in a run that needs it.
  const RunSpec& spec = *format.spec;
  if (request.kind == ReduceKind::kPass) {
    code_shared(codec, request.pass, measure_problem(spec), format.pool);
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
    code_shared(codec, request.model, spec);
    code_terms(codec, request.terms, spec);
  }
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

void code_refinement(Codec& codec, std::shared_ptr<const ReduceRequest>& saved,
                     const RunSpec& spec) {
  bool is_present = saved != nullptr;
  codec.flags(is_present);
  if (!is_present || !codec.ok()) return;

  // ReduceFormat wants a shared_ptr. This pointer refers to `spec` without owning it.
  const std::shared_ptr<const RunSpec> borrowed(std::shared_ptr<void>(), &spec);
  code_shared(codec, saved,
              ReduceFormat{borrowed, std::make_shared<const UpdateRule>(spec.rule())});
  codec.check([&] { return saved->has_weights(); });
  if (!codec.ok() || !saved->pass) return;

  // A writing Codec only reads the pass, and a reading Codec has just created it.
  code_best_parameters(codec, const_cast<SolverPass&>(*saved->pass), measure_problem(spec));
}

void code_correction_pairs(Codec& codec, const ReduceRequest& saved, const RunSpec& spec) {
  if (!saved.pass) return;
  // A writing Codec only reads the pairs, and a reading Codec has just created their request.
  codec.list(const_cast<CorrectionPairs&>(saved.pass->pairs), kMaxCorrectionPairs,
             measure_problem(spec).parameters());
}

}  // namespace hogwild::sgd
