#pragma once

#include <atomic>
#include <cstdint>
#include <mutex>
#include <string>
#include <utility>
#include <vector>

#include "sgd/data/dataset.hpp"
#include "sgd/data/row_room.hpp"

namespace hogwild::sgd {

/// All that is to be known of the rows of a source but their entries: labels, weights, lines, the
/// largest id, the fingerprint. What sinks of rows have in common.
///
/// Threads: note() from several; finish() when they have ended.
class RowNotes {
 public:
  /// Notes the rows of a RowSink::take(). Cost: a hash of each entry, 0.6 ns.
  void note(const Dataset& part, std::uint64_t first_row);
  /// What was noted, of rows 0, 1, … without a gap: a data set whose `rows` are left out.
  [[nodiscard]] Dataset finish(std::string name) &&;

 private:
  /// Lines of a part that are not rows.
  struct PartLines {
    std::uint64_t first_row;
    std::uint64_t rows;
    LineNumbers lines;
  };

  std::atomic<std::uint64_t> fingerprint_terms_{0};
  std::mutex mutex_;  ///< of all below
  std::vector<float> label_;
  std::vector<FurtherLabel> further_label_;
  std::vector<float> weight_;
  std::vector<PartLines> lines_;
  std::uint64_t rows_ = 0;
  std::uint32_t feature_count_ = 0;
};

/// What becomes of the rows of a data set.
struct DatasetForm {
  RowRoom room{};
  bool has_entries = true;  ///< else all that is kept of `rows` is where each begins
};

/// Puts rows together as a data set, in the order of their source.
class DatasetBuilder : public RowSink {
 public:
  explicit DatasetBuilder(DatasetForm form = {}) : form_(std::move(form)) {}

  /// Throws std::system_error if rows have to wait on disk and it takes no more.
  void take(Dataset part, std::uint64_t first_row) override;
  /// All rows taken. Cost: they are copied; each part is freed as it is, so that little more than
  /// one copy of all is in memory at any time.
  [[nodiscard]] Dataset finish(std::string name, unsigned threads) &&;

 private:
  struct Part {
    std::uint64_t first_row;
    SparseRows rows;
  };

  DatasetForm form_;  ///< fixed after construction
  RowNotes notes_;
  std::atomic<std::uint64_t> taken_bytes_{0};
  std::mutex mutex_;  ///< of parts_
  std::vector<Part> parts_;
};

}  // namespace hogwild::sgd
