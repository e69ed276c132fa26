#pragma once

// sgd/table/fitting/ fits a Recipe. It first collects evidence, merges it, and decides only once:
//
//   sample -> TableProfile -> fit_column() -> SampleSummary -> Column::fit() -> Recipe
//             counts by type  the kinds       categories,      the parameters
//                                             knots, words
//
// One machine takes these steps in turn. Private shards merge their profiles and their summaries in
// between (shard_statistics.hpp), and so get the recipe of one machine.
//
// The recipe is needed before the rows can be converted, so it comes from a sample that is spread
// over the files. The pass then collects statistics of all rows. If they contradict the recipe, for
// example with a class that the sample lacked, they join the evidence, and the input is read again.
// The alternative, a full pass for the statistics, would double the time of every large job to help
// a rare one.

#include <map>
#include <optional>
#include <string>
#include <vector>

#include "sgd/base/error.hpp"
#include "sgd/table/fitting/fit_column.hpp"
#include "sgd/table/fitting/shard_statistics.hpp"

namespace hogwild::sgd {

/// Fits a Recipe on a sample of a table, and corrects it if all rows contradict the sample.
///
/// Call fit(). Then convert all rows with recipe() and pass their statistics to confirm(), and
/// repeat that until it returns true. The result does not depend on the number of threads.
/// Thread safety: not thread-safe.
class RecipeFitter {
 public:
  /// Creates a fitter for the input `name`, which is used in messages. If `is_shard`, the recipe
  /// serves only to collect statistics. It then has no crosses, and the fitter postpones errors
  /// that the rows of other shards may resolve.
  RecipeFitter(RecipeOptions options, std::string name, bool is_shard = false);

  /// Decides the label, the kinds of the columns and their parameters from `sample`.
  /// Errors: those of profile_table() and fit_column(); a bad cross; too many classes; a declared
  /// numeric column without numbers.
  [[nodiscard]] Result<void> fit(const TableSample& sample, unsigned threads);
  /// Checks the recipe against `stats`, the statistics of all rows. If they agree, records their
  /// ranges and returns true. Otherwise corrects the recipe and returns false; the rows must then
  /// be converted again. Fails like fit().
  [[nodiscard]] Result<bool> confirm(const TableStats& stats);
  /// Sets the categories, the knots and the document frequencies from `sample`, which is that of
  /// fit(). Call it whenever confirm() has returned false, since kinds may have changed.
  [[nodiscard]] Result<void> observe_sample(const TableSample& sample, unsigned threads);

  /// With --auto-features, drops the curves if they do not pay off, and adds the crosses of
  /// search_crosses(). Call it after fit() and after observe_sample(), with their `sample`.
  /// Fails like draw_search_sample().
  [[nodiscard]] Result<void> choose_auto_features(const TableSample& sample, TableReader& reader,
                                                  std::size_t segments, unsigned threads);

  /// Returns the recipe for use without confirm(), by nodes that each read only some of the rows.
  /// Unless the sample was complete, it tolerates invalid values, and keeps constant columns. Its
  /// ranges are those of the sample, so they must be widened.
  [[nodiscard]] Recipe make_provisional_recipe() const;

  // ── The three rounds of a shard. REQUIRES: confirm() has returned true. ──

  /// Returns the answer of round 1.
  [[nodiscard]] ShardStatistics share_profile() const;
  /// Returns a fitter whose kinds and classes come from the merged statistics of `all` shards. If
  /// these include a sample summary, its make_provisional_recipe() is the common recipe.
  /// Fails like fit().
  [[nodiscard]] Result<RecipeFitter> adopt(const ShardStatistics& all) const;
  /// Returns this shard's summary of `sample` for round 2. `common` comes from adopt().
  [[nodiscard]] Result<SampleSummary> share_sample(const RecipeFitter& common,
                                                   const TableSample& sample,
                                                   unsigned threads) const;

  [[nodiscard]] const Recipe& recipe() const { return recipe_; }
  /// Returns the options with which to convert rows for confirm().
  [[nodiscard]] ConversionOptions conversion_options() const;
  /// Returns lines for the user that list the columns by kind.
  [[nodiscard]] std::vector<std::string> summary() const;
  /// Returns one line for the user per decision or value that may be a mistake.
  [[nodiscard]] std::vector<std::string> warnings() const;

 private:
  [[nodiscard]] std::size_t find_column(const std::string& name) const;
  [[nodiscard]] Result<void> decide_columns();
  [[nodiscard]] Result<bool> revise_columns();
  [[nodiscard]] Result<bool> revise_column(std::size_t index);
  [[nodiscard]] Result<void> find_crosses();
  [[nodiscard]] Result<void> validate_crosses() const;
  [[nodiscard]] bool has_excess_curves() const;
  void omit_curves();
  void add_misfit_categories(const Recipe& recipe, SampleSummary& summary) const;
  void fit_parameters(const SampleSummary& summary);
  [[nodiscard]] Result<bool> update_scales(bool is_forced);
  [[nodiscard]] Result<bool> update_labels(bool is_complete);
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
  std::vector<FittedColumn> decisions_;  ///< Parallel to Recipe::columns, without the parameters.
  /// For columns whose kind was revised, values that the sample may lack.
  std::map<std::string, std::vector<std::string>> misfit_values_;
  std::map<std::string, std::vector<Column>>
      earlier_decisions_;  ///< The earlier decisions, by column.
  Recipe recipe_;
  TableStats stats_;  ///< The latest statistics: of the sample, or of all rows.
  /// The quantiles, histogram and categories of each column; kept only for --auto-features.
  std::vector<ColumnSample> column_summaries_;
  bool is_sample_complete_ = false;
  bool is_sample_spread_ = true;
  /// The number of leading rows from which the search has drawn, unless they cover the input.
  std::optional<std::uint64_t> searched_prefix_rows_;
  bool may_memorize_neighbours_ = false;  ///< See ChosenCrosses.
};

/// Checks that no column of `recipe` has so many invalid values in `stats` that its kind must be
/// wrong. The error names the column. `options` are those with which the recipe was fitted.
[[nodiscard]] Result<void> validate_column_kinds(const Recipe& recipe, const TableStats& stats,
                                                 const RecipeOptions& options);

}  // namespace hogwild::sgd
