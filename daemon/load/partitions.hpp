#pragma once

// The path of a node's rows from their source to the partitions of a run:
//
//   1. open_partitions()     loads the rows, or only lists the segments that they consist of
//   2. summarize_segments()  reads the segments that this node is asked for (segments.hpp)
//   3. the creator of the run derives its constants from the summaries (sgd/job/data_summary.hpp)
//   4. convert_partitions()  gives the rows the feature order, scales and labels of the run
//
// A node with all rows needs no other summary, so it takes all steps at once, as `train` does.

#include "daemon/load/training_data.hpp"
#include "daemon/load/warm_start.hpp"

namespace hogwild::daemon {

/// Opens the data named in `learn` for a run with `settings`. `initial` is the --init model or
/// null.
///
/// The result has `constants` if it holds all rows, a `summary` if it is a shard, and `segments` if
/// the rows are yet to be read. An empty shard has none of them. Fails like load_training_data().
[[nodiscard]] DataResult<TrainingData> open_partitions(const LearnOptions& learn,
                                                       const sgd::RunSettings& settings,
                                                       const WarmStartModel* initial,
                                                       sgd::LoadProgress* progress);

/// Converts the shard or the segments in `opened`, if any, and the test rows to the `constants` of
/// a run. A test file is read again. The result can be converted for another run.
///
/// Fails with exit code 3 if the rows do not belong to the run, and otherwise like
/// load_training_data().
[[nodiscard]] DataResult<TrainingData> convert_partitions(const TrainingData& opened,
                                                          const LearnOptions& learn,
                                                          const sgd::RunConstants& constants,
                                                          sgd::LoadProgress* progress);

}  // namespace hogwild::daemon
