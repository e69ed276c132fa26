#include "sgd/input/table/fitting/distinct_values.hpp"

#include <algorithm>
#include <bit>
#include <functional>

#include "sgd/base/codec.hpp"

namespace hogwild::sgd {
namespace {

std::uint64_t sum_parts(const DistinctValues& values) {
  std::uint64_t parts = 0;
  for (const DistinctValues::Entry& entry : values.smallest) parts += entry.parts;
  return parts;
}

}  // namespace

DistinctValues DistinctValues::from_hashes(const std::vector<std::uint64_t>& hashes) {
  // Count the occurrences of each hash, in a table with linear probing.
  std::vector<Entry> table(std::bit_ceil(2 * hashes.size() + 1));
  const std::size_t mask = table.size() - 1;
  for (const std::uint64_t hash : hashes) {
    std::size_t at = hash & mask;
    while (table[at].count > 0 && table[at].hash != hash) at = (at + 1) & mask;
    table[at] = {hash, table[at].count + 1};
  }

  // Keep the smallest hashes.
  std::erase_if(table, [](const Entry& entry) { return entry.count == 0; });
  const auto last = table.begin() + static_cast<std::ptrdiff_t>(std::min(table.size(), kMaxHashes));
  std::ranges::partial_sort(table, last, {}, &Entry::hash);
  return {.count_in_parts = table.size(), .smallest = {table.begin(), last}};
}

void DistinctValues::merge(const DistinctValues& other) {
  count_in_parts += other.count_in_parts;
  std::vector<Entry> both;
  std::ranges::merge(smallest, other.smallest, std::back_inserter(both), {}, &Entry::hash,
                     &Entry::hash);

  // Combine the entries with equal hashes, and keep the first kMaxHashes.
  smallest.clear();
  for (const Entry& entry : both) {
    if (!smallest.empty() && smallest.back().hash == entry.hash) {
      smallest.back().count += entry.count;
      smallest.back().parts += entry.parts;
    } else if (smallest.size() < kMaxHashes) {
      smallest.push_back(entry);
    }
  }
}

double DistinctValues::estimate_overlap() const {
  if (smallest.empty()) return 1.0;
  return std::max(1.0,
                  static_cast<double>(sum_parts(*this)) / static_cast<double>(smallest.size()));
}

bool DistinctValues::is_complete() const { return sum_parts(*this) == count_in_parts; }

void code(Codec& codec, DistinctValues& values) {
  codec.counter(values.count_in_parts);
  codec.array(values.smallest, DistinctValues::kMaxHashes);
  codec.check([&] {
    return std::ranges::adjacent_find(values.smallest, std::ranges::greater_equal(),
                                      &DistinctValues::Entry::hash) == values.smallest.end();
  });
}

}  // namespace hogwild::sgd
