// The kernels for any CPU. kernel_table.hpp describes the members of `Portable`.

#include <atomic>

#include "sgd/learn/kernels/block_body.hpp"
#include "sgd/learn/kernels/kernel_table.hpp"

namespace hogwild::sgd {
namespace {

struct Portable {
  static constexpr const DenseKernels& kDense = kPortableDenseKernels;
  static constexpr const BlockKernelTable& kBlocks = kPortableBlockKernels;

  static float sparse_dot(const std::uint32_t* feature, const float* value, std::size_t size,
                          const float* u) {
    // With four independent sums, an addition need not wait for the previous one.
    float sum0 = 0.0F;
    float sum1 = 0.0F;
    float sum2 = 0.0F;
    float sum3 = 0.0F;
    std::size_t i = 0;
    for (; i + 4 <= size; i += 4) {
      sum0 += value[i] * u[feature[i]];
      sum1 += value[i + 1] * u[feature[i + 1]];
      sum2 += value[i + 2] * u[feature[i + 2]];
      sum3 += value[i + 3] * u[feature[i + 3]];
    }

    for (; i < size; ++i) sum0 += value[i] * u[feature[i]];
    return (sum0 + sum1) + (sum2 + sum3);
  }

  static float soft_dot(const std::uint32_t* feature, const float* value, std::size_t size,
                        const float* u, const float* im, float threshold) {
    const auto term = [&](std::size_t i) {
      return value[i] * soft_threshold(u[feature[i]], threshold * im[feature[i]]);
    };

    float sums[4] = {};
    std::size_t i = 0;
    for (; i + 4 <= size; i += 4) {
      for (std::size_t k = 0; k < 4; ++k) sums[k] += term(i + k);
    }

    for (; i < size; ++i) sums[0] += term(i);
    return (sums[0] + sums[1]) + (sums[2] + sums[3]);
  }

  static void load_tile(const std::int32_t* shared, std::int32_t* to) {
    // The const_cast is needed because std::atomic_ref cannot refer to a const object before C++26.
    auto* const from = const_cast<std::int32_t*>(shared);
    for (std::size_t i = 0; i < kTileSize; ++i) {
      to[i] = std::atomic_ref(from[i]).load(std::memory_order_acquire);
    }
  }
  static void store_tile(const std::int32_t* from, std::int32_t* shared) {
    for (std::size_t i = 0; i < kTileSize; ++i) {
      std::atomic_ref(shared[i]).store(from[i], std::memory_order_release);
    }
  }
  static constexpr TileAccess kTileAccess{.load = load_tile, .store = store_tile};
};

}  // namespace

constinit const BlockKernelTable kPortableBlockKernels =
    make_block_kernels<16>(kPortableDenseKernels);
const Kernels kPortableKernels = make_kernels<Portable>(InstructionSet::kPortable);

}  // namespace hogwild::sgd
