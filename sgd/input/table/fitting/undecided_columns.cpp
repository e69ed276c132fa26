#include "sgd/input/table/fitting/undecided_columns.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "sgd/input/table/fitting/fit_column.hpp"
#include "sgd/input/table/fitting/given_crosses.hpp"
#include "sgd/input/table/fitting/placeholders.hpp"
#include "sgd/input/table/fitting/sample_summary.hpp"
#include "sgd/input/table/fitting/table_profile.hpp"

namespace hogwild::sgd {
namespace {

/// Returns true if at least half of the new `values` of `column` repeat a value of the new rows or
/// of earlier training. It compares the smallest hashes, which sample the same values on both
/// sides.
bool do_values_recur(const IgnoredColumn& column, const DistinctValues& values) {
  constexpr std::uint64_t kMinOccurrences = 10;  // A few repeated ids prove nothing.
  const std::vector<std::uint32_t>& earlier = column.value_hashes;
  std::uint64_t occurrences = 0;
  std::uint64_t first_occurrences = 0;
  for (const DistinctValues::Entry& entry : values.smallest) {
    const std::uint32_t hash = IgnoredColumn::shorten(entry.hash);
    // Beyond the last hash of a full list, it is unknown which values occurred earlier.
    if (earlier.size() == IgnoredColumn::kMaxHashes && hash > earlier.back()) break;
    occurrences += entry.count;
    first_occurrences += std::ranges::binary_search(earlier, hash) ? 0U : 1U;
  }
  return occurrences >= kMinOccurrences && 2 * first_occurrences <= occurrences;
}

/// Infers the kind of a `column` that earlier training ignored because it was empty or looked like
/// unique ids. `profile` describes the new rows of a run with --init. Returns a column that is
/// still ignored if these rows do not settle it.
std::expected<FittedColumn, std::string> decide_again(Column column, ColumnProfile profile) {
  auto& ignored = std::get<IgnoredColumn>(column.reading);
  if (ignored.is_empty) {
    // The decision is final, so a few stray values must not make it. In a small file, it is enough
    // that half of the rows have a value.
    const bool has_evidence = profile.values >= ColumnProfile::kMinValuesForPatterns ||
                              2 * profile.filled_rows >= profile.rows ||
                              profile.nesting.nested >= ColumnProfile::kMinValuesForPatterns;
    if (!has_evidence) return FittedColumn{std::move(column)};
    return fit_column(column.name, profile);
  }

  // The column was ignored because no value had repeated. If values recur now, count each new row
  // twice, so that fit_column() sees the repeats although the earlier rows are gone.
  if (do_values_recur(ignored, profile.distinct)) {
    ColumnProfile doubled = profile;  // One half stands for the earlier rows.
    doubled.merge(profile);
    auto fitted = fit_column(column.name, doubled);
    // A numeric result is rejected: these are row numbers, which repeat in each file and would leak
    // the label of sorted rows.
    if (!fitted || !std::holds_alternative<NumericColumn>(fitted->column.reading)) return fitted;
  }

  // Keep some hashes of the new values in the column, so that the next run can recognize them.
  for (const DistinctValues::Entry& entry : profile.distinct.smallest) ignored.remember(entry.hash);
  return FittedColumn{std::move(column)};
}

/// Fits the categories, knots and scales of some columns of `recipe` to `sample`. `newly_used` has
/// the indices of these columns, which were ignored so far and have just got a kind.
Result<void> fit_newly_used_columns(const std::vector<std::size_t>& newly_used,
                                    const TableSample& sample, const RecipeOptions& options,
                                    unsigned threads, ExtendedRecipe& extended) {
  Recipe& recipe = extended.recipe;

  // Summarize the sample with a recipe of only these columns.
  Recipe part = recipe;
  part.columns.clear();
  part.crosses.clear();
  for (const std::size_t i : newly_used) part.columns.push_back(recipe.columns[i]);
  const ConversionOptions conversion{.use = TableUse::kFit,
                                     .skips_unlabeled = true,
                                     .is_regression = is_regression(options.label_kind),
                                     .number_uses = list_number_uses(part)};
  auto summary = summarize_sample(sample, part, conversion, options.holdout, threads);
  if (!summary) return std::unexpected(summary.error());

  // If there are placeholders, summarize the sample again without them.
  for (std::size_t i = 0; i < newly_used.size(); ++i) {
    choose_placeholders(summary->stats.column(i).extremes, options, part.columns[i]);
  }
  if (auto note = describe_placeholders(part.columns)) {
    extended.notes.push_back(std::move(*note));
    summary = summarize_sample(sample, part, conversion, options.holdout, threads);
    if (!summary) return std::unexpected(summary.error());
  }

  for (std::size_t i = 0; i < newly_used.size(); ++i) {
    Column& column = part.columns[i];
    column.fit(summary->columns[i], std::max<std::uint64_t>(1, summary->documents));
    column.fit_scale(summary->stats.numbers[i], options.has_intercept);
    column.record(summary->stats.column(i), /*is_complete=*/false);
  }
  choose_sparse_columns(*summary, part.columns);
  for (std::size_t i = 0; i < newly_used.size(); ++i) {
    recipe.columns[newly_used[i]] = std::move(part.columns[i]);
  }
  return {};
}

/// In a run with --init, reconsiders a `column` that was ignored because there was too little data.
/// The column is assigned the `declared` kind, or else a kind inferred from the `profile` of the
/// new rows. Returns whether the column is used from now on, and explains the outcome in `notes`.
std::expected<bool, std::string> take_up_column(Column& column, const ColumnProfile& profile,
                                                const DeclaredColumn* declared, bool is_shard,
                                                std::vector<std::string>& notes) {
  if (declared == nullptr && profile.values + profile.nesting.nested == 0) return false;

  // With --shard, nodes have different rows but need the same recipe. A shard therefore only
  // applies a declared kind, without looking at the values. An inferred kind is only used for
  // advice.
  const auto fitted = declared == nullptr
                          ? decide_again(column, profile)
                          : fit_column(column.name, is_shard ? ColumnProfile() : profile, declared);
  if (!fitted) return std::unexpected(fitted.error());
  if (declared != nullptr || !is_shard) column = fitted->column;

  const bool is_usable = fitted->column.traits().presence != ColumnTraits::Presence::kNever;
  if (!is_usable) return false;
  // A usable kind was found. If the column has not received it above, this is a shard.
  if (column.is_undecided()) {
    notes.push_back(
        fmt::format("column \"{0}\" is still ignored, because shards cannot infer a column's kind "
                    "during an update; use --columns '{0}={1}' to keep it",
                    column.name, fitted->column.traits().name));
    return false;
  }

  notes.push_back(
      fmt::format("column \"{0}\" was previously ignored, but is now read as {1}; use --columns "
                  "'{0}=ignored' to leave it out",
                  column.name, column.traits().name));
  if (!fitted->note.empty()) notes.push_back(fitted->note);
  return true;
}

}  // namespace

// A run with --init starts to use ("takes up") columns that earlier training left undecided because
// they were empty or looked like unique ids, if `sample` or the options now settle their kind.
Result<ExtendedRecipe> take_up_columns(const Recipe& recipe, const TableSample& sample,
                                       const RecipeOptions& options, bool is_shard,
                                       unsigned threads) {
  std::vector<std::size_t> undecided;
  std::vector<std::string> names;
  for (std::size_t i = 0; i < recipe.columns.size(); ++i) {
    if (!recipe.columns[i].is_undecided()) continue;
    undecided.push_back(i);
    names.push_back(recipe.columns[i].name);
  }
  const auto profiles = profile_columns(sample, names, options, threads);
  if (!profiles) return std::unexpected(profiles.error());

  // Decide the kinds. A shard fits no parameters, because they would differ between shards.
  ExtendedRecipe extended{recipe};
  std::vector<std::size_t> newly_used;
  for (std::size_t i = 0; i < undecided.size(); ++i) {
    Column& column = extended.recipe.columns[undecided[i]];
    const DeclaredColumn* const declared = options.find_declaration(column.name);
    const auto is_used = take_up_column(column, (*profiles)[i], declared, is_shard, extended.notes);
    if (!is_used) return file_error(sample.chunks.front().file->name, is_used.error());
    if (*is_used && !is_shard) newly_used.push_back(undecided[i]);
  }

  if (!newly_used.empty()) {
    if (auto done = fit_newly_used_columns(newly_used, sample, options, threads, extended); !done) {
      return std::unexpected(done.error());
    }
  }

  // The features of the new columns have shifted the ids of the old features.
  extended.recipe.unweighted_features =
      translate_features(recipe.unweighted_features, recipe, extended.recipe);
  return extended;
}

}  // namespace hogwild::sgd
