#pragma once

// Implementations of the BlockKernels, templated on the precision and the vector register size.
//
// Sparse matrix multiplication is limited by memory latency, so it is fast only if many loads are
// in flight at the same time. The branch at the end of a row is often mispredicted, which discards
// those loads. For single-output models, the loops that miss the cache therefore run over all
// entries of a block without regard to row boundaries, and separate loops map entries to rows. For
// multi-output models, the loops prefetch across row boundaries.
//
// Like sgd_loop.hpp, this header must be included after the pragma that selects the target.

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <type_traits>

#include "sgd/learn/kernels/block_kernels.hpp"
#include "sgd/learn/losses/lanes.hpp"

namespace hogwild::sgd {
namespace {

/// Sparse matrix products for a single-output model.
template <class T, std::size_t kLanes>
struct SingleOutput {
  using Values = Lanes<T, kLanes>;
  using Bits = std::conditional_t<std::is_same_v<T, float>, std::int32_t, std::int64_t>;
  using Mask = Lanes<Bits, kLanes>;
  static constexpr std::size_t kStride = 2 * kLanes;
  static_assert(kStride <= SparseBlock::kScratchPadding);

  /// Returns the sum of `count` terms, processing two vectors at a time. May read up to kStride − 1
  /// elements past the end; the extra elements are masked out to avoid a branch.
  static T sum_terms(const T* terms, std::size_t count) {
    // 16 masks of all ones, followed by 16 zeros. The masks starting at index 16 − n keep the first
    // n terms.
    static constexpr Bits kMasks[32] = {-1, -1, -1, -1, -1, -1, -1, -1,
                                        -1, -1, -1, -1, -1, -1, -1, -1};
    typename Values::Vector sums{};
    for (std::size_t first = 0; first < count; first += kStride) {
      const Bits* const mask = kMasks + 16 - std::min(kStride, count - first);
      const auto* const bits = reinterpret_cast<const Bits*>(terms + first);
      sums += reinterpret_cast<Values::Vector>(Mask::at(bits) & Mask::at(mask)) +
              reinterpret_cast<Values::Vector>(Mask::at(bits + kLanes) & Mask::at(mask + kLanes));
    }

    // Add up the lanes pairwise.
    T pairs[kLanes / 2];
    for (std::size_t k = 0; k < kLanes / 2; ++k) pairs[k] = sums[k] + sums[k + kLanes / 2];
    if constexpr (kLanes == 8) return (pairs[0] + pairs[2]) + (pairs[1] + pairs[3]);
    if constexpr (kLanes == 4) return pairs[0] + pairs[1];
    return pairs[0];
  }

  /// Calls visit(k) for each entry k of `x`. The call uses the element of `table` that belongs to
  /// the entry's feature. The CPU overlaps too few cache misses by itself, so the elements of a
  /// large table are prefetched.
  static void for_each_entry(SparseBlock x, const T* table, const auto& visit) {
    // The data must arrive in time, but stay in the first-level cache until they are used.
    constexpr std::size_t kDistance = 128;
    constexpr std::size_t kCachedBytes = std::size_t{128} << 10U;
    const std::size_t entries = x.entries();
    const std::size_t lead = std::min(kDistance, entries);

    // The union of the bits of some indices is within a factor of 2 of the largest index.
    std::uint32_t index_bits = 0;
    for (std::size_t k = 0; k < lead; ++k) index_bits |= x.features[k];

    std::size_t k = 0;
    if (index_bits * sizeof(T) >= kCachedBytes) {
      for (std::size_t i = 0; i < lead; ++i) __builtin_prefetch(table + x.features[i]);
#pragma GCC unroll 4
      for (; k < entries - lead; ++k) {
        __builtin_prefetch(table + x.features[k + kDistance]);
        visit(k);
      }
    }
#pragma GCC unroll 4
    for (; k < entries; ++k) visit(k);
  }

