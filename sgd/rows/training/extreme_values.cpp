#include "sgd/rows/training/extreme_values.hpp"

#include <algorithm>
#include <array>
#include <cmath>
#include <functional>
#include <limits>

#include "sgd/base/codec.hpp"

namespace hogwild::sgd {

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

// Every number of a table passes through this function, so its usual path has no branch per number.
void ExtremeValues::add_rows(std::span<const double> column) {
  constexpr std::size_t kBlockSize = 64;
  constexpr double kInfinity = std::numeric_limits<double>::infinity();
  std::array<double, kBlockSize> outer{};
  values.reserve((2 * kPerEnd) + 1);

  for (std::size_t first = 0; first < column.size(); first += kBlockSize) {
    // Collect the numbers that do not lie between the two ends. NaN fails both comparisons.
    const bool is_full = values.size() == 2 * kPerEnd;
    const double low_end = is_full ? values[kPerEnd - 1].value : kInfinity;
    const double high_end = is_full ? values[kPerEnd].value : kInfinity;
    std::size_t outer_count = 0;
    std::uint64_t number_count = 0;
    std::uint64_t zero_count = 0;
    for (const double number : column.subspan(first, std::min(kBlockSize, column.size() - first))) {
      outer[outer_count] = number;
      outer_count +=
          static_cast<unsigned>(number <= low_end) | static_cast<unsigned>(number >= high_end);
      number_count += std::isnan(number) ? 0U : 1U;
      zero_count += number == 0.0 ? 1U : 0U;
    }
    numbers += number_count;
    zeros += zero_count;

    const auto candidates = std::span(outer).first(outer_count);
    if (candidates.empty() || count_known(candidates)) continue;
    for (const double number : candidates) {
      // Adding 0 turns −0 into 0.
      if (std::isfinite(number)) add({.value = number + 0.0, .weight = 1.0});
    }
  }
}

/// Counts the `outer` numbers and returns true, if all of them are among `values` already.
bool ExtremeValues::count_known(std::span<const double> outer) {
  std::array<std::ptrdiff_t, 2 * kPerEnd> counts{};
  std::ptrdiff_t total = 0;
  for (std::size_t i = 0; i < values.size(); ++i) {
    counts[i] = std::ranges::count(outer, values[i].value);
    total += counts[i];
  }
  if (total != std::ssize(outer)) return false;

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
