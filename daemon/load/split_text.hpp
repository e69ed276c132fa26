#pragma once

#include <cstddef>
#include <cstdint>
#include <expected>
#include <string>
#include <string_view>
#include <vector>

#include "daemon/load/training_data.hpp"
#include "daemon/options/options.hpp"
#include "sgd/data/formats/svmlight_files.hpp"
#include "sgd/job/data_summary.hpp"

// With --split on svmlight text, CSV or plain text, no node reads all the data. Loading has three
// steps:
//
// 1. Each node lists the segments (byte ranges) of the files. For CSV and plain text, it also fits
//    the recipe on a sample, which is the same on all nodes.
// 2. In a statistics pass before the run, each of the first nodes reads some of the segments. It
//    counts rows, labels and features, but keeps no rows. The summaries are merged into the
//    constants of the run.
// 3. During the run, a node reads a segment when its workers first need one of its rows. It checks
//    the rows against the segment's summary, and stores them in a temporary file. If the disk is
//    full, it keeps them in memory, or else reads them again whenever they are needed.

namespace hogwild::daemon {

/// Checks that the training files can be divided into byte ranges (segments) that nodes read
/// separately, as --split does. The error says why they cannot, for example because they are not
/// text files or an option needs all rows.
[[nodiscard]] std::expected<void, std::string> validate_split(const LearnOptions& learn,
                                                              const sgd::RunSettings& settings);

/// Returns a nonzero hash of the sizes of `segments` (byte ranges of the training files), or 0 if
/// there are none. Nodes compare it to check that they have the same files.
[[nodiscard]] std::uint64_t compute_text_id(const std::vector<sgd::TextSegment>& segments);

/// Divides the training files into byte ranges (segments) for --split, without reading their rows.
/// Also reads the test data, but keeps only their hash.
///
/// Fails with exit code 3 if the files are empty or the test data are unreadable, and with exit
/// code 1 if the temporary directory is not writable.
/// REQUIRES: validate_split() succeeds.
[[nodiscard]] DataResult<TrainingData> list_text_segments(const LearnOptions& learn,
                                                          sgd::LoadProgress* progress);

/// Counts the rows, labels and features in this node's share of the training files before a --split
/// run. `listed` holds all byte ranges (segments) of the files, from list_text_segments(), and
/// `indexes` selects the ones to read. Returns `listed` with the counts in its `summary`. Needs
/// about 50 bytes of memory per feature and thread.
///
/// Fails with exit code 3 on a malformed line or label.
/// REQUIRES: `progress` is not null.
[[nodiscard]] DataResult<TrainingData> run_statistics_pass(TrainingData listed,
                                                           std::vector<std::uint32_t> indexes,
                                                           const LearnOptions& learn,
                                                           sgd::LoadProgress* progress);

/// Returns training data for a --split run whose byte ranges (segments) are read on first use,
/// together with the test rows. `listed` holds the segments, from list_text_segments(). `constants`
/// gives the run's feature order and scaling. If a segment later stays unreadable, or differs from
/// its counts in `constants`, the error goes to learn.read_handlers.
///
/// Fails with exit code 1 if the model does not fit in memory. Fails with exit code 3 if the files
/// differ from the run's, or the test data are unreadable.
[[nodiscard]] DataResult<TrainingData> open_text_segments(const TrainingData& listed,
                                                          const LearnOptions& learn,
                                                          const sgd::RunConstants& constants,
                                                          sgd::LoadProgress* progress);

}  // namespace hogwild::daemon