  /// Sets `scores` to X·weights. First writes the product of each entry to the scratch space
  /// `terms`, and then sums the terms of each row.
  static void multiply(SparseBlock x, const T* __restrict weights, T* __restrict scores,
                       T* __restrict terms) {
    for_each_entry(x, weights,
                   [=](std::size_t k) { terms[k] = x.values[k] * weights[x.features[k]]; });

    for (std::size_t i = 0; i < x.rows; ++i) {
      scores[i] = sum_terms(terms + (x.starts[i] - x.starts[0]), x.starts[i + 1] - x.starts[i]);
    }
  }

  /// Adds Xᵀ·factors to `sums`, where `factors` has one element per row. `by_entry` is scratch
  /// space.
  static void add_transposed(SparseBlock x, const T* __restrict factors, T* __restrict sums,
                             T* __restrict by_entry) {
    const std::size_t entries = x.entries();
    const std::uint64_t base = x.starts[0];

    // Copy each row's factor to all its entries, two vectors at a time. Anything written past the
    // end of a row is overwritten by the next row, or lands in the padding.
    for (std::size_t i = 0; i < x.rows; ++i) {
      const auto repeated = factors[i] - typename Values::Vector{};  // The factor in every lane.
      const std::size_t end = x.starts[i + 1] - base;
      for (std::size_t k = x.starts[i] - base; k < end; k += kStride) {
        Values::at(by_entry + k) = Values::at(by_entry + k + kLanes) = repeated;
        __builtin_prefetch(x.features + entries + k);  // for the next block
        __builtin_prefetch(x.values + entries + k);
      }
    }

    // This loop incurs cache misses, but it does not need to branch at row boundaries.
    for_each_entry(x, sums,
                   [=](std::size_t k) { sums[x.features[k]] += x.values[k] * by_entry[k]; });
  }
};

/// The entries of one sparse row, together with a slice of consecutive outputs.
struct RowSlice {
  SparseBlock x;
  std::size_t first;    ///< The index of the first entry.
  std::size_t last;     ///< One past the index of the last entry.
  std::size_t outputs;  ///< The total number of outputs.
  std::size_t width;    ///< The number of outputs in this slice.
};

/// Computes the products for a slice of between kLanes and kLanes·kCount outputs, keeping the slice
/// in registers. If the slice does not fill the vectors exactly, the last vectors overlap and some
/// outputs are computed twice.
template <class T, std::size_t kLanes, std::size_t kCount>
struct SliceProducts {
  using Values = Lanes<T, kLanes>;

  /// Returns the index of the first output in `vector`. The index is reduced if necessary, so that
  /// the vector does not extend past the end of the slice.
  static std::size_t offset(const RowSlice& slice, std::size_t vector) {
    return std::min(vector * kLanes, slice.width - kLanes);
  }

  /// Prefetches the elements of `matrix` that will be needed a few entries after `entry`.
  static void prefetch(const RowSlice& slice, std::size_t entry, const T* matrix) {
    // The prefetch distance, in entries, was chosen by hand. The data must arrive in time, but not
    // so early that it is evicted from the cache.
    constexpr std::size_t kDistance = 12;
    constexpr std::size_t kPerLine = 64 / sizeof(T);
    const std::size_t later = std::min(entry + kDistance, slice.x.entries() - 1);
    const T* const first = matrix + slice.x.features[later] * slice.outputs;
    for (std::size_t c = 0; c < kLanes * kCount; c += kPerLine) __builtin_prefetch(first + c);
    __builtin_prefetch(first + slice.width - 1);
  }

  /// Sets scores[c] = Σ_j x_j·weights[j][c] for the row x and the outputs c of `slice`.
  static void multiply(const RowSlice& slice, const T* __restrict weights, T* __restrict scores) {
    typename Values::Vector sums[kCount] = {};
    for (std::size_t k = slice.first; k < slice.last; ++k) {
      prefetch(slice, k, weights);
      const T* const row = weights + slice.x.features[k] * slice.outputs;
      const T value = slice.x.values[k];
      for (std::size_t v = 0; v < kCount; ++v) {
        sums[v] += value * Values::at(row + offset(slice, v));
      }
    }
    for (std::size_t v = 0; v < kCount; ++v) Values::at(scores + offset(slice, v)) = sums[v];
  }

