#include "sgd/job/recipe_merge.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <cassert>
#include <cmath>
#include <map>
#include <set>
#include <tuple>

#include "sgd/base/spline.hpp"
#include "sgd/data/features/recipe_fitter.hpp"

namespace hogwild::sgd {
namespace {

/// Adds `more` to the ascending, distinct `values`.
template <typename Value>
void add_distinct(const std::vector<Value>& more, std::vector<Value>& values) {
  std::vector<Value> all;
  std::ranges::set_union(values, more, std::back_inserter(all));
  values = std::move(all);
}

/// Keeps at most `count` evenly spaced `values`, among them the first and the last.
template <typename Value>
void thin_out(std::size_t count, std::vector<Value>& values) {
  if (values.size() <= count) return;
  for (std::size_t i = 1; i < count; ++i) values[i] = values[i * (values.size() - 1) / (count - 1)];
  values.resize(count);
}

/// Adds the unit of a shard to `unit`. Returns false if they conflict. Plain numbers fit any unit.
bool add_unit(const std::string& part, std::string& unit) {
  if (unit.empty()) unit = part;
  return part.empty() || part == unit;
}

/// Returns the properties in which the recipes of all shards must be equal.
auto extract_outline(const Recipe& recipe) {
  std::set<std::string> names;
  for (const RecipeColumn& column : recipe.columns) names.insert(column.name);
  for (std::size_t i = 0; i < recipe.crosses.size(); ++i) names.insert(recipe.cross_name(i));
  return std::tuple(recipe.format, recipe.hash_bits, recipe.ngrams, recipe.label_column, names);
}

/// One column of the shards that have been added so far.
struct PooledColumn {
  RecipeColumn column{.is_empty = true};
  double rows = 0;
  double terms = 0;  ///< For a text column, the sum of the distinct terms of each sampled text.
  std::vector<std::string> id_hashes{};

  /// Adds a shard with `part_rows` rows. Returns false if it reads the column in another way.
  bool add(const RecipeColumn& part, double part_rows) {
    id_hashes.insert(id_hashes.end(), part.id_hashes.begin(), part.id_hashes.end());
    if (column.is_empty || (rows == 0 && !part.is_empty)) column = part;
    if (part.kind == ColumnKind::kIgnored) return true;
    if (part.kind != column.kind || !add_unit(part.unit, column.unit)) return false;
    // Dates such as 3/4/2026 fit both orders, so a shard with 13/4/2026 decides.
    if (part.date_order != column.date_order) {
      if (part.is_date_order_guessed) return true;
      if (!column.is_date_order_guessed) return false;
      column = part;
      rows = 0;
    }
    column.is_date_order_guessed &= part.is_date_order_guessed;
    add_distinct(part.categories, column.categories);
    add_distinct(part.knots, column.knots);
    if (part.is_number() && !part.range) return true;  // No row with a weight has a value.
    rows += part_rows;
    if (part.kind == ColumnKind::kText) terms += std::round(part.mean * part_rows);
    if (!part.range) return true;
    if (auto& zone = column.type.zone; zone && part.type.zone && zone->name != part.type.zone->name)
      zone = TimeZone();
    add_numbers(part, part_rows / rows);
    return part.first_year == column.first_year || centre_century();
  }

  /// Returns true if ids repeat so often in all shards that infer_column() would find categories.
  bool has_repeated_ids() {
    if (id_hashes.empty()) return false;
    std::ranges::sort(id_hashes);
    id_hashes.resize(std::min(id_hashes.size(), kMaxIdHashes));
    const std::size_t distinct = std::set(id_hashes.begin(), id_hashes.end()).size();
    if (column.kind == ColumnKind::kNumeric) return 2 * distinct <= id_hashes.size();
    return column.kind == ColumnKind::kIgnored && distinct < id_hashes.size();
  }

  /// Makes two-digit years stand for those around the range. Returns false if it is too wide.
  bool centre_century() {
    const double first = 1970 + column.range->min / 365.25;
    const double last = 1970 + column.range->max / 365.25;
    column.first_year =
        static_cast<unsigned>(std::clamp<double>((first + last) / 2 - 50, 1, kMaxFirstYear));
    return last - first < 98;
  }

