#include "sgd/job/stages/reduction.hpp"

#include <algorithm>
#include <atomic>
#include <iterator>
#include <utility>

#include "sgd/base/parallel.hpp"
#include "sgd/job/explanation/column_shares.hpp"
#include "sgd/job/explanation/term_means.hpp"

namespace hogwild::sgd {
namespace {

/// Calls `visit` with each loaded segment of `rows` that overlaps `span`, and with the overlap. A
/// long overlap is divided into parts, so that `visit` can notice a cancellation soon.
void for_each_loaded_part(const TrainingRows& rows, RowSpan span,
                          const std::function<void(const TrainingRows&, RowSpan)>& visit) {
  constexpr std::uint64_t kMaxPartRows = 1U << 20U;
  while (span.count() > 0) {
    const auto [segment, first] = rows.load(span.first, {}).value();
    const std::uint64_t count =
        std::min({span.count(), segment->row_count() - first, kMaxPartRows});
    visit(*segment, {first, first + count});
    span.first += count;
  }
}

/// Returns the rows of `partitions` as spans that are each in random order.
std::vector<RowSpan> to_shuffled_spans(std::span<const Partition> partitions, const RunSpec& spec) {
  const bool is_shuffled_as_a_whole = !spec.is_read_in_parts();
  std::vector<RowSpan> spans;
  for (const Partition& partition : partitions) {
    const bool is_adjacent = !spans.empty() && spans.back().last == partition.first_row;
    if (is_shuffled_as_a_whole && is_adjacent) {
      spans.back().last += partition.rows;
    } else if (partition.rows > 0) {
      spans.push_back({partition.first_row, partition.first_row + partition.rows});
    }
  }
  return spans;
}

std::uint64_t count_rows_in_spans(std::span<const RowSpan> spans) {
  std::uint64_t rows = 0;
  for (const RowSpan span : spans) rows += span.count();
  return rows;
}

/// Parses the segments that this process has not read yet. Returns false if cancelled.
bool load_spans(const TrainingRows& rows, std::vector<RowSpan> spans,
                const PassResources& resources) {
  std::erase_if(spans, [&](RowSpan span) { return rows.is_loaded(span.first); });
  if (spans.empty()) return true;

  begin_stage(resources.progress, JobStage::kTakingOver, spans.size());
  std::atomic<bool> is_complete = true;
  parallel_for(spans.size(), resources.threads, [&](std::size_t i) {
    if (is_complete && !rows.load(spans[i].first, resources.is_cancelled)) is_complete = false;
    advance_stage(resources.progress, 1);
  });
  return is_complete;
}

/// Measures the model of `request` on the `rows` in `spans`. Returns the sums for its metrics and
/// for the importance of its columns, and the loss of a baseline whose weights are all 0. The sums
/// are incomplete if `is_abandoned` has returned true.
TrainingSums sum_training_metrics(const ReduceRequest& request, const RunSpec& spec,
                                  const UpdateRule& rule, const TrainingRows& rows,
                                  std::span<const RowSpan> spans, const PassResources& resources,
                                  const CancelCheck& is_abandoned) {
  begin_stage(resources.progress, JobStage::kEvaluating, count_rows_in_spans(spans));
  const unsigned threads = resources.threads;
  const Weights& weights = request.model->weights;

  // The baseline must be measured by the same loss function as the model. The Huber loss turns from
  // quadratic to linear at a residual proportional to `target.unit`, and the refinement may have
  // changed that unit, so take it from the model.
  UpdateRule baseline_rule = rule;
  baseline_rule.target.unit = weights.unit;

  const ColumnContributions columns(spec, weights, request.terms.get());
  TrainingSums sums{.column_moments = std::vector<double>(columns.moment_count())};
  const auto add_part = [&](const TrainingRows& segment, RowSpan span) {
    if (is_abandoned && is_abandoned()) return;
    const MetricSums part = sum_metrics(
        weights, segment, span, {rule.loss, threads, rule.class_weight, spec.decision_rule()});
    columns.add_moments(segment, span, part.weight, threads, sums.column_moments);
    sums.metrics += part;
    // The total sample weight of the part turns its mean loss into a sum.
    sums.zero_loss += part.weight * zero_model_loss(segment, span, baseline_rule, threads);
    advance_stage(resources.progress, span.count());
  };
  for (const RowSpan span : spans) for_each_loaded_part(rows, span, add_part);
  return sums;
}

/// Returns the total of TrainingRows::initial_sums(). REQUIRES: each span is a segment or a shard.
TrainingSums add_initial_sums(const TrainingRows& rows, std::span<const RowSpan> spans) {
  TrainingSums total;
  for (const RowSpan span : spans) {
    const TrainingRows::Lease segment = rows.load(span.first, {}).value();
    if (const TrainingSums* const sums = segment.rows->initial_sums()) total.add(*sums);
  }
  return total;
}

/// Returns the sums of a MomentAccumulator over the `rows` in `spans`. A sample would not do,
/// because these sums also tell which categories training has seen.
std::vector<float> sum_moments(const RunSpec& spec, const TrainingRows& rows,
                               std::span<const RowSpan> spans, const PassResources& resources,
                               const CancelCheck& is_abandoned) {
  begin_stage(resources.progress, JobStage::kAveraging, count_rows_in_spans(spans));
  MomentAccumulator accumulator(spec);
  const auto add_part = [&](const TrainingRows& segment, RowSpan span) {
    if (!is_abandoned || !is_abandoned()) accumulator.add(segment, span, resources.threads);
    advance_stage(resources.progress, span.count());
  };
  for (const RowSpan span : spans) for_each_loaded_part(rows, span, add_part);
  return accumulator.sums();
}

/// Adds `terms` to `sums`, element by element. Missing elements count as 0.
void add_elements(std::vector<float> terms, std::vector<float>& sums) {
  if (sums.size() < terms.size()) sums.swap(terms);
  std::ranges::transform(sums, terms, sums.begin(), std::plus{});
}

}  // namespace

void ReduceAnswer::add(ReduceAnswer other) {
  pass.add(other.pass);
  add_elements(std::move(other.moments), moments);
  training.add(other.training);
  private_test += other.private_test;
  std::ranges::move(other.summaries, std::back_inserter(summaries));
}

std::optional<ReduceAnswer> answer_reduction(const ReduceRequest& request, const RunSpec& spec,
                                             const UpdateRule& rule, const JobRows& rows,
                                             std::span<const Partition> partitions,
                                             const PassResources& resources,
                                             const CancelCheck& is_abandoned) try {
  // Compute this process's part of a sum over all training rows: the part for its `partitions`.

  // Cancelling ends only the passes of the refinement and the loading of rows, because the model so
  // far should still be measured. Abandoning ends every kind of sum.
  const auto is_set = [](const CancelCheck& check) { return check && check(); };
  const CancelCheck is_cancelled = [&] {
    return is_set(resources.is_cancelled) || is_set(is_abandoned);
  };
  const CancelCheck& must_end = request.kind == ReduceKind::kPass ? is_cancelled : is_abandoned;
  if (rows.train == nullptr || is_set(must_end)) return std::nullopt;

  const TrainingRows& train = *rows.train;
  const std::vector<RowSpan> spans = to_shuffled_spans(partitions, spec);
  if (!load_spans(train, spans,
                  {.threads = resources.threads,
                   .is_cancelled = is_cancelled,
                   .progress = resources.progress})) {
    return std::nullopt;
  }

  ReduceAnswer answer;
  switch (request.kind) {
    case ReduceKind::kReading:
    case ReduceKind::kStatistics:
      return std::nullopt;  // The loader answers these requests.
    case ReduceKind::kUpdateTest:
      answer.training = add_initial_sums(train, spans);
      break;
    case ReduceKind::kPass:
      if (resources.progress != nullptr) {
        resources.progress->begin(JobStage::kExactPass, /*total=*/0, request.passes());
      }
      answer.pass = sum_rows(request.pass->request, make_problem(spec, rule), train, spans,
                             {.threads = resources.threads,
                              .instruction_set = resources.instruction_set,
                              .is_cancelled = is_cancelled,
                              .pool = resources.pool,
                              .is_reproducible = spec.settings.is_reproducible(),
                              .progress = resources.progress});
      break;
    case ReduceKind::kMoments:
      answer.moments = sum_moments(spec, train, spans, resources, is_abandoned);
      break;
    case ReduceKind::kMetrics:
      answer.training =
          sum_training_metrics(request, spec, rule, train, spans, resources, is_abandoned);
      if (spec.has_private_test() && rows.test != nullptr) {
        answer.private_test =
            sum_test_metrics(request.model->weights, spec, rule, *rows.test, partitions,
                             /*is_final=*/true, resources.threads, request.terms.get());
        answer.private_test.summarize();
      }
      break;
  }

  if (is_set(must_end)) return std::nullopt;  // The answer may be incomplete.
  return answer;
} catch (const UnreadableRows&) {
  return std::nullopt;  // The reader has reported the error.
}

MetricSums sum_test_metrics(const Weights& weights, const RunSpec& spec, const UpdateRule& rule,
                            const TrainingRows& test, std::span<const Partition> partitions,
                            bool is_final, unsigned threads, const TermStatistics* terms) {
  MetricOptions options{.loss = rule.loss,
                        .threads = threads,
                        .class_weight = rule.class_weight,
                        .decision = spec.decision_rule(),
                        .is_detailed = is_final};

  // Treat the values that training has not seen, and excessive rates, as prediction would.
  std::optional<RunTerms> imputer;
  if (terms != nullptr) imputer.emplace(spec, weights, *terms);
  options.adjust_scores = [&](const TrainingRows& rows, RowSpan span, std::span<double> scores) {
    if (imputer) imputer->impute(rows, span, scores);
    if (!spec.constants.max_rate) return;
    const double max_score = std::log(*spec.constants.max_rate);
    for (double& score : scores) score = std::min(score, max_score);
  };

  MetricSums sums;
  const auto add = [&](const TrainingRows& segment, RowSpan span) {
    sums.add(sum_metrics(weights, segment, span, options), threads);
  };

  // With --split and --test N%, `test` spans all segments, but only those in `partitions` count.
  const bool is_held_out_of_segments = spec.has_private_test() && !spec.constants.segments.empty();
  if (is_held_out_of_segments) {
    for (const Partition& each : partitions) {
      for_each_loaded_part(test, {each.first_test_row, each.first_test_row + each.test_rows}, add);
    }
  } else {
    add(test, {0, test.row_count()});
  }

  // A regression keeps some targets and their predictions for the report. Add back the offset that
  // training has subtracted from the targets.
  for (auto& [key, values] : sums.sample) {
    for (double& value : values) value += spec.constants.labels.offset;
  }
  return sums;
}

}  // namespace hogwild::sgd
