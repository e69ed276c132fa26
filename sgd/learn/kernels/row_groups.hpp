#pragma once

#include <algorithm>
#include <cmath>
#include <cstddef>
#include <cstdint>
#include <optional>

#include "sgd/learn/kernels/kernels.hpp"

// The dot products and the updates of the SGD loop, for a group of consecutive sparse or dense
// rows. SparseGroups and DenseGroups have the same members, and the kernel is templated on one of
// them:
//
//   group_size()            returns the number of rows per group for a multi-output model
//   dot_single_output()     sets dot[r] = Σ x_j·u_j for each row r; kL1 soft-thresholds u_j
//   dot_multi_output()      like dot_single_output(), for a multi-output model
//   update_single_output()  adds step[r]·im_j·x_j to u_j for each row r, and flags changed tiles
//   update_multi_output()   like update_single_output(), for a multi-output model
//   scaled_square()         returns Σ x_j²·im_j for one row and output
//   count_entries()         returns the number of values in the rows
//
// The long loops are kept out of line so that they are compiled only once, not once per loss.
//
// Like kernel_table.hpp, this header must be included after the pragma that selects the target.

namespace hogwild::sgd {
namespace {

/// The number of rows to prefetch ahead. This distance exceeds the range of the hardware
/// prefetcher. The value was chosen by hand: rows that are fetched much earlier may be evicted
/// before they are used.
constexpr std::uint64_t kPrefetchRows = 20;
/// The number of entries past the end of a row that a dot product may read.
constexpr std::uint64_t kMaxOverread = 8;

/// Returns sign(u)·max(0, |u| − threshold).
inline float soft_threshold(float u, float threshold) {
  return std::copysign(std::max(std::abs(u) - threshold, 0.0F), u);
}

/// Trains on sparse rows, one at a time, and touches only the weights of their features.
template <class Isa>
class SparseGroups {
 public:
  SparseGroups(const RowMatrix& rows, LocalModelView model, WindowStats& stats)
      : start_(rows.starts().data()),
        feature_(rows.all_features().data()),
        value_(rows.all_values().data()),
        row_count_(rows.row_count()),
        model_(model),
        outputs_(stats.negative_gradient_sums.size()),
        active_(stats.active.data()) {}

  [[nodiscard]] static constexpr std::uint32_t group_size() { return 1; }

  template <bool kL1>
  void dot_single_output(RowRange group, float threshold, float* dot) const {
    for (std::uint32_t r = 0; r < group.count; ++r) {
      prefetch(group.first + r + kPrefetchRows);
      dot[r] = row_dot<kL1>(group.first + r, threshold);
    }
  }

  template <bool kL1>
  void dot_multi_output(RowRange group, float threshold, float* dot) const {
    const std::size_t outputs = outputs_;
    prefetch(group.first + kPrefetchRows);
    std::fill(dot, dot + outputs, 0.0F);
    const float* const u = model_.u;
    const float* const inverse_scale = model_.inverse_scale;

    // The weights of all outputs of one feature are adjacent.
    for (std::uint64_t i = start_[group.first], end = start_[group.first + 1]; i < end; ++i) {
      const float value = value_[i];
      const WeightPattern::Row weights = model_.pattern->row(feature_[i], outputs);
      weights.for_each([=](std::size_t at, std::uint32_t c) {
        dot[c] += value * (kL1 ? soft_threshold(u[at], threshold * inverse_scale[at]) : u[at]);
      });
    }
  }

  /// Updates the weights for each row of `group`. The rows with a nonzero step are collected first,
  /// so that the update loop has no unpredictable branch.
  template <std::uint32_t kMaxRows>
  [[gnu::noinline]] void update_single_output(RowRange group, const float* step) const {
    std::uint32_t active[kMaxRows];
    std::uint32_t count = 0;
    for (std::uint32_t r = 0; r < group.count; ++r) {
      active[count] = r;
      count += step[r] != 0.0F ? 1U : 0U;
    }

    for (std::uint32_t k = 0; k < count; ++k) {
      if (model_.is_dirty != nullptr) {
        add_row<true>(group.first + active[k], step[active[k]]);
      } else {
        add_row<false>(group.first + active[k], step[active[k]]);
      }
    }
  }

  /// Updates the weights for the single row in `group`. With a hinge loss, most outputs have a zero
  /// step. A vector holds 8 floats, so skipping those outputs pays off only if at most 1 output in
  /// 8 has a nonzero step.
  [[gnu::noinline]] void update_multi_output(RowRange group, const float* step) const {
    std::size_t active = 0;
    for (std::size_t c = 0; c < outputs_; ++c) active += step[c] != 0.0F ? 1U : 0U;
    if (active == 0) return;

    if (active * 8 <= outputs_) {
      add_row_to_active_outputs(group.first, step);
    } else {
      add_row_to_all_outputs(group.first, step);
    }
  }

