#include "sgd/model/term_charts.hpp"

#include <algorithm>
#include <array>
#include <cmath>
#include <limits>
#include <tuple>
#include <utility>

#include "sgd/data/crosses/cross_charts.hpp"
#include "sgd/data/training/feature_index.hpp"

namespace hogwild::sgd {
namespace {

/// No further term is added once there are this many charts.
constexpr std::size_t kMaxCharts = 40;
/// No further output is added beyond this many scores, which take about a megabyte of JSON.
constexpr std::size_t kMaxChartScores = 50'000;
constexpr std::size_t kMaxChartOutputs = 100;

/// Returns how many levels of an axis a reader can take in, if the other axis has `other_levels`.
std::size_t count_readable_levels(AxisKind kind, std::size_t other_levels) {
  constexpr std::size_t kMaxShownCategories = 16;
  constexpr std::size_t kMaxLinePoints = 1024;
  constexpr std::size_t kMaxHeatMapLevels = 65;  // 64 bins and the missing value
  if (kind == AxisKind::kCategories) return kMaxShownCategories;
  return std::max(kMaxHeatMapLevels, kMaxLinePoints / std::max(other_levels, 1UZ));
}

/// A chart whose levels have been chosen.
struct ChartGrid {
  std::vector<ChartAxis> axes{};
  std::vector<ChartPlan::Parts> cells{};  ///< In row-major order.
};

/// The charts of one term, with the keys that order the terms.
struct RankedTerm {
  std::size_t term = 0;
  std::size_t rank = 0;  ///< The index of the term's ColumnShare, or the number of shares.
  double height = 0.0;   ///< The sum of the heights of the grids.
  std::vector<ChartGrid> grids{};
};

/// Applies the weights of a model to the plans of charts.
class ChartEvaluator {
 public:
  /// `model` and `info` must outlive this object.
  ChartEvaluator(const LinearModel& model, const FeatureInfo& info)
      : model_(model), info_(info), index_(FeatureIndex::make_compact(model.feature)) {}

  /// Returns the cells of `plan` at the levels that matter most.
  [[nodiscard]] ChartGrid make_grid(const ChartPlan& plan) const {
    const auto importance = weigh_levels(plan);
    std::array<std::vector<std::size_t>, 2> chosen{{{0}, {0}}};
    ChartGrid grid;
    for (std::size_t a = 0; a < plan.axes.size(); ++a) {
      const ChartAxis& axis = plan.axes[a];
      ChartAxis& shown = grid.axes.emplace_back(shorten_name(axis.name), axis.kind, axis.unit);
      chosen[a] = rank_levels(axis, importance[a]);
      const std::size_t count =
          std::min(chosen[a].size(), count_readable_levels(axis.kind, importance[1 - a].size()));
      shown.omitted = chosen[a].size() - count;
      chosen[a].resize(count);
      std::ranges::sort(chosen[a], {}, [&](std::size_t i) {
        return std::pair(axis.levels[i].position.value_or(std::numeric_limits<double>::max()), i);
      });
      for (const std::size_t i : chosen[a])
        shown.levels.push_back({shorten_name(axis.levels[i].name), axis.levels[i].position});
    }
    for (const std::size_t i : chosen[0]) {
      for (const std::size_t j : chosen[1]) grid.cells.push_back(plan.list_parts(i, j));
    }
    return grid;
  }

  /// Returns the score of each cell of `grid` for `output`.
  [[nodiscard]] std::vector<double> score_cells(const ChartGrid& grid, std::size_t output) const {
    std::vector<double> scores;
    for (const ChartPlan::Parts& cell : grid.cells) scores.push_back(score_cell(cell, output));
    return scores;
  }

  /// Returns the largest difference between two scores of `grid` for the same output.
  [[nodiscard]] double measure_height(const ChartGrid& grid) const {
    double height = 0.0;
    for (std::size_t c = 0; c < outputs_ && !grid.cells.empty(); ++c) {
      const auto [low, high] = std::ranges::minmax(score_cells(grid, c));
      height = std::max(height, high - low);
    }
    return height;
  }

 private:
  [[nodiscard]] double score_cell(const ChartPlan::Parts& cell, std::size_t output) const {
    double score = 0.0;
    for (const auto [feature, value] : cell) {
      const std::uint32_t index = index_.to_index(feature);
      if (index != FeatureIndex::kNoIndex)
        score += value * model_.weight[index * outputs_ + output];
    }
    return score;
  }

  /// Returns the squared scores of `cell` times its frequency, or 0 if its indicator has no weight.
  [[nodiscard]] double weigh_cell(const ChartPlan::Parts& cell) const {
    const std::uint32_t index =
        cell.empty() ? FeatureIndex::kNoIndex : index_.to_index(cell.front().feature);
    if (index == FeatureIndex::kNoIndex) return 0.0;
    double squares = 0.0;
    for (std::size_t c = 0; c < outputs_; ++c) squares += std::pow(score_cell(cell, c), 2);
    if (!info_.frequency.empty()) squares *= std::abs(info_.frequency[index]);
    return std::isnan(squares) ? 0.0 : squares;  // The model may have diverged.
  }

