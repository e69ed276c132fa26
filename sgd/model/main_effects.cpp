#include "sgd/model/main_effects.hpp"

#include <algorithm>
#include <cstdio>
#include <functional>
#include <unordered_map>
#include <utility>

namespace hogwild::sgd {
namespace {

/// Lines that fit a screen.
constexpr std::size_t kMostEffects = 20;
constexpr std::size_t kMostOfLabel = 10;
constexpr std::size_t kFewestOfLabel = 3;

/// On one line.
std::string shown_name(std::string_view name) {
  std::string text(name);
  if (name.ends_with('=')) text += "(empty)";
  std::ranges::replace_if(
      text, [](char c) { return static_cast<unsigned char>(c) < ' ' || c == '\x7f'; }, ' ');
  return text;
}

/// The effects of a model's features: weight times spread, where the weight of a category is the
/// one less the average of its column over the rows.
class Effects {
 public:
  /// Both must outlive it.
  Effects(const LinearModel& model, const FeatureNotes& notes)
      : model_(model), notes_(notes), labels_(model.column_count()) {
    find_columns();
    find_averages();
  }

  /// Of feature `i` on the model's column for a label.
  [[nodiscard]] double of(std::size_t i, std::size_t label) const {
    double weight = model_.weight[i * labels_ + label];
    if (is_category(i)) weight -= average_[column_[i] * labels_ + label];
    return weight * notes_.spread[i];
  }

  [[nodiscard]] std::string name(std::size_t i) const {
    const std::string name = shown_name(notes_.name[i]);
    if (column_[i] == kNoColumn) return name;
    const RecipeColumn& column = notes_.columns[column_[i]];
    if (!column.is_number() || notes_.name[i] != column.name) return name;
    return (column.kind == ColumnKind::kDate ? "later " : "higher ") + name;
  }

  /// The columns of the table that matter most; nothing unless there are several.
  [[nodiscard]] std::vector<MainEffect> columns() const {
    constexpr double kLeastShown = 0.005;
    if (notes_.columns.size() < 2) return {};
    std::vector<MainEffect> shares;
    for (const auto& column : notes_.columns) shares.push_back({.name = shown_name(column.name)});
    double total = 0.0;
    for (std::size_t i = 0; i < column_.size(); ++i) {
      if (column_[i] == kNoColumn) continue;
      for (std::size_t label = 0; label < labels_; ++label) {
        const double effect = of(i, label);
        shares[column_[i]].effect += effect * effect;
        total += effect * effect;
      }
    }
    std::ranges::stable_sort(shares, std::ranges::greater{}, &MainEffect::effect);
    for (MainEffect& share : shares) share.effect /= total;
    std::erase_if(shares, [](const MainEffect& share) { return !(share.effect >= kLeastShown); });
    if (shares.size() > kMostOfLabel) shares.resize(kMostOfLabel);
    return shares;
  }

 private:
  static constexpr std::size_t kNoColumn = static_cast<std::size_t>(-1);

  [[nodiscard]] bool is_category(std::size_t i) const {
    return column_[i] != kNoColumn && notes_.columns[column_[i]].kind == ColumnKind::kCategorical;
  }

  /// Features are called `COLUMN`, `COLUMN=VALUE` or `COLUMN:word`.
  void find_columns() {
    std::unordered_map<std::string_view, std::size_t> places;
    for (std::size_t i = 0; i < notes_.columns.size(); ++i) {
      places.emplace(notes_.columns[i].name, i);
    }
    for (const std::string_view name : notes_.name) {
      auto found = places.find(name);
      for (std::size_t end = name.find_first_of("=:"); found == places.end() && end != name.npos;
           end = name.find_first_of("=:", end + 1)) {
        found = places.find(name.substr(0, end));
      }
      column_.push_back(found == places.end() ? kNoColumn : found->second);
    }
  }

