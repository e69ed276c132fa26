#pragma once

#include <boost/container/small_vector.hpp>
#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "sgd/model/explanation/feature_importance.hpp"

namespace hogwild::sgd {

/// One number per output. A model with few outputs needs no allocation.
using OutputRow = boost::container::small_vector<double, 8>;

/// Returns the weights of model.feature[i], zeros included.
[[nodiscard]] OutputRow expand_weights(const LinearModel& model, std::size_t i);

/// Returns the name of label index `label`. Regression has the two labels "more" and "less".
[[nodiscard]] std::string output_name(const LinearModel& model, std::size_t label,
                                      const FeatureInfo& info);

/// Computes the effect (weight times spread) of each named feature on each output, one feature at a
/// time. A category's weight is taken relative to the mean of its column; otherwise all categories
/// could favour one label.
class EffectMatrix {
 public:
  /// `model` and `info` must outlive this object.
  EffectMatrix(const LinearModel& model, const FeatureInfo& info);

  /// Returns false if the spread of feature `i` is unknown, or if it is a part of a curve, which
  /// alone says nothing about the direction of its column.
  [[nodiscard]] bool has_effect(std::size_t i) const {
    const FeatureRole role = info_.features[i].role;
    return !info_.spread.empty() && role != FeatureRole::kTrend && role != FeatureRole::kCurve;
  }

  /// Returns the numeric or date column whose standardized value is feature `i`, or null.
  [[nodiscard]] const Column* find_number_column(std::size_t i) const {
    const auto& [name, role, term] = info_.features[i];
    const bool is_number = role == FeatureRole::kValue || role == FeatureRole::kTrend;
    return is_number ? &recipe_->columns[*term] : nullptr;
  }

  /// Returns the effects of feature `i`, one per output.
  [[nodiscard]] OutputRow row(std::size_t i) const;

 private:
  [[nodiscard]] OutputRow add_effects_of_pairs(std::size_t i) const;
  void find_effects_of_pairs();
  void average_categories();
  [[nodiscard]] std::vector<double> cap_word_spreads() const;

  const LinearModel& model_;
  const FeatureInfo& info_;
  const Recipe* recipe_ = model_.recipe.get();
  std::size_t outputs_ = model_.output_count();
  /// Maps a feature to the rows of LinearModel::term_means that hold its effects in pairs.
  std::multimap<std::size_t, std::size_t> pair_slots_;
  /// For each categorical column, one mean effect per output.
  std::map<std::optional<std::uint32_t>, std::vector<double>> category_means_;
  std::vector<double> spreads_;  ///< The result of cap_word_spreads().
};

}  // namespace hogwild::sgd
