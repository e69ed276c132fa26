#pragma once

#include <cassert>
#include <cstddef>
#include <cstdint>
#include <expected>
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
#include "sgd/data/row_check.hpp"
#include "sgd/data/sparse_rows.hpp"

namespace hogwild::sgd {

class LazyRows;

/// Rows as the learner reads them: features are ranks, in no order; values are scaled; each
/// row has a sign, or the columns in which it is positive. Labels are not folded into the values.
///
/// The entries are in three arrays, or in the segments of LazyRows. Copies share them, and the
/// labels. Rows of a cache are checked before they are first returned. Threads: const, any.
class TrainingRows {
 public:
  /// No rows.
  TrainingRows() : TrainingRows(SparseRows(), RowLabels(), 0) {}
  /// REQUIRES: labels for each row; every feature < feature_count.
  TrainingRows(SparseRows rows, RowLabels labels, std::uint32_t feature_count);
  /// Two classes: a sign a row.
  TrainingRows(SparseRows rows, std::vector<float> sign, std::uint32_t feature_count)
      : TrainingRows(std::move(rows), RowLabels(std::move(sign)), feature_count) {}
  /// Rows that are made on demand, with the labels and the number of features of `like`. If `like`
  /// has no rows, only the results of find() have labels.
  TrainingRows(std::shared_ptr<const LazyRows> rows, const TrainingRows& like);

  [[nodiscard]] std::uint64_t row_count() const { return row_count_; }
  [[nodiscard]] std::uint64_t nonzero_count() const;
  /// Ranks, used in these rows or not: the size of a weight vector.
  [[nodiscard]] std::uint32_t feature_count() const { return feature_count_; }

  /// A row among rows that are in three arrays.
  struct Place {
    const TrainingRows& rows;
    std::uint64_t row;
  };
  /// Makes a lazy row, so that find() does not block. False if that was cancelled.
  [[nodiscard]] bool load(std::uint64_t row, const IsCancelled& is_cancelled) const;
  /// Returns where a row is. The next rows follow it, up to the end of `rows`.
  [[nodiscard]] Place find(std::uint64_t row) const;
  [[nodiscard]] std::span<const std::uint32_t> features(std::uint64_t row) const {
    const Place place = find_checked(row);
    return place.rows.rows_->features(place.row);
  }
  [[nodiscard]] std::span<const float> values(std::uint64_t row) const {
    const Place place = find_checked(row);
    return place.rows.rows_->values(place.row);
  }
  /// Columns of a model of these rows: 1 for two classes.
  [[nodiscard]] std::uint32_t column_count() const { return labels_->column_count(); }
  /// +1 or −1. REQUIRES: column_count() == 1.
  [[nodiscard]] float sign(std::uint64_t row) const { return labels_->sign(row); }
  /// The positive columns of a row, ascending, none or several. REQUIRES: column_count() > 1.
  [[nodiscard]] std::span<const std::uint32_t> positives(std::uint64_t row) const {
    return labels_->positives(row);
  }
  /// How much each row counts beside the others; empty where all count alike.
  [[nodiscard]] std::span<const float> weights() const { return labels_->weights(); }
  /// The same rows as three arrays. REQUIRES: they are not lazy. Cost: all have to be checked.
  [[nodiscard]] const SparseRows& sparse() const {
    check(0, row_count());
    return unchecked();
  }
  /// The same without a check, for rows that went through check(), or for what is no entry.
  [[nodiscard]] const SparseRows& unchecked() const {
    assert(!lazy_);
    return *rows_;
  }
  /// Whether the entries are in memory that neither a file nor a copy of this object shares.
  [[nodiscard]] bool is_own() const { return rows_.use_count() == 1 && rows_->is_own(); }
  /// All values, to change them in place. REQUIRES: is_own().
  [[nodiscard]] std::span<float> own_values() {
    assert(is_own());
    return rows_->value();
  }
  /// Makes sure that `count` rows from `first` on are what was written.
  void check(std::uint64_t first, std::uint64_t count) const {
    if (check_) check_->check(first, count);
  }
  /// Rows of a cache, which `check` is about.
  void check_by(std::shared_ptr<const RowCheck> check) { check_ = std::move(check); }
  /// stretch_hashes(), which are known of rows of a cache.
  [[nodiscard]] std::vector<std::uint64_t> hashes(unsigned threads) const;
  [[nodiscard]] const RowLabels& labels() const { return *labels_; }
  /// All signs; empty with several columns.
  [[nodiscard]] std::span<const float> signs() const { return labels_->signs(); }

