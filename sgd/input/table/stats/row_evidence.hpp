#pragma once

// A recipe is confirmed or corrected by the statistics of all rows. With --split, no node has read
// all rows, so the nodes merge their statistics in rounds:
//
//   the request has                a node                           and answers with
//   no evidence                    reads its segments               their evidence
//   evidence that corrects         corrects its recipe, and reads   their new evidence
//                                  its segments again
//   evidence that confirms         keeps its rows                   their DataSummary
//
// Every node draws the same conclusions from the same evidence, as `hogwild train` would. A request
// repeats the evidence of all earlier rounds, so a node that has missed some can catch up, and a
// new creator of the run can start over.

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <span>
#include <string>
#include <vector>

#include "sgd/base/codec.hpp"
#include "sgd/input/table/stats/table_stats.hpp"

namespace hogwild::sgd {

/// Statistics of converted rows, used to confirm or correct their recipe.
struct RowEvidence {
  TableStats stats{};
  std::vector<std::string> late_keys{};  ///< JSON keys that the recipe lacks.
  /// The smallest RecipeOptions::memory_bytes of the processes that have read the rows.
  std::uint64_t memory_bytes = UINT64_MAX;
  std::uint64_t first_segment = 0;  ///< The lowest index among the segments of the rows.
  /// In a request, a nonzero hash of this evidence and of all earlier rounds. Otherwise 0.
  std::uint64_t id = 0;
};

using SharedEvidence = std::shared_ptr<const RowEvidence>;
/// The evidence of all rows from each round so far. No element is null.
using EvidenceRounds = std::vector<SharedEvidence>;

/// Returns the evidence of all `parts` together, or null if all of them are null. The parts must
/// cover different segments. Their order does not matter.
[[nodiscard]] SharedEvidence merge_evidence(std::vector<SharedEvidence> parts);

/// Returns `rounds` with one more round, in which all rows have given `evidence`.
[[nodiscard]] EvidenceRounds add_round(EvidenceRounds rounds, RowEvidence evidence);
/// Returns a hash that identifies `rounds`, or 0 if there are none.
[[nodiscard]] std::uint64_t identify_rounds(std::span<const SharedEvidence> rounds);

/// Encodes or decodes `evidence`, which may be null, depending on the direction of `codec`.
void code(Codec& codec, SharedEvidence& evidence);
/// Encodes or decodes `rounds`, depending on the direction of `codec`.
void code_rounds(Codec& codec, EvidenceRounds& rounds);

/// Keeps the statistics of each segment that a node has read. They stay apart, because the run's
/// creator may ask for any set of segments. They are stored encoded, because the statistics of a
/// small file would otherwise take more memory than its rows.
/// Thread safety: not thread-safe.
class SegmentEvidence {
 public:
  /// Stores `stats`, which must cover all rows of `segment`.
  void add(std::size_t segment, TableStats stats);
  /// Returns the merged statistics of `segments`.
  /// REQUIRES: `segments` is ascending and not empty, and all of them have been added.
  [[nodiscard]] RowEvidence collect(std::span<const std::uint32_t> segments) const;
  void clear() { encoded_.clear(); }

 private:
  std::map<std::size_t, Bytes> encoded_;
};

}  // namespace hogwild::sgd
