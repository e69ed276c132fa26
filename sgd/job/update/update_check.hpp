#pragma once

// A run with --init, called an update here, evaluates the initial model on the new rows before
// training. The model has never seen these rows, so its loss on them is an unbiased test metric.
// The test also protects the model. Confidently classified rows contribute almost no curvature, so
// even a few grossly wrong rows could outweigh the summary of the earlier rows.
//
// During prediction, dates and curves are clamped to roughly the range of the earlier rows. During
// training, no values are clamped. A test with clamping would reject valid rows if a steep trend
// continues, and a test without clamping would reject them if the trend stops. This test
// therefore refuses an update only if both of these checks find a problem:
//
//   1. judge_update() finds grossly wrong predictions, or an outlier hidden by clamping.
//   2. contradicts_model() confirms the problem on the unclamped rows.
//
// Because the summary of the earlier rows has so little curvature, even valid rows can destroy a
// small classifier if most of them belong to a class that had few rows. is_skewed_update() detects
// this from the class sizes alone.

#include <string>

#include "sgd/job/run_spec.hpp"
#include "sgd/job/training_sums.hpp"
#include "sgd/learn/metrics/evaluation_report.hpp"

namespace hogwild::sgd {

/// Computes the test result for the update `spec` from the `sums` of an InitialModelTester. It does
/// not set UpdateTest::is_refused.
[[nodiscard]] UpdateTest judge_update(const RunSpec& spec, const TrainingSums& sums);

/// Returns true if `sums` show that the initial model of `spec` is grossly wrong on the new rows.
[[nodiscard]] bool contradicts_model(const RunSpec& spec, const TrainingSums& sums);

/// Returns true if the update `spec` adds a disproportionate number of rows to a rare or new class.
/// After such an update, the model would predict that class far too often.
[[nodiscard]] bool is_skewed_update(const RunSpec& spec);

/// Returns a message that explains why the update `spec` was refused and what to do about it. The
/// message contains no values from the data.
[[nodiscard]] std::string describe_refused_update(const RunSpec& spec);

}  // namespace hogwild::sgd
