#include "sgd/data/training_rows.hpp"

#include <algorithm>
#include <bit>
#include <cstdlib>
#include <exception>
#include <expected>
#include <iterator>
#include <mutex>
#include <tuple>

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

/// A data set with these labels, and without rows.
Dataset labelled_as(const TrainingSet& set, const RowLabels& labels) {
  Dataset whole = decode_labels(labels, set.labels);
  whole.shared_source = set.shared_source;
  whole.feature_count = set.feature_count;
  whole.fingerprint = set.fingerprint;
  return whole;
}

}  // namespace

struct TrainingRows::Segments {
  struct Segment {
    std::uint64_t first_row = 0;
    std::mutex making;
    std::atomic<bool> is_made{false};
    TrainingRows rows;
  };

  std::vector<Segment> all;
  MakeSegment make;
  OnDamage on_damage;

  Segment& of(std::uint64_t row) {
    return *std::prev(std::ranges::upper_bound(all, row, {}, &Segment::first_row));
  }
};

TrainingRows::TrainingRows(SparseRows rows, RowLabels labels, std::uint32_t feature_count,
                           std::shared_ptr<const RowCheck> check)
    : rows_(std::make_shared<SparseRows>(std::move(rows))),
      labels_(std::make_shared<const RowLabels>(std::move(labels))),
      row_count_(rows_->row_count()),
      nonzero_count_(rows_->nonzero_count()),
      feature_count_(feature_count),
      check_(std::move(check)) {
  assert(labels_->row_count() == row_count_);
}

TrainingRows::TrainingRows(const TrainingRows& like, std::span<const std::uint64_t> segment_rows,
                           std::uint64_t nonzeros, MakeSegment make, OnDamage on_damage)
    : lazy_(std::make_shared<Segments>(std::vector<Segments::Segment>(segment_rows.size()),
                                       std::move(make), std::move(on_damage))),
      labels_(like.labels_),
      row_count_(0),
      nonzero_count_(nonzeros),
      feature_count_(like.feature_count_) {
  for (std::size_t i = 0; i < segment_rows.size(); ++i) {
    lazy_->all[i].first_row = std::exchange(row_count_, row_count_ + segment_rows[i]);
  }
}

bool TrainingRows::load(std::uint64_t row, const IsCancelled& is_cancelled) const {
  if (!lazy_ || has_read(row)) return true;
  auto& segment = lazy_->of(row);
  const std::lock_guard lock(segment.making);
  if (segment.is_made) return true;
  try {
    auto rows = lazy_->make(static_cast<std::size_t>(&segment - lazy_->all.data()), is_cancelled);
    if (rows) {
      segment.rows = std::move(*rows);
      segment.is_made = true;
      return true;
    }
    if (is_cancelled && is_cancelled()) return false;
    lazy_->on_damage(rows.error());
  } catch (const std::exception& error) {
    lazy_->on_damage({.file = "the training data", .reason = error.what()});
  }
  std::abort();
}

TrainingRows::Place TrainingRows::find(std::uint64_t row) const {
  if (!lazy_) return {*this, row};
  const auto& segment = lazy_->of(row);
  if (!segment.is_made) std::ignore = load(row, {});
  assert(row - segment.first_row < segment.rows.row_count());
  return {segment.rows, row - segment.first_row};
}

bool TrainingRows::has_read(std::uint64_t row) const {
  return lazy_ ? lazy_->of(row).is_made.load() : !check_ || check_->is_checked[row / kStretchRows];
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

Dataset dataset_without_entries(const TrainingSet& set) {
  Dataset whole = labelled_as(set, set.rows.labels());
  const auto owner = std::make_shared<const TrainingRows>(set.rows);
  whole.rows = {Array<std::uint64_t>::of(set.rows.unchecked().starts(), owner), {}, {}};
  return whole;
}

Dataset dataset_of(const TrainingSet& set, unsigned threads, const RowRoom& room) {
  constexpr std::size_t kStep = 4096;
  const SparseRows& from = set.rows.sparse();
  const std::vector<std::size_t> source = training_order(from.row_count());
  std::vector<std::size_t> place(source.size());  // in the set, of each row of the source
  for (std::size_t row = 0; row < source.size(); ++row) place[source[row]] = row;
  Dataset whole = labelled_as(set, set.rows.labels().in_order(place));
  const NewFile new_file = room.file_for(from.byte_count());
  whole.rows = new_rows(from.row_count(), from.nonzero_count(), new_file);
  const auto starts = whole.rows.starts();
  for (std::size_t row = 0; row < place.size(); ++row) {
    starts[row + 1] = starts[row] + from.features(place[row]).size();
  }
  // Rows are read in order and written at random, so a pass writes half of the memory at most.
  const std::size_t halves = 2 * from.byte_count() / (room.memory + 1);
  const std::size_t passes = new_file ? std::min<std::size_t>(halves + 1, 256) : 1;
  for (std::size_t pass = 0; pass < passes; ++pass) {
    for_each_range(source.size(), kStep, threads, [&](std::size_t first, std::size_t last) {
      for (std::size_t row = first; row < last; ++row) {
        if (source[row] * passes / source.size() != pass) continue;
        const std::uint64_t entry = starts[source[row]];
        // The ranks of a row are in the order of their features.
        std::ranges::transform(from.features(row), whole.rows.feature().data() + entry,
                               [&](std::uint32_t rank) { return set.order.feature_of(rank); });
        std::ranges::transform(from.values(row), whole.rows.value().data() + entry,
                               [factor = set.scale.factor](float value) { return value / factor; });
      }
    });
  }
  return whole;
}

Loaded<TrainingRows> prepare_scoring(Dataset dataset, const TrainingSet& like, unsigned threads) {
  constexpr std::size_t kStep = std::size_t{1} << 17U;
  auto labels = encode_labels(dataset, like.labels);
  if (!labels) return std::unexpected(labels.error());
  SparseRows& rows = dataset.rows;
  std::atomic<bool> has_unknown{false};
  for_each_range(rows.nonzero_count(), kStep, threads, [&](std::size_t first, std::size_t last) {
    const std::span features = rows.feature().subspan(first, last - first);
    for (std::uint32_t& feature : features) feature = like.order.rank_of(feature);
    for (float& value : rows.value().subspan(first, last - first)) value *= like.scale.factor;
    if (std::ranges::count(features, FeatureOrder::kNoRank) > 0) has_unknown = true;
  });
  if (has_unknown) drop_unknown(rows);
  return TrainingRows(std::move(rows), std::move(*labels), like.order.size());
}

}  // namespace hogwild::sgd
