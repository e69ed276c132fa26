#pragma once

#include <atomic>
#include <cstdint>
#include <map>
#include <mutex>
#include <string>
#include <utility>

#include "sgd/data/dataset.hpp"
#include "sgd/data/row_room.hpp"

namespace hogwild::sgd {

/// Collects all about the rows of a source but their entries: labels, weights, lines, the largest
/// id and the fingerprint.
///
/// Threads: note() from several; finish() when they have ended.
class MetadataCollector {
 public:
  /// Notes the rows of a RowSink::take(). Cost: a hash of each entry, 0.6 ns.
  void add(const Dataset& batch, std::uint64_t first_row);
  /// What was noted, of rows 0, 1, … without a gap: a data set whose `rows` are left out.
  [[nodiscard]] Dataset finish(std::string name) &&;

 private:
  std::mutex mutex_;  ///< of all below
  Dataset collected_;
  /// By first row, and whether the part has rows: one without begins where the next one does.
  std::multimap<std::pair<std::uint64_t, bool>, LineNumbers> lines_;
};

/// Puts rows together as a data set, in the order of their source.
class DatasetBuilder : public RowSink {
 public:
  /// Unless it `keeps_entries`, it keeps only where each row begins.
  explicit DatasetBuilder(SpillPolicy spill = {}, bool keeps_entries = true)
      : spill_(std::move(spill)), keeps_entries_(keeps_entries) {}

  /// Throws std::system_error if rows have to wait on disk and it takes no more.
  void take(Dataset batch, std::uint64_t first_row) override;
  /// All rows taken. Cost: they are copied; each part is freed as it is, so that little more than
  /// one copy of all is in memory at any time.
  [[nodiscard]] Dataset finish(std::string name, unsigned threads) &&;

 private:
  // Fixed after construction.
  SpillPolicy spill_;
  bool keeps_entries_;

  MetadataCollector metadata_;
  std::atomic<std::uint64_t> taken_bytes_{0};
  std::mutex mutex_;                           ///< of parts_
  std::map<std::uint64_t, CsrMatrix> batches_;  ///< by first row
};

/// Divides rows: some are to be trained on, and some are held out, to test with.
///
/// A row's hash decides, so equal rows are on one side, and a row stays on its side if others come
/// or the order changes. For raw data that is the hash of the row in the file: how columns are used
/// changes no side. Both sinks get their rows with the lines that these have in the source.
/// Threads: take() from several, if both sinks allow it.
class TrainTestSplitter : public RowSink {
 public:
  /// Holds out about `share` of the rows.
  /// REQUIRES: 0 < share < 1; `train` and `test` outlive this object.
  TrainTestSplitter(double test_fraction, RowSink& train, RowSink& test)
      : hash_threshold_(static_cast<std::uint64_t>(test_fraction * 0x1p64)), train_(train), test_(test) {}

  void take(Dataset batch, std::uint64_t first_row) override;
  /// Rows on either side. REQUIRES: all rows have been taken.
  [[nodiscard]] std::uint64_t train_rows() const { return train_rows_; }
  [[nodiscard]] std::uint64_t test_rows() const { return test_rows_; }

 private:
  // Fixed after construction.
  std::uint64_t hash_threshold_;  ///< of the hashes of rows that are held out
  RowSink& train_;
  RowSink& test_;

  std::mutex mutex_;  ///< of all below
  /// By first row: parts that wait for those before them, which decide the indices of their rows.
  std::multimap<std::uint64_t, std::pair<Dataset, Dataset>> pending_;
  std::uint64_t train_rows_ = 0;
  std::uint64_t test_rows_ = 0;
};

/// Gives the rows of `dataset` to `sink`, part by part. Cost: a copy of each.
void feed_dataset(const Dataset& dataset, unsigned threads, RowSink& sink);

}  // namespace hogwild::sgd
