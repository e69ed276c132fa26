#pragma once

// sgd/job/stages/ has the decisions that a job makes before, during and after its epochs. `train`,
// `local`, `node` and the simulator all call them, and differ only in who runs the epochs.
//
//   derive_spec()       settings and summaries to the constants of a RunSpec (this file)
//   plan_job()          that spec to the defaults (this file)
//   find_stop_reason()  progress and history to a reason to stop (stop_rule.hpp)
//   evaluate_state()    sums and rows to metrics; at the end also the exact finish and the check
//                       for divergence (finalize.hpp, divergence.hpp)
//   answer_reduction()  one request of that finalization to its sum over some rows (reduction.hpp)
//   advise()            the result to a warning for the user (advice.hpp)
//
// derive_outcome() (sgd/job/stages/outcome.hpp) then checks that no planned step is missing.

#include <expected>
#include <string>

#include "sgd/job/local_data.hpp"
#include "sgd/job/run_spec.hpp"

namespace hogwild::sgd {

/// Returns a spec with `settings` and all that follows from the rows: the constants, the nonzeros,
/// the recipe and the loss. `summaries` cover each partition once, and `data` describes the rows of
/// this process. Fails like merge_summaries().
[[nodiscard]] std::expected<RunSpec, std::string> derive_spec(
    const RunSettings& settings, const LocalData& data,
    std::span<const std::shared_ptr<const DataSummary>> summaries);

/// Completes `spec`, a result of derive_spec(), with the defaults.
/// Returns a message for the user if the data or the settings make a run impossible.
[[nodiscard]] std::expected<RunSpec, std::string> plan_job(RunSpec spec);

}  // namespace hogwild::sgd
