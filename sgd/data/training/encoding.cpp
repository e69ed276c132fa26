#include "sgd/data/training/encoding.hpp"

#include <sys/mman.h>

#include <algorithm>
#include <atomic>
#include <boost/sort/pdqsort/pdqsort.hpp>
#include <mutex>
#include <numeric>
#include <span>
#include <utility>

#include "sgd/base/parallel.hpp"

namespace hogwild::sgd {
namespace {

/// Converts the rows of one batch: it replaces feature ids by indices, centres and scales the
/// values, and drops the unknown features, which have no index. Not thread-safe.
class RowEncoder {
 public:
  /// `centred` lists the indices of the features that have a mean.
  RowEncoder(const RowMatrix& rows, const Encoding& encoding,
             std::span<const std::uint32_t> centred)
      : rows_(rows),
        scales_(encoding.scales),
        centred_(centred),
        indices_(encoding.index.to_indices(rows.all_features())),
        has_same_columns_(rows.is_dense() &&
                          std::ranges::equal(rows.all_features(), encoding.index.features())) {}

  /// Returns the number of entries that write_sparse() writes for `row`.
  [[nodiscard]] std::size_t count_entries(std::size_t row) const {
    if (centred_.empty() && !rows_.is_dense()) {
      const std::span indices(find_indices(row), rows_.values(row).size());
      return indices.size() -
             static_cast<std::size_t>(std::ranges::count(indices, FeatureIndex::kNoIndex));
    }

    // Each centred feature gets an entry, whether or not the row has that feature.
    std::size_t count = centred_.size();
    for_each_known(row, [&](std::uint32_t index, float /*value*/) {
      count += find_scale(index).mean == 0.0F ? 1U : 0U;
    });
    return count;
  }

  /// Writes the entries of `row` as feature indices and scaled values. Returns the number of values
  /// whose features are unknown (have no index). REQUIRES: values.size() == count_entries(row).
  std::size_t write_sparse(std::size_t row, std::uint32_t* indices, std::span<float> values) {
    // Text usually has one factor for all features and no centring, which allows faster loops.
    const bool has_common_scale = scales_.size() == 1;
    if (has_common_scale) {
      const bool keeps_all_entries = rows_.values(row).size() == values.size();
      if (keeps_all_entries) return write_all(row, indices, values);
      if (!rows_.is_dense()) return write_known(row, indices, values);
    }

    std::size_t count = 0;
    const auto write = [&](std::uint32_t index, float value) {
      const auto [mean, factor] = find_scale(index);
      indices[count] = index;
      values[count] = (value - mean) * factor;
      ++count;
    };
    const std::size_t unknown = for_each_known(row, write);
    if (count == values.size()) return unknown;

    // The remaining entries are for centred features that the row lacks, because centring makes
    // their implicit 0 nonzero. Mark the features that the row has, and then write the others.
    // The mark is the row's number, so it never needs clearing. All features beyond `scales_` use
    // its last element, which is not centred.
    last_row_with_feature_.resize(scales_.size(), SIZE_MAX);
    for (const std::size_t index : std::span(indices, count)) {
      last_row_with_feature_[std::min(index, scales_.size() - 1)] = row;
    }
    for (const std::uint32_t index : centred_) {
      if (last_row_with_feature_[index] != row) write(index, 0.0F);
    }
    return unknown;
  }

  /// Writes `row` with one value for each feature index. Returns the number of its nonzeros whose
  /// features are unknown.
  std::size_t write_dense(std::size_t row, std::span<float> values) const {
    // Unless the input already has the layout of the output, move each value to its index first.
    const float* unscaled = rows_.values(row).data();
    std::size_t unknown = 0;
    if (!has_same_columns_) {
      std::ranges::fill(values, 0.0F);
      const std::uint32_t* index = find_indices(row);
      for (const float value : rows_.values(row)) {
        if (*index != FeatureIndex::kNoIndex) {
          values[*index] = value;
        } else if (value != 0.0F) {
          ++unknown;
        }
        ++index;
      }
      unscaled = values.data();
    }

    // The leading features have individual scales. All other features share the last factor.
    const std::size_t individual = scales_.size() - 1;
    for (std::size_t j = 0; j < individual; ++j) {
      values[j] = (unscaled[j] - scales_[j].mean) * scales_[j].factor;
    }
    const float factor = scales_.back().factor;
    for (std::size_t j = individual; j < values.size(); ++j) values[j] = unscaled[j] * factor;
    return unknown;
  }

