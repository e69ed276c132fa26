#pragma once

#include <cstddef>
#include <cstdint>

namespace hogwild::sgd {

/// The number of consecutive gradient sums in a tile, the unit of change tracking. A tile fills
/// four cache lines.
inline constexpr std::uint32_t kTileSize = 64;

/// Maps the replicated state of a run to one vector of integers, called cells.
///
/// A delta adds integers to cells, whatever they mean. With K outputs (scores per row), and ℓ for
/// the loss of a row, the cells are:
///
///     cell 0                  the number of updates, t
///     cell 1 + 4c             output c: the squared-gradient sum A = Σ ℓ′², unit 2⁻⁸
///     cell 2 + 4c             output c: the intercept, unit 2⁻²⁰
///     cell 3 + 4c             output c: Σ ℓ, each row measured before its own update, unit 2⁻⁸
///     cell 4 + 4c             output c: the rows that were misclassified before their own update
///     cell 1 + 4·K + j·K + c  output c: the gradient sum S_j of feature j, unit 2⁻⁶
///
/// Binary classification and regression have one output. Other models have one per class or label.
class SumsLayout {
 public:
  /// The number of 64-bit cells per output: squared gradients, intercept, loss and errors.
  static constexpr std::uint32_t kScalarsPerOutput = 4;
  static constexpr std::uint32_t kUpdatesCell = 0;  ///< The cell that counts updates.

  /// Creates the layout for a model with `features` features and `outputs` scores per row.
  constexpr SumsLayout(std::uint32_t features, std::uint32_t outputs)
      : features_(features), outputs_(outputs) {}

  [[nodiscard]] constexpr std::uint32_t features() const { return features_; }
  /// Returns the number of scores per row: 1 for two classes or regression, else one per label.
  [[nodiscard]] constexpr std::uint32_t outputs() const { return outputs_; }
  /// Returns the number of 64-bit cells (counters and intercepts). They precede the gradient sums.
  [[nodiscard]] constexpr std::uint32_t scalar_count() const {
    return 1 + kScalarsPerOutput * outputs_;
  }
  /// Returns the number of 32-bit gradient sums, one per feature and output.
  [[nodiscard]] constexpr std::uint32_t sum_count() const { return features_ * outputs_; }
  /// Returns the number of tiles (groups of kTileSize) that cover the gradient sums. The last tile
  /// may be partial.
  [[nodiscard]] constexpr std::uint32_t tile_count() const {
    return (sum_count() + kTileSize - 1) / kTileSize;
  }
  /// Returns the number of gradient sums, rounded up to a multiple of kTileSize.
  [[nodiscard]] constexpr std::size_t padded_sum_count() const {
    return std::size_t{tile_count()} * kTileSize;
  }
  /// Returns the number of all cells: scalars and gradient sums.
  [[nodiscard]] constexpr std::uint32_t cell_count() const { return scalar_count() + sum_count(); }

  /// Returns the index of the cell that sums the squared derivatives of the loss for `output`.
  [[nodiscard]] static constexpr std::uint32_t squared_gradient_cell(std::uint32_t output) {
    return 1 + kScalarsPerOutput * output;
  }
  /// Returns the index of the cell that holds the intercept of `output`.
  [[nodiscard]] static constexpr std::uint32_t bias_cell(std::uint32_t output) {
    return 2 + kScalarsPerOutput * output;
  }
  /// Returns the index of the cell that holds the summed training loss of `output`.
  [[nodiscard]] static constexpr std::uint32_t loss_cell(std::uint32_t output) {
    return 3 + kScalarsPerOutput * output;
  }
  /// Returns the index of the cell that counts the misclassified training rows of `output`.
  [[nodiscard]] static constexpr std::uint32_t errors_cell(std::uint32_t output) {
    return 4 + kScalarsPerOutput * output;
  }

  friend constexpr bool operator==(const SumsLayout&, const SumsLayout&) = default;

 private:
  std::uint32_t features_;
  std::uint32_t outputs_;
};

/// Peak memory of a node per feature and output, without its workers. The peak occurs while the
/// model is written: shared and pending sums (4 bytes each), two copies of the preconditioner and
/// the feature ids (4 each), Weights (8), LinearModel (12) and the file (17, doubled while its
/// buffer grows). A measurement with 7.5 million features gave 69 bytes.
inline constexpr std::uint64_t kSharedBytesPerCell = 72;
/// Memory of one worker per feature and output: three floats, plus its state for each tile.
inline constexpr std::uint64_t kWorkerBytesPerCell = 16;

/// Returns the peak memory in bytes that training with `threads` workers needs, without the rows.
[[nodiscard]] constexpr std::uint64_t estimate_learner_bytes(std::uint64_t features,
                                                             std::uint64_t outputs,
                                                             std::uint64_t threads) {
  return features * outputs * (kSharedBytesPerCell + kWorkerBytesPerCell * threads);
}

}  // namespace hogwild::sgd
