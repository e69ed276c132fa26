#pragma once

#include <cstddef>
#include <cstdint>
#include <expected>
#include <string>
#include <string_view>
#include <vector>

#include "daemon/options/options.hpp"
#include "daemon/training/training_data.hpp"
#include "sgd/data/text_files.hpp"
#include "sgd/replica/part.hpp"

// With --split, no node reads all of a text. It is used in three steps:
//
// 1. Each node lists the segments of the files.
// 2. Before the run, the first nodes survey a share of the segments each: they count rows, labels
//    and features, and keep no row. The constants of the run follow from their summaries.
// 3. During the run, a node reads a segment when its workers first need a row of it. It checks the
//    rows against the summary, and keeps them in a temporary file.

namespace hogwild::daemon {

/// Why the training data cannot be read in segments; empty if they can.
[[nodiscard]] std::expected<void, std::string> validate_split(const LearnOptions& learn,
                                            const sgd::RunSettings& settings);

/// Why the segments are bad to divide among so many members; mostly empty.
[[nodiscard]] std::string_view diagnose_split(const std::vector<sgd::SegmentSummary>& segments,
                                             std::size_t members);

/// A hash of the sizes of the segments, see sgd::RunConstants::text_id. 0 if there are none.
[[nodiscard]] std::uint64_t compute_text_id(const std::vector<sgd::TextSegment>& segments);

/// Step 1: returns the segments and the fingerprint of the test data, and no rows.
/// REQUIRES: no obstacle. Errors: no text, or test data that cannot be read (exit code 3); a
/// temporary directory that cannot be written (exit code 1).
[[nodiscard]] DataResult<TrainingData> list_text_segments(const LearnOptions& learn,
                                                 sgd::LoadProgress* progress);

/// Step 2: returns `listed` with the summary of a share. Errors: bad lines or labels (exit code 3).
/// Cost: one pass over the share; about 50 bytes of memory per feature and thread.
[[nodiscard]] DataResult<TrainingData> run_statistics_pass(TrainingData listed, sgd::StatsAssignment assignment,
                                                   const LearnOptions& learn,
                                                   sgd::LoadProgress* progress);

/// Step 3: returns training rows that are read on demand, and the test rows. A segment that differs
/// from its summary ends the process with code 3.
/// Errors: too little memory for the model, or too little disk for the share of one of so many
/// `members` (exit code 1); test data that cannot be read (exit code 3).
[[nodiscard]] DataResult<TrainingData> open_text_segments(const TrainingData& listed,
                                                    const LearnOptions& learn,
                                                    const sgd::RunConstants& constants,
                                                    std::size_t members,
                                                    sgd::LoadProgress* progress);

}  // namespace hogwild::daemon
