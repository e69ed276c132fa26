#pragma once

// sgd/model/explanation/ describes a whole model, for the summary, the report and `hogwild export`.
//
//   FeatureImportance   describes the features and columns that affect predictions most.
//   TermChart           shows the contribution of a term for all of its values.
//   to_weights_csv()    lists all weights, with their names and effects.
//   EffectMatrix        computes the effects by which the features are ranked.

#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "sgd/input/table/recipe/recipe.hpp"
#include "sgd/learn/metrics/evaluation_report.hpp"
#include "sgd/model/model_file.hpp"
#include "sgd/rows/dataset/source.hpp"

namespace hogwild::sgd {

/// The names and scales of a model's features, which are needed to explain its weights. The first
/// three vectors are parallel to LinearModel::feature.
struct FeatureInfo {
  /// A description of each feature. Empty if the model has no recipe. Some hashed features have no
  /// name and no term.
  std::vector<FeatureDescription> features{};
  /// The root mean square of each feature's values. If the feature was centred in training, its
  /// mean is subtracted first.
  std::vector<double> spread{};
  /// For each categorical feature, holds the fraction of rows that are in that category.
  std::vector<double> frequency{};
  std::vector<std::string> classes{};  ///< The class names. Element i is the name of label i + 1.
};

/// Builds a FeatureInfo from `model` and the `names` of its hashed features. The spreads and
/// frequencies are not filled in.
[[nodiscard]] FeatureInfo make_feature_info(const LinearModel& model,
                                            const HashedNames& names = {});

/// The influence of one feature on one class, or of one whole CSV column on the predictions.
struct FeatureImportance {
  /// The display name. It is a column name, a word, `COLUMN=VALUE`, `COLUMN:word`, or a column name
  /// preceded by "higher", "lower", "later" or "earlier".
  std::string name{};
  /// The class that the feature favours. For regression, it is "more" or "less". Empty if this
  /// entry describes a whole column.
  std::string label{};
  /// The magnitude of the influence. For a whole column, this is the column's ColumnShare. For a
  /// feature, it is the absolute value of the weight times the feature's spread. The spread of very
  /// frequent words is capped, so that they do not outrank informative words.
  double effect = 0.0;

  friend bool operator==(const FeatureImportance&, const FeatureImportance&) = default;
};

/// Returns the columns with the largest shares, followed by the features with the largest effects
/// on each label (up to 10 per label, or fewer if there are more than two labels). The weights come
/// from `model`, and the feature names and spreads from `info`. If `info` has no names, only
/// columns are listed.
[[nodiscard]] std::vector<FeatureImportance> rank_features(const LinearModel& model,
                                                           const FeatureInfo& info);
/// Like rank_features(), but returns only words: the 10 with the largest effects on each label, for
/// up to 1,000 labels.
[[nodiscard]] std::vector<FeatureImportance> rank_words(const LinearModel& model,
                                                        const FeatureInfo& info);
/// Returns `name`, truncated with an ellipsis if it is too long for a terminal line.
[[nodiscard]] std::string shorten_name(std::string_view name);
/// Formats the result of rank_features() as a human-readable table, or returns "" if it is empty.
[[nodiscard]] std::string format_feature_importance(std::span<const FeatureImportance> effects,
                                                    bool is_regression = false);

}  // namespace hogwild::sgd
