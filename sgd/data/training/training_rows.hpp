#pragma once

// sgd/data/training/ converts rows into the form that the learner reads.
//
// TrainingSetBuilder receives batches from a reader and produces a TrainingSet. On the way, it
//
//   1. shuffles the rows into a fixed pseudo-random order (row_key()),
//   2. chooses the layout by density (RowMatrix), and numbers the features without gaps
//      (FeatureIndex),
//   3. scales all values by a power of two, so that row norms are about 1 at most (RowScale),
//   4. encodes the labels, and computes the mean square of each feature for the preconditioner.
//
// The result depends only on the input rows, not on threads, memory limits or the file format. All
// nodes that load the same data therefore agree on row numbers and feature indices, bit for bit.
//
// Two optional steps follow. declare_labels() adds the labels that the user declared.
// standardize() centres and rescales columns whose scale would slow SGD down. prepare_scoring()
// gives test rows the feature indices, scale and label encoding of a training set.
//
// Workers read rows through TrainingRows, which hides where the entries are: on the heap, in a
// mapped cache file, or in segments that are loaded on first access.

#include <atomic>
#include <cassert>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "sgd/base/error.hpp"
#include "sgd/base/mix64.hpp"
#include "sgd/data/dataset/dataset.hpp"
#include "sgd/data/dataset/labels.hpp"
#include "sgd/data/dataset/row_matrix.hpp"
#include "sgd/data/dataset/spill.hpp"
#include "sgd/data/training/feature_index.hpp"

namespace hogwild::sgd {

/// The number of rows that one checksum covers in a cache file. It is also the unit of lazy
/// verification, and a multiple of every training block size.
inline constexpr std::uint64_t kChecksumBlockRows = 256;

/// Verifies the rows of a mapped cache lazily, one checksum block at a time, so that opening the
/// cache need not read them, and notices if the file changes later. Its functions do not return if
/// the rows are unusable; see CorruptionHandler.
/// Thread safety: any thread may use a const instance.
struct RowVerifier {
  explicit RowVerifier(std::vector<std::uint64_t> stored) : hashes(std::move(stored)) {}
  virtual ~RowVerifier() = default;

  /// Verifies that a block matches its checksum and is safe to train on.
  virtual void verify_block(std::uint64_t block) const = 0;
  /// Implements TrainingRows::guard().
  virtual void guard(const std::function<void()>& read) const = 0;
  /// Implements TrainingRows::verify_unchanged().
  virtual void verify_unchanged() const = 0;

  std::vector<std::uint64_t> hashes;  ///< the stored checksum of each block
  /// One flag per block. Relaxed ordering suffices, because the rows are immutable and the flag
  /// publishes no data.
  mutable std::vector<std::atomic<bool>> is_verified =
      std::vector<std::atomic<bool>>(hashes.size());
};

/// The labeled rows that the learner reads, with feature indices and scaled values.
///
/// The indices within a sparse row are not sorted. A dense row has the indices 0, 1, 2, …, but may
/// lack the last features, which are then 0. Each row has either one target or a list of positive
/// outputs; labels are not multiplied into the values. Copies share the entries and the labels.
///
/// The entries are stored in one of two ways:
///  * In a single RowMatrix. If it maps a cache file, each block is verified on first access.
///  * Lazily, in segments, so that a node loads only the rows that it trains on. The first thread
///    to access a segment loads it, and other readers of that segment block until it is ready.
///
/// Thread safety: const members may be called from any thread.
class TrainingRows {
 public:
  /// A callback that loads the rows of one lazy segment into a mapped file, so that the kernel can
  /// evict them. It may throw, and may return an error if it is cancelled.
  using SegmentLoader =
      std::function<Result<TrainingRows>(std::size_t segment, const CancelCheck&)>;

  /// Returns a lazy segment for a SegmentLoader. `build` creates the rows in a file from the given
  /// factory, or on the heap if the factory is empty. If the temporary file of `spill` fails, the
  /// rows are built on the heap, and spill.on_disk_full decides whether they stay loaded.
  [[nodiscard]] static TrainingRows build_segment(
      const SpillPolicy& spill, const std::function<TrainingRows(const TempFileFactory&)>& build);

