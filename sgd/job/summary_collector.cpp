#include "sgd/job/summary_collector.hpp"

#include <algorithm>
#include <cmath>
#include <utility>

#include "sgd/data/dataset/dataset_builder.hpp"
#include "sgd/learn/rule/target_scale.hpp"

namespace hogwild::sgd {
namespace {

/// Sets labels.residual_spread from the first rows of `set`, if it has regression targets.
void measure_residuals(const TrainingSet& set, LabelSummary& labels) {
  if (!set.labels.is_regression() || labels.targets.empty()) return;
  const double median = find_weighted_median(labels.targets) - set.labels.offset;
  const auto spread = estimate_residual_spread(set.rows, median);
  // An exact fit must differ from 0, which stands for an unknown spread.
  if (spread && std::isfinite(*spread))
    labels.residual_spread = std::max(*spread, std::numeric_limits<double>::min());
}

}  // namespace

LabelCollector::LabelCollector(LabelKind kind)
    : summary_{.may_be_classes = kind != LabelKind::kRegression,
               .may_be_targets = kind != LabelKind::kClasses} {}

void LabelCollector::add(const Dataset& rows) {
  if (!rows.extra_labels.empty()) summary_.set_multilabel();
  for (const double label : rows.label) {
    if (!std::isnan(label)) add(label, 1.0);
  }
  for (const ExtraLabel& extra : rows.extra_labels) add(extra.label, 1.0);
}

void LabelCollector::add(const RowLabels& rows, const LabelEncoding& encoding) {
  if (encoding.is_multilabel) summary_.set_multilabel();
  for (std::size_t row = 0; row < rows.row_count(); ++row) {
    const double weight = rows.weights().empty() ? 1.0F : rows.weights()[row];
    if (encoding.is_regression()) {
      add(encoding.offset + rows.target(row), weight);
    } else if (encoding.is_binary()) {
      add(encoding.labels[rows.target(row) > 0 ? 1 : 0], weight);
    } else {
      for (const std::uint32_t output : rows.positives(row)) add(encoding.labels[output], weight);
    }
  }
}

void LabelCollector::add(double label, double weight) {
  constexpr std::size_t kMaxBufferedTargets = std::size_t{1} << 16U;
  add_class({label + 0.0, 1, weight});  // −0 becomes 0
  if (!summary_.may_be_targets || weight == 0.0) return;
  ValueSketch& targets = summary_.targets;
  targets.push_back({label, 1.0});
  if (targets.size() >= kMaxBufferedTargets)
    targets = compress_values(std::move(targets), 2 * kTargetResolution);
}

void LabelCollector::declare_classes(const Dataset& rows) {
  for (const float label : distinct_labels(rows)) add_class({.label = label});
}

void LabelCollector::add_class(ClassCount added) {
  if (!summary_.may_be_classes) return;
  const double label = added.label;
  if (const auto [known, is_new] = classes_.try_emplace(label, added); !is_new) {
    known->second.rows += added.rows;
    known->second.weight += added.weight;
    return;
  }
  has_fraction_ |= label != std::nearbyint(label);
  const bool are_numbers = summary_.may_be_targets && has_fraction_ && classes_.size() > 2;
  if (are_numbers || classes_.size() > kMaxOutputs || std::abs(label) > kMaxClassLabel) {
    summary_.may_be_classes = false;
    classes_.clear();
  }
}

LabelSummary LabelCollector::finish() && {
  for (const auto& [label, count] : classes_) summary_.classes.push_back(count);
  std::ranges::sort(summary_.classes, {}, &ClassCount::label);
  summary_.targets = compress_values(std::move(summary_.targets), kTargetResolution);
  return std::move(summary_);
}

SummaryCollector::SummaryCollector(LabelKind kind)
    : is_regression_(kind == LabelKind::kRegression),
      labels_(kind),
      sample_(is_regression_ ? kind : LabelKind::kClasses, {}, /*hashes_rows=*/false) {}

void SummaryCollector::add(const Dataset& segment, double share) {
  const std::size_t rows = segment.row_count();
  if (rows == 0) return;
  const std::uint64_t first_row = std::exchange(rows_, rows_ + rows);
  nonzeros_ += segment.rows.nonzero_count();
  array_columns_ = segment.array_columns;
  labels_.add(segment);
  totals_.add(segment.rows);

  // One random row of each group is sampled, and gets the weight of all.
  const double wanted = share * static_cast<double>(count_sample_rows(segment.rows));
  const auto step = static_cast<std::size_t>(
      std::clamp(static_cast<double>(rows) / wanted, 1.0, static_cast<double>(rows)));
  std::vector<bool> is_sampled(rows);
  std::vector<float> weights;
  for (std::size_t first = 0; first < rows; first += step) {
    const std::size_t group = std::min(step, rows - first);
    is_sampled[first + row_key(first_row + first) % group] = true;
    weights.push_back(static_cast<float>(group));
  }
  Dataset sample =
      select_rows(segment, 0, rows, [&](std::size_t row) -> bool { return is_sampled[row]; });
  sample.weight = std::move(weights);
  if (!is_regression_) {  // Only the residuals of a regression need labels.
    std::ranges::fill(sample.label, 0.0);
    sample.extra_labels.clear();
  }
  const std::uint64_t first = std::exchange(sampled_rows_, sampled_rows_ + sample.row_count());
  sample_.take(std::move(sample), first);
}

DataSummary SummaryCollector::finish() && {
  // The builder fails only if the sample has no entries.
  const TrainingSet sample = std::move(sample_).finish({}, 1).value_or(TrainingSet());
  DataSummary summary{.columns = summarize_columns(sample, totals_, rows_, nonzeros_),
                      .labels = std::move(labels_).finish(),
                      .array_columns = array_columns_};
  measure_residuals(sample, summary.labels);
  return summary;
}

DataSummary summarize_rows(const TrainingSet& set, std::uint64_t test_fingerprint,
                           const Dataset* held_out, bool guesses_task) {
  const LabelKind kind = set.labels.is_regression() ? LabelKind::kRegression : LabelKind::kClasses;
  LabelCollector labels(guesses_task ? LabelKind::kGuess : kind);
  labels.add(set.rows.labels(), set.labels);
  if (held_out != nullptr) labels.declare_classes(*held_out);
  DataSummary summary{.columns = summarize_columns(set),
                      .labels = std::move(labels).finish(),
                      .array_columns = set.array_columns,
                      .fingerprint = set.fingerprint,
                      .test_fingerprint = test_fingerprint};
  measure_residuals(set, summary.labels);
  return summary;
}

}  // namespace hogwild::sgd
