#pragma once

#include <optional>
#include <string>
#include <vector>

#include "sgd/base/error.hpp"
#include "sgd/data/features/recipe.hpp"
#include "sgd/data/features/row_converter.hpp"
#include "sgd/data/features/table_stats.hpp"
#include "sgd/data/features/table_stream.hpp"

namespace hogwild::sgd {

/// Fits a Recipe on a sample of a table, and corrects it if all rows contradict the sample.
///
/// Call fit(). Then convert all rows with recipe() and pass their statistics to confirm(), and
/// repeat that until it returns true. The result does not depend on the number of threads.
/// Thread safety: not thread-safe.
class RecipeFitter {
 public:
  /// Creates a fitter for the input `name`, which is used in messages.
  RecipeFitter(RecipeOptions options, std::string name);

  /// Infers the label, the kinds of the columns and their statistics from `sample`.
  /// Errors: malformed input; a header that looks like data; a missing label or column; a bad
  /// cross; too many classes; a declared numeric column without numbers.
  [[nodiscard]] Result<void> fit(const TableSample& sample, unsigned threads);

  /// Checks the recipe against `stats`, the statistics of all rows. If they agree, records their
  /// ranges and returns true. Otherwise corrects the recipe and returns false; the rows must then
  /// be converted again. Fails like fit().
  [[nodiscard]] Result<bool> confirm(const TableStats& stats);

  /// Sets the categories, the knots and the document frequencies from `sample`, which is that of
  /// fit(). Call it whenever confirm() has returned false, since kinds may have changed.
  [[nodiscard]] Result<void> observe_sample(const TableSample& sample, unsigned threads);

  /// Returns the recipe for use without confirm(), by nodes that each read only some of the rows.
  /// Unless the sample was complete, it tolerates invalid values, and keeps constant columns. Its
  /// ranges are those of the sample, so they must be widened.
  [[nodiscard]] Recipe make_provisional_recipe() const;

  [[nodiscard]] const Recipe& recipe() const { return recipe_; }
  /// Returns the options with which to convert rows for confirm().
  [[nodiscard]] ConversionOptions conversion_options() const;
  /// Returns lines for the user that list the columns by kind.
  [[nodiscard]] std::vector<std::string> summary() const;
  /// Returns one line for the user per decision or value that may be a mistake.
  [[nodiscard]] std::vector<std::string> warnings() const;

 private:
  class SampledColumns;

  [[nodiscard]] Result<void> find_label(const TableFile& file);
  [[nodiscard]] Result<void> infer_columns(const TableSample& sample, unsigned threads);
  [[nodiscard]] Result<void> find_crosses();
  [[nodiscard]] bool reinfer_columns();
  [[nodiscard]] Result<bool> update_scales(bool is_first);
  [[nodiscard]] Result<bool> update_labels(bool is_complete);
  [[nodiscard]] std::optional<DeclaredColumn> find_declaration(const std::string& column) const;
  [[nodiscard]] bool is_regression() const { return sgd::is_regression(options_.label_kind); }
  [[nodiscard]] bool has_numbers_to_predict() const;

  RecipeOptions options_;
  std::string name_;
  Recipe recipe_;
  std::string label_unit_;  ///< Recipe::label_unit, in case the labels are numbers to predict.
  bool is_sample_complete_ = false;
  bool is_sample_spread_ = false;
  TableStats stats_;  ///< The latest statistics: of the sample, or of all rows.
  std::vector<std::string> unnamed_columns_;  ///< Their numbers.
  std::vector<std::string> column_notes_;     ///< Parallel to Recipe::columns; some are empty.
};

/// Returns the bits of the mask `calendar` that are the only ones in their entry of kCalendarParts.
[[nodiscard]] std::uint64_t find_calendar_baseline(std::uint64_t calendar);

/// Widens the ranges in `recipe` to include the training rows that `stats` describes. A numeric
/// column without a range keeps none.
void widen_ranges(const TableStats& stats, Recipe& recipe);

/// Checks that no column of `recipe` has so many invalid values in `stats` that its kind must be
/// wrong. The error names the column. `options` are those with which the recipe was fitted.
[[nodiscard]] Result<void> validate_column_kinds(const Recipe& recipe, const TableStats& stats,
                                                 const RecipeOptions& options);

}  // namespace hogwild::sgd
