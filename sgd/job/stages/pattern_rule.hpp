#pragma once

// A rare word is informative for only a few of many classes, so a large multiclass model of sparse
// rows gives a weight to only some pairs of a feature and a class:
//
// * A pair has a weight if it occurs in the training rows.
// * A pair also has a weight if chance would have put it into a quarter of a row. Its absence is
//   then evidence, and the feature can learn to argue against a frequent class such as "other".
// * An update keeps every pair of its initial model.
// * A feature with weights for over a quarter of the classes gets all of them, because full rows
//   are vectorized.
//
// Collecting the pairs takes a pass over the rows, and shows the other nodes which features occur
// with which labels. It therefore happens only if needs_class_pairs() is true.

#include <span>

#include "sgd/job/local_data.hpp"
#include "sgd/job/run_spec.hpp"
#include "sgd/learn/rule/weight_pattern.hpp"
#include "sgd/rows/training/class_pairs.hpp"

namespace hogwild::sgd {

/// Returns true if the run on the rows of all `summaries` may get a partial pattern, so that the
/// summaries must include their ClassPairs. `data` describes the rows of this process.
[[nodiscard]] bool needs_class_pairs(const RunSettings& settings, const LocalData& data,
                                     std::span<const DataSummary* const> summaries);

/// Returns the pattern for the run `spec`, whose training rows have these `pairs`. Returns the full
/// pattern if a partial one would save little, or would exceed kMaxCells too.
[[nodiscard]] WeightPattern choose_pattern(const RunSpec& spec, const ClassPairs& pairs);

}  // namespace hogwild::sgd
