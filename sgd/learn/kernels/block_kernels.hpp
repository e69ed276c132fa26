#pragma once

// Loops over a block of rows, used for the exact passes, the metrics and predictions. They are
// compiled once for each instruction set and precision. Call them through RowBlock and BlockLoss.

#include <cstddef>
#include <cstdint>

#include "sgd/learn/kernels/dense_products.hpp"
#include "sgd/learn/kernels/kernels.hpp"
#include "sgd/learn/losses/loss.hpp"
#include "sgd/learn/losses/multiclass.hpp"
#include "sgd/learn/rule/weight_pattern.hpp"

namespace hogwild::sgd {

/// A block of consecutive sparse rows. The entries of row i begin at index starts[i] − starts[0].
struct SparseBlock {
  /// The number of padding elements required in the scratch space, in addition to one per entry.
  static constexpr std::size_t kScratchPadding = 16;

  std::size_t rows;
  const std::uint64_t* starts;  ///< The row offsets, with rows + 1 elements.
  const std::uint32_t* features;
  const float* values;

  [[nodiscard]] std::size_t entries() const { return starts[rows] - starts[0]; }
};

/// A block of scores, each with its own target. All arrays have `size` elements, and no two
/// overlap.
template <class T>
struct ScoreBlock {
  std::size_t size;
  const T* targets;
  const T* scores;
  T offset;          ///< Added to each score.
  const T* factors;  ///< Multipliers for the values, gradients and curvatures.
  T* values;
  T* gradients;
  T* curvatures;
};

/// The loops for one instruction set, in the precision T. All arrays are in row-major order.
/// `scratch` has room for x.entries() + SparseBlock::kScratchPadding elements.
template <class T>
struct BlockKernels {
  const DenseProducts<T>& dense;
  /// Sets `scores` (rows, outputs) to X·`weights`, which have the `pattern` (features, outputs).
  void (*multiply)(SparseBlock x, const T* weights, const WeightPattern& pattern,
                   std::size_t outputs, T* scores, T* scratch);
  /// Adds Xᵀ·`factors` (rows, outputs) to `sums`, which have the `pattern` (features, outputs).
  void (*add_transposed)(SparseBlock x, const T* factors, const WeightPattern& pattern,
                         std::size_t outputs, T* sums, T* scratch);
  /// Evaluates `loss` for each score. `width` is ignored if the loss has no width.
  void (*evaluate_scores)(Loss loss, double width, const ScoreBlock<T>& block);
  /// Evaluates the multiclass form of `loss` for each row. REQUIRES: a classification loss.
  void (*evaluate_classes)(Loss loss, double width, const ClassBlock<T>& block);
};

/// The single- and double-precision BlockKernels for one instruction set.
struct BlockKernelTable {
  BlockKernels<float> floats;
  BlockKernels<double> doubles;
};

/// The tables of block kernels. Use get_block_kernels() to select one.
extern const BlockKernelTable kPortableBlockKernels;
#if defined(__x86_64__)
/// The block kernels for AVX2 and FMA.
extern const BlockKernelTable kAvx2BlockKernels;
#endif

/// Returns the kernels for `instruction_set`. REQUIRES: is_available(instruction_set).
template <class T>
[[nodiscard]] const BlockKernels<T>& get_block_kernels(InstructionSet instruction_set) {
  const BlockKernelTable& table = get_kernels(instruction_set).blocks;
  if constexpr (std::is_same_v<T, float>) {
    return table.floats;
  } else {
    return table.doubles;
  }
}

}  // namespace hogwild::sgd
