#pragma once

#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "sgd/data/recipe.hpp"
#include "sgd/model/model_file.hpp"

namespace hogwild::sgd {

/// What makes weights readable: a name and a size for each of LinearModel::feature.
struct FeatureInfo {
  std::vector<std::string_view> name{};  ///< empty: unknown, so are the sizes
  /// How far values are from zero, or from the mean if training centred them (root mean square).
  std::vector<double> spread{};
  std::vector<double> frequency{};          ///< of categories: how many of the rows have each
  std::vector<RecipeColumn> columns{};  ///< of the table; empty: there is none
  std::vector<std::string> classes{};   ///< names of the labels 1, 2, …
};

/// `id,weight` and a line for each weight that is not zero; an intercept has the id 0. With several
/// columns `id,weight,label`. With names `id,weight,name,label,effect`: a positive weight speaks
/// for the label, and the effect is the weight times the spread; the largest effects come first.
[[nodiscard]] std::string to_weights_csv(const LinearModel& model, const FeatureInfo& info = {});

/// A feature that matters much, and the class that it speaks for; or a column of the table.
struct FeatureImportance {
  std::string name{};  ///< `higher COLUMN`, `later COLUMN`, `COLUMN=VALUE`, `COLUMN:word` or a word
  std::string label{};  ///< of numbers "more" or "less"; empty: of a column as a whole
  /// Weight times spread, so that all features compare; above 0. Of a column its share in what the
  /// predictions vary by, as if columns had nothing to do with each other.
  double effect = 0.0;

  friend bool operator==(const FeatureImportance&, const FeatureImportance&) = default;
};

/// The columns of a table that matter most. Then the features with the largest effects on each
/// label: 10 for each of two labels, fewer if there are more labels. Nothing without names.
[[nodiscard]] std::vector<FeatureImportance> rank_features(const LinearModel& model,
                                                   const FeatureInfo& info);
/// The same as a table for people; nothing if there are none. `errors_left` is the share of the
/// errors of always guessing the largest class that the model still makes on test rows: if it
/// makes nearly none, and one column is why, the text asks whether that column can be known.
[[nodiscard]] std::string format_feature_importance(std::span<const FeatureImportance> effects,
                                       double relative_error = 1.0);

}  // namespace hogwild::sgd
