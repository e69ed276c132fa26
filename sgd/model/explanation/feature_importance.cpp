#include "sgd/model/explanation/feature_importance.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <cmath>
#include <cstddef>
#include <tuple>
#include <utility>

#include "sgd/input/table/features/feature_names.hpp"
#include "sgd/model/explanation/effect_matrix.hpp"

namespace hogwild::sgd {
namespace {

/// These limits make the table fit on one screen.
constexpr std::size_t kMaxListedFeatures = 20;
constexpr std::size_t kMaxFeaturesPerLabel = 10;
constexpr std::size_t kMinFeaturesPerLabel = 3;
/// Bounds the size of a report, which lists the words of each label.
constexpr std::size_t kMaxLabelsWithWords = 1000;

/// Returns `name` with control characters replaced by spaces, and an empty category marked.
std::string to_display_name(std::string_view name) {
  std::string text(name);
  if (name.ends_with('=')) text += "(empty)";
  std::ranges::replace_if(
      text, [](char c) { return static_cast<unsigned char>(c) < ' ' || c == '\x7f'; }, ' ');
  return text;
}

/// Returns the name of feature `i`. A number gets a prefix such as "higher" if it `is_rising`.
std::string name_effect(const EffectMatrix& effects, const FeatureInfo& info, std::size_t i,
                        bool is_rising) {
  const Column* const column = effects.find_number_column(i);
  const std::string name = to_display_name(info.features[i].name);
  return column == nullptr ? name : fmt::format("{} {}", column->name_direction(is_rising), name);
}

/// Returns the number of lists of features. A regression has two: features that raise the
/// prediction, and features that lower it.
std::size_t count_effect_labels(const LinearModel& model) {
  return model.is_regression() ? 2 : model.labels.size();
}

/// Returns the `per_label` features with the largest effects on each of the first `labels` labels,
/// only of `role` if that is set.
std::vector<FeatureImportance> list_largest_effects(const LinearModel& model,
                                                    const FeatureInfo& info, std::size_t labels,
                                                    std::size_t per_label,
                                                    std::optional<FeatureRole> role) {
  const std::size_t outputs = model.output_count();
  const EffectMatrix all(model, info);

  // Each label keeps its best features so far. Negating their effects sorts the largest first.
  using Candidate = std::tuple<double, std::size_t, bool>;  // −effect, feature, is rising
  std::vector<std::vector<Candidate>> best(labels);
  for (std::size_t i = 0; i < info.features.size(); ++i) {
    if (role && info.features[i].role != role) continue;
    if (info.features[i].role == FeatureRole::kDimension || info.features[i].name.empty()) continue;

    // A low number can favour a class too. With a single output, that would only repeat the high
    // number in the list of the other label.
    const bool counts_both_ways = outputs > 1 && all.find_number_column(i) != nullptr;
    const auto row = all.row(i);
    for (std::size_t label = 0; label < labels; ++label) {
      // With a single output, negative effects favour the second label.
      const double signed_effect = label < outputs ? row[label] : -row[0];
      const double effect = counts_both_ways ? std::abs(signed_effect) : signed_effect;
      std::vector<Candidate>& kept = best[label];
      const double effect_to_beat = kept.size() < per_label ? 0.0 : -std::get<0>(kept.back());
      if (!(effect > effect_to_beat)) continue;

      const Candidate candidate{-effect, i, signed_effect > 0.0};
      kept.insert(std::ranges::upper_bound(kept, candidate), candidate);
      if (kept.size() > per_label) kept.pop_back();
    }
  }

  std::vector<FeatureImportance> effects;
  for (std::size_t label = 0; label < labels; ++label) {
    for (const auto& [negated_effect, i, is_rising] : best[label]) {
      effects.push_back({.name = name_effect(all, info, i, is_rising),
                         .label = output_name(model, label, info),
                         .effect = -negated_effect});
    }
  }
  return effects;
}

/// Returns the line above the features that favour `label`, or above the columns if it is empty.
std::string format_importance_heading(const std::string& label, bool is_regression) {
  if (label.empty()) return "what matters most:\n";

  std::string outcome = '"' + label + '"';
  if (is_regression) outcome = label == "more" ? "a higher value" : "a lower value";
  return "what predicts " + outcome + " (weight times spread):\n";
}

}  // namespace

FeatureInfo make_feature_info(const LinearModel& model, const HashedNames& names) {
  if (!model.recipe) return {.classes = model.class_names};
  return {.features = describe_features(*model.recipe, model.feature, names),
          .classes = model.recipe->classes};
}

std::vector<FeatureImportance> rank_features(const LinearModel& model, const FeatureInfo& info) {
  constexpr std::size_t kMaxListedShares = 10;
  constexpr double kMinListedShare = 0.005;

  // In a very wide table, the measured columns have only a small part of the total.
  double measured = 0.0;
  for (const ColumnShare& column : model.column_shares) measured += column.share;

  std::vector<FeatureImportance> effects;
  for (const ColumnShare& column : model.column_shares) {
    if (effects.size() == kMaxListedShares || column.share < kMinListedShare * measured) break;
    effects.push_back({.name = to_display_name(column.name), .effect = column.share});
  }

  const std::size_t labels = count_effect_labels(model);
  const std::size_t per_label =
      std::clamp(kMaxListedFeatures / labels, kMinFeaturesPerLabel, kMaxFeaturesPerLabel);
  const std::size_t listed_labels =
      std::min(labels, (kMaxListedFeatures + per_label - 1) / per_label);
  std::ranges::move(list_largest_effects(model, info, listed_labels, per_label, std::nullopt),
                    std::back_inserter(effects));
  return effects;
}

std::vector<FeatureImportance> rank_words(const LinearModel& model, const FeatureInfo& info) {
  if (std::ranges::count(info.features, FeatureRole::kWord, &FeatureDescription::role) == 0) {
    return {};
  }
  const std::size_t labels = std::min(count_effect_labels(model), kMaxLabelsWithWords);
  return list_largest_effects(model, info, labels, kMaxFeaturesPerLabel, FeatureRole::kWord);
}

std::string shorten_name(std::string_view name) {
  constexpr int kMaxCharacters = 100;
  const std::string start = fmt::format("{:.{}}", name, kMaxCharacters);
  return start.size() < name.size() ? start + "…" : start;
}

std::string format_feature_importance(std::span<const FeatureImportance> effects,
                                      bool is_regression) {
  const auto is_large = [](const FeatureImportance& effect) { return effect.effect >= 1000.0; };
  const int decimals = std::ranges::any_of(effects, is_large) ? 0 : 4;

  std::string text;
  const std::string* label = nullptr;
  for (const FeatureImportance& effect : effects) {
    if (label == nullptr || effect.label != *label) {
      label = &effect.label;
      text += format_importance_heading(*label, is_regression);
    }

    // An entry without a label is a whole column, whose effect is its share.
    const std::string name = shorten_name(effect.name);
    text += label->empty() ? fmt::format("{:7.0f} %  {}\n", 100.0 * effect.effect, name)
                           : fmt::format("{:9.{}f}  {}\n", effect.effect, decimals, name);
  }
  return text.empty() ? text
                      : text + "each effect assumes that the other columns and words stay fixed\n";
}

}  // namespace hogwild::sgd
