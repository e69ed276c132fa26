#pragma once

#include <span>
#include <string>
#include <vector>

#include "sgd/model/weight_table.hpp"

namespace hogwild::sgd {

/// A feature that matters much, and the class that it speaks for; or a column of the table.
struct MainEffect {
  std::string name{};  ///< `higher COLUMN`, `later COLUMN`, `COLUMN=VALUE`, `COLUMN:word` or a word
  std::string label{};  ///< of numbers "more" or "less"; empty: of a column as a whole
  /// Weight times spread, so that all features compare; above 0. Of a column its share in what the
  /// predictions vary by, as if columns had nothing to do with each other.
  double effect = 0.0;

  friend bool operator==(const MainEffect&, const MainEffect&) = default;
};

/// The effect of each weight, in the order of LinearModel::weight: weight times spread. A category
/// is compared with the average of its column; otherwise all of them could predict one label.
/// Nothing without names.
[[nodiscard]] std::vector<double> effects_of(const LinearModel& model, const FeatureNotes& notes);
/// The columns of a table that matter most. Then the features with the largest effects on each
/// label: 10 for each of two labels, fewer if there are more labels. Nothing without names.
[[nodiscard]] std::vector<MainEffect> main_effects(const LinearModel& model,
                                                   const FeatureNotes& notes);
/// The same as a table for people; nothing if there are none. `errors_left` is the share of the
/// errors of always guessing the largest class that the model still makes on test rows: where it
/// makes nearly none, and one column is why, the text asks whether that column can be known.
[[nodiscard]] std::string effects_text(std::span<const MainEffect> effects,
                                       double errors_left = 1.0);

}  // namespace hogwild::sgd
