#pragma once

// SGD needs a full shuffle, because files are often sorted, and the exact passes take the first
// rows for a random sample. So the rows are sorted by a hash of their number. Writing each row
// straight to its place would touch the whole result at once, which a disk cannot bear. Instead,
// the rows pass through a distribution sort in two steps (Rao, 1961; Sandelius, 1962):
//
//   1. Consecutive rows form a *run*. Each row becomes a record with its key, labels and entries.
//      Within its run, the record goes to the *bucket* that the leading bits of its key select.
//   2. Each bucket is collected from all runs, sorted, and written to its range of the result.
//
// A thread works on one run or one bucket at a time, and both have about the square root of the
// size of all rows. Each step frees its input as it goes, the second by *stripes* of adjacent
// buckets. The same code serves for rows in memory, where a bucket then fits into the CPU cache.
//
// Shuffling only within parts of the input would save one pass over the disk. But a part would then
// be no random sample of sorted rows, and the order would depend on the size of the parts.

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <mutex>
#include <span>
#include <vector>

#include "sgd/data/dataset/labels.hpp"
#include "sgd/data/dataset/row_store.hpp"
#include "sgd/data/io/progress.hpp"

namespace hogwild::sgd {

/// The extent of some rows in each of their arrays, or their position in these arrays.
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

/// Says which fields the rows of a RowSorter have.
struct RecordFormat {
  /// A record starts with the two halves of its key, its number of entries, and its target or its
  /// number of positives. The sample weight, the group, the positives, the feature indices and the
  /// values follow. Each takes one word of 32 bits.
  static constexpr std::size_t kHeadWords = 4;

  std::size_t dense_columns = 0;  ///< 0 for sparse rows.
  bool has_positives = false;     ///< False if each row has one target instead.
  bool has_weights = false;
  bool has_groups = false;

  /// Returns the words that the records of some rows take.
  [[nodiscard]] std::uint64_t count_words(const RowExtent& extent) const {
    const std::uint64_t row_words = kHeadWords + (has_weights ? 1 : 0) + (has_groups ? 1 : 0);
    return row_words * extent.rows + extent.positives +
           (dense_columns > 0 ? 1 : 2) * extent.entries;
  }
};

/// The size of the runs and the buckets of a sort, and how many of them may be in work at once.
struct SortPlan {
  std::uint64_t piece_bytes = 0;
  unsigned threads = 1;

  [[nodiscard]] std::size_t count_pieces(std::uint64_t bytes) const {
    return 1 + bytes / piece_bytes;
  }
};

/// Plans the sort of `total_bytes` of records in `memory_bytes`, on up to `threads` threads.
[[nodiscard]] SortPlan plan_sort(std::uint64_t total_bytes, std::uint64_t memory_bytes,
                                 unsigned threads);

/// The result of a RowSorter.
struct SortedRows {
  RowMatrix matrix{};  ///< If it is dense, all values count as nonzeros.
  LabelArrays labels{};
  Array<std::uint8_t> hash_cache{};  ///< See TrainingRows::cached_hash().
};

/// Sorts rows by distinct keys that are spread evenly over 64 bits. The result depends only on the
/// rows and their keys. Thread safety: different runs may be written concurrently.
class RowSorter {
 public:
  /// Writes one run in two rounds: count() for each row, allocate(), and add() for the same rows.
  class RunWriter {
   public:
    /// The place for the entries of one row.
    struct Entries {
      std::uint32_t* indices;  ///< Unused for dense rows.
      std::span<float> values;
    };

    RunWriter(RowSorter& sorter, std::size_t run)
        : sorter_(sorter), run_(run), sizes_(sorter.bucket_count_) {}

    /// Announces a row with `entries` entries, and with the labels of `row` in `labels`.
    void count(std::uint64_t key, std::size_t entries, const RowLabels& labels, std::size_t row);
    /// Makes room for the announced rows. Throws like RowStore::allocate().
    void allocate();
    /// Writes an announced row. The caller must fill in its entries.
    [[nodiscard]] Entries add(std::uint64_t key, std::size_t entries, const RowLabels& labels,
                              std::size_t row);

   private:
    RowSorter& sorter_;
    std::size_t run_;
    std::vector<RowExtent> sizes_;         ///< By bucket.
    std::vector<std::uint32_t*> cursors_;  ///< The place of the next record of each bucket.
  };

  /// Creates a sorter for about `expected_bytes` of records. It keeps them in `scratch`, which must
  /// outlive it.
  RowSorter(const RecordFormat& format, std::size_t run_count, std::size_t bucket_count,
            std::uint64_t expected_bytes, RowStore& scratch);

  /// Returns all rows in `store`, by ascending key, and advances `progress` by their number. Throws
  /// like RowStore::allocate(). REQUIRES: each run has been written.
  [[nodiscard]] SortedRows finish(RowStore& store, unsigned threads, ProgressMeter* progress) &&;

 private:
  /// The records of one run for the buckets of one stripe.
  struct StripePart {
    std::shared_ptr<StoredBlock> block;
    std::uint32_t* words = nullptr;
  };
  /// Adjacent buckets, whose records share a few large blocks. Freeing many small ranges instead
  /// would be slow on a disk, and would return no huge page to the system.
  struct Stripe {
    std::vector<StripePart> parts;     ///< By run.
    std::uint64_t expected_bytes = 0;  ///< The estimated size of the parts that are still to come.
    std::shared_ptr<StoredBlock> last_block{};
    std::size_t free_bytes = 0;  ///< In `last_block`.
  };
  struct KeyedRecord {
    std::uint64_t key;
    const std::uint32_t* words;
  };

  /// Returns ⌊key / 2⁶⁴ · buckets⌋, from the key's upper half, so buckets ascend with the keys.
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
  /// (runs, buckets + 1): the number of words that a run has for all earlier buckets.
  Array<std::uint64_t> offsets_;

  std::mutex mutex_;  ///< Guards the members below while runs are written.
  std::vector<Stripe> stripes_;
  std::vector<RowExtent> bucket_sizes_;
};

}  // namespace hogwild::sgd
