#include "sgd/data/training/encoding.hpp"

#include <sys/mman.h>

#include <algorithm>
#include <atomic>
#include <boost/sort/pdqsort/pdqsort.hpp>
#include <mutex>
#include <span>
#include <utility>

#include "sgd/base/parallel.hpp"

namespace hogwild::sgd {
namespace {

/// Converts the rows of one batch. Thread safety: not thread-safe.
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

    std::size_t count = centred_.size();
    for_each_known(row, [&](std::uint32_t index, float /*value*/) {
      count += find_scale(index).mean == 0.0F ? 1U : 0U;
    });
    return count;
  }

  /// Writes the entries of `row`, and returns the number of values that it has dropped.
  std::size_t write_sparse(std::size_t row, std::uint32_t* indices, std::span<float> values) {
    if (const auto unscaled = rows_.values(row);
        scales_.size() == 1 && unscaled.size() == values.size()) {
      // This is the usual case for text, and the compiler vectorizes it.
      std::copy_n(find_indices(row), values.size(), indices);
      std::ranges::transform(unscaled, values.begin(),
                             [factor = scales_[0].factor](float value) { return value * factor; });
      return static_cast<std::size_t>(
          std::count(indices, indices + values.size(), FeatureIndex::kNoIndex));
    }
    if (scales_.size() == 1 && !rows_.is_dense()) return write_known(row, indices, values);

    std::size_t count = 0;
    const auto write = [&](std::uint32_t index, float value) {
      const auto [mean, factor] = find_scale(index);
      indices[count] = index;
      values[count++] = (value - mean) * factor;
    };
    const std::size_t unknown = for_each_known(row, write);
    if (count == values.size()) return unknown;
    last_row_.resize(scales_.size(), SIZE_MAX);
    for (const std::size_t index : std::span(indices, count)) {
      last_row_[std::min(index, scales_.size() - 1)] = row;
    }
    for (const std::uint32_t index : centred_) {
      if (last_row_[index] != row) write(index, 0.0F);
    }
    return unknown;
  }

  /// Writes one value for each index, and returns the number of values that it has dropped.
  std::size_t write_dense(std::size_t row, std::span<float> values) const {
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
    const std::size_t individual = scales_.size() - 1;
    for (std::size_t j = 0; j < individual; ++j) {
      values[j] = (unscaled[j] - scales_[j].mean) * scales_[j].factor;
    }
    const float factor = scales_.back().factor;
    for (std::size_t j = individual; j < values.size(); ++j) values[j] = unscaled[j] * factor;
    return unknown;
  }

 private:
  [[nodiscard]] const std::uint32_t* find_indices(std::size_t row) const {
    return indices_.data() + (rows_.is_dense() ? 0 : rows_.offset(row));
  }
  [[nodiscard]] Encoding::Scale find_scale(std::size_t index) const {
    return scales_[std::min(index, scales_.size() - 1)];
  }

  /// Does the work of write_sparse() for a sparse row whose features all have the same scale.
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
    for (const std::uint32_t* next = find_indices(row); const float value : rows_.values(row)) {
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
  bool has_same_columns_;
  std::vector<std::size_t> last_row_;  ///< By index: the last row that had the feature.
};

/// Builds the matrix of a RowSelection, from batches that may come in any order.
///
/// SGD needs a full shuffle, because files are often sorted. But writing each row straight to its
/// place would touch all pages of the matrix while all batches still exist. So the matrix is
/// divided into buckets by the leading bits of row_key(), each of which fills from its start, and
/// is sorted in the end (Rao 1961; Sandelius 1962). Without a shuffle, each batch is its own
/// bucket.
class MatrixWriter {
 public:
  MatrixWriter(const RowSelection& selection, const Encoding& encoding, RowStore& store,
               const EncodeOptions& options)
      : selection_(selection), encoding_(encoding), options_(options) {
    for (std::uint32_t index = 0; index < encoding.scales.size(); ++index) {
      if (encoding.scales[index].mean != 0.0F) centred_.push_back(index);
    }
    begin_.resize((shuffles_ ? spread_ : selection.batches().size()) + 1);
    parallel_for(selection.batches().size(), options.threads, [this](std::size_t batch) {
      measure_rows(batch);
      claim(batch, begin_);
    });
    for (Position end; Position & each : begin_) each = std::exchange(end, end + each);
    next_ = begin_;
    matrix_ = store.allocate({selection.row_count(), begin_.back().entry, columns_});
    if (columns_ == 0) matrix_.starts().back() = matrix_.entry_count();
    if (has_long_rows_) return;
    // A huge page at the front of each small bucket would take much memory long before it is
    // needed.
    advise_pages(std::as_bytes(matrix_.all_values()), MADV_NOHUGEPAGE);
    if (columns_ == 0) advise_pages(std::as_bytes(matrix_.all_features()), MADV_NOHUGEPAGE);
  }

