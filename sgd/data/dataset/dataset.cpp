#include "sgd/data/dataset/dataset.hpp"

#include <bit>
#include <cmath>
#include <iterator>
#include <utility>

#include "sgd/base/mix64.hpp"

namespace hogwild::sgd {

void LineNumbers::skip(std::uint64_t row, std::uint64_t count) {
  if (count == 0) return;
  const std::uint64_t total = skipped() + count;
  if (skipped_.empty() || skipped_.back().row != row) skipped_.push_back({.row = row, .total = 0});
  skipped_.back().total = total;
}

void LineNumbers::append(const LineNumbers& batch, std::uint64_t first_row) {
  std::uint64_t before = 0;
  for (const Skipped& skipped : batch.skipped_) {
    skip(first_row + skipped.row, skipped.total - std::exchange(before, skipped.total));
  }
}

std::uint64_t LineNumbers::line_number(std::uint64_t row) const {
  const auto after = std::ranges::upper_bound(skipped_, row, {}, &Skipped::row);
  return row + 1 + (after == skipped_.begin() ? 0 : std::prev(after)->total);
}

DataError locate_error(const std::vector<SourceFile>& files, DataError error) {
  const auto after = std::ranges::lower_bound(files, error.line, {}, &SourceFile::lines_before);
  if (after == files.begin()) return error;  // the error has no line number
  error.file = std::prev(after)->name;
  error.line -= std::prev(after)->lines_before;
  return error;
}

std::vector<std::uint64_t> hash_rows(const Dataset& dataset) {
  const auto bits = [](float value) -> std::uint64_t {
    return std::bit_cast<std::uint32_t>(value);
  };
  const auto label_hash = [&](float label) { return mix64(~bits(label + 0.0F)); };  // −0 → 0
  std::vector<std::uint64_t> hashes(dataset.row_count());
  for (const auto [row, label] : dataset.extra_labels) hashes[row] += label_hash(label);
  for (std::size_t row = 0; row < hashes.size(); ++row) {
    std::uint64_t sum = hashes[row];
    if (!std::isnan(dataset.label[row])) sum += label_hash(static_cast<float>(dataset.label[row]));
    const std::uint32_t* feature = dataset.rows.features(row).data();
    for (const float value : dataset.rows.values(row)) {
      const std::uint64_t hash = mix64(std::uint64_t{*feature++} << 32U | bits(value)) + 1;
      sum += hash * (bits(value) << 33U != 0 ? 1U : 0U);  // branch-free: zeros are unpredictable
    }
    hashes[row] = mix64(sum);
  }
  return hashes;
}

std::uint64_t partial_fingerprint(const Dataset& batch, std::uint64_t first_row) {
  std::uint64_t sum = 0;
  for (std::size_t row = 0; std::uint64_t hash : hash_rows(batch)) {
    const float weight = batch.weight.empty() ? 1.0F : batch.weight[row];
    if (weight != 1.0F) hash += mix64(~std::uint64_t{std::bit_cast<std::uint32_t>(weight)});
    sum += mix64(hash + (first_row + row++) * 0x9e3779b97f4a7c15U);
  }
  return sum;
}

}  // namespace hogwild::sgd