 private:
  /// Returns the feature indices of `row`, parallel to its values.
  [[nodiscard]] const std::uint32_t* find_indices(std::size_t row) const {
    return indices_.data() + (rows_.is_dense() ? 0 : rows_.offset(row));
  }
  [[nodiscard]] Encoding::Scale find_scale(std::size_t index) const {
    return scales_[std::min(index, scales_.size() - 1)];
  }

  /// Implements write_sparse() for a row that keeps all its entries, if all features have the same
  /// scale. The compiler vectorizes these loops.
  std::size_t write_all(std::size_t row, std::uint32_t* indices, std::span<float> values) const {
    std::copy_n(find_indices(row), values.size(), indices);
    std::ranges::transform(rows_.values(row), values.begin(),
                           [factor = scales_[0].factor](float value) { return value * factor; });
    return static_cast<std::size_t>(
        std::count(indices, indices + values.size(), FeatureIndex::kNoIndex));
  }

  /// Implements write_sparse() for a sparse row with unknown features, if all features have the
  /// same scale. The entry of an unknown feature is overwritten by the next entry.
  std::size_t write_known(std::size_t row, std::uint32_t* indices, std::span<float> values) const {
    const std::uint32_t* const found = find_indices(row);
    const std::span<const float> unscaled = rows_.values(row);
    const float factor = scales_[0].factor;
    for (std::size_t from = 0, to = 0; to < values.size(); ++from) {
      indices[to] = found[from];
      values[to] = unscaled[from] * factor;
      to += found[from] != FeatureIndex::kNoIndex ? 1U : 0U;  // A branch would be unpredictable.
    }
    return unscaled.size() - values.size();
  }

  /// Calls visit(index, value) for the entries of `row` that have an index, and counts the others.
  template <class Visit>
  std::size_t for_each_known(std::size_t row, const Visit& visit) const {
    const bool skips_zeros = rows_.is_dense();
    std::size_t unknown = 0;
    const std::uint32_t* next = find_indices(row);
    for (const float value : rows_.values(row)) {
      const std::uint32_t index = *next++;
      if (skips_zeros && value == 0.0F) continue;
      if (index != FeatureIndex::kNoIndex) {
        visit(index, value);
      } else {
        ++unknown;
      }
    }
    return unknown;
  }

  const RowMatrix& rows_;
  std::span<const Encoding::Scale> scales_;
  std::span<const std::uint32_t> centred_;
  Array<std::uint32_t> indices_;  ///< Parallel to rows_.all_features().
  bool has_same_columns_;         ///< True if `rows_` is dense, and column j has the index j.
  std::vector<std::size_t>
      last_row_with_feature_;  ///< By index: the last row that had the feature.
};

/// Builds the matrix of a RowSelection, from batches that may come in any order.
///
/// SGD needs a full shuffle, because files are often sorted. But writing each row straight to its
/// place would touch all pages of the matrix while all batches still exist. So the matrix is
/// divided into buckets by the leading bits of row_key(), each of which fills from its start, and
/// is sorted in the end (Rao 1961; Sandelius 1962).
/// Without a shuffle, each batch is its own bucket.
class MatrixWriter {
 public:
  /// Measures the rows of `selection`, and allocates their matrix in `store`.
  MatrixWriter(const RowSelection& selection, const Encoding& encoding, RowStore& store,
               const EncodeOptions& options)
      : selection_(selection), encoding_(encoding), options_(options) {
    for (std::uint32_t index = 0; index < encoding.scales.size(); ++index) {
      if (encoding.scales[index].mean != 0.0F) centred_.push_back(index);
    }

    lay_out_buckets();
    matrix_ = store.allocate({.rows = selection.row_count(),
                              .entries = bucket_starts_.back().entry,
                              .dense_columns = columns_});
    if (!is_dense()) matrix_.starts().back() = matrix_.entry_count();

    // Short rows fill many small buckets at once. With huge pages, the first row of each bucket
    // would commit much memory long before it is needed.
    if (!has_long_rows_) {
      advise_pages(std::as_bytes(matrix_.all_values()), MADV_NOHUGEPAGE);
      if (!is_dense()) advise_pages(std::as_bytes(matrix_.all_features()), MADV_NOHUGEPAGE);
    }
  }

