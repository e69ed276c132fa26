#include "sgd/model/explanation/term_charts.hpp"

#include <algorithm>
#include <array>
#include <cmath>
#include <functional>
#include <limits>
#include <numeric>
#include <ranges>
#include <set>
#include <tuple>
#include <utility>

#include "sgd/model/contributions.hpp"
#include "sgd/rows/training/value_sketch.hpp"

namespace hogwild::sgd {
namespace {

/// No more terms are added once there are this many charts.
constexpr std::size_t kMaxCharts = 40;
/// No more outputs are added beyond this many scores, which take about a megabyte of JSON.
constexpr std::size_t kMaxChartScores = 50'000;
constexpr std::size_t kMaxChartOutputs = 100;

// ── The range of an axis ──

/// Returns the standardized values of `feature` in ascending order, with their shares of the rows.
/// Omits 0, which also stands for a missing value. The result is empty if `state` has no sketch.
ValueSketch read_sketch(std::uint32_t feature, const TrainingState& state) {
  const DataProfile& profile = state.profile;
  const auto sketched = std::span(state.features).first(profile.sizes.size());
  const auto index = std::ranges::find(sketched, feature) - sketched.begin();
  if (index == std::ssize(sketched)) return {};

  const auto size = profile.sizes.begin() + index;
  const std::size_t first = std::accumulate(profile.sizes.begin(), size, std::size_t{0});
  ValueSketch sketch;
  for (std::size_t i = first; i < first + *size; ++i) {
    if (profile.values[i] == 0.0F) continue;
    sketch.push_back({.value = profile.values[i], .weight = profile.shares[i]});
  }
  std::ranges::sort(sketch, {}, &WeightedValue::value);
  return sketch;
}

/// Returns the first of `values` at which their shares add up to over `tail_share`, or else 0.
double skip_tail(const std::ranges::range auto& values, double tail_share) {
  double share = 0.0;
  for (const WeightedValue& each : values) {
    share += each.weight;
    if (share > tail_share) return each.value;
  }
  return 0.0;
}

/// Returns NumberScale::find_chart_range() of a column, without the few training values that lie
/// far from all others. `feature` is the id of the column's value, whose distribution `state` has.
NumberRange find_range_without_far_values(const NumberScale& scale, std::uint32_t feature,
                                          const TrainingState& state) {
  NumberRange range = scale.find_chart_range();
  const ValueSketch sketch = read_sketch(feature, state);
  if (sketch.empty()) return range;

  // The bulk leaves out half a percent of the values at each end, and at least one row.
  constexpr double kTailShare = 0.005;
  constexpr double kMinTailRows = 1.5;
  double total_share = 0.0;
  for (const WeightedValue& each : sketch) total_share += each.weight;
  const double tail_share = std::max(kTailShare * total_share, kMinTailRows / state.profile.rows);
  NumberRange bulk{.min = skip_tail(sketch, tail_share),
                   .max = skip_tail(std::views::reverse(sketch), tail_share)};
  if (bulk.width() <= 0.0) return range;

  // A value is far if it would more than double the length of the axis.
  const NumberRange near = bulk.widen(bulk.width());
  for (const WeightedValue& each : sketch) {
    if (!near.excludes(each.value)) bulk.merge({.min = each.value, .max = each.value});
  }

  // A column that is not centred may be mostly 0.
  if (scale.mean == 0.0) bulk.merge({.min = 0.0, .max = 0.0});

  // An end without far values stays exact.
  const auto to_number = [&](double value) {
    return range.clamp(scale.mean + (value * scale.divisor()));
  };
  if (sketch.front().value < bulk.min) range.min = to_number(bulk.min);
  if (sketch.back().value > bulk.max) range.max = to_number(bulk.max);
  return range;
}

// ── All that a chart could show ──

/// A chart with all levels of its axes. Its cells have level i of the first axis and level j of the
/// second. With one axis, j is 0.
struct FullChart {
  std::size_t term = 0;
  std::vector<ChartAxis> axes{};
  std::function<double(std::size_t i, std::size_t j, std::size_t output)> score{};
  /// Returns the relative frequency of a cell, or 0 if it did not occur in training.
  std::function<double(std::size_t i, std::size_t j)> frequency{};
};

/// The axis of one side of a pair.
struct SideAxis {
  ChartAxis axis{};
  std::vector<SideLevel> levels{};  ///< Parallel to ChartAxis::levels.
  /// The frequency of missing values, if they are the last level and have no cells in the pair.
  std::optional<double> missing_frequency{};

