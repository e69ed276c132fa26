#pragma once

#include <cstddef>
#include <cstdint>
#include <vector>

#include "sgd/data/dataset/row_selection.hpp"

namespace hogwild::sgd {

/// One row of a batch.
struct SampledRow {
  const RowBatch* batch;
  std::size_t row;
};

/// Draws random samples of the rows with a positive sample weight. A sample has the rows with the
/// least row_key(), so it contains all smaller samples.
///
/// The rows of a sample are scattered, and the kernel reads a file ahead. Each walk over a sample
/// of spilled rows would therefore read most of the file. So the sampler can copy one sample while
/// another pass has each batch in memory anyway, and then draws the smaller samples from the copy.
class RowSampler {
 public:
  /// Samples `rows`, of which `candidates` have a positive sample weight, and which must outlive
  /// this object. About `copied_rows` rows are copied.
  RowSampler(const RowSelection& rows, std::uint64_t candidates, std::uint64_t copied_rows);

  /// Copies the sampled rows of the batch `index`. Calls for different batches may overlap.
  void copy_batch(std::size_t index);
  /// Returns about `count` rows in their order, or all if there are fewer. They have only their
  /// entries and sample weights. REQUIRES: copy_batch() has been called for each batch.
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
  std::vector<CopiedRows> copies_;  ///< By batch; empty if no rows are copied.
};

}  // namespace hogwild::sgd
