#pragma once

#include <bit>
#include <cmath>
#include <cstddef>
#include <cstdint>
#include <span>

#include "sgd/data/dataset.hpp"
#include "sgd/data/mix64.hpp"

namespace hogwild::sgd {

/// The fingerprint of a data set is a sum, modulo 2⁶⁴, of one term a row plus mix64(rows):
///
///   term(i)  = mix64(row_hash + i·0x9e3779b97f4a7c15)
///   row_hash = mix64(Σ over entries mix64(feature·2³² + bits of value)
///                    + Σ over labels mix64(~(bits of label)) + entries)
///
/// A row that does not count once has row_hash + weight_hash(weight) in its term.
///
/// So it depends on labels, features, values and the order of rows, and on nothing else: not on
/// the number of threads, since sums commute, nor on the form that the rows came in. Bits of a
/// float are those of IEEE 754; an absent label adds nothing.
/// It tells data sets apart that differ by mistake; it does not resist someone who wants two alike.

/// What one label adds to its row's hash. REQUIRES: label is a number.
[[nodiscard]] constexpr std::uint64_t label_hash(float label) {
  // −0 and 0 are one label.
  return mix64(~std::uint64_t{std::bit_cast<std::uint32_t>(label == 0.0F ? 0.0F : label)});
}

/// The hash of a row whose labels' hashes add up to `label_hashes`. Cost: about 1 ns per entry.
[[nodiscard]] inline std::uint64_t row_hash(std::uint64_t label_hashes,
                                            std::span<const std::uint32_t> features,
                                            std::span<const float> values) {
  std::uint64_t sum = label_hashes + features.size();
  for (std::size_t i = 0; i < features.size(); ++i) {
    sum += mix64((std::uint64_t{features[i]} << 32U) | std::bit_cast<std::uint32_t>(values[i]));
  }
  return mix64(sum);
}

/// Calls `take` with the number and the hash of each row.
template <typename Take>
void for_each_row_hash(const Dataset& dataset, Take&& take) {
  auto further = dataset.further_label.begin();
  for (std::size_t row = 0; row < dataset.row_count(); ++row) {
    std::uint64_t labels = std::isnan(dataset.label[row]) ? 0 : label_hash(dataset.label[row]);
    for (; further != dataset.further_label.end() && further->row == row; ++further) {
      labels += label_hash(further->label);
    }
    take(row, row_hash(labels, dataset.rows.features(row), dataset.rows.values(row)));
  }
}

/// What the weight of a row adds to its hash. It is not part of the hash, by which rows are held
/// out: equal rows stay together whatever they count.
[[nodiscard]] constexpr std::uint64_t weight_hash(float weight) {
  return weight == 1.0F ? 0 : mix64(~std::uint64_t{0} - std::bit_cast<std::uint32_t>(weight));
}

/// What the row at `index` adds to the fingerprint.
[[nodiscard]] constexpr std::uint64_t fingerprint_term(std::uint64_t hash, std::uint64_t index) {
  return mix64(hash + index * 0x9e3779b97f4a7c15U);
}

/// What a set of `rows` rows adds to the fingerprint besides its rows.
[[nodiscard]] constexpr std::uint64_t fingerprint_base(std::uint64_t rows) { return mix64(rows); }

/// What the rows of `part`, the first of them at `first_row`, add to the fingerprint.
/// Cost: one pass over them.
[[nodiscard]] inline std::uint64_t fingerprint_terms(const Dataset& part, std::uint64_t first_row) {
  std::uint64_t sum = 0;
  for_each_row_hash(part, [&](std::size_t row, std::uint64_t hash) {
    if (!part.weight.empty()) hash += weight_hash(part.weight[row]);
    sum += fingerprint_term(hash, first_row + row);
  });
  return sum;
}

/// The fingerprint of `dataset`, computed from its rows. Cost: one pass over them.
[[nodiscard]] inline std::uint64_t fingerprint_of(const Dataset& dataset) {
  return fingerprint_base(dataset.row_count()) + fingerprint_terms(dataset, 0);
}

}  // namespace hogwild::sgd
