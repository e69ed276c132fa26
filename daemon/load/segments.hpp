#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <span>
#include <string>
#include <vector>

#include "daemon/load/read_retry.hpp"
#include "sgd/input/table/stats/row_evidence.hpp"
#include "sgd/job/local_data.hpp"
#include "sgd/rows/training/encoding.hpp"

namespace hogwild::daemon {

/// The training files of a --split run, of which this node reads only the segments that it needs.
///
/// Before the run, the node summarizes its share of the segments, and keeps their batches, which
/// it encodes when the run begins. If it later takes over a segment from another node, it reads,
/// checks and encodes that segment when its rows are first needed.
///
/// Thread safety: calls must not overlap, but any thread may use the rows of encode().
class SplitSegments : public std::enable_shared_from_this<SplitSegments> {
 public:
  /// `source` is from open_input(), and `name` is its DATA argument. `handlers` hear of problems
  /// during training. `progress` must outlive the rows.
  SplitSegments(std::unique_ptr<sgd::Source> source, std::string name, unsigned threads,
                std::optional<sgd::Holdout> holdout, ReadHandlers handlers,
                sgd::StorageLimits limits, sgd::ProgressMeter& progress);

  [[nodiscard]] sgd::Source& source() { return *source_; }
  /// Sets the fields of `data` that describe the files.
  void describe(sgd::LocalData& data) const;
  /// Returns the memory of the segments that await encoding.
  [[nodiscard]] std::uint64_t count_resident_bytes();

  /// Reads the segments `indices` ahead of summarize(), and keeps them if there is room. The
  /// progress expects further calls, up to the share of one among `readers` nodes.
  [[nodiscard]] sgd::Result<void> read(std::span<const std::uint32_t> indices, std::size_t readers);
  /// Passes `rounds` to sgd::Source::review(). If that changes the recipe, drops the segments that
  /// were read with the old one, and returns false.
  [[nodiscard]] sgd::Result<bool> review(std::span<const sgd::SharedEvidence> rounds);
  /// Returns a summary of the segments `indices` that has only the numbers of their rows, and
  /// their evidence if the recipe is provisional.
  [[nodiscard]] sgd::Result<sgd::DataSummary> count_rows(std::span<const std::uint32_t> indices);
  /// Returns the summary of the segments `indices`. It includes the rows that will be held out,
  /// because their numbers in the whole input are usually not known yet. If `starts` has the number
  /// of the first row of each segment, the counts of the features and the class pairs exclude
  /// these rows.
  [[nodiscard]] sgd::Result<sgd::DataSummary> summarize(std::span<const std::uint32_t> indices,
                                                        std::span<const std::uint64_t> starts,
                                                        sgd::LabelKind kind,
                                                        bool needs_class_pairs);
  /// Returns the rows of all segments in the run `spec`. Other nodes' segments are loaded on first
  /// access. They use at most `memory_bytes` of memory, and the rest is stored on disk.
  [[nodiscard]] sgd::Result<sgd::EncodedRows> encode(const sgd::RunSpec& spec,
                                                     std::shared_ptr<const sgd::Encoding> encoding,
                                                     std::uint64_t memory_bytes);

 private:
  class Encoder;
  struct KeptSegment {
    sgd::SegmentSummary summary;
    sgd::Batches batches;
  };

  /// A function that returns the summary of the kept segments with the given indices.
  using Summarizer = std::function<sgd::Result<sgd::DataSummary>(std::span<const std::uint32_t>)>;

  /// Reads as many of the segments `indices` at a time as there is room for, and combines the
  /// results of `summarize_kept` for them.
  [[nodiscard]] sgd::Result<sgd::DataSummary> summarize_in_rounds(
      std::span<const std::uint32_t> indices, const Summarizer& summarize_kept);
  /// Reads the segments `indices` into `kept_`, unless they are there already. Returns false if
  /// room has run out, in which case the last segments may be missing.
  /// REQUIRES: `mutex_` is locked.
  [[nodiscard]] sgd::Result<bool> read_and_keep(std::span<const std::uint32_t> indices);
  /// Returns the fraction of all bytes that the segments `indices` have.
  [[nodiscard]] double compute_byte_fraction(std::span<const std::uint32_t> indices) const;
  /// Encodes the kept segments, so that training need not stop for each of them.
  [[nodiscard]] sgd::Result<void> encode_kept(Encoder& encoder);
  /// Removes and returns the kept batches of `expected`, or else reads them.
  [[nodiscard]] sgd::Result<sgd::Batches> take(const sgd::SegmentSummary& expected,
                                               const sgd::CancelCheck& is_cancelled);
  /// Reads the segment `expected`, and checks its fingerprint.
  [[nodiscard]] sgd::Result<sgd::Batches> read_verified(const sgd::SegmentSummary& expected,
                                                        const sgd::CancelCheck& is_cancelled);
  [[nodiscard]] std::unexpected<sgd::DataError> mismatch_error(const sgd::Batches& batches) const;

  std::unique_ptr<sgd::Source> source_;
  std::string name_;
  unsigned threads_;
  const std::optional<sgd::Holdout> holdout_;  ///< Selects the job's test rows.
  ReadHandlers handlers_;
  sgd::ProgressMeter& progress_;
  sgd::RowStore store_;
  std::uint64_t total_bytes_;
  std::vector<std::mutex> read_mutexes_;  ///< One per segment, as an abandoned read may still run.

  std::mutex mutex_;                           ///< Guards `kept_`.
  std::map<std::uint32_t, KeptSegment> kept_;  ///< The segments that await encoding, by index.
};

}  // namespace hogwild::daemon
