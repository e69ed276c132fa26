#pragma once

#include <cstdint>
#include <optional>
#include <vector>

#include "sgd/data/dataset/row_store.hpp"
#include "sgd/data/io/progress.hpp"
#include "sgd/data/training/feature_index.hpp"
#include "sgd/data/training/training_rows.hpp"

namespace hogwild::sgd {

/// All decisions about how the rows of an input become the rows of the learner.
struct Encoding {
  /// Turns the value x of one feature into (x − mean)·factor.
  struct Scale {
    float mean = 0.0F;  ///< If it is not 0, the feature gets an entry in every row.
    float factor = 1.0F;
    friend bool operator==(const Scale&, const Scale&) = default;
  };

  FeatureIndex index{};
  LabelEncoding labels{};
  /// The scales by feature index. The last one has the mean 0, and stands for all further features,
  /// so the table stays in the CPU cache however many rare features there are.
  std::vector<Scale> scales{Scale{}};
  /// The moments of the sample weights of all training rows.
  double mean_weight = 1.0;
  double mean_squared_weight = 1.0;
  /// True if --min-count has left features of the training rows without an index.
  bool drops_features = false;
};

/// The settings of encode_rows().
struct EncodeOptions {
  /// The purpose of the rows that are not held out. Test rows may have unknown features, which are
  /// dropped, and unknown classes. They keep their order.
  DataSplit split = DataSplit::kTrain;
  bool is_shuffled = false;  ///< True for training rows that are in training order already.
  std::optional<Holdout> holdout{};
  std::uint64_t first_row = 0;  ///< The number of the first row in its data set, for `holdout`.
  unsigned threads = 1;
  ProgressMeter* progress = nullptr;
};

/// The result of encode_rows().
struct EncodedRows {
  TrainingRows rows;
  TrainingRows held_out;
  std::uint64_t unknown_entries = 0;  ///< The values of test rows that were dropped.
};

/// Converts `batches` by `encoding` to rows in `store`, in the layout that suits their density.
/// Training rows are put in the order of row_key(). Each batch is freed once it is converted, so
/// the rows are not held twice; see row_sorter.hpp.
///
/// Fails like encode_labels(), or if a training row has a
/// class that `encoding` lacks, or a feature that it neither has nor drops.
/// Throws like RowStore::allocate().
[[nodiscard]] Result<EncodedRows> encode_rows(Batches batches, const Encoding& encoding,
                                              RowStore& store, const EncodeOptions& options = {});

}  // namespace hogwild::sgd
