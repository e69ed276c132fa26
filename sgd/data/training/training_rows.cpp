#include "sgd/data/training/training_rows.hpp"

#include <algorithm>
#include <bit>
#include <cstdlib>
#include <exception>
#include <expected>
#include <iterator>
#include <mutex>
#include <numeric>
#include <system_error>

#include "sgd/base/parallel.hpp"
#include "sgd/data/training/training_set_builder.hpp"

namespace hogwild::sgd {
namespace {

/// Removes all entries whose index is kNoIndex, and compacts the matrix in place.
void drop_unknown(RowMatrix& rows) {
  std::uint64_t kept = 0;
  std::uint64_t entry = 0;
  for (std::size_t row = 0; row < rows.row_count(); ++row) {
    for (const std::uint64_t end = rows.starts()[row + 1]; entry < end; ++entry) {
      if (rows.all_features()[entry] == FeatureIndex::kNoIndex) continue;
      rows.all_features()[kept] = rows.all_features()[entry];
      rows.all_values()[kept++] = rows.all_values()[entry];
    }
    rows.starts()[row + 1] = kept;
  }
  rows.truncate(rows.row_count(), kept);
}

/// Replaces the features of `rows` by their indices, drops those without one, and scales the
/// values.
void renumber_sparse_rows(RowMatrix& rows, const FeatureIndex& index, float factor,
                          unsigned threads) {
  constexpr std::size_t kStep = std::size_t{1} << 17U;
  std::atomic<bool> has_unknown{false};
  const auto renumber = [&](std::size_t first, std::size_t last) {
    const std::span features = rows.all_features().subspan(first, last - first);
    for (std::uint32_t& feature : features) feature = index.to_index(feature);
    for (float& value : rows.all_values().subspan(first, last - first)) value *= factor;
    if (std::ranges::count(features, FeatureIndex::kNoIndex) > 0) has_unknown = true;
  };
  parallel_for_ranges(rows.entry_count(), kStep, threads, renumber);
  if (has_unknown) drop_unknown(rows);
}

/// Does the work of copy_renumbered() for dense rows that stay dense.
RowMatrix copy_dense_columns(const RowMatrix& source, const FeatureIndex& index, float factor,
                             unsigned threads, const SpillPolicy& spill) {
  constexpr std::size_t kStep = 1024;
  std::vector<std::pair<std::uint32_t, std::uint32_t>> moves;  // from a column to an index
  for (std::uint32_t column = 0; column < source.dense_columns(); ++column) {
    const std::uint32_t j = index.to_index(source.all_features()[column]);
    if (j != FeatureIndex::kNoIndex) moves.emplace_back(column, j);
  }
  const Array<std::uint32_t> features = make_consecutive_features(index.size());
  const RowShape shape{source.row_count(), source.row_count() * moves.size(), features.span()};
  RowMatrix copy = allocate_rows(shape, spill.factory_if_too_large(shape.byte_count()));
  parallel_for_ranges(shape.rows, kStep, threads, [&](std::size_t first, std::size_t last) {
    for (std::size_t row = first; row < last; ++row) {
      const std::span<const float> from = source.values(row);
      const std::span<float> to = copy.mutable_values(row);
      if (moves.size() < to.size()) std::ranges::fill(to, 0.0F);
      for (const auto& [column, j] : moves) to[j] = from[column] * factor;
    }
  });
  if (source.nonzero_count() < source.entry_count())
    copy.set_nonzero_count(count_nonzeros(copy.all_values()));
  return copy;
}

/// Returns a Dataset with the decoded `labels` and the metadata of `set`, but no rows.
Dataset make_label_dataset(const TrainingSet& set, const RowLabels& labels) {
  Dataset dataset = decode_labels(labels, set.labels);
  dataset.shared_source = set.shared_source;
  dataset.feature_count = set.feature_count;
  dataset.array_columns = set.array_columns;
  dataset.fingerprint = set.fingerprint;
  return dataset;
}

}  // namespace

struct TrainingRows::Segments {
  struct Segment {
    std::uint64_t first_row = 0;
    std::mutex load_mutex;
    std::atomic<bool> is_loaded{false};
    std::shared_ptr<const TrainingRows> rows;  ///< constant once `is_loaded` is true
    std::weak_ptr<const TrainingRows> leased;  ///< the rows while anyone holds them

