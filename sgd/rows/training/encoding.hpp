#pragma once

#include <cstdint>
#include <optional>
#include <vector>

#include "sgd/rows/dataset/row_store.hpp"
#include "sgd/rows/io/progress.hpp"
#include "sgd/rows/training/feature_index.hpp"
#include "sgd/rows/training/training_rows.hpp"

namespace hogwild::sgd {

/// Defines how input rows are converted to the rows used by the learner.
struct Encoding {
  /// Maps a feature's value x to (x − mean)·factor.
  struct Scale {
    /// The value to subtract. If it is nonzero, every row stores an entry for this feature.
    float mean = 0.0F;
    float factor = 1.0F;
  };

  FeatureIndex index{};
  LabelEncoding labels{};
  /// The scale for each feature index. Indices past the end of the table use the last element,
  /// whose mean is 0. This lets the table fit in the CPU cache no matter how many rare features
  /// there are.
  std::vector<Scale> scales{Scale{}};
  /// The mean and the mean square of the sample weights, over all training rows.
  double mean_weight = 1.0;
  double mean_squared_weight = 1.0;
  /// True if --min-count dropped some features of the training rows, so that they have no index.
  bool drops_features = false;
  /// True if even dense rows must get the sparse layout, because some weights do not exist.
  bool must_be_sparse = false;
};

/// The settings of encode_rows().
struct EncodeOptions {
  /// Whether the rows that are not held out are training rows or test rows. Test rows keep their
  /// order, and may contain unknown classes and unknown features. Unknown features are dropped.
  DataSplit split = DataSplit::kTrain;
  bool is_shuffled = false;  ///< True if the training rows are already in training order.
  std::optional<Holdout> holdout{};
  std::uint64_t first_row = 0;  ///< Index of the first row in the data set; used by `holdout`.
  unsigned threads = 1;
  ProgressMeter* progress = nullptr;
};

/// The result of encode_rows().
struct EncodedRows {
  TrainingRows rows;
  TrainingRows held_out;
  std::uint64_t unknown_entries = 0;  ///< Number of entries dropped from test rows.
};

/// Converts `batches` using `encoding` and stores the rows in `store`, in the dense or the sparse
/// layout depending on their density. Training rows are sorted by row_key(). Each batch is freed as
/// soon as it is converted, so the rows are not stored twice; see row_sorter.hpp.
///
/// Fails in the same cases as encode_labels(). Also fails if a training row has a class or a
/// feature that is not in `encoding`, except for features dropped by --min-count. Throws the same
/// exceptions as RowStore::allocate().
[[nodiscard]] Result<EncodedRows> encode_rows(Batches batches, const Encoding& encoding,
                                              RowStore& store, const EncodeOptions& options = {});

}  // namespace hogwild::sgd