  /// Encodes the selected rows of the batch `index` into the matrix. To shuffle the rows, a hash of
  /// each row's number selects a bucket, which is a range of the matrix that finish() later sorts
  /// by that hash. Calls for different batches may run concurrently.
  void add(std::size_t index) {
    if (selection_.row_count() == 0) return;
    RowEncoder encoder(selection_.batches()[index].rows, encoding_, centred_);

    // Reserve a range in each bucket, which this thread can then fill without a lock.
    std::vector<Position> positions = claim_space(index, bucket_cursors_);

    std::uint64_t unknown = 0;
    std::uint64_t nonzeros = 0;
    selection_.for_each_row(index, [&](const RowBatch&, std::size_t row, std::uint64_t number) {
      Position& at = positions[find_bucket(number)];
      const std::span values = matrix_.all_values().subspan(at.entry, find_length(index, row));
      if (!has_long_rows_) prefault_pages_ahead(at.entry, values.size());

      if (is_dense()) {
        unknown += encoder.write_dense(row, values);
        nonzeros += has_zeros_ ? count_nonzeros(values) : columns_;
      } else {
        matrix_.starts()[at.row] = at.entry;
        unknown += encoder.write_sparse(row, matrix_.all_features().data() + at.entry, values);
      }

      // finish() needs the row's number to sort the bucket and to match the labels.
      if (shuffles_) row_numbers_[at.row] = number;
      at = at + Position{.row = 1, .entry = values.size()};
    });

    unknown_entries_ += unknown;
    dense_nonzeros_ += nonzeros;
  }

  [[nodiscard]] std::uint64_t unknown_entries() const { return unknown_entries_; }

  /// Completes the shuffle, and returns the rows with their labels. `labels` is in the order of the
  /// selection. REQUIRES: add() has been called for each batch.
  [[nodiscard]] TrainingRows finish(RowLabels labels) && {
    if (shuffles_) {
      // Sorting short rows copies their bucket. Limit the threads, so that these copies take about
      // 1/16 of the matrix. Long rows are sorted in place.
      const auto max_threads =
          static_cast<unsigned>(std::max<std::size_t>(2, buckets_per_batch_ / 16));
      const unsigned threads =
          has_long_rows_ ? options_.threads : std::min(options_.threads, max_threads);
      parallel_for(buckets_per_batch_, threads, [this](std::size_t i) {
        sort_bucket(bucket_starts_[i], bucket_starts_[i + 1]);
      });
      labels = labels.select_rows(row_numbers_.span(), options_.threads);
    }

    if (options_.split == DataSplit::kTrain) {
      labels.set_mean_weight(encoding_.mean_weight, encoding_.mean_squared_weight);
    }
    if (is_dense()) matrix_.set_nonzero_count(dense_nonzeros_);
    return {std::move(matrix_), std::move(labels), encoding_.index.size()};
  }

 private:
  /// A place in the matrix, or the distance between two places.
  struct Position {
    std::uint64_t row = 0;
    std::uint64_t entry = 0;
    Position operator+(Position other) const { return {row + other.row, entry + other.entry}; }
  };

  [[nodiscard]] bool is_dense() const { return columns_ > 0; }

  /// Computes where each bucket starts in the matrix.
  void lay_out_buckets() {
    const std::size_t batch_count = selection_.batches().size();
    std::vector<Position> sizes(shuffles_ ? buckets_per_batch_ : batch_count);
    parallel_for(batch_count, options_.threads, [&](std::size_t batch) {
      measure_rows(batch);
      claim_space(batch, sizes);
    });

    bucket_starts_.assign(1, Position());
    for (const Position size : sizes) bucket_starts_.push_back(bucket_starts_.back() + size);
    bucket_cursors_ = bucket_starts_;
  }

