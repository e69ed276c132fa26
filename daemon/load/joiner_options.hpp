#pragma once

#include "daemon/load/read_retry.hpp"
#include "daemon/load/warm_start.hpp"

namespace hogwild::daemon {

/// Returns the `own` options of a joiner, completed by those with which its `job` reads rows. The
/// joiner keeps its given options, which are checked against the job later. Fails with kRefused if
/// one of them contradicts the recipe of the job.
[[nodiscard]] DataResult<LearnOptions> adopt_reading_options(const sgd::JobOptions& job,
                                                             LearnOptions own,
                                                             const JobInputs& inputs,
                                                             const ReadHandlers& handlers = {});

}  // namespace hogwild::daemon
