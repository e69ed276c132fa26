#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>

#include "sgd/refinement/passes/sum_rows.hpp"

namespace hogwild::sgd {

/// A small block of consecutive rows in memory; see choose_block_rows().
struct LoadedBlock {
  const TrainingRows& rows;
  std::uint64_t first;
  std::size_t count;
  std::uint64_t position;  ///< Index of the first row among the rows passed to sum_rows().
};

/// Adds up the terms of one sweep over rows, block by block. Thread safety: not thread-safe.
class BlockAccumulator {
 public:
  virtual ~BlockAccumulator() = default;

  virtual void add(const LoadedBlock& block) = 0;
  /// Returns the sums, in the precision in which they were computed. May be called only once.
  [[nodiscard]] virtual PassSums finish() = 0;
};

/// Selects what a BlockAccumulator adds up. PassKind::kCurvature needs two sweeps, whose sums are
/// concatenated. Every other kind needs one sweep.
enum class Sweep : std::uint8_t { kGradient, kDiagonal, kHead, kCovariance, kResiduals, kCensus };

/// Returns an accumulator for one `sweep` of `request`. All arguments must outlive the accumulator.
/// REQUIRES: the vectors in `request` have the precision selected by
/// PassRequest::computes_in_floats.
[[nodiscard]] std::unique_ptr<BlockAccumulator> make_block_accumulator(
    Sweep sweep, const PassRequest& request, const Problem& problem,
    const PassResources& resources);

}  // namespace hogwild::sgd
