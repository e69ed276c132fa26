#pragma once

#include <cstddef>
#include <expected>
#include <string>
#include <vector>

#include "sgd/data/dataset/row_batch.hpp"
#include "sgd/data/training/feature_index.hpp"
#include "sgd/model/model_file.hpp"

namespace hogwild::sgd {

/// Checks that `model` has terms, which needs a recipe. Returns an error message if it has none.
[[nodiscard]] std::expected<void, std::string> validate_contribution_support(
    const LinearModel& model);

/// Splits the scores of a row into *contributions*: one for each term of the recipe that has
/// features, then the logarithm of the exposure if the recipe has one, and last the intercept.
///
/// A hash bucket may be shared by several terms, so a row's features do not tell their terms. The
/// contributions therefore come from RowBatch::term_entries.
/// Thread safety: all methods are const, and may be called concurrently.
class ScoreSplitter {
 public:
  /// Creates a splitter for `model`, whose features `index` has. Both must outlive it.
  ScoreSplitter(const LinearModel& model, const FeatureIndex& index);

  /// Returns the distinct names of the contributions, or none if the model has no recipe.
  [[nodiscard]] const std::vector<std::string>& names() const { return names_; }
  /// Sets `contributions` to those of `row`, row-major with the shape [outputs, names].
  /// REQUIRES: `rows` have the RowBatch::term_entries of the model's recipe.
  void split(const RowBatch& rows, std::size_t row, std::vector<double>& contributions) const;

 private:
  const LinearModel& model_;
  const FeatureIndex& index_;
  std::vector<std::size_t> terms_;  ///< The terms of the leading names.
  std::vector<std::string> names_;
};

}  // namespace hogwild::sgd
