// The kernels for AVX2 and FMA. kernel_table.hpp explains why the order of the includes matters.

#if defined(__x86_64__)
#include <immintrin.h>

#include <algorithm>
#include <cmath>
#include <cstddef>
#include <cstdint>
#include <cstdlib>
#include <limits>
#include <optional>
#include <span>

#include "sgd/learn/kernels/block_kernels.hpp"
#include "sgd/learn/kernels/kernels.hpp"
#include "sgd/learn/losses/clipped.hpp"
#include "sgd/learn/losses/multiclass.hpp"
#include "sgd/learn/rule/shared_sums.hpp"
#include "sgd/learn/rule/update_rule.hpp"

#if defined(__clang__)
#pragma clang attribute push(__attribute__((target("avx2,fma"))), apply_to = function)
#else
#pragma GCC push_options
#pragma GCC target("avx2,fma")
#endif

#include "sgd/learn/kernels/block_body.hpp"
#include "sgd/learn/kernels/kernel_table.hpp"
#include "sgd/learn/kernels/sparse_dot_x86.hpp"

namespace hogwild::sgd {
namespace {

struct Avx2 : X86DotProducts {
  static constexpr const DenseKernels& kDense = kAvx2DenseKernels;
  static constexpr const BlockKernelTable& kBlocks = kAvx2BlockKernels;

  // C++ has no atomic vectors, so this relies on the hardware. x86 processors do not tear the
  // aligned 32-bit elements of a vector, and all of these loads and stores have acquire or release
  // ordering. Only the compiler must be kept from reordering them.
  static void copy_tile(const std::int32_t* from, std::int32_t* to) {
    asm volatile("" : : : "memory");
    for (std::size_t i = 0; i < kTileSize; i += 8) {
      __m256i sums = _mm256_loadu_si256(reinterpret_cast<const __m256i*>(from + i));
      asm volatile("" : "+x"(sums));  // This keeps the loop from becoming a call to memcpy().
      _mm256_storeu_si256(reinterpret_cast<__m256i*>(to + i), sums);
    }
    asm volatile("" : : : "memory");
  }
  static constexpr TileAccess kTileAccess{.load = copy_tile, .store = copy_tile};
};

}  // namespace

constinit const BlockKernelTable kAvx2BlockKernels = make_block_kernels<32>(kAvx2DenseKernels);
const Kernels kAvx2Kernels = make_kernels<Avx2>(InstructionSet::kAvx2);

}  // namespace hogwild::sgd
#if defined(__clang__)
#pragma clang attribute pop
#else
#pragma GCC pop_options
#endif
#endif
