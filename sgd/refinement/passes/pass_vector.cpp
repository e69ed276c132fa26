#include "sgd/refinement/passes/pass_vector.hpp"

#include <algorithm>
#include <array>
#include <cassert>
#include <cmath>

#include "sgd/base/parallel.hpp"
#include "sgd/learn/rule/finite.hpp"
#include "sgd/refinement/passes/sparse_floats.hpp"

namespace hogwild::sgd {
namespace {

/// The number of elements that are summed at a time. As doubles, they fit into the L1 cache.
constexpr std::size_t kVectorSumTileSize = 1024;

/// Sets the `count` elements of `total` from `first` on to the sum of all `terms`. Adds in double
/// precision, and rounds only once. REQUIRES: count ≤ kVectorSumTileSize.
template <class T>
void sum_vector_tile(std::span<const PassVector> terms, std::size_t first, std::size_t count,
                     T* total) {
  double sums[kVectorSumTileSize];
  std::fill_n(sums, count, 0.0);
  for (const PassVector& term : terms) {
    term.visit([&](auto values) {
      const auto* const __restrict from = values.data() + first;
      for (std::size_t i = 0; i < count; ++i) sums[i] += from[i];
    });
  }

  T* const __restrict to = total + first;
  for (std::size_t i = 0; i < count; ++i) to[i] = static_cast<T>(sums[i]);
}

/// Implements add_vectors() for a result in the precision T.
template <class T>
PassVector add_vectors_as(std::span<const PassVector> terms, const ArrayPool& pool,
                          unsigned threads) {
  Array<T> total = pool.take<T>(terms.front().size());
  const auto add_range = [&](std::size_t first, std::size_t last) {
    for (; first < last; first += kVectorSumTileSize) {
      sum_vector_tile(terms, first, std::min(kVectorSumTileSize, last - first), total.data());
    }
  };

  // The size is a heuristic: a task must outweigh the cost of handing it to a thread.
  constexpr std::size_t kAdditionsPerTask = 1U << 17U;
  const std::size_t range_size = std::max(kVectorSumTileSize, kAdditionsPerTask / terms.size());
  parallel_for_ranges(total.size(), range_size, threads, add_range);
  return PassVector(std::move(total));
}

template <class T>
void add_in_place(const T* __restrict term, T* __restrict total, std::size_t size) {
  for (std::size_t i = 0; i < size; ++i) total[i] += term[i];
}

}  // namespace

PassVector PassVector::convert(bool to_floats, const ArrayPool& pool) const {
  return add_vectors({this, 1}, to_floats, pool);
}

bool PassVector::is_finite() const {
  return visit([](auto values) { return are_finite(values); });
}

void PassVector::add(const PassVector& term) {
  assert(term.size() == size());

  // Shared elements must not change, so the sum then gets new memory.
  if (owner_.use_count() > 1) {
    *this = add_vectors(std::array{*this, term}, has_floats());
    return;
  }

  const auto add_to = [&]<class T>(std::span<T> total) {
    add_in_place(term.view<T>().data(), total.data(), total.size());
  };
  std::visit(add_to, values_);
}

void code(Codec& codec, PassVector& vector, std::size_t max_size, const ArrayPool& pool) {
  bool has_floats = vector.has_floats();
  std::uint64_t size = vector.size();
  bool is_rounded = has_floats && !codec.is_reading() && has_rounded_tail(vector.view<float>());
  codec.flags(has_floats, is_rounded);
  codec.check([&] { return has_floats || !is_rounded; });
  codec.bounded(size, max_size);

  // Check the length of the message before allocating. A float that is 0 takes a single bit.
  codec.expect(has_floats ? size / 8 : size * sizeof(double));
  if (!codec.ok()) return;

  if (has_floats) {
    if (codec.is_reading()) vector = PassVector(pool.take<float>(size));
    codec.reserve(size * sizeof(float));
    const std::span<float> values = std::get<std::span<float>>(vector.values_);
    if (is_rounded) {
      code_rounded(codec, values);
    } else {
      code_sparse(codec, values);
    }
  } else {
    if (codec.is_reading()) vector = PassVector(pool.take<double>(size));
    codec.elements(std::get<std::span<double>>(vector.values_));
  }
}

PassVector add_vectors(std::span<const PassVector> terms, bool to_floats, const ArrayPool& pool,
                       unsigned threads) {
  if (terms.size() == 1 && terms.front().has_floats() == to_floats) return terms.front();
  return to_floats ? add_vectors_as<float>(terms, pool, threads)
                   : add_vectors_as<double>(terms, pool, threads);
}

}  // namespace hogwild::sgd