  /// The same rows for a larger model. REQUIRES: no fewer features than now.
  void reshape(std::uint32_t feature_count) { feature_count_ = feature_count; }
  /// And with other labels. REQUIRES: one for each row.
  void reshape(RowLabels labels, std::uint32_t feature_count) {
    labels_ = std::make_shared<const RowLabels>(std::move(labels));
    feature_count_ = feature_count;
  }

  /// Whether this process has read a row from its source.
  [[nodiscard]] bool has_read(std::uint64_t row) const;

 private:
  [[nodiscard]] Place find_checked(std::uint64_t row) const {
    check(row, 1);
    return lazy_ ? find(row) : Place{*this, row};
  }

  std::shared_ptr<SparseRows> rows_;      ///< null if the rows are lazy
  std::shared_ptr<const LazyRows> lazy_;  ///< null if they are not
  std::shared_ptr<const RowLabels> labels_;
  std::uint64_t row_count_;
  std::uint32_t feature_count_;
  std::shared_ptr<const RowCheck> check_;  ///< null: nothing to check
};

/// The power of two by which all values of a run are multiplied, so that rows have a norm of about
/// one at most and integer sums have the range that they need.
///
/// Training on c·x with λ·c² finds w' = w/c: the objective stays the user's, and w = c·w'.
struct RowScale {
  float factor = 1.0F;        ///< c
  double median_norm = 0.0;   ///< before scaling; 0 where no row is so long that it was asked for
  double largest_norm = 0.0;  ///< before scaling
  /// Whether the scaled values can give back those of the source. Only a value that is so small
  /// that scaled it is no normal float cannot.
  bool is_exact = true;

  /// λ for the scaled rows.
  [[nodiscard]] double scaled_lambda(double lambda) const {
    return lambda * static_cast<double>(factor) * static_cast<double>(factor);
  }
};

/// The scale of rows with these norms, empty rows left out: 1 where no norm is above 1.001, else
/// the power of two that brings the median norm into [0.5005, 1.001), and 1 at most.
[[nodiscard]] RowScale scale_of_norms(std::vector<double> norms);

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
  FeatureOrder order{};    ///< what ranks mean
  LabelEncoding labels{};  ///< what signs or columns mean
  RowScale scale{};
  std::vector<double> mean_square{};  ///< v: mean over all rows of x_j², scaled, one a rank
  std::uint64_t fingerprint = 0;      ///< of the data set
  std::uint32_t feature_count = 0;    ///< of the data set: the largest id
  std::string shared_source{};        ///< of the data set
  std::string names{};                ///< of features of raw data, see join_names()
};

/// The order of row_key(): training row i is row training_order()[i] of the data set.
[[nodiscard]] std::vector<std::size_t> training_order(std::size_t rows);

/// Gives the rows of `dataset` to `sink`, part by part. Cost: a copy of each.
void feed_dataset(const Dataset& dataset, unsigned threads, RowSink& sink);

/// Lays `dataset` out for training, as TrainingBuilder does with rows that come one by one.
/// Errors: those of TrainingBuilder::finish(). Cost: as many bytes as the data set again.
[[nodiscard]] std::expected<TrainingSet, DataError> prepare_training(
    const Dataset& dataset, unsigned threads, LabelKind kind = LabelKind::kClasses);

/// A set of rows to be scored with a model of a training set.
struct ScoringSet {
  TrainingRows rows{};                ///< in the file's order
  std::uint64_t unknown_entries = 0;  ///< dropped: of features that no training row has
  std::uint64_t unknown_labels = 0;   ///< left out: of columns that the training set has not
};

/// Lays `dataset` out for scoring, in the order, classes and scale of a training set, where it is.
/// Errors: those of encode_labels().
[[nodiscard]] std::expected<ScoringSet, DataError> prepare_scoring(Dataset dataset,
                                                                   const FeatureOrder& order,
                                                                   const LabelEncoding& labels,
                                                                   const RowScale& scale,
                                                                   unsigned threads);

}  // namespace hogwild::sgd
