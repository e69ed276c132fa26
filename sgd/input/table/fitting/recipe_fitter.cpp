#include "sgd/input/table/fitting/recipe_fitter.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <cassert>
#include <cmath>
#include <utility>

#include "sgd/input/table/features/table_notes.hpp"
#include "sgd/input/table/fitting/given_crosses.hpp"
#include "sgd/input/table/fitting/hash_bits.hpp"
#include "sgd/input/table/fitting/placeholders.hpp"
#include "sgd/input/table/recipe/zone_rules.hpp"
#include "sgd/input/table/search/cross_search.hpp"
#include "sgd/rows/dataset/labels.hpp"
#include "sgd/rows/training/standardization.hpp"

namespace hogwild::sgd {
namespace {

/// Recognizes a table that is a document-term matrix, such as tf-idf values with a column per word.
/// For such a table, returns a copy of `recipe` that neither centres nor scales, so that the
/// learner gets the same values as from a sparse file. Otherwise returns nullopt.
std::optional<Recipe> fit_term_matrix(const Recipe& recipe, const TableStats& stats) {
  std::size_t features = 0;
  double squared_norm = 0.0;        // The mean squared norm of a row: Σ (mean² + variance).
  std::uint64_t dense_entries = 0;  // The nonzeros of columns that are mostly nonzero.
  std::uint64_t sparse_entries = 0;
  for (const NumberStats& numbers : stats.numbers) {
    const std::uint64_t nonzeros = numbers.count - numbers.zeros;
    if (nonzeros == 0) continue;

    // Two kinds of column need centring: those with missing values, and those so far from 0 that a
    // float would blur their differences, as with Unix times. Labels have the same test for that.
    if (numbers.count < stats.rows ||
        choose_label_offset(numbers.range.min, numbers.range.max) != 0.0) {
      return std::nullopt;
    }

    ++features;
    squared_norm += std::pow(numbers.mean, 2) + std::pow(numbers.deviation(), 2);
    if (nonzeros > numbers.zeros) {
      dense_entries += nonzeros;
    } else {
      sparse_entries += nonzeros;
    }
  }

  constexpr double kMaxSquaredNorm = 1e18;  // Larger values may not be safe as floats.
  const bool is_term_matrix = dense_entries <= sparse_entries && squared_norm < kMaxSquaredNorm &&
                              look_like_text(features, squared_norm);
  if (!is_term_matrix) return std::nullopt;

  Recipe unscaled = recipe;
  for (Column& column : unscaled.columns) {
    if (NumberScale* const scale = column.scale()) {
      scale->mean = 0.0;
      scale->deviation = 1.0;
    }
  }
  // The loop over the statistics saw only numbers. Other features, such as categories, rule it out.
  return unscaled.is_plain_matrix() ? std::optional(std::move(unscaled)) : std::nullopt;
}

/// Estimates the profile of all rows of a column after reading them has revealed misfits, which are
/// values that do not match the kind inferred from the sample, such as words among numbers. The
/// `sampled` profile represents the values that fit, and the first few misfits, in
/// `stats.unexpected.examples`, represent all misfits.
/// REQUIRES: there is at least one example.
ColumnProfile add_misfits(ColumnProfile sampled, const ColumnStats& stats, char decimal_separator,
                          const DeclaredColumn* declared) {
  // Profile the examples. Messages may cite a line, which was recorded only for the first value
  // that did not parse. It is usable if it counts from the start of the input's only file.
  const UnexpectedValues& unexpected = stats.unexpected;
  std::vector<SampledValue> examples;
  for (const std::string& text : unexpected.examples) examples.push_back({text, decimal_separator});
  const Occurrences& first_invalid = unexpected.invalid;
  const bool has_usable_line = first_invalid.has_true_line && !first_invalid.is_file_named;
  if (has_usable_line && first_invalid.value == examples.front().text) {
    examples.front().line = first_invalid.position.line;
  }
  ColumnProfile misfit_profile = ColumnProfile::from_values(
      examples, /*rows=*/0.0, declared != nullptr ? declared->date_order : std::nullopt);

  // Each value that is not missing has either parsed (`numbers`) or not (`invalid`). The misfits
  // are all invalid values, plus times that parsed but have another type, such as a missing zone.
  const std::uint64_t present_count = stats.numbers.count + unexpected.invalid.count;
  const std::uint64_t fitting_count = present_count - unexpected.misfits;

  // Scale both profiles to the numbers of rows that they represent, and merge them.
  misfit_profile.scale(static_cast<double>(unexpected.misfits) /
                       static_cast<double>(examples.size()));
  if (sampled.filled_rows > 0.0) {
    sampled.scale(static_cast<double>(fitting_count) / sampled.filled_rows);
  }
  sampled.merge(misfit_profile);
  sampled.rows = static_cast<double>(stats.rows);
  return sampled;
}

/// Returns `recipe` with the ranges and the irregular values of `stats`, which covers all rows if
/// `is_complete`.
Recipe add_observations(Recipe recipe, const TableStats& stats, bool is_complete) {
  for (std::size_t i = 0; i < recipe.columns.size(); ++i) {
    recipe.columns[i].record(stats.column(i), is_complete);
  }
  return recipe;
}

}  // namespace

RecipeFitter::RecipeFitter(RecipeOptions options, std::string name, bool is_shard)
    : options_(std::move(options)), name_(std::move(name)), is_shard_(is_shard) {
  assert(options_.hash_bits >= 1 && options_.hash_bits <= 24 && options_.ngrams >= 1);
}

ConversionOptions RecipeFitter::conversion_options() const {
  return {.use = TableUse::kFit,
          .skips_unlabeled = options_.needs_labels,
          .is_regression = profile_.is_regression,
          .number_uses = is_shard_ ? std::vector<NumberUses>() : list_number_uses(recipe_)};
}

// Builds recipe_, the rules that turn records into features, from `sample`. A first guess at each
// column's kind (number, date, category, …) comes from profile_, which describes some raw values.
// Converting the whole sample by that guess gives stats_, which may show that the guess was wrong.
Result<void> RecipeFitter::fit(const TableSample& sample, unsigned threads) {
  is_sample_complete_ = sample.is_complete;
  is_sample_spread_ = sample.is_spread;
  auto profile = profile_table(sample, options_, name_, threads);
  if (!profile) return std::unexpected(profile.error());
  profile_ = std::move(*profile);
  if (auto decided = decide_columns(); !decided) return decided;

  // Correct the guess until it is stable. This ends, because a column never returns to an earlier
  // decision, and the labels can cause only one repetition.
  for (int attempt = 1;; ++attempt) {
    // Fill stats_ by converting the sample, and change the kinds in recipe_ that it contradicts.
    if (auto observed = observe_sample(sample, threads); !observed) return observed;
    const auto has_new_kinds = revise_columns();
    if (!has_new_kinds) return std::unexpected(has_new_kinds.error());

    // Use stats_ to decide what the labels mean, which sets recipe_.classes or
    // profile_.is_regression. The conversion skips records without a valid label, so if "NA" has
    // become a class, an empty list a row without tags, or the labels must now be numbers, stats_
    // has counted the wrong records.
    const bool was_regression = profile_.is_regression;
    const bool had_tags = recipe_.has_tags;
    const auto has_new_labels = update_labels(sample.is_complete);
    if (!has_new_labels) return std::unexpected(has_new_labels.error());
    const bool may_gain_rows = recipe_.has_tags != had_tags && stats_.unlabeled.count > 0;
    const bool are_stats_outdated =
        *has_new_labels && (std::ranges::any_of(recipe_.classes, is_missing) || may_gain_rows ||
                            profile_.is_regression != was_regression);
    const bool must_repeat = *has_new_kinds || (attempt == 1 && are_stats_outdated);
    if (!must_repeat) break;
  }

  // Placeholders change what the sample shows.
  if (revise_placeholders()) {
    if (auto observed = observe_sample(sample, threads); !observed) return observed;
  }

  // Give recipe_ the means and deviations in stats_, with which it standardizes numbers.
  if (auto scaled = update_scales(/*is_forced=*/true); !scaled) {
    return std::unexpected(scaled.error());
  }
  return {};
}

Result<bool> RecipeFitter::confirm(const TableStats& stats) {
  stats_ = stats;
  const auto has_new_scales = update_scales(/*is_forced=*/false);
  if (!has_new_scales) return has_new_scales;
  const auto has_new_kinds = revise_columns();
  if (!has_new_kinds) return has_new_kinds;
  const auto has_new_labels = update_labels(/*is_complete=*/true);
  if (!has_new_labels) return has_new_labels;
  const bool has_new_placeholders = !*has_new_kinds && revise_placeholders();
  if (*has_new_kinds || *has_new_scales || *has_new_labels || has_new_placeholders) return false;

  if (auto valid = validate_numbers(); !valid) return std::unexpected(valid.error());
  recipe_ = add_observations(recipe_, stats, /*is_complete=*/true);
  return true;
}

Recipe RecipeFitter::make_provisional_recipe() const {
  return add_observations(recipe_, stats_, is_sample_complete_);
}

// ── The kinds of the columns ──

/// Starts a new recipe from the options and the profile, and decides the kind of each column.
Result<void> RecipeFitter::decide_columns() {
  recipe_ = {.format = options_.format,
             .hash_bits = options_.hash_bits,
             .ngrams = options_.ngrams,
             .has_splines = options_.has_splines && options_.format == InputFormat::kTable,
             .has_char_ngrams = options_.has_char_ngrams,
             .has_auto_features = options_.has_auto_features,
             .folds_spellings = !is_shard_,  // See make_column().
             .keeps_codes = !is_shard_,
             .delimiter = profile_.delimiter,
             .decimal_separator = profile_.decimal_separator,
             .has_header = profile_.has_header,
             .is_fasttext = profile_.is_fasttext,
             .label_column = profile_.label_column,
             .label_position = profile_.label_position,
             .label_unit = profile_.is_regression ? profile_.label_unit : "",
             .has_tags = profile_.has_tags};

  // Plain text is a single column without a name.
  if (options_.format == InputFormat::kText) {
    recipe_.columns = {{.reading = TextColumn()}};
    const bool requires_splines = options_.has_splines && !options_.may_omit_curves;
    if (options_.crosses.empty() && !requires_splines) return {};
    return file_error(name_,
                      fmt::format("{} requires a table with columns, but the input is plain text",
                                  options_.crosses.empty() ? "--splines" : "--cross"));
  }

  if (is_shard_ && options_.has_auto_features) {
    return file_error(name_,
                      "--auto-features cannot be used with --shard, because it needs a sample of "
                      "the rows from all nodes. Run hogwild train --auto-features on one shard, "
                      "and pass the options that it prints to all nodes");
  }

  recipe_.quoting = options_.csv.quoting;
  decisions_.clear();
  for (std::size_t i = 0; i < profile_.names.size(); ++i) {
    const std::string& name = profile_.names[i];
    auto fitted = fit_column(name, profile_.columns[i], options_.find_declaration(name));
    if (!fitted) return file_error(name_, fitted.error());
    decisions_.push_back(std::move(*fitted));
    recipe_.columns.push_back(make_column(i));
  }
  return find_crosses();
}

/// Returns the recipe's column for decisions_[index].
///
/// Stored checkpoints identify a shard by the hash of its own recipe, and by the rows that this
/// recipe gives. So a shard's own recipe does not fold spellings, has no sparse columns, does not
/// read rarely repeated ids as categories, keeps the weekdays of months, and never calls a date
/// order unknown, which other shards may still show. The common recipe differs in all these points.
Column RecipeFitter::make_column(std::size_t index) const {
  Column column = decisions_[index].column;
  if (is_shard_ && decisions_[index].shard_reading) {
    column.reading = *decisions_[index].shard_reading;
  }
  auto* const dates = std::get_if<DateColumn>(&column.reading);
  if (is_shard_ && dates != nullptr) {
    dates->is_order_unknown = false;
    dates->calendar_baseline = 0;
    if (dates->zone && options_.resumed_recipe) {
      dates->zone = find_stored_zone(*dates->zone, *options_.resumed_recipe);
    }
  }
  auto* const categories = std::get_if<CategoricalColumn>(&column.reading);
  if (is_shard_ && categories != nullptr) categories->keeps_case = false;
  return column;
}

/// Reconsiders each column in which stats_ has unexpected values. Returns true if the kind or the
/// format of any column has changed.
Result<bool> RecipeFitter::revise_columns() {
  bool has_changed = false;
  for (const auto& [index, unexpected] : stats_.unexpected) {
    profile_.columns[index].missing.merge(unexpected.missing);
    const Result<bool> is_revised = revise_column(index);
    if (!is_revised) return is_revised;
    has_changed |= *is_revised;
  }

  if (has_changed) {
    if (auto found = find_crosses(); !found) return std::unexpected(found.error());
  }
  if (auto valid = validate_crosses(); !valid) return std::unexpected(valid.error());
  return has_changed;
}

/// Decides again how to read Recipe::columns[index], if stats_ has values that contradict the
/// earlier decision. Returns true if the decision has changed.
Result<bool> RecipeFitter::revise_column(std::size_t index) {
  const Column& column = recipe_.columns[index];
  const ColumnStats stats = stats_.column(index);
  const std::vector<std::string>& examples = stats.unexpected.examples;
  if (examples.empty() || !column.is_contradicted_by(stats)) return false;

  // If the first decision was based on all rows, it has taken these values into account.
  std::vector<Column>& earlier_decisions = earlier_decisions_[column.name];
  const bool covers_all_rows = profile_.columns[index].rows >= static_cast<double>(stats.rows);
  if (earlier_decisions.empty() && covers_all_rows) return false;

  const DeclaredColumn* const declared = options_.find_declaration(column.name);
  ColumnProfile profile =
      add_misfits(profile_.columns[index], stats, recipe_.decimal_separator, declared);
  auto fitted = fit_column(column.name, profile, declared);
  if (!fitted) return file_error(name_, fitted.error());

  // Never return to an earlier decision. Otherwise, if neither of two formats fits all values, the
  // fitter would alternate between them forever.
  const bool was_tried = fitted->column == decisions_[index].column ||
                         std::ranges::count(earlier_decisions, fitted->column) > 0;
  if (was_tried) return false;

  earlier_decisions.push_back(decisions_[index].column);
  // These values may not be in the sample, so add_misfit_categories() adds them as categories
  // later.
  std::ranges::copy(examples, std::back_inserter(misfit_values_[column.name]));
  profile_.columns[index] = std::move(profile);
  decisions_[index] = std::move(*fitted);

  // A shard's own recipe goes on ignoring ids that turn out to repeat; see make_column().
  const auto* const ignored = std::get_if<IgnoredColumn>(&column.reading);
  if (is_shard_ && ignored != nullptr && !ignored->is_empty) return false;
  recipe_.columns[index] = make_column(index);
  return true;
}

// ── The crosses ──

/// Sets the recipe's crosses from --cross. A shard only checks that they parse.
Result<void> RecipeFitter::find_crosses() {
  auto crosses = list_given_crosses(options_, recipe_.columns);
  if (!crosses) return file_error(name_, crosses.error());
  if (!is_shard_) recipe_.crosses = std::move(*crosses);
  return {};
}

/// Checks that the crosses suit the kinds of their columns, and do not have too many features.
Result<void> RecipeFitter::validate_crosses() const {
  for (const Cross& cross : recipe_.crosses) {
    if (const auto valid = cross.validate(recipe_.columns); !valid) {
      return file_error(name_, valid.error());
    }
  }

  const std::uint64_t cells = count_listed_cells(recipe_.crosses, recipe_.columns);
  if (cells <= kMaxRecipeCells) return {};
  return file_error(name_, fmt::format("--cross produces {} features; expected at most {}", cells,
                                       kMaxRecipeCells));
}

/// Returns true if the curves have more weights than there are rows, and more than the limit for a
/// small model. The solver would then not use a separate penalty for each curve.
/// Test: test_few_rows_of_many_numbers_get_no_curves.
bool RecipeFitter::has_excess_curves(double sampled_share) const {
  std::uint64_t weights = 0;
  for (const Column& column : recipe_.columns) {
    weights += column.traits().is_quantity ? column.count_features().listed : 0;
  }
  const double rows = static_cast<double>(recipe_.document_count) / sampled_share;
  return weights > kMaxSmallModelParameters && static_cast<double>(weights) > rows;
}

void RecipeFitter::omit_curves() {
  recipe_.has_splines = false;
  for (std::size_t i = 0; i < column_summaries_.size(); ++i) {
    column_summaries_[i].quantiles.clear();
    recipe_.columns[i].fit(column_summaries_[i], recipe_.document_count);
  }
}

// Makes the two decisions of --auto-features: whether numeric columns keep their curves (splines),
// and which crosses (interactions of columns) to add to the recipe.
Result<void> RecipeFitter::choose_auto_features(const TableSample& sample, TableReader& reader,
                                                std::size_t segments, unsigned threads) {
  if (!options_.has_auto_features || !recipe_.has_column(&ColumnTraits::can_cross)) return {};

  // Both decisions use trial fits on random training rows. These come from `sample`, the raw chunks
  // on which the recipe was fitted, or else from the start of the input, through `reader`.
  const auto rows = draw_search_sample({sample, reader, segments}, recipe_, conversion_options(),
                                       options_.holdout, threads);
  if (!rows) return std::unexpected(rows.error());
  searched_prefix_rows_ = rows->prefix_rows;  // warnings() reports if only the start was used.

  // Choose the loss of the search. `hogwild data convert` needs no labels, and so has not yet
  // decided whether numeric labels are classes or targets.
  const bool has_targets =
      profile_.is_regression ||
      (!options_.needs_labels && recipe_.classes.empty() && has_numbers_to_predict());
  const Loss loss = has_targets ? options_.loss.value_or(Loss::kSquared) : Loss::kLogistic;

  // --auto-features implies curves, but a table with few rows may do better with straight lines. A
  // trial on only some of the rows would understate the gain of the curves.
  const auto are_curves_useless = [&] {
    return is_sample_complete_ && !are_curves_worthwhile(*rows, recipe_, column_summaries_, loss);
  };
  if (options_.may_omit_curves && (has_excess_curves(sample.share) || are_curves_useless())) {
    omit_curves();
  }

  ChosenCrosses chosen = search_crosses(*rows, recipe_, column_summaries_, loss, threads);
  std::ranges::move(chosen.crosses, std::back_inserter(recipe_.crosses));
  may_memorize_neighbours_ = chosen.may_memorize_neighbours;
  column_summaries_.clear();  // These histograms and quantiles were kept only for this function.
  return {};
}

// ── The parameters of the columns ──

/// Fails if a numeric or date column has only invalid values. A single shard is exempt, because
/// other shards may have valid values.
Result<void> RecipeFitter::validate_numbers() const {
  for (const auto& [index, unexpected] : stats_.unexpected) {
    const Column& column = recipe_.columns[index];
    if (is_shard_ || !column.scale()) continue;
    const bool has_only_misfits = unexpected.misfits > 0 && stats_.numbers[index].count == 0;
    if (!has_only_misfits) continue;

    // The merged statistics of shards have no example to quote.
    if (unexpected.invalid.count > 0) {
      return unexpected.invalid.error(column.format_invalid(unexpected.invalid.value));
    }
    return file_error(name_, fmt::format(R"(no shard has a valid value in the {} column "{}")",
                                         column.traits().name, column.name));
  }
  return {};
}

// The categories, knots and document frequencies always come from the sample, so that nodes that
// read only some of the rows get the same features as a process that reads all of them.
Result<void> RecipeFitter::observe_sample(const TableSample& sample, unsigned threads) {
  if (auto found = find_crosses(); !found) return found;  // Drops any searched crosses.
  recipe_.hash_bits = options_.hash_bits;
  auto summary = summarize_sample(sample, recipe_, conversion_options(), options_.holdout, threads);
  if (!summary) return std::unexpected(summary.error());
  add_misfit_categories(recipe_, *summary);
  fit_parameters(*summary);
  stats_ = std::move(summary->stats);
  word_buckets_ = std::move(summary->word_buckets);
  for (const std::size_t i : std::exchange(columns_to_rescale_, {})) {
    recipe_.columns[i].fit_scale(stats_.numbers[i], options_.has_intercept);
  }
  return {};
}

/// Adds the values that caused a column to become categorical to `summary`, because they may not be
/// in the sample.
void RecipeFitter::add_misfit_categories(const Recipe& recipe, SampleSummary& summary) const {
  const NameIndex own_names(profile_.names);  // Other shards may spell them differently.
  for (std::size_t i = 0; i < recipe.columns.size(); ++i) {
    const auto found = misfit_values_.find(own_names.respell(recipe.columns[i].name));
    if (found == misfit_values_.end() || !recipe.columns[i].traits().lists_values) continue;

    ColumnSample more;
    for (const std::string& text : found->second) {
      more.categories.push_back({std::string(to_key(text, recipe.decimal_separator)), 1.0});
    }
    summary.columns[i] = ColumnSample::merge({{&summary.columns[i], &more}});
  }
}

/// Sets the document frequencies, categories, knots and bins of the recipe from `summary`.
void RecipeFitter::fit_parameters(const SampleSummary& summary) {
  recipe_.document_count = std::max<std::uint64_t>(1, summary.documents);
  recipe_.document_frequency = summary.frequencies;
  for (std::size_t i = 0; i < recipe_.columns.size(); ++i) {
    Column& column = recipe_.columns[i];
    column.fit(summary.columns[i], recipe_.document_count);
    const double empty = column.count_empty(summary.columns[i], summary.stats.column(i));
    column.is_rarely_empty = empty > 0 && 2 * empty < static_cast<double>(summary.stats.rows);
  }
  for (Cross& cross : recipe_.crosses) {
    for (Factor& factor : cross.factors) factor.fit(summary.columns[factor.column]);
  }
  if (!is_shard_) choose_sparse_columns(summary, recipe_.columns);
  if (options_.has_auto_features) column_summaries_ = summary.columns;
}

/// Chooses the placeholders of all columns from stats_, and returns true if any have changed. The
/// sample must then be observed again. A shard leaves this to the common recipe.
bool RecipeFitter::revise_placeholders() {
  if (is_shard_) return false;

  for (std::size_t i = 0; i < decisions_.size(); ++i) {
    if (choose_placeholders(stats_.column(i).extremes, options_, recipe_.columns[i])) {
      columns_to_rescale_.push_back(i);
    }
  }
  return !columns_to_rescale_.empty();
}

/// Sets the mean and the deviation of all columns from stats_, if `is_forced` or if the scale of
/// some column is far off. Returns true if the scales have changed.
Result<bool> RecipeFitter::update_scales(bool is_forced) {
  // A document-term matrix stays "plain": it is neither centred nor scaled.
  if (auto plain = fit_term_matrix(recipe_, stats_)) {
    const bool was_plain = recipe_.is_plain_matrix();
    recipe_ = std::move(*plain);
    is_term_matrix_ = true;
    return !was_plain;
  }

  // The sample may have looked like such a matrix. A shard's own recipe identifies the shard in
  // stored checkpoints, so only the common recipe is corrected.
  const bool was_term_matrix = std::exchange(is_term_matrix_, false);
  bool needs_new_scales = is_forced || (was_term_matrix && !is_shard_);
  for (std::size_t i = 0; i < stats_.numbers.size(); ++i) {
    const NumberStats& numbers = stats_.numbers[i];
    if (numbers.count == 0) continue;
    if (!std::isfinite(std::hypot(numbers.deviation(), numbers.mean))) {
      return error_at(name_, {},
                      fmt::format(R"(column "{}" has numbers too large to scale; use --columns to )"
                                  "make it categorical, text or ignored",
                                  recipe_.columns[i].name));
    }
    needs_new_scales |= recipe_.columns[i].is_scale_off(numbers, options_.has_intercept);
  }
  if (!needs_new_scales) return false;

  for (std::size_t i = 0; i < stats_.numbers.size(); ++i) {
    recipe_.columns[i].fit_scale(stats_.numbers[i], options_.has_intercept);
  }
  return true;
}

// ── The hash bits ──

Result<void> RecipeFitter::fit_hash_bits(const TableSample& sample, unsigned threads) {
  if (!options_.may_raise_hash_bits) return {};

  const auto sampled_rows = static_cast<double>(stats_.rows);
  HashDemand& demand = profile_.hash_demand;
  demand = {.buckets = word_buckets_,
            .sampled_rows = sampled_rows,
            .rows = sampled_rows / sample.share,
            .memory_bytes = options_.memory_bytes};
  demand.buckets.merge(probe_categories(sample, is_shard_ ? add_own_crosses() : recipe_, threads));
  if (is_shard_) return {};  // The common recipe gets the bits for all shards together.

  recipe_.hash_bits = find_hash_bits();
  if (recipe_.hash_bits == options_.hash_bits || !recipe_.has_text()) return {};

  // The words now fall into other buckets, so count them again.
  auto summary = summarize_sample(sample, recipe_, conversion_options(), options_.holdout, threads);
  if (!summary) return std::unexpected(summary.error());
  recipe_.document_frequency = std::move(summary->frequencies);
  for (std::size_t i = 0; i < recipe_.columns.size(); ++i) {
    Column& column = recipe_.columns[i];
    if (column.kind() == ColumnKind::kText) column.fit(summary->columns[i], recipe_.document_count);
  }
  return {};
}

bool RecipeFitter::limit_memory(std::uint64_t bytes) {
  if (bytes >= options_.memory_bytes) return false;
  options_.memory_bytes = profile_.hash_demand.memory_bytes = bytes;
  return find_hash_bits() < recipe_.hash_bits;
}

/// Returns the number of weights per feature, as far as the labels in stats_ show it.
std::size_t RecipeFitter::count_outputs() const {
  const std::size_t classes = std::max(recipe_.classes.size(), stats_.labels.size());
  return profile_.is_regression || classes <= 2 ? 1 : classes;
}

/// Returns the number of hash bits for the demand in profile_.
unsigned RecipeFitter::find_hash_bits() const {
  if (!options_.may_raise_hash_bits) return options_.hash_bits;
  return choose_affordable_hash_bits(profile_.hash_demand, options_.hash_bits, count_outputs(),
                                     FeatureLayout(recipe_).first_hashed);
}

/// Returns a shard's own recipe with those crosses of --cross that suit its columns.
Recipe RecipeFitter::add_own_crosses() const {
  Recipe crossed = recipe_;
  crossed.crosses = list_given_crosses(options_, crossed.columns).value_or(std::vector<Cross>());
  std::erase_if(crossed.crosses,
                [&](const Cross& cross) { return !cross.validate(crossed.columns); });
  return crossed;
}

/// Returns a warning if the recipe would have more hash bits on a machine with more memory.
std::optional<std::string> RecipeFitter::describe_lowered_hash_bits() const {
  if (!options_.may_raise_hash_bits) return std::nullopt;
  const unsigned wanted =
      choose_hash_bits(profile_.hash_demand, options_.hash_bits, count_outputs());
  if (wanted <= recipe_.hash_bits) return std::nullopt;

  return fmt::format(
      "words and categories are hashed with {0} bits instead of {1}, so that the model fits into "
      "the memory; to get the same model on every machine, use --hash {0}",
      recipe_.hash_bits, wanted);
}

// ── Messages ──

std::vector<std::string> RecipeFitter::summary() const {
  if (recipe_.format == InputFormat::kText) return {};

  std::vector<std::string> notes;
  if (recipe_.label_column.empty()) {
    notes.emplace_back(
        R"(no column is called "label", so the rows have no labels; use --label to name the column to predict)");
  }

  for (const std::string_view kind : kColumnKindNames) {
    std::vector<std::string> names;
    for (const Column& column : recipe_.columns) {
      if (column.traits().name == kind) names.push_back(column.name);
    }
    if (!names.empty()) {
      notes.push_back(fmt::format("{} columns: {}", kind, format_name_list(names)));
    }
  }

  if (!profile_.unnamed.empty()) {
    notes.push_back("these columns have no name and are ignored: " +
                    format_name_list(profile_.unnamed));
  }
  if (recipe_.decimal_separator == ',') notes.emplace_back("numbers have a decimal comma");
  return notes;
}

std::vector<std::string> RecipeFitter::warnings() const {
  std::vector<std::string> notes = profile_.notes;
  std::ranges::move(list_column_notes(decisions_), std::back_inserter(notes));
  if (auto note = describe_placeholders(recipe_.columns)) notes.push_back(std::move(*note));
  if (auto note = describe_lowered_hash_bits()) notes.push_back(std::move(*note));
  if (!options_.text_option.empty() && !recipe_.has_text()) {
    notes.push_back(fmt::format(
        "{} has no effect, because no column is a text; declare one with --columns 'NAME=text'",
        options_.text_option));
  }

  // Features that were fitted only on the first rows are poor if the rows are sorted. That happens
  // if compressed files are too long to spread the sample over them. The search for crosses also
  // reads from the start if --test holds out a fraction of the rows, which it picks by row number.
  if (searched_prefix_rows_) {
    notes.push_back(
        fmt::format("--auto-features sampled only the first {} rows; if the rows are sorted, {}",
                    *searched_prefix_rows_,
                    is_sample_spread_ ? "pass a file to --test instead of a fraction"
                                      : "decompress the files"));
  }
  if (!is_sample_spread_) {
    notes.emplace_back(
        "the features were fitted on a sample of the first rows, because the compressed files are "
        "too large to read twice. If the rows are sorted, decompress the files or split the data "
        "into at least 64 files");
  }

  if (may_memorize_neighbours_) {
    notes.emplace_back(
        "neighbouring rows are similar, as in a time series, so --auto-features may overfit. A "
        "random test split would not reveal this. Add a column that divides the rows into about 50 "
        "consecutive blocks, and declare it with --columns 'block=group' (see "
        "docs/how-to/better-model.md#rows-in-time-order)");
  }

  add_label_notes(recipe_, stats_, profile_.is_regression,
                  /*has_counts=*/options_.loss == Loss::kPoisson, notes);
  return notes;
}

}  // namespace hogwild::sgd