  /// Creates an empty set of rows.
  TrainingRows() : TrainingRows(RowMatrix(), RowLabels(), 0) {}
  /// Wraps a matrix of feature indices. `verifier` is given only for the rows of a cache file.
  /// REQUIRES: `labels` has one entry per row, and every index is below `feature_count`.
  TrainingRows(RowMatrix rows, RowLabels labels, std::uint32_t feature_count,
               std::shared_ptr<const RowVerifier> verifier = {});
  /// Wraps a matrix for a single-output model, with one target per row.
  TrainingRows(RowMatrix rows, std::vector<float> target, std::uint32_t feature_count)
      : TrainingRows(std::move(rows), RowLabels(std::move(target)), feature_count) {}
  /// Creates rows that are loaded on first access, in segments. Segment i has segment_rows[i] rows
  /// and is loaded by `loader`. `nonzeros` is the number of entries in all segments.
  ///
  /// The labels and the feature count are taken from `reference`. If `reference` has no rows,
  /// labels are available only through find(). `on_corruption` is called if a segment cannot be
  /// loaded.
  TrainingRows(const TrainingRows& reference, std::span<const std::uint64_t> segment_rows,
               std::uint64_t nonzeros, SegmentLoader loader, CorruptionHandler on_corruption);

  [[nodiscard]] std::uint64_t row_count() const { return row_count_; }
  [[nodiscard]] std::uint64_t nonzero_count() const {
    return lazy_ ? lazy_nonzeros_ : rows_->nonzero_count();
  }
  /// Returns the number of feature indices (weights per output), including any that no row uses.
  [[nodiscard]] std::uint32_t feature_count() const { return feature_count_; }