  void add_numbers(const RecipeColumn& part, double share) {
    const double shift = part.mean - column.mean;
    const double within =
        std::lerp(std::pow(column.deviation, 2), std::pow(part.deviation, 2), share);
    column.deviation = std::sqrt(within + share * (1 - share) * shift * shift);
    column.mean += share * shift;
    const NumberRange range = column.range.value_or(*part.range);
    column.range = {std::min(range.min, part.range->min), std::max(range.max, part.range->max)};
    // A shard with one or two values has no knots, but all shards together may need a curve.
    if (part.kind == ColumnKind::kNumeric && part.knots.empty()) {
      for (const double end : {part.range->min, part.range->max}) add_distinct({end}, column.knots);
    }
    column.calendar |= part.calendar;
    column.calendar_baseline = find_calendar_baseline(column.calendar);
    column.is_lenient |= part.is_lenient;
    column.has_mixed_types |=
        part.has_mixed_types || (part.type != column.type && !(part.type.zone && column.type.zone));
  }
};

void pool_terms(const std::vector<SharedRecipe>& parts, Recipe& all) {
  std::vector<std::uint32_t> frequency(std::size_t{1} << all.hash_bits);
  all.document_count = 0;
  for (const SharedRecipe& part : parts) {
    all.document_count += part->document_count;
    for (const auto& [bucket, count] : part->document_frequency) frequency[bucket] += count;
  }
  all.document_frequency.clear();
  for (std::uint32_t bucket = 0; bucket < frequency.size(); ++bucket) {
    if (frequency[bucket] > 0) all.document_frequency.emplace_back(bucket, frequency[bucket]);
  }
}

}  // namespace

std::expected<Recipe, std::string> merge_recipes(const std::vector<SharedRecipe>& parts) {
  assert(!parts.empty());
  Recipe all = *parts.front();
  std::map<std::string, PooledColumn> pooled;
  bool has_splines = false;
  for (const SharedRecipe& part : parts) {
    if (extract_outline(*part) != extract_outline(all))
      return std::unexpected("the shards differ in their columns, or in options such as --label");
    add_distinct(part->classes, all.classes);
    add_distinct(part->numeric_classes, all.numeric_classes);
    if (!add_unit(part->label_unit, all.label_unit))
      return std::unexpected("the shards differ in the unit of their labels; convert them to one");
    for (const RecipeColumn& column : part->columns) {
      has_splines |= !column.knots.empty();
      if (pooled[column.name].add(column, static_cast<double>(part->document_count))) continue;
      return std::unexpected(fmt::format(
          "the shards differ in the kind, unit, date order or century of column \"{0}\"; "
          "correct its values, or use --columns '{0}=KIND'",
          column.name));
    }
  }
  if (!all.classes.empty()) add_distinct(all.numeric_classes, all.classes);
  all.numeric_classes.clear();
  std::set<std::string, KeyLess> seen;
  std::erase_if(all.classes, [&](const std::string& name) { return !seen.insert(name).second; });
  if (all.classes.size() > kMaxOutputs)
    return std::unexpected(fmt::format("the shards have more than {} classes", kMaxOutputs));
  pool_terms(parts, all);
  for (RecipeColumn& column : all.columns) {
    PooledColumn& pool = pooled[column.name];
    // No shard has listed these categories, so all are hashed.
    if (pool.has_repeated_ids()) pool.column = {column.name, ColumnKind::kCategorical};
    column = std::move(pool.column);
    column.id_hashes.clear();
    if (column.kind == ColumnKind::kText)
      column.mean = pool.terms / static_cast<double>(all.document_count);
    thin_out(kMaxCategories, column.categories);  // The others are hashed.
    if (!has_splines || column.knots.size() < kMinKnots) column.knots.clear();
    thin_out(kMaxKnots, column.knots);
  }
  return all;
}

}  // namespace hogwild::sgd
