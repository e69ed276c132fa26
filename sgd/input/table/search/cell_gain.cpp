#include "sgd/input/table/search/cell_gain.hpp"

#include <algorithm>
#include <array>
#include <cmath>
#include <utility>

namespace hogwild::sgd {
namespace {

/// The candidate penalties, in units of average observations per cell. The grid was chosen by hand;
/// a finer grid would take more time for every candidate cross.
constexpr std::array kCellPenalties{2.0F, 10.0F, 50.0F, 250.0F};
constexpr float kModerateCellPenalty = kCellPenalties[1];

}  // namespace

Cells assign_cells(const Factor& factor, const Column& source, const SearchSample& sample) {
  const std::uint32_t levels = factor.count_levels(source);
  const std::vector<double>& positions = sample.positions[factor.column][factor.find_lane()];
  Cells cells{std::vector<std::uint16_t>(positions.size())};
  for (std::size_t row = 0; row < positions.size(); ++row) {
    cells.of_row[row] =
        static_cast<std::uint16_t>(std::min(levels, factor.find_level(positions[row])));
  }
  cells.count = std::ranges::max(cells.of_row) + std::size_t{1};
  return cells;
}

Cells combine_cells(const Cells& a, const Cells& b) {
  Cells cells{b.of_row, a.count * b.count};
  const auto width = static_cast<std::uint16_t>(b.count);
  const std::uint16_t* const first = a.of_row.data();
  std::uint16_t* const both = cells.of_row.data();
#pragma GCC ivdep
  for (std::size_t row = 0; row < a.of_row.size(); ++row) {
    both[row] = static_cast<std::uint16_t>(both[row] + first[row] * width);
  }
  return cells;
}

// Stores the rescaled derivatives of each row, from which estimate_gain() predicts how much a new
// term would lower the loss. The dispersion is the amount of loss that equals one nat. A row stands
// for several equal observations if its sample weight is a count.
GainEstimator::GainEstimator(const AdditiveModel& model, const SearchSample& sample)
    : dispersion_(model.dispersion()), unit_starts_(sample.unit_starts) {
  const std::size_t rows = sample.row_count();
  const double observations =
      vector_math::sum(rows, [&](std::size_t row) { return sample.count_observations(row); });
  double curvature = 0.0;
  for (std::size_t i = 0; i < model.output_count(); ++i) {
    for (const RowDerivatives each : model.derivatives(i)) curvature += each.curvature;
  }
  // A degenerate fit leaves `rows_by_output_` empty, so that all gains are 0.
  if (!std::isnormal(curvature * dispersion_)) return;

  // Scale the derivatives so that an average observation has the curvature 1, and so that a gain,
  // which has the form gradient²/curvature, is in nats.
  const double curvature_factor =
      observations * static_cast<double>(model.output_count()) / curvature;
  // The classes of a softmax compete, so each gain is claimed twice.
  const double claims = model.output_count() > 1 ? 2.0 : 1.0;
  const double gradient_factor = std::sqrt(curvature_factor / (claims * dispersion_));

  for (std::size_t i = 0; i < model.output_count(); ++i) {
    std::vector<Sums>& sums = rows_by_output_.emplace_back(rows);
    for (std::size_t row = 0; const RowDerivatives each : model.derivatives(i)) {
      const auto gradient = static_cast<float>(gradient_factor * each.gradient);
      const auto count = static_cast<float>(sample.count_observations(row));
      sums[row] = {.gradient = gradient,
                   .curvature = static_cast<float>(curvature_factor * each.curvature),
                   .squared_gradients = gradient * gradient / count,
                   .count = count};
      ++row;
    }
  }
}

// Calls visit(cell, sums of derivatives) for each unit, which is an independent observation: a
// single row, or related rows such as one patient's rows. `cells` assigns each row to a cell of a
// candidate cross, such as (Rome, Monday). unit_starts_ holds the first row of each multi-row unit,
// followed by the total row count.
void GainEstimator::for_each_unit(const std::vector<Sums>& rows, const Cells& cells,
                                  const auto& visit) const {
  // The leading rows are independent observations, so each one is a separate unit.
  const std::uint16_t* const cell = cells.of_row.data();
  for (std::size_t row = 0, end = unit_starts_.front(); row < end; ++row) {
    visit(cell[row], rows[row]);
  }
  if (unit_starts_.size() == 1) return;

  // Each other unit is a group of adjacent rows. Its rows within one cell count as one observation.
  std::vector<Sums> parts(cells.count);
  for (std::size_t unit = 1; unit < unit_starts_.size(); ++unit) {
    const std::size_t first = unit_starts_[unit - 1];
    for (std::size_t row = first; row < unit_starts_[unit]; ++row) parts[cell[row]].add(rows[row]);

    // Visit each of these cells once, and clear it for the next unit.
    for (std::size_t row = first; row < unit_starts_[unit]; ++row) {
      const Sums part = std::exchange(parts[cell[row]], {});
      if (part.count > 0.0F) {
        visit(cell[row], Sums{.gradient = part.gradient,
                              .curvature = part.curvature,
                              .squared_gradients = part.gradient * part.gradient,
                              .count = 1.0F});
      }
    }
  }
}

// Estimates how much the loss on new rows would fall if each cell had its own weight. A cell is a
// set of rows, such as all rows with (Rome, Monday).
//
// Each unit (an independent observation) is scored with the weight that the other units of its cell
// would give it. Let a cell have n units with the total gradient G, squared gradients S and
// curvature H, and let h = H/n. With the penalty p, these leave-one-out gains add up to
//
//   (G² − S)/D − h·((n − 2)·G² + S)/(2·D²),   where D = H − h + p.
double GainEstimator::estimate_gain(const Cells& cells) const {
  std::array<float, kCellPenalties.size()> gain_by_penalty{};
  for (const std::vector<Sums>& rows : rows_by_output_) {
    std::vector<Sums> totals(cells.count);
    for_each_unit(rows, cells, [&](std::size_t cell, Sums unit) { totals[cell].add(unit); });

    for (const auto [gradient, curvature, squared_gradients, count] : totals) {
      if (count < 2.0F) continue;
      const float mean_curvature = curvature / count;
      const float agreement = gradient * gradient - squared_gradients;
      const float cost =
          mean_curvature * ((count - 2.0F) * gradient * gradient + squared_gradients) / 2.0F;
      for (std::size_t i = 0; i < gain_by_penalty.size(); ++i) {
        const float inverse_d = 1.0F / (curvature - mean_curvature + kCellPenalties[i]);
        gain_by_penalty[i] += inverse_d * (agreement - inverse_d * cost);
      }
    }
  }

  // Take the best penalty, and convert nats back to the unit of the loss.
  const double best = std::ranges::max(gain_by_penalty);
  return std::isfinite(best) ? dispersion_ * best : 0.0;
}

// Returns a z-score for whether the model errs in the same direction within each cell, a set of
// rows such as those with (Rome, Monday). The agreement of a cell is Σ g_u·g_v over all pairs of
// its units (independent observations), which equals ((Σg)² − Σg²)/2. If the gradients g had random
// signs, the agreement would have the mean 0 and the variance Σ g_u²·g_v².
double GainEstimator::measure_significance(const Cells& cells) const {
  double total_agreement = 0.0;
  double total_variance = 0.0;
  for (const std::vector<Sums>& rows : rows_by_output_) {
    std::vector<Sums> totals(cells.count);
    std::vector<double> cell_variances(cells.count);
    for_each_unit(rows, cells, [&](std::size_t cell, Sums unit) {
      // Add g_u²·g_v² for each new pair: this unit's S = Σg² times the g² of its partners, which
      // are the earlier units of the cell. A row with the frequency n also pairs its own n copies:
      // their n(n − 1)/2 pairs add (S/n)² each, which is S times S·(1 − 1/n)/2.
      const float earlier_partners = totals[cell].squared_gradients;
      const double partners_in_row = unit.squared_gradients * (1.0 - 1.0 / unit.count) / 2.0;
      cell_variances[cell] += unit.squared_gradients * (earlier_partners + partners_in_row);
      totals[cell].add(unit);
    });

    // Weight each cell by 1/(curvature + L2 penalty), as estimate_gain() does, so that large cells
    // do not dominate. Any fixed weights give a valid z-score, so one moderate penalty suffices.
    for (std::size_t cell = 0; cell < totals.size(); ++cell) {
      const auto [gradient, curvature, squared_gradients, count] = totals[cell];
      const double cell_weight = 1.0 / (curvature + kModerateCellPenalty);
      total_agreement += cell_weight * (gradient * gradient - squared_gradients) / 2.0;
      total_variance += cell_weight * cell_weight * cell_variances[cell];
    }
  }
  return total_variance > 0.0 ? total_agreement / std::sqrt(total_variance) : 0.0;
}

}  // namespace hogwild::sgd