    /// Keeps the segment loaded from now on. REQUIRES: `load_mutex` is locked.
    void keep(const std::shared_ptr<const TrainingRows>& loaded) {
      if (is_loaded) return;
      rows = loaded;
      is_loaded = true;
    }
  };

  std::vector<Segment> all;
  SegmentLoader loader;
  CorruptionHandler on_corruption;

  Segment& find(std::uint64_t row) {
    return *std::prev(std::ranges::upper_bound(all, row, {}, &Segment::first_row));
  }

  /// Runs the loader for `segment`. Returns null if it was cancelled, and passes any other failure
  /// to `on_corruption`.
  std::shared_ptr<const TrainingRows> read(const Segment& segment,
                                           const CancelCheck& is_cancelled) const {
    const auto index = static_cast<std::size_t>(&segment - all.data());
    DataError error;
    try {
      auto rows = loader(index, is_cancelled);
      if (rows) return std::make_shared<const TrainingRows>(std::move(*rows));
      if (is_cancelled && is_cancelled()) return nullptr;
      error = std::move(rows.error());
    } catch (const UnreadableRows&) {
      throw;  // The segment is a copy of other rows, whose handler has reported the error.
    } catch (const std::exception& thrown) {
      error = {.file = "the training data",
               .reason = thrown.what(),
               .cause = DataError::Cause::kUnreadable};
    }
    on_corruption(error);
    std::abort();
  }
};

TrainingRows::TrainingRows(RowMatrix rows, RowLabels labels, std::uint32_t feature_count,
                           std::shared_ptr<const RowVerifier> verifier)
    : rows_(std::make_shared<RowMatrix>(std::move(rows))),
      labels_(std::make_shared<const RowLabels>(std::move(labels))),
      row_count_(rows_->row_count()),
      short_hashes_(std::make_unique<std::atomic<std::uint8_t>[]>(row_count_)),
      feature_count_(feature_count),
      verifier_(std::move(verifier)) {
  assert(labels_->row_count() == row_count_);
}

TrainingRows::TrainingRows(const TrainingRows& reference,
                           std::span<const std::uint64_t> segment_rows, std::uint64_t nonzeros,
                           SegmentLoader loader, CorruptionHandler on_corruption)
    : lazy_(std::make_shared<Segments>(std::vector<Segments::Segment>(segment_rows.size()),
                                       std::move(loader), std::move(on_corruption))),
      labels_(reference.labels_),
      row_count_(0),
      lazy_nonzeros_(nonzeros),
      feature_count_(reference.feature_count_) {
  for (std::size_t i = 0; i < segment_rows.size(); ++i) {
    lazy_->all[i].first_row = std::exchange(row_count_, row_count_ + segment_rows[i]);
  }
}

TrainingRows TrainingRows::build_segment(
    const SpillPolicy& spill, const std::function<TrainingRows(const TempFileFactory&)>& build) {
  try {
    return build(spill.create_file);
  } catch (const std::system_error& error) {
    if (!spill.on_disk_full) throw;
    TrainingRows rows = build({});
    rows.is_transient_ = !spill.on_disk_full(error.code().message(), rows.rows_->byte_count());
    return rows;
  }
}

std::optional<TrainingRows::Lease> TrainingRows::load(std::uint64_t row,
                                                      const CancelCheck& is_cancelled) const {
  // Rows that stay loaded need no owner, which spares the workers a shared reference count.
  const auto borrow = [](const TrainingRows& rows) {
    return std::shared_ptr<const TrainingRows>(std::shared_ptr<void>(), &rows);
  };
  if (!lazy_) return Lease{borrow(*this), row};
  auto& segment = lazy_->find(row);
  const std::uint64_t offset = row - segment.first_row;
  if (segment.is_loaded) return Lease{borrow(*segment.rows), offset};
  const std::lock_guard lock(segment.load_mutex);
  auto rows = segment.leased.lock();
  if (!rows) rows = lazy_->read(segment, is_cancelled);
  if (!rows) return std::nullopt;
  segment.leased = rows;
  if (!rows->is_transient_) segment.keep(rows);
  return Lease{std::move(rows), offset};
}

std::uint64_t TrainingRows::hash_features(std::uint64_t row) const {
  // The formats round differently, and should still agree on most rows.
  constexpr unsigned kDroppedBits = 12;
  const std::span features = rows_->features(row);
  const std::span values = rows_->values(row);
  std::uint32_t sum = 0;  // With 32 bits and no branch, the loop is vectorized.
  for (std::size_t i = 0; i < values.size(); ++i) {
    const auto bits = std::bit_cast<std::uint32_t>(values[i]) + (1U << (kDroppedBits - 1));
    std::uint32_t hash = ((bits >> kDroppedBits) + std::rotl(features[i], 17)) * 0x9e3779b1U;
    hash = (hash ^ (hash >> 15U)) * 0x85ebca6bU;
    hash ^= hash >> 13U;
    sum += hash & (values[i] != 0.0F ? ~0U : 0U);
  }
  return mix64(sum);
}

TrainingRows::Location TrainingRows::find(std::uint64_t row) const {
  if (!lazy_) return {*this, row};
  auto& segment = lazy_->find(row);
  if (!segment.is_loaded) {
    const std::optional<Lease> lease = load(row, {});
    const std::lock_guard lock(segment.load_mutex);
    segment.keep(lease->rows);
  }
  assert(row - segment.first_row < segment.rows->row_count());
  return {*segment.rows, row - segment.first_row};
}

bool TrainingRows::is_loaded(std::uint64_t row) const {
  return lazy_ ? lazy_->find(row).is_loaded.load()
               : !verifier_ || verifier_->is_verified[row / kChecksumBlockRows];
}

std::vector<std::uint64_t> split_into_segments(std::uint64_t rows) {
  // Each segment takes a memory mapping, and Linux allows 65,530 per process by default.
  const std::uint64_t size =
      std::max(std::clamp<std::uint64_t>(std::bit_floor(rows / 256), kChecksumBlockRows, 1U << 20U),
               std::bit_ceil(rows / 16'384 + 1));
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

Result<TrainingSet> prepare_training(const Dataset& dataset, unsigned threads, LabelKind kind) {
  TrainingSetBuilder builder(kind);
  feed_dataset(dataset, threads, builder);
  auto set = std::move(builder).finish(dataset.name, threads);
  if (set) set->shared_source = dataset.shared_source;
  return set;
}

Dataset to_dataset_without_entries(const TrainingSet& set) {
  Dataset dataset = make_label_dataset(set, set.rows.labels());
  dataset.rows = set.rows.unverified().without_entries();
  return dataset;
}

Dataset to_dataset(const TrainingSet& set, unsigned threads, const SpillPolicy& spill) {
  constexpr std::size_t kStep = 4096;
  const RowMatrix& from = set.rows.matrix();
  const std::vector<std::size_t> source = training_order(from.row_count());
  std::vector<std::size_t> position(source.size());  // training row of each source row
  for (std::size_t row = 0; row < source.size(); ++row) position[source[row]] = row;
  Dataset dataset = make_label_dataset(set, set.rows.labels().select_rows(position));
  const TempFileFactory create_file = spill.factory_if_too_large(from.byte_count());
  RowShape shape = RowShape::like(from, from.row_count(), from.nonzero_count());
  shape.dense_features = set.feature_index.features().first(from.dense_columns());
  RowMatrix& to = dataset.rows = allocate_rows(shape, create_file);
  for (std::size_t row = 0; row < position.size() && !to.is_dense(); ++row) {
    to.starts()[row + 1] = to.starts()[row] + from.features(position[row]).size();
  }
  // Rows are read sequentially but written at random, so each pass writes a range of rows that fits
  // in half of the memory limit.
  const std::size_t halves = 2 * from.byte_count() / (spill.memory_bytes + 1);
  const std::size_t passes = create_file ? std::min<std::size_t>(halves + 1, 256) : 1;
  for (std::size_t pass = 0; pass < passes; ++pass) {
    parallel_for_ranges(source.size(), kStep, threads, [&](std::size_t first, std::size_t last) {
      for (std::size_t row = first; row < last; ++row) {
        if (source[row] * passes / source.size() != pass) continue;
        std::ranges::transform(from.values(row), to.mutable_values(source[row]).begin(),
                               [factor = set.scale.factor](float value) { return value / factor; });
        if (to.is_dense()) continue;
        // Renumbering kept the order of the entries, so the restored features ascend again.
        std::ranges::transform(
            from.features(row), to.all_features().data() + to.offset(source[row]),
            [&](std::uint32_t index) { return set.feature_index.to_feature(index); });
      }
    });
  }
  return dataset;
}

RowMatrix copy_renumbered(const RowMatrix& source, const FeatureIndex& index, float factor,
                          unsigned threads, const SpillPolicy& spill) {
  constexpr std::size_t kStep = 1024;
  const std::size_t rows = source.row_count();
  const auto for_each_row = [&](const auto& work) {
    parallel_for_ranges(rows, kStep, threads, [&](std::size_t first, std::size_t last) {
      for (std::size_t row = first; row < last; ++row) work(row);
    });
  };
  const auto for_each_kept = [&](std::size_t row, const auto& visit) {
    source.for_each_nonzero(row, [&](std::uint32_t feature, float value) {
      if (const std::uint32_t j = index.to_index(feature); j != FeatureIndex::kNoIndex)
        visit(j, value * factor);
    });
  };
  if (source.is_dense() && is_dense_enough(source.nonzero_count(), rows, index.size()))
    return copy_dense_columns(source, index, factor, threads, spill);
  std::vector<std::uint64_t> starts(rows + 1);
  for_each_row([&](std::size_t row) {
    for_each_kept(row, [&](std::uint32_t, float) { ++starts[row + 1]; });
  });
  std::partial_sum(starts.begin(), starts.end(), starts.begin());
  const Array<std::uint32_t> dense_features = make_consecutive_features(
      is_dense_enough(starts.back(), rows, index.size()) ? index.size() : 0);
  const RowShape shape{rows, starts.back(), dense_features.span()};
  RowMatrix copy = allocate_rows(shape, spill.factory_if_too_large(shape.byte_count()));
  if (copy.is_dense()) {
    for_each_row([&](std::size_t row) {
      const std::span<float> values = copy.mutable_values(row);
      std::ranges::fill(values, 0.0F);
      for_each_kept(row, [&](std::uint32_t j, float value) { values[j] = value; });
    });
    return copy;
  }
  std::ranges::copy(starts, copy.starts().begin());
  for_each_row([&](std::size_t row) {
    std::uint64_t entry = starts[row];
    for_each_kept(row, [&](std::uint32_t j, float value) {
      copy.all_features()[entry] = j;
      copy.all_values()[entry++] = value;
    });
  });
  return copy;
}

Result<TrainingRows> prepare_scoring(Dataset dataset, const TrainingSet& reference,
                                     unsigned threads, const SpillPolicy& spill) {
  auto labels = encode_labels(dataset, reference.labels);
  if (!labels) return std::unexpected(labels.error());
  RowMatrix& rows = dataset.rows;
  const FeatureIndex& index = reference.feature_index;
  if (rows.is_dense() || is_dense_enough(rows.nonzero_count(), rows.row_count(), index.size())) {
    rows = copy_renumbered(rows, index, reference.scale.factor, threads, spill);
  } else {
    renumber_sparse_rows(rows, index, reference.scale.factor, threads);
  }
  return TrainingRows(std::move(rows), std::move(*labels), index.size());
}

}  // namespace hogwild::sgd
