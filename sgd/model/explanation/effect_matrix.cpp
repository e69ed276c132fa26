#include "sgd/model/explanation/effect_matrix.hpp"

#include <algorithm>

#include "sgd/model/term_layout.hpp"

namespace hogwild::sgd {

OutputRow expand_weights(const LinearModel& model, std::size_t i) {
  OutputRow weights(model.output_count(), boost::container::default_init);
  model.expand_row(i, {weights.data(), weights.size()});
  return weights;
}

std::string output_name(const LinearModel& model, std::size_t label, const FeatureInfo& info) {
  if (model.is_regression()) return label == 0 ? "more" : "less";
  return format_label(model.labels[label], info.classes);
}

EffectMatrix::EffectMatrix(const LinearModel& model, const FeatureInfo& info)
    : model_(model), info_(info) {
  if (info.spread.empty()) return;

  if (!model.term_means.empty()) find_effects_of_pairs();
  average_categories();
  spreads_ = cap_word_spreads();
}

OutputRow EffectMatrix::row(std::size_t i) const {
  OutputRow effects = has_effect(i) ? add_effects_of_pairs(i) : OutputRow(outputs_, 0.0);
  if (!has_effect(i)) return effects;

  if (info_.features[i].role == FeatureRole::kCategory) {
    const std::vector<double>& means = category_means_.at(info_.features[i].term);
    for (std::size_t c = 0; c < outputs_; ++c) effects[c] -= means[c];
  }
  const double spread = spreads_[i];
  for (double& effect : effects) effect *= spread;
  return effects;
}

/// Returns the weights of feature `i` plus its average effects in the crosses of two columns
/// (pairs). For example, if all features of city × plan with city=Rome raise the score, that
/// common part is added to the effect of city=Rome, whose weight alone may even have the wrong
/// sign.
OutputRow EffectMatrix::add_effects_of_pairs(std::size_t i) const {
  OutputRow effects = expand_weights(model_, i);
  const auto [first, last] = pair_slots_.equal_range(i);
  for (auto pair = first; pair != last; ++pair) {
    const double* const means = &model_.term_means[pair->second * outputs_];
    for (std::size_t c = 0; c < outputs_; ++c) effects[c] += means[c];
  }
  return effects;
}

/// Sets `pair_slots_` for each number and category.
void EffectMatrix::find_effects_of_pairs() {
  const TermLayout layout(*recipe_);
  for (std::size_t i = 0; i < info_.features.size(); ++i) {
    // The ids ascend, and from `first_cell` on, all belong to crosses or are hashed.
    if (model_.feature[i] >= layout.features().first_cell) break;

    // `position` says which category of `column` the feature indicates. `lane` is the part of a
    // date, such as its weekday, and is 0 for other columns.
    const auto [kind, lane, column, position] = layout.locate(model_.feature[i]);
    if (kind != FeatureOrigin::Kind::kNumber && kind != FeatureOrigin::Kind::kIndicator) continue;

    // Find the pairs that have this column as one of their two sides.
    for (const CrossTable& table : layout.tables()) {
      if (!table.is_pair()) continue;
      for (const TableSide& side : table.sides) {
        const bool is_own_side = side.column() == column && side.lane == lane;
        // The bins of a number correspond to no single feature of its column.
        if (!is_own_side || side.factor->has_points()) continue;

        // Training has stored the average effect of each category (level) of the side in a row of
        // `term_means`. A plain number has a single level, whose effect is its slope.
        const SideLevel level = side.find_level({.position = static_cast<double>(position)});
        pair_slots_.emplace(i, side.level_slot(level.index));
      }
    }
  }
}

/// Sets `category_means_` to the mean effect of each column's categories, Σ frequency·effect.
void EffectMatrix::average_categories() {
  std::map<std::optional<std::uint32_t>, double> total_frequencies;
  for (std::size_t i = 0; i < info_.features.size(); ++i) {
    const auto& [name, role, term] = info_.features[i];
    if (role != FeatureRole::kCategory) continue;

    const OutputRow effects = add_effects_of_pairs(i);
    std::vector<double>& sums = category_means_[term];
    sums.resize(outputs_);
    for (std::size_t c = 0; c < outputs_; ++c) sums[c] += info_.frequency[i] * effects[c];
    total_frequencies[term] += info_.frequency[i];
  }

  // The frequencies add up to less than 1 if some categories have no weight, and count as 0.
  for (auto& [term, sums] : category_means_) {
    const double divisor = std::max(1.0, total_frequencies[term]);
    for (double& sum : sums) sum /= divisor;
  }
}

/// Returns the spread of each feature. A word's spread is capped at the spread of the 200th most
/// frequent word in its column. A word such as "the" changes many scores slightly, but readers
/// want to see the most informative words.
std::vector<double> EffectMatrix::cap_word_spreads() const {
  constexpr std::size_t kCappedWords = 200;
  std::vector<double> spreads = info_.spread;

  // Group the spreads of the words by their text column.
  std::map<std::optional<std::uint32_t>, std::vector<double*>> words;
  for (std::size_t i = 0; i < info_.features.size(); ++i) {
    const auto& [name, role, term] = info_.features[i];
    if (role == FeatureRole::kWord && !name.empty()) words[term].push_back(spreads.data() + i);
  }

  for (auto& [column, word_spreads] : words) {
    // In a small vocabulary, cap only the most frequent twentieth.
    const std::size_t capped = std::min(kCappedWords, word_spreads.size() / 20);
    std::ranges::nth_element(word_spreads,
                             word_spreads.begin() + static_cast<std::ptrdiff_t>(capped),
                             [](const double* a, const double* b) { return *a > *b; });
    const double cap = *word_spreads[capped];
    for (std::size_t i = 0; i < capped; ++i) *word_spreads[i] = cap;
  }
  return spreads;
}

}  // namespace hogwild::sgd