  /// Returns the frequency of level `i` if it has no cells, and otherwise nullopt.
  [[nodiscard]] std::optional<double> find_own_frequency(std::size_t i) const {
    return i + 1 == levels.size() ? missing_frequency : std::nullopt;
  }
};

/// Returns the axis of a `factor` with bins or values. The position of a bin is its start.
SideAxis make_point_axis(const Factor& factor, const Column& source, bool has_missing) {
  std::vector<double> positions = factor.points;
  if (factor.view == FactorView::kBins) {
    const double min = source.scale()->find_chart_range().min;
    positions.insert(positions.begin(), positions.empty() ? min : std::min(min, positions.front()));
  }

  SideAxis result{{factor.format(source), AxisKind::kSteps}};
  const std::vector<std::string> names = factor.list_levels(source);
  // The level of missing values has no position. The placeholders, which follow it, are not shown.
  const std::size_t level_count = positions.size() + (has_missing ? 1 : 0);
  for (std::uint32_t i = 0; i < level_count; ++i) {
    result.axis.levels.push_back(i < positions.size() ? ChartLevel{names[i], positions[i]}
                                                      : ChartLevel());
    result.levels.push_back({i, 1.0});
  }
  return result;
}

/// Adds the points on both sides of each of the `edges` of bins to the `corners` of a line.
void add_steps(const std::set<double>& edges, std::set<double>& corners) {
  corners.insert(edges.begin(), edges.end());

  // A step needs a second point just before its edge. On an axis of integers, such as hours, use
  // the previous integer, because no row has a value in between.
  const bool are_integers =
      std::ranges::all_of(corners, [](double number) { return number == std::floor(number); });
  for (const double edge : edges) {
    const auto found = corners.find(edge);
    if (found == corners.begin()) continue;
    corners.insert(are_integers ? edge - 1.0 : std::lerp(*std::prev(found), edge, 0.9999));
  }
}

/// Lists the charts of a model. They refer to this object.
class ChartPlanner {
 public:
  /// `model` and `info` must outlive this object.
  ChartPlanner(const LinearModel& model, const FeatureInfo& info)
      : model_(model),
        info_(info),
        index_(FeatureIndex::make_compact(model.feature)),
        terms_(model, index_) {}

  /// Calls `visit` with the chart for each lane of each column, and then with each pair's chart.
  void for_each_chart(const std::function<void(FullChart)>& visit) const {
    for (std::size_t column = 0; column < columns_.size(); ++column) {
      std::vector<ChartPlan> plans = plan_column(column, list_chart_numbers(column));
      for (std::size_t lane = 0; lane < plans.size(); ++lane) {
        visit(make_column_chart(column, lane, std::move(plans[lane])));
      }
    }
    for (const CrossTable& table : layout_.tables()) {
      if (table.is_pair()) visit(make_pair_chart(table));
    }
  }

 private:
  [[nodiscard]] std::vector<ChartPlan> plan_column(std::size_t column,
                                                   std::span<const double> numbers) const {
    return columns_[column].plan_charts(layout_.features().columns[column], numbers);
  }

  /// Returns the range to plot for `column`, which has a scale. A curve keeps its whole range,
  /// because its knots show the reader where the rows lie.
  [[nodiscard]] NumberRange find_range(std::size_t column) const {
    const NumberScale& scale = *columns_[column].scale();
    if (!model_.state || !columns_[column].list_knots().empty()) return scale.find_chart_range();
    return find_range_without_far_values(scale, layout_.features().columns[column].value,
                                         *model_.state);
  }

