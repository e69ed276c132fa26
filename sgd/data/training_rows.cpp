#include "sgd/data/training_rows.hpp"

#include <algorithm>
#include <bit>
#include <cstdlib>
#include <exception>
#include <expected>
#include <numeric>

#include "sgd/data/parallel.hpp"
#include "sgd/data/training_builder.hpp"

namespace hogwild::sgd {
namespace {

/// Moves the entries that have a rank to where the others were.
void drop_unknown(SparseRows& rows) {
  std::uint64_t kept = 0;
  std::uint64_t entry = 0;
  for (std::size_t row = 0; row < rows.row_count(); ++row) {
    for (const std::uint64_t end = rows.starts()[row + 1]; entry < end; ++entry) {
      if (rows.feature()[entry] == FeatureOrder::kNoRank) continue;
      rows.feature()[kept] = rows.feature()[entry];
      rows.value()[kept++] = rows.value()[entry];
    }
    rows.starts()[row + 1] = kept;
  }
  rows.truncate(rows.row_count(), kept);
}

}  // namespace

TrainingRows::TrainingRows(SparseRows rows, RowLabels labels, std::uint32_t feature_count,
                           std::shared_ptr<const RowCheck> check)
    : rows_(std::make_shared<SparseRows>(std::move(rows))),
      labels_(std::make_shared<const RowLabels>(std::move(labels))),
      row_count_(rows_->row_count()),
      feature_count_(feature_count),
      check_(std::move(check)) {
  assert(labels_->row_count() == row_count_);
}

TrainingRows::TrainingRows(std::shared_ptr<const LazyRows> rows, const TrainingRows& like)
    : lazy_(std::move(rows)),
      labels_(like.labels_),
      row_count_(lazy_->row_count()),
      feature_count_(like.feature_count_) {}

std::uint64_t TrainingRows::nonzero_count() const {
  return lazy_ ? lazy_->nonzero_count() : rows_->nonzero_count();
}

bool TrainingRows::load(std::uint64_t row, const IsCancelled& is_cancelled) const {
  return !lazy_ || lazy_->load(row, is_cancelled);
}

TrainingRows::Place TrainingRows::find(std::uint64_t row) const {
  return lazy_ ? lazy_->find(row) : Place{*this, row};
}

bool TrainingRows::has_read(std::uint64_t row) const {
  return lazy_ ? lazy_->has(row) : !check_ || check_->is_checked[row / kStretchRows];
}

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

std::vector<std::size_t> training_order(std::size_t rows) {
  std::vector<std::pair<std::uint64_t, std::size_t>> keyed(rows);
  for (std::size_t row = 0; row < rows; ++row) keyed[row] = {row_key(row), row};
  std::sort(keyed.begin(), keyed.end());
  std::vector<std::size_t> order(rows);
  for (std::size_t row = 0; row < rows; ++row) order[row] = keyed[row].second;
  return order;
}

Loaded<TrainingSet> prepare_training(const Dataset& dataset, unsigned threads, LabelKind kind) {
  TrainingBuilder builder(kind);
  feed_dataset(dataset, threads, builder);
  auto set = std::move(builder).finish(dataset.name, threads);
  if (set) set->shared_source = dataset.shared_source;
  return set;
}

Loaded<ScoringSet> prepare_scoring(Dataset dataset, const TrainingSet& like, unsigned threads) {
  constexpr std::size_t kEntryStep = std::size_t{1} << 17U;
  auto labels = encode_labels(dataset, like.labels);
  if (!labels) return std::unexpected(labels.error());
  SparseRows rows = std::move(dataset.rows);
  std::atomic<std::uint64_t> unknown{0};
  const auto translate = [&](std::size_t first, std::size_t last) {
    std::uint64_t unknown_here = 0;
    for (std::size_t entry = first; entry < last; ++entry) {
      const std::uint32_t rank = like.order.rank_of(rows.feature()[entry]);
      rows.feature()[entry] = rank;
      rows.value()[entry] *= like.scale.factor;
      unknown_here += rank == FeatureOrder::kNoRank ? 1U : 0U;
    }
    unknown += unknown_here;
  };
  for_each_range(rows.nonzero_count(), kEntryStep, threads, translate);
  if (unknown > 0) drop_unknown(rows);
  return ScoringSet{{std::move(rows), std::move(*labels), like.order.size()}, unknown};
}

}  // namespace hogwild::sgd
