#include "sgd/input/table/fitting/hash_bits.hpp"

#include <algorithm>
#include <cmath>
#include <cstddef>
#include <numbers>
#include <variant>
#include <vector>

#include "sgd/base/parallel.hpp"
#include "sgd/input/table/features/row_converter.hpp"
#include "sgd/input/table/readers/table_reader.hpp"

namespace hogwild::sgd {
namespace {

/// If a larger share of the buckets is in use, the number of their values cannot be estimated.
constexpr double kMaxMeasurableShare = 0.999;

/// Returns the load, which is the mean number of values per bucket. With the load n, the fraction
/// 1 − e⁻ⁿ of the buckets is in use.
double to_load(double used_share) {
  return -std::log1p(-std::min(used_share, kMaxMeasurableShare));
}

/// Returns `bits` if at most half of the buckets are in use at this `load`. Otherwise, returns the
/// number of bits that lowers the load to 1/2 or less.
unsigned raise_bits(unsigned bits, double load) {
  if (load <= std::numbers::ln2) return bits;
  return bits + static_cast<unsigned>(std::ceil(std::log2(2 * load)));
}

/// Estimates the load of the whole input.
///
/// Distinct values grow like a power of the rows (Heaps' law). At the size of the sample, the
/// exponent is the fraction of its values that occur in only one chunk (Good, 1953). Counting
/// chunks instead of rows makes this hold for sorted rows too.
double extrapolate_load(const HashDemand& demand) {
  const double used_share = std::min(demand.buckets.estimate_used_share(), kMaxMeasurableShare);
  const double load = to_load(used_share);
  if (load == 0.0 || demand.rows <= demand.sampled_rows) return load;

  // Such a value shows only if no other value shares its bucket.
  const double single_load = demand.buckets.estimate_single_share() / (1 - used_share);
  const double exponent = std::clamp(single_load / load, 0.0, 1.0);
  const double growth = demand.rows / std::max(1.0, demand.sampled_rows);
  return load * std::pow(growth, exponent);
}

/// Removes from `recipe` all that adds few or no categories and cells to the hash table. Returns
/// false if nothing is left. `share` is the TableSample::share.
bool keep_hashed_categories(double share, Recipe& recipe) {
  // A column matters if the input may have more categories than a recipe lists. Unless the sample
  // is complete, all of them are hashed here, because the listed ones show how fast they grow.
  std::vector<bool> is_crowded(recipe.columns.size());
  for (std::size_t i = 0; i < recipe.columns.size(); ++i) {
    auto* const column = std::get_if<CategoricalColumn>(&recipe.columns[i].reading);
    if (column == nullptr) continue;
    is_crowded[i] = static_cast<double>(column->categories.size()) >= share * kMaxCategories;
    if (is_crowded[i] && share < 1) *column = {};
  }

  const auto has_unlisted_levels = [&](const Factor& factor) {
    return is_crowded[factor.column] || factor.view == FactorView::kValues;
  };
  std::erase_if(recipe.crosses, [&](const Cross& cross) {
    return cross.count_listed_cells(recipe.columns) > 0 &&
           std::ranges::none_of(cross.factors, has_unlisted_levels);
  });

  std::vector<bool> is_needed = is_crowded;
  for (const Cross& cross : recipe.crosses) {
    for (const Factor& factor : cross.factors) is_needed[factor.column] = true;
  }
  for (std::size_t i = 0; i < recipe.columns.size(); ++i) {
    if (!is_needed[i]) recipe.columns[i].reading = IgnoredColumn();
  }
  return std::ranges::contains(is_needed, true);
}

}  // namespace

void HashDemand::merge(const HashDemand& other) {
  buckets.merge(other.buckets);
  sampled_rows += other.sampled_rows;
  rows += other.rows;
  memory_bytes = std::min(memory_bytes, other.memory_bytes);
}

void code(Codec& codec, HashDemand& demand) {
  bool has_buckets = !demand.buckets.used.empty();
  codec.flags(has_buckets);
  if (has_buckets) {
    codec.raw(demand.buckets.used, BucketProbe::kWords);
    codec.raw(demand.buckets.repeated, BucketProbe::kWords);
  }

  constexpr double kMaxRows = 0x1p60;
  codec.fixed(demand.sampled_rows, demand.rows, demand.memory_bytes);
  const auto is_valid = [](double rows) { return rows >= 0 && rows < kMaxRows; };
  codec.check([&] { return is_valid(demand.sampled_rows) && is_valid(demand.rows); });
}

BucketProbe probe_categories(const TableSample& sample, Recipe recipe, unsigned threads) {
  if (!keep_hashed_categories(sample.share, recipe)) return {};
  const RowConverter converter(recipe, {.use = TableUse::kFit});
  const std::uint32_t first_hashed = FeatureLayout(recipe).first_hashed;

  // A chunk may not show its order of day and month, which hardly matters for a count.
  const auto assume_order = [&recipe](std::size_t column, bool /*has_dots*/) {
    return std::optional(std::get<DateColumn>(recipe.columns[column].reading).order);
  };

  std::vector<BucketProbe> probes(sample.chunks.size());
  parallel_for(probes.size(), threads, [&](std::size_t i) {
    auto converted =
        converter.convert(sample.chunks[i], /*names=*/nullptr, /*keeps_terms=*/false, assume_order);
    if (!converted) return;  // The pass over all rows reports the error.

    for (const std::uint32_t feature : converted->rows.rows.all_features()) {
      if (feature >= first_hashed) probes[i].add(feature - first_hashed);
    }
  });

  BucketProbe all;
  for (const BucketProbe& probe : probes) all.merge(probe);
  return all;
}

unsigned choose_hash_bits(const HashDemand& demand, unsigned min_bits, std::size_t outputs) {
  // Each bucket in use has a weight per output. These limits bound the memory that a run takes
  // without being asked to.
  constexpr unsigned kMaxBits = 22;
  constexpr std::size_t kMaxWeights = std::size_t{1} << 24U;
  unsigned bits = std::min(kMaxBits, raise_bits(min_bits, extrapolate_load(demand)));
  while (bits > min_bits && (outputs << bits) > kMaxWeights) --bits;
  return std::max(bits, min_bits);
}

unsigned choose_affordable_hash_bits(const HashDemand& demand, unsigned min_bits,
                                     std::size_t outputs, std::uint32_t listed_features) {
  // These round up the estimates of sgd/job/memory_estimate.hpp and estimate_refinement_bytes(),
  // for the coordinator of a cluster. The rows need no room, because they can go to the disk.
  constexpr double kFixedBytes = 64 << 20;
  constexpr double kBytesPerFeature = 100;
  constexpr double kBytesPerWeight = 250;
  // The input may have this many times as many values as the sample suggests.
  constexpr double kMaxUnderestimate = 2;

  const double values = kMaxUnderestimate * extrapolate_load(demand) * std::exp2(min_bits);
  const auto estimate_bytes = [&](unsigned bits) {
    const double buckets = std::exp2(bits);
    const double features = listed_features - buckets * std::expm1(-values / buckets);
    return kFixedBytes +
           features * (kBytesPerFeature + kBytesPerWeight * static_cast<double>(outputs));
  };

  unsigned bits = choose_hash_bits(demand, min_bits, outputs);
  while (bits > min_bits && estimate_bytes(bits) > static_cast<double>(demand.memory_bytes)) --bits;
  return bits;
}

unsigned estimate_needed_hash_bits(unsigned bits, double used_share) {
  return used_share <= 0.5 ? bits : raise_bits(bits, to_load(used_share));
}

}  // namespace hogwild::sgd
