#pragma once

#include <cstddef>
#include <cstdint>

namespace hogwild::sgd {

/// Positions (see SumsLayout) that are looked at together when it is asked what changed: four cache
/// lines of 32-bit sums.
inline constexpr std::uint32_t kTileSize = 64;

/// How the replicated state of a run is laid out as one vector of integers, its cells.
///
/// A delta is "add these integers to these cells", whatever they mean:
///
///     cell 0                  examples processed (t)
///     cell 1 + 4c             column c: Σ ℓ′², unit 2⁻⁸ (A)
///     cell 2 + 4c             column c: the intercept, unit 2⁻²⁰
///     cell 3 + 4c             column c: Σ ℓ of examples before their own update, unit 2⁻⁸
///     cell 4 + 4c             column c: examples on the wrong side of it then
///     cell 1 + 4·K + j·K + c  column c, feature j (in the run's feature order): S_j, unit 2⁻⁶
///
/// A run on two classes has one column; one-against-rest training has a column a class.
class SumsLayout {
 public:
  static constexpr std::uint32_t kScalarsPerOutput = 4;
  static constexpr std::uint32_t kUpdatesCell = 0;

  constexpr SumsLayout(std::uint32_t features, std::uint32_t outputs)
      : features_(features), outputs_(outputs) {}

  [[nodiscard]] constexpr std::uint32_t features() const { return features_; }
  [[nodiscard]] constexpr std::uint32_t outputs() const { return outputs_; }
  /// Cells before the first feature: counters and intercepts, 64 bits wide.
  [[nodiscard]] constexpr std::uint32_t scalar_count() const {
    return 1 + kScalarsPerOutput * outputs_;
  }
  /// Cells of features, 32 bits wide.
  [[nodiscard]] constexpr std::uint32_t sum_count() const { return features_ * outputs_; }
  /// Blocks that the sums fill, the last one perhaps in part.
  [[nodiscard]] constexpr std::uint32_t tile_count() const {
    return (sum_count() + kTileSize - 1) / kTileSize;
  }
  /// Room for sums that are worked on block by block.
  [[nodiscard]] constexpr std::size_t padded_sum_count() const {
    return std::size_t{tile_count()} * kTileSize;
  }
  [[nodiscard]] constexpr std::uint32_t cell_count() const { return scalar_count() + sum_count(); }

  [[nodiscard]] static constexpr std::uint32_t squared_gradient_cell(std::uint32_t output) {
    return 1 + kScalarsPerOutput * output;
  }
  [[nodiscard]] static constexpr std::uint32_t bias_cell(std::uint32_t output) {
    return 2 + kScalarsPerOutput * output;
  }
  [[nodiscard]] static constexpr std::uint32_t loss_cell(std::uint32_t output) {
    return 3 + kScalarsPerOutput * output;
  }
  [[nodiscard]] static constexpr std::uint32_t errors_cell(std::uint32_t output) {
    return 4 + kScalarsPerOutput * output;
  }

  friend constexpr bool operator==(const SumsLayout&, const SumsLayout&) = default;

 private:
  std::uint32_t features_;
  std::uint32_t outputs_;
};

/// Bytes that training takes a feature and column besides the rows, at its peak, when the model is
/// written: the sums (published and own: 4 each), the metric of the run and of the rule and the
/// features' numbers (4 each), weights and model (8 and 12), the file (17, and as much again while
/// it grows); and for each worker its replica, what it was built as, and im (4 each), and what it
/// knows of each block. Measured with 7.5 million features: 69, and 16 a worker.
inline constexpr std::uint64_t kSharedBytesPerCell = 72;
inline constexpr std::uint64_t kWorkerBytesPerCell = 16;

/// Bytes that training with `threads` workers needs besides the rows.
[[nodiscard]] constexpr std::uint64_t estimate_learner_bytes(std::uint64_t features, std::uint64_t outputs,
                                                    std::uint64_t threads) {
  return features * outputs * (kSharedBytesPerCell + kWorkerBytesPerCell * threads);
}

}  // namespace hogwild::sgd
