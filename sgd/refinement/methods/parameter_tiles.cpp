#include "sgd/refinement/methods/parameter_tiles.hpp"

#include <algorithm>
#include <utility>

#include "sgd/base/parallel.hpp"

namespace hogwild::sgd {
namespace {

/// Eight tiles of floats fill the first level of the cache.
constexpr std::size_t kTileParameters = 1024;
/// A sweep over this many tiles takes a few times as long as starting a thread.
constexpr std::size_t kTilesPerTask = 64;

}  // namespace

ParameterTiles::ParameterTiles(const ProblemSize& size, unsigned threads, ArrayPool pool)
    : size_(size),
      outputs_(size.outputs),
      parameters_(size.parameters()),
      tile_size_(std::max<std::size_t>(1, kTileParameters / outputs_) * outputs_),
      threads_(threads),
      pool_(std::move(pool)) {}

void ParameterTiles::for_each(const std::function<void(ParameterTile)>& work) const {
  std::ignore = sum(0, [&](ParameterTile tile, double* /*sums*/) { work(tile); });
}

void ParameterTiles::spread(std::span<const float> by_output, std::vector<float>& spread) const {
  spread.resize(size_.pattern.is_full() ? tile_size_ : parameters_);
  for (std::size_t i = 0; i < spread.size(); ++i) spread[i] = by_output[size_.output(i)];
}

void ParameterTiles::add_by_output(ParameterTile tile, const float* a, const float* b,
                                   double* sums) const {
  a += tile.first;
  b += tile.first;
  if (size_.pattern.is_full()) {
    for (std::size_t i = 0; i < tile.size; ++i) sums[i] += a[i] * b[i];
  } else {
    for (std::size_t i = 0; i < tile.size; ++i) sums[size_.output(tile.first + i)] += a[i] * b[i];
  }
}

// Calls work(tile, sums) in parallel for tiles (short ranges) that cover all parameters. `work`
// adds to `count` sums. Returns their totals, which stay valid until the next call.
std::span<const double> ParameterTiles::sum(
    std::size_t count, const std::function<void(ParameterTile, double*)>& work) const {
  const std::size_t task_size = kTilesPerTask * tile_size_;
  const std::size_t tasks = (parameters_ - outputs_ + task_size - 1) / task_size;

  // `sums_` has one row for the totals, and then one for each task.
  constexpr std::size_t kPadding = 8;  // Keeps threads from writing to the same cache line.
  const std::size_t stride = count + kPadding;
  sums_.assign((1 + tasks) * stride, 0.0);

  // The intercepts form a separate tile. The tasks divide the weights among them.
  work({.first = 0, .size = outputs_}, sums_.data());
  parallel_for(tasks, threads_, [&](std::size_t task) {
    const std::size_t begin = outputs_ + task * task_size;
    const std::size_t end = std::min(parameters_, begin + task_size);
    for (std::size_t first = begin; first < end; first += tile_size_) {
      work({first, std::min(tile_size_, end - first)}, sums_.data() + (1 + task) * stride);
    }
  });

  // Add the rows in a fixed order, so that the totals do not depend on the threads.
  for (std::size_t first = stride; first < sums_.size(); first += stride) {
    for (std::size_t i = 0; i < count; ++i) sums_[i] += sums_[first + i];
  }
  return std::span(sums_).first(count);
}

}  // namespace hogwild::sgd
