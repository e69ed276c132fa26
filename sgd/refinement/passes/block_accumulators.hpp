#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>

#include "sgd/refinement/passes/sum_rows.hpp"

namespace hogwild::sgd {

/// A few consecutive rows that are loaded; see choose_block_rows().
struct LoadedBlock {
  const TrainingRows& rows;
  std::uint64_t first;
  std::size_t count;
  std::uint64_t position;  ///< The number of the first row among the rows of sum_rows().
};

/// Adds up the terms of one sweep over rows, block by block. Thread safety: not thread-safe.
class BlockAccumulator {
 public:
  virtual ~BlockAccumulator() = default;

  virtual void add(const LoadedBlock& block) = 0;
  /// Returns the sums, in the precision in which they were computed. Call it once.
  [[nodiscard]] virtual PassSums finish() = 0;
};

/// Selects what a BlockAccumulator adds up. PassKind::kCurvature takes two sweeps, whose sums
/// follow each other, and each other kind takes one.
enum class Sweep : std::uint8_t { kGradient, kDiagonal, kHead, kCovariance, kResiduals, kCensus };

/// Returns a summer for one `sweep` of `request`. All arguments must outlive it.
/// REQUIRES: the vectors of `request` have the precision of PassRequest::computes_in_floats.
[[nodiscard]] std::unique_ptr<BlockAccumulator> make_block_accumulator(
    Sweep sweep, const PassRequest& request, const Problem& problem,
    const PassResources& resources);

}  // namespace hogwild::sgd
