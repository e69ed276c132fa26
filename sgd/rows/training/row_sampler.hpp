#pragma once

#include <cstddef>
#include <cstdint>
#include <vector>

#include "sgd/rows/dataset/row_selection.hpp"

namespace hogwild::sgd {

/// One row of a batch.
struct SampledRow {
  const RowBatch* batch;
  std::size_t row;
};

/// Draws random samples from the rows that have a positive sample weight. A sample consists of the
/// rows with the smallest row_key(), so each sample contains all smaller samples.
///
/// Sampled rows are scattered, so the kernel's read-ahead would make each pass over a sample of
/// spilled rows read most of the file. To avoid this, the sampler can copy one sample during
/// another pass, while each batch is in memory anyway. Smaller samples are then drawn from the
/// copy.
class RowSampler {
 public:
  /// Creates a sampler for `rows`, which must outlive this object. `candidates` is the number of
  /// rows with a positive sample weight. About `copied_rows` rows will be copied.
  RowSampler(const RowSelection& rows, std::uint64_t candidates, std::uint64_t copied_rows);

  /// Copies the sampled rows from batch number `index`. May be called concurrently for different
  /// batches.
  void copy_batch(std::size_t index);
  /// Returns about `count` rows in their original order, or all rows if there are fewer. Only the
  /// entries, first labels and sample weights of the returned rows are available.
  /// REQUIRES: copy_batch() has been called for each batch.
  [[nodiscard]] std::vector<SampledRow> draw(std::uint64_t count, unsigned threads) const;

 private:
  struct CopiedRows {
    RowBatch batch;
    std::vector<std::uint64_t> keys;
  };

  [[nodiscard]] std::uint64_t find_max_key(std::uint64_t count) const;

  const RowSelection& rows_;
  std::uint64_t candidates_;
  std::uint64_t copied_rows_;
  std::vector<CopiedRows> copies_;  ///< The copied rows of each batch. Empty if no rows are copied.
};

}  // namespace hogwild::sgd
