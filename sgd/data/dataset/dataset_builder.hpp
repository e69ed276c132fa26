#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <map>
#include <mutex>
#include <string>
#include <utility>
#include <vector>

#include "sgd/data/dataset/dataset.hpp"
#include "sgd/data/dataset/holdout.hpp"
#include "sgd/data/dataset/spill.hpp"

namespace hogwild::sgd {

/// Accumulates everything about a stream of row batches except the entries: labels, weights, line
/// numbers, the largest feature id and the fingerprint.
///
/// Thread safety: add() may be called concurrently. Call finish() after all calls have returned.
class MetadataCollector {
 public:
  /// Without `hashes_rows`, the fingerprint is 0, which saves about 1 ns per entry.
  explicit MetadataCollector(bool hashes_rows = true) : hashes_rows_(hashes_rows) {}

  /// Records a batch that starts at source row `first_row`.
  void add(const Dataset& batch, std::uint64_t first_row);
  /// Returns the collected metadata as a Dataset whose `rows` matrix is empty.
  /// REQUIRES: the batches covered the rows from 0 on without gaps.
  [[nodiscard]] Dataset finish(std::string name) &&;

 private:
  bool hashes_rows_;
  std::mutex mutex_;  ///< guards all members below
  Dataset collected_;
  /// The line numbers of each batch, keyed by (first row, has rows). An empty batch has the same
  /// first row as its successor and must sort before it.
  std::multimap<std::pair<std::uint64_t, bool>, LineNumbers> lines_;
};

/// A RowSink that assembles batches into a single Dataset in source order, and in their layout.
class DatasetBuilder : public RowSink {
 public:
  /// Creates a builder whose memory `spill` limits. If `keeps_entries` is false, it drops the
  /// features and values, and stores only row offsets and metadata.
  explicit DatasetBuilder(SpillPolicy spill = {}, bool keeps_entries = true)
      : spill_(std::move(spill)), keeps_entries_(keeps_entries) {}

  /// Stores a batch that starts at source row `first_row`, on disk if it exceeds the memory limit.
  /// Throws std::system_error on I/O errors.
  void take(Dataset batch, std::uint64_t first_row) override;
  /// Concatenates all batches and returns the Dataset. Each batch is freed once it has been copied,
  /// so the peak memory is little more than one copy of the rows.
  [[nodiscard]] Dataset finish(std::string name, unsigned threads) &&;

 private:
  // Fixed after construction.
  SpillPolicy spill_;
  bool keeps_entries_;

  MetadataCollector metadata_;
  std::atomic<std::uint64_t> taken_bytes_{0};
  std::mutex mutex_;                            ///< guards batches_
  std::map<std::uint64_t, RowMatrix> batches_;  ///< keyed by first row
};

/// A RowSink that routes each row to either a training sink or a test sink.
///
/// Rows keep their source line numbers.
/// Thread safety: take() may be called concurrently if both sinks allow it.
class TrainTestSplitter : public RowSink {
 public:
  /// Sends the rows that `holdout` selects to `test`, and the rest to `train`.
  /// REQUIRES: both sinks outlive this object.
  TrainTestSplitter(Holdout holdout, RowSink& train, RowSink& test);

  /// Divides a batch that starts at source row `first_row` between the two sinks. Its rows are
  /// forwarded once all earlier batches have arrived.
  void take(Dataset batch, std::uint64_t first_row) override;
  /// Returns the number of rows sent to the training sink. REQUIRES: no take() is running.
  [[nodiscard]] std::uint64_t train_rows() const { return train_rows_; }
  /// Returns the number of rows sent to the test sink. REQUIRES: no take() is running.
  [[nodiscard]] std::uint64_t test_rows() const { return test_rows_; }

 private:
  /// Returns, for the `count` source rows from `first` on, whether each is a test row.
  [[nodiscard]] std::vector<bool> choose_test_rows(std::uint64_t first, std::size_t count);

  // Fixed after construction.
  RowSink& train_;
  RowSink& test_;

  std::mutex mutex_;               ///< guards all members below
  std::vector<bool> is_test_row_;  ///< by source row, as far as batches have asked
  HoldoutSelector selector_;
  /// (train, test) batches, keyed by first source row. A batch waits for all earlier batches,
  /// because they determine the indices of its rows in each split.
  std::multimap<std::uint64_t, std::pair<Dataset, Dataset>> pending_;
  std::uint64_t train_rows_ = 0;
  std::uint64_t test_rows_ = 0;
};

/// Returns a batch with the rows in [first, last) that satisfy `is_wanted`. The other rows count as
/// skipped lines, so that line numbers stay correct.
[[nodiscard]] Dataset select_rows(const Dataset& dataset, std::size_t first, std::size_t last,
                                  const std::function<bool(std::size_t)>& is_wanted);

/// Copies the rows of `dataset` into `sink` in batches, on up to `threads` threads.
void feed_dataset(const Dataset& dataset, unsigned threads, RowSink& sink);

}  // namespace hogwild::sgd
