#include "sgd/table/fitting/recipe_fitter.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <cassert>
#include <cmath>
#include <utility>

#include "sgd/data/dataset/labels.hpp"
#include "sgd/data/training/standardization.hpp"
#include "sgd/table/features/table_notes.hpp"
#include "sgd/table/fitting/given_crosses.hpp"
#include "sgd/table/search/cross_search.hpp"

namespace hogwild::sgd {
namespace {

/// Returns a copy of `recipe` that leaves all numbers unchanged, if the table may hold the weights
/// of words. The learner then sees and judges the same values as in other formats.
std::optional<Recipe> fit_term_matrix(const Recipe& recipe, const TableStats& stats) {
  std::size_t features = 0;
  double squared_norm = 0.0;
  std::uint64_t frequent_entries = 0;
  std::uint64_t rare_entries = 0;
  for (const NumberStats& numbers : stats.numbers) {
    const std::uint64_t entries = numbers.count - numbers.zeros;
    if (entries == 0) continue;
    // Missing values and large offsets need the mean to be subtracted.
    if (numbers.count < stats.rows ||
        choose_label_offset(numbers.range.min, numbers.range.max) != 0.0) {
      return std::nullopt;
    }
    ++features;
    squared_norm += std::pow(numbers.mean, 2) + std::pow(numbers.deviation(), 2);
    (entries > numbers.zeros ? frequent_entries : rare_entries) += entries;
  }
  constexpr double kMaxSquaredNorm = 1e18;  // Larger values may not be safe as floats.
  if (frequent_entries > rare_entries || !(squared_norm < kMaxSquaredNorm) ||
      !look_like_text(features, squared_norm)) {
    return std::nullopt;
  }
  Recipe plain = recipe;
  for (Column& column : plain.columns) {
    if (NumberScale* const scale = column.scale()) {
      scale->mean = 0.0;
      scale->deviation = 1.0;
    }
  }
  return plain.is_plain_matrix() ? std::optional(std::move(plain)) : std::nullopt;
}

/// Returns the profile of all rows of a column, given the `sampled` one and the `stats` that
/// contradict it. The sample stands for the values that fit, and the examples for the others.
ColumnProfile add_misfits(ColumnProfile sampled, const ColumnStats& stats, char decimal_separator,
                          const DeclaredColumn* declared) {
  const UnexpectedValues& unexpected = stats.unexpected;
  std::vector<SampledValue> values;
  for (const std::string& text : unexpected.examples) values.push_back({text, decimal_separator});
  if (const Occurrences& first = unexpected.invalid;
      first.has_true_line && !first.is_file_named && first.value == values.front().text) {
    values.front().line = first.position.line;
  }
  ColumnProfile misfits = ColumnProfile::from_values(
      values, 0.0, declared != nullptr ? declared->date_order : std::nullopt);
  misfits.scale(static_cast<double>(unexpected.misfits) / static_cast<double>(values.size()));
  const std::uint64_t fitting = stats.numbers.count + unexpected.invalid.count - unexpected.misfits;
  if (sampled.weight > 0.0) sampled.scale(static_cast<double>(fitting) / sampled.weight);
  sampled.merge(misfits);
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

Result<void> RecipeFitter::fit(const TableSample& sample, unsigned threads) {
  is_sample_complete_ = sample.is_complete;
  is_sample_spread_ = sample.is_spread;
  auto profile = profile_table(sample, options_, name_, threads);
  if (!profile) return std::unexpected(profile.error());
  profile_ = std::move(*profile);
  if (auto decided = decide_columns(); !decided) return decided;
  // The classes decide which records are rows, so new classes may need a second look.
  for (bool is_first = true;; is_first = false) {
    if (auto observed = observe_sample(sample, threads); !observed) return observed;
    const auto has_new_kinds = revise_columns();
    if (!has_new_kinds) return std::unexpected(has_new_kinds.error());
    const bool was_regression = profile_.is_regression;
    const auto has_new_labels = update_labels(sample.is_complete);
    if (!has_new_labels) return std::unexpected(has_new_labels.error());
    const bool has_new_rows =
        *has_new_labels && (std::ranges::any_of(recipe_.classes, is_missing) ||
                            profile_.is_regression != was_regression);
    if (!*has_new_kinds && (!is_first || !has_new_rows)) break;
  }
  if (auto scaled = update_scales(/*is_first=*/true); !scaled) {
    return std::unexpected(scaled.error());
  }
  return {};
}

Result<bool> RecipeFitter::confirm(const TableStats& stats) {
  stats_ = stats;
  const auto has_new_scales = update_scales(/*is_first=*/false);
  if (!has_new_scales) return has_new_scales;
  const auto has_new_kinds = revise_columns();
  if (!has_new_kinds) return has_new_kinds;
  const auto has_new_labels = update_labels(/*is_complete=*/true);
  if (!has_new_labels) return has_new_labels;
  if (*has_new_kinds || *has_new_scales || *has_new_labels) return false;
  if (auto valid = validate_numbers(); !valid) return std::unexpected(valid.error());
  recipe_ = add_observations(recipe_, stats, /*is_complete=*/true);
  return true;
}

Recipe RecipeFitter::make_provisional_recipe() const {
  return add_observations(recipe_, stats_, is_sample_complete_);
}

// ── The kinds of the columns ──

Result<void> RecipeFitter::decide_columns() {
  recipe_ = {.format = options_.format,
             .hash_bits = options_.hash_bits,
             .ngrams = options_.ngrams,
             .has_splines = options_.has_splines && options_.format == InputFormat::kTable,
             .has_char_ngrams = options_.has_char_ngrams,
             .has_auto_features = options_.has_auto_features,
             .delimiter = profile_.delimiter,
             .decimal_separator = profile_.decimal_separator,
             .has_header = profile_.has_header,
             .label_column = profile_.label_column,
             .label_position = profile_.label_position,
             .label_unit = profile_.is_regression ? profile_.label_unit : ""};
  if (options_.format == InputFormat::kText) {
    recipe_.columns = {{.reading = TextColumn()}};
    if (options_.crosses.empty() && (!options_.has_splines || options_.may_omit_curves)) return {};
    return file_error(name_, fmt::format("{} needs the columns of a table, but this is plain text",
                                         options_.crosses.empty() ? "--splines" : "--cross"));
  }
  if (is_shard_ && options_.has_auto_features) {
    return file_error(
        name_,
        "--auto-features needs a sample of all rows, which --shard keeps private; run hogwild "
        "train --auto-features on one shard, and give all nodes the options that it prints");
  }
  recipe_.quoting = options_.csv.quoting;
  decisions_.clear();
  for (std::size_t i = 0; i < profile_.names.size(); ++i) {
    const std::string& name = profile_.names[i];
    auto fitted = fit_column(name, profile_.columns[i], options_.find_declaration(name));
    if (!fitted) return file_error(name_, fitted.error());
    recipe_.columns.push_back(decisions_.emplace_back(std::move(*fitted)).column);
  }
  return find_crosses();
}

// Adds to the profiles what stats_ has found. Returns true if that has changed a decision.
Result<bool> RecipeFitter::revise_columns() {
  bool has_changed = false;
  for (const auto& [index, unexpected] : stats_.unexpected) {
    profile_.columns[index].missing.merge(unexpected.missing);
    const Column& column = recipe_.columns[index];
    const ColumnStats stats = stats_.column(index);
    if (unexpected.examples.empty() || !column.is_contradicted_by(stats)) continue;
    // A profile of all rows has had these values already.
    std::vector<Column>& replaced = replaced_[column.name];
    if (replaced.empty() && profile_.columns[index].rows >= static_cast<double>(stats.rows)) {
      continue;
    }
    const DeclaredColumn* const declared = options_.find_declaration(column.name);
    ColumnProfile profile =
        add_misfits(profile_.columns[index], stats, recipe_.decimal_separator, declared);
    auto fitted = fit_column(column.name, profile, declared);
    if (!fitted) return file_error(name_, fitted.error());
    // If neither of two readings fits all values, each would replace the other for ever.
    if (fitted->column == decisions_[index].column ||
        std::ranges::count(replaced, fitted->column) > 0) {
      continue;
    }
    replaced.push_back(decisions_[index].column);
    std::ranges::copy(unexpected.examples, std::back_inserter(misfits_[column.name]));
    profile_.columns[index] = std::move(profile);
    decisions_[index] = std::move(*fitted);
    recipe_.columns[index] = decisions_[index].column;
    has_changed = true;
  }
  Result<void> valid = has_changed ? find_crosses() : Result<void>();
  if (valid) valid = validate_crosses();
  if (!valid) return std::unexpected(valid.error());
  return has_changed;
}

// ── The crosses ──

Result<void> RecipeFitter::find_crosses() {
  auto crosses = list_given_crosses(options_, recipe_.columns);
  if (!crosses) return file_error(name_, crosses.error());
  if (!is_shard_) recipe_.crosses = std::move(*crosses);
  return {};
}

Result<void> RecipeFitter::validate_crosses() const {
  for (const Cross& cross : recipe_.crosses) {
    if (const auto valid = cross.validate(recipe_.columns); !valid) {
      return file_error(name_, valid.error());
    }
  }
  const std::uint64_t cells = count_listed_cells(recipe_.crosses, recipe_.columns);
  if (cells <= kMaxRecipeCells) return {};
  return file_error(
      name_, fmt::format("--cross gives {} features; expected at most {}", cells, kMaxRecipeCells));
}

// Only a small model has a penalty for each curve if they have more weights than there are rows.
// Test: test_few_rows_of_many_numbers_get_no_curves.
bool RecipeFitter::has_excess_curves() const {
  std::uint64_t weights = 0;
  for (const Column& column : recipe_.columns) {
    weights += column.traits().is_quantity ? column.count_features().listed : 0;
  }
  return weights > std::max(kMaxSmallModelParameters, recipe_.document_count);
}

void RecipeFitter::omit_curves() {
  recipe_.has_splines = false;
  for (std::size_t i = 0; i < samples_.size(); ++i) {
    samples_[i].quantiles.clear();
    recipe_.columns[i].fit(samples_[i], recipe_.document_count);
  }
}

Result<void> RecipeFitter::choose_crosses(const TableSample& sample, TableReader& reader,
                                          std::size_t segments, unsigned threads) {
  if (!options_.has_auto_features || !recipe_.has_column(&ColumnTraits::can_cross)) return {};
  const auto rows = draw_search_sample({sample, reader, segments}, recipe_, conversion_options(),
                                       options_.holdout, threads);
  if (!rows) return std::unexpected(rows.error());
  searched_prefix_ = rows->prefix_rows;
  // A mere conversion has not had to decide on the task.
  const bool has_targets =
      profile_.is_regression ||
      (!options_.needs_labels && recipe_.classes.empty() && has_numbers_to_predict());
  const Loss loss = has_targets ? options_.loss.value_or(Loss::kSquared) : Loss::kLogistic;

  if (options_.may_omit_curves && is_sample_complete_ &&
      (has_excess_curves() || !are_curves_worthwhile(*rows, recipe_, samples_, loss))) {
    omit_curves();
  }
  std::ranges::move(search_crosses(*rows, recipe_, std::exchange(samples_, {}), loss, threads),
                    std::back_inserter(recipe_.crosses));
  return {};
}

// ── The parameters of the columns ──

// A column that tolerates invalid values must still have some valid ones.
Result<void> RecipeFitter::validate_numbers() const {
  for (const auto& [index, unexpected] : stats_.unexpected) {
    const Column& column = recipe_.columns[index];
    if (is_shard_ || !column.scale() || unexpected.misfits == 0 ||
        stats_.numbers[index].count > 0) {
      continue;
    }
    if (unexpected.invalid.count > 0) {
      return unexpected.invalid.error(column.format_invalid(unexpected.invalid.value));
    }
    return file_error(name_, fmt::format(R"(no shard has a valid value in the {} column "{}")",
                                         column.traits().name, column.name));
  }
  return {};
}

// The categories, the knots and the document frequencies stay those of the sample,
// so that nodes that read only some of the rows get the same features as a process that reads all.
Result<void> RecipeFitter::observe_sample(const TableSample& sample, unsigned threads) {
  if (auto found = find_crosses(); !found) return found;  // Drops those of an earlier search.
  auto summary = summarize_sample(sample, recipe_, conversion_options(), options_.holdout, threads);
  if (!summary) return std::unexpected(summary.error());
  add_misfit_categories(recipe_, *summary);
  fit_parameters(*summary);
  stats_ = std::move(summary->stats);
  return {};
}

void RecipeFitter::add_misfit_categories(const Recipe& recipe, SampleSummary& summary) const {
  for (std::size_t i = 0; i < recipe.columns.size(); ++i) {
    const auto found = misfits_.find(recipe.columns[i].name);
    if (found == misfits_.end() || !recipe.columns[i].traits().lists_values) continue;
    ColumnSample more;
    for (const std::string& text : found->second) {
      more.categories.push_back({std::string(to_key(text, recipe.decimal_separator)), 1.0});
    }
    summary.columns[i] = ColumnSample::merge({{&summary.columns[i], &more}});
  }
}

void RecipeFitter::fit_parameters(const SampleSummary& summary) {
  recipe_.document_count = std::max<std::uint64_t>(1, summary.documents);
  recipe_.document_frequency = summary.frequencies;
  for (std::size_t i = 0; i < recipe_.columns.size(); ++i) {
    recipe_.columns[i].fit(summary.columns[i], recipe_.document_count);
  }
  for (Cross& cross : recipe_.crosses) {
    for (Factor& factor : cross.factors) factor.fit(summary.columns[factor.column]);
  }
  if (options_.has_auto_features) samples_ = summary.columns;
}

// Sets the scales of all columns if `is_first`, or if one of them is far off. Returns true if it
// has set them.
Result<bool> RecipeFitter::update_scales(bool is_first) {
  if (auto plain = fit_term_matrix(recipe_, stats_)) {
    return !std::exchange(recipe_, std::move(*plain)).is_plain_matrix();
  }
  bool is_off = is_first;
  for (std::size_t i = 0; i < stats_.numbers.size(); ++i) {
    const NumberStats& numbers = stats_.numbers[i];
    if (numbers.count == 0) continue;
    if (!std::isfinite(std::hypot(numbers.deviation(), numbers.mean))) {
      return error_at(name_, {},
                      fmt::format(R"(column "{}" has numbers too large to scale; use --columns to )"
                                  "make it categorical, text or ignored",
                                  recipe_.columns[i].name));
    }
    is_off |= recipe_.columns[i].is_scale_off(numbers, options_.has_intercept);
  }
  for (std::size_t i = 0; is_off && i < stats_.numbers.size(); ++i) {
    recipe_.columns[i].fit_scale(stats_.numbers[i], options_.has_intercept);
  }
  return is_off;
}

// ── Messages ──

std::vector<std::string> RecipeFitter::summary() const {
  if (recipe_.format == InputFormat::kText) return {};
  std::vector<std::string> notes;
  if (recipe_.label_column.empty()) {
    notes.emplace_back(
        R"(no column is called "label", so the rows have no labels; --label names another one)");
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
    notes.push_back("ignored columns without a name: " + format_name_list(profile_.unnamed));
  }
  if (recipe_.decimal_separator == ',') notes.emplace_back("numbers have a decimal comma");
  return notes;
}

std::vector<std::string> RecipeFitter::warnings() const {
  std::vector<std::string> notes;
  for (const FittedColumn& decision : decisions_) {
    if (!decision.note.empty()) notes.push_back(decision.note);
  }
  if (searched_prefix_) {
    notes.push_back(fmt::format(
        "--auto-features has drawn only on the first {} rows; if the rows are sorted, {}",
        *searched_prefix_,
        is_sample_spread_ ? "give --test a file instead of a share" : "decompress the files"));
  } else if (!is_sample_spread_ &&
             std::ranges::any_of(list_number_uses(recipe_), &NumberUses::has_any)) {
    notes.push_back(
        fmt::format("the {} come from the first rows of compressed files; if the rows are sorted, "
                    "decompress the files",
                    recipe_.has_splines ? "knots of --splines" : "bins of --cross"));
  }
  add_label_notes(recipe_, stats_, profile_.is_regression, notes);
  return notes;
}

Result<void> validate_column_kinds(const Recipe& recipe, const TableStats& stats,
                                   const RecipeOptions& options) {
  for (const auto& [index, unexpected] : stats.unexpected) {
    const Column& column = recipe.columns[index];
    if (options.find_declaration(column.name) != nullptr || unexpected.invalid.count == 0 ||
        !column.is_contradicted_by(stats.column(index))) {
      continue;
    }
    return unexpected.invalid.error(fmt::format(
        R"(column "{0}" was {1} in a sample of the rows, but has {2} values such as {3}; set its kind with --columns '{0}=KIND')",
        column.name, column.scale() ? column.traits().name : "empty", unexpected.invalid.count,
        quote_value(unexpected.invalid.value)));
  }
  return {};
}

}  // namespace hogwild::sgd
