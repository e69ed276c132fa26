#include "sgd/rows/training/training_rows.hpp"

#include <algorithm>
#include <bit>
#include <cstdlib>
#include <exception>
#include <iterator>
#include <mutex>

namespace hogwild::sgd {

/// The segments of lazily loaded rows, which all copies of a TrainingRows share.
struct TrainingRows::Segments {
  struct Segment {
    std::uint64_t first_row = 0;
    std::mutex load_mutex;
    std::atomic<bool> is_loaded{false};
    std::shared_ptr<const TrainingRows> rows;  ///< constant once `is_loaded` is true
    std::weak_ptr<const TrainingRows> leased;  ///< the rows while anyone holds them
  };

  std::vector<Segment> all;
  SegmentLoader loader;
  CorruptionHandler on_corruption;

  /// Returns the segment that contains `row`.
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
    } catch (const std::exception& thrown) {
      error = {.file = "the training data",
               .reason = thrown.what(),
               .cause = DataError::Cause::kUnreadable};
    }

    // The handler must throw or end the process.
    on_corruption(error);
    std::abort();
  }
};

TrainingRows::TrainingRows(RowMatrix rows, RowLabels labels, std::uint32_t feature_count,
                           Array<std::uint8_t> hash_cache)
    : rows_(std::make_shared<RowMatrix>(std::move(rows))),
      labels_(std::make_shared<const RowLabels>(std::move(labels))),
      row_count_(rows_->row_count()),
      nonzeros_(rows_->nonzero_count()),
      feature_count_(feature_count) {
  assert(labels_->row_count() == row_count_);
  if (hash_cache.size() == 0) {
    hash_cache = Array<std::uint8_t>(row_count_);
    std::ranges::fill(hash_cache.span(), 0);
  }

  const auto owner = std::make_shared<Array<std::uint8_t>>(std::move(hash_cache));
  short_hashes_ = {owner, owner->data()};
}

TrainingRows::TrainingRows(const TrainingRows& reference,
                           std::span<const std::uint64_t> segment_rows, std::uint64_t nonzeros,
                           SegmentLoader loader, CorruptionHandler on_corruption)
    : lazy_(std::make_shared<Segments>(std::vector<Segments::Segment>(segment_rows.size()),
                                       std::move(loader), std::move(on_corruption))),
      labels_(reference.labels_),
      row_count_(0),
      nonzeros_(nonzeros),
      feature_count_(reference.feature_count_) {
  for (std::size_t i = 0; i < segment_rows.size(); ++i) {
    lazy_->all[i].first_row = row_count_;
    row_count_ += segment_rows[i];
  }
}

// Returns rows in memory that include `row`, and its position among them, or nullopt if cancelled.
// Lazy rows are read on first use, one segment (a file, or a part of one) at a time.
std::optional<TrainingRows::Lease> TrainingRows::load(std::uint64_t row,
                                                      const CancelCheck& is_cancelled) const {
  // Returns a shared_ptr that owns nothing. That suffices for rows that stay loaded, and spares the
  // workers the contention on a reference count.
  const auto borrow = [](const TrainingRows& rows) {
    return std::shared_ptr<const TrainingRows>(std::shared_ptr<void>(), &rows);
  };
  if (!lazy_) return Lease{borrow(*this), row};

  auto& segment = lazy_->find(row);
  const std::uint64_t offset = row - segment.first_row;
  if (segment.is_loaded) return Lease{borrow(*segment.rows), offset};

  // Read the segment, unless another thread has read it and its rows still exist.
  const std::lock_guard lock(segment.load_mutex);
  auto rows = segment.leased.lock();  // `leased` is a weak_ptr.
  if (!rows) rows = lazy_->read(segment, is_cancelled);
  if (!rows) return std::nullopt;
  segment.leased = rows;

  // Keep the rows for good. Only transient rows, which fit neither into memory nor on disk, are
  // freed with their last Lease.
  if (!rows->is_transient_ && !segment.is_loaded) {
    segment.rows = rows;
    segment.is_loaded = true;
  }
  return Lease{std::move(rows), offset};
}

std::uint64_t TrainingRows::hash_features(std::uint64_t row) const {
  const std::span features = rows_->features(row);
  const std::span values = rows_->values(row);

  // Hash each entry with multiplications and xor-shifts, and add up the hashes of the nonzeros. The
  // multipliers are the two constants from MurmurHash3's finalizer, and a prime near 2³² divided by
  // the golden ratio.
  std::uint32_t sum = 0;  // With 32 bits and no branch, the loop is vectorized.
  for (std::size_t i = 0; i < values.size(); ++i) {
    const auto bits = std::bit_cast<std::uint32_t>(values[i]);
    std::uint32_t hash = ((bits ^ (bits >> 16U)) + features[i] * 0xc2b2ae35U) * 0x9e3779b1U;
    hash = (hash ^ (hash >> 15U)) * 0x85ebca6bU;
    hash ^= hash >> 13U;
    sum += hash & (values[i] != 0.0F ? ~0U : 0U);
  }
  return mix64(sum);
}

bool TrainingRows::is_loaded(std::uint64_t row) const {
  return !lazy_ || lazy_->find(row).is_loaded;
}

}  // namespace hogwild::sgd
