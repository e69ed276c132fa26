#include "sgd/rows/training/extreme_values.hpp"

#include <algorithm>
#include <array>
#include <cmath>
#include <functional>
#include <limits>

#include "sgd/base/codec.hpp"

namespace hogwild::sgd {
namespace {

std::uint64_t count_matches(std::span<const double> block, const auto& predicate) {
  std::uint64_t count = 0;
  for (const double number : block) count += predicate(number) ? 1U : 0U;
  return count;
}

}  // namespace

ExtremeValues ExtremeValues::from_sketch(const ValueSketch& sketch, std::uint64_t rows) {
  ExtremeValues extremes{.numbers = rows};
  for (const auto [value, share] : sketch) {
    const double count = std::min(share, 1.0) * static_cast<double>(rows);
    if (!std::isfinite(value) || !(count > 0.0)) continue;
    extremes.add({.value = value, .weight = count});
    if (value == 0.0) extremes.zeros += static_cast<std::uint64_t>(std::round(count));
  }
  return extremes;
}

// Every number of a table passes through this function, so its usual path only counts, in loops
// that the compiler vectorizes. Only a block with a new extreme is inspected number by number.
void ExtremeValues::add_rows(std::span<const double> column) {
  constexpr std::size_t kBlockSize = 64;
  values.reserve((2 * kPerEnd) + 1);

  for (std::size_t first = 0; first < column.size(); first += kBlockSize) {
    const auto block = column.subspan(first, std::min(kBlockSize, column.size() - first));
    numbers += count_matches(block, [](double x) { return !std::isnan(x); });
    zeros += count_matches(block, [](double x) { return x == 0.0; });
    if (count_known(block)) continue;

    for (const double number : block) {
      // Adding 0 turns −0 into 0.
      if (std::isfinite(number)) add({.value = number + 0.0, .weight = 1.0});
    }
  }
}

/// Adds the rows of `block` to `values` and returns true, unless it has a new extreme.
bool ExtremeValues::count_known(std::span<const double> block) {
  // Count the numbers that do not lie between the two ends. NaN fails every comparison.
  const bool is_full = values.size() == 2 * kPerEnd;
  const double low = is_full ? values[kPerEnd - 1].value : std::numeric_limits<double>::infinity();
  std::uint64_t outer_count = count_matches(block, [low](double x) { return x <= low; });
  if (is_full) {
    outer_count +=
        count_matches(block, [high = values[kPerEnd].value](double x) { return x >= high; });
  }

  std::array<std::uint64_t, 2 * kPerEnd> counts{};
  std::uint64_t total = 0;
  for (std::size_t i = 0; i < values.size() && total < outer_count; ++i) {
    counts[i] = count_matches(block, [known = values[i].value](double x) { return x == known; });
    total += counts[i];
  }
  if (total != outer_count) return false;

  for (std::size_t i = 0; i < values.size(); ++i) {
    values[i].weight += static_cast<double>(counts[i]);
  }
  return true;
}

void ExtremeValues::insert(WeightedValue value) {
  // Counting has no branch, which a column with few distinct values would often mispredict.
  const auto is_lower = [&](WeightedValue each) { return each.value < value.value; };
  const auto place = values.begin() + std::ranges::count_if(values, is_lower);
  if (place != values.end() && place->value == value.value) {
    place->weight += value.weight;
    return;
  }

  values.insert(place, value);
  if (values.size() > 2 * kPerEnd) values.erase(values.begin() + kPerEnd);
}

void ExtremeValues::merge(const ExtremeValues& other) {
  for (const WeightedValue value : other.values) add(value);
  numbers += other.numbers;
  zeros += other.zeros;
}

void code(Codec& codec, ExtremeValues& extremes) {
  codec.array(extremes.values, 2 * ExtremeValues::kPerEnd);
  codec.counter(extremes.numbers, extremes.zeros);
  codec.check([&] {
    const auto is_valid = [](WeightedValue each) {
      return std::isfinite(each.value) && each.weight > 0.0;
    };
    return std::ranges::all_of(extremes.values, is_valid) &&
           std::ranges::adjacent_find(extremes.values, std::greater_equal(),
                                      &WeightedValue::value) == extremes.values.end();
  });
}

}  // namespace hogwild::sgd