  /// Returns the values of a numeric `column` at which its chart needs a point, because the line
  /// has a corner or a step there. If each distinct value has its own weight, returns only these
  /// values.
  [[nodiscard]] std::vector<double> list_chart_numbers(std::size_t column) const {
    constexpr int kParabolaSegments = 32;
    const NumberScale* const scale = columns_[column].scale();
    if (scale == nullptr) return {};

    const auto [min, max] = find_range(column);
    std::set<double> corners{min, max};
    for (const double knot : columns_[column].list_knots()) corners.insert(knot);

    // Each side (factor) of a cross uses the column in one of three ways: as distinct values or as
    // bins, whose values or edges are its `points`, or as a plain number (a slope).
    std::set<double> edges;
    for (const CrossTable& table : layout_.tables()) {
      int slopes = 0;
      for (const TableSide& side : table.sides) {
        if (side.column() != column) continue;
        const std::vector<double>& points = side.factor->points;
        if (side.factor->view == FactorView::kValues && points.size() > 1) return points;
        edges.insert(points.begin(), points.end());
        slopes += side.is_slope ? 1 : 0;
      }

      // A number that is crossed with itself gives a parabola, which is drawn in short segments.
      if (slopes != 2) continue;
      for (int i = 1; i < kParabolaSegments; ++i) {
        corners.insert(std::lerp(min, max, static_cast<double>(i) / kParabolaSegments));
      }
    }

    add_steps(edges, corners);
    return {corners.begin(), corners.end()};
  }

  /// Returns how common `feature` is. The result is positive if and only if training has seen it.
  [[nodiscard]] double find_frequency(std::uint32_t feature) const {
    constexpr double kMinFrequency = 1e-12;
    if (!terms_.is_known(feature)) return 0.0;
    if (info_.frequency.empty()) return 1.0;

    const std::uint32_t index = index_.to_index(feature);
    if (index == FeatureIndex::kNoIndex) return kMinFrequency;
    return std::max(kMinFrequency, std::abs(info_.frequency[index]));
  }

  /// Returns the contribution of a `lane` of `column` at `point`: the scores of its features, plus
  /// its effects in crosses, minus its mean.
  [[nodiscard]] double score_point(std::size_t column, std::size_t lane, const ColumnPoint& point,
                                   std::size_t output) const {
    double score = decomposition_.sum_cross_effects(column, lane, point.value, output) -
                   decomposition_.mean(layout_.first_slot(column) + lane, output);
    for (const auto [feature, value] : point.features) {
      score += value * terms_.find_weight(feature, output);
    }

    // The calendar charts have no level for a missing date, so include their part in the trend
    // chart.
    if (lane == 0 && std::isnan(point.value.position)) {
      for (std::size_t other = 1; other < layout_.count_lanes(column); ++other) {
        score += score_point(column, other, {}, output);
      }
    }
    return score;
  }

  /// Returns the chart of one `lane` of `column`, with the axis and the points of `plan`.
  [[nodiscard]] FullChart make_column_chart(std::size_t column, std::size_t lane,
                                            ChartPlan plan) const {
    // The points of a number all count alike.
    // Other levels are as frequent as their indicator feature.
    const bool has_numbers = columns_[column].scale() != nullptr;
    std::vector<double> frequencies;
    for (std::size_t i = 0; i < plan.points.size(); ++i) {
      const bool is_number = has_numbers && plan.axis.levels[i].position;
      frequencies.push_back(is_number ? 1.0 : find_frequency(plan.points[i].features[0].feature));
    }

    FullChart chart{.term = column, .axes = {std::move(plan.axis)}};
    chart.score = [=, this, points = std::move(plan.points)](std::size_t i, std::size_t /*j*/,
                                                             std::size_t output) {
      return score_point(column, lane, points[i], output);
    };
    chart.frequency = [frequencies](std::size_t i, std::size_t /*j*/) { return frequencies[i]; };
    return chart;
  }

