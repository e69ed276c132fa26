#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "sgd/input/table/columns/column_parts.hpp"
#include "sgd/model/explanation/feature_importance.hpp"

namespace hogwild::sgd {

/// One data series of a chart: the contributions to one model output.
struct ChartSeries {
  std::string label{};           ///< The class that positive scores favour. Empty for regression.
  std::vector<double> scores{};  ///< The score of each cell, in row-major order.
};

/// A chart of the contribution of a column or a pair, as a function of the column values. A term
/// that involves a date has several charts, such as a trend and a weekday chart, and its
/// contribution is their sum.
struct TermChart {
  std::string term{};
  std::vector<ChartAxis> axes{};  ///< The chart's one or two axes.
  std::vector<ChartSeries> series{};
  /// If the chart shows a pair, holds the sorted indices of the cells that never occurred in
  /// training. The scores of these cells are not supported by any data.
  std::vector<std::uint64_t> unseen_cells{};
};

/// Computes the charts for the terms of `model`, ordered by column importance (ColumnShare) and
/// then by chart height. Text columns and terms without weights are not charted.
///
/// The size of the result is bounded. There are at most about 40 charts, and each includes only the
/// first outputs and the most important levels. Levels are ranked using the frequencies in `info`,
/// if available.
/// Takes O(unhashed features · outputs) time. REQUIRES: the model has a recipe.
[[nodiscard]] std::vector<TermChart> compute_term_charts(const LinearModel& model,
                                                         const FeatureInfo& info);

}  // namespace hogwild::sgd
