#pragma once

// sgd/rows/training/ converts rows into the form used by the learner.
//
//   summarize_columns()    computes feature statistics from batches, and orders the features
//   fit_standardization()  chooses the feature scales from the summary of all rows
//   encode_rows()          applies the resulting Encoding to the batches, and shuffles the rows
//
// Conversion starts only after all encoding decisions have been made, so no step has to be undone.
// The result depends only on the rows, and not on threads, memory limits or the file format. All
// nodes that load the same data therefore agree on row numbers and feature indices.
//
// Workers read the result through TrainingRows, which may load its segments on first access.

#include <atomic>
#include <cassert>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <utility>
#include <vector>

#include "sgd/base/error.hpp"
#include "sgd/base/mix64.hpp"
#include "sgd/rows/dataset/labels.hpp"
#include "sgd/rows/dataset/row_matrix.hpp"

namespace hogwild::sgd {

struct TrainingSums;

/// The labeled rows used by the learner, with feature indices and scaled values.
///
/// The indices within a sparse row are not sorted. A dense row has the indices 0, 1, 2, …, but may
/// omit the last features, which are then 0. Each row has either one target or a list of positive
/// outputs; labels are not multiplied into the values. Copies share the entries and the labels.
///
/// The entries are stored in one of two ways:
///  * In a single RowMatrix.
///  * Lazily, in segments, so that a node loads only the rows that it trains on. The first thread
///    to access a segment loads it, and other readers of that segment block until it is ready.
///    Entries and labels are then available only through load().
///
/// Thread safety: const members may be called from any thread.
class TrainingRows {
 public:
  /// A callback that loads the rows of one lazy segment. It may throw, and may return an error if
  /// it is cancelled.
  using SegmentLoader =
      std::function<Result<TrainingRows>(std::size_t segment, const CancelCheck&)>;

  /// Creates an empty set of rows.
  TrainingRows() : TrainingRows(RowMatrix(), RowLabels(), 0) {}
  /// Wraps a matrix of feature indices. `hash_cache` is zero-filled storage for cached_hash(), with
  /// one byte per row. If it is empty, the cache is allocated on the heap.
  /// REQUIRES: `labels` has one entry per row, and every index is below `feature_count`.
  TrainingRows(RowMatrix rows, RowLabels labels, std::uint32_t feature_count,
               Array<std::uint8_t> hash_cache = {});
  /// Wraps a matrix for a single-output model, with one target per row.
  TrainingRows(RowMatrix rows, std::vector<float> target, std::uint32_t feature_count)
      : TrainingRows(std::move(rows), RowLabels(std::move(target)), feature_count) {}
  /// Creates rows that are loaded on first access, in segments. Segment i has segment_rows[i] rows
  /// and is loaded by `loader`. `nonzeros` is the number of entries in all segments.
  ///
  /// `reference` is an empty set of rows that defines the feature and output counts.
  /// `on_corruption` is called if a segment cannot be loaded.
  TrainingRows(const TrainingRows& reference, std::span<const std::uint64_t> segment_rows,
               std::uint64_t nonzeros, SegmentLoader loader, CorruptionHandler on_corruption);

  [[nodiscard]] std::uint64_t row_count() const { return row_count_; }
  [[nodiscard]] std::uint64_t nonzero_count() const { return nonzeros_; }
  /// Returns the number of feature indices (weights per output), including any that no row uses.
  [[nodiscard]] std::uint32_t feature_count() const { return feature_count_; }