  /// Converts the selected rows of the batch `index`. Calls may overlap.
  void add(std::size_t index) {
    if (selection_.row_count() == 0) return;
    RowEncoder encoder(selection_.batches()[index].rows, encoding_, centred_);
    std::vector<Position> positions = claim(index, next_);
    std::uint64_t unknown = 0;
    std::uint64_t nonzeros = 0;
    selection_.for_each_row(index, [&](const RowBatch&, std::size_t row, std::uint64_t number) {
      Position& at = positions[find_bucket(number)];
      const std::span values = matrix_.all_values().subspan(at.entry, find_length(index, row));
      if (!has_long_rows_) populate_ahead(at.entry, values.size());
      if (columns_ > 0) {
        unknown += encoder.write_dense(row, values);
        nonzeros += has_zeros_ ? count_nonzeros(values) : columns_;
      } else {
        matrix_.starts()[at.row] = at.entry;
        unknown += encoder.write_sparse(row, matrix_.all_features().data() + at.entry, values);
      }
      if (shuffles_) numbers_[at.row] = number;
      at = at + Position{1, values.size()};
    });
    unknown_entries_ += unknown;
    dense_nonzeros_ += nonzeros;
  }

  [[nodiscard]] std::uint64_t unknown_entries() const { return unknown_entries_; }

  /// Returns the rows, which have the `labels` in the order of the selection.
  [[nodiscard]] TrainingRows finish(RowLabels labels) && {
    if (shuffles_) {
      // Each thread copies one bucket, and together they should take little more memory.
      const auto max_threads = static_cast<unsigned>(std::max<std::size_t>(2, spread_ / 16));
      parallel_for(spread_,
                   has_long_rows_ ? options_.threads : std::min(options_.threads, max_threads),
                   [this](std::size_t i) { sort_bucket(begin_[i], begin_[i + 1]); });
      labels = labels.select_rows(numbers_.span());
    }
    if (options_.split == DataSplit::kTrain) {
      labels.set_mean_weight(encoding_.mean_weight, encoding_.mean_squared_weight);
    }
    if (columns_ > 0) matrix_.set_nonzero_count(dense_nonzeros_);
    return {std::move(matrix_), std::move(labels), encoding_.index.size()};
  }

 private:
  /// A place in the matrix, or the distance between two places.
  struct Position {
    std::uint64_t row = 0;
    std::uint64_t entry = 0;
    Position operator+(Position other) const { return {row + other.row, entry + other.entry}; }
  };

  /// Returns the nonzeros that decide the layout. Finding those of dropped features takes a pass,
  /// so they are only left out if the rows would otherwise count as dense.
  [[nodiscard]] std::uint64_t estimate_nonzeros() const {
    const FeatureIndex& index = encoding_.index;
    const std::uint64_t all = selection_.nonzero_count();
    if (!encoding_.drops_features || !is_dense_enough(all, selection_.row_count(), index.size())) {
      return all;
    }

    std::uint64_t kept = 0;
    selection_.for_each_row([&](const RowBatch& batch, std::size_t row, std::uint64_t /*number*/) {
      batch.rows.for_each_nonzero(row, [&](std::uint32_t id, float /*value*/) {
        kept += index.to_index(id) != FeatureIndex::kNoIndex ? 1U : 0U;
      });
    });
    return kept;
  }

