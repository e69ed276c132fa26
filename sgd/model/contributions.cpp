#include "sgd/model/contributions.hpp"

#include <algorithm>
#include <cmath>
#include <functional>
#include <numeric>
#include <set>
#include <utility>

#include "sgd/input/table/recipe/recipe.hpp"

namespace hogwild::sgd {

std::expected<void, std::string> validate_contribution_support(const LinearModel& model) {
  if (model.recipe) return {};
  return std::unexpected(
      "contributions require a model trained on a table or on text. In this model, each feature "
      "simply contributes its value times its weight. You can list the weights with hogwild "
      "export");
}

ModelTerms::ModelTerms(const LinearModel& model, const FeatureIndex& index)
    : model_(model),
      index_(index),
      decomposition_(layout_, model.term_means, outputs_,
                     std::bind_front(&ModelTerms::find_weight, this)) {
  name_contributions();
  // The marks on the features let may_have_unseen_value() check a row without decoding it.
  if (!model.term_means.empty() && can_impute(*model.recipe)) assign_marks();

  // A score is split into one contribution per term (column or cross), and last the intercept.
  // Compute the part that is equal for all rows, with the shape [outputs, contributions]: each term
  // is centred by moving its mean on the training rows to the intercept.
  const std::size_t count = names_.size();
  const std::size_t intercept = count - 1;
  constants_.resize(outputs_ * count);
  for (std::size_t c = 0; c < model.intercept.size(); ++c) {
    constants_[c * count + intercept] = model.intercept[c];
  }
  decomposition_.list_means([&](std::size_t term, std::size_t c, double mean) {
    constants_[c * count + positions_[term]] -= mean;
    constants_[c * count + intercept] += mean;
  });
}

/// Lists in `names_` a unique name for each part into which a score is split. Sets `positions_`,
/// which maps each term (the columns, and then the crosses) to its part.
void ModelTerms::name_contributions() {
  const Recipe& recipe = layout_.recipe();
  std::set<std::string> taken;
  const auto add_name = [&](std::string name) {
    while (taken.contains(name)) name += '_';
    taken.insert(name);
    names_.push_back(std::move(name));
  };

  positions_.resize(recipe.term_count());
  for (std::size_t term = 0; term < recipe.term_count(); ++term) {
    const std::size_t owner = layout_.find_owner(term);
    const bool is_cross = term >= recipe.columns.size();
    if (owner != term) {
      positions_[term] = positions_[owner];  // A cross within one column counts for that column.
    } else if (is_cross || recipe.columns[term].traits().has_features()) {
      positions_[term] = names_.size();
      add_name(recipe.format == InputFormat::kText ? "text" : recipe.term_name(term));
    }
  }

  if (model_.max_rate) add_name("bound");
  if (recipe.has_column(&ColumnTraits::needs_counts)) add_name("exposure");
  add_name("intercept");
}

/// Prepares a checksum that finds the rows that need imputing, because decoding every row is slow.
///
/// Each feature gets a number, its mark. A category that training has seen has the mark 1, so the
/// marks of an ordinary row add up to `usual_marks_`, one per categorical column. An unseen
/// category makes the sum too small. A missing number that training has never seen makes the sum
/// too large. In a sparse column, the lowered indicator has the mark −1, so the usual sum is 0.
void ModelTerms::assign_marks() {
  const Recipe& recipe = layout_.recipe();
  const auto categorical_count =
      static_cast<std::int32_t>(std::ranges::count_if(recipe.columns, averages_unseen_categories));
  marks_.resize(layout_.features().first_cell + 1);

  for (std::size_t i = 0; i < recipe.columns.size(); ++i) {
    const Column& column = recipe.columns[i];
    const ColumnFeatures& first = layout_.features().columns[i];
    if (averages_unseen_categories(column)) {
      const std::uint32_t end = first.listed + column.count_features().listed;
      for (std::uint32_t id = first.listed; id < end; ++id) marks_[id] = is_known(id) ? 1 : 0;
      if (column.is_sparse()) {
        marks_[first.listed] = -1;
      } else {
        ++usual_marks_;
      }
    } else if (!recipe.crosses.empty() || layout_.count_lanes(i) > 1) {
      // A missing number needs imputing only in crosses, and in the calendar of a date.
      const std::uint32_t end = first.missing + column.count_features().missing;
      for (std::uint32_t id = first.missing; id < end; ++id) {
        if (!is_known(id)) marks_[id] = categorical_count + 1;
      }
    }
  }
}

double ModelTerms::find_weight(std::uint32_t feature, std::size_t output) const {
  const std::uint32_t index = index_.to_index(feature);
  return index == FeatureIndex::kNoIndex ? 0.0 : model_.find_weight(index, output);
}

bool ModelTerms::is_known(std::uint32_t feature) const {
  return index_.to_index(feature) != FeatureIndex::kNoIndex ||
         std::ranges::binary_search(layout_.recipe().unweighted_features, feature);
}

/// Returns true if the marks of `row` have an unusual sum; see assign_marks().
bool ModelTerms::may_have_unseen_value(const RowMatrix& rows, std::size_t row) const {
  if (marks_.empty()) return false;

  const std::size_t last = marks_.size() - 1;
  std::int64_t sum = 0;
  rows.for_each_nonzero(
      row, [&](std::size_t feature, float /*value*/) { sum += marks_[std::min(feature, last)]; });
  return sum != usual_marks_;
}

void ModelTerms::decode(const RowMatrix& rows, std::size_t row, DecodedRow& decoded) const {
  decoded.clear();
  rows.for_each_nonzero(row, [&](std::uint32_t feature, float value) {
    if (value != 0.0F && is_known(feature)) decoded.add(layout_.locate(feature), value);
  });
}

void ModelTerms::impute(const RowMatrix& rows, std::size_t row, DecodedRow& scratch,
                        std::span<double> scores) const {
  if (!may_have_unseen_value(rows, row)) return;

  decode(rows, row, scratch);
  decomposition_.impute(scratch, [scores](std::size_t /*term*/, std::size_t c, double amount) {
    scores[c] += amount;
  });
}

void ModelTerms::split(const RowBatch& rows, std::size_t row, OutputSelection selected,
                       DecodedRow& scratch, std::vector<double>& contributions) const {
  // Split the scores of `row` into one contribution per term (column or cross). The result has the
  // shape [outputs, names].
  const auto add = [&](std::size_t term, std::size_t c, double amount) {
    contributions[c * names_.size() + positions_[term]] += amount;
  };

  if (selected) {
    contributions.resize(constants_.size());
    for (const std::size_t c : *selected) {
      std::copy_n(&constants_[c * names_.size()], names_.size(), &contributions[c * names_.size()]);
    }
  } else {
    contributions = constants_;
  }

  // Add weight·value to the term from which each feature comes.
  for (std::size_t term = 0; term < positions_.size(); ++term) {
    const EntryLists& entries = (*rows.term_entries)[term];
    if (entries.ends.empty()) continue;  // The column was not read.
    for (const auto [feature, value] : entries.row(row)) {
      const std::uint32_t index = index_.to_index(feature);
      if (index == FeatureIndex::kNoIndex) continue;
      if (selected && selected->size() < model_.row(index).size) {
        for (const std::size_t c : *selected) add(term, c, value * model_.find_weight(index, c));
      } else {
        model_.row(index).for_each([&](std::size_t position, std::size_t c) {
          add(term, c, double{value} * model_.weight[position]);
        });
      }
    }
  }

  // Give values that training has not seen the average score of their column. Then move the part of
  // each two-column cross that one column explains alone to that column.
  const bool should_impute = may_have_unseen_value(rows.rows, row);
  const bool has_column_pairs = layout_.pair_moment_count() != 0;
  if (should_impute || has_column_pairs) {
    decode(rows.rows, row, scratch);
    if (should_impute) decomposition_.impute(scratch, add);
    decomposition_.move_effects(scratch, add);
  }

  // A model of counts has only one output. Its last contributions are the bound, the exposure and
  // the intercept.
  const bool has_exposure = !rows.exposure.empty();
  if (model_.max_rate) {
    const double log_rate = std::accumulate(contributions.begin(), contributions.end(), 0.0);
    const std::size_t bound = names_.size() - (has_exposure ? 3 : 2);
    contributions[bound] = std::min(0.0, std::log(*model_.max_rate) - log_rate);
  }
  if (has_exposure) contributions[names_.size() - 2] = std::log(rows.exposure[row]);
}

}  // namespace hogwild::sgd