  /// Returns the number of nonzeros by which the dense or the sparse layout is chosen. Excluding
  /// the features that --min-count drops takes a pass over all rows. That pass is skipped if the
  /// rows are sparse even with these features.
  [[nodiscard]] std::uint64_t estimate_nonzeros() const {
    const FeatureIndex& index = encoding_.index;
    const std::uint64_t all = selection_.nonzero_count();
    if (!encoding_.drops_features || !is_dense_enough(all, selection_.row_count(), index.size())) {
      return all;
    }

    const auto count = [&](std::uint64_t& kept, const RowBatch& batch, std::size_t row,
                           std::uint64_t /*number*/) {
      batch.rows.for_each_nonzero(row, [&](std::uint32_t id, float /*value*/) {
        kept += index.to_index(id) != FeatureIndex::kNoIndex ? 1U : 0U;
      });
    };
    const auto counts = selection_.fold_ranges<std::uint64_t>(options_.threads, count);
    return std::reduce(counts.begin(), counts.end());
  }

  /// Returns the number of buckets for shuffling `entries` values. It is a compromise: small
  /// buckets are sorted within the CPU cache, but writing to very many buckets at once is slow.
  [[nodiscard]] std::size_t count_buckets(std::uint64_t entries) const {
    constexpr std::uint64_t kMinEntries = 1 << 16;
    constexpr std::uint64_t kMaxEntries = 1 << 22;
    constexpr std::uint64_t kUsualBuckets = 128;
    if (has_long_rows_) return 1 + selection_.row_count() * columns_ / (2 * kMaxEntries);

    // Use kUsualBuckets, unless a bucket would have under kMinEntries or over kMaxEntries values.
    return 1 + std::max(std::min(entries / kMinEntries, kUsualBuckets), entries / kMaxEntries);
  }

  /// Returns the bucket of the row `number`, counted from the first bucket of its batch.
  [[nodiscard]] std::size_t find_bucket(std::uint64_t number) const {
    // This is ⌊key / 2⁶⁴ · buckets⌋, from the upper half of the key,
    // so buckets ascend with the keys.
    return (row_key(number) >> 32U) * buckets_per_batch_ >> 32U;
  }

  /// Fills lengths_[index] if encoding may change the lengths of that batch's rows.
  void measure_rows(std::size_t index) {
    const RowMatrix& rows = selection_.batches()[index].rows;
    const bool keeps_entries = options_.split == DataSplit::kTrain && !encoding_.drops_features &&
                               centred_.empty() && !rows.is_dense();
    if (is_dense() || keeps_entries || selection_.row_count() == 0) return;

    const RowEncoder encoder(rows, encoding_, centred_);
    lengths_[index].resize(rows.row_count());
    selection_.for_each_row(index, [&](const RowBatch&, std::size_t row, std::uint64_t) {
      lengths_[index][row] = static_cast<std::uint32_t>(encoder.count_entries(row));
    });
  }

  /// Returns the number of entries that `row` of the batch `index` has after encoding.
  [[nodiscard]] std::size_t find_length(std::size_t index, std::size_t row) const {
    if (is_dense()) return columns_;
    return lengths_[index].empty() ? selection_.batches()[index].rows.values(row).size()
                                   : lengths_[index][row];
  }

  /// Reserves space for the rows of the batch `index`, by advancing the `ends` of their buckets.
  /// Returns the start of the reserved range in each of these buckets.
  std::vector<Position> claim_space(std::size_t index, std::span<Position> ends) {
    std::vector<Position> sizes(buckets_per_batch_);
    selection_.for_each_row(index, [&](const RowBatch&, std::size_t row, std::uint64_t number) {
      Position& size = sizes[find_bucket(number)];
      size = size + Position{.row = 1, .entry = find_length(index, row)};
    });

    // A shuffle spreads each batch over all buckets. Otherwise, each batch has its own bucket.
    const std::size_t first_bucket = shuffles_ ? 0 : index;
    std::vector<Position> starts(sizes.size());
    const std::lock_guard lock(mutex_);
    for (std::size_t i = 0; i < sizes.size(); ++i) {
      starts[i] = ends[first_bucket + i];
      ends[first_bucket + i] = starts[i] + sizes[i];
    }
    return starts;
  }

