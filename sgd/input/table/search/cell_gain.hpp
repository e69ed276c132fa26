#pragma once

#include <cstddef>
#include <vector>

#include "sgd/input/table/search/additive_model.hpp"

namespace hogwild::sgd {

/// Returns the level of `factor` in each row of `sample`. Rows without a level share an extra cell.
/// REQUIRES: the factor has no slope, and `source` is its column.
[[nodiscard]] Cells assign_cells(const Factor& factor, const Column& source,
                                 const SearchSample& sample);
/// Returns the product of `a` and `b`, which has one cell for each pair of their cells.
/// REQUIRES: there are at most 2^16 combinations.
[[nodiscard]] Cells combine_cells(const Cells& a, const Cells& b);

/// Estimates how much a new term with one weight per cell would improve an AdditiveModel on unseen
/// rows.
///
/// Let g_u and h_u be the gradient and curvature of unit u, and let G and H be their sums over a
/// cell. Without unit u, a Newton step with the penalty p gives the cell the weight
/// w_u = −(G − g_u)/(H − h_u + p), and unit u then gains −g_u·w_u − h_u·w_u²/2. If each h_u is
/// approximated by the mean, the sum of these leave-one-out gains needs only one histogram.
/// A *unit* is an independent observation, usually one row; see SearchSample.
///
/// Thread safety: all members are const, and may be called concurrently.
class GainEstimator {
 public:
  /// Copies the current derivatives of `model`, which must be fitted to `sample`.
  GainEstimator(const AdditiveModel& model, const SearchSample& sample);

  /// Tries a few penalties and returns the best gain, in units of the loss.
  /// Takes O((rows + cells)·outputs) time.
  [[nodiscard]] double estimate_gain(const Cells& cells) const;
  /// Returns a z-score that measures how strongly the gradients within each cell agree, compared
  /// with gradients that have random signs. Unlike the gain, the z-score stays small if a few
  /// outliers share a cell.
  [[nodiscard]] double measure_significance(const Cells& cells) const;

 private:
  /// Sums over units. They are scaled so that the mean curvature per unit is 1 and gains are
  /// measured in nats.
  struct alignas(16) Sums {
    float gradient = 0.0F;
    float curvature = 0.0F;
    float squared_gradients = 0.0F;
    float count = 0.0F;  ///< The number of units.

    void add(const Sums& other) {
      *this = {gradient + other.gradient, curvature + other.curvature,
               squared_gradients + other.squared_gradients, count + other.count};
    }
  };

  /// Calls visit(cell, sums) for each unit and each cell that the unit occupies. `rows` holds the
  /// per-row sums.
  void for_each_unit(const std::vector<Sums>& rows, const Cells& cells, const auto& visit) const;

  double dispersion_;
  std::vector<std::size_t> unit_starts_;
  std::vector<std::vector<Sums>> rows_by_output_;  ///< The sums of each row.
};

}  // namespace hogwild::sgd
