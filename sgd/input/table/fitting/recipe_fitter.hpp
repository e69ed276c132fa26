#pragma once

// sgd/input/table/fitting/ fits a Recipe. It collects and merges statistics first, and then makes
// each decision once:
//
//   sample -> TableProfile -> fit_column() -> SampleSummary -> Column::fit() -> Recipe
//             counts by type  the kinds       categories,      the parameters
//                                             knots, words
//
// A single machine runs these steps in sequence. Private shards merge their profiles and summaries
// between the steps (shard_statistics.hpp), and so arrive at the same recipe as a single machine.
//
// The recipe is needed before the rows can be converted, so it is fitted on a sample that is spread
// over the files. The conversion pass then collects statistics on all rows. If these contradict the
// recipe, for example because a class was missing from the sample, the recipe is corrected and the
// input is read again. The alternative, a separate full pass for the statistics, would double the
// time of every large job for the sake of a rare case. With --split, the nodes merge these
// statistics, and each makes the same corrections (stats/row_evidence.hpp). A shard confirms its
// profile on all of its rows before it shares it.
//
// Each decision that uses the sample is therefore confirmed on all rows, or tolerates a poor
// sample:
//
//   decision            if the sample is misleading
//   kinds of columns    corrected, if the values that do not fit a kind are too many
//   integer ids         categories by their name, however rarely the profile repeats them
//   unique keys         corrected, from the rows of 64 remembered values (ignored_column.cpp). A
//                       key with a few duplicates may be ignored or categorical. Repeats that occur
//                       only between shards count only if their profiles show them
//   row numbers, units  independent of the gaps and of the order of the profiled rows
//   rare values         not confirmed. Short phrases are texts, and numbers may have a tenth of
//                       words, if the profile has under five rows per value. The profile has at
//                       most 10,000 rows, and fewer in a wide table. Both readings keep the signal
//   record boundaries   found from the nearest quotes, not from the head (record_boundary.hpp)
//   keys of JSON        corrected
//   classes, tags, task corrected, from the counts of all labels
//   placeholders        corrected, from the extreme values of all rows
//   scales              corrected, if they are far too small. The learner rescales smaller errors
//   term matrix         corrected in both directions
//   ranges, leniency    taken from all rows, which needs no second reading
//   categories          a missed category is hashed, and so still gets a weight. A note says so
//   hash bits           extrapolated to the size of the input (hash_bits.hpp). If the table is
//                       crowded all the same, a warning says so
//   knots, bins         quantiles of the sample set only the resolution. Beyond the outer knots, a
//                       curve keeps its linear term
//   word frequencies    they only scale a word. A missed word counts as rare, which it usually is
//   sparse columns      both forms of a column give the same models
//   --auto-features     searches a bounded number of rows at any size. The limit for curves uses
//                       the estimated rows of the whole input

#include <map>
#include <optional>
#include <string>
#include <vector>

#include "sgd/base/error.hpp"
#include "sgd/input/table/fitting/fit_column.hpp"
#include "sgd/input/table/fitting/shard_statistics.hpp"

namespace hogwild::sgd {

/// Fits a Recipe on a sample of a table, and corrects it if the full data contradicts the sample.
///
/// Call fit(), choose_auto_features() and fit_hash_bits() first. Then convert all rows with
/// recipe() and pass their statistics to confirm().
/// Repeat the conversion until confirm() returns true. The result does not depend on the number of
/// threads.
/// Thread safety: not thread-safe.
class RecipeFitter {
 public:
  /// Creates a fitter. `name` identifies the input in messages. If `is_shard` is true, the recipe
  /// is only used to collect statistics. It then has no crosses, and the fitter defers errors that
  /// rows in other shards may resolve.
  RecipeFitter(RecipeOptions options, std::string name, bool is_shard = false);

  /// Determines the label, the column kinds and the column parameters from `sample`.
  /// Errors: any error from profile_table() or fit_column(); an invalid cross; too many classes; a
  /// column that is declared numeric but contains no numbers.
  [[nodiscard]] Result<void> fit(const TableSample& sample, unsigned threads);
  /// Checks the recipe against `stats`, the statistics of all rows. If the recipe is consistent
  /// with them, records the column ranges and returns true. Otherwise, corrects the recipe and
  /// returns false; the rows must then be converted again. Returns the same errors as fit().
  [[nodiscard]] Result<bool> confirm(const TableStats& stats);
  /// Sets the categories, knots and document frequencies from `sample`, which must be the sample
  /// passed to fit(). Call this whenever confirm() returns false, because column kinds may have
  /// changed.
  [[nodiscard]] Result<void> observe_sample(const TableSample& sample, unsigned threads);

  /// With --auto-features, drops the curves if they are not worthwhile, and adds the crosses found
  /// by search_crosses(). Call this after fit() and observe_sample(), with the same `sample`.
  /// Returns the same errors as draw_search_sample().
  [[nodiscard]] Result<void> choose_auto_features(const TableSample& sample, TableReader& reader,
                                                  std::size_t segments, unsigned threads);

