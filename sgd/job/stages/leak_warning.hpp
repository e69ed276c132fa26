#pragma once

#include <optional>
#include <string>

#include "sgd/job/run_spec.hpp"
#include "sgd/learn/metrics/evaluation_report.hpp"
#include "sgd/model/feature_importance.hpp"

namespace hogwild::sgd {

/// Returns a warning if one of several columns of a table or an array decides the scores of
/// `model`, and these are nearly always right. Such a column is often derived from the label.
///
/// `result` is its final evaluation. The warning quotes the name of that column.
[[nodiscard]] std::optional<std::string> describe_leak(const RunSpec& spec,
                                                       const LinearModel& model,
                                                       const FeatureInfo& info,
                                                       const EvaluationReport& result);

}  // namespace hogwild::sgd