  /// The result of load(): the loaded rows, and the position of the requested row in them. If there
  /// is no room to cache a segment on disk or in memory, it stays loaded only while a Lease refers
  /// to it.
  struct Lease {
    std::shared_ptr<const TrainingRows> rows;
    std::uint64_t row = 0;
  };
  /// Loads the segment that contains `row` if necessary, and returns the loaded rows together with
  /// the position of `row` within them. Returns nullopt if the load was cancelled. The result must
  /// not outlive this object.
  [[nodiscard]] std::optional<Lease> load(std::uint64_t row, const CancelCheck& is_cancelled) const;
  /// Returns the feature indices of `row`.
  [[nodiscard]] std::span<const std::uint32_t> features(std::uint64_t row) const {
    return matrix().features(row);
  }
  /// Returns the values of `row`, parallel to features(row).
  [[nodiscard]] std::span<const float> values(std::uint64_t row) const {
    return matrix().values(row);
  }
  /// Calls visit(index, value) for each nonzero of `row`; see RowMatrix::for_each_nonzero().
  template <class Visit>
  void for_each_nonzero(std::uint64_t row, const Visit& visit) const {
    matrix().for_each_nonzero(row, visit);
  }
  /// Returns the number of model outputs: 1 for binary and regression, otherwise one per label.
  [[nodiscard]] std::uint32_t output_count() const { return labels_->output_count(); }
  /// Returns the target of `row`: +1 or −1, or a regression target. REQUIRES: output_count() == 1.
  [[nodiscard]] float target(std::uint64_t row) const { return labels_->target(row); }
  /// Returns the outputs for which `row` is positive, in ascending order. There may be none.
  /// REQUIRES: output_count() > 1.
  [[nodiscard]] std::span<const std::uint32_t> positives(std::uint64_t row) const {
    return labels_->positives(row);
  }
  /// Returns the sample weight of each row, or an empty span if all rows have equal weight.
  [[nodiscard]] std::span<const float> weights() const { return labels_->weights(); }
  /// Returns the sample weight of `row`.
  [[nodiscard]] double weight(std::uint64_t row) const {
    return weights().empty() ? 1.0 : double{weights()[row]};
  }
  /// Returns an order-independent hash of the nonzeros of `row`.
  /// REQUIRES: the rows are not lazy.
  [[nodiscard]] std::uint64_t hash_features(std::uint64_t row) const;
  /// Returns a reference to the byte that ValidationRows uses to cache the hash of `row`. It is
  /// initially 0.
  /// REQUIRES: the rows are not lazy.
  [[nodiscard]] std::atomic_ref<std::uint8_t> cached_hash(std::uint64_t row) const {
    return std::atomic_ref(short_hashes_.get()[row]);
  }
  /// Returns the underlying matrix. REQUIRES: the rows are not lazy.
  [[nodiscard]] const RowMatrix& matrix() const {
    assert(!lazy_);
    return *rows_;
  }
  /// Marks rows returned by a SegmentLoader as transient, so that they are dropped after use.
  void set_transient() { is_transient_ = true; }
  [[nodiscard]] const RowLabels& labels() const { return *labels_; }
  /// Returns the target of each row, or an empty span if there are several outputs.
  [[nodiscard]] std::span<const float> targets() const { return labels_->targets(); }

  /// Returns the sums obtained by evaluating the --init model on the original input for these rows.
  /// May return null. The sums are stored with the rows, because a node that takes over a segment
  /// must also report the sums for that segment.
  [[nodiscard]] const TrainingSums* initial_sums() const { return initial_sums_.get(); }
  void set_initial_sums(std::shared_ptr<const TrainingSums> sums) {
    initial_sums_ = std::move(sums);
  }

  /// Returns true if `row` is already loaded.
  [[nodiscard]] bool is_loaded(std::uint64_t row) const;

 private:
  struct Segments;

  std::shared_ptr<const RowMatrix> rows_;  ///< the entries; null if the rows are lazy
  std::shared_ptr<Segments> lazy_;         ///< the segments; null unless the rows are lazy
  std::shared_ptr<const RowLabels> labels_;
  std::shared_ptr<const TrainingSums> initial_sums_;
  std::uint64_t row_count_;
  /// A cache of one-byte hashes of each row's features. A hash is between 1 and 255; 0 means that
  /// it has not been computed yet. Null if the rows are loaded lazily.
  std::shared_ptr<std::uint8_t> short_hashes_;
  std::uint64_t nonzeros_;
  std::uint32_t feature_count_;
  bool is_transient_ = false;  ///< true for a segment that is dropped after use
};

/// Returns the shuffle key of the row at `index` in the source. Rows are trained in ascending key
/// order. Keys are distinct and pseudo-random, and do not depend on the rows' contents. Nodes
/// divide blocks of this order among themselves, so the function must never change.
[[nodiscard]] constexpr std::uint64_t row_key(std::uint64_t index) {
  return mix64(index ^ 0x726f775f6f726465U);  // "row_orde" in ASCII
}

}  // namespace hogwild::sgd
