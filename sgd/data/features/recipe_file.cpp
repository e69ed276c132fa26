// Stores recipes in model files, and separates their definition from their observations.
#include <fmt/format.h>

#include <algorithm>
#include <bit>
#include <cmath>
#include <cstddef>
#include <cstdint>
#include <expected>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "sgd/base/block_hash.hpp"
#include "sgd/base/spline.hpp"
#include "sgd/data/dataset/labels.hpp"
#include "sgd/data/features/recipe.hpp"
#include "sgd/data/io/archive.hpp"
#include "sgd/data/io/line_reader.hpp"

namespace hogwild::sgd {
namespace {

void archive_zone(Archive& archive, TimeZone& zone) {
  constexpr double kMaxOffsetSeconds = 24 * 3600;
  archive.field("name", zone.name);
  archive.field("transitions", zone.transitions);
  archive.check(is_sorted_and_unique(zone.transitions));
  if (archive.is_reading()) zone.offsets.clear();  // The field has no default.
  archive.field("offsets", zone.offsets);
  archive.check(zone.offsets.size() == zone.transitions.size() + 1);
  for (const double offset : zone.offsets) archive.check(std::abs(offset) <= kMaxOffsetSeconds);
}

void archive_range(Archive& archive, NumberRange& range) {
  archive.field("min", range.min);
  archive.field("max", range.max);
  archive.check(range.min <= range.max);
}

void archive_number_column(Archive& archive, RecipeColumn& column) {
  constexpr double kMaxDays = 4e6;  // beyond the year 9999
  archive.field("mean", column.mean);
  archive.field("deviation", column.deviation);
  archive.check(column.deviation >= 0.0);
  archive.field("is_lenient", column.is_lenient);
  archive.field("has_mixed_types", column.has_mixed_types);
  archive.field("range", column.range, archive_range);
  if (column.kind == ColumnKind::kDate && column.range)
    archive.check(std::max(-column.range->min, column.range->max) < kMaxDays);
}

void archive_numeric_fields(Archive& archive, RecipeColumn& column) {
  archive.field("unit", column.unit);
  archive.field("is_duration", column.type.is_duration);
  std::vector<double>& knots = column.knots;
  archive.field("knots", knots);
  if (knots.empty()) return;
  archive.check(knots.size() >= kMinKnots && knots.size() <= kMaxKnots &&
                is_sorted_and_unique(knots) && std::isfinite(knots.back() - knots.front()));
}

void archive_date_fields(Archive& archive, RecipeColumn& column) {
  if (archive.is_reading() || column.date_order != DateOrder::kBySeparator)
    archive.field("date_order", column.date_order, kDateOrderNames);
  archive.field("is_date_order_guessed", column.is_date_order_guessed);
  archive.field("first_year", column.first_year);
  archive.check(column.first_year >= 1 && column.first_year <= kMaxFirstYear);
  archive.field("is_time_of_day", column.type.is_time_of_day);
  archive.field("zone", column.type.zone, archive_zone);
  archive.field("calendar_baseline", column.calendar_baseline);
  if (column.range) archive.field("calendar", column.calendar);
}

void archive_column(Archive& archive, RecipeColumn& column) {
  archive.field("name", column.name);
  archive.check(!column.name.empty());
  archive.field("kind", column.kind, kColumnKindNames);
  if (archive.is_reading() || !column.id_hashes.empty())
    archive.field("id_hashes", column.id_hashes);
  if (column.is_number()) archive_number_column(archive, column);
  if (column.kind == ColumnKind::kNumeric) archive_numeric_fields(archive, column);
  if (column.kind == ColumnKind::kDate) archive_date_fields(archive, column);
  if (column.kind == ColumnKind::kText) {
    constexpr double kMaxTerms = 1U << 24U;  // the most hash buckets
    archive.field("mean", column.mean);
    archive.check(column.mean >= 0.0 && column.mean <= kMaxTerms);
  }
  if (column.kind == ColumnKind::kIgnored) archive.field("is_empty", column.is_empty);
  if (column.kind != ColumnKind::kCategorical) return;
  archive.field("has_all_categories", column.has_all_categories);
  archive.field("categories", column.categories);
  archive.check(column.categories.size() <= kMaxCategories &&
                is_sorted_and_unique(column.categories));
}

void archive_cross(Archive& archive, std::pair<std::size_t, std::size_t>& cross) {
  archive.field("first", cross.first);
  archive.field("second", cross.second);
}

void archive_table(Archive& archive, Recipe& recipe) {
  archive.field("delimiter", recipe.delimiter);
  archive.check(recipe.delimiter > 0 && (recipe.delimiter & 0x80) == 0 &&
                !std::string_view("\"\n\r").contains(recipe.delimiter));
  archive.field("decimal_separator", recipe.decimal_separator);
  archive.check(recipe.decimal_separator == '.' || recipe.decimal_separator == ',');
  archive.field("has_header", recipe.has_header);
  archive.field("quoting", recipe.quoting, kQuotingNames);
  archive.field("label_column", recipe.label_column);
  archive.field("label_unit", recipe.label_unit);

  std::vector<RecipeColumn>& columns = recipe.columns;
  archive.field("columns", columns, archive_column);
  archive.check(recipe.format == InputFormat::kCsv || columns.empty());
  std::set<std::string_view> names{recipe.label_column};
  for (const RecipeColumn& column : columns) archive.check(names.insert(column.name).second);
  archive.field("label_position", recipe.label_position);
  archive.check(recipe.label_position <= columns.size());

  archive.field("crosses", recipe.crosses, archive_cross);
  const auto can_cross = [&](std::size_t i) {
    return i < columns.size() &&
           (columns[i].is_number() || columns[i].kind == ColumnKind::kCategorical);
  };
  for (const auto& [first, second] : recipe.crosses)
    archive.check(can_cross(first) && can_cross(second));
}

void archive_terms(Archive& archive, Recipe& recipe) {
  archive.field("hash_bits", recipe.hash_bits);
  archive.check(recipe.hash_bits >= 1 && recipe.hash_bits <= 24);
  archive.field("ngrams", recipe.ngrams);
  archive.check(recipe.ngrams >= 1 && recipe.ngrams <= 5);
  archive.field("document_count", recipe.document_count);
  archive.check(recipe.document_count > 0);

  std::vector<std::uint32_t> buckets;
  std::vector<std::uint32_t> counts;
  for (const auto& [bucket, count] : recipe.document_frequency) {
    buckets.push_back(bucket);
    counts.push_back(count);
  }
  archive.field("buckets", buckets);
  archive.check(
      is_sorted_and_unique(buckets) &&
      (buckets.empty() || std::cmp_less_equal(std::bit_width(buckets.back()), recipe.hash_bits)));
  archive.field("document_frequencies", counts);
  archive.check(counts.size() == buckets.size());
  for (std::size_t i = 0; i < counts.size() && !archive.error(); ++i) {
    archive.check(counts[i] > 0 && counts[i] <= recipe.document_count);
    if (archive.is_reading()) recipe.document_frequency.emplace_back(buckets[i], counts[i]);
  }
}

void archive_classes(Archive& archive, const char* field, std::vector<std::string>& classes) {
  archive.field(field, classes);
  archive.check(classes.size() <= kMaxOutputs && is_sorted_and_unique(classes) &&
                (classes.empty() || !classes.front().empty()));
}

void archive_recipe_fields(Archive& archive, Recipe& recipe) {
  archive.field("format", recipe.format, kInputFormatNames);
  archive_classes(archive, "classes", recipe.classes);
  if (archive.is_reading() || !recipe.numeric_classes.empty())
    archive_classes(archive, "numeric_classes", recipe.numeric_classes);
  archive_table(archive, recipe);
  archive_terms(archive, recipe);
  archive.field("unweighted_features", recipe.unweighted_features);
  archive.check(is_sorted_and_unique(recipe.unweighted_features));
}

void write_recipe_field(Archive& archive, const Recipe& recipe) {
  archive.field("recipe", const_cast<Recipe&>(recipe), archive_recipe_fields);  // only reads it
}

}  // namespace

FeatureLayout::FeatureLayout(const Recipe& recipe) : columns(recipe.columns.size()) {
  const auto numbers =
      static_cast<std::uint32_t>(std::ranges::count_if(recipe.columns, &RecipeColumn::is_number));
  first_hashed = 2 * numbers;
  std::uint32_t next = 0;
  for (std::size_t i = 0; i < columns.size(); ++i) {
    if (!recipe.columns[i].is_number()) continue;
    columns[i] = {.value = next, .missing = numbers + next, .calendar = first_hashed};
    ++next;
    if (recipe.columns[i].kind == ColumnKind::kDate) first_hashed += kCalendarValues;
  }
  for (std::size_t i = 0; i < columns.size(); ++i) {
    const RecipeColumn& column = recipe.columns[i];
    columns[i].listed = first_hashed;
    columns[i].listed_count = static_cast<std::uint32_t>(
        column.knots.empty() ? column.categories.size() : column.knots.size() - 1);
    first_hashed += columns[i].listed_count;
  }
}

bool Recipe::has_column(ColumnKind kind) const {
  return std::ranges::count(columns, kind, &RecipeColumn::kind) > 0;
}

bool Recipe::is_plain_matrix() const {
  const auto is_plain = [](const RecipeColumn& column) {
    return column.kind == ColumnKind::kIgnored || column.is_weight() ||
           (column.kind == ColumnKind::kNumeric && column.mean == 0.0 && column.deviation == 1.0 &&
            column.knots.empty());
  };
  return format == InputFormat::kCsv && crosses.empty() && std::ranges::all_of(columns, is_plain);
}

void archive_recipe(Archive& archive, SharedRecipe& recipe) {
  if (recipe && !archive.is_reading()) return write_recipe_field(archive, *recipe);
  std::optional<Recipe> found;
  archive.field("recipe", found, archive_recipe_fields);
  if (found) recipe = std::make_shared<const Recipe>(std::move(*found));
}

std::string format_recipe(const Recipe& recipe) {
  Archive archive;
  write_recipe_field(archive, recipe);
  return std::move(archive).to_file();
}

std::vector<ColumnRange> list_ranges(const Recipe& recipe) {
  std::vector<ColumnRange> ranges;
  for (std::size_t i = 0; i < recipe.columns.size(); ++i) {
    const RecipeColumn& column = recipe.columns[i];
    if (column.range) ranges.push_back({i, *column.range, column.calendar});
    if (column.kind == ColumnKind::kCategorical && !column.has_all_categories)
      ranges.push_back({.column = i});
  }
  return ranges;
}

void widen_ranges(const std::vector<ColumnRange>& ranges, Recipe& recipe) {
  for (const auto& [index, range, calendar] : ranges) {
    if (index >= recipe.columns.size()) continue;
    RecipeColumn& column = recipe.columns[index];
    column.has_all_categories = false;
    if (!column.range) continue;
    column.range = {std::min(column.range->min, range.min), std::max(column.range->max, range.max)};
    column.calendar |= calendar;
  }
}

SharedRecipe copy_without_ranges(const SharedRecipe& recipe) {
  if (!recipe) return nullptr;
  const auto copy = std::make_shared<Recipe>(*recipe);
  for (RecipeColumn& column : copy->columns) {
    column.range.reset();
    column.has_all_categories = false;
  }
  return copy;
}

std::vector<RecipeColumn> list_number_columns(const SharedRecipe& recipe) {
  std::vector<RecipeColumn> columns;
  if (recipe)
    std::ranges::copy_if(recipe->columns, std::back_inserter(columns), &RecipeColumn::is_number);
  return columns;
}

std::vector<std::string> list_class_names(const SharedRecipe& recipe) {
  return recipe ? recipe->classes : std::vector<std::string>();
}

std::string hash_recipe(const SharedRecipe& recipe) {
  if (!recipe) return {};
  Recipe definition = *copy_without_ranges(recipe);
  definition.unweighted_features.clear();
  for (RecipeColumn& column : definition.columns) {
    // Nodes may have different versions of the rules.
    if (auto& zone = column.type.zone) zone = TimeZone{zone->name};
  }
  return fmt::format("{:016x}", hash_chunk(format_recipe(definition)));
}

void code(Codec& codec, SharedRecipe& recipe) {
  std::string bytes = recipe ? format_recipe(*recipe) : "";
  codec.array(bytes, Codec::kAnySize);
  if (!codec.is_reading() || bytes.empty()) return;
  auto parsed = parse_recipe(bytes, {});
  codec.check([&] { return parsed.has_value(); });
  if (parsed) recipe = std::move(*parsed);
}

Result<SharedRecipe> parse_recipe(std::string_view file, const std::string& name) {
  Archive archive(file);
  SharedRecipe recipe;
  archive_recipe(archive, recipe);
  if (archive.error()) return file_error(name, *archive.error());
  if (!recipe) return file_error(name, "the model has no recipe; expected a model of CSV or text");
  return recipe;
}

Result<SharedRecipe> load_recipe(const std::string& path) {
  const auto text = read_decompressed(path);
  if (!text) return std::unexpected(text.error());
  return parse_recipe(text->view(), path);
}

}  // namespace hogwild::sgd