  /// Adds x_j·factors[c] to sums[j][c] for the row x and the outputs c of `slice`.
  static void add_transposed(const RowSlice& slice, const T* __restrict factors, T* sums) {
    typename Values::Vector by_output[kCount];
    for (std::size_t v = 0; v < kCount; ++v) by_output[v] = Values::at(factors + offset(slice, v));

    for (std::size_t k = slice.first; k < slice.last; ++k) {
      prefetch(slice, k, sums);
      T* const row = sums + slice.x.features[k] * slice.outputs;
      const T value = slice.x.values[k];

      // Load all vectors before storing any, or else overlapping outputs would be added twice.
      typename Values::Vector updated[kCount];
      for (std::size_t v = 0; v < kCount; ++v) {
        updated[v] = Values::at(row + offset(slice, v)) + value * by_output[v];
      }
      for (std::size_t v = 0; v < kCount; ++v) Values::at(row + offset(slice, v)) = updated[v];
    }
  }
};

/// Sparse matrix products for weights with a partial pattern.
template <class T>
struct ListedOutputs {
  /// Calls visit(row, value, weights) for each entry of `x`, with the weights of its feature.
  template <class Visit>
  static void for_each_entry(SparseBlock x, const WeightPattern& pattern, std::size_t outputs,
                             const Visit& visit) {
    for (std::size_t row = 0, entry = 0; row < x.rows; ++row) {
      for (const std::size_t end = x.starts[row + 1] - x.starts[0]; entry < end; ++entry) {
        visit(row, T{x.values[entry]}, pattern.row(x.features[entry], outputs));
      }
    }
  }

  static void multiply(SparseBlock x, const T* weights, const WeightPattern& pattern,
                       std::size_t outputs, T* scores) {
    std::fill_n(scores, x.rows * outputs, T{0});
    for_each_entry(x, pattern, outputs, [=](std::size_t row, T value, WeightPattern::Row listed) {
      T* const row_scores = scores + (row * outputs);
      listed.for_each(
          [=](std::size_t at, std::uint32_t c) { row_scores[c] += value * weights[at]; });
    });
  }

  static void add_transposed(SparseBlock x, const T* factors, const WeightPattern& pattern,
                             std::size_t outputs, T* sums) {
    for_each_entry(x, pattern, outputs, [=](std::size_t row, T value, WeightPattern::Row listed) {
      const T* const row_factors = factors + (row * outputs);
      listed.for_each([=](std::size_t at, std::uint32_t c) { sums[at] += value * row_factors[c]; });
    });
  }
};

/// The BlockKernels for registers of `kBytes` bytes.
template <class T, std::size_t kBytes>
struct BlockLoops {
  static constexpr std::size_t kLanes = kBytes / sizeof(T);

  /// Divides the outputs (the model's scores, such as one per class) of each row into slices
  /// that fit into four vector registers of kLanes numbers. Calls visit(products, slice, row,
  /// first_output) for each slice. The type of `products` provides the loops for that slice's
  /// width.
  /// REQUIRES: outputs ≥ 2.
  template <class Visit>
  static void for_each_slice(SparseBlock x, std::size_t outputs, const Visit& visit) {
    constexpr std::size_t kMaxWidth = 4 * kLanes;
    for (std::size_t row = 0; row < x.rows; ++row) {
      RowSlice slice{.x = x,
                     .first = x.starts[row] - x.starts[0],
                     .last = x.starts[row + 1] - x.starts[0],
                     .outputs = outputs,
                     .width = 0};
      for (std::size_t c = 0; c < outputs; c += slice.width) {
        // The narrowest vector has two lanes, so leave at least two outputs for the last slice.
        const std::size_t remaining = outputs - c;
        slice.width = remaining > kMaxWidth ? std::min(kMaxWidth, remaining - 2) : remaining;

        // Choose <T, lanes, vectors> so that lanes ≤ width ≤ lanes·vectors.
        if (slice.width > 2 * kLanes) {
          visit(SliceProducts<T, kLanes, 4>(), slice, row, c);
        } else if (slice.width >= kLanes) {
          visit(SliceProducts<T, kLanes, 2>(), slice, row, c);
        } else if (kLanes > 4 && slice.width >= 4) {
          visit(SliceProducts<T, std::min<std::size_t>(kLanes, 4), 2>(), slice, row, c);
        } else {
          visit(SliceProducts<T, 2, 2>(), slice, row, c);
        }
      }
    }
  }