  /// A row's position within rows that are already loaded; the result of find().
  struct Location {
    const TrainingRows& rows;
    std::uint64_t row;
  };
  /// A row's position within loaded rows; the result of load(). A segment that fits neither on disk
  /// nor in memory stays loaded only while a Lease refers to it.
  struct Lease {
    std::shared_ptr<const TrainingRows> rows;
    std::uint64_t row = 0;
  };
  /// Returns the non-lazy rows that contain `row`, and its position in them, after loading its
  /// segment if necessary. Returns nullopt if the load was cancelled. The result must not outlive
  /// this object.
  [[nodiscard]] std::optional<Lease> load(std::uint64_t row, const CancelCheck& is_cancelled) const;
  /// Returns the non-lazy rows that contain `row`, and its position in them. The following rows are
  /// contiguous up to the end of Location::rows. Blocks if a segment has to be loaded first, and
  /// keeps that segment loaded.
  [[nodiscard]] Location find(std::uint64_t row) const;
  /// Returns the feature indices of `row`, after loading or verifying the row if necessary.
  [[nodiscard]] std::span<const std::uint32_t> features(std::uint64_t row) const {
    const Location location = find_verified(row);
    return location.rows.rows_->features(location.row);
  }
  /// Returns the values of `row`, parallel to features(row).
  [[nodiscard]] std::span<const float> values(std::uint64_t row) const {
    const Location location = find_verified(row);
    return location.rows.rows_->values(location.row);
  }
  /// Calls visit(index, value) for each nonzero of `row`; see RowMatrix::for_each_nonzero().
  template <class Visit>
  void for_each_nonzero(std::uint64_t row, const Visit& visit) const {
    const Location location = find_verified(row);
    location.rows.rows_->for_each_nonzero(location.row, visit);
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
  /// Returns a hash of the nonzeros of `row`, which ignores their order and their last digits.
  /// REQUIRES: the rows are not lazy, and `row` is verified.
  [[nodiscard]] std::uint64_t hash_features(std::uint64_t row) const;
  /// Returns the byte in which ValidationRows keeps its hash of `row`. It starts as 0.
  /// REQUIRES: the rows are not lazy.
  [[nodiscard]] std::atomic<std::uint8_t>& cached_hash(std::uint64_t row) const {
    return short_hashes_.get()[row];
  }
  /// Returns the underlying matrix. For a cache, it first verifies all rows, which reads the whole
  /// file. REQUIRES: the rows are not lazy.
  [[nodiscard]] const RowMatrix& matrix() const {
    verify(0, row_count());
    return unverified();
  }
  /// Returns the underlying matrix without verifying checksums. Use it after verify(), or to read
  /// only the row offsets. REQUIRES: the rows are not lazy.
  [[nodiscard]] const RowMatrix& unverified() const {
    assert(!lazy_);
    return *rows_;
  }
  /// Returns true if the entries are on the heap and not shared with a copy, so may be modified.
  [[nodiscard]] bool owns_memory() const { return rows_.use_count() == 1 && rows_->owns_memory(); }
  /// Returns the matrix for changing its values in place. REQUIRES: owns_memory().
  [[nodiscard]] RowMatrix& mutable_matrix() {
    assert(owns_memory());
    return *rows_;
  }
  /// Verifies the checksums of rows [first, first + count) if they come from a cache and have not
  /// been verified yet. Does not return if they are corrupt; see CorruptionHandler.
  void verify(std::uint64_t first, std::uint64_t count) const {
    if (!verifier_ || count == 0) return;
    for (std::uint64_t i = first / kChecksumBlockRows; i * kChecksumBlockRows < first + count;
         ++i) {
      if (verifier_->is_verified[i].load(std::memory_order_relaxed)) continue;
      verifier_->verify_block(i);
      verifier_->is_verified[i].store(true, std::memory_order_relaxed);
    }
  }
  /// Calls `read`, which reads entries of these rows. Does not return if they are in a cache that
  /// was truncated or rewritten. Every read after the start of training needs this guard.
  /// REQUIRES: `read` suits catch_memory_fault().
  template <class Read>
  void guard(const Read& read) const {
    verifier_ ? verifier_->guard(std::cref(read)) : read();
  }
  /// Verifies that the rows that were read so far are still those of the cache, if they come from
  /// one. Call it before using a result. It takes a system call, and does not return on failure.
  void verify_unchanged() const {
    if (verifier_) verifier_->verify_unchanged();
  }
  /// Returns the checksum state if the rows come from a cache file, and null otherwise.
  [[nodiscard]] const RowVerifier* verifier() const { return verifier_.get(); }
  [[nodiscard]] const RowLabels& labels() const { return *labels_; }
  /// Returns the target of each row, or an empty span if there are several outputs.
  [[nodiscard]] std::span<const float> targets() const { return labels_->targets(); }

  /// Raises the feature count, to use the rows with a larger model. It must not decrease.
  void reshape(std::uint32_t feature_count) { feature_count_ = feature_count; }
  /// Replaces the labels and sets the feature count. REQUIRES: `labels` has one entry per row.
  void reshape(RowLabels labels, std::uint32_t feature_count) {
    labels_ = std::make_shared<const RowLabels>(std::move(labels));
    feature_count_ = feature_count;
  }

  /// Returns true if `row` is already loaded and verified, so that accessing it costs no extra
  /// work.
  [[nodiscard]] bool is_loaded(std::uint64_t row) const;

 private:
  struct Segments;

  [[nodiscard]] Location find_verified(std::uint64_t row) const {
    verify(row, 1);
    return lazy_ ? find(row) : Location{*this, row};
  }

  std::shared_ptr<RowMatrix> rows_;  ///< null if the rows are lazy
  std::shared_ptr<Segments> lazy_;   ///< null unless the rows are lazy
  std::shared_ptr<const RowLabels> labels_;
  std::uint64_t row_count_;
  /// For each row, a hash of its features from 1 to 255, or 0 until it is needed. Null if lazy.
  std::shared_ptr<std::atomic<std::uint8_t>[]> short_hashes_;
  std::uint64_t lazy_nonzeros_ = 0;
  std::uint32_t feature_count_;
  std::shared_ptr<const RowVerifier> verifier_;  ///< null unless the rows come from a cache
  bool is_transient_ = false;                    ///< true for a segment that is dropped after use
};

/// Splits `rows` rows into segments, and returns the number of rows in each. All but the last have
/// the same size, a power of two. A large set has a few hundred segments, and never more than
/// 16,384.
[[nodiscard]] std::vector<std::uint64_t> split_into_segments(std::uint64_t rows);

/// The largest row norm that counts as 1. Unit rows that are printed with few digits are slightly
/// off.
inline constexpr double kUnitRowNorm = 1.001;

/// The power of two c by which all values are multiplied, so that row norms are about 1 at most and
/// the fixed-point gradient sums stay in range.
///
/// Training on c·x with λ·c² finds w' = w/c. The objective is thus unchanged, and w = c·w'.
struct RowScale {
  float factor = 1.0F;       ///< c; at most 1 before standardization
  double median_norm = 0.0;  ///< median row norm before scaling; 0 if max_norm <= 1.001
  double max_norm = 0.0;     ///< largest row norm before scaling
  /// True if dividing by `factor` restores every source value exactly. It is false only if a tiny
  /// value lost digits by becoming subnormal.
  bool is_exact = true;
};

/// Returns the shuffle key of the row at `index` in the source. Rows are trained in ascending key
/// order. Keys are distinct and pseudo-random, and do not depend on the rows' contents. Nodes
/// divide blocks of this order among themselves, so the function must never change.
[[nodiscard]] constexpr std::uint64_t row_key(std::uint64_t index) {
  return mix64(index ^ 0x726f775f6f726465U);
}

/// A data set prepared for training: shuffled, with feature indices and scaled values.
///
/// It depends only on the source rows, so it is bit-identical on all nodes that load the same data.
struct TrainingSet {
  TrainingRows rows{};           ///< in row_key() order
  FeatureIndex feature_index{};  ///< maps between source features and indices
  LabelEncoding labels{};        ///< maps between label values and model outputs
  RowScale scale{};
  std::vector<double> mean_square{};  ///< per feature index: mean of the scaled x_j² over all rows
  std::uint64_t fingerprint = 0;      ///< content hash of the source; see Dataset::fingerprint
  std::uint32_t feature_count = 0;    ///< the largest 1-based feature id in the source
  std::uint32_t array_columns = 0;    ///< the width of the source if it is an array, or 0
  std::string shared_source{};        ///< a `synth:…` spec that regenerates the rows, or empty
  std::string names{};                ///< feature names of CSV or text input; see join_names()

