#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "sgd/base/error.hpp"
#include "sgd/data/dataset/dataset.hpp"
#include "sgd/data/dataset/dataset_builder.hpp"
#include "sgd/data/dataset/spill.hpp"
#include "sgd/data/training/row_buckets.hpp"
#include "sgd/data/training/training_rows.hpp"

namespace hogwild::sgd {

/// A RowSink that shuffles, renumbers and scales incoming rows into a TrainingSet.
///
/// take() distributes the rows over RowBuckets. finish() chooses the layout by density, whatever
/// the layout of the batches was. Then it sorts each bucket, copies it to its final position and
/// frees it, so the rows are in memory only once. If they exceed the memory limit, the result is
/// built in a mapped file. Thread safety: take() may be called concurrently. Call finish() after
/// all calls have returned.
class TrainingSetBuilder : public RowSink {
 public:
  /// Creates a builder. `kind` says whether the labels are classes or regression targets; with
  /// nullopt, they are classes if they can be. `spill` limits the memory for the rows. Without
  /// `hashes_rows`, the fingerprint of the result is 0.
  explicit TrainingSetBuilder(std::optional<LabelKind> kind = LabelKind::kClasses,
                              SpillPolicy spill = {}, bool hashes_rows = true);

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
  // Fixed after construction.
  std::optional<LabelKind> kind_;
  SpillPolicy spill_;

  MetadataCollector metadata_;
  RowBuckets buckets_;
};

}  // namespace hogwild::sgd
