#pragma once

#include "daemon/load/read_retry.hpp"
#include "daemon/load/warm_start.hpp"
#include "sgd/job/statement.hpp"

namespace hogwild::daemon {

/// Returns the rules by which joiners must read their rows for the job of `options` and `inputs`.
[[nodiscard]] sgd::ReadingRules state_reading_rules(const NodeOptions& options,
                                                    const JobInputs& inputs);

/// Returns the options of the joiner `own`, completed by `rules`, and gives `inputs` their recipe.
/// The joiner keeps its explicit options, which are checked against the job later. Fails with
/// kRefused if a rule is invalid, or if an option contradicts the recipe.
[[nodiscard]] DataResult<LearnOptions> apply_reading_rules(const sgd::ReadingRules& rules,
                                                           const NodeOptions& own,
                                                           JobInputs& inputs,
                                                           const ReadHandlers& handlers = {});

}  // namespace hogwild::daemon