  [[gnu::flatten]] static void multiply(SparseBlock x, const T* weights,
                                        const WeightPattern& pattern, std::size_t outputs,
                                        T* scores, T* scratch) {
    if (!pattern.is_full()) {
      ListedOutputs<T>::multiply(x, weights, pattern, outputs, scores);
      return;
    }
    if (outputs == 1) {
      SingleOutput<T, kLanes>::multiply(x, weights, scores, scratch);
      return;
    }
    for_each_slice(x, outputs,
                   [&](auto products, const RowSlice& slice, std::size_t row, std::size_t c) {
                     products.multiply(slice, weights + c, scores + row * outputs + c);
                   });
  }

  [[gnu::flatten]] static void add_transposed(SparseBlock x, const T* factors,
                                              const WeightPattern& pattern, std::size_t outputs,
                                              T* sums, T* scratch) {
    if (!pattern.is_full()) {
      ListedOutputs<T>::add_transposed(x, factors, pattern, outputs, sums);
      return;
    }
    if (outputs == 1) {
      SingleOutput<T, kLanes>::add_transposed(x, factors, sums, scratch);
      return;
    }
    for_each_slice(x, outputs,
                   [&](auto products, const RowSlice& slice, std::size_t row, std::size_t c) {
                     products.add_transposed(slice, factors + row * outputs + c, sums + c);
                   });
  }

  /// Evaluates `loss` for each score. The output arrays of `block` are passed separately, so that
  /// they can be declared __restrict.
  template <class LossType>
  static void evaluate_each(LossType loss, const ScoreBlock<T>& block, T* __restrict values,
                            T* __restrict gradients, T* __restrict curvatures) {
    for (std::size_t i = 0; i < block.size; ++i) {
      const Derivatives<T> result = loss.evaluate(block.targets[i], block.offset + block.scores[i]);
      values[i] = block.factors[i] * result.value;
      gradients[i] = block.factors[i] * result.gradient;
      curvatures[i] = block.factors[i] * result.curvature;
    }
  }

  [[gnu::flatten]] static void evaluate_scores(Loss loss, double width,
                                               const ScoreBlock<T>& block) {
    visit_loss(loss, width, [&](auto typed) {
      evaluate_each(typed, block, block.values, block.gradients, block.curvatures);
    });
  }

  [[gnu::flatten]] static void evaluate_block_of_classes(Loss loss, double width,
                                                         const ClassBlock<T>& block) {
    visit_loss(loss, width, [&]<class LossType>(LossType typed) {
      if constexpr (!LossType::kTraits.is_regression()) evaluate_classes(typed, block);
    });
  }

  static constexpr BlockKernels<T> make(const DenseProducts<T>& dense) {
    return {dense, multiply, add_transposed, evaluate_scores, evaluate_block_of_classes};
  }
};

template <std::size_t kBytes>
constexpr BlockKernelTable make_block_kernels(const DenseKernels& dense) noexcept {
  return {BlockLoops<float, kBytes>::make(dense.floats),
          BlockLoops<double, kBytes>::make(dense.doubles)};
}

}  // namespace
}  // namespace hogwild::sgd
