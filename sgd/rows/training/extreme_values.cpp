#include "sgd/rows/training/extreme_values.hpp"

#include <algorithm>
#include <cmath>

#include "sgd/base/codec.hpp"

namespace hogwild::sgd {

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
  missing += other.missing;
}

void code(Codec& codec, ExtremeValues& extremes) {
  codec.array(extremes.values, 2 * ExtremeValues::kPerEnd);
  codec.counter(extremes.numbers, extremes.zeros, extremes.missing);
  codec.check([&] {
    const auto is_valid = [](WeightedValue each) {
      return std::isfinite(each.value) && each.weight > 0.0;
    };
    return std::ranges::all_of(extremes.values, is_valid) &&
           std::ranges::is_sorted(extremes.values, {}, &WeightedValue::value);
  });
}

}  // namespace hogwild::sgd
