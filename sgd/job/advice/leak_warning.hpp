#pragma once

#include <optional>
#include <string>

#include "sgd/job/run_spec.hpp"
#include "sgd/learn/metrics/evaluation_report.hpp"
#include "sgd/model/model_file.hpp"

namespace hogwild::sgd {

/// Returns a warning if `model` is nearly always right, which often means that some of its input is
/// derived from the label. `result` is its final evaluation. The warning names the most influential
/// columns.
[[nodiscard]] std::optional<std::string> describe_leak(const RunSpec& spec,
                                                       const LinearModel& model,
                                                       const EvaluationReport& result);

}  // namespace hogwild::sgd
