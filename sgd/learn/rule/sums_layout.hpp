#pragma once

#include <cstddef>
#include <cstdint>

#include "sgd/learn/rule/weight_pattern.hpp"

namespace hogwild::sgd {

/// The number of consecutive gradient sums in a tile, the unit of change tracking. A tile fills
/// four cache lines.
inline constexpr std::uint32_t kTileSize = 64;

/// The functions that copy a tile from and to memory that other threads use at
/// the same time. Each integer is copied atomically, but the tile as a whole is not.
struct TileAccess {
  /// Copies `shared` to `to`, loading each integer with acquire ordering.
  void (*load)(const std::int32_t* shared, std::int32_t* to);
  /// Copies `from` to `shared`, storing each integer with release ordering.
  void (*store)(const std::int32_t* from, std::int32_t* shared);
};

/// Maps the replicated state of a run to one vector of integers, called cells.
///
/// A delta adds integers to cells without regard to their meaning. For a model with K outputs
/// (scores per row), where ℓ is the loss of a row, the cells are:
///
///     cell 0                  the number of updates
///     cell 1                  the discount Σ (1 − θ), for the rows' decay factors θ, unit 2⁻⁸
///     cell 2 + 4c             output c: the gradient norm G = √(1 + Σ ℓ′²), minus 1, unit 2⁻²⁴
///     cell 3 + 4c             output c: the intercept times G, unit 2⁻²⁰
///     cell 4 + 4c             output c: Σ ℓ, each row measured before its own update, unit 2⁻⁸
///     cell 5 + 4c             output c: the number of rows misclassified before their own update
///     cell 2 + 4·K + i        the gradient sum S_i of the weight at position i, unit 2⁻⁶
///
/// Binary classification and regression have one output. Other models have one per class or label.
class SumsLayout {
 public:
  /// The number of 64-bit cells per output: gradient norm, intercept, loss and errors.
  static constexpr std::uint32_t kScalarsPerOutput = 4;
  static constexpr std::uint32_t kUpdatesCell = 0;  ///< The cell that counts updates.
  /// The cell that accumulates 1 − decay for each row trained on. It increases only during the
  /// final decay phase.
  static constexpr std::uint32_t kDiscountCell = 1;
  /// The number of 64-bit cells that are not specific to an output. These cells come first.
  static constexpr std::uint32_t kCommonScalars = 2;

  /// Creates the layout for a model with the given numbers of features and outputs (scores per
  /// row), and a weight for each pair of them.
  constexpr SumsLayout(std::uint32_t features, std::uint32_t outputs)
      : features_(features), outputs_(outputs), sums_(features * outputs) {}
  /// Creates the layout for a model that has only the weights of `pattern`.
  SumsLayout(std::uint32_t features, std::uint32_t outputs, const WeightPattern& pattern)
      : features_(features),
        outputs_(outputs),
        sums_(static_cast<std::uint32_t>(pattern.size(features, outputs))) {}

  [[nodiscard]] constexpr std::uint32_t features() const { return features_; }
  /// Returns the number of scores per row: 1 for binary classification or regression, and otherwise
  /// one per label.
  [[nodiscard]] constexpr std::uint32_t outputs() const { return outputs_; }
  /// Returns the number of 64-bit cells (counters and intercepts). They precede the gradient sums.
  [[nodiscard]] constexpr std::uint32_t scalar_count() const {
    return kCommonScalars + kScalarsPerOutput * outputs_;
  }
  /// Returns the number of 32-bit gradient sums, one per weight.
  [[nodiscard]] constexpr std::uint32_t sum_count() const { return sums_; }
  /// Returns the number of tiles (groups of kTileSize) needed to hold the gradient sums. The last
  /// tile may be partial.
  [[nodiscard]] constexpr std::uint32_t tile_count() const {
    return (sum_count() + kTileSize - 1) / kTileSize;
  }
  /// Returns the number of gradient sums, rounded up to a multiple of kTileSize.
  [[nodiscard]] constexpr std::size_t padded_sum_count() const {
    return std::size_t{tile_count()} * kTileSize;
  }
  /// Returns the total number of cells, including both scalars and gradient sums.
  [[nodiscard]] constexpr std::uint32_t cell_count() const { return scalar_count() + sum_count(); }

  /// Returns the index of the cell that holds G − 1, where G is the gradient norm of `output`.
  [[nodiscard]] static constexpr std::uint32_t gradient_norm_cell(std::uint32_t output) {
    return kCommonScalars + kScalarsPerOutput * output;
  }
  /// Returns the index of the cell that holds the product of the intercept and the gradient norm of
  /// `output`.
  [[nodiscard]] static constexpr std::uint32_t bias_cell(std::uint32_t output) {
    return gradient_norm_cell(output) + 1;
  }
  /// Returns the index of the cell that holds the summed training loss of `output`.
  [[nodiscard]] static constexpr std::uint32_t loss_cell(std::uint32_t output) {
    return gradient_norm_cell(output) + 2;
  }
  /// Returns the index of the cell that counts the misclassified training rows of `output`.
  [[nodiscard]] static constexpr std::uint32_t errors_cell(std::uint32_t output) {
    return gradient_norm_cell(output) + 3;
  }
  /// Returns true if `cell` is a counter, whose value never decreases. Returns false for intercepts
  /// and gradient sums.
  [[nodiscard]] constexpr bool is_counter(std::uint32_t cell) const {
    if (cell < kCommonScalars) return true;
    return cell < scalar_count() && cell != bias_cell((cell - kCommonScalars) / kScalarsPerOutput);
  }

  friend constexpr bool operator==(const SumsLayout&, const SumsLayout&) = default;

 private:
  std::uint32_t features_;
  std::uint32_t outputs_;
  std::uint32_t sums_;
};

}  // namespace hogwild::sgd
