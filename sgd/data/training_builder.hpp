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

#include "sgd/data/dataset.hpp"
#include "sgd/data/dataset_builder.hpp"
#include "sgd/data/loading.hpp"
#include "sgd/data/row_room.hpp"
#include "sgd/data/training_rows.hpp"

namespace hogwild::sgd {

/// Lays rows out for training as they come.
///
/// Rows are trained in the order of their keys (row_key()). Taken rows go into buckets by the
/// leading bits of their keys; in the end each bucket is sorted, renumbered and scaled into its
/// place among the final rows, and gives its memory back. So the rows are in memory once, their
/// number need not be known before, and shuffling reads no farther than a bucket.
///
/// If the rows take more memory than they may, the first buckets stay in memory, and the others
/// wait in files. The final rows are then laid out in the mapping of a file. Beside the buckets,
/// each row takes about 20 bytes of memory. Source: Rao 1961 and Sandelius 1962 shuffle so.
/// Threads: take() from several; finish() when they have ended.
class TrainingSetBuilder : public RowSink {
 public:
  /// Without a kind, labels are numbers only if they cannot be classes.
  explicit TrainingSetBuilder(std::optional<LabelKind> kind = LabelKind::kClasses, SpillPolicy spill = {});

  /// Throws std::system_error if rows have to wait on disk and it takes no more.
  void take(Dataset batch, std::uint64_t first_row) override;

  /// The training set of all rows taken. Any number of threads gives the same bits. If there is a
  /// `file`, the rows are laid out in it, at their places in a cache, and mapped.
  /// Errors: labels that cannot be trained on (find_labels()), not a single feature in any row, or
  /// more weights than a model may have.
  /// Cost: one pass over the rows, and the memory of FeatureOrder::Numbering.
  [[nodiscard]] Result<TrainingSet> finish(std::string name, unsigned threads,
                                           std::optional<int> file = std::nullopt,
                                           LoadProgress* progress = nullptr) &&;

 private:
  struct Bucket {
    struct Row {
      std::uint64_t index;  ///< in the source
      double norm;
      std::uint64_t entries;
    };

    std::mutex mutex;  ///< of all below, while rows are taken
    SpillArray<std::uint32_t> feature;
    SpillArray<float> value;
    SpillArray<Row> row;
    // Where it begins among the final rows.
    std::uint64_t first_row = 0;
    std::uint64_t first_entry = 0;

    [[nodiscard]] std::array<SpillBuffer*, 3> buffers() { return {&feature, &value, &row}; }
    /// Copies the rows to their places in `rows`, and their indices to the same places in `source`.
    void copy_shuffled(CsrMatrix& rows, std::span<std::size_t> source);
  };

  [[nodiscard]] RowScale find_scale() const;
  [[nodiscard]] FeatureIndex::Builder make_index_builder(const Dataset& metadata,
                                                        unsigned threads) const;

  // Fixed after construction.
  std::optional<LabelKind> kind_;
  SpillPolicy spill_;
  unsigned bucket_bits_;  ///< leading bits of keys

  MetadataCollector metadata_;
  std::atomic<std::uint64_t> taken_bytes_{0};
  std::vector<Bucket> buckets_;
};

}  // namespace hogwild::sgd