  /// Returns the sum of weigh_cell() for each level of each axis.
  [[nodiscard]] std::array<std::vector<double>, 2> weigh_levels(const ChartPlan& plan) const {
    std::vector<double> first(plan.axes[0].levels.size());
    std::vector<double> second(plan.axes.size() == 2 ? plan.axes[1].levels.size() : 1);
    for (std::size_t i = 0; i < first.size(); ++i) {
      for (std::size_t j = 0; j < second.size(); ++j) {
        const double importance = weigh_cell(plan.list_parts(i, j));
        first[i] += importance;
        second[j] += importance;
      }
    }
    return {std::move(first), std::move(second)};
  }

  /// Returns the levels of `axis` by descending `importance`, less an unused missing value.
  static std::vector<std::size_t> rank_levels(const ChartAxis& axis,
                                              std::span<const double> importance) {
    std::vector<std::size_t> levels;
    for (std::size_t i = 0; i < importance.size(); ++i) {
      if (importance[i] > 0.0 || !axis.levels[i].name.empty()) levels.push_back(i);
    }
    std::ranges::sort(levels, {}, [&](std::size_t i) { return std::pair(-importance[i], i); });
    return levels;
  }

  const LinearModel& model_;
  const FeatureInfo& info_;
  const FeatureIndex index_;
  const std::size_t outputs_ = model_.output_count();
};

std::vector<ChartPlan> plan_term_charts(const Recipe& recipe, const FeatureLayout& layout,
                                        std::size_t term) {
  if (term < recipe.columns.size()) return recipe.columns[term].plan_charts(layout.columns[term]);
  const std::size_t cross = term - recipe.columns.size();
  return plan_cross_charts(recipe.crosses[cross], recipe.columns, layout.crosses[cross]);
}

/// Returns the terms that get charts, the most important first.
std::vector<RankedTerm> select_terms(const Recipe& recipe, const ChartEvaluator& evaluator,
                                     std::span<const ColumnShare> shares) {
  const FeatureLayout layout(recipe);
  std::vector<RankedTerm> terms;
  for (std::size_t term = 0; term < recipe.term_count(); ++term) {
    const auto share = std::ranges::find_if(shares, [term](const ColumnShare& group) {
      return std::ranges::count(group.terms, term) > 0;
    });
    RankedTerm ranked{term, static_cast<std::size_t>(share - shares.begin())};
    for (const ChartPlan& plan : plan_term_charts(recipe, layout, term)) {
      ChartGrid grid = evaluator.make_grid(plan);
      const double height = evaluator.measure_height(grid);
      if (height == 0.0 || !std::isfinite(height)) continue;
      ranked.height += height;
      ranked.grids.push_back(std::move(grid));
    }
    if (!ranked.grids.empty()) terms.push_back(std::move(ranked));
  }
  std::ranges::sort(terms, {}, [](const RankedTerm& each) {
    return std::tuple(each.rank, -each.height, each.term);
  });
  std::size_t kept = 0;
  for (std::size_t charts = 0; kept < terms.size() && charts < kMaxCharts; ++kept)
    charts += terms[kept].grids.size();
  terms.resize(kept);
  return terms;
}

/// Returns the number of outputs for which the charts of `terms` have room.
std::size_t count_fitting_outputs(std::span<const RankedTerm> terms) {
  std::size_t cells = 0;
  for (const RankedTerm& term : terms) {
    for (const ChartGrid& grid : term.grids) cells += grid.cells.size();
  }
  return std::clamp(kMaxChartScores / std::max(cells, 1UZ), 1UZ, kMaxChartOutputs);
}

}  // namespace

std::vector<TermChart> compute_term_charts(const LinearModel& model, const FeatureInfo& info,
                                           std::span<const ColumnShare> shares) {
  const Recipe& recipe = *model.recipe;
  const ChartEvaluator evaluator(model, info);
  const std::vector<RankedTerm> terms = select_terms(recipe, evaluator, shares);
  const auto outputs = std::min<std::size_t>(model.output_count(), count_fitting_outputs(terms));
  std::vector<TermChart> charts;
  for (const auto& [term, rank, height, grids] : terms) {
    for (const ChartGrid& grid : grids) {
      TermChart chart{.term = recipe.term_name(term), .axes = grid.axes};
      for (std::size_t c = 0; c < outputs; ++c) {
        chart.series.push_back(
            {model.is_regression() ? "" : format_label(model.labels[c], recipe.classes),
             evaluator.score_cells(grid, c)});
      }
      charts.push_back(std::move(chart));
    }
  }
  return charts;
}

}  // namespace hogwild::sgd
