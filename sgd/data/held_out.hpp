#pragma once

#include <cstdint>
#include <map>
#include <mutex>

#include "sgd/data/dataset.hpp"

namespace hogwild::sgd {

/// Divides rows: some are to be trained on, and some are held out, to test with.
///
/// A row's hash decides, so equal rows are on one side, and a row stays on its side if others come
/// or the order changes. For raw data that is the hash of the row in the file: how columns are used
/// changes no side. Both sinks get their rows with the lines that these have in the source.
/// Threads: take() from several, if both sinks allow it.
class HoldingOut : public RowSink {
 public:
  /// Holds out about `share` of the rows.
  /// REQUIRES: 0 < share < 1; `train` and `test` outlive this object.
  HoldingOut(double share, RowSink& train, RowSink& test);

  void take(Dataset part, std::uint64_t first_row) override;
  /// Rows on either side. REQUIRES: all rows have been taken.
  [[nodiscard]] std::uint64_t train_rows() const { return next_train_; }
  [[nodiscard]] std::uint64_t test_rows() const { return next_test_; }

 private:
  struct Divided {
    Dataset train;
    Dataset test;
  };

  // Fixed after construction.
  std::uint64_t limit_;  ///< of the hashes of rows that are held out
  RowSink& train_;
  RowSink& test_;

  std::mutex mutex_;  ///< of all below
  /// By first row: parts that wait for those before them, which say how many rows each side has.
  std::multimap<std::uint64_t, Divided> waiting_;
  std::uint64_t next_row_ = 0;
  std::uint64_t next_train_ = 0;
  std::uint64_t next_test_ = 0;
};

}  // namespace hogwild::sgd
