#include "sgd/model/feature_importance.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <cmath>
#include <cstddef>
#include <cstdint>
#include <map>
#include <utility>

#include "sgd/base/decimal.hpp"
#include "sgd/model/term_layout.hpp"
#include "sgd/table/csv/csv_reader.hpp"
#include "sgd/table/features/feature_names.hpp"

namespace hogwild::sgd {
namespace {

/// These limits make the table fit on one screen.
constexpr std::size_t kMaxListedFeatures = 20;
constexpr std::size_t kMaxFeaturesPerLabel = 10;
constexpr std::size_t kMinFeaturesPerLabel = 3;

/// Returns `name` with control characters replaced by spaces, and an empty category marked.
std::string to_display_name(std::string_view name) {
  std::string text(name);
  if (name.ends_with('=')) text += "(empty)";
  std::ranges::replace_if(
      text, [](char c) { return static_cast<unsigned char>(c) < ' ' || c == '\x7f'; }, ' ');
  return text;
}

/// Returns the name of label index `label`. Regression has the two labels "more" and "less".
std::string output_name(const LinearModel& model, std::size_t label, const FeatureInfo& info) {
  if (model.is_regression()) return label == 0 ? "more" : "less";
  return format_label(model.labels[label], info.classes);
}

/// Holds the effect (weight times spread) of each named feature on each output. A category's weight
/// is taken relative to the mean of its column; otherwise all categories could favour one label.
class EffectMatrix {
 public:
  /// `model` and `info` must outlive this object.
  EffectMatrix(const LinearModel& model, const FeatureInfo& info)
      : info_(info),
        recipe_(model.recipe.get()),
        outputs_(model.output_count()),
        effects_(info.features.size() * outputs_) {
    if (info.spread.empty()) return;
    std::copy_n(model.weight.data(), effects_.size(), effects_.data());
    if (!model.term_means.empty()) add_effects_of_pairs(model);
    centre_categories();
    const std::vector<double> spreads = cap_word_spreads();
    for (std::size_t i = 0; i < info.features.size(); ++i) {
      for (std::size_t k = i * outputs_; k < (i + 1) * outputs_; ++k) {
        effects_[k] = has_effect(i) ? effects_[k] * spreads[i] : 0.0;
      }
    }
  }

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
  [[nodiscard]] std::span<const double> row(std::size_t i) const {
    return std::span(effects_).subspan(i * outputs_, outputs_);
  }

  /// Returns the name of feature `i`. That of a number says whether it `is_rising`.
  [[nodiscard]] std::string name(std::size_t i, bool is_rising) const {
    const Column* const column = find_number_column(i);
    const std::string name = to_display_name(info_.features[i].name);
    return column == nullptr ? name : fmt::format("{} {}", column->name_direction(is_rising), name);
  }

 private:
  /// Adds the average effects of each pair to the features of its columns, as far as these have the
  /// same levels. The weight of a category alone may even have the wrong sign.
  void add_effects_of_pairs(const LinearModel& model) {
    const TermLayout layout(*recipe_);
    for (std::size_t i = 0; i < info_.features.size(); ++i) {
      if (model.feature[i] >= layout.features().first_cell) break;
      const auto [kind, lane, column, position] = layout.locate(model.feature[i]);
      if (kind != FeatureOrigin::Kind::kNumber && kind != FeatureOrigin::Kind::kIndicator) continue;

      for (const CrossTable& table : layout.tables()) {
        if (!table.is_pair()) continue;
        for (const TableSide& side : table.sides) {
          if (side.column() != column || side.lane != lane || side.factor->has_points()) continue;
          const SideLevel level = side.find_level({.position = static_cast<double>(position)});
          for (std::size_t c = 0; c < outputs_; ++c) {
            effects_[i * outputs_ + c] +=
                model.term_means[side.level_slot(level.index) * outputs_ + c];
          }
        }
      }
    }
  }

  void centre_categories() {
    std::map<std::optional<std::uint32_t>, std::vector<std::size_t>> categories;
    for (std::size_t i = 0; i < info_.features.size(); ++i) {
      const auto& [name, role, term] = info_.features[i];
      if (role == FeatureRole::kCategory) categories[term].push_back(i);
    }
    for (const auto& [column, features] : categories) {
      for (std::size_t c = 0; c < outputs_; ++c) {
        double sum = 0.0;
        double rows = 0.0;
        for (const std::size_t i : features) {
          sum += info_.frequency[i] * effects_[i * outputs_ + c];
          rows += info_.frequency[i];
        }
        for (const std::size_t i : features) {
          effects_[i * outputs_ + c] -= sum / std::max(1.0, rows);
        }
      }
    }
  }

