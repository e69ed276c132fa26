#include "sgd/data/crosses/cross_charts.hpp"

#include <algorithm>
#include <utility>

namespace hogwild::sgd {
namespace {

/// An axis along which a chart can show a factor.
struct FactorAxis {
  ChartAxis axis{};
  /// For each level of the axis, the level of the factor in place of a feature, and its multiplier.
  std::vector<ScoreLine::Part> parts{};
};

/// Returns the axis of a `factor` with bins or values. The position of a bin is its start.
FactorAxis make_point_axis(const Factor& factor, const Column& source) {
  std::vector<double> positions = factor.points;
  if (factor.view == FactorView::kBins) {
    const double min = source.scale()->find_chart_range().min;
    positions.insert(positions.begin(), positions.empty() ? min : std::min(min, positions.front()));
  }
  FactorAxis result{{factor.format(source), AxisKind::kSteps}};
  const std::vector<std::string> names = factor.list_levels(source);
  for (std::uint32_t i = 0; i < names.size(); ++i) {
    result.axis.levels.push_back(i < positions.size() ? ChartLevel{names[i], positions[i]}
                                                      : ChartLevel());
    result.parts.push_back({i, 1.0});
  }
  return result;
}

/// Returns the axes of `factor`. Unless it has points, they are those of the column's own charts.
std::vector<FactorAxis> list_factor_axes(const Factor& factor, const Column& source) {
  if (factor.has_points()) return {make_point_axis(factor, source)};
  // In this layout, the leading feature of each cell is a level of FactorView::kWhole.
  constexpr ColumnFeatures kLevels{
      .value = 0, .missing = Factor::kNoLevel, .calendar = 1, .listed = 0};
  std::vector<ChartPlan> plans = source.plan_charts(kLevels);
  std::uint32_t first_level = 0;
  if (const std::size_t lane = factor.find_lane(); lane > 0) {
    plans = {plans[lane]};
    first_level = kLevels.calendar + kCalendarParts[lane - 1].first;
  }
  std::vector<FactorAxis> axes;
  for (const ChartPlan& plan : plans) {
    const ChartAxis& own = plan.axes.front();
    FactorAxis& added = axes.emplace_back(ChartAxis{own.name, own.kind, own.unit});
    for (std::size_t i = 0; i < own.levels.size(); ++i) {
      const auto [level, multiplier] = plan.list_parts(i, 0).front();
      if (level == Factor::kNoLevel) continue;
      added.axis.levels.push_back(own.levels[i]);
      added.parts.push_back({level - first_level, multiplier});
    }
  }
  return axes;
}

}  // namespace

std::vector<ChartPlan> plan_cross_charts(const Cross& cross, std::span<const Column> columns,
                                         CrossFeatures features) {
  if (features.count == 0) return {};
  const bool is_pair = cross.factors.size() == 2;
  const Factor& first = cross.factors.front();
  const Factor& second = cross.factors.back();
  const std::uint32_t width = is_pair ? second.count_levels(columns[second.column]) : 1;
  const std::vector<FactorAxis> second_axes = is_pair
                                                  ? list_factor_axes(second, columns[second.column])
                                                  : std::vector{FactorAxis{.parts = {{0, 1.0}}}};
  std::vector<ChartPlan> plans;
  for (const FactorAxis& down : list_factor_axes(first, columns[first.column])) {
    for (const FactorAxis& across : second_axes) {
      const auto list_parts = [features, width, a = down.parts, b = across.parts](std::size_t i,
                                                                                  std::size_t j) {
        return ChartPlan::Parts{
            {features.first + a[i].feature * width + b[j].feature, a[i].value * b[j].value}};
      };
      plans.push_back({{down.axis}, list_parts});
      if (is_pair) plans.back().axes.push_back(across.axis);
    }
  }
  return plans;
}

}  // namespace hogwild::sgd