  /// Small buckets are sorted within the CPU cache, but writing to very many at once is slow.
  [[nodiscard]] std::size_t count_buckets(std::uint64_t entries) const {
    constexpr std::uint64_t kMinEntries = 1 << 16;
    constexpr std::uint64_t kMaxEntries = 1 << 22;
    constexpr std::uint64_t kUsualBuckets = 128;
    if (has_long_rows_) return 1 + selection_.row_count() * columns_ / (2 * kMaxEntries);
    return 1 + std::max(std::min(entries / kMinEntries, kUsualBuckets), entries / kMaxEntries);
  }

  /// Returns the bucket of the row `number`, counted from the first bucket of its batch.
  [[nodiscard]] std::size_t find_bucket(std::uint64_t number) const {
    return (row_key(number) >> 32U) * spread_ >> 32U;
  }

  /// Fills lengths_[index] if encoding may change the lengths of that batch's rows.
  void measure_rows(std::size_t index) {
    const RowMatrix& rows = selection_.batches()[index].rows;
    const bool keeps_entries = options_.split == DataSplit::kTrain && !encoding_.drops_features &&
                               centred_.empty() && !rows.is_dense();
    if (columns_ > 0 || keeps_entries || selection_.row_count() == 0) return;
    const RowEncoder encoder(rows, encoding_, centred_);
    lengths_[index].resize(rows.row_count());
    selection_.for_each_row(index, [&](const RowBatch&, std::size_t row, std::uint64_t) {
      lengths_[index][row] = static_cast<std::uint32_t>(encoder.count_entries(row));
    });
  }

  [[nodiscard]] std::size_t find_length(std::size_t index, std::size_t row) const {
    if (columns_ > 0) return columns_;
    return lengths_[index].empty() ? selection_.batches()[index].rows.values(row).size()
                                   : lengths_[index][row];
  }

  /// Advances the `ends` of the buckets by the rows of the batch `index`. Returns their old values.
  std::vector<Position> claim(std::size_t index, std::span<Position> ends) {
    std::vector<Position> claims(spread_);
    selection_.for_each_row(index, [&](const RowBatch&, std::size_t row, std::uint64_t number) {
      Position& size = claims[find_bucket(number)];
      size = size + Position{1, find_length(index, row)};
    });
    const std::lock_guard lock(mutex_);
    for (std::size_t bucket = shuffles_ ? 0 : index; Position & each : claims) {
      each = std::exchange(ends[bucket], ends[bucket] + each);
      ++bucket;
    }
    return claims;
  }

  /// Requests the next pages if `count` entries from `first` on cross a boundary. Faulting pages in
  /// one by one would take longer than filling them.
  void populate_ahead(std::size_t first, std::size_t count) const {
    constexpr std::size_t kStep = 8192;
    const std::size_t boundary = (first + count) / kStep * kStep;
    if (boundary <= first) return;
    const std::size_t size = std::min(kStep, matrix_.entry_count() - boundary);
    advise_pages(std::as_bytes(matrix_.all_values().subspan(boundary, size)), MADV_POPULATE_WRITE);
    if (columns_ == 0) {
      advise_pages(std::as_bytes(matrix_.all_features().subspan(boundary, size)),
                   MADV_POPULATE_WRITE);
    }
  }

  /// A row of a bucket.
  struct Row {
    std::uint64_t key;
    std::uint64_t number;
    std::size_t first;  ///< Counted from the start of the bucket.
    std::size_t length;
  };

  /// Moves the dense rows that begin at `values` into the order of `rows`, by following the cycles
  /// of the permutation.
  void reorder_in_place(std::span<Row> rows, float* values) const {
    std::vector<float> held(columns_);
    for (std::size_t start = 0; start < rows.size() * columns_; start += columns_) {
      if (rows[start / columns_].first == start) continue;
      std::copy_n(values + start, columns_, held.data());
      std::size_t to = start;
      do {
        const std::size_t from = std::exchange(rows[to / columns_].first, to);
        std::copy_n(from == start ? held.data() : values + from, columns_, values + to);
        to = from;
      } while (to != start);
    }
  }