  /// Returns the spread of each feature, but for words at most that of the 200th most frequent word
  /// of their text. "the" moves many scores a little, but a reader wants the words that say most.
  [[nodiscard]] std::vector<double> cap_word_spreads() const {
    constexpr std::size_t kCappedWords = 200;
    std::vector<double> spreads = info_.spread;
    std::map<std::optional<std::uint32_t>, std::vector<double*>> words;
    for (std::size_t i = 0; i < info_.features.size(); ++i) {
      const auto& [name, role, term] = info_.features[i];
      if (role == FeatureRole::kWord && !name.empty()) words[term].push_back(spreads.data() + i);
    }
    for (auto& [column, text] : words) {
      const auto last =
          text.begin() + static_cast<std::ptrdiff_t>(std::min(kCappedWords, text.size() / 20));
      std::ranges::nth_element(text, last,
                               [](const double* a, const double* b) { return *a > *b; });
      for (auto word = text.begin(); word != last; ++word) **word = **last;
    }
    return spreads;
  }

  const FeatureInfo& info_;
  const Recipe* recipe_;
  std::size_t outputs_;
  std::vector<double> effects_;  ///< (features, outputs)
};

/// Returns the sum that `line` describes, for each output of `model`.
std::vector<double> compute_scores(const LinearModel& model, const ScoreLine& line) {
  const std::size_t outputs = model.output_count();
  std::vector<double> scores(outputs);
  for (const auto [feature, value] : line.parts) {
    const auto found = std::ranges::equal_range(model.feature, feature);
    const auto row = static_cast<std::size_t>(found.begin() - model.feature.begin());
    for (std::size_t c = 0; c < outputs && !found.empty(); ++c) {
      scores[c] += value * model.weight[row * outputs + c];
    }
  }
  return scores;
}

/// Returns the features with the largest effects on each label, only of `role` if that is set.
std::vector<FeatureImportance> list_largest_effects(const LinearModel& model,
                                                    const FeatureInfo& info,
                                                    std::optional<FeatureRole> role) {
  const std::size_t outputs = model.output_count();
  const std::size_t labels = model.is_regression() ? 2 : model.labels.size();
  const std::size_t per_label =
      std::clamp(kMaxListedFeatures / labels, kMinFeaturesPerLabel, kMaxFeaturesPerLabel);
  const EffectMatrix all(model, info);
  std::vector<FeatureImportance> effects;
  for (std::size_t label = 0; label < labels && effects.size() < kMaxListedFeatures; ++label) {
    // With a single output, negative effects favour the second label.
    const double sign = label < outputs ? 1.0 : -1.0;
    const auto signed_effect = [&](std::size_t i) {
      return sign * all.row(i)[label < outputs ? label : 0];
    };
    std::vector<std::pair<double, std::size_t>> found;
    for (std::size_t i = 0; i < info.features.size(); ++i) {
      if (role && info.features[i].role != role) continue;
      // A low number can speak for a class. With a single output, the other list says so already.
      const bool counts_both_ways = outputs > 1 && all.find_number_column(i) != nullptr;
      const double effect = counts_both_ways ? std::abs(signed_effect(i)) : signed_effect(i);
      if (effect > 0.0 && !info.features[i].name.empty()) found.emplace_back(-effect, i);
    }
    const std::size_t count = std::min(per_label, found.size());
    std::partial_sort(found.begin(), found.begin() + static_cast<std::ptrdiff_t>(count),
                      found.end());
    for (const auto& [effect, i] : std::span(found).first(count)) {
      effects.push_back({.name = all.name(i, signed_effect(i) > 0.0),
                         .label = output_name(model, label, info),
                         .effect = -effect});
    }
  }
  return effects;
}

}  // namespace

FeatureInfo make_feature_info(const LinearModel& model, const HashedNames& names) {
  if (!model.recipe) return {.classes = model.class_names};
  return {.features = describe_features(*model.recipe, model.feature, names),
          .classes = model.recipe->classes};
}

std::string to_weights_csv(const LinearModel& model, const FeatureInfo& info) {
  const std::size_t outputs = model.output_count();
  const bool is_named = !info.features.empty();
  std::string out = is_named       ? "id,weight,name,label,effect,mean,deviation\n"
                    : outputs == 1 ? "id,weight\n"
                                   : "id,weight,label\n";
  // Growing would double the memory.
  const std::size_t typical_line_bytes = is_named ? 72 : 36;
  out.reserve(typical_line_bytes * model.nonzero_weights());
  std::vector<std::string> label_fields(outputs);
  if (is_named || outputs > 1) {
    for (std::size_t c = 0; c < outputs; ++c) {
      append_field(escape_formula(output_name(model, c, info)), label_fields[c] += ',');
    }
  }
  const auto append_lines = [&](std::optional<std::uint32_t> id, const double* weight,
                                std::string_view name, const double* effect, const Column* number) {
    for (std::size_t c = 0; c < outputs; ++c) {
      if (id && weight[c] == 0.0 && number == nullptr) continue;
      if (id) append_number(*id, out);
      append_number(weight[c], out += ',');
      if (is_named) append_field(escape_formula(name), out += ',');
      out += label_fields[c];
      if (is_named) out += ',';
      if (effect != nullptr) append_number(effect[c], out);
      if (number != nullptr) {
        append_number(number->scale()->mean, out += ',');
        append_number(number->scale()->divisor(), out += ',');
      }
      out += is_named && number == nullptr ? ",,\n" : "\n";
    }
  };
  if (!model.intercept.empty()) append_lines(0, model.intercept.data(), {}, nullptr, nullptr);
  if (!is_named) {
    for (std::size_t i = 0; i < model.feature.size(); ++i) {
      append_lines(model.feature[i] + 1, &model.weight[i * outputs], {}, nullptr, nullptr);
    }
    return out;
  }
  const EffectMatrix effects(model, info);
  std::vector<std::pair<double, std::size_t>> order;
  for (std::size_t i = 0; i < model.feature.size(); ++i) {
    double largest = 0.0;
    for (const double effect : effects.row(i)) largest = std::max(largest, std::abs(effect));
    order.emplace_back(-largest, i);
  }
  std::stable_sort(order.begin(), order.end());
  for (const auto& [negated_effect, i] : order) {
    if (info.features[i].role == FeatureRole::kCurve) continue;
    append_lines(model.feature[i] + 1, &model.weight[i * outputs], info.features[i].name,
                 effects.has_effect(i) ? effects.row(i).data() : nullptr,
                 effects.find_number_column(i));
  }
  if (!model.recipe) return out;
  // Crosses and curves need the mean and the deviation of a number, even if it has no weight.
  const std::vector<double> zeros(outputs);
  const std::vector<const Column*> numbers = list_number_columns(model.recipe);
  for (std::uint32_t feature = 0; feature < numbers.size(); ++feature) {
    if (!std::ranges::binary_search(model.feature, feature)) {
      append_lines(feature + 1, zeros.data(), numbers[feature]->name,
                   info.spread.empty() ? nullptr : zeros.data(), numbers[feature]);
    }
  }
  const TermLayout layout(*model.recipe);
  for (std::size_t i = 0; i < model.recipe->columns.size(); ++i) {
    const Column& column = model.recipe->columns[i];
    if (!model.term_means.empty() && averages_unseen_categories(column)) {
      append_lines(std::nullopt, &model.term_means[layout.first_slot(i) * outputs],
                   column.name + "@unseen", nullptr, nullptr);
    }
    for (const ScoreLine& line : column.list_score_lines(layout.features().columns[i])) {
      append_lines(std::nullopt, compute_scores(model, line).data(), column.name + line.suffix,
                   nullptr, nullptr);
    }
  }
  return out;
}

std::size_t count_unnamed_features(const LinearModel& model) {
  if (!model.recipe) return 0;
  const std::uint32_t first_hashed = FeatureLayout(*model.recipe).first_hashed;
  return static_cast<std::size_t>(model.feature.end() -
                                  std::ranges::lower_bound(model.feature, first_hashed));
}

std::vector<FeatureImportance> rank_features(const LinearModel& model, const FeatureInfo& info) {
  constexpr std::size_t kMaxListedShares = 10;
  constexpr double kMinListedShare = 0.005;
  std::vector<FeatureImportance> effects;
  for (const ColumnShare& column : model.column_shares) {
    if (effects.size() == kMaxListedShares || column.share < kMinListedShare) break;
    effects.push_back({.name = to_display_name(column.name), .effect = column.share});
  }

  std::ranges::move(list_largest_effects(model, info, std::nullopt), std::back_inserter(effects));
  return effects;
}

std::vector<FeatureImportance> rank_words(const LinearModel& model, const FeatureInfo& info) {
  if (std::ranges::count(info.features, FeatureRole::kWord, &FeatureDescription::role) == 0) {
    return {};
  }
  return list_largest_effects(model, info, FeatureRole::kWord);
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
      const std::string outcome = !is_regression     ? '"' + *label + '"'
                                  : *label == "more" ? "a higher value"
                                                     : "a lower value";
      text += label->empty() ? "what matters most:\n"
                             : "what predicts " + outcome + " (weight times spread):\n";
    }
    const std::string name = shorten_name(effect.name);
    text += label->empty() ? fmt::format("{:7.0f} %  {}\n", 100.0 * effect.effect, name)
                           : fmt::format("{:9.{}f}  {}\n", effect.effect, decimals, name);
  }
  return text.empty() ? text : text + "each effect holds with the other columns and words fixed\n";
}

}  // namespace hogwild::sgd