  /// Asks the kernel for the pages of the next kStep entries, if the entries [first, first + count)
  /// reach a multiple of kStep. Faulting pages in one by one would take longer than filling them.
  void prefault_pages_ahead(std::size_t first, std::size_t count) const {
    constexpr std::size_t kStep = 8192;
    const std::size_t boundary = (first + count) / kStep * kStep;
    if (boundary <= first) return;

    const std::size_t size = std::min(kStep, matrix_.entry_count() - boundary);
    advise_pages(std::as_bytes(matrix_.all_values().subspan(boundary, size)), MADV_POPULATE_WRITE);
    if (!is_dense()) {
      advise_pages(std::as_bytes(matrix_.all_features().subspan(boundary, size)),
                   MADV_POPULATE_WRITE);
    }
  }

  /// A row of a bucket.
  struct Row {
    std::uint64_t key;
    std::uint64_t number;
    std::size_t first;  ///< The offset of its first entry from the start of the bucket.
    std::size_t length;
  };

  /// Moves the dense rows that begin at `values` into the order of `rows`, by following the cycles
  /// of the permutation.
  void reorder_in_place(std::span<Row> rows, float* values) const {
    std::vector<float> held(columns_);
    for (std::size_t start = 0; start < rows.size() * columns_; start += columns_) {
      if (rows[start / columns_].first == start) continue;

      // Set the row at `start` aside. Then fill each gap with the row that belongs there, which
      // opens the next gap, until the cycle ends with the row that was set aside.
      std::copy_n(values + start, columns_, held.data());
      std::size_t to = start;
      do {
        Row& wanted = rows[to / columns_];
        const std::size_t from = wanted.first;
        wanted.first = to;
        std::copy_n(from == start ? held.data() : values + from, columns_, values + to);
        to = from;
      } while (to != start);
    }
  }

  /// Returns the rows of the bucket [begin, end) in the order of their shuffle keys.
  [[nodiscard]] std::vector<Row> list_rows_by_key(Position begin, Position end) const {
    std::vector<Row> rows;
    rows.reserve(end.row - begin.row);
    for (std::uint64_t row = begin.row; row < end.row; ++row) {
      rows.push_back({.key = row_key(row_numbers_[row]),
                      .number = row_numbers_[row],
                      .first = matrix_.offset(row) - begin.entry,
                      .length = matrix_.values(row).size()});
    }

    // The keys are random, so the branches of std::sort would be mispredicted half of the time.
    boost::sort::pdqsort_branchless(rows.begin(), rows.end(),
                                    [](const Row& a, const Row& b) { return a.key < b.key; });
    return rows;
  }

  /// Completes the shuffle within the rows [begin, end) of the matrix, by sorting them
  /// by the hashes of their row numbers. Calls for different buckets (ranges of rows)
  /// may run concurrently.
  void sort_bucket(Position begin, Position end) {
    std::vector<Row> rows = list_rows_by_key(begin, end);

    // Move the values, and for sparse rows also the feature indices. Long rows are always dense and
    // so of equal length, which lets them move without a copy of the bucket.
    const auto reorder_from_copy = [&]<class T>(std::span<T> all) {
      T* next = all.data() + begin.entry;
      const std::vector<T> unsorted(next, all.data() + end.entry);
      for (const Row& row : rows) next = std::copy_n(unsorted.data() + row.first, row.length, next);
    };
    if (has_long_rows_) {
      reorder_in_place(rows, matrix_.all_values().data() + begin.entry);
    } else {
      reorder_from_copy(matrix_.all_values());
    }
    if (!is_dense()) reorder_from_copy(matrix_.all_features());

    // Record the number and the offset of each row at its new place.
    Position at = begin;
    for (const Row& row : rows) {
      row_numbers_[at.row] = row.number;
      // The first offset is unchanged, and the thread of the previous bucket may be reading it.
      if (!is_dense() && at.row > begin.row) matrix_.starts()[at.row] = at.entry;
      at = at + Position{.row = 1, .entry = row.length};
    }
  }