  [[nodiscard, gnu::noinline]] float scaled_square(std::uint64_t row, std::size_t output) const {
    float sum = 0.0F;
    for (std::uint64_t i = start_[row]; i < start_[row + 1]; ++i) {
      const WeightPattern::Row weights = model_.pattern->row(feature_[i], outputs_);
      const std::optional<std::size_t> position =
          weights.is_full() ? weights.first + output
                            : weights.find(static_cast<std::uint32_t>(output));
      if (position) sum += value_[i] * value_[i] * model_.inverse_scale[*position];
    }
    return sum;
  }

  [[nodiscard]] std::uint64_t count_entries(RowRange group) const {
    return start_[group.first + group.count] - start_[group.first];
  }

 private:
  /// Prefetches the entries of `row`, one 64-byte cache line at a time.
  void prefetch(std::uint64_t row) const {
    if (row >= row_count_) return;
    for (std::uint64_t i = start_[row]; i < start_[row + 1]; i += 64 / sizeof(float)) {
      __builtin_prefetch(feature_ + i);
      __builtin_prefetch(value_ + i);
    }
  }

  /// Returns Σ x_j·u_j for the values x of `row` and the worker's unnormalized weights u. If kL1 is
  /// true, each u_j is first moved towards 0 by threshold·inverse_scale_j (soft thresholding).
  template <bool kL1>
  [[nodiscard]] float row_dot(std::uint64_t row, float threshold) const {
    const std::uint32_t* const feature = feature_ + start_[row];
    const float* const value = value_ + start_[row];
    const std::size_t size = start_[row + 1] - start_[row];

    // The SIMD functions in Isa read up to kMaxOverread entries past the end of the row.
    if (start_[row + 1] + kMaxOverread <= start_[row_count_]) {
      if constexpr (kL1) {
        return Isa::soft_dot(feature, value, size, model_.u, model_.inverse_scale, threshold);
      } else {
        return Isa::sparse_dot(feature, value, size, model_.u);
      }
    }

    // The last rows use a scalar loop, because the SIMD functions would read past the end of the
    // arrays.
    float sum = 0.0F;
    for (std::size_t i = 0; i < size; ++i) {
      const std::uint32_t j = feature[i];
      const float u =
          kL1 ? soft_threshold(model_.u[j], threshold * model_.inverse_scale[j]) : model_.u[j];
      sum += value[i] * u;
    }
    return sum;
  }

  /// Adds step·inverse_scale_j·x_j to the weight u_j for each feature j of `row`. If kMarkDirty is
  /// true, also marks each changed tile (kTileSize weights) as dirty, so that the next merge can
  /// skip the other tiles.
  ///
  /// The loop reads four entries before it writes any. This is safe because a row has no duplicate
  /// features. Without this reordering, each load would wait for the CPU to rule out aliasing with
  /// the previous store, and the loop would take 1.9 times as long.
  template <bool kMarkDirty>
  void add_row(std::uint64_t row, float step) const {
    const std::uint32_t* const feature = feature_ + start_[row];
    const float* const value = value_ + start_[row];
    const std::size_t size = start_[row + 1] - start_[row];
    const auto [u, inverse_scale, is_dirty, pattern] = model_;

    std::size_t i = 0;
    for (; i + 4 <= size; i += 4) {
      float updated[4];
      for (std::size_t k = 0; k < 4; ++k) {
        const std::uint32_t j = feature[i + k];
        updated[k] = u[j] + step * inverse_scale[j] * value[i + k];
      }
      for (std::size_t k = 0; k < 4; ++k) {
        u[feature[i + k]] = updated[k];
        if constexpr (kMarkDirty) is_dirty[feature[i + k] / kTileSize] = 1;
      }
    }

    for (; i < size; ++i) {
      u[feature[i]] += step * inverse_scale[feature[i]] * value[i];
      if constexpr (kMarkDirty) is_dirty[feature[i] / kTileSize] = 1;
    }
  }

  /// Adds step[c]·im·x to the weights of each output c whose step is not 0.
  void add_row_to_active_outputs(std::uint64_t row, const float* step) const {
    const std::size_t outputs = outputs_;
    const LocalModelView model = model_;
    std::size_t active = 0;
    for (std::uint32_t c = 0; c < outputs; ++c) {
      if (step[c] != 0.0F) active_[active++] = c;
    }

    for (std::uint64_t i = start_[row], end = start_[row + 1]; i < end; ++i) {
      const float value = value_[i];
      const WeightPattern::Row weights = model.pattern->row(feature_[i], outputs);
      if (!weights.is_full()) {
        add_to_weights(model, weights, step, value);
        continue;
      }

      const std::size_t begin = weights.first;
      for (std::size_t k = 0; k < active; ++k) {
        const std::uint32_t c = active_[k];
        model.u[begin + c] += step[c] * model.inverse_scale[begin + c] * value;
        if (model.is_dirty != nullptr) model.is_dirty[(begin + c) / kTileSize] = 1;
      }
    }
  }

