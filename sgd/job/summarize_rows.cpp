#include <algorithm>
#include <boost/unordered/unordered_flat_map.hpp>
#include <cmath>
#include <cstdint>
#include <optional>
#include <span>
#include <utility>
#include <vector>

#include "sgd/job/data_summary.hpp"

namespace hogwild::sgd {
namespace {

/// Returns the classes in all batches of `rows`, in ascending order, with the counts of the
/// selected rows. If the labels cannot be classes, returns nullopt if they `may_be_targets`, or
/// else fails.
Result<std::optional<std::vector<ClassCount>>> count_classes(const RowSelection& rows,
                                                             bool may_be_targets) {
  boost::unordered_flat_map<double, ClassCount> classes;
  bool has_fraction = false;
  std::optional<double> unfit;  // The label that has shown that the labels are not classes.
  const auto declare = [&](double label) {
    label += 0.0;  // −0 becomes 0
    const bool is_new = classes.try_emplace(label, ClassCount{label}).second;
    if (!is_new) return;

    has_fraction |= label != std::nearbyint(label);
    // Two distinct labels are classes even if they are fractions; more such labels are targets.
    const bool are_numbers = may_be_targets && has_fraction && classes.size() > 2;
    if (are_numbers || classes.size() > kMaxOutputs || std::abs(label) > kMaxClassLabel) {
      unfit = label;
    }
  };

  // Find the classes of all rows, including the held-out ones.
  for (const RowBatch& batch : rows.batches()) {
    for (std::size_t row = 0; row < batch.label.size(); ++row) {
      batch.for_each_label(row, declare);
      if (unfit && may_be_targets) return std::nullopt;
      if (unfit) return batch.row_error(row, describe_unfit_class(static_cast<float>(*unfit)));
    }
  }

  // Count only the selected rows.
  rows.for_each_row([&](const RowBatch& batch, std::size_t row, std::uint64_t /*number*/) {
    batch.for_each_label(row, [&](double label) {
      ClassCount& count = classes[label + 0.0];
      ++count.rows;
      count.weight += batch.row_weight(row);
    });
  });

  std::vector<ClassCount> sorted;
  for (const auto& [label, count] : classes) sorted.push_back(count);
  std::ranges::sort(sorted, {}, &ClassCount::label);
  return sorted;
}

/// Returns a sketch of the distribution of the targets in those `rows` whose sample weight is
/// positive. `classes` has the count of each distinct target if there are few, or is empty.
///
/// The sample weights apply only to targets of the `kind` kCounts, where they include the exposure:
/// a row with a short exposure has a very noisy rate.
ValueSketch sketch_targets(const RowSelection& rows, std::span<const ClassCount> classes,
                           LabelKind kind) {
  constexpr std::size_t kMaxBufferedTargets = std::size_t{1} << 16U;
  ValueSketch targets;
  if (!classes.empty() && std::ranges::none_of(rows.batches(), &RowBatch::has_weights)) {
    for (const ClassCount& count : classes) targets.push_back({count.label, count.weight});
  } else {
    rows.for_each_row([&](const RowBatch& batch, std::size_t row, std::uint64_t /*number*/) {
      const double sample_weight = batch.row_weight(row);
      if (sample_weight > 0.0) {
        targets.push_back({batch.label[row], kind == LabelKind::kCounts ? sample_weight : 1.0});
      }
      if (targets.size() >= kMaxBufferedTargets) {
        targets = compress_values(std::move(targets), 2 * kTargetResolution);
      }
    });
  }

  // Rescale the weights of the sketch, so that they add up to the number of rows.
  if (kind == LabelKind::kCounts) {
    const double total = measure_moments(targets).weight();
    for (WeightedValue& target : targets) {
      target.weight *= static_cast<double>(rows.row_count()) / total;
    }
  }
  return compress_values(std::move(targets), kTargetResolution);
}

/// Validates the labels of `rows`, and summarizes them as classes, as regression targets, or as
/// both if `kind` leaves the task open.
Result<LabelSummary> summarize_labels(const RowSelection& rows, LabelKind kind) {
  const auto has_several = [](const RowBatch& batch) { return !batch.extra_labels.empty(); };
  LabelSummary labels{.may_be_classes = kind == LabelKind::kClasses || kind == LabelKind::kGuess};
  labels.is_multilabel = labels.may_be_classes && std::ranges::any_of(rows.batches(), has_several);
  labels.may_be_targets = kind != LabelKind::kClasses && !labels.is_multilabel;

  for (const RowBatch& batch : rows.batches()) {
    Result<void> valid = validate_weights(batch);
    if (valid) valid = validate_targets(batch, kind);
    if (valid && !labels.is_multilabel) {
      valid = validate_single_labels(batch, labels.may_be_classes ? "a class" : "a number");
    }
    if (!valid) return std::unexpected(valid.error());
  }

  if (labels.may_be_classes) {
    auto classes = count_classes(rows, labels.may_be_targets);
    if (!classes) return std::unexpected(classes.error());
    labels.may_be_classes = classes->has_value();
    if (*classes) labels.classes = std::move(**classes);
  }
  if (labels.may_be_targets) labels.targets = sketch_targets(rows, labels.classes, kind);
  return labels;
}

}  // namespace

Result<DataSummary> summarize_rows(const RowSelection& rows, LabelKind kind, unsigned threads,
                                   double share) {
  auto labels = summarize_labels(rows, kind);
  if (!labels) return std::unexpected(labels.error());
  DataSummary summary{
      .columns = summarize_columns(rows, threads, share),
      .labels = std::move(*labels),
      .array_columns = rows.batches().empty() ? 0 : rows.batches().front().array_columns};
  if (!rows.has_groups()) return summary;

  for (const RowBatch& batch : rows.batches()) {
    if (batch.group.size() < batch.row_count()) return file_error(batch.name, kMixedGroupsMessage);
    for (const std::uint32_t group : batch.group) summary.add_group(group);
  }
  return summary;
}

}  // namespace hogwild::sgd