  // Fixed after construction.
  const RowSelection& selection_;
  const Encoding& encoding_;
  EncodeOptions options_;
  bool shuffles_ = options_.split == DataSplit::kTrain && !options_.is_shuffled;
  std::uint64_t nonzeros_ = estimate_nonzeros();
  /// The width of the matrix if it is dense, and otherwise 0.
  std::size_t columns_ = is_dense_enough(nonzeros_, selection_.row_count(), encoding_.index.size())
                             ? encoding_.index.size()
                             : 0;
  /// Long dense rows are sorted quickly even outside the CPU cache, so they get large buckets.
  bool has_long_rows_ = columns_ >= 256;
  /// The number of buckets over which the rows of one batch are spread.
  std::size_t buckets_per_batch_ = shuffles_ ? count_buckets(nonzeros_) : 1;
  bool has_zeros_ = nonzeros_ < selection_.row_count() * columns_;
  std::vector<std::uint32_t> centred_;
  /// The encoded length of each row, by batch. Empty for a batch that measure_rows() skips.
  std::vector<std::vector<std::uint32_t>> lengths_{selection_.batches().size()};
  std::vector<Position> bucket_starts_;  ///< The start of each bucket, and the end of the last.

  /// Guards `bucket_cursors_`. Each thread writes only to the places that it has claimed.
  std::mutex mutex_;
  std::vector<Position> bucket_cursors_;  ///< The start of the unclaimed space of each bucket.
  RowMatrix matrix_;
  /// The number in the selection of each row of matrix_.
  Array<std::size_t> row_numbers_{shuffles_ ? selection_.row_count() : 0};
  std::atomic<std::uint64_t> unknown_entries_{0};
  std::atomic<std::uint64_t> dense_nonzeros_{0};
};

}  // namespace

// Converts `batches` from the ids, values and labels of the input to those that the learner reads.
// Returns the rows that options.holdout sets aside for testing separately from the others.
Result<EncodedRows> encode_rows(Batches batches, const Encoding& encoding, RowStore& store,
                                const EncodeOptions& options) {
  const RowSelection kept(batches, options.holdout, DataSplit::kTrain, options.first_row,
                          options.threads);
  const RowSelection held_out(batches, options.holdout, DataSplit::kTest, options.first_row,
                              options.threads);

  // Encode the labels first, and then free all parts of the batches but their names and matrices.
  auto kept_labels = encode_labels(kept, encoding.labels, options.threads);
  if (!kept_labels) return std::unexpected(kept_labels.error());
  auto held_out_labels = encode_labels(held_out, encoding.labels, options.threads);
  if (!held_out_labels) return std::unexpected(held_out_labels.error());
  for (RowBatch& batch : batches) {
    batch = {.name = std::move(batch.name), .rows = std::move(batch.rows)};
  }

  // Encode the matrices. Freeing each batch at once avoids holding all rows twice.
  MatrixWriter held_out_writer(held_out, encoding, store,
                               {.split = DataSplit::kTest, .threads = options.threads});
  MatrixWriter kept_writer(kept, encoding, store, options);
  parallel_for(batches.size(), options.threads, [&](std::size_t i) {
    kept_writer.add(i);
    held_out_writer.add(i);
    if (options.progress != nullptr) options.progress->laid_out_rows += batches[i].row_count();
    batches[i].rows = {};
  });

  // The encoding was derived from the training rows, so it must cover their features and labels.
  const bool is_train = options.split == DataSplit::kTrain;
  const bool has_new_features = kept_writer.unknown_entries() > 0 && !encoding.drops_features;
  if (is_train && (has_new_features || !kept_labels->unseen().empty())) {
    return file_error(batches.front().name,
                      "has features or labels that no training row had when the run began");
  }

  // Count the entries of test rows whose features the model lacks.
  const std::uint64_t unknown =
      held_out_writer.unknown_entries() + (is_train ? 0 : kept_writer.unknown_entries());
  EncodedRows encoded{.rows = std::move(kept_writer).finish(std::move(*kept_labels)),
                      .held_out = std::move(held_out_writer).finish(std::move(*held_out_labels)),
                      .unknown_entries = unknown};
  if (options.progress != nullptr) options.progress->laid_out_rows = 0;
  return encoded;
}

}  // namespace hogwild::sgd
