#include "sgd/data/training/column_summary.hpp"

#include <algorithm>
#include <bit>
#include <boost/sort/pdqsort/pdqsort.hpp>
#include <boost/unordered/unordered_flat_map.hpp>
#include <boost/unordered/unordered_flat_set.hpp>
#include <cmath>
#include <functional>
#include <numeric>
#include <utility>

#include "sgd/base/parallel.hpp"
#include "sgd/data/training/column_scale.hpp"
#include "sgd/data/training/feature_index.hpp"
#include "sgd/data/training/feature_totals.hpp"
#include "sgd/data/training/standardization.hpp"

namespace hogwild::sgd {
namespace {

/// Later features are too rare for a sample to say anything about them.
constexpr std::uint32_t kMaxMeasuredFeatures = 1U << 17U;
/// The number of rows from which rough medians are taken.
constexpr std::uint64_t kPilotRows = 32;
constexpr int kColumnResolution = 2;  ///< See SketchBuilder.

/// Starts to load a row into the CPU cache. The rows of a sample are scattered over the memory.
/// Unless it is inlined, GCC may remove a function that only prefetches.
[[gnu::always_inline]] inline void prefetch_sampled_row(SampledRow sampled) {
  constexpr std::size_t kEntriesPerCacheLine = 16;
  const auto features = sampled.batch->rows.features(sampled.row);
  const auto values = sampled.batch->rows.values(sampled.row);
  for (std::size_t i = 0; i < values.size(); i += kEntriesPerCacheLine) {
    __builtin_prefetch(&features[i]);
    __builtin_prefetch(&values[i]);
  }
}

/// Calls visit(index, value, weight) for the entries of `rows` that have an index. The
/// calls are in order, and never concurrent. Only the slower lookups use all `threads`.
template <class Visit>
void for_each_entry(std::span<const SampledRow> rows, const FeatureIndex& index, unsigned threads,
                    const Visit& visit) {
  constexpr std::size_t kEntriesPerTask = 1U << 16U;
  struct Entry {
    std::uint32_t index;
    float value;
    float weight;
  };
  std::vector<std::size_t> starts{0};
  for (const auto [batch, row] : rows) {
    starts.push_back(starts.back() + batch->rows.values(row).size());
  }
  const auto visit_rows = [&](std::size_t first, std::size_t last, OrderedTicket& ticket) {
    Array<Entry> entries(starts[last] - starts[first]);
    Entry* end = entries.data();
    for (std::size_t i = first; i < last; ++i) {
      if (i + 1 < last) prefetch_sampled_row(rows[i + 1]);
      const auto [batch, row] = rows[i];
      const float weight = batch->row_weight(row);
      batch->rows.for_each_nonzero(row, [&](std::uint32_t id, float value) {
        *end = {index.to_index(id), value, weight};
        end += end->index != FeatureIndex::kNoIndex ? 1 : 0;  // A branch would be unpredictable.
      });
    }
    if (!ticket.wait()) return Result<void>();
    for (const auto [j, value, weight] : std::span(entries.data(), end)) {
      visit(j, double{value}, double{weight});
    }
    return Result<void>();
  };
  const std::size_t step = 1 + kEntriesPerTask * rows.size() / (starts.back() + 1);
  parallel_for_ranges_ordered(rows.size(), step, threads, visit_rows).value();
}

/// Returns a small rank for each slot of `sums`, of whose features `width` occur. Frequent features
/// come first. The others follow in the order in which the shuffled rows first have them. Absent
/// features come last, because their key exceeds all others.
std::vector<std::uint32_t> rank_features(const RowSelection& rows, const FeatureTotals& sums,
                                         std::size_t width, unsigned threads) {
  constexpr std::uint64_t kCountedRows = 8192;
  std::vector<std::uint32_t> ranks(sums.totals.size());
  if (is_dense_enough(rows.nonzero_count(), rows.row_count(), width)) {
    std::ranges::transform(sums.totals.span(), ranks.begin(), std::not_fn(&FeatureTotal::occurs));
    return ranks;
  }
  const std::vector<SampledRow> sample = sample_rows(rows, kCountedRows);
  for_each_entry(sample, sums.slots, threads,
                 [&](std::uint32_t slot, double, double) { ++ranks[slot]; });
  const std::uint64_t rare_ranks = std::min(rows.row_count(), width);
  for (std::size_t i = 0; i < ranks.size(); ++i) {
    const std::size_t count = std::min<std::size_t>(ranks[i], sample.size());
    const std::uint64_t first_row = sums.totals[i].first_key * rare_ranks >> FeatureTotal::kKeyBits;
    ranks[i] =
        static_cast<std::uint32_t>(count > 1 ? sample.size() - count : sample.size() + first_row);
  }
  return ranks;
}

/// Returns the features of `rows` in training order, by a counting sort of their ranks.
std::vector<FeatureSize> order_features(const RowSelection& rows, const FeatureTotals& sums,
                                        unsigned threads) {
  constexpr std::size_t kSlotsPerTask = 1 << 16;
  std::vector<FeatureSize> features(
      static_cast<std::size_t>(std::ranges::count_if(sums.totals.span(), &FeatureTotal::occurs)));
  if (features.empty()) return {};
  std::vector<std::uint32_t> ranks = rank_features(rows, sums, features.size(), threads);
  std::vector<std::uint32_t> next(std::ranges::max(ranks) + 2);
  for (const std::uint32_t rank : ranks) ++next[rank + 1];
  std::partial_sum(next.begin(), next.end(), next.begin());
  for (std::uint32_t& rank : ranks) rank = next[rank]++;  // Each rank is now a position.
  parallel_for_ranges(
      ranks.size(), kSlotsPerTask, threads, [&](std::size_t first, std::size_t last) {
        for (auto slot = static_cast<std::uint32_t>(first); slot < last; ++slot) {
          const std::size_t ahead =
              ranks[std::min(slot + FeatureIndex::kPrefetchDistance, last - 1)];
          __builtin_prefetch(&features[std::min(ahead, features.size() - 1)], 1);

          const FeatureTotal& total = sums.totals[slot];
          if (!total.occurs()) continue;
          const double mean_square = total.squares / static_cast<double>(rows.row_count());
          features[ranks[slot]] = {sums.slots.to_feature(slot),
                                   static_cast<float>(std::sqrt(mean_square)), total.extreme};
          features[ranks[slot]].add_count(total.count);
        }
      });
  return features;
}

/// Returns the scale exponent for the median norm of the non-empty rows of `sample`.
std::int32_t choose_scale_exponent(std::span<const SampledRow> sample) {
  std::vector<double> norms;
  for (const auto [batch, row] : sample) {
    if (const double norm = l2_norm(batch->rows.values(row)); norm > 0.0) norms.push_back(norm);
  }
  if (norms.empty()) return 0;
  const auto median = norms.begin() + std::ssize(norms) / 2;
  std::ranges::nth_element(norms, median);
  return to_scale_exponent(*median);
}

/// Adds the extreme of feature `index` to its sketch, with the weight of one row, if it is an
/// outlier far beyond the extreme of the sample, `sampled`.
void add_extreme(std::uint32_t index, float sampled, ColumnSummary& summary) {
  const float value = summary.features[index].extreme;
  if (std::abs(value) <= 2 * std::abs(sampled) || summary.entry_stats(index).share == 0.0F) return;
  const double weight = 1.0 / static_cast<double>(summary.rows);
  EntryStats& stats = summary.entries[index];
  auto sketch = std::ranges::lower_bound(summary.sketches, index, {}, &ColumnSketch::index);
  if (sketch != summary.sketches.end() && sketch->index == index) {
    sketch->values.push_back({value, weight});
  } else if (stats.share >= kMinVaryingShare) {
    sketch = summary.sketches.insert(sketch, {index, summary.describe(index)});
    sketch->values.push_back({value, weight});
  }
  Moments moments;
  moments.add_group(stats.mean, stats.deviation, stats.share);
  moments.add(value, weight);
  stats = to_entry_stats(moments, 1.0);
}

/// Sketches the frequent columns of `summary` that vary, from `sample`, whose rows have
/// `total_weight`. The scale of the others follows from their moments; see ColumnScale::unit.
void sketch_columns(std::span<const SampledRow> pilot, std::span<const SampledRow> sample,
                    double total_weight, unsigned threads, ColumnSummary& summary) {
  std::vector<std::uint32_t> ids;
  for (std::uint32_t j = 0; j < summary.entries.size(); ++j) {
    const EntryStats stats = summary.entries[j];
    if (stats.share < kMinVaryingShare || stats.deviation == 0.0F) continue;
    ids.push_back(summary.features[j].id);
    summary.sketches.push_back({j});
  }
  if (ids.empty()) return;
  const FeatureIndex slots = FeatureIndex::from_features(ids);
  std::vector<ValueSketch> typical(ids.size());
  for_each_entry(pilot, slots, threads, [&](std::uint32_t slot, double value, double weight) {
    typical[slot].push_back({value, weight});
  });
  std::vector<SketchBuilder> builders;
  for (ValueSketch& values : typical) builders.emplace_back(std::move(values), kColumnResolution);
  for_each_entry(sample, slots, threads, [&](std::uint32_t slot, double value, double weight) {
    builders[slot].add(value, weight);
  });
  for (std::size_t slot = 0; auto& [j, values] : summary.sketches) {
    values = builders[slot++].finish();
    if (summary.entries[j].share < 1.0F) {
      values.push_back({0.0, total_weight - measure_moments(values).weight()});
    }
    for (WeightedValue& each : values) each.weight /= total_weight;
  }
}

/// Completes `summary` with the distributions of its leading features in a sample of `rows`.
void survey_sample(const RowSelection& rows, unsigned threads, ColumnSummary& summary) {
  const std::vector<SampledRow> sample = sample_rows(rows, summary.sampled_rows);
  if (summary.max_norm > kUnitRowNorm) summary.scale_exponent = choose_scale_exponent(sample);
  double total_weight = 0.0;
  for (const auto [batch, row] : sample) total_weight += batch->row_weight(row);

  const std::size_t count = std::min<std::size_t>(summary.features.size(), kMaxMeasuredFeatures);
  std::vector<std::uint32_t> ids;
  for (std::size_t j = 0; j < count; ++j) ids.push_back(summary.features[j].id);
  std::vector<Moments> moments(count);
  std::vector<float> extremes(count);
  for_each_entry(sample, FeatureIndex::from_features(ids), threads,
                 [&](std::uint32_t j, double value, double weight) {
                   moments[j].add(value, weight);
                   keep_extreme(extremes[j], static_cast<float>(value));
                 });
  while (!moments.empty() && moments.back().weight() == 0.0) moments.pop_back();
  for (const Moments& each : moments) summary.entries.push_back(to_entry_stats(each, total_weight));

  sketch_columns(sample_rows(rows, kPilotRows), sample, total_weight, threads, summary);
  for (std::uint32_t j = 0; j < summary.entries.size(); ++j) add_extreme(j, extremes[j], summary);
}

/// Returns `ids` without repetitions, in the order of their first appearance.
std::vector<std::uint32_t> list_distinct(std::vector<std::uint32_t> ids) {
  // A bitmap is much faster than a hash set, but a few huge ids must not make it large.
  constexpr std::size_t kMaxBitsPerId = 256;
  const std::size_t id_count = ids.empty() ? 0 : std::size_t{std::ranges::max(ids)} + 1;
  std::size_t count = 0;
  if (id_count <= kMaxBitsPerId * ids.size()) {
    std::vector<bool> is_listed(id_count);
    for (const std::uint32_t id : ids) {
      ids[count] = id;
      count += is_listed[id] ? 0U : 1U;  // A branch would be unpredictable.
      is_listed[id] = true;
    }
  } else {
    boost::unordered_flat_set<std::uint32_t> listed;
    for (const std::uint32_t id : ids) {
      if (listed.insert(id).second) ids[count++] = id;
    }
  }
  ids.resize(count);
  return ids;
}

/// Lists the features that the samples of the `parts` have in `all`, by descending frequency and
/// then by id. It sets their ids and their entries. REQUIRES: the weight of `all` is set.
void combine_entries(std::span<const ColumnSummary* const> parts, ColumnSummary& all) {
  std::vector<std::uint32_t> ids;
  for (const ColumnSummary* part : parts) {
    for (std::size_t j = 0; j < part->entries.size(); ++j) ids.push_back(part->features[j].id);
  }
  const FeatureIndex index = FeatureIndex::from_features(list_distinct(ids));
  const Array<std::uint32_t> positions = index.to_indices(ids);

  std::vector<Moments> moments(index.size());
  for (std::size_t next = 0; const ColumnSummary* part : parts) {
    for (const auto [share, mean, deviation] : part->entries) {
      Moments& total = moments[positions[next++]];
      if (share > 0.0F) total.add_group(mean, deviation, double{share} * part->total_weight());
    }
  }

  std::vector<std::pair<std::uint32_t, EntryStats>> measured;
  measured.reserve(index.size());
  for (std::uint32_t j = 0; j < index.size(); ++j) {
    const EntryStats stats = to_entry_stats(moments[j], all.total_weight());
    if (stats.share > 0.0F) measured.emplace_back(index.to_feature(j), stats);
  }

  // The bits of positive floats ascend with their values, and one integer is compared without a
  // branch.
  const auto to_key = [](const auto& each) {
    return std::uint64_t{~std::bit_cast<std::uint32_t>(each.second.share)} << 32U | each.first;
  };
  boost::sort::pdqsort_branchless(
      measured.begin(), measured.end(),
      [&](const auto& a, const auto& b) { return to_key(a) < to_key(b); });

  for (const auto& [id, stats] : measured) {
    all.features.push_back({id});
    all.entries.push_back(stats);
  }
}

/// Appends the features of the `parts` that `all` lacks, in the order of their first appearance,
/// and sets the sizes of all features. REQUIRES: the rows of `all` are set.
void combine_features(std::span<const ColumnSummary* const> parts, ColumnSummary& all) {
  std::vector<std::uint32_t> ids;
  for (const FeatureSize& feature : all.features) ids.push_back(feature.id);
  const std::size_t first_of_parts = ids.size();
  for (const ColumnSummary* part : parts) {
    for (const FeatureSize& feature : part->features) ids.push_back(feature.id);
  }
  const FeatureIndex index = FeatureIndex::from_features(list_distinct(ids));
  const Array<std::uint32_t> positions = index.to_indices(ids);

  all.features.resize(index.size());
  std::vector<double> squares(index.size());
  for (std::size_t next = first_of_parts; const ColumnSummary* part : parts) {
    for (const FeatureSize& feature : part->features) {
      if (const std::size_t ahead = next + FeatureIndex::kPrefetchDistance; ahead < ids.size()) {
        __builtin_prefetch(&all.features[positions[ahead]], 1);
        __builtin_prefetch(&squares[positions[ahead]], 1);
      }
      const std::uint32_t j = positions[next++];
      const double root = feature.root_mean_square;
      squares[j] += root * root * static_cast<double>(part->rows);
      keep_extreme(all.features[j].extreme, feature.extreme);
      all.features[j].add_count(feature.count);
    }
  }

  for (std::uint32_t j = 0; j < index.size(); ++j) {
    all.features[j].id = index.to_feature(j);
    all.features[j].root_mean_square =
        static_cast<float>(std::sqrt(squares[j] / static_cast<double>(all.rows)));
  }
}

/// Gives `all` a sketch of each feature that is frequent in one of the `parts`, unless its entries
/// are all equal. REQUIRES: the other fields of `all` are set.
void combine_sketches(std::span<const ColumnSummary* const> parts, ColumnSummary& all) {
  struct Column {
    ValueSketch values{};
    std::uint64_t rows = 0;  ///< of the parts that `values` covers
  };
  boost::unordered_flat_map<std::uint32_t, Column> by_id;
  for (const ColumnSummary* part : parts) {
    for (std::uint32_t j = 0; j < part->entries.size(); ++j) {
      if (part->entries[j].share >= kMinVaryingShare) by_id.try_emplace(part->features[j].id);
    }
  }
  for (const ColumnSummary* part : parts) {
    const double share = part->total_weight() / all.total_weight();
    for (std::uint32_t j = 0; j < part->entries.size(); ++j) {
      const auto found = by_id.find(part->features[j].id);
      if (found == by_id.end()) continue;
      for (const auto [value, weight] : part->describe(j)) {
        found->second.values.push_back({value, weight * share});
      }
      found->second.rows += part->rows;
    }
  }
  for (std::uint32_t j = 0; j < all.entries.size(); ++j) {
    const auto found = by_id.find(all.features[j].id);
    if (found == by_id.end() || all.entries[j].deviation == 0.0F) continue;
    auto& [values, rows] = found->second;
    if (rows < all.rows) values.push_back({0.0, 1.0 - measure_moments(values).weight()});
    values = compress_values(std::move(values), kColumnResolution);
    if (!values.empty()) all.sketches.push_back({j, std::move(values)});
  }
}

}  // namespace

EntryStats to_entry_stats(const Moments& moments, double total_weight) {
  if (moments.weight() == 0.0) return {};
  return {.share = static_cast<float>(std::min(1.0, moments.weight() / total_weight)),
          .mean = static_cast<float>(moments.mean()),
          .deviation = static_cast<float>(moments.deviation())};
}

double EntryStats::mean_square(double centre) const {
  const double present = std::pow(double{mean} - centre, 2) + std::pow(double{deviation}, 2);
  return double{share} * present + (1.0 - double{share}) * centre * centre;
}

ValueSketch ColumnSummary::describe(std::uint32_t index) const {
  const auto sketch = std::ranges::lower_bound(sketches, index, {}, &ColumnSketch::index);
  if (sketch != sketches.end() && sketch->index == index) return sketch->values;
  const auto [share, mean, deviation] = entry_stats(index);
  ValueSketch values;
  if (share > 0.0F) {
    values = {{double{mean} - deviation, share / 2.0}, {double{mean} + deviation, share / 2.0}};
  }
  if (share < 1.0F) values.push_back({0.0, 1.0 - share});
  return values;
}

std::int32_t to_scale_exponent(double norm) {
  return std::min(0, -1 - std::ilogb(norm / kUnitRowNorm));
}

std::vector<SampledRow> sample_rows(const RowSelection& rows, std::uint64_t count) {
  std::uint64_t candidates = 0;
  rows.for_each_row([&](const RowBatch& batch, std::size_t row, std::uint64_t /*number*/) {
    candidates += batch.row_weight(row) > 0.0F ? 1U : 0U;
  });
  const std::uint64_t max_key = candidates <= count ? UINT64_MAX : UINT64_MAX / candidates * count;
  std::vector<SampledRow> sample;
  rows.for_each_row([&](const RowBatch& batch, std::size_t row, std::uint64_t number) {
    if (row_key(number) <= max_key && batch.row_weight(row) > 0.0F) sample.push_back({&batch, row});
  });
  return sample;
}

ColumnSummary summarize_columns(const RowSelection& rows, unsigned threads, double share) {
  constexpr std::uint64_t kSampleValues = 2'000'000;
  constexpr std::uint64_t kMinSampleRows = 1024;  // A mean's standard error is then σ/32.
  ColumnSummary summary{.rows = rows.row_count(), .nonzeros = rows.nonzero_count()};
  if (summary.rows == 0) return summary;
  double weight = 0.0;
  double squares = 0.0;
  rows.for_each_row([&](const RowBatch& batch, std::size_t row, std::uint64_t /*number*/) {
    weight += batch.row_weight(row);
    squares += double{batch.row_weight(row)} * batch.row_weight(row);
  });
  summary.mean_weight = weight / static_cast<double>(summary.rows);
  summary.mean_squared_weight = squares / static_cast<double>(summary.rows);
  {
    const FeatureTotals sums = sum_features(rows, threads);
    summary.max_norm = sums.max_norm;
    summary.features = order_features(rows, sums, threads);
  }
  const std::uint64_t width = summary.features.size();
  const std::uint64_t length = is_dense_enough(summary.nonzeros, summary.rows, width)
                                   ? width
                                   : std::max<std::uint64_t>(1, summary.nonzeros / summary.rows);
  const auto wanted = static_cast<std::uint64_t>(share * kSampleValues) / length;
  summary.sampled_rows = std::min(summary.rows, std::max(kMinSampleRows, wanted));
  survey_sample(rows, threads, summary);
  return summary;
}

ColumnSummary combine_columns(std::span<const ColumnSummary* const> parts) {
  if (parts.size() == 1) return *parts.front();
  ColumnSummary all;
  double weight = 0.0;
  double squares = 0.0;
  ValueSketch exponents;
  for (const ColumnSummary* part : parts) {
    all.rows += part->rows;
    all.sampled_rows += part->sampled_rows;
    all.nonzeros += part->nonzeros;
    all.max_norm = std::max(all.max_norm, part->max_norm);
    weight += part->total_weight();
    squares += part->mean_squared_weight * static_cast<double>(part->rows);
    exponents.push_back(
        {static_cast<double>(part->scale_exponent), static_cast<double>(part->rows)});
  }
  if (all.rows == 0) return all;
  all.mean_weight = weight / static_cast<double>(all.rows);
  all.mean_squared_weight = squares / static_cast<double>(all.rows);
  all.scale_exponent = static_cast<std::int32_t>(find_weighted_median(exponents));
  combine_entries(parts, all);
  combine_features(parts, all);
  combine_sketches(parts, all);
  return all;
}

}  // namespace hogwild::sgd
