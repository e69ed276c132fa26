// Measures the features of some rows, and merges the summaries of several parts of the data.
//
// A feature has an id, which comes from the input, and a position in ColumnSummary::features, where
// the frequent features of sparse rows come first. Each part has its own order, so merging must
// match the features by id. It concatenates the ids of all parts, and finds their merged positions
// in one bulk lookup. For example, parts with the ids [7, 2] and [2, 9] give the list [7, 2, 2, 9].
// If the merged order is [2, 7, 9], the positions are [1, 0, 0, 2]. A single pass over the parts
// then adds each feature's statistics at the next position in that list.

#include "sgd/rows/training/column_summary.hpp"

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
#include "sgd/rows/training/column_scale.hpp"
#include "sgd/rows/training/feature_index.hpp"
#include "sgd/rows/training/feature_totals.hpp"
#include "sgd/rows/training/row_sampler.hpp"
#include "sgd/rows/training/standardization.hpp"

namespace hogwild::sgd {
namespace {

// The sample and task sizes in this file are heuristics. Larger samples are more precise but
// slower, and larger tasks have less overhead but divide less evenly among threads.

/// Distributions are measured for this many of the most frequent features. The other features are
/// too rare for a sample to say anything about them.
constexpr std::uint32_t kMaxMeasuredFeatures = 1U << 17U;
/// The number of values in the largest sample of the rows.
constexpr std::uint64_t kSampleValues = 2'000'000;
/// Each sampled row has about 40 bytes of overhead, so it is counted as at least this many values.
constexpr std::uint64_t kMinValuesPerSampledRow = 8;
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

/// An entry of a sampled row, whose feature id has been replaced by an index.
struct IndexedSampleEntry {
  std::uint32_t index;
  float value;
  float sample_weight;
};

/// Writes the entries of `rows` whose features are in `index` to `buffer`, and returns them.
/// REQUIRES: `buffer` has space for all values of the rows.
std::span<const IndexedSampleEntry> look_up_sample_entries(std::span<const SampledRow> rows,
                                                           const FeatureIndex& index,
                                                           IndexedSampleEntry* buffer) {
  IndexedSampleEntry* end = buffer;
  for (std::size_t i = 0; i < rows.size(); ++i) {
    if (i + 1 < rows.size()) prefetch_sampled_row(rows[i + 1]);

    const auto [batch, row] = rows[i];
    const float sample_weight = batch->row_weight(row);
    batch->rows.for_each_nonzero(row, [&](std::uint32_t id, float value) {
      // An entry without an index is overwritten by the next entry.
      // A branch would be unpredictable.
      *end = {index.to_index(id), value, sample_weight};
      end += end->index != FeatureIndex::kNoIndex ? 1 : 0;
    });
  }
  return {buffer, end};
}

/// Calls visit(index, value, sample_weight) for the entries of `rows` whose features are in
/// `index`. The calls come in the order of the rows and never overlap. Only the lookups of the
/// indices, which take most of the time, run on several `threads`.
template <class Visit>
void for_each_entry(std::span<const SampledRow> rows, const FeatureIndex& index, unsigned threads,
                    const Visit& visit) {
  constexpr std::size_t kEntriesPerTask = 1U << 16U;

  const auto count_entries = [](std::span<const SampledRow> some) {
    std::size_t count = 0;
    for (const auto [batch, row] : some) count += batch->rows.values(row).size();
    return count;
  };

  const auto visit_rows = [&](std::size_t first, std::size_t last, OrderedTicket& ticket) {
    Array<IndexedSampleEntry> buffer(count_entries(rows.subspan(first, last - first)));
    const auto entries =
        look_up_sample_entries(rows.subspan(first, last - first), index, buffer.data());

    // Wait until the earlier rows have been visited. That fails only if another task has failed.
    if (!ticket.wait()) return Result<void>();
    for (const auto [j, value, sample_weight] : entries) {
      visit(j, double{value}, double{sample_weight});
    }
    return Result<void>();
  };

  // A few rows from all over the sample suffice to choose the size of the tasks.
  std::vector<SampledRow> few;
  for (std::size_t i = 0; i < rows.size(); i += 1 + rows.size() / 256) few.push_back(rows[i]);
  const std::size_t rows_per_task = 1 + kEntriesPerTask * few.size() / (count_entries(few) + 1);
  parallel_for_ranges_ordered(rows.size(), rows_per_task, threads, visit_rows).value();
}

/// Returns a sort key for each element of sums.totals, so that weights that are used together end
/// up close in memory. `occurring_features` is the number of features that occur in `rows`.
///
/// Frequent features get the keys below the size of a sample of the rows. Rare features follow in
/// the order in which the shuffled rows first use them, and absent features come last. The keys are
/// small enough for a counting sort.
std::vector<std::uint32_t> rank_features(const RowSelection& rows, const RowSampler& sampler,
                                         const FeatureTotals& sums, std::size_t occurring_features,
                                         unsigned threads) {
  constexpr std::uint64_t kCountedRows = 8192;
  std::vector<std::uint32_t> ranks(sums.totals.size());

  // Dense rows keep the order of their columns: the rank is 0, or 1 for an absent feature.
  if (is_dense_enough(rows.nonzero_count(), rows.row_count(), occurring_features)) {
    std::ranges::transform(sums.totals.span(), ranks.begin(), std::not_fn(&FeatureTotal::occurs));
    return ranks;
  }

  // Count each feature in a sample. To save memory, `ranks` holds these counts for now.
  const std::vector<SampledRow> sample = sampler.draw(kCountedRows, threads);
  for_each_entry(sample, sums.slots, threads,
                 [&](std::uint32_t slot, double, double) { ++ranks[slot]; });

  const std::uint64_t rare_rank_count = std::min(rows.row_count(), occurring_features);
  parallel_for_items(ranks.size(), threads, [&](std::size_t i) {
    const std::size_t count = std::min<std::size_t>(ranks[i], sample.size());
    const bool is_frequent = count > 1;

    // min_shuffle_key / 2^kKeyBits is the fraction of the shuffled rows that precede the feature's
    // first use. For an absent feature, it is above 1.
    const std::uint64_t first_use =
        sums.totals[i].min_shuffle_key * rare_rank_count >> FeatureTotal::kKeyBits;
    ranks[i] =
        static_cast<std::uint32_t>(is_frequent ? sample.size() - count : sample.size() + first_use);
  });
  return ranks;
}

/// Returns the position that each of `ranks` has in ascending order, by a stable counting sort.
std::vector<std::uint32_t> convert_ranks_to_positions(std::vector<std::uint32_t> ranks) {
  std::vector<std::uint32_t> next_position(std::ranges::max(ranks) + 2);
  for (const std::uint32_t rank : ranks) ++next_position[rank + 1];
  std::partial_sum(next_position.begin(), next_position.end(), next_position.begin());

  for (std::uint32_t& rank : ranks) rank = next_position[rank]++;
  return ranks;
}

/// Returns the id and the statistics of each feature that occurs in `rows`, with the frequent
/// features first. `sums` has the totals in the order of the ids; a slot is an index into them.
std::vector<FeatureSize> order_features(const RowSelection& rows, const RowSampler& sampler,
                                        const FeatureTotals& sums, unsigned threads) {
  constexpr std::size_t kSlotsPerTask = 1 << 16;
  const auto counts = parallel_map_ranges(
      sums.totals.size(), kSlotsPerTask, threads, [&](std::size_t first, std::size_t last) {
        return std::ranges::count_if(sums.totals.span().subspan(first, last - first),
                                     &FeatureTotal::occurs);
      });
  const auto count = static_cast<std::size_t>(std::reduce(counts.begin(), counts.end()));
  std::vector<FeatureSize> features;
  reserve_large(features, count);
  features.resize(count);
  if (features.empty()) return {};

  const std::vector<std::uint32_t> positions =
      convert_ranks_to_positions(rank_features(rows, sampler, sums, features.size(), threads));

  const auto place_features = [&](std::size_t first, std::size_t last) {
    for (auto slot = static_cast<std::uint32_t>(first); slot < last; ++slot) {
      // The positions are scattered, so prefetch the destination of a later feature. Absent
      // features have positions beyond the end of `features`.
      const std::size_t ahead =
          positions[std::min(slot + FeatureIndex::kPrefetchDistance, last - 1)];
      __builtin_prefetch(&features[std::min(ahead, features.size() - 1)], 1);

      const FeatureTotal& total = sums.totals[slot];
      if (!total.occurs()) continue;
      const double mean_square = total.squares / static_cast<double>(rows.row_count());
      FeatureSize& feature = features[positions[slot]];
      feature = {.id = sums.slots.to_feature(slot),
                 .root_mean_square = static_cast<float>(std::sqrt(mean_square)),
                 .extreme = total.extreme};
      feature.add_count(total.count);
    }
  };
  parallel_for_ranges(positions.size(), kSlotsPerTask, threads, place_features);
  return features;
}

/// Returns the scale exponent for the median norm of the non-empty rows of `sample`.
std::int32_t choose_scale_exponent(std::span<const SampledRow> sample, unsigned threads) {
  constexpr std::size_t kRowsPerTask = 4096;
  std::vector<double> norms(sample.size());
  parallel_for_ranges(sample.size(), kRowsPerTask, threads,
                      [&](std::size_t first, std::size_t last) {
                        for (std::size_t i = first; i < last; ++i) {
                          norms[i] = l2_norm(sample[i].batch->rows.values(sample[i].row));
                        }
                      });
  std::erase(norms, 0.0);
  if (norms.empty()) return 0;

  const auto median = norms.begin() + std::ssize(norms) / 2;
  std::ranges::nth_element(norms, median);
  return to_scale_exponent(*median);
}

/// Corrects the distribution of feature `index`, which comes from a sample of the rows, if that
/// sample has missed an outlier. If the extreme of all rows is over twice as large as
/// `sampled_extreme`, it is added with the probability 1/rows.
void add_missed_outlier(std::uint32_t index, float sampled_extreme, ColumnSummary& summary) {
  const float outlier = summary.features[index].extreme;
  if (std::abs(outlier) <= 2 * std::abs(sampled_extreme)) return;
  if (summary.entry_stats(index).density == 0.0F) return;  // The feature is not in the sample.
  const double probability = 1.0 / static_cast<double>(summary.rows);
  EntryStats& stats = summary.entries[index];

  // Add the outlier to the feature's sketch, a short list of values and their probabilities. Rare
  // features need no sketch. A frequent feature that seemed constant has none yet, and gets one
  // now.
  auto sketch = std::ranges::lower_bound(summary.sketches, index, {}, &ColumnSketch::index);
  if (sketch != summary.sketches.end() && sketch->index == index) {
    sketch->values.push_back({outlier, probability});
  } else if (stats.density >= kMinVaryingShare) {
    sketch = summary.sketches.insert(sketch, {index, summary.describe(index)});
    sketch->values.push_back({outlier, probability});
  }

  // Add the outlier to the mean and the deviation.
  Moments moments;
  moments.add_group(stats.mean, stats.deviation, stats.density);
  moments.add(outlier, probability);
  stats = to_entry_stats(moments, /*total_sample_weight=*/1.0);
}

/// Returns a SketchBuilder for each feature of `slots`, with bins that suit its values in `pilot`.
std::vector<SketchBuilder> make_column_sketch_builders(std::span<const SampledRow> pilot,
                                                       const FeatureIndex& slots,
                                                       unsigned threads) {
  std::vector<ValueSketch> typical(slots.size());
  for_each_entry(pilot, slots, threads,
                 [&](std::uint32_t slot, double value, double sample_weight) {
                   typical[slot].push_back({value, sample_weight});
                 });

  std::vector<SketchBuilder> builders;
  for (ValueSketch& values : typical) builders.emplace_back(std::move(values), kColumnResolution);
  return builders;
}

/// Fills summary.sketches. A sketch is a short list of values and probabilities that approximates
/// the distribution of a column. It is made from a histogram of the rows in `sample`, which have
/// `total_sample_weight`. The few `pilot` rows only serve to place the bins.
void sketch_columns(std::span<const SampledRow> pilot, std::span<const SampledRow> sample,
                    double total_sample_weight, unsigned threads, ColumnSummary& summary) {
  // Rare and constant columns need no sketch, because their scale follows from their moments.
  std::vector<std::uint32_t> ids;
  for (std::uint32_t j = 0; j < summary.entries.size(); ++j) {
    const EntryStats stats = summary.entries[j];
    if (stats.density < kMinVaryingShare || stats.deviation == 0.0F) continue;
    ids.push_back(summary.features[j].id);
    summary.sketches.push_back({.index = j});
  }
  if (ids.empty()) return;

  const FeatureIndex sketch_numbers = FeatureIndex::from_features(ids);
  std::vector<SketchBuilder> builders = make_column_sketch_builders(pilot, sketch_numbers, threads);
  for_each_entry(sample, sketch_numbers, threads,
                 [&](std::uint32_t number, double value, double sample_weight) {
                   builders[number].add(value, sample_weight);
                 });

  // Add the value 0 for the rows without an entry, and normalize each sketch to a total of 1.
  for (std::size_t number = 0; number < summary.sketches.size(); ++number) {
    auto& [j, values] = summary.sketches[number];
    values = builders[number].finish();
    if (summary.entries[j].density < 1.0F) {
      values.push_back({0.0, total_sample_weight - measure_moments(values).weight()});
    }
    for (WeightedValue& each : values) each.weight /= total_sample_weight;
  }
}

/// Completes `summary` with the distributions of its most frequent features in a sample.
void survey_sample(const RowSampler& sampler, std::span<const SampledRow> sample, unsigned threads,
                   ColumnSummary& summary) {
  // If rows are longer than 1, find the power of two that shrinks a typical row to at most 1.
  if (summary.max_norm > kUnitRowNorm) {
    summary.scale_exponent = choose_scale_exponent(sample, threads);
  }

  double total_sample_weight = 0.0;
  for (const auto [batch, row] : sample) total_sample_weight += batch->row_weight(row);

  // Measure the mean, the deviation and the extreme of each feature in the sample.
  const std::size_t count = std::min<std::size_t>(summary.features.size(), kMaxMeasuredFeatures);
  std::vector<std::uint32_t> ids;
  for (std::size_t j = 0; j < count; ++j) ids.push_back(summary.features[j].id);
  std::vector<Moments> moments(count);
  std::vector<float> extremes(count);
  for_each_entry(sample, FeatureIndex::from_features(ids), threads,
                 [&](std::uint32_t j, double value, double sample_weight) {
                   moments[j].add(value, sample_weight);
                   keep_extreme(extremes[j], static_cast<float>(value));
                 });

  // The list of statistics ends with the last feature that the sample has.
  while (!moments.empty() && moments.back().weight() == 0.0) moments.pop_back();
  for (const Moments& each : moments) {
    summary.entries.push_back(to_entry_stats(each, total_sample_weight));
  }

  sketch_columns(sampler.draw(kPilotRows, threads), sample, total_sample_weight, threads, summary);
  for (std::uint32_t j = 0; j < summary.entries.size(); ++j) {
    add_missed_outlier(j, extremes[j], summary);
  }
}

/// Returns `ids` without repetitions, in the order of their first appearance.
std::vector<std::uint32_t> list_distinct(std::vector<std::uint32_t> ids) {
  // A bitmap is much faster than a hash set, but a few huge ids must not make it large.
  constexpr std::size_t kMaxBitsPerId = 256;
  const std::size_t id_count = ids.empty() ? 0 : std::size_t{std::ranges::max(ids)} + 1;

  // Move each new id to the front, where the first `count` elements form the result.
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

/// Sorts pairs of a feature id and its statistics by descending density, and then by ascending id.
void sort_by_descending_density(std::vector<std::pair<std::uint32_t, EntryStats>>& features) {
  // Pack both criteria into one integer, which can be compared without a branch. The bits of a
  // positive float ascend with its value, so their complement descends.
  const auto to_key = [](const auto& each) {
    return std::uint64_t{~std::bit_cast<std::uint32_t>(each.second.density)} << 32U | each.first;
  };
  boost::sort::pdqsort_branchless(
      features.begin(), features.end(),
      [&](const auto& a, const auto& b) { return to_key(a) < to_key(b); });
}

/// Merges all `parts`' EntryStats into all.entries: for each sampled feature, the fraction of rows
/// that have it (`density`), and the mean and the deviation of its values. Puts the ids of these
/// features into all.features, the most frequent first. REQUIRES: all.total_weight() is final.
void combine_entries(std::span<const ColumnSummary* const> parts, ColumnSummary& all) {
  // Each part orders its features differently, so give them common positions. `positions` has one
  // element for each entry of each part.
  std::vector<std::uint32_t> ids;
  for (const ColumnSummary* part : parts) {
    for (std::size_t j = 0; j < part->entries.size(); ++j) ids.push_back(part->features[j].id);
  }
  const FeatureIndex index = FeatureIndex::from_features(list_distinct(ids));
  const Array<std::uint32_t> positions = index.to_indices(ids);

  // Pool the mean and the deviation of each feature over the parts.
  std::vector<Moments> moments(index.size());
  std::size_t next = 0;
  for (const ColumnSummary* part : parts) {
    for (const auto [density, mean, deviation] : part->entries) {
      Moments& total = moments[positions[next++]];
      if (density > 0.0F) total.add_group(mean, deviation, double{density} * part->total_weight());
    }
  }

  std::vector<std::pair<std::uint32_t, EntryStats>> measured;
  measured.reserve(index.size());
  for (std::uint32_t j = 0; j < index.size(); ++j) {
    const EntryStats stats = to_entry_stats(moments[j], all.total_weight());
    if (stats.density > 0.0F) measured.emplace_back(index.to_feature(j), stats);
  }

  sort_by_descending_density(measured);
  for (const auto& [id, stats] : measured) {
    all.features.push_back({.id = id});
    all.entries.push_back(stats);
  }
}

/// Appends the features of `parts` that are missing from `all`, in order of first appearance, and
/// merges the count, the extreme value and the root mean square of every feature.
/// REQUIRES: all.rows is final.
void combine_features(std::span<const ColumnSummary* const> parts, ColumnSummary& all) {
  // Concatenate the ids of `all` and of each part. `positions` maps this list to all.features.
  std::vector<std::uint32_t> ids;
  for (const FeatureSize& feature : all.features) ids.push_back(feature.id);
  const std::size_t first_of_parts = ids.size();
  for (const ColumnSummary* part : parts) {
    for (const FeatureSize& feature : part->features) ids.push_back(feature.id);
  }
  const FeatureIndex index = FeatureIndex::from_features(list_distinct(ids));
  const Array<std::uint32_t> positions = index.to_indices(ids);

  // Add up the parts. A part's sum of squares is root_mean_square² · rows.
  all.features.resize(index.size());
  std::vector<double> squares(index.size());
  std::size_t next = first_of_parts;
  for (const ColumnSummary* part : parts) {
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

/// The concatenated distributions of one feature in several parts of the rows.
struct PooledDistribution {
  ValueSketch values{};
  std::uint64_t rows = 0;  ///< The rows of the parts that `values` covers.
};

/// Returns the pooled distribution of each feature that is frequent in one of the `parts`, by id.
/// Each part summarizes some of the rows.
boost::unordered_flat_map<std::uint32_t, PooledDistribution> pool_frequent_features(
    std::span<const ColumnSummary* const> parts, double total_sample_weight) {
  boost::unordered_flat_map<std::uint32_t, PooledDistribution> by_id;
  for (const ColumnSummary* part : parts) {
    for (std::uint32_t j = 0; j < part->entries.size(); ++j) {
      if (part->entries[j].density >= kMinVaryingShare) by_id.try_emplace(part->features[j].id);
    }
  }

  // A distribution sums to 1 within its part, so scale it by that part's share of the data.
  for (const ColumnSummary* part : parts) {
    const double share_of_part = part->total_weight() / total_sample_weight;
    for (std::uint32_t j = 0; j < part->entries.size(); ++j) {
      const auto found = by_id.find(part->features[j].id);
      if (found == by_id.end()) continue;

      PooledDistribution& pooled = found->second;
      for (const auto [value, share_in_part] : part->describe(j)) {
        pooled.values.push_back({value, share_in_part * share_of_part});
      }
      pooled.rows += part->rows;
    }
  }
  return by_id;
}

/// Gives `all` a sketch of each feature that is frequent in one of the `parts`, unless its entries
/// are all equal. REQUIRES: the other fields of `all` are set.
void combine_sketches(std::span<const ColumnSummary* const> parts, ColumnSummary& all) {
  auto by_id = pool_frequent_features(parts, all.total_weight());
  for (std::uint32_t j = 0; j < all.entries.size(); ++j) {
    const auto found = by_id.find(all.features[j].id);
    if (found == by_id.end() || all.entries[j].deviation == 0.0F) continue;

    // In the parts that have not measured the feature, it counts as 0.
    auto& [values, rows] = found->second;
    if (rows < all.rows) values.push_back({0.0, 1.0 - measure_moments(values).weight()});

    values = compress_values(std::move(values), kColumnResolution);
    if (!values.empty()) all.sketches.push_back({j, std::move(values)});
  }
}

struct SampleWeightSums {
  std::uint64_t positive_rows = 0;
  double sum = 0.0;
  double squares = 0.0;
};

SampleWeightSums sum_sample_weights(const RowSelection& rows, unsigned threads) {
  const auto count = static_cast<double>(rows.row_count());
  if (!rows.has_weights()) return {rows.row_count(), count, count};

  const auto add = [](SampleWeightSums& part, const RowBatch& batch, std::size_t row,
                      std::uint64_t) {
    const double sample_weight = batch.row_weight(row);
    part.positive_rows += sample_weight > 0.0 ? 1U : 0U;
    part.sum += sample_weight;
    part.squares += sample_weight * sample_weight;
  };
  SampleWeightSums all;
  for (const SampleWeightSums& part : rows.fold_ranges<SampleWeightSums>(threads, add)) {
    all = {all.positive_rows + part.positive_rows, all.sum + part.sum, all.squares + part.squares};
  }
  return all;
}

/// Returns how many of the rows of `summary` to sample. They are the fraction `share` of the data,
/// and get that fraction of a fixed budget of values.
std::uint64_t choose_sample_row_count(const ColumnSummary& summary, double share) {
  constexpr std::uint64_t kMinSampleRows = 1024;  // A mean's standard error is then σ/32.

  const std::uint64_t width = summary.features.size();
  const bool is_dense = is_dense_enough(summary.nonzeros, summary.rows, width);
  const std::uint64_t values_per_row =
      std::max(kMinValuesPerSampledRow, is_dense ? width : summary.nonzeros / summary.rows);

  const auto wanted = static_cast<std::uint64_t>(share * kSampleValues) / values_per_row;
  return std::min(summary.rows, std::max(kMinSampleRows, wanted));
}

/// Returns how many rows to survey for the distributions of the features, which takes far longer
/// per value than any other use of a sample. A quarter of the budget suffices for short rows.
std::uint64_t choose_survey_row_count(const ColumnSummary& summary, double share) {
  constexpr double kEnoughRows = 16'384;  // A mean's standard error is then σ/128.
  const auto enough_rows = static_cast<std::uint64_t>(share * kEnoughRows);
  return std::clamp(enough_rows, choose_sample_row_count(summary, share / 4),
                    choose_sample_row_count(summary, share));
}

}  // namespace

EntryStats to_entry_stats(const Moments& moments, double total_sample_weight) {
  if (moments.weight() == 0.0) return {};
  return {.density = static_cast<float>(std::min(1.0, moments.weight() / total_sample_weight)),
          .mean = static_cast<float>(moments.mean()),
          .deviation = static_cast<float>(moments.deviation())};
}

double EntryStats::mean_square(double centre) const {
  // Rows with an entry contribute (mean − centre)² + deviation², and the other rows centre².
  const double present = std::pow(double{mean} - centre, 2) + std::pow(double{deviation}, 2);
  return double{density} * present + (1.0 - double{density}) * centre * centre;
}

ValueSketch ColumnSummary::describe(std::uint32_t index) const {
  const auto sketch = std::ranges::lower_bound(sketches, index, {}, &ColumnSketch::index);
  if (sketch != sketches.end() && sketch->index == index) return sketch->values;

  // The two values mean ± deviation have the same mean and variance as the entries.
  const auto [density, mean, deviation] = entry_stats(index);
  ValueSketch values;
  if (density > 0.0F) {
    values = {{double{mean} - deviation, density / 2.0}, {double{mean} + deviation, density / 2.0}};
  }
  if (density < 1.0F) values.push_back({0.0, 1.0 - density});
  return values;
}

std::int32_t to_scale_exponent(double norm) {
  // ilogb(x) is ⌊log₂ x⌋, so x · 2^(−1 − ilogb(x)) lies in [0.5, 1).
  return std::min(0, -1 - std::ilogb(norm / kUnitRowNorm));
}

ColumnSummary summarize_columns(const RowSelection& rows, unsigned threads, double share,
                                ProgressMeter* progress, const SampleVisitor& visit_sample) {
  ColumnSummary summary{.rows = rows.row_count(), .nonzeros = rows.nonzero_count()};
  if (summary.rows == 0) return summary;
  const SampleWeightSums weights = sum_sample_weights(rows, threads);
  summary.mean_weight = weights.sum / static_cast<double>(summary.rows);
  summary.mean_squared_weight = weights.squares / static_cast<double>(summary.rows);

  const std::uint64_t values_per_row =
      std::max(kMinValuesPerSampledRow, summary.nonzeros / summary.rows);
  RowSampler sampler(rows, weights.positive_rows,
                     rows.is_spilled() ? kSampleValues / values_per_row : 0);
  const auto on_batch = [&](std::size_t index) {
    sampler.copy_batch(index);
    advance_stage(progress, 1);
  };

  // Measure all rows. The totals are large, so this scope frees them before the next step.
  {
    const FeatureTotals sums = sum_features(rows, threads, on_batch);
    summary.max_norm = sums.max_norm;
    summary.features = order_features(rows, sampler, sums, threads);
  }

  // The distributions of the values come from a sample.
  summary.sampled_rows = choose_survey_row_count(summary, share);
  survey_sample(sampler, sampler.draw(summary.sampled_rows, threads), threads, summary);
  if (visit_sample) {
    visit_sample(sampler.draw(choose_sample_row_count(summary, share), threads), summary);
  }
  return summary;
}

ColumnSummary combine_columns(std::span<const ColumnSummary* const> parts) {
  if (parts.size() == 1) return *parts.front();

  // Add up the statistics that describe whole rows.
  ColumnSummary all;
  double sample_weight_sum = 0.0;
  double sample_weight_squares = 0.0;
  ValueSketch exponents;  // The scale exponent of each part, weighted by its rows.
  for (const ColumnSummary* part : parts) {
    all.rows += part->rows;
    all.sampled_rows += part->sampled_rows;
    all.nonzeros += part->nonzeros;
    all.max_norm = std::max(all.max_norm, part->max_norm);
    sample_weight_sum += part->total_weight();
    sample_weight_squares += part->mean_squared_weight * static_cast<double>(part->rows);
    exponents.push_back(
        {static_cast<double>(part->scale_exponent), static_cast<double>(part->rows)});
  }
  if (all.rows == 0) return all;

  all.mean_weight = sample_weight_sum / static_cast<double>(all.rows);
  all.mean_squared_weight = sample_weight_squares / static_cast<double>(all.rows);
  all.scale_exponent = static_cast<std::int32_t>(find_weighted_median(exponents));

  // Merge the statistics of the features. Each step builds on the previous one.
  combine_entries(parts, all);
  combine_features(parts, all);
  combine_sketches(parts, all);
  return all;
}

}  // namespace hogwild::sgd
