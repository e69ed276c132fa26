#pragma once

// sgd/job/stages/ implements the steps of a job before, during and after SGD. `train`, `local`,
// `node` and the simulator all share these steps, and differ only in how the epochs are run.
//
//   derive_spec()       derives the constants of a RunSpec from the data summaries (this file)
//   plan_job()          completes that spec with the defaults (this file)
//   evaluate_state()    measures the model on the test rows while SGD runs (finalize.hpp)
//   find_stop_reason()  decides when SGD stops (stop_rule.hpp)
//   finish_training()   runs the refinement, measures the final model, and checks it for
//                       divergence (finalize.hpp, divergence.hpp)
//   answer_reduction()  computes one sum over rows for finish_training() (reduction.hpp)
//   to_linear_model()   converts the result to a model that can be saved (export_model.hpp)
//
// derive_outcome() (sgd/job/stages/outcome.hpp) then checks that no planned step is missing.

#include <expected>
#include <string>

#include "sgd/job/local_data.hpp"
#include "sgd/job/run_spec.hpp"

namespace hogwild::sgd {

/// Returns a spec with the given `settings` and everything that is derived from the data: the
/// constants, the number of nonzeros, the recipe and the loss. `summaries` must include each
/// partition exactly once. `data` describes the rows of this process. Returns the same errors as
/// merge_summaries().
[[nodiscard]] std::expected<RunSpec, std::string> derive_spec(
    const RunSettings& settings, const LocalData& data,
    std::span<const std::shared_ptr<const DataSummary>> summaries);

/// Fills in the default settings of `spec`, which must come from derive_spec(). Returns a message
/// for the user if the data or the settings make a run impossible.
[[nodiscard]] std::expected<RunSpec, std::string> plan_job(RunSpec spec);

}  // namespace hogwild::sgd
