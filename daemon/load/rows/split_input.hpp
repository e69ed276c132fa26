#pragma once

#include <span>
#include <vector>

#include "daemon/load/rows/test_input.hpp"
#include "daemon/load/rows/training_input.hpp"
#include "daemon/load/segments.hpp"

namespace hogwild::daemon {

/// The input of a node with --split. All nodes have the same files, and each node reads only the
/// segments that are assigned to it. SplitSegments stores them, and loads more during training.
///
/// The recipe of a table or text is provisional until the nodes have confirmed it together; see
/// sgd/input/table/stats/row_evidence.hpp. A node that comes later takes the recipe of the run.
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
  /// Confirms or corrects a provisional recipe with the evidence of all `rounds` so far.
  [[nodiscard]] DataResult<void> review(std::span<const sgd::SharedEvidence> rounds);
  /// Reads and summarizes some segments. The summary only counts the rows if the recipe is
  /// provisional, or if the job needs the `starts` of all segments and they are empty; see
  /// sgd::RunSettings::needs_segment_starts().
  /// REQUIRES: `segments` is not empty.
  [[nodiscard]] DataResult<void> summarize(std::span<const std::uint32_t> segments,
                                           const std::vector<std::uint64_t>& starts,
                                           bool needs_class_pairs);

  const sgd::LocalData& description() const override { return description_; }
  std::uint64_t count_resident_bytes() const override { return segments_->count_resident_bytes(); }
  bool loads_on_demand() const override { return true; }
  DataResult<void> adopt_recipe(const sgd::RunSpec& spec) override;
  DataResult<sgd::EncodedRows> encode(const sgd::RunSpec& spec, const SharedEncoding& encoding,
                                      unsigned threads) override;

 private:
  [[nodiscard]] DataResult<std::unique_ptr<sgd::Source>> open_source(
      const sgd::SharedRecipe& final_recipe);
  void use_source(std::unique_ptr<sgd::Source> source);
  [[nodiscard]] bool is_recipe_provisional() const;
  void adopt_findings();
  [[nodiscard]] DataResult<void> scan_test_rows();
  [[nodiscard]] DataResult<void> rescan_test_rows();

  const LoadOptions& options_;
  const MemoryBudget& budget_;
  TestInput& test_;
  LoadNotes& notes_;
  InputReader reader_;
  std::shared_ptr<SplitSegments> segments_;  ///< Shared with the encoded rows.
  sgd::LocalData description_;
  bool is_test_outdated_ = false;  ///< True if the test rows must be read with the final recipe.
};

}  // namespace hogwild::daemon
