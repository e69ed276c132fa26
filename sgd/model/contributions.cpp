#include "sgd/model/contributions.hpp"

#include <cmath>
#include <set>
#include <utility>

#include "sgd/data/features/recipe.hpp"

namespace hogwild::sgd {

std::expected<void, std::string> validate_contribution_support(const LinearModel& model) {
  if (model.recipe) return {};
  return std::unexpected(
      "contributions need a model of a table or of text; in this model, each feature contributes "
      "its value times its weight, which hogwild export lists");
}

ScoreSplitter::ScoreSplitter(const LinearModel& model, const FeatureIndex& index)
    : model_(model), index_(index) {
  if (!model.recipe) return;
  const Recipe& recipe = *model.recipe;
  std::set<std::string> taken;
  const auto add_name = [&](std::string name) {
    while (!taken.insert(name).second) name += '_';
    names_.push_back(std::move(name));
  };
  for (std::size_t term = 0; term < recipe.term_count(); ++term) {
    if (term < recipe.columns.size() && !recipe.columns[term].traits().has_features()) continue;
    terms_.push_back(term);
    add_name(recipe.format == InputFormat::kText ? "text" : recipe.term_name(term));
  }
  if (recipe.has_column(&ColumnTraits::needs_counts)) add_name("exposure");
  add_name("intercept");
}

void ScoreSplitter::split(const RowBatch& rows, std::size_t row,
                          std::vector<double>& contributions) const {
  const std::size_t outputs = model_.output_count();
  const std::size_t count = names_.size();
  contributions.assign(outputs * count, 0.0);
  for (std::size_t i = 0; i < terms_.size(); ++i) {
    for (const auto [feature, value] : (*rows.term_entries)[terms_[i]].row(row)) {
      const std::uint32_t index = index_.to_index(feature);
      if (index == FeatureIndex::kNoIndex) continue;
      for (std::size_t c = 0; c < outputs; ++c)
        contributions[c * count + i] += double{value} * model_.weight[index * outputs + c];
    }
  }
  // A model of counts has one output.
  if (!rows.exposure.empty()) contributions[terms_.size()] = std::log(rows.exposure[row]);
  for (std::size_t c = 0; c < model_.intercept.size(); ++c)
    contributions[(c + 1) * count - 1] = model_.intercept[c];
}

}  // namespace hogwild::sgd