  /// Adds step[c]·im·x to the weights of every output c, in a loop that can be vectorized.
  void add_row_to_all_outputs(std::uint64_t row, const float* step) const {
    const std::size_t outputs = outputs_;
    const LocalModelView model = model_;
    for (std::uint64_t i = start_[row], end = start_[row + 1]; i < end; ++i) {
      add_to_weights(model, model.pattern->row(feature_[i], outputs), step, value_[i]);
    }
  }

  /// Adds step[c]·im·value to each of the `weights` of one feature, and flags their tiles.
  static void add_to_weights(LocalModelView model, WeightPattern::Row weights, const float* step,
                             float value) {
    weights.for_each([=](std::size_t at, std::uint32_t c) {
      model.u[at] += step[c] * model.inverse_scale[at] * value;
    });

    if (model.is_dirty == nullptr) return;
    const std::size_t end = weights.first + weights.size;
    for (std::size_t tile = weights.first / kTileSize; tile * kTileSize < end; ++tile) {
      model.is_dirty[tile] = 1;
    }
  }

  const std::uint64_t* start_;
  const std::uint32_t* feature_;
  const float* value_;
  std::uint64_t row_count_;
  LocalModelView model_;
  std::size_t outputs_;
  std::uint32_t* active_;
};

/// Trains on dense rows. Each group of rows needs one matrix product to compute the scores, and
/// another to update the weights.
template <class Isa>
class DenseGroups {
 public:
  DenseGroups(const RowMatrix& rows, LocalModelView model, WindowStats& stats)
      : value_(rows.all_values().data()),
        columns_(rows.dense_columns()),
        model_(model),
        outputs_(stats.negative_gradient_sums.size()),
        buffer_(stats.get_dense_buffer(columns_ * outputs_)) {}

  /// Returns the number of rows per group. Rows in the same group do not see each other's updates,
  /// so similar rows overshoot together. Small models use small groups, because they gain little
  /// from large matrix products and tend to have similar rows.
  [[nodiscard]] std::uint32_t group_size() const {
    return is_small_model(columns_, outputs_) ? 4 : WindowStats::kMaxGroupRows;
  }

  template <bool kL1>
  void dot_single_output(RowRange group, float threshold, float* dot) const {
    dot_multi_output<kL1>(group, threshold, dot);
  }

  template <bool kL1>
  void dot_multi_output(RowRange group, float threshold, float* dot) const {
    if constexpr (kL1) {
      for (std::size_t i = 0; i < columns_ * outputs_; ++i) {
        buffer_[i] = soft_threshold(model_.u[i], threshold * model_.inverse_scale[i]);
      }
    }
    Isa::kDense.floats.multiply(view(group), kL1 ? buffer_ : model_.u, outputs_, dot);
  }

  template <std::uint32_t kMaxRows>
  [[gnu::noinline]] void update_single_output(RowRange group, const float* step) const {
    if (!sum_steps(group, step)) return;
    for (std::size_t j = 0; j < columns_; ++j) model_.u[j] += model_.inverse_scale[j] * buffer_[j];
  }

  [[gnu::noinline]] void update_multi_output(RowRange group, const float* step) const {
    if (!sum_steps(group, step)) return;

    // The model has the shape [columns, outputs], and the buffer is its transpose.
    for (std::size_t j = 0, i = 0; j < columns_; ++j) {
      for (std::size_t c = 0; c < outputs_; ++c, ++i) {
        model_.u[i] += model_.inverse_scale[i] * buffer_[c * columns_ + j];
      }
    }
  }

  [[nodiscard, gnu::noinline]] float scaled_square(std::uint64_t row, std::size_t output) const {
    const float* const value = value_ + row * columns_;
    float sum = 0.0F;
    for (std::size_t j = 0; j < columns_; ++j) {
      sum += value[j] * value[j] * model_.inverse_scale[j * outputs_ + output];
    }
    return sum;
  }

  [[nodiscard]] std::uint64_t count_entries(RowRange group) const { return group.count * columns_; }

 private:
  [[nodiscard]] DenseBlock<float> view(RowRange group) const {
    return {value_ + group.first * columns_, group.count, columns_};
  }

  /// Computes stepᵀ·X into the buffer, which has the shape (outputs, columns), and marks all tiles
  /// as dirty. Returns false and does nothing if all steps are 0.
  bool sum_steps(RowRange group, const float* step) const {
    const std::size_t cells = columns_ * outputs_;
    if (std::all_of(step, step + group.count * outputs_, [](float x) { return x == 0.0F; })) {
      return false;
    }

    std::fill_n(buffer_, cells, 0.0F);
    Isa::kDense.floats.add_transposed(view(group), step, outputs_, buffer_);
    if (model_.is_dirty != nullptr) {
      std::fill_n(model_.is_dirty, (cells + kTileSize - 1) / kTileSize, std::uint8_t{1});
    }
    return true;
  }

  const float* value_;
  std::size_t columns_;
  LocalModelView model_;
  std::size_t outputs_;
  float* buffer_;  ///< Scratch space with one float per column and output.
};

}  // namespace
}  // namespace hogwild::sgd