  /// Returns one axis of the chart of a two-column cross, for the column `side`. For each tick in
  /// `axis.levels`, the result's `levels` specify which category, bin or number of the cross to
  /// look up.
  [[nodiscard]] SideAxis make_side_axis(const TableSide& side) const {
    const Column& source = columns_[side.column()];
    const double missing_frequency =
        source.scale() != nullptr
            ? find_frequency(layout_.features().columns[side.column()].missing)
            : 0.0;
    if (side.factor->has_points()) {
      return make_point_axis(*side.factor, source, missing_frequency > 0.0);
    }

    // Without bins, reuse the axis of the column's own chart; a date has one chart per part (lane).
    // A plain number (a slope) has a linear effect, so the two ends of its range suffice.
    const NumberRange range = side.is_slope ? find_range(side.column()) : NumberRange();
    const ChartPlan plan = plan_column(side.column(), std::array{range.min, range.max})[side.lane];
    SideAxis result{{plan.axis.name, plan.axis.kind, plan.axis.unit}};
    for (std::size_t i = 0; i < plan.points.size(); ++i) {
      if (std::isnan(plan.points[i].value.position)) continue;
      result.axis.levels.push_back(plan.axis.levels[i]);
      result.levels.push_back(side.find_level(plan.points[i].value));
    }

    // Add a tick for a missing number. Such rows have no feature in the cross, but their score in
    // the chart is not 0, because the chart subtracts the cross's mean and each column's own
    // effect.
    if (missing_frequency > 0.0) {
      result.missing_frequency = missing_frequency;
      result.axis.levels.emplace_back();
      result.levels.emplace_back();
    }
    return result;
  }

  /// Returns the chart of a pair, which shows the part of its scores that neither column has alone.
  [[nodiscard]] FullChart make_pair_chart(const CrossTable& table) const {
    const SideAxis down = make_side_axis(table.sides[0]);
    const SideAxis across = make_side_axis(table.sides[1]);

    FullChart chart{layout_.find_owner(table.features.term), {down.axis, across.axis}};
    chart.score = [this, &table, a = down.levels, b = across.levels](std::size_t i, std::size_t j,
                                                                     std::size_t output) {
      return decomposition_.compute_rest(table, {a[i], b[j]}, output);
    };
    chart.frequency = [this, &table, down, across](std::size_t i, std::size_t j) {
      const std::optional<double> a = down.find_own_frequency(i);
      const std::optional<double> b = across.find_own_frequency(j);
      if (a || b) return a.value_or(1.0) * b.value_or(1.0);
      return find_frequency(table.find_feature(down.levels[i].index, across.levels[j].index));
    };
    return chart;
  }

