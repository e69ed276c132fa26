#pragma once

// SGD needs a full shuffle, because input files are often sorted, and because the exact passes use
// the first rows as a random sample. The rows are therefore sorted by a hash of their row number.
// Writing each row directly to its final position would cause random writes across the whole
// result, which is far too slow on a disk. Instead, the rows go through a two-step distribution
// sort (Rao, 1961; Sandelius, 1962):
//
//   1. Consecutive rows form a *run*. Each row becomes a record with its key, labels and entries.
//      Within its run, the record is placed in the *bucket* selected by its key's leading bits.
//   2. Each bucket is collected from all runs, sorted, and written to its range of the result.
//
// A thread works on one run or one bucket at a time, and the size of each is about the square root
// of the total size. Each step frees its input as it proceeds; the second step frees *stripes* of
// adjacent buckets. The same code is used for rows in memory, where a bucket fits in the CPU cache.
//
// Shuffling only within parts of the input would save one pass over the disk. However, if the input
// were sorted, a part would not be a random sample, and the order would depend on the part size.

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <mutex>
#include <span>
#include <vector>

#include "sgd/rows/dataset/labels.hpp"
#include "sgd/rows/dataset/row_store.hpp"
#include "sgd/rows/io/progress.hpp"

namespace hogwild::sgd {

/// The number of elements that a set of rows occupies in each array. Also used for offsets into
/// these arrays.
struct RowExtent {
  std::uint64_t rows = 0;
  std::uint64_t entries = 0;
  std::uint64_t positives = 0;  ///< See RowLabels::positives().

  RowExtent& operator+=(const RowExtent& more) {
    rows += more.rows;
    entries += more.entries;
    positives += more.positives;
    return *this;
  }
};

/// Describes which fields are present in the records of a RowSorter.
struct RecordFormat {
  /// The number of header words in a record: the two halves of the key, the number of entries, and
  /// either the target or the number of positives. The header is followed by the sample weight, the
  /// group, the positives, the feature indices and the values. Each element is one 32-bit word.
  static constexpr std::size_t kHeadWords = 4;

  std::size_t dense_columns = 0;  ///< The number of columns in a dense row, or 0 for sparse rows.
  /// True if each row has a list of positive outputs, and false if it has a single target.
  bool has_positives = false;
  bool has_weights = false;
  bool has_groups = false;

  /// Returns the number of words needed to store the records of the rows in `extent`.
  [[nodiscard]] std::uint64_t count_words(const RowExtent& extent) const {
    const std::uint64_t row_words = kHeadWords + (has_weights ? 1 : 0) + (has_groups ? 1 : 0);
    return row_words * extent.rows + extent.positives +
           (dense_columns > 0 ? 1 : 2) * extent.entries;
  }
};

/// Specifies the sizes of the runs and buckets in a sort, and how many may be processed
/// concurrently.
struct SortPlan {
  std::uint64_t piece_bytes = 0;
  unsigned threads = 1;

  [[nodiscard]] std::size_t count_pieces(std::uint64_t bytes) const {
    return 1 + bytes / piece_bytes;
  }
};

/// Plans how to sort `total_bytes` of records using `memory_bytes` and up to `threads` threads.
[[nodiscard]] SortPlan plan_sort(std::uint64_t total_bytes, std::uint64_t memory_bytes,
                                 unsigned threads);

/// The result of a RowSorter.
struct SortedRows {
  RowMatrix matrix{};  ///< The sorted rows. In a dense matrix, all values count as nonzeros.
  LabelArrays labels{};
  Array<std::uint8_t> hash_cache{};  ///< See TrainingRows::cached_hash().
};

/// Sorts rows by their 64-bit keys, which must be distinct and uniformly distributed. The result
/// depends only on the rows and their keys.
/// Thread safety: different runs may be written concurrently.
class RowSorter {
 public:
  /// Writes one run in two passes. Call count() for each row, then allocate(), and then add() for
  /// the same rows.
  class RunWriter {
   public:
    /// The destination for the entries of one row.
    struct Entries {
      std::uint32_t* indices;  ///< The feature indices; unused for dense rows.
      std::span<float> values;
    };

    RunWriter(RowSorter& sorter, std::size_t run)
        : sorter_(sorter), run_(run), sizes_(sorter.bucket_count_) {}

    /// Records the size of a row with the given number of `entries`. The row's labels are at index
    /// `row` in `labels`.
    void count(std::uint64_t key, std::size_t entries, const RowLabels& labels, std::size_t row);
    /// Allocates space for the counted rows. Throws the same exceptions as RowStore::allocate().
    void allocate();
    /// Writes a row that was passed to count(). The caller must fill in its entries.
    [[nodiscard]] Entries add(std::uint64_t key, std::size_t entries, const RowLabels& labels,
                              std::size_t row);

   private:
    RowSorter& sorter_;
    std::size_t run_;
    std::vector<RowExtent> sizes_;         ///< The size of each bucket.
    std::vector<std::uint32_t*> cursors_;  ///< The next write position in each bucket.
  };

  /// Creates a sorter for about `expected_bytes` of records. The records are stored in `scratch`,
  /// which must outlive the sorter.
  RowSorter(const RecordFormat& format, std::size_t run_count, std::size_t bucket_count,
            std::uint64_t expected_bytes, RowStore& scratch);

  /// Returns all rows, sorted by key. Allocates them in `store`, and advances `progress` by the
  /// number of rows. Throws the same exceptions as RowStore::allocate().
  /// REQUIRES: all runs have been written.
  [[nodiscard]] SortedRows finish(RowStore& store, unsigned threads, ProgressMeter* progress) &&;

 private:
  /// The records that one run contributes to one stripe.
  struct StripePart {
    std::shared_ptr<StoredBlock> block;
    std::uint32_t* words = nullptr;
  };
  /// A group of adjacent buckets whose records share a few large blocks. Freeing many small ranges
  /// instead would be slow on a disk, and would never release a whole huge page.
  struct Stripe {
    std::vector<StripePart> parts;     ///< One part for each run.
    std::uint64_t expected_bytes = 0;  ///< Estimated size of the parts not yet allocated.
    std::shared_ptr<StoredBlock> last_block{};
    std::size_t free_bytes = 0;  ///< Unused space in `last_block`.
  };
  struct KeyedRecord {
    std::uint64_t key;
    const std::uint32_t* words;
  };

  /// Returns ⌊key / 2⁶⁴ · buckets⌋, computed from the key's upper half. Buckets are in key order.
  [[nodiscard]] std::size_t find_bucket(std::uint64_t key) const {
    return (key >> 32U) * bucket_count_ >> 32U;
  }
  [[nodiscard]] StripePart allocate_part(Stripe& stripe, std::size_t words);
  [[nodiscard]] std::span<std::uint32_t> find_records(std::size_t run, std::size_t bucket) const;
  [[nodiscard]] std::vector<KeyedRecord> sort_bucket(std::size_t bucket) const;

  const RecordFormat format_;
  const std::size_t bucket_count_;
  const std::size_t buckets_per_stripe_;
  RowStore& scratch_;
  /// The offset of each bucket within each run, in words. The shape is (runs, buckets + 1).
  Array<std::uint64_t> offsets_;

  std::mutex mutex_;  ///< Guards the members below while runs are written.
  std::vector<Stripe> stripes_;
  std::vector<RowExtent> bucket_sizes_;
};

}  // namespace hogwild::sgd
