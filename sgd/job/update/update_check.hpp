#pragma once

// A run with --init, called an update here, tests before it trains. The new rows are unknown to the
// initial model, so its loss on them is an honest test figure. The test also guards the model: rows
// that are classified with confidence have almost no curvature, so the summary of the earlier rows
// cannot resist a few absurd ones.
//
// Prediction clamps dates and curves at or near the old range, whereas training clamps no value.
// Either view alone would refuse good rows: the first if a steep trend goes on, and the second if
// it does not. So a refusal takes two steps:
//
//   1. judge_update() finds the predictions absurd, or finds an outlier that clamping has hidden.
//   2. contradicts_model() confirms that on the rows as they would be trained.
//
// For the same reason, valid rows can destroy a small classifier if most of them belong to a class
// that had few rows. is_skewed_update() detects this from the class sizes alone.

#include <string>

#include "sgd/job/run_spec.hpp"
#include "sgd/job/training_sums.hpp"
#include "sgd/learn/metrics/evaluation_report.hpp"

namespace hogwild::sgd {

/// Returns the test of the update `spec`, from the `sums` of an InitialModelTester.
/// It does not set UpdateTest::is_refused.
[[nodiscard]] UpdateTest judge_update(const RunSpec& spec, const TrainingSums& sums);

/// Returns true if the `sums` of the initial model of `spec` on the new rows are absurdly bad.
[[nodiscard]] bool contradicts_model(const RunSpec& spec, const TrainingSums& sums);

/// Returns true if the update `spec` adds so many rows of a rare or new class that it displaces
/// classes that get few new rows. The updated model would predict that class far too often.
[[nodiscard]] bool is_skewed_update(const RunSpec& spec);

/// Returns the reason for the refusal of the update `spec`, and the remedy. It quotes no data.
[[nodiscard]] std::string describe_refused_update(const RunSpec& spec);

}  // namespace hogwild::sgd