  const LinearModel& model_;
  const FeatureInfo& info_;
  const FeatureIndex index_;
  const ModelTerms terms_;
  const TermLayout& layout_ = terms_.layout();
  const Decomposition& decomposition_ = terms_.decomposition();
  const std::vector<Column>& columns_ = layout_.recipe().columns;
};

// ── What a report has room for ──

/// Returns how many levels of an axis a reader can take in, if the other axis has `other_levels`.
std::size_t count_readable_levels(AxisKind kind, std::size_t other_levels) {
  constexpr std::size_t kMaxShownCategories = 16;
  constexpr std::size_t kMaxLinePoints = 1024;
  constexpr std::size_t kMaxHeatMapLevels = 65;  // 64 bins and the missing value
  if (kind == AxisKind::kCategories) return kMaxShownCategories;
  return std::max(kMaxHeatMapLevels, kMaxLinePoints / std::max(other_levels, 1UZ));
}

/// Returns, for each axis, the indices of the levels (categories, bins or points) that training has
/// seen. Those that add most to the variance of the scores come first. A chart with one axis is
/// treated as a grid of width 1.
std::array<std::vector<std::size_t>, 2> rank_levels(const FullChart& chart, std::size_t outputs) {
  // Each cell adds frequency·score² to its level on both axes. Unseen levels stay unset.
  std::array<std::vector<std::optional<double>>, 2> variances;
  variances[0].resize(chart.axes[0].levels.size());
  variances[1].resize(chart.axes.size() == 2 ? chart.axes[1].levels.size() : 1);
  for (std::size_t i = 0; i < variances[0].size(); ++i) {
    for (std::size_t j = 0; j < variances[1].size(); ++j) {
      const double frequency = chart.frequency(i, j);
      if (frequency == 0.0) continue;

      double squares = 0.0;
      for (std::size_t c = 0; c < outputs; ++c) squares += std::pow(chart.score(i, j, c), 2);
      if (std::isnan(squares)) continue;  // The model has diverged.
      variances[0][i] = variances[0][i].value_or(0.0) + frequency * squares;
      variances[1][j] = variances[1][j].value_or(0.0) + frequency * squares;
    }
  }

  std::array<std::vector<std::size_t>, 2> ranked;
  for (std::size_t a = 0; a < ranked.size(); ++a) {
    for (std::size_t i = 0; i < variances[a].size(); ++i) {
      if (variances[a][i]) ranked[a].push_back(i);
    }
    std::ranges::sort(ranked[a], {},
                      [&](std::size_t i) { return std::pair(-*variances[a][i], i); });
  }
  return ranked;
}

/// Keeps `count` of the `ranked` levels of `axis`, and sorts them by position. Categories and steps
/// keep their most important levels.
void choose_levels(const ChartAxis& axis, std::size_t count, std::vector<std::size_t>& ranked) {
  const bool is_line = axis.kind != AxisKind::kCategories && axis.kind != AxisKind::kSteps;
  if (!is_line) ranked.resize(count);
  std::ranges::sort(ranked, {}, [&](std::size_t i) {
    return std::pair(axis.levels[i].position.value_or(std::numeric_limits<double>::max()), i);
  });

  // A line keeps its shape only if it is thinned evenly.
  for (std::size_t i = 1; i < count; ++i) ranked[i] = ranked[i * (ranked.size() - 1) / (count - 1)];
  ranked.resize(count);
}

/// A chart whose levels have been chosen.
class ChartGrid {
 public:
  /// Reduces `chart` to as many levels (categories, bins or points) on each of its one or two axes
  /// as a reader can take in. The limit for one axis depends on the length of the other.
  ChartGrid(FullChart chart, std::size_t outputs) {
    std::array<std::vector<std::size_t>, 2> levels = rank_levels(chart, outputs);
    const std::array seen_counts{levels[0].size(), levels[1].size()};
    for (std::size_t a = 0; a < chart.axes.size(); ++a) {
      const ChartAxis& axis = chart.axes[a];
      const std::size_t count =
          std::min(seen_counts[a], count_readable_levels(axis.kind, seen_counts[1 - a]));
      choose_levels(axis, count, levels[a]);

      ChartAxis& shown = axes_.emplace_back(shorten_name(axis.name), axis.kind, axis.unit);
      shown.omitted = seen_counts[a] - count;
      for (const std::size_t i : levels[a]) {
        shown.levels.push_back({shorten_name(axis.levels[i].name), axis.levels[i].position});
      }
    }

    for (const std::size_t i : levels[0]) {
      for (const std::size_t j : levels[1]) cells_.push_back({i, j, chart.frequency(i, j) > 0.0});
    }
    score_ = std::move(chart.score);
  }

  [[nodiscard]] std::size_t cell_count() const { return cells_.size(); }

  /// Returns the largest difference between the scores of two seen cells for the same output.
  [[nodiscard]] double measure_height(std::size_t outputs) const {
    double height = 0.0;
    for (std::size_t c = 0; c < outputs; ++c) {
      NumberRange range = kEmptyRange;
      for (const auto [i, j, is_seen] : cells_) {
        if (!is_seen) continue;
        const double score = score_(i, j, c);
        range.merge({score, score});
      }
      height = std::max(height, range.max - range.min);
    }
    return height;
  }

