#include "sgd/data/lazy_rows.hpp"

#include <algorithm>
#include <bit>
#include <cassert>
#include <cstdlib>
#include <exception>
#include <numeric>
#include <utility>

namespace hogwild::sgd {

std::vector<std::uint64_t> even_segments(std::uint64_t rows, std::uint64_t all_rows) {
  // Each segment is a mapping, and a process may have 65,530 of them.
  const std::uint64_t size =
      std::max(std::clamp<std::uint64_t>(std::bit_floor(all_rows / 256), kStretchRows, 1U << 20U),
               std::bit_ceil(all_rows / 16'384 + 1));
  std::vector<std::uint64_t> segments(rows / size, size);
  if (rows % size != 0) segments.push_back(rows % size);
  return segments;
}

LazyRows::LazyRows(std::span<const std::uint64_t> segment_rows, std::uint64_t nonzeros, Make make,
                   OnDamage on_damage)
    : first_rows_(segment_rows.size() + 1),
      nonzeros_(nonzeros),
      make_(std::move(make)),
      on_damage_(std::move(on_damage)),
      segments_(segment_rows.size()) {
  std::inclusive_scan(segment_rows.begin(), segment_rows.end(), first_rows_.begin() + 1);
}

std::size_t LazyRows::segment_of(std::uint64_t row) const {
  assert(row < row_count());
  const auto next = std::ranges::upper_bound(first_rows_, row);
  return static_cast<std::size_t>(next - first_rows_.begin()) - 1;
}

bool LazyRows::has(std::uint64_t row) const { return segments_[segment_of(row)].is_made; }

TrainingRows::Place LazyRows::find(std::uint64_t row) const {
  const std::size_t index = segment_of(row);
  if (!segments_[index].is_made) load(row, {});
  return {segments_[index].rows, row - first_rows_[index]};
}

bool LazyRows::load(std::uint64_t row, const IsCancelled& is_cancelled) const {
  const std::size_t index = segment_of(row);
  Segment& segment = segments_[index];
  if (segment.is_made) return true;
  const std::lock_guard lock(segment.making);
  if (segment.is_made) return true;
  try {
    auto rows = make_(index, is_cancelled);
    if (rows) {
      assert(rows->row_count() == first_rows_[index + 1] - first_rows_[index]);
      segment.rows = std::move(*rows);
      segment.is_made = true;
      return true;
    }
    if (is_cancelled && is_cancelled()) return false;
    on_damage_(rows.error());
  } catch (const std::exception& error) {
    on_damage_({.file = "the training data", .reason = error.what()});
  }
  std::abort();
}

}  // namespace hogwild::sgd
