#pragma once

#include <atomic>
#include <cassert>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "sgd/data/dataset.hpp"
#include "sgd/data/feature_order.hpp"
#include "sgd/data/labels.hpp"
#include "sgd/data/loading.hpp"
#include "sgd/data/mix64.hpp"
#include "sgd/data/row_room.hpp"
#include "sgd/data/sparse_rows.hpp"

namespace hogwild::sgd {

/// Rows that are hashed together: what is read from a disk at once, and whole blocks of training.
inline constexpr std::uint64_t kChecksumBlockRows = 256;

/// Checks the rows of a mapped cache when they are first read, so that opening it reads few of
/// them. Threads: const, any.
struct RowVerifier {
  std::vector<std::uint64_t> hashes;  ///< of each stretch, as it was written
  /// Returns only if the stretch is what was written, and safe to train on.
  std::function<void(std::uint64_t block)> verify_block{};
  /// Relaxed: the rows do not change, so a thread may read what another one has checked.
  mutable std::vector<std::atomic<bool>> is_verified = std::vector<std::atomic<bool>>(hashes.size());
};

/// Rows as the learner reads them: features are ranks, in no order; values are scaled; each
/// row has a sign, or the columns in which it is positive. Labels are not folded into the values.
///
/// The entries are in three arrays, or they are lazy. Copies share them, and the labels. Rows of a
/// cache are checked before they are first returned. Threads: const, any.
///
/// Lazy rows are in segments, so that a node reads and keeps only the rows it trains on. The
/// thread that first reads a segment makes it. Other readers of that segment wait, as they would
/// for a page on disk.
class TrainingRows {
 public:
  /// Returns the rows of a segment in a mapped file, of which the system keeps in memory what fits.
  /// It may throw, and may fail if it is cancelled.
  using SegmentLoader = std::function<Result<TrainingRows>(std::size_t segment, const CancelCheck&)>;

  /// No rows.
  TrainingRows() : TrainingRows(CsrMatrix(), RowLabels(), 0) {}
  /// REQUIRES: labels for each row; every feature < feature_count.
  TrainingRows(CsrMatrix rows, RowLabels labels, std::uint32_t feature_count,
               std::shared_ptr<const RowVerifier> verifier = {});
  /// Two classes: a sign per row.
  TrainingRows(CsrMatrix rows, std::vector<float> target, std::uint32_t feature_count)
      : TrainingRows(std::move(rows), RowLabels(std::move(target)), feature_count) {}
  /// Lazy rows, with the labels and the number of features of `like`. If `like` has no rows, only
  /// the results of find() have labels. `on_damage` gets the reason if a segment cannot be made.
  TrainingRows(const TrainingRows& reference, std::span<const std::uint64_t> segment_rows,
               std::uint64_t nonzeros, SegmentLoader loader, CorruptionHandler on_corruption);

  [[nodiscard]] std::uint64_t row_count() const { return row_count_; }
  [[nodiscard]] std::uint64_t nonzero_count() const { return nonzero_count_; }
  /// Ranks, used in these rows or not: the size of a weight vector.
  [[nodiscard]] std::uint32_t feature_count() const { return feature_count_; }

  /// A row among rows that are in three arrays.
  struct Location {
    const TrainingRows& rows;
    std::uint64_t row;
  };
  /// Makes a lazy row, so that find() does not block. False if that was cancelled.
  [[nodiscard]] bool load(std::uint64_t row, const CancelCheck& is_cancelled) const;
  /// Returns where a row is. The next rows follow it, up to the end of `rows`.
  [[nodiscard]] Location find(std::uint64_t row) const;
  [[nodiscard]] std::span<const std::uint32_t> features(std::uint64_t row) const {
    const Location location = find_verified(row);
    return location.rows.rows_->features(location.row);
  }
  [[nodiscard]] std::span<const float> values(std::uint64_t row) const {
    const Location location = find_verified(row);
    return location.rows.rows_->values(location.row);
  }
  /// Columns of a model of these rows: 1 for two classes.
  [[nodiscard]] std::uint32_t output_count() const { return labels_->output_count(); }
  /// +1 or −1. REQUIRES: column_count() == 1.
  [[nodiscard]] float target(std::uint64_t row) const { return labels_->target(row); }
  /// The positive columns of a row, ascending, none or several. REQUIRES: column_count() > 1.
  [[nodiscard]] std::span<const std::uint32_t> positives(std::uint64_t row) const {
    return labels_->positives(row);
  }
  /// How much each row counts beside the others; empty if all count alike.
  [[nodiscard]] std::span<const float> weights() const { return labels_->weights(); }
  /// The same rows as three arrays. REQUIRES: they are not lazy. Cost: all have to be checked.
  [[nodiscard]] const CsrMatrix& sparse() const {
    verify(0, row_count());
    return unverified();
  }
  /// The same without a check, for rows that went through check(), or for what is no entry.
  [[nodiscard]] const CsrMatrix& unverified() const {
    assert(!lazy_);
    return *rows_;
  }
  /// Whether the entries are in memory that neither a file nor a copy of this object shares.
  [[nodiscard]] bool owns_memory() const { return rows_.use_count() == 1 && rows_->owns_memory(); }
  /// All values, to change them in place. REQUIRES: is_own().
  [[nodiscard]] std::span<float> mutable_values() {
    assert(owns_memory());
    return rows_->all_values();
  }
  /// Makes sure that `count` rows from `first` on are what was written.
  void verify(std::uint64_t first, std::uint64_t count) const {
    if (!verifier_ || count == 0) return;
    for (std::uint64_t i = first / kChecksumBlockRows; i * kChecksumBlockRows < first + count; ++i) {
      if (verifier_->is_verified[i].load(std::memory_order_relaxed)) continue;
      verifier_->verify_block(i);
      verifier_->is_verified[i].store(true, std::memory_order_relaxed);
    }
  }
  /// Null unless the rows are those of a cache.
  [[nodiscard]] const RowVerifier* verifier() const { return verifier_.get(); }
  [[nodiscard]] const RowLabels& labels() const { return *labels_; }
  /// All signs; empty with several columns.
  [[nodiscard]] std::span<const float> targets() const { return labels_->targets(); }

