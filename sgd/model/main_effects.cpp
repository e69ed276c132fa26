#include "sgd/model/main_effects.hpp"

#include <fmt/format.h>

#include <Eigen/Core>
#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <numeric>
#include <unordered_map>
#include <utility>

#include "sgd/data/csv.hpp"
#include "sgd/data/decimal.hpp"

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

/// What positive weights of the label's column speak for.
std::string spoken_for(const LinearModel& model, std::size_t label, const FeatureNotes& notes) {
  if (model.is_numeric()) return label == 0 ? "more" : "less";
  return label_text(model.labels[label], notes.classes);
}

/// The effect of each weight of a feature with a name: weight times spread. A category is compared
/// with the average of its column; otherwise all of them could predict one label.
class Effects {
 public:
  using Matrix = Eigen::Array<double, Eigen::Dynamic, Eigen::Dynamic, Eigen::RowMajor>;

  /// `notes` must outlive it.
  Effects(const LinearModel& model, const FeatureNotes& notes)
      : notes_(notes),
        effects_(Matrix::Map(model.weight.data(), std::ssize(notes.name), model.column_count())) {
    std::unordered_map<std::string_view, const RecipeColumn*> by_name;
    for (const RecipeColumn& column : notes.columns) by_name.emplace(column.name, &column);
    std::map<const RecipeColumn*, std::vector<Eigen::Index>> categories;
    // Features are called `COLUMN`, `COLUMN=VALUE` or `COLUMN:word`.
    for (const std::string_view name : notes.name) {
      auto found = by_name.find(name);
      for (std::size_t end = name.find_first_of("=:"); found == by_name.end() && end != name.npos;
           end = name.find_first_of("=:", end + 1)) {
        found = by_name.find(name.substr(0, end));
      }
      const RecipeColumn* const column = found == by_name.end() ? nullptr : found->second;
      if (column != nullptr && column->kind == ColumnKind::kCategorical)
        categories[column].push_back(std::ssize(column_));
      column_.push_back(column);
    }
    const auto share = Eigen::ArrayXd::Map(notes.share.data(), std::ssize(notes.share));
    for (const auto& [column, features] : categories) {
      Matrix sum = Matrix::Zero(1, effects_.cols());
      double rows = 0.0;
      for (const Eigen::Index i : features) {
        sum += share[i] * effects_.row(i);
        rows += share[i];
      }
      for (const Eigen::Index i : features) effects_.row(i) -= sum / std::max(1.0, rows);
    }
    effects_.colwise() *= Eigen::ArrayXd::Map(notes.spread.data(), effects_.rows());
  }

  /// Of feature `i`, one per column of the model.
  [[nodiscard]] auto of(std::size_t i) const { return effects_.row(static_cast<Eigen::Index>(i)); }

  [[nodiscard]] std::string name(std::size_t i) const {
    const RecipeColumn* const column = column_[i];
    const std::string name = shown_name(notes_.name[i]);
    if (column == nullptr || !column->is_number() || notes_.name[i] != column->name) return name;
    return (column->kind == ColumnKind::kDate ? "later " : "higher ") + name;
  }

  /// The columns of the table that matter most; nothing unless there are several.
  [[nodiscard]] std::vector<MainEffect> columns() const {
    constexpr double kLeastShown = 0.005;
    if (notes_.columns.size() < 2) return {};
    std::vector<MainEffect> shares;
    for (const auto& column : notes_.columns) shares.push_back({.name = shown_name(column.name)});
    double total = 0.0;
    for (std::size_t i = 0; i < column_.size(); ++i) {
      if (column_[i] == nullptr) continue;
      shares.begin()[column_[i] - notes_.columns.data()].effect += of(i).square().sum();
      total += of(i).square().sum();
    }
    std::ranges::stable_sort(shares, std::ranges::greater{}, &MainEffect::effect);
    for (MainEffect& share : shares) share.effect /= total;
    std::erase_if(shares, [](const MainEffect& share) { return !(share.effect >= kLeastShown); });
    shares.resize(std::min(shares.size(), kMostOfLabel));
    return shares;
  }

 private:
  const FeatureNotes& notes_;
  Matrix effects_;
  std::vector<const RecipeColumn*> column_;  ///< of the table, for each feature; perhaps null
};

}  // namespace

std::string to_weights_csv(const LinearModel& model, const FeatureNotes& notes) {
  const std::size_t columns = model.column_count();
  const bool is_named = !notes.name.empty();
  std::string out = is_named       ? "id,weight,name,label,effect\n"
                    : columns == 1 ? "id,weight\n"
                                   : "id,weight,label\n";
  const auto append_lines = [&](std::uint32_t id, const double* weight, std::string_view name,
                                const double* effect) {
    for (std::size_t c = 0; c < columns; ++c) {
      if (weight[c] == 0.0) continue;
      append_number(id, out);
      append_number(weight[c], out += ',');
      if (is_named) append_field(name, out += ',');
      if (is_named || columns > 1) append_field(spoken_for(model, c, notes), out += ',');
      if (is_named) out += ',';
      if (effect != nullptr) append_number(effect[c], out);
      out += '\n';
    }
  };
  if (!model.intercept.empty()) append_lines(0, model.intercept.data(), {}, nullptr);
  std::vector<std::size_t> order(model.feature.size());
  std::iota(order.begin(), order.end(), std::size_t{0});
  const Effects effects(model, notes);
  const auto largest_effect = [&](std::size_t i) { return effects.of(i).abs().maxCoeff(); };
  if (is_named) std::ranges::stable_sort(order, std::ranges::greater(), largest_effect);
  for (const std::size_t i : order) {
    append_lines(model.feature[i] + 1, &model.weight[i * columns], is_named ? notes.name[i] : "",
                 is_named ? effects.of(i).data() : nullptr);
  }
  return out;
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
      const double effect = sign * all.of(i).data()[label < columns ? label : 0];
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
  const int decimals = std::ranges::any_of(effects, is_large) ? 0 : 4;
  std::string text;
  const std::string* label = nullptr;
  for (const MainEffect& effect : effects) {
    if (label == nullptr || effect.label != *label) {
      label = &effect.label;
      text += label->empty() ? "what matters most:\n"
                             : "what predicts \"" + *label + "\" (weight times spread):\n";
    }
    text += label->empty() ? fmt::format("{:7.0f} %  {}\n", 100.0 * effect.effect, effect.name)
                           : fmt::format("{:9.{}f}  {}\n", effect.effect, decimals, effect.name);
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
  return text + fmt::format(
                    "column \"{0}\" alone gives nearly every answer; if it is not known in time, "
                    "leave it out with --columns '{0}=ignored'\n",
                    name);
}

}  // namespace hogwild::sgd