  /// Returns the chart of `term`, with a series for each of the `labels` of the leading outputs.
  [[nodiscard]] TermChart draw(std::string term, std::span<const std::string> labels) const {
    TermChart chart{.term = std::move(term), .axes = axes_};
    for (std::size_t c = 0; c < labels.size(); ++c) {
      ChartSeries& series = chart.series.emplace_back(labels[c]);
      for (const Cell& cell : cells_) series.scores.push_back(score_(cell.i, cell.j, c));
    }
    for (std::size_t cell = 0; cell < cells_.size(); ++cell) {
      if (!cells_[cell].is_seen) chart.unseen_cells.push_back(cell);
    }
    return chart;
  }

 private:
  struct Cell {
    std::size_t i;
    std::size_t j;
    bool is_seen;
  };

  std::vector<ChartAxis> axes_;
  std::vector<Cell> cells_;  ///< In row-major order.
  decltype(FullChart::score) score_;
};

/// The charts of one term, with the keys that order the terms.
struct RankedTerm {
  std::size_t term = 0;
  std::size_t rank = 0;  ///< The index of the term's ColumnShare, or the number of shares.
  double height = 0.0;   ///< The sum of the heights of the grids.
  std::vector<ChartGrid> grids{};
};

/// Returns the terms that get charts, the most important first.
std::vector<RankedTerm> select_terms(const LinearModel& model, const ChartPlanner& planner) {
  // Rank each term (column or cross) by its place in `column_shares`, which is sorted by descending
  // importance. Terms that are not listed there come last.
  const std::vector<ColumnShare>& shares = model.column_shares;
  std::vector<RankedTerm> terms;
  for (std::size_t term = 0; term < model.recipe->term_count(); ++term) {
    const auto share = std::ranges::find_if(shares, [term](const ColumnShare& group) {
      return std::ranges::count(group.terms, term) > 0;
    });
    terms.push_back({term, static_cast<std::size_t>(share - shares.begin())});
  }

  // Give each term its charts, except for the flat ones.
  planner.for_each_chart([&](FullChart chart) {
    RankedTerm& ranked = terms[chart.term];
    ChartGrid grid(std::move(chart), model.output_count());
    const double height = grid.measure_height(model.output_count());
    if (height == 0.0 || !std::isfinite(height)) return;
    ranked.height += height;
    ranked.grids.push_back(std::move(grid));
  });

  // Keep the leading terms, until they have kMaxCharts together.
  std::ranges::sort(terms, {}, [](const RankedTerm& each) {
    return std::tuple(each.rank, -each.height, each.term);
  });
  std::size_t kept = 0;
  std::size_t charts = 0;
  while (kept < terms.size() && charts < kMaxCharts) {
    charts += terms[kept].grids.size();
    ++kept;
  }
  terms.resize(kept);
  return terms;
}

/// Returns the number of outputs for which the charts of `terms` have room.
std::size_t count_fitting_outputs(std::span<const RankedTerm> terms) {
  std::size_t cells = 0;
  for (const RankedTerm& term : terms) {
    for (const ChartGrid& grid : term.grids) cells += grid.cell_count();
  }
  return std::clamp(kMaxChartScores / std::max(cells, 1UZ), 1UZ, kMaxChartOutputs);
}

}  // namespace

std::vector<TermChart> compute_term_charts(const LinearModel& model, const FeatureInfo& info) {
  const Recipe& recipe = *model.recipe;
  const ChartPlanner planner(model, info);
  const std::vector<RankedTerm> terms = select_terms(model, planner);

  // Name the outputs that are drawn, which may be only the first few. The single output of a
  // regression keeps an empty name.
  std::vector<std::string> labels(
      std::min<std::size_t>(model.output_count(), count_fitting_outputs(terms)));
  if (!model.is_regression()) {
    for (std::size_t c = 0; c < labels.size(); ++c) {
      labels[c] = format_label(model.labels[c], recipe.classes);
    }
  }

  std::vector<TermChart> charts;
  for (const RankedTerm& ranked : terms) {
    for (const ChartGrid& grid : ranked.grids) {
      charts.push_back(grid.draw(recipe.term_name(ranked.term), labels));
    }
  }
  return charts;
}

}  // namespace hogwild::sgd
