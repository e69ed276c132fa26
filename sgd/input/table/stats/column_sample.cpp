#include "sgd/input/table/stats/column_sample.hpp"

#include <algorithm>
#include <array>
#include <bit>
#include <boost/unordered/unordered_flat_map.hpp>
#include <cmath>
#include <tuple>
#include <utility>

#include "sgd/base/block_hash.hpp"
#include "sgd/base/codec.hpp"
#include "sgd/base/spline.hpp"

namespace hogwild::sgd {
namespace {

/// The bits of a slot of CategoryCounter that hold 1 + the index of a category.
constexpr std::uint64_t kSlotIndexBits = 0xffffffff;

/// Returns the kMaxCategories most frequent categories in `counter`, by ascending key. The result
/// does not depend on the order of the rows.
std::vector<CategoryCount> choose_categories(const CategoryCounter& counter) {
  std::vector<const CategoryCount*> chosen;
  for (const CategoryCount& count : counter.counts()) chosen.push_back(&count);
  if (chosen.size() > kMaxCategories) {
    // Order by descending rows, and break ties by ascending key.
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

/// Sorts `values`, and merges equal values by adding up their rows.
void join_equal_values(ValueSketch& values) {
  if (!std::ranges::is_sorted(values, {}, &WeightedValue::value)) {
    std::ranges::sort(values, {}, &WeightedValue::value);
  }

  ValueSketch distinct;
  for (const WeightedValue each : values) {
    if (distinct.empty() || distinct.back().value != each.value) distinct.push_back({each.value});
    distinct.back().weight += each.weight;
  }
  values = std::move(distinct);
}

/// Returns the distinct numbers of `chunks` in ascending order, each with its rows.
ValueSketch count_numbers(std::span<const ColumnValues* const> chunks) {
  // Most columns repeat their numbers, so counting them first leaves little to sort.
  boost::unordered_flat_map<std::uint64_t, double> rows;
  for (const ColumnValues* chunk : chunks) {
    // Adding 0 turns −0 into 0, so that equal numbers have equal bits.
    for (const double number : chunk->numbers) ++rows[std::bit_cast<std::uint64_t>(number + 0.0)];
  }

  ValueSketch values;
  for (const auto& [bits, count] : rows) values.push_back({std::bit_cast<double>(bits), count});
  join_equal_values(values);
  return values;
}

/// Merges neighbours among the ascending `values` into bins, each represented by its lowest value.
/// A bin is closed once it has `bin_rows` rows, and a value with that many rows gets its own bin.
ValueSketch merge_into_bins(const ValueSketch& values, double bin_rows) {
  ValueSketch bins;
  for (const WeightedValue each : values) {
    const bool starts_bin = bins.empty() || std::max(bins.back().weight, each.weight) >= bin_rows;
    if (starts_bin) bins.push_back({each.value});
    bins.back().weight += each.weight;
  }
  return bins;
}

/// Returns the ascending `values` in at most kMaxBins bins with about equally many rows.
ValueSketch make_histogram(const ValueSketch& values) {
  if (values.size() <= kMaxBins) return values;

  // Guess the size of a bin. A frequent value fills only one bin, so its excess rows do not count.
  const double equal_share = measure_moments(values).weight() / kMaxBins;
  double bin_rows = 0.0;
  for (const WeightedValue each : values) bin_rows += std::min(each.weight, equal_share) / kMaxBins;
  bin_rows = std::max(bin_rows, 1.0);

  // Enlarge the bins until they are few enough.
  constexpr double kGrowth = 1.25;
  while (true) {
    ValueSketch bins = merge_into_bins(values, bin_rows);
    if (bins.size() <= kMaxBins) return bins;
    bin_rows *= kGrowth;
  }
}

/// Returns the kMaxCategories most frequent of the ascending `values`, in the same order.
ValueSketch choose_frequent_values(const ValueSketch& values) {
  if (values.size() <= kMaxCategories) return values;

  ValueSketch chosen = values;
  const auto rank = [](WeightedValue each) { return std::pair(-each.weight, each.value); };
  std::ranges::nth_element(chosen, chosen.begin() + kMaxCategories, {}, rank);
  const auto first_dropped = rank(chosen[kMaxCategories]);

  chosen = values;  // Restores the ascending order.
  std::erase_if(chosen, [&](WeightedValue each) { return rank(each) >= first_dropped; });
  return chosen;
}

/// The members of a ColumnSample that hold numbers.
constexpr std::array kSketches{&ColumnSample::quantiles, &ColumnSample::histogram,
                               &ColumnSample::frequent_values};

bool is_row_count(double rows) { return rows >= 0.0 && rows < 0x1p60; }

}  // namespace

/// Returns the slot of `key`, or the empty slot where it belongs.
std::uint64_t& CategoryCounter::find_slot(std::uint64_t hash, std::string_view key) {
  for (std::size_t at = hash;; ++at) {
    std::uint64_t& slot = slots_[at & (slots_.size() - 1)];
    if (slot == 0) return slot;

    const bool has_same_hash = (slot ^ hash) <= kSlotIndexBits;
    if (has_same_hash && counts_[(slot & kSlotIndexBits) - 1].key == key) return slot;
  }
}

void CategoryCounter::add(std::string_view key, double rows) {
  constexpr std::size_t kMinSlots = 64;
  // Returns the index of `text` in counts_. An unknown text is entered with `new_index`.
  const auto find_or_insert = [this](std::string_view text, std::size_t new_index) -> std::size_t {
    const std::uint64_t hash = hash_chunk(text);
    std::uint64_t& slot = find_slot(hash, text);
    if (slot == 0) slot = (hash & ~kSlotIndexBits) | (new_index + 1);
    return (slot & kSlotIndexBits) - 1;
  };

  // Grow and rehash when a quarter of the slots are in use.
  if (4 * counts_.size() >= slots_.size()) {
    slots_.assign(std::max(kMinSlots, 4 * slots_.size()), 0);
    for (std::size_t i = 0; i < counts_.size(); ++i) find_or_insert(counts_[i].key, i);
  }

  const std::size_t index = find_or_insert(key, counts_.size());
  if (index == counts_.size()) counts_.push_back({std::string(key)});
  counts_[index].rows += rows;
}

void CategoryCounter::merge_spellings(SpellingRules rules) {
  std::string buffer;
  const auto is_folded = [&](const std::string& key) {
    return fold_value(key, buffer, rules) == key;
  };
  if (std::ranges::all_of(counts_, is_folded, &CategoryCount::key)) return;

  CategoryCounter folded;
  std::vector<std::string_view> first_spellings;
  for (const auto& [key, rows] : counts_) {
    folded.add(fold_value(key, buffer, rules), rows);
    if (folded.counts_.size() > first_spellings.size()) first_spellings.emplace_back(key);
  }
  if (first_spellings.size() == counts_.size()) return;

  CategoryCounter merged;
  for (std::size_t i = 0; i < first_spellings.size(); ++i) {
    merged.add(first_spellings[i], folded.counts_[i].rows);
  }
  *this = std::move(merged);
}

// The quantiles become the knots (corners) of a column's piecewise-linear curve. In both the
// argument and the result, the `weight` of a value is the number of rows that it stands for.
ValueSketch choose_quantiles(ValueSketch values) {
  constexpr double kSegments = kMaxKnots - 1;
  if (values.empty()) return {};
  join_equal_values(values);
  const double total = measure_moments(values).weight();

  // Cap the rows of each value at about one segment between knots. Otherwise a frequent value, such
  // as 0, would take most of the quantiles.
  const double max_rows = std::floor(total / kSegments) + 1;
  double capped_total = 0.0;
  for (WeightedValue& each : values) {
    each.weight = std::min(each.weight, max_rows);
    capped_total += each.weight;
  }

  // The minimum and the maximum each stand for the rows of half a segment.
  ValueSketch quantiles{{values.front().value, total / kSegments / 2},
                        {values.back().value, total / kSegments / 2}};

  // Inner quantile i is the value at the rank round(i·(capped_total − 1)/kSegments).
  auto value = values.begin();
  double rows_below = 0.0;
  for (double i = 1; i < kSegments; ++i) {
    const double rank = std::floor((i * (capped_total - 1) + kSegments / 2) / kSegments);
    while (value + 1 != values.end() && rows_below + value->weight <= rank) {
      rows_below += value->weight;
      ++value;
    }
    quantiles.push_back({value->value, total / kSegments});
  }

  join_equal_values(quantiles);
  return quantiles;
}

ColumnSample ColumnSample::from_values(std::span<const ColumnValues* const> chunks, NumberUses uses,
                                       SpellingRules spelling) {
  // The first chunk may be the result of earlier merges, and copying it saves most lookups.
  CategoryCounter categories = chunks.empty() ? CategoryCounter() : chunks.front()->categories;
  for (std::size_t i = 1; i < chunks.size(); ++i) {
    for (const auto& [key, rows] : chunks[i]->categories.counts()) categories.add(key, rows);
  }
  categories.merge_spellings(spelling);
  ColumnSample sample{.categories = choose_categories(categories), .spelling = spelling};
  for (const ColumnValues* chunk : chunks) merge_each(chunk->dimensions, sample.dimensions);

  const ValueSketch numbers = count_numbers(chunks);
  if (uses.has_knots) sample.quantiles = choose_quantiles(numbers);
  if (uses.has_bins) sample.histogram = make_histogram(numbers);
  if (uses.has_values) sample.frequent_values = choose_frequent_values(numbers);
  return sample;
}

ColumnSample ColumnSample::merge(std::span<const ColumnSample* const> parts) {
  ColumnSample all{.spelling = parts.front()->spelling};
  CategoryCounter categories;
  for (const ColumnSample* part : parts) {
    for (const auto sketch : kSketches) {
      std::ranges::copy(part->*sketch, std::back_inserter(all.*sketch));
    }
    for (const auto& [key, rows] : part->categories) categories.add(key, rows);
    all.terms += part->terms;
    merge_each(part->dimensions, all.dimensions);
  }

  // Reduce the concatenated parts to the size of a single sample.
  for (const auto sketch : kSketches) join_equal_values(all.*sketch);
  all.histogram = make_histogram(all.histogram);
  all.frequent_values = choose_frequent_values(all.frequent_values);
  if (all.quantiles.size() > kMaxKnots) all.quantiles = choose_quantiles(std::move(all.quantiles));
  categories.merge_spellings(all.spelling);
  all.categories = choose_categories(categories);
  return all;
}

void ColumnSample::scale(double factor) {
  for (const auto sketch : kSketches) {
    for (WeightedValue& each : this->*sketch) each.weight *= factor;
  }
  for (CategoryCount& category : categories) category.rows *= factor;
  for (NumberStats& numbers : dimensions) numbers.scale(factor);
}

// This function is static, because Codec would not find it in an unnamed namespace.
static void code(Codec& codec, CategoryCount& category) {
  codec.array(category.key, Codec::kAnySize);
  codec.fixed(category.rows);
  codec.check([&] { return is_row_count(category.rows); });
}

void code(Codec& codec, ColumnSample& sample) {
  codec.array(sample.quantiles, kMaxKnots);
  codec.array(sample.histogram, kMaxBins);
  codec.array(sample.frequent_values, kMaxCategories);
  codec.list(sample.categories, kMaxCategories);
  codec.fixed(sample.terms);
  codec.list(sample.dimensions, kMaxEmbeddingLength);
  codec.enumerator(sample.spelling);

  codec.check([&] {
    const auto is_valid = [](WeightedValue quantile) {
      return std::isfinite(quantile.value) && quantile.weight > 0.0 &&
             is_row_count(quantile.weight);
    };
    const auto is_valid_sketch = [&](auto sketch) {
      return std::ranges::all_of(sample.*sketch, is_valid);
    };
    const auto has_spread = [](const NumberStats& numbers) { return numbers.squares >= 0.0; };
    return is_row_count(sample.terms) && std::ranges::all_of(sample.dimensions, has_spread) &&
           std::ranges::all_of(kSketches, is_valid_sketch);
  });
}

}  // namespace hogwild::sgd
