#include "sgd/table/fitting/undecided_columns.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "sgd/table/fitting/fit_column.hpp"
#include "sgd/table/fitting/given_crosses.hpp"
#include "sgd/table/fitting/sample_summary.hpp"
#include "sgd/table/fitting/table_profile.hpp"

namespace hogwild::sgd {
namespace {

/// Returns true if at least half of the new `values` of `column` have occurred before, in these or
/// in earlier rows. A few repeated ids prove nothing. Only hashes that both could have kept count.
bool do_values_return(const IgnoredColumn& column, const DistinctValues& values) {
  constexpr std::uint64_t kMinOccurrences = 10;
  const std::vector<std::uint32_t>& earlier = column.value_hashes;
  std::uint64_t occurrences = 0;
  std::uint64_t first_occurrences = 0;
  for (const DistinctValues::Entry& entry : values.smallest) {
    const std::uint32_t hash = IgnoredColumn::shorten(entry.hash);
    if (earlier.size() == IgnoredColumn::kMaxHashes && hash > earlier.back()) break;
    occurrences += entry.count;
    first_occurrences += std::ranges::binary_search(earlier, hash) ? 0U : 1U;
  }
  return occurrences >= kMinOccurrences && 2 * first_occurrences <= occurrences;
}

/// Returns what the evidence so far makes of the undecided `column`, given its new `profile`.
std::expected<FittedColumn, std::string> decide_again(Column column, ColumnProfile profile) {
  auto& ignored = std::get<IgnoredColumn>(column.reading);
  if (ignored.is_empty) {
    // A few stray values would fix the kind for ever. A small file cannot have more.
    const bool has_evidence = profile.values >= ColumnProfile::kMinValuesForPatterns ||
                              2 * profile.weight >= profile.rows;
    if (!has_evidence) return FittedColumn{std::move(column)};
    return fit_column(column.name, profile);
  }
  if (do_values_return(ignored, profile.distinct)) {
    ColumnProfile doubled = profile;  // One half stands for the earlier rows.
    doubled.merge(profile);
    auto fitted = fit_column(column.name, doubled);
    // Row numbers return in each file. As a quantity, they would leak the label of sorted rows.
    if (!fitted || !std::holds_alternative<NumericColumn>(fitted->column.reading)) return fitted;
  }
  for (const DistinctValues::Entry& entry : profile.distinct.smallest) ignored.remember(entry.hash);
  return FittedColumn{std::move(column)};
}

/// Sets the parameters of the `taken` columns of `recipe` from `sample`.
Result<void> fit_taken_columns(const std::vector<std::size_t>& taken, const TableSample& sample,
                               const RecipeOptions& options, unsigned threads, Recipe& recipe) {
  Recipe part = recipe;
  part.columns.clear();
  part.crosses.clear();
  for (const std::size_t i : taken) part.columns.push_back(recipe.columns[i]);
  const ConversionOptions conversion{.use = TableUse::kFit,
                                     .skips_unlabeled = true,
                                     .is_regression = is_regression(options.label_kind),
                                     .number_uses = list_number_uses(part)};
  const auto summary = summarize_sample(sample, part, conversion, options.holdout, threads);
  if (!summary) return std::unexpected(summary.error());
  for (std::size_t i = 0; i < taken.size(); ++i) {
    Column& column = recipe.columns[taken[i]];
    column.fit(summary->columns[i], std::max<std::uint64_t>(1, summary->documents));
    column.fit_scale(summary->stats.numbers[i], options.has_intercept);
    column.record(summary->stats.column(i), /*is_complete=*/false);
  }
  return {};
}

}  // namespace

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

  ExtendedRecipe extended{recipe};
  std::vector<std::size_t> taken;
  for (std::size_t i = 0; i < undecided.size(); ++i) {
    Column& column = extended.recipe.columns[undecided[i]];
    const DeclaredColumn* const declared = options.find_declaration(column.name);
    const ColumnProfile& profile = (*profiles)[i];
    if (declared == nullptr && profile.values == 0) continue;
    const auto fitted =
        declared == nullptr
            ? decide_again(column, profile)
            : fit_column(column.name, is_shard ? ColumnProfile() : profile, declared);
    if (!fitted) return file_error(sample.chunks.front().file->name, fitted.error());
    const bool is_used = fitted->column.traits().presence != ColumnTraits::Presence::kNever;
    if (declared != nullptr || !is_shard) column = fitted->column;
    if (!is_used) continue;
    if (column.is_undecided()) {
      extended.notes.push_back(fmt::format(
          R"(column "{0}" is still ignored, because shards cannot agree on it in an update; --columns '{0}={1}' uses it)",
          column.name, fitted->column.traits().name));
      continue;
    }
    extended.notes.push_back(fmt::format(
        R"(column "{0}" was ignored so far, and is {1} from now on; --columns '{0}=ignored' leaves it out)",
        column.name, column.traits().name));
    if (!fitted->note.empty()) extended.notes.push_back(fitted->note);
    if (!is_shard) taken.push_back(undecided[i]);
  }
  if (!taken.empty()) {
    if (auto done = fit_taken_columns(taken, sample, options, threads, extended.recipe); !done) {
      return std::unexpected(done.error());
    }
  }
  extended.recipe.unweighted_features =
      translate_features(recipe.unweighted_features, recipe, extended.recipe);
  return extended;
}

}  // namespace hogwild::sgd
