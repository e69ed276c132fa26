#pragma once

#include <span>
#include <vector>

#include "daemon/load/rows/test_input.hpp"
#include "daemon/load/rows/training_input.hpp"
#include "daemon/load/segments.hpp"

namespace hogwild::daemon {

/// The input of a node with --split. All nodes have the same files, and each node reads only the
/// segments that are assigned to it. SplitSegments stores them, and loads more during training.
class SplitInput final : public TrainingInput {
 public:
  /// All references must outlive this object.
  SplitInput(const LoadOptions& options, const MemoryBudget& budget, TestInput& test,
             LoadNotes& notes);

  /// Lists the segments, and fits the recipe on a sample. All other functions require this call.
  [[nodiscard]] DataResult<void> open();
  /// Reads some segments ahead of summarize(), as one of `readers` nodes.
  [[nodiscard]] DataResult<void> read_ahead(std::span<const std::uint32_t> segments,
                                            std::size_t readers);
  /// Reads and summarizes some segments. If the job needs the `starts` of all segments and they are
  /// empty, the summary only counts the rows; see sgd::RunSettings::needs_segment_starts().
  /// REQUIRES: `segments` is not empty.
  [[nodiscard]] DataResult<void> summarize(std::span<const std::uint32_t> segments,
                                           const std::vector<std::uint64_t>& starts,
                                           bool needs_class_pairs);

  const sgd::LocalData& description() const override { return description_; }
  std::uint64_t count_resident_bytes() const override { return segments_->count_resident_bytes(); }
  bool loads_on_demand() const override { return true; }
  DataResult<sgd::EncodedRows> encode(const sgd::RunSpec& spec, const SharedEncoding& encoding,
                                      unsigned threads) override;

 private:
  void adopt_findings();

  const LoadOptions& options_;
  const MemoryBudget& budget_;
  TestInput& test_;
  LoadNotes& notes_;
  InputReader reader_;
  std::shared_ptr<SplitSegments> segments_;  ///< Shared with the encoded rows.
  sgd::LocalData description_;
};

}  // namespace hogwild::daemon
