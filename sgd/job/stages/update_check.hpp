#pragma once

// An update tests before it trains. The new rows are unknown to the initial model, so its loss on
// them is an honest test figure. It also guards the model: rows that are classified with confidence
// have almost no curvature, so the summary of the earlier rows cannot resist a few absurd ones.

#include "sgd/job/stages/reduction.hpp"

namespace hogwild::sgd {

/// Judges the new rows of the update `spec` by the `sums` of an InitialModelTester. The verdict
/// ignores --force.
[[nodiscard]] UpdateTest judge_update(const RunSpec& spec, const TrainingSums& sums);

inline constexpr std::string_view kRefusedUpdateWarning =
    "the update was refused, because the new rows contradict the model so far: check their units "
    "and labels, and mix rows of a new class with rows of the others; --force learns them as they "
    "are";

}  // namespace hogwild::sgd