  /// Without --hash, chooses the number of hash bits. Call this after choose_auto_features(), with
  /// the same `sample`. Returns the same errors as observe_sample().
  [[nodiscard]] Result<void> fit_hash_bits(const TableSample& sample, unsigned threads);
  /// Lowers RecipeOptions::memory_bytes to `bytes`. Returns true if the hash bits are too many for
  /// that memory. The recipe must then be fitted to the sample again, as after a correction.
  [[nodiscard]] bool limit_memory(std::uint64_t bytes);

  /// Returns a recipe that can be used without confirm(), for nodes that each read only some of the
  /// rows. Unless the sample was complete, the recipe tolerates invalid values and keeps constant
  /// columns. Its ranges are computed from the sample alone, so they must be widened later.
  [[nodiscard]] Recipe make_provisional_recipe() const;

  // ── The three rounds in which shards agree on a recipe ──
  // REQUIRES: confirm() has returned true.

  /// Returns this shard's answer for round 1.
  [[nodiscard]] ShardStatistics share_profile() const;
  /// Returns a fitter whose column kinds and classes are derived from `all`, the merged statistics
  /// of all shards. If the statistics include a sample summary, calling make_provisional_recipe()
  /// on the result returns the common recipe. Returns the same errors as fit().
  [[nodiscard]] Result<RecipeFitter> adopt(const ShardStatistics& all) const;
  /// Returns this shard's summary of `sample` for round 2. `common` comes from adopt().
  [[nodiscard]] Result<SampleSummary> share_sample(const RecipeFitter& common,
                                                   const TableSample& sample,
                                                   unsigned threads) const;

  [[nodiscard]] const Recipe& recipe() const { return recipe_; }
  /// Returns true if the labels so far are lists or in fastText's format, so that a row with
  /// several labels would be no surprise.
  [[nodiscard]] bool may_gain_tags() const { return stats_.has_label_lists || recipe_.is_fasttext; }
  /// Returns the conversion options to use for the rows whose statistics are passed to confirm().
  [[nodiscard]] ConversionOptions conversion_options() const;
  /// Returns a user-facing summary that lists the columns by kind.
  [[nodiscard]] std::vector<std::string> summary() const;
  /// Returns one warning for each decision or value that may be a mistake.
  [[nodiscard]] std::vector<std::string> warnings() const;

 private:
  [[nodiscard]] Result<void> decide_columns();
  [[nodiscard]] Column make_column(std::size_t index) const;
  [[nodiscard]] Result<bool> revise_columns();
  [[nodiscard]] Result<bool> revise_column(std::size_t index);
  [[nodiscard]] Result<void> find_crosses();
  [[nodiscard]] Result<void> validate_crosses() const;
  [[nodiscard]] bool has_excess_curves(double sampled_share) const;
  void omit_curves();
  void add_misfit_categories(const Recipe& recipe, SampleSummary& summary) const;
  void fit_parameters(const SampleSummary& summary);
  bool revise_placeholders();
  [[nodiscard]] std::size_t count_outputs() const;
  [[nodiscard]] unsigned find_hash_bits() const;
  [[nodiscard]] Recipe add_own_crosses() const;
  [[nodiscard]] std::optional<std::string> describe_lowered_hash_bits() const;
  [[nodiscard]] Result<bool> update_scales(bool is_forced);
  [[nodiscard]] Result<bool> update_labels(bool is_complete);
  [[nodiscard]] Result<bool> detect_tags();
  [[nodiscard]] Result<std::vector<std::string>> list_class_labels(
      const std::vector<std::string>& missing) const;
  [[nodiscard]] bool are_numeric_classes(std::span<const std::string> names) const;
  [[nodiscard]] bool has_numbers_to_predict() const;
  [[nodiscard]] std::vector<std::string> list_missing_labels() const;
  [[nodiscard]] Result<void> validate_class_count(std::span<const std::string> names,
                                                  bool are_numbers, bool is_complete) const;
  [[nodiscard]] Result<void> validate_numbers() const;

  RecipeOptions options_;
  std::string name_;
  bool is_shard_;
  TableProfile profile_;
  /// The decision for each of Recipe::columns. It does not include the fitted parameters.
  std::vector<FittedColumn> decisions_;
  /// The values that caused a column's kind to be revised, keyed by column name. They are stored
  /// because the sample may not contain them.
  std::map<std::string, std::vector<std::string>> misfit_values_;
  /// Previous decisions, by column name.
  std::map<std::string, std::vector<Column>> earlier_decisions_;
  Recipe recipe_;
  TableStats stats_;  ///< The most recent statistics, computed from either the sample or all rows.
  /// The quantiles, histogram and categories of each column; kept only for --auto-features.
  std::vector<ColumnSample> column_summaries_;
  /// The columns whose placeholders have changed since the sample was last observed.
  std::vector<std::size_t> columns_to_rescale_;
  BucketProbe word_buckets_;     ///< See SampleSummary::word_buckets.
  bool is_term_matrix_ = false;  ///< True if the numbers are left unscaled for that reason.
  bool is_sample_complete_ = false;
  bool is_sample_spread_ = true;
  /// If the cross search sampled only from the start of the input, this is the number of rows in
  /// that prefix. Unset if it sampled the whole input.
  std::optional<std::uint64_t> searched_prefix_rows_;
  bool may_memorize_neighbours_ = false;  ///< See ChosenCrosses.
};

}  // namespace hogwild::sgd
