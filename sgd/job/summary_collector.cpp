#include "sgd/job/summary_collector.hpp"

#include <algorithm>
#include <cmath>
#include <utility>

#include "sgd/learn/rule/target_scale.hpp"

namespace hogwild::sgd {
namespace {

/// The memory that a sampled row takes besides its entries, in units of one entry.
constexpr std::uint64_t kSampledRowOverhead = 8;
/// The number of sparse columns of wide data that get a sketch, in addition to all that can be
/// dense.
constexpr std::uint64_t kSparseSketches = 256;
/// The number of targets at which they are compressed, so that their memory is bounded.
constexpr std::size_t kMaxBufferedTargets = std::size_t{1} << 16U;

}  // namespace

void SummaryCollector::FeatureSums::add(float value) {
  if (rows == std::numeric_limits<std::uint32_t>::max()) return;
  if (rows++ == skipped) origin = value;
  if (std::abs(value) > std::abs(extreme)) extreme = value;
  const double offset = static_cast<double>(value) - static_cast<double>(origin);
  sum += offset;
  squares += offset * offset;
}

void SummaryCollector::FeatureSums::skip() {
  if (rows == std::numeric_limits<std::uint32_t>::max()) return;
  ++rows;
  ++skipped;
}

EntryStats SummaryCollector::FeatureSums::stats() const {
  const double count = std::max(1U, rows - skipped);
  const double offset = sum / count;
  return {
      .mean = static_cast<float>(static_cast<double>(origin) + offset),
      .deviation = static_cast<float>(std::sqrt(std::max(0.0, squares / count - offset * offset))),
      .extreme = extreme};
}

void SummaryCollector::add(const Dataset& batch) {
  std::vector<Entry> entries;
  for (std::size_t row = 0; row < batch.row_count(); ++row) {
    entries.clear();
    batch.rows.for_each_nonzero(row, [&](std::uint32_t feature, float value) {
      entries.push_back({find_slot(feature), value});
    });
    add_row(entries, batch, row);
  }
}

void SummaryCollector::add(const TrainingSet& set) {
  std::vector<std::uint32_t> slots;  // by feature index
  for (const std::uint32_t feature : set.feature_index.features())
    slots.push_back(find_slot(feature));
  const Dataset metadata = decode_labels(set.rows.labels(), set.labels);
  is_multilabel_ |= set.labels.is_multilabel;
  std::vector<Entry> entries;
  for (std::size_t row = 0; row < set.rows.row_count(); ++row) {
    entries.clear();
    set.rows.for_each_nonzero(row, [&](std::uint32_t index, float value) {
      entries.push_back({slots[index], value / set.scale.factor});
    });
    add_row(entries, metadata, row);
  }
}

std::uint32_t SummaryCollector::find_slot(std::uint32_t feature) {
  const auto [at, is_new] =
      slots_.try_emplace(feature, static_cast<std::uint32_t>(features_.size()));
  if (is_new) features_.push_back({.feature = feature});
  return at->second;
}

void SummaryCollector::add_row(std::span<const Entry> entries, const Dataset& metadata,
                               std::size_t row) {
  const float weight = metadata.weight.empty() ? 1.0F : metadata.weight[row];
  const double label = metadata.label[row];
  const auto add_label = [&](float value) {
    if (!is_regression_ && !std::isnan(value))
      label_weights_[value + 0.0F] += static_cast<double>(weight);  // −0 becomes 0
  };
  if (is_regression_ && weight > 0.0F && !std::isnan(label)) targets_.push_back({label, 1.0});
  add_label(static_cast<float>(label));
  for (const ExtraLabel& extra : metadata.find_extra_labels(row)) add_label(extra.label);
  is_multilabel_ |= !metadata.extra_labels.empty();
  if (targets_.size() >= kMaxBufferedTargets)
    targets_ = compress_values(std::move(targets_), 4 * kTargetResolution);

  double squared_norm = 0.0;
  for (const auto [slot, value] : entries) {
    if (weight == 0.0F) {
      features_[slot].skip();
      continue;
    }
    features_[slot].add(value);
    squared_norm += static_cast<double>(value) * static_cast<double>(value);
  }
  if (squared_norm > 0.0) ++norms_[std::ilogb(std::sqrt(squared_norm) / kUnitRowNorm)];
  nonzeros_ += entries.size();
  weight_ += static_cast<double>(weight);
  if (const std::uint64_t key = row_key(rows_++); key <= max_key_ && weight > 0.0F)
    add_to_sample({key, label, weight, {entries.begin(), entries.end()}});
}

// Halves the sampling rate whenever the sample is full.
void SummaryCollector::add_to_sample(SampledRow row) {
  sample_entries_ += row.entries.size() + kSampledRowOverhead;
  sample_.push_back(std::move(row));
  if (sample_entries_ <= max_sample_entries_) return;
  max_key_ /= 2;
  std::erase_if(sample_, [this](const SampledRow& each) { return each.key > max_key_; });
  sample_entries_ = 0;
  for (const SampledRow& each : sample_)
    sample_entries_ += each.entries.size() + kSampledRowOverhead;
}

std::vector<std::uint32_t> SummaryCollector::find_frequent_slots(std::size_t count) const {
  std::vector<std::uint32_t> slots;
  for (std::uint32_t slot = 0; slot < features_.size(); ++slot) {
    if (features_[slot].rows > 0) slots.push_back(slot);
  }
  count = std::min(count, slots.size());
  std::ranges::partial_sort(
      slots, slots.begin() + static_cast<std::ptrdiff_t>(count), {}, [this](std::uint32_t slot) {
        return std::pair(-std::int64_t{features_[slot].rows}, features_[slot].feature);
      });
  slots.resize(count);
  return slots;
}

std::vector<ColumnSketch> SummaryCollector::sketch_columns() const {
  // At most twice as many columns as a row has entries can occur in over half of the rows.
  boost::unordered_flat_map<std::uint32_t, ValueSketch> columns;
  const std::size_t count = features_.size() <= kMaxSparseTableColumns
                                ? features_.size()
                                : 2 * nonzeros_ / rows_ + kSparseSketches;
  for (const std::uint32_t slot : find_frequent_slots(count)) columns.try_emplace(slot);
  double sample_weight = 0.0;
  for (const SampledRow& row : sample_) {
    sample_weight += static_cast<double>(row.weight);
    for (const auto [slot, value] : row.entries) {
      if (const auto at = columns.find(slot); at != columns.end())
        at->second.push_back({static_cast<double>(value), static_cast<double>(row.weight)});
    }
  }
  if (sample_weight == 0.0) return {};
  const bool is_sampled = max_key_ < std::numeric_limits<std::uint64_t>::max();
  std::vector<ColumnSketch> sketches;
  for (auto& [slot, values] : columns) {
    if (values.empty() && is_sampled) continue;  // The exact moments say more.
    values.push_back({0.0, sample_weight - measure_moments(values).weight()});
    for (WeightedValue& each : values) each.weight *= weight_ / sample_weight;
    // A sample is likely to miss a rare outlier.
    const auto extreme = static_cast<double>(features_[slot].extreme);
    if (is_sampled && std::ranges::count(values, extreme, &WeightedValue::value) == 0)
      values.push_back({extreme, weight_ / static_cast<double>(rows_)});
    sketches.push_back(
        {features_[slot].feature, compress_values(std::move(values), kColumnResolution)});
  }
  std::ranges::sort(sketches, {}, &ColumnSketch::feature);
  return sketches;
}

// REQUIRES: the sample is in random order.
double SummaryCollector::measure_residuals(double median) const {
  const std::vector<std::uint32_t> slots = find_frequent_slots(kResidualFitFeatures);
  const std::size_t count = std::min<std::size_t>(sample_.size(), kResidualFitRows);
  RowMatrix rows(count, count * slots.size());
  std::vector<float> targets;
  std::size_t end = 0;
  for (const SampledRow& row : std::span(sample_).first(count)) {
    for (const auto [slot, value] : row.entries) {
      const auto at = std::ranges::find(slots, slot);
      if (at == slots.end()) continue;
      rows.all_features()[end] = static_cast<std::uint32_t>(at - slots.begin());
      rows.all_values()[end++] = value;
    }
    targets.push_back(static_cast<float>(row.label - median));
    rows.starts()[targets.size()] = end;
  }
  rows.truncate(count, end);
  const TrainingRows fitted(std::move(rows), std::move(targets),
                            static_cast<std::uint32_t>(slots.size()));
  const auto spread = estimate_residual_spread(fitted, 0.0);
  // An exact fit must differ from 0, which stands for an unknown spread.
  return spread && std::isfinite(*spread) ? std::max(*spread, std::numeric_limits<double>::min())
                                          : 0.0;
}

DataSummary SummaryCollector::finish() && {
  if (rows_ == 0) return {};
  slots_ = {};
  std::ranges::sort(sample_, {}, &SampledRow::key);
  DataSummary summary{.rows = rows_,
                      .mean_weight = weight_ / static_cast<double>(rows_),
                      .is_multilabel = is_multilabel_,
                      .targets = compress_values(std::move(targets_), kTargetResolution),
                      .sketches = sketch_columns()};
  if (!summary.targets.empty())
    summary.residual_spread = measure_residuals(find_weighted_median(summary.targets));
  for (const auto& [label, weight] : label_weights_) {
    summary.labels.push_back(label);
    summary.label_weights.push_back(weight);
  }
  for (const auto& [exponent, rows] : norms_) summary.norms.push_back({exponent, rows});
  std::ranges::sort(features_, {}, &FeatureSums::feature);
  for (const FeatureSums& sums : features_) {
    if (sums.rows == 0) continue;  // declared, but occurs in no row
    summary.features.push_back(sums.feature);
    summary.frequency.push_back(sums.rows);
    summary.entries.push_back(sums.stats());
  }
  return summary;
}

DataSummary summarize_shard(const TrainingSet& shard, std::uint64_t test_fingerprint,
                            const Dataset* held_out) {
  constexpr std::uint64_t kMaxSampleEntries = 4'000'000;
  SummaryCollector collector(shard.labels.is_regression(), kMaxSampleEntries);
  collector.add(shard);
  DataSummary summary = std::move(collector).finish();
  summary.fingerprint = shard.fingerprint;
  summary.array_columns = shard.array_columns;
  summary.test_fingerprint = test_fingerprint;
  if (held_out == nullptr || shard.labels.is_regression()) return summary;
  for (const float label : distinct_labels(*held_out)) {
    const auto at = std::ranges::lower_bound(summary.labels, label);
    if (at != summary.labels.end() && *at == label) continue;
    summary.label_weights.insert(summary.label_weights.begin() + (at - summary.labels.begin()),
                                 0.0);
    summary.labels.insert(at, label);
  }
  return summary;
}

}  // namespace hogwild::sgd
