#pragma once

#include <optional>

#include "daemon/load/rows/raw_rows.hpp"
#include "daemon/load/rows/test_input.hpp"
#include "daemon/load/rows/training_input.hpp"
#include "sgd/input/table/fitting/shard_rounds.hpp"

namespace hogwild::daemon {

/// The input of a node with --shard, whose rows are private.
///
/// Numeric rows, and tables with a given recipe, are read once. Other tables and texts are read
/// twice: first to collect the statistics from which all shards fit a common recipe, and then with
/// that recipe. sgd/input/table/fitting/shard_statistics.hpp describes the three rounds of this
/// agreement.
class ShardInput final : public TrainingInput {
 public:
  /// All references must outlive this object.
  ShardInput(const LoadOptions& options, const MemoryBudget& budget, TestInput& test,
             LoadNotes& notes);

  /// Reads and summarizes the shard, which may be empty. This answers round 1.
  [[nodiscard]] DataResult<void> open();
  /// Answers round 2 or 3. The answer is in the summary of description().
  /// REQUIRES: description().shares_shard_statistics().
  [[nodiscard]] DataResult<void> answer_round(const sgd::ShardStatistics& request);
  /// Adds the class pairs to the summary of description(). REQUIRES: there is a summary.
  [[nodiscard]] DataResult<void> add_class_pairs();

  const sgd::LocalData& description() const override { return description_; }
  std::uint64_t count_resident_bytes() const override { return rows_.count_resident_bytes(); }
  DataResult<void> adopt_recipe(const sgd::RunSpec& spec) override;
  DataResult<sgd::EncodedRows> encode(const sgd::RunSpec& spec, const SharedEncoding& encoding,
                                      unsigned threads) override;

 private:
  /// The state of the agreement on a common recipe.
  struct Agreement {
    sgd::ShardRounds rounds;
    std::uint64_t records;  ///< The number of records in round 1, with or without a label.
    bool has_common_recipe = false;
  };

  [[nodiscard]] DataResult<void> read_first(const sgd::SharedRecipe& resumed_recipe);
  [[nodiscard]] DataResult<sgd::SourceFindings> read(std::unique_ptr<sgd::Source> source);
  [[nodiscard]] DataResult<void> accept_if_empty(const DataFailure& failure);
  [[nodiscard]] DataResult<void> publish_summary(sgd::DataSummary summary,
                                                 const sgd::RowSelection& selection);

  [[nodiscard]] DataResult<void> answer_with_profile(const sgd::SourceFindings& findings,
                                                     const sgd::DataSummary& summary);
  [[nodiscard]] DataResult<void> answer_with_sample(const sgd::ShardStatistics& request);
  [[nodiscard]] DataResult<void> answer_with_recipe(const sgd::ShardStatistics& request);
  [[nodiscard]] DataResult<void> read_with_common_recipe(std::unique_ptr<sgd::Source> source,
                                                         sgd::SharedShardStatistics answer);

  const LoadOptions& options_;
  TestInput& test_;
  LoadNotes& notes_;
  RawRows rows_;
  sgd::LocalData description_;
  std::optional<Agreement> agreement_;  ///< Unset if the shard needs no new recipe.
};

}  // namespace hogwild::daemon
