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

/// Counts the rows of each distinct label, until the labels prove not to be classes.
class ClassTally {
 public:
  /// A label, with the first row that has it.
  struct Entry {
    ClassCount count;
    const RowBatch* batch;
    std::size_t row;
  };

  explicit ClassTally(bool may_be_targets) : may_be_targets_(may_be_targets) {}

  void add(const Entry& more) {
    if (is_unfit_) return;
    const double label = more.count.label;
    const auto [position, is_new] = positions_.try_emplace(label, entries_.size());
    if (!is_new) {
      entries_[position->second].count.add(more.count);
      return;
    }

    // Two distinct labels are classes even if they are fractions; more such labels are targets.
    entries_.push_back(more);
    has_fraction_ |= label != std::nearbyint(label);
    const bool are_numbers = may_be_targets_ && has_fraction_ && entries_.size() > 2;
    is_unfit_ = are_numbers || entries_.size() > kMaxOutputs || std::abs(label) > kMaxClassLabel;
  }

  /// Adds the labels of `rows`. Unless they `are_counted`, they only become known as classes.
  void add(const RowSelection& rows, bool are_counted, unsigned threads) {
    const auto add_range = [&](std::size_t first, std::size_t last, OrderedTicket& turn) {
      ClassTally part(may_be_targets_);
      rows.for_each_row_in(first, last, [&](const RowBatch& batch, std::size_t row, std::uint64_t) {
        batch.for_each_label(row, [&](double label) {
          const double sample_weight = batch.row_weight(row);
          const ClassCount count{.label = label + 0.0,  // Adding 0 turns −0 into 0.
                                 .rows = 1,
                                 .weight = sample_weight,
                                 .weighted_rows = sample_weight > 0.0 ? 1U : 0U,
                                 .max_weight = sample_weight};
          part.add({count, &batch, row});
        });
      });

      if (!turn.wait()) return Result<void>();
      for (const auto& [count, batch, row] : part.entries_) {
        add({are_counted ? count : ClassCount{count.label}, batch, row});
      }
      return is_unfit_ ? std::unexpected(DataError()) : Result<void>();  // An error ends the loop.
    };
    std::ignore =
        parallel_for_ranges_ordered(rows.row_count(), kCheapItemsPerTask, threads, add_range);
  }

  /// Returns true if the last of entries() has shown that the labels are not classes.
  [[nodiscard]] bool is_unfit() const { return is_unfit_; }
  /// Returns the labels in the order of their first rows.
  [[nodiscard]] std::span<const Entry> entries() const { return entries_; }

 private:
  bool may_be_targets_;
  bool has_fraction_ = false;
  bool is_unfit_ = false;
  std::vector<Entry> entries_;
  boost::unordered_flat_map<double, std::size_t> positions_;
};

/// Returns the classes in all batches of `rows`, in ascending order, with the counts of the
/// selected rows. If the labels cannot be classes, returns nullopt if they `may_be_targets`, or
/// else fails.
Result<std::optional<std::vector<ClassCount>>> count_classes(const RowSelection& rows,
                                                             bool may_be_targets,
                                                             unsigned threads) {
  ClassTally tally(may_be_targets);
  const RowSelection all(rows.batches());
  if (all.row_count() > rows.row_count()) tally.add(all, /*are_counted=*/false, threads);
  if (!tally.is_unfit()) tally.add(rows, /*are_counted=*/true, threads);

  if (tally.is_unfit()) {
    if (may_be_targets) return std::nullopt;
    const auto& [count, batch, row] = tally.entries().back();
    return batch->row_error(row, describe_unfit_class(static_cast<float>(count.label)));
  }

  std::vector<ClassCount> sorted;
  for (const ClassTally::Entry& entry : tally.entries()) sorted.push_back(entry.count);
  std::ranges::sort(sorted, {}, &ClassCount::label);
  return sorted;
}