  /// Re-encodes the labels of all rows under `to`.
  /// REQUIRES: if `to` is binary, it has every label that occurs; `to` is multilabel or regression
  /// if the current encoding is.
  void relabel(LabelEncoding to) {
    rows.reshape(remap_labels(rows.labels(), labels, to), rows.feature_count());
    labels = std::move(to);
  }
};

/// Returns the shuffle permutation for `rows` rows: training row i is source row result[i].
[[nodiscard]] std::vector<std::size_t> training_order(std::size_t rows);

/// Shuffles, renumbers and scales the rows of `dataset` for training, using as much memory again.
/// `kind` says whether the labels are classes or regression targets. Fails if labels or weights are
/// invalid, no row has a feature, or the model would be too large.
[[nodiscard]] Result<TrainingSet> prepare_training(const Dataset& dataset, unsigned threads,
                                                   LabelKind kind = LabelKind::kClasses);

/// Reverses prepare_training(): returns a copy of the rows in source order, with the source's
/// feature ids and unscaled values. Line numbers are lost, and each row's labels are sorted. A copy
/// that exceeds the memory limit of `spill` is built on disk, in several passes over `set`.
[[nodiscard]] Dataset to_dataset(const TrainingSet& set, unsigned threads,
                                 const SpillPolicy& spill = {});
/// Returns a Dataset with only the labels, weights and row offsets of `set`, in training order. It
/// reads no entries of sparse rows, so it is fast even for a large cache.
[[nodiscard]] Dataset to_dataset_without_entries(const TrainingSet& set);

/// Returns a copy of `source` in which each feature is replaced by its index, and all values are
/// multiplied by `factor`. Features without an index are dropped. The copy has the layout that
/// suits its density, and is in a temporary file if it exceeds the limit of `spill`.
[[nodiscard]] RowMatrix copy_renumbered(const RowMatrix& source, const FeatureIndex& index,
                                        float factor, unsigned threads, const SpillPolicy& spill);

/// Prepares the test rows in `dataset` for scoring by a model that was trained on `reference`, by
/// converting them to its feature indices, label encoding and scale. The rows keep their order, and
/// entries of features that `reference` lacks are dropped. Sparse rows are converted in place, and
/// dense ones are copied within the limit of `spill`. Fails if their labels or weights are invalid
/// or do not fit that encoding.
[[nodiscard]] Result<TrainingRows> prepare_scoring(Dataset dataset, const TrainingSet& reference,
                                                   unsigned threads, const SpillPolicy& spill = {});

}  // namespace hogwild::sgd
