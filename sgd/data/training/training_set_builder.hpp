#pragma once

#include <array>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <mutex>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "sgd/base/error.hpp"
#include "sgd/data/dataset/dataset.hpp"
#include "sgd/data/dataset/dataset_builder.hpp"
#include "sgd/data/dataset/spill.hpp"
#include "sgd/data/training/training_rows.hpp"

namespace hogwild::sgd {

/// A RowSink that shuffles, renumbers and scales incoming rows into a TrainingSet.
///
/// take() distributes the rows over buckets by the leading bits of their row_key(). finish() sorts
/// each bucket, copies it to its final position and frees it. The rows are thus in memory only
/// once, their number need not be known in advance, and random access stays within one bucket.
///
/// If the rows exceed the memory limit, the first buckets stay in memory, the others spill to
/// files, and the result is built in a mapped file. Each row needs about 20 more bytes of memory.
/// Thread safety: take() may be called concurrently. Call finish() after all calls have returned.
/// Source: the bucket shuffle of Rao (1961) and Sandelius (1962).
class TrainingSetBuilder : public RowSink {
 public:
  /// Creates a builder. `kind` says whether the labels are classes or regression targets; with
  /// nullopt, they are classes if they can be. `spill` limits the memory for the rows.
  explicit TrainingSetBuilder(std::optional<LabelKind> kind = LabelKind::kClasses,
                              SpillPolicy spill = {});

  /// Adds a batch of rows, the first of which is row `first_row` of the source. Throws
  /// std::system_error if spilling to disk fails.
  void take(Dataset batch, std::uint64_t first_row) override;

  /// Returns the TrainingSet of all rows received, which does not depend on `threads`.
  ///
  /// `name` is used in error messages. If the descriptor `file` is given, the rows are built in a
  /// mapping of that file, which complete_cache() can then turn into a cache. Makes one pass.
  /// Errors: invalid labels or weights (see infer_label_encoding() and encode_labels()); no row has
  /// a feature; the model would be too large.
  [[nodiscard]] Result<TrainingSet> finish(std::string name, unsigned threads,
                                           std::optional<int> file = std::nullopt,
                                           LoadProgress* progress = nullptr) &&;

 private:
  /// The rows whose keys share the same leading bits, in order of arrival.
  struct Bucket {
    struct Row {
      std::uint64_t index;  ///< the row's position in the source
      double norm;
      std::uint64_t entries;
    };

    std::mutex mutex;  ///< guards the members below during take()
    SpillArray<std::uint32_t> feature;
    SpillArray<float> value;
    SpillArray<Row> row;
    // The bucket's offsets in the final matrix.
    std::uint64_t first_row = 0;
    std::uint64_t first_entry = 0;

    [[nodiscard]] std::array<SpillBuffer*, 3> buffers() { return {&feature, &value, &row}; }
    /// Copies the bucket's rows into `rows` in key order, and stores their source indices at the
    /// same positions in `source`.
    void copy_shuffled(RowMatrix& rows, std::span<std::size_t> source);
  };

  [[nodiscard]] RowScale find_scale() const;
  [[nodiscard]] FeatureIndex::Builder make_index_builder(const Dataset& metadata,
                                                         unsigned threads) const;

  // Fixed after construction.
  std::optional<LabelKind> kind_;
  SpillPolicy spill_;
  unsigned bucket_bits_;  ///< the number of leading key bits that select a bucket

  MetadataCollector metadata_;
  std::atomic<std::uint64_t> taken_bytes_{0};
  std::vector<Bucket> buckets_;
};

}  // namespace hogwild::sgd
