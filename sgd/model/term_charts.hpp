#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "sgd/model/feature_importance.hpp"
#include "sgd/table/columns/column_parts.hpp"

namespace hogwild::sgd {

/// The contributions that one chart shows for one output of a model.
struct ChartSeries {
  std::string label{};           ///< The class that the output favours. Empty for a regression.
  std::vector<double> scores{};  ///< One per cell, in row-major order.
};

/// The contribution of a column or a pair to the scores, by the values of its columns. A term with
/// a date has several charts, such as its trend and its weekdays, and contributes their sum.
struct TermChart {
  std::string term{};
  std::vector<ChartAxis> axes{};  ///< One or two.
  std::vector<ChartSeries> series{};
  /// The ascending cells of a pair that no training row had. Their scores rest on no evidence.
  std::vector<std::uint64_t> unseen_cells{};
};

/// Returns the charts of the terms of `model`, in the order of their shares, and then of their
/// heights. Texts and terms without weights have none.
///
/// The size is bounded: there are about 40 charts at most, with the levels that matter most by the
/// frequencies in `info`, if it has any, and with the leading outputs.
/// Takes O(unhashed features · outputs) time. REQUIRES: the model has a recipe.
[[nodiscard]] std::vector<TermChart> compute_term_charts(const LinearModel& model,
                                                         const FeatureInfo& info);

}  // namespace hogwild::sgd