  void find_averages() {
    average_.resize(notes_.columns.size() * labels_);
    std::vector<double> rows(notes_.columns.size());
    for (std::size_t i = 0; i < column_.size(); ++i) {
      if (!is_category(i)) continue;
      rows[column_[i]] += notes_.share[i];
      for (std::size_t label = 0; label < labels_; ++label) {
        average_[column_[i] * labels_ + label] +=
            notes_.share[i] * model_.weight[i * labels_ + label];
      }
    }
    for (std::size_t at = 0; at < average_.size(); ++at)
      average_[at] /= std::max(1.0, rows[at / labels_]);
  }

  const LinearModel& model_;
  const FeatureNotes& notes_;
  std::size_t labels_;                 ///< columns of the model
  std::vector<std::size_t> column_{};  ///< of the table, one a feature
  std::vector<double> average_{};      ///< of weights, for each column of the table and the model
};

}  // namespace

std::vector<double> effects_of(const LinearModel& model, const FeatureNotes& notes) {
  const Effects all(model, notes);
  std::vector<double> effects;
  for (std::size_t i = 0; i < notes.name.size(); ++i) {
    for (std::size_t c = 0; c < model.column_count(); ++c) effects.push_back(all.of(i, c));
  }
  return effects;
}

std::vector<MainEffect> main_effects(const LinearModel& model, const FeatureNotes& notes) {
  const std::size_t columns = model.column_count();
  const std::size_t labels = model.is_numeric() ? 2 : model.labels.size();
  const std::size_t each = std::clamp(kMostEffects / labels, kFewestOfLabel, kMostOfLabel);
  const Effects all(model, notes);
  std::vector<MainEffect> effects = all.columns();
  std::size_t shown = 0;
  for (std::size_t label = 0; label < labels && shown < kMostEffects; ++label) {
    // The second of two classes has what speaks against the first one.
    const double sign = label < columns ? 1.0 : -1.0;
    std::vector<std::pair<double, std::size_t>> found;
    for (std::size_t i = 0; i < notes.name.size(); ++i) {
      const double effect = sign * all.of(i, label < columns ? label : 0);
      if (effect > 0.0 && !notes.name[i].empty()) found.emplace_back(-effect, i);
    }
    const std::size_t count = std::min(each, found.size());
    std::partial_sort(found.begin(), found.begin() + static_cast<std::ptrdiff_t>(count),
                      found.end());
    for (const auto& [effect, i] : std::span(found).first(count)) {
      effects.push_back(
          {.name = all.name(i), .label = spoken_for(model, label, notes), .effect = -effect});
    }
    shown += count;
  }
  return effects;
}

std::string effects_text(std::span<const MainEffect> effects, double errors_left) {
  const auto is_large = [](const MainEffect& effect) { return effect.effect >= 1000.0; };
  const char* const form = std::ranges::any_of(effects, is_large) ? "%9.0f  " : "%9.4f  ";
  std::string text;
  const std::string* label = nullptr;
  for (const MainEffect& effect : effects) {
    if (label == nullptr || effect.label != *label) {
      label = &effect.label;
      text += label->empty() ? "what matters most:\n"
                             : "what predicts \"" + *label + "\" (weight times spread):\n";
    }
    char number[32];
    std::snprintf(number, sizeof number, label->empty() ? "%7.0f %%  " : form,
                  label->empty() ? 100.0 * effect.effect : effect.effect);
    text += number + effect.name + '\n';
  }
  constexpr double kSuspicious = 0.02;
  constexpr double kAlone = 0.8;
  if (!(errors_left < kSuspicious) || effects.empty() || !effects.front().label.empty() ||
      effects.front().effect < kAlone) {
    return text;
  }
  const std::string& name = effects.front().name;
  // Texts are what models are made for.
  const auto is_word = [&](const MainEffect& effect) {
    return effect.name.starts_with(name + ':');
  };
  if (std::ranges::any_of(effects, is_word)) return text;
  return text + "column \"" + name +
         "\" alone gives nearly every answer; if it is not known in time, leave it out with "
         "--columns '" +
         name + "=ignored'\n";
}

}  // namespace hogwild::sgd
