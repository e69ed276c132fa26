#pragma once

#include <immintrin.h>

#include <cstddef>
#include <cstdint>

// Like kernel_table.hpp, this header must be included after the pragma that selects the target.

namespace hogwild::sgd {
namespace {

/// Returns the vector u[feature[0]], …, u[feature[3]].
inline __m128 load_four(const float* u, const std::uint32_t* feature) {
  const __m128 low = _mm_insert_ps(_mm_load_ss(u + feature[0]), _mm_load_ss(u + feature[1]), 0x10);
  const __m128 three = _mm_insert_ps(low, _mm_load_ss(u + feature[2]), 0x20);
  return _mm_insert_ps(three, _mm_load_ss(u + feature[3]), 0x30);
}

/// Returns Σ value[i]·u(i) for i in [0, size). load(i) must return u(i), …, u(i + 3).
///
/// Four scalar loads and three inserts are faster than a gather instruction. If the weights are in
/// the L1 cache, scalar loads take 0.26 ns per entry, compared with 0.40 to 0.48 ns for gathers of
/// any width (Zen 4, 3.5 GHz). If they are in the L2 cache, all variants take 0.53 ns. Intel's
/// gathers are no faster.
/// REQUIRES: the kMaxOverread entries after the last one are readable and hold valid feature
/// indices.
template <typename LoadFour>
inline float dot_by_fours(const float* value, std::size_t size, const LoadFour& load) {
  __m128 even = _mm_setzero_ps();
  __m128 odd = _mm_setzero_ps();
  std::size_t i = 0;
  for (; i + 8 <= size; i += 8) {
    even = _mm_fmadd_ps(load(i), _mm_loadu_ps(value + i), even);
    odd = _mm_fmadd_ps(load(i + 4), _mm_loadu_ps(value + i + 4), odd);
  }

  // Masked loads handle the tail, so each row has one unpredictable branch instead of three. The
  // mask is a window into kMask that begins with one −1 for each remaining entry.
  alignas(32) static constexpr std::int32_t kMask[16] = {-1, -1, -1, -1, -1, -1, -1, -1};
  const std::int32_t* const mask = kMask + 8 - (size - i);
  const __m128i first = _mm_loadu_si128(reinterpret_cast<const __m128i*>(mask));
  const __m128i second = _mm_loadu_si128(reinterpret_cast<const __m128i*>(mask + 4));
  even = _mm_fmadd_ps(load(i), _mm_maskload_ps(value + i, first), even);
  odd = _mm_fmadd_ps(load(i + 4), _mm_maskload_ps(value + i + 4, second), odd);

  // Add the eight partial sums in pairs.
  const __m128 all = _mm_add_ps(even, odd);
  const __m128 two = _mm_add_ps(all, _mm_movehl_ps(all, all));
  return _mm_cvtss_f32(_mm_add_ss(two, _mm_movehdup_ps(two)));
}

/// The dot products of a sparse row with dense weights, for the AVX2 kernels.
struct X86DotProducts {
  /// Returns Σ value[i]·u[feature[i]] over `size` entries. May read up to kMaxOverread entries past
  /// the end.
  static float sparse_dot(const std::uint32_t* feature, const float* value, std::size_t size,
                          const float* u) {
    return dot_by_fours(value, size, [=](std::size_t i) { return load_four(u, feature + i); });
  }

  /// Returns Σ value[i]·u[feature[i]] over `size` entries, with each weight u[j] first shrunk
  /// towards 0 by threshold·im[j] for L1 regularization. May read up to kMaxOverread entries past
  /// the end.
  static float soft_dot(const std::uint32_t* feature, const float* value, std::size_t size,
                        const float* u, const float* im, float threshold) {
    const __m128 signs = _mm_set1_ps(-0.0F);
    const __m128 thresholds = _mm_set1_ps(threshold);
    return dot_by_fours(value, size, [=](std::size_t i) {
      // Compute sign(u)·max(0, |u| − threshold·im), with bit operations for |u| and for the sign.
      const __m128 four = load_four(u, feature + i);
      const __m128 shrunk =
          _mm_fnmadd_ps(thresholds, load_four(im, feature + i), _mm_andnot_ps(signs, four));
      return _mm_or_ps(_mm_max_ps(shrunk, _mm_setzero_ps()), _mm_and_ps(signs, four));
    });
  }
};

}  // namespace
}  // namespace hogwild::sgd