/// Returns a sketch of the distribution of the targets in those `rows` whose sample weight is
/// positive. `classes` has the count of each distinct target if there are few, or is empty.
///
/// The sample weights apply only to targets of the `kind` kCounts, where they include the exposure:
/// a row with a short exposure has a very noisy rate.
ValueSketch sketch_targets(const RowSelection& rows, std::span<const ClassCount> classes,
                           LabelKind kind, unsigned threads) {
  constexpr std::size_t kMaxPooledValues = 1U << 19U;  // 8 MiB
  ValueSketch targets;
  const auto add_range = [&](std::size_t first, std::size_t last, OrderedTicket& turn) {
    ValueSketch part;
    rows.for_each_row_in(first, last, [&](const RowBatch& batch, std::size_t row, std::uint64_t) {
      const double sample_weight = batch.row_weight(row);
      if (sample_weight == 0.0) return;
      part.push_back({batch.label[row], kind == LabelKind::kCounts ? sample_weight : 1.0});
    });
    if (last - first < rows.row_count()) {
      part = compress_values(std::move(part), 2 * kTargetResolution);
    }

    if (!turn.wait()) return Result<void>();
    if (targets.size() + part.size() > kMaxPooledValues) {
      targets = compress_values(std::move(targets), 2 * kTargetResolution);
    }
    targets.insert(targets.end(), part.begin(), part.end());
    return Result<void>();
  };

  if (!classes.empty() && !rows.has_weights()) {
    for (const ClassCount& count : classes) targets.push_back({count.label, count.weight});
  } else {
    parallel_for_ranges_ordered(rows.row_count(), kCheapItemsPerTask, threads, add_range).value();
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
Result<LabelSummary> summarize_labels(const RowSelection& rows, LabelKind kind, unsigned threads) {
  const auto has_several = [](const RowBatch& batch) {
    return batch.is_multilabel || !batch.extra_labels.empty();
  };
  LabelSummary labels{.may_be_classes = kind == LabelKind::kClasses || kind == LabelKind::kGuess};
  labels.is_multilabel = labels.may_be_classes && std::ranges::any_of(rows.batches(), has_several);
  labels.may_be_targets = kind != LabelKind::kClasses && !labels.is_multilabel;

  const Result<void> are_valid = rows.validate_batches(threads, [&](const RowBatch& batch) {
    Result<void> valid = validate_weights(batch);
    if (valid) valid = validate_targets(batch, kind);
    if (valid && !labels.is_multilabel) {
      valid = validate_single_labels(batch, labels.may_be_classes ? "a class" : "a number");
    }
    return valid;
  });
  if (!are_valid) return std::unexpected(are_valid.error());

  if (labels.may_be_classes) {
    auto classes = count_classes(rows, labels.may_be_targets, threads);
    if (!classes) return std::unexpected(classes.error());
    labels.may_be_classes = classes->has_value();
    if (*classes) labels.classes = std::move(**classes);
  }
  if (labels.may_be_targets) labels.targets = sketch_targets(rows, labels.classes, kind, threads);
  return labels;
}

}  // namespace

Result<DataSummary> summarize_rows(const RowSelection& rows, LabelKind kind, unsigned threads,
                                   double share, ProgressMeter* progress) {
  auto labels = summarize_labels(rows, kind, threads);
  if (!labels) return std::unexpected(labels.error());
  DataSummary summary{
      .labels = std::move(*labels),
      .array_columns = rows.batches().empty() ? 0 : rows.batches().front().array_columns};

  const auto visit_sample = [&](std::span<const SampledRow> sample, const ColumnSummary& columns) {
    summary.close_pairs = find_close_pairs(sample, columns);
    if (summary.labels.may_be_classes && summary.labels.may_be_targets) {
      summary.labels.profiles = profile_labels(sample, summary.labels.classes.size());
    }
  };
  summary.columns = summarize_columns(rows, threads, share, progress, visit_sample);
  if (!rows.has_groups()) return summary;

  for (const RowBatch& batch : rows.batches()) {
    if (batch.group.size() < batch.row_count()) return file_error(batch.name, kMixedGroupsMessage);
  }
  const auto add_group = [](DataSummary& part, const RowBatch& batch, std::size_t row,
                            std::uint64_t) { part.add_group(batch.group[row]); };
  for (const DataSummary& part :
       RowSelection(rows.batches()).fold_ranges<DataSummary>(threads, add_group)) {
    for (const std::uint32_t group : part.groups) summary.add_group(group);
  }
  return summary;
}

}  // namespace hogwild::sgd
