#include "sgd/table/search/cell_gain.hpp"

#include <algorithm>
#include <array>
#include <cmath>
#include <utility>

namespace hogwild::sgd {
namespace {

/// The penalties that are tried, as numbers of average observations in each cell.
constexpr std::array kCellPenalties{2.0F, 10.0F, 50.0F, 250.0F};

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

GainEstimator::GainEstimator(const AdditiveModel& model, const SearchSample& sample)
    : dispersion_(model.dispersion()), unit_starts_(sample.unit_starts) {
  const std::size_t rows = sample.row_count();
  const double observations =
      vector_math::sum(rows, [&](std::size_t row) { return sample.count_observations(row); });
  double curvature = 0.0;
  for (std::size_t i = 0; i < model.output_count(); ++i) {
    for (const RowDerivatives each : model.derivatives(i)) curvature += each.curvature;
  }
  if (!std::isnormal(curvature * dispersion_)) return;
  const double curvature_factor =
      observations * static_cast<double>(model.output_count()) / curvature;
  // The classes of a softmax compete, so each gain is claimed twice.
  const double claims = model.output_count() > 1 ? 2.0 : 1.0;
  const double gradient_factor = std::sqrt(curvature_factor / (claims * dispersion_));
  for (std::size_t i = 0; i < model.output_count(); ++i) {
    std::vector<Sums>& sums = outputs_.emplace_back(rows);
    for (std::size_t row = 0; const RowDerivatives each : model.derivatives(i)) {
      const auto gradient = static_cast<float>(gradient_factor * each.gradient);
      const auto units = static_cast<float>(sample.count_observations(row));
      sums[row++] = {gradient, static_cast<float>(curvature_factor * each.curvature),
                     gradient * gradient / units, units};
    }
  }
}

void GainEstimator::for_each_unit(const std::vector<Sums>& rows, const Cells& cells,
                                  const auto& visit) const {
  const std::uint16_t* const cell = cells.of_row.data();
  for (std::size_t row = 0, end = unit_starts_.front(); row < end; ++row) {
    visit(cell[row], rows[row]);
  }
  if (unit_starts_.size() == 1) return;
  std::vector<Sums> parts(cells.count);
  for (std::size_t unit = 1; unit < unit_starts_.size(); ++unit) {
    const std::size_t first = unit_starts_[unit - 1];
    for (std::size_t row = first; row < unit_starts_[unit]; ++row) parts[cell[row]].add(rows[row]);
    for (std::size_t row = first; row < unit_starts_[unit]; ++row) {
      const Sums part = std::exchange(parts[cell[row]], {});
      if (part.units > 0.0F) {
        visit(cell[row], Sums{part.gradient, part.curvature, part.gradient * part.gradient, 1.0F});
      }
    }
  }
}

double GainEstimator::estimate_gain(const Cells& cells) const {
  std::array<float, kCellPenalties.size()> gains{};
  for (const std::vector<Sums>& rows : outputs_) {
    std::vector<Sums> totals(cells.count);
    for_each_unit(rows, cells, [&](std::size_t cell, Sums unit) { totals[cell].add(unit); });
    for (const auto [gradient, curvature, squares, units] : totals) {
      if (units < 2.0F) continue;
      const float own = curvature / units;
      const float agreement = gradient * gradient - squares;
      const float cost = own * ((units - 2.0F) * gradient * gradient + squares) / 2.0F;
      for (std::size_t i = 0; i < gains.size(); ++i) {
        const float inverse = 1.0F / (curvature - own + kCellPenalties[i]);
        gains[i] += inverse * (agreement - inverse * cost);
      }
    }
  }
  const double best = std::ranges::max(gains);
  return std::isfinite(best) ? dispersion_ * best : 0.0;
}

// A cell has the agreement Σ g_u·g_v over its pairs of units, whose variance is Σ g_u²·g_v².
double GainEstimator::measure_significance(const Cells& cells) const {
  double agreement = 0.0;
  double variance = 0.0;
  for (const std::vector<Sums>& rows : outputs_) {
    std::vector<Sums> totals(cells.count);
    std::vector<double> variances(cells.count);
    for_each_unit(rows, cells, [&](std::size_t cell, Sums unit) {
      const double within_row = unit.squares * (1.0 - 1.0 / unit.units) / 2.0;
      variances[cell] += unit.squares * (totals[cell].squares + within_row);
      totals[cell].add(unit);
    });
    for (std::size_t cell = 0; const auto [gradient, curvature, squares, units] : totals) {
      const double weight = 1.0 / (curvature + kCellPenalties[1]);
      agreement += weight * (gradient * gradient - squares) / 2.0;
      variance += weight * weight * variances[cell++];
    }
  }
  return variance > 0.0 ? agreement / std::sqrt(variance) : 0.0;
}

}  // namespace hogwild::sgd
