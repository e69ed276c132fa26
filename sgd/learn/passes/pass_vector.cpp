#include "sgd/learn/passes/pass_vector.hpp"

#include <algorithm>
#include <cmath>

#include "sgd/base/parallel.hpp"
#include "sgd/learn/losses/vector_math.hpp"

namespace hogwild::sgd {
namespace {

template <class T>
PassVector add_vectors_as(std::span<const PassVector> terms, const ArrayPool& pool,
                          unsigned threads) {
  constexpr std::size_t kTileSize = 1024;
  constexpr std::size_t kTermsPerTask = 1U << 17U;
  Array<T> total = pool.take<T>(terms.front().size());
  const auto add_range = [&](std::size_t first, std::size_t last) {
    for (; first < last; first += kTileSize) {
      const std::size_t count = std::min(kTileSize, last - first);
      double sums[kTileSize];
      std::fill_n(sums, count, 0.0);
      for (const PassVector& term : terms) {
        term.visit([&](auto values) {
          const auto* const __restrict from = values.data() + first;
          for (std::size_t i = 0; i < count; ++i) sums[i] += from[i];
        });
      }
      T* const __restrict to = total.data() + first;
      for (std::size_t i = 0; i < count; ++i) to[i] = static_cast<T>(sums[i]);
    }
  };
  parallel_for_ranges(total.size(), std::max(kTileSize, kTermsPerTask / terms.size()), threads,
                      add_range);
  return PassVector(std::move(total));
}

template <class T>
void code_elements(Codec& codec, PassVector& vector) {
  if (!codec.is_reading()) return codec.write_array(vector.view<T>());
  std::vector<T> values;
  codec.array(values, Codec::kAnySize);
  vector = PassVector(std::move(values));
}

}  // namespace

PassVector PassVector::convert(bool to_floats, const ArrayPool& pool) const {
  return add_vectors({this, 1}, to_floats, pool);
}

bool PassVector::is_finite() const {
  return visit([](auto values) {  // Only a finite number times 0 is 0.
    return vector_math::sum(values.size(), [&](std::size_t i) { return values[i] * 0; }) == 0;
  });
}

void code(Codec& codec, PassVector& vector) {
  bool has_floats = vector.has_floats();
  codec.flags(has_floats);
  has_floats ? code_elements<float>(codec, vector) : code_elements<double>(codec, vector);
}

PassVector add_vectors(std::span<const PassVector> terms, bool to_floats, const ArrayPool& pool,
                       unsigned threads) {
  if (terms.size() == 1 && terms.front().has_floats() == to_floats) return terms.front();
  return to_floats ? add_vectors_as<float>(terms, pool, threads)
                   : add_vectors_as<double>(terms, pool, threads);
}

}  // namespace hogwild::sgd