  /// The same rows for a larger model. REQUIRES: no fewer features than now.
  void reshape(std::uint32_t feature_count) { feature_count_ = feature_count; }
  /// And with other labels. REQUIRES: one for each row.
  void reshape(RowLabels labels, std::uint32_t feature_count) {
    labels_ = std::make_shared<const RowLabels>(std::move(labels));
    feature_count_ = feature_count;
  }

  /// Whether this process has read a row from its source.
  [[nodiscard]] bool is_loaded(std::uint64_t row) const;

 private:
  struct Segments;

  [[nodiscard]] Location find_verified(std::uint64_t row) const {
    verify(row, 1);
    return lazy_ ? find(row) : Location{*this, row};
  }

  std::shared_ptr<CsrMatrix> rows_;  ///< null if the rows are lazy
  std::shared_ptr<Segments> lazy_;    ///< null if they are not
  std::shared_ptr<const RowLabels> labels_;
  std::uint64_t row_count_;
  std::uint64_t nonzero_count_;
  std::uint32_t feature_count_;
  std::shared_ptr<const RowVerifier> verifier_;  ///< null: nothing to check
};

/// Cuts the first `rows` of `all_rows` rows into segments, and returns the rows of each. There are
/// some hundred segments of equal size, or up to 16,384 for very many rows.
[[nodiscard]] std::vector<std::uint64_t> split_into_segments(std::uint64_t rows, std::uint64_t total_rows);

/// The power of two by which all values of a run are multiplied, so that rows have a norm of about
/// one at most and integer sums have the range that they need.
///
/// Training on c·x with λ·c² finds w' = w/c: the objective stays the user's, and w = c·w'.
struct RowScale {
  float factor = 1.0F;        ///< c
  double median_norm = 0.0;   ///< before scaling; 0 if no row is so long that it was asked for
  double max_norm = 0.0;  ///< before scaling
  /// Whether the scaled values can give back those of the source. Only a value that is so small
  /// that scaled it is no normal float cannot.
  bool is_exact = true;
};

/// The order in which rows are trained, whatever their data: by ascending keys of their indexes in
/// the source. A shuffle, since keys are as good as random, and a permutation, since no two are
/// alike. Blocks of this order are shared out among nodes, so it never changes.
[[nodiscard]] constexpr std::uint64_t row_key(std::uint64_t index) {
  return mix64(index ^ 0x726f775f6f726465U);
}

/// A data set in the physical form that a run trains on, alike to the bit on every node that has
/// the same data: a function of the rows alone, not of threads.
struct TrainingSet {
  TrainingRows rows{};     ///< in the order of row_key()
  FeatureIndex feature_index{};    ///< what ranks mean
  LabelEncoding labels{};  ///< what signs or columns mean
  RowScale scale{};
  std::vector<double> mean_square{};  ///< v: mean over all rows of x_j², scaled, one per rank
  std::uint64_t fingerprint = 0;      ///< of the data set
  std::uint32_t feature_count = 0;    ///< of the data set: the largest id
  std::string shared_source{};        ///< of the data set
  std::string names{};                ///< of features of raw data, see join_names()

  /// Gives the rows the columns of other labels. REQUIRES: as labels_anew().
  void relabel(LabelEncoding to) {
    rows.reshape(remap_labels(rows.labels(), labels, to), rows.feature_count());
    labels = std::move(to);
  }
};

/// The order of row_key(): training row i is row training_order()[i] of the data set.
[[nodiscard]] std::vector<std::size_t> training_order(std::size_t rows);

/// Lays `dataset` out for training, as TrainingBuilder does with rows that come one by one.
/// Errors: those of TrainingBuilder::finish(). Cost: as many bytes as the data set again.
[[nodiscard]] Result<TrainingSet> prepare_training(const Dataset& dataset, unsigned threads,
                                                   LabelKind kind = LabelKind::kClasses);

/// The inverse: the rows of `set` in the order and the numbers of their source. Labels of a row
/// ascend, and line numbers are lost. Cost: a copy of all rows. If that exceeds the memory it is
/// made on disk, with one pass over `set` for each part that fits.
[[nodiscard]] Dataset to_dataset(const TrainingSet& set, unsigned threads,
                                 const SpillPolicy& spill = {});
/// Labels, weights and where each row begins, in the order of `set`. No entry is read.
[[nodiscard]] Dataset to_dataset_without_entries(const TrainingSet& set);

/// Lays `dataset` out for scoring, in place, with the order, labels and scale of `like`. Rows keep
/// their order, and lose the entries of features that `like` lacks.
/// Errors: those of encode_labels().
[[nodiscard]] Result<TrainingRows> prepare_scoring(Dataset dataset, const TrainingSet& reference,
                                                   unsigned threads);

}  // namespace hogwild::sgd
