#include "sgd/data/columns/column_sample.hpp"

#include <algorithm>
#include <cmath>
#include <tuple>

#include "sgd/base/block_hash.hpp"
#include "sgd/base/codec.hpp"
#include "sgd/base/spline.hpp"

namespace hogwild::sgd {
namespace {

constexpr std::uint64_t kSlotIndexBits = 0xffffffff;

/// Returns the kMaxCategories most frequent categories in `counter`, by ascending key. The result
/// does not depend on the order of the rows.
std::vector<CategoryCount> choose_categories(const CategoryCounter& counter) {
  std::vector<const CategoryCount*> chosen;
  for (const CategoryCount& count : counter.counts()) chosen.push_back(&count);
  if (chosen.size() > kMaxCategories) {
    std::ranges::nth_element(chosen, chosen.begin() + kMaxCategories, [](auto* a, auto* b) {
      return std::tie(b->rows, a->key) < std::tie(a->rows, b->key);
    });
    chosen.resize(kMaxCategories);
  }
  std::ranges::sort(chosen, {}, &CategoryCount::key);
  std::vector<CategoryCount> categories;
  for (const CategoryCount* count : chosen) categories.push_back(*count);
  return categories;
}

/// Sorts `values`, and joins equal ones.
void join_equal_values(ValueSketch& values) {
  std::ranges::sort(values, {}, &WeightedValue::value);
  ValueSketch distinct;
  for (const WeightedValue each : values) {
    if (distinct.empty() || distinct.back().value != each.value) distinct.push_back({each.value});
    distinct.back().weight += each.weight;
  }
  values = std::move(distinct);
}

bool is_row_count(double rows) { return rows >= 0.0 && rows < 0x1p60; }

}  // namespace

std::uint64_t& CategoryCounter::find_slot(std::uint64_t hash, std::string_view key) {
  for (std::size_t at = hash;; ++at) {
    std::uint64_t& slot = slots_[at & (slots_.size() - 1)];
    if (slot == 0 ||
        ((slot ^ hash) <= kSlotIndexBits && counts_[(slot & kSlotIndexBits) - 1].key == key))
      return slot;
  }
}

void CategoryCounter::add(std::string_view key, double rows) {
  constexpr std::size_t kMinSlots = 64;
  const auto insert = [this](std::string_view text, std::size_t index) -> std::uint64_t& {
    const std::uint64_t hash = hash_chunk(text);
    std::uint64_t& slot = find_slot(hash, text);
    if (slot == 0) slot = (hash & ~kSlotIndexBits) | (index + 1);
    return slot;
  };
  if (4 * counts_.size() >= slots_.size()) {
    slots_.assign(std::max(kMinSlots, 4 * slots_.size()), 0);
    for (std::size_t i = 0; i < counts_.size(); ++i) insert(counts_[i].key, i);
  }
  const std::size_t index = (insert(key, counts_.size()) & kSlotIndexBits) - 1;
  if (index == counts_.size()) counts_.push_back({std::string(key)});
  counts_[index].rows += rows;
}

ValueSketch choose_quantiles(ValueSketch values) {
  constexpr double kSegments = kMaxKnots - 1;
  if (values.empty()) return {};
  join_equal_values(values);
  const double total = measure_moments(values).weight();
  // A frequent value, such as 0, would otherwise take most of the quantiles.
  const double max_weight = std::floor(total / kSegments) + 1;
  double kept = 0.0;
  for (WeightedValue& each : values) kept += each.weight = std::min(each.weight, max_weight);
  ValueSketch quantiles{{values.front().value, total / kSegments / 2},
                        {values.back().value, total / kSegments / 2}};
  auto value = values.begin();
  double below = 0.0;
  for (double i = 1; i < kSegments; ++i) {
    const double rank = std::floor((i * (kept - 1) + kSegments / 2) / kSegments);
    for (; value + 1 != values.end() && below + value->weight <= rank; ++value)
      below += value->weight;
    quantiles.push_back({value->value, total / kSegments});
  }
  join_equal_values(quantiles);
  return quantiles;
}

ColumnSample ColumnSample::from_values(std::span<const ColumnValues* const> chunks) {
  ValueSketch numbers;
  CategoryCounter categories;
  for (const ColumnValues* chunk : chunks) {
    for (const double number : chunk->numbers) numbers.push_back({number, 1.0});
    for (const auto& [key, rows] : chunk->categories.counts()) categories.add(key, rows);
  }
  return {choose_quantiles(std::move(numbers)), choose_categories(categories)};
}

ColumnSample ColumnSample::merge(std::span<const ColumnSample* const> parts) {
  ColumnSample all;
  CategoryCounter categories;
  for (const ColumnSample* part : parts) {
    all.quantiles.insert(all.quantiles.end(), part->quantiles.begin(), part->quantiles.end());
    for (const auto& [key, rows] : part->categories) categories.add(key, rows);
    all.terms += part->terms;
  }
  join_equal_values(all.quantiles);
  if (all.quantiles.size() > kMaxKnots) all.quantiles = choose_quantiles(std::move(all.quantiles));
  all.categories = choose_categories(categories);
  return all;
}

void ColumnSample::scale(double factor) {
  for (WeightedValue& quantile : quantiles) quantile.weight *= factor;
  for (CategoryCount& category : categories) category.rows *= factor;
}

// This function is static, because Codec would not find it in an unnamed namespace.
static void code(Codec& codec, CategoryCount& category) {
  codec.array(category.key, Codec::kAnySize);
  codec.fixed(category.rows);
  codec.check([&] { return is_row_count(category.rows); });
}

void code(Codec& codec, ColumnSample& sample) {
  codec.array(sample.quantiles, kMaxKnots);
  codec.list(sample.categories, kMaxCategories);
  codec.fixed(sample.terms);
  codec.check([&] {
    const auto is_valid = [](WeightedValue quantile) {
      return std::isfinite(quantile.value) && quantile.weight > 0.0 &&
             is_row_count(quantile.weight);
    };
    return is_row_count(sample.terms) && std::ranges::all_of(sample.quantiles, is_valid);
  });
}

}  // namespace hogwild::sgd
