#pragma once

#include <cstddef>
#include <string>

#include "sgd/model/explanation/feature_importance.hpp"

namespace hogwild::sgd {

/// Formats the nonzero weights of `model` as CSV, one per line. Intercepts have the id 0.
///
/// The columns are `id,weight`, or `id,weight,label` if the model has several outputs. If `info`
/// has feature names, the columns are `id,weight,name,label,effect,mean,deviation`, with the
/// largest effects first. A positive weight favours the label; see FeatureImportance::effect. For a
/// numeric or date column, the weight applies to (value − mean)/deviation, and is listed even if it
/// is 0. If `info` has no spreads, the effect column is empty. Curves come last, with one
/// `COLUMN@KNOT` line per knot instead of the weights of their basis functions.
/// docs/reference/formats.md, "Weight tables", also describes the lines for dates and crosses.
[[nodiscard]] std::string to_weights_csv(const LinearModel& model, const FeatureInfo& info = {},
                                         unsigned threads = 1);
/// Returns the number of hashed features whose names to_weights_csv() cannot determine from `model`
/// alone.
[[nodiscard]] std::size_t count_unnamed_features(const LinearModel& model);

}  // namespace hogwild::sgd
