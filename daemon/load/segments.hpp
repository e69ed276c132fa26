#pragma once

// With --split, no node reads all the data, and each segment is parsed once:
//
// 1. Each node lists the segments of the files. For CSV and plain text, it also fits the recipe on
//    a sample, which is the same on all nodes.
// 2. Before the run, each of the first nodes parses and summarizes the segments that it will train
//    on, and keeps their rows.
// 3. A segment is converted and shuffled when its rows are first needed. One that the node takes
//    over from another is parsed then, and checked against its summary.
//
// The rows are in temporary files unless all data fit into memory. If the disk is full, they stay
// in memory, or else are read again whenever they are needed.

#include <cstdint>
#include <expected>
#include <memory>
#include <span>
#include <string>

#include "daemon/load/segment_source.hpp"
#include "daemon/load/training_data.hpp"

namespace hogwild::daemon {

/// Checks that the training files can be divided into segments that nodes read separately. The
/// error says why they cannot, for example because they are pipes or an option needs all rows.
[[nodiscard]] std::expected<void, std::string> validate_split(const LearnOptions& learn,
                                                              const sgd::RunSettings& settings);

/// Divides the training files into segments, without reading their rows. Also reads the test data,
/// but keeps only their hash.
///
/// Fails with exit code 3 if the files are empty or the test data are unreadable, and with exit
/// code 1 if the temporary directory is not writable.
/// REQUIRES: validate_split() succeeds.
[[nodiscard]] DataResult<TrainingData> open_segments(const LearnOptions& learn,
                                                     sgd::LoadProgress* progress);

/// Reads the segments `indexes` of `opened`, the result of open_segments(), and returns it with
/// their `summary`. Fails with exit code 3 on a malformed line or label.
/// REQUIRES: `progress` is not null.
[[nodiscard]] DataResult<TrainingData> summarize_segments(TrainingData opened,
                                                          std::span<const std::uint32_t> indexes,
                                                          const LearnOptions& learn,
                                                          sgd::LoadProgress* progress);

/// Returns the rows of all segments of `source`, which are converted to the `constants` of a run on
/// first use. If a segment then stays unreadable, or differs from its summary, the error goes to
/// learn.read_handlers. Fails with exit code 3 if the files differ from the run's.
[[nodiscard]] DataResult<sgd::TrainingSet> convert_segments(std::shared_ptr<SegmentSource> source,
                                                            const LearnOptions& learn,
                                                            const sgd::RunConstants& constants);

}  // namespace hogwild::daemon
