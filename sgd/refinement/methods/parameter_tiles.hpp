#pragma once

#include <Eigen/Core>
#include <cstddef>
#include <functional>
#include <span>
#include <vector>

#include "sgd/base/array_pool.hpp"
#include "sgd/refinement/passes/problem.hpp"

namespace hogwild::sgd {

/// A range of consecutive parameters. It contains either all the intercepts, or only weights. If
/// the pattern is full, these are all the weights for a range of features.
struct ParameterTile {
  std::size_t first;
  std::size_t size;

  /// Returns this tile's part of `vector`, which has one element per parameter, as an Eigen array.
  template <class T>
  [[nodiscard]] auto of(T* vector) const {
    return Eigen::ArrayX<std::remove_const_t<T>>::Map(vector + first,
                                                      static_cast<Eigen::Index>(size));
  }
  [[nodiscard]] bool has_weights() const { return first > 0; }
};

/// Iterates over parameter-sized vectors tile by tile, and allocates such vectors.
///
/// A wide model's vectors do not fit into the cache, but a tile of each does. A sweep that performs
/// several operations per tile therefore reads each vector from memory only once. The tiles depend
/// only on the size of the problem, so sums are bit-identical for any number of threads.
///
/// Thread safety: not thread-safe.
class ParameterTiles {
 public:
  ParameterTiles(const ProblemSize& size, unsigned threads, ArrayPool pool = {});

  /// Calls `work` for each tile, possibly on several threads. The tile that contains the intercepts
  /// is processed first.
  void for_each(const std::function<void(ParameterTile)>& work) const;
  /// Calls work(tile, sums) for each tile, like for_each(). `sums` points to `count` accumulators,
  /// and `work` adds its results to them. Returns the totals over all tiles, which are valid until
  /// the next call.
  [[nodiscard]] std::span<const double> sum(
      std::size_t count, const std::function<void(ParameterTile, double* sums)>& work) const;

  /// Copies the leading elements of `by_output`, one per output, into `spread`, so that
  /// align(tile).of(spread.data()) has the element for the output of each parameter of a tile.
  void spread(std::span<const float> by_output, std::vector<float>& spread) const;
  /// Returns the part of the result of spread() that belongs to `tile`. If the pattern is full, all
  /// tiles share one part. REQUIRES: `tile` starts with the output 0 in that case.
  [[nodiscard]] ParameterTile align(ParameterTile tile) const {
    return {size_.pattern.is_full() ? 0 : tile.first, tile.size};
  }
  /// Adds a[i]·b[i] for each weight i of `tile` to one of the max_size() `sums`, whose position
  /// modulo the number of outputs is the weight's output. REQUIRES: the same as align().
  void add_by_output(ParameterTile tile, const float* a, const float* b, double* sums) const;

  /// Returns the maximum tile size, which is a multiple of the number of outputs.
  [[nodiscard]] std::size_t max_size() const { return tile_size_; }
  /// Returns an uninitialized vector with an element for each parameter.
  template <class T>
  [[nodiscard]] Array<T> take_vector() const {
    return pool_.take<T>(parameters_);
  }

 private:
  ProblemSize size_;
  std::size_t outputs_;
  std::size_t parameters_;
  std::size_t tile_size_;
  unsigned threads_;
  ArrayPool pool_;
  /// Scratch space for sum(). The first row holds the totals, and each remaining row holds the
  /// partial sums of one task.
  mutable std::vector<double> sums_;
};

}  // namespace hogwild::sgd
