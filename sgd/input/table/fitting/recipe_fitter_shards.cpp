// The part of RecipeFitter in the rounds in which shards agree on a recipe; see
// shard_statistics.hpp.
#include <algorithm>
#include <utility>

#include "sgd/input/table/fitting/recipe_fitter.hpp"
#include "sgd/input/table/readers/column_names.hpp"

namespace hogwild::sgd {

// With --shard, each node keeps its rows private. This returns the counts that a node sends out so
// that all nodes can agree on the kind of each column (round 1 in shard_statistics.hpp).
ShardStatistics RecipeFitter::share_profile() const {
  TableProfile profile = profile_;
  profile.rows = stats_.rows;
  profile.hash_demand.rows = static_cast<double>(stats_.rows);
  if (!profile.is_regression) profile.labels = stats_.labels;

  for (std::size_t i = 0; i < profile.columns.size(); ++i) {
    ColumnProfile& column = profile.columns[i];
    const bool is_declared = options_.find_declaration(profile.names[i]) != nullptr;

    // Reveal only what the decision needs. If the user has declared the kind, only numbers and
    // dates (the columns with a scale) still have a format to infer, and embeddings a length. The
    // `smallest` hashes of values and words are needed only if the kind depends on how often values
    // repeat.
    const Column& own = recipe_.columns[i];
    if (is_declared && !own.scale() && !own.traits().reads_lists) column = {};
    if (!is_declared) column.extremes = stats_.column(i).extremes;
    if (!decisions_[i].needs_hashes) {
      column.distinct.smallest.clear();
      column.words.distinct_terms.smallest.clear();
    }

    // Scale the sample up to all rows, so that each shard counts in proportion to its size.
    const auto rows = static_cast<double>(stats_.rows);
    if (column.rows > 0.0 && column.rows < rows) column.scale(rows / column.rows);
  }
  return {std::move(profile)};
}

// Nodes with private rows (--shard) each derive the same recipe from `all`, their merged
// statistics. In round 2 of their protocol, `all` has only the profile, which decides the kinds of
// the columns. In round 3 it also has `sample`, a summary with categories, quantiles and means.
Result<RecipeFitter> RecipeFitter::adopt(const ShardStatistics& all) const {
  // The merged profile may spell the names of the columns differently than this shard.
  std::vector<std::string> names_and_label = all.profile.names;
  names_and_label.push_back(all.profile.label_column);
  RecipeFitter common(respell_columns(options_, names_and_label), name_);
  common.is_sample_spread_ = is_sample_spread_;
  common.profile_ = all.profile;
  common.profile_.unnamed = profile_.unnamed;
  common.profile_.notes = profile_.notes;

  // The merged profile has no examples for messages, so take them from this shard.
  const auto mismatch_error = [this] {
    return file_error(name_, "the merged statistics of all shards do not match this shard");
  };
  const std::vector<std::string>& names = all.profile.names;
  if (names.size() != profile_.names.size() && !profile_.has_optional_columns) {
    return mismatch_error();
  }
  const NameIndex common_names(names);
  const NameIndex own_names(profile_.names);
  for (std::size_t i = 0; i < profile_.names.size(); ++i) {
    const std::size_t index = common_names.match(profile_.names[i], own_names);
    if (index == kNoField) return mismatch_error();
    common.profile_.columns[index].copy_examples(profile_.columns[i]);
  }

  for (const DeclaredColumn& declared : common.options_.columns) {
    const bool is_known =
        std::ranges::count(names, declared.name) > 0 || declared.name == all.profile.label_column;
    if (is_known || declared.kind == ColumnKind::kIgnored || !profile_.has_optional_columns) {
      continue;
    }
    return file_error(name_, "--columns: no shard has a column " + quote_value(declared.name));
  }

  // Rounds 2 and 3: decide the kinds of the columns, and the classes.
  if (auto decided = common.decide_columns(); !decided) return std::unexpected(decided.error());
  if (auto valid = common.validate_crosses(); !valid) return std::unexpected(valid.error());
  common.stats_ = {.rows = all.profile.rows, .labels = all.profile.labels};
  if (auto labeled = common.update_labels(/*is_complete=*/true); !labeled) {
    return std::unexpected(labeled.error());
  }
  for (const ColumnProfile& column : all.profile.columns) {
    common.stats_.extremes.push_back(column.extremes);
  }
  common.revise_placeholders();
  common.recipe_.hash_bits = common.find_hash_bits();
  if (!all.sample) return common;

  // Round 3: fit the parameters and the scales to the merged summary.
  if (all.sample->columns.size() != common.recipe_.columns.size()) return mismatch_error();
  common.fit_parameters(*all.sample);
  common.stats_ = all.sample->stats;
  common.stats_.labels = all.profile.labels;
  common.is_sample_complete_ = all.sample->is_complete;
  if (auto scaled = common.update_scales(/*is_forced=*/true); !scaled) {
    return std::unexpected(scaled.error());
  }
  if (auto valid = common.validate_numbers(); !valid) return std::unexpected(valid.error());

  // The statistics come from other nodes, so the recipe is checked like one from a file.
  if (!parse_recipe(format_recipe(common.make_provisional_recipe()), name_)) {
    return mismatch_error();
  }

  // The warning about an extreme target refers to this shard's own rows.
  common.stats_.targets = stats_.targets;
  common.stats_.extreme_target = stats_.extreme_target;
  return common;
}

// Returns the categories, quantiles and means that this node (a shard) sends out in round 2 of
// agreeing on a recipe. `common` has the kinds of columns that all shards have agreed on. This
// fitter has the shard's own earlier guesses, with which round 1 read all its rows into stats_.
Result<SampleSummary> RecipeFitter::share_sample(const RecipeFitter& common,
                                                 const TableSample& sample,
                                                 unsigned threads) const {
  const Recipe& recipe = common.recipe_;
  auto summary =
      summarize_sample(sample, recipe, common.conversion_options(), options_.holdout, threads);
  if (!summary) return summary;
  add_misfit_categories(recipe, *summary);
  if (sample.is_complete) return summary;

  // The sample has only some of this shard's rows. Make the summary represent all of them.
  const auto sampled_rows = static_cast<double>(std::max<std::uint64_t>(1, summary->stats.rows));
  summary->is_complete = true;
  summary->stats.rows = stats_.rows;
  const NameIndex common_names(common.profile_.names);
  const NameIndex own_names(profile_.names);
  for (std::size_t i = 0; i < common.decisions_.size(); ++i) {
    summary->columns[i].scale(static_cast<double>(stats_.rows) / sampled_rows);
    const bool is_number_or_date = recipe.columns[i].scale() != nullptr;
    if (!is_number_or_date) continue;

    // If round 1 read the column in the format that the shards later agreed on, the statistics of
    // all rows are valid. Otherwise, only the sample statistics are available.
    const std::size_t own_index = own_names.match(recipe.columns[i].name, common_names);
    if (own_index == kNoField) continue;  // Only other shards have this key.
    if (decisions_[own_index].column.reading == common.decisions_[i].column.reading) {
      // The numbers of round 1 include the placeholders, so the sample has to represent them.
      NumberStats& numbers = summary->stats.numbers[i];
      numbers.scale(static_cast<double>(stats_.rows) / sampled_rows);
      if (recipe.columns[i].scale()->placeholders.empty()) numbers = stats_.numbers[own_index];
      summary->stats.unexpected[i] = stats_.column(own_index).unexpected;
    } else if (profile_.columns[own_index].values > 0) {
      summary->is_complete = false;
    }
  }
  return summary;
}

}  // namespace hogwild::sgd