  void sort_bucket(Position begin, Position end) {
    std::vector<Row> rows;
    rows.reserve(end.row - begin.row);
    for (std::uint64_t row = begin.row; row < end.row; ++row) {
      rows.push_back({row_key(numbers_[row]), numbers_[row], matrix_.offset(row) - begin.entry,
                      matrix_.values(row).size()});
    }
    // The keys are random, so the branches of std::sort would be mispredicted half of the time.
    boost::sort::pdqsort_branchless(rows.begin(), rows.end(),
                                    [](const Row& a, const Row& b) { return a.key < b.key; });

    const auto reorder = [&]<class T>(std::span<T> all) {
      T* next = all.data() + begin.entry;
      const std::vector<T> unsorted(next, all.data() + end.entry);
      for (const Row& row : rows) next = std::copy_n(unsorted.data() + row.first, row.length, next);
    };
    if (has_long_rows_) {
      reorder_in_place(rows, matrix_.all_values().data() + begin.entry);
    } else {
      reorder(matrix_.all_values());
    }
    if (columns_ == 0) reorder(matrix_.all_features());
    for (Position at = begin; const Row& row : rows) {
      numbers_[at.row] = row.number;
      // The first offset stays as it is, and the thread of the previous bucket reads it.
      if (columns_ == 0 && at.row > begin.row) matrix_.starts()[at.row] = at.entry;
      at = at + Position{1, row.length};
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
  std::size_t spread_ = shuffles_ ? count_buckets(nonzeros_) : 1;
  bool has_zeros_ = nonzeros_ < selection_.row_count() * columns_;
  std::vector<std::uint32_t> centred_;
  std::vector<std::vector<std::uint32_t>> lengths_{selection_.batches().size()};
  std::vector<Position> begin_;  ///< The start of each bucket, and the end of the last.

  /// Guards `next_`. Each thread writes only to the places that it has claimed.
  std::mutex mutex_;
  std::vector<Position> next_;
  RowMatrix matrix_;
  /// The number in the selection of each row of matrix_.
  Array<std::size_t> numbers_{shuffles_ ? selection_.row_count() : 0};
  std::atomic<std::uint64_t> unknown_entries_{0};
  std::atomic<std::uint64_t> dense_nonzeros_{0};
};

}  // namespace

Result<EncodedRows> encode_rows(Batches batches, const Encoding& encoding, RowStore& store,
                                const EncodeOptions& options) {
  const RowSelection kept(batches, options.holdout, DataSplit::kTrain, options.first_row);
  const RowSelection held_out(batches, options.holdout, DataSplit::kTest, options.first_row);
  auto labels = encode_labels(kept, encoding.labels);
  if (!labels) return std::unexpected(labels.error());
  auto held_out_labels = encode_labels(held_out, encoding.labels);
  if (!held_out_labels) return std::unexpected(held_out_labels.error());
  for (RowBatch& batch : batches) {
    batch = {.name = std::move(batch.name), .rows = std::move(batch.rows)};
  }

  MatrixWriter held_out_writer(held_out, encoding, store,
                               {.split = DataSplit::kTest, .threads = options.threads});
  MatrixWriter writer(kept, encoding, store, options);
  parallel_for(batches.size(), options.threads, [&](std::size_t i) {
    writer.add(i);
    held_out_writer.add(i);
    if (options.progress != nullptr) options.progress->laid_out_rows += batches[i].row_count();
    batches[i].rows = {};
  });

  const bool is_train = options.split == DataSplit::kTrain;
  const bool has_new_features = writer.unknown_entries() > 0 && !encoding.drops_features;
  if (is_train && (has_new_features || !labels->unseen().empty())) {
    return file_error(batches.front().name,
                      "has features or labels that no training row had when the run began");
  }

  const std::uint64_t unknown =
      held_out_writer.unknown_entries() + (is_train ? 0 : writer.unknown_entries());
  EncodedRows encoded{std::move(writer).finish(std::move(*labels)),
                      std::move(held_out_writer).finish(std::move(*held_out_labels)), unknown};
  if (options.progress != nullptr) options.progress->laid_out_rows = 0;
  return encoded;
}

}  // namespace hogwild::sgd
