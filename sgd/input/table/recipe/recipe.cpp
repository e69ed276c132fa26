#include "sgd/input/table/recipe/recipe.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <bit>
#include <cstddef>
#include <cstdint>
#include <expected>
#include <numeric>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "sgd/input/table/recipe/zone_rules.hpp"
#include "sgd/rows/dataset/labels.hpp"
#include "sgd/rows/io/archive.hpp"
#include "sgd/rows/io/line_reader.hpp"

namespace hogwild::sgd {
namespace {

/// Writes or reads the syntax of the table, its columns and its crosses, and validates them.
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

  archive.field("has_splines", recipe.has_splines);
  archive.field("has_auto_features", recipe.has_auto_features);

  std::vector<Column>& columns = recipe.columns;
  archive.field("columns", columns, archive_column);
  if (recipe.format == InputFormat::kText) {
    archive.check(columns.size() == 1 && columns[0].name.empty() &&
                  columns[0].kind() == ColumnKind::kText);
  } else {
    // The names must be unique, non-empty and different from the label column's name.
    std::set<std::string_view> names{"", recipe.label_column};
    for (const Column& column : columns) archive.check(names.insert(column.name).second);
  }
  archive.field("label_position", recipe.label_position);
  archive.check(recipe.label_position <= columns.size());

  archive_crosses(archive, recipe.crosses, columns);
}

/// Writes or reads the settings of texts and the document frequencies, and validates them.
void archive_terms(Archive& archive, Recipe& recipe) {
  archive.field("hash_bits", recipe.hash_bits);
  archive.check(recipe.hash_bits >= 1 && recipe.hash_bits <= 24);
  archive.field("ngrams", recipe.ngrams);
  archive.check(recipe.ngrams >= 1 && recipe.ngrams <= 5);
  archive.field("has_char_ngrams", recipe.has_char_ngrams);
  archive.field("document_count", recipe.document_count);
  archive.check(recipe.document_count > 0);

  // The file stores the (bucket, count) pairs as two parallel arrays.
  std::vector<std::uint32_t> buckets;
  std::vector<std::uint32_t> counts;
  for (const auto& [bucket, count] : recipe.document_frequency) {
    buckets.push_back(bucket);
    counts.push_back(count);
  }
  archive.field("buckets", buckets);
  const bool are_buckets_in_range =
      buckets.empty() || std::cmp_less_equal(std::bit_width(buckets.back()), recipe.hash_bits);
  archive.check(is_sorted_and_unique(buckets) && are_buckets_in_range);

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
  if (archive.is_reading() || recipe.folds_spellings) {
    archive.field("folds_spellings", recipe.folds_spellings);
  }
  if (archive.is_reading() || recipe.keeps_codes) archive.field("keeps_codes", recipe.keeps_codes);
  if (archive.is_reading() || recipe.is_fasttext) archive.field("is_fasttext", recipe.is_fasttext);
  if (archive.is_reading() || recipe.has_tags) archive.field("has_tags", recipe.has_tags);
  archive_classes(archive, "classes", recipe.classes);
  archive_classes(archive, "missing_labels", recipe.missing_labels);
  archive_table(archive, recipe);
  archive_terms(archive, recipe);
  archive.field("unweighted_features", recipe.unweighted_features);
  archive.check(is_sorted_and_unique(recipe.unweighted_features));
}

void write_recipe_field(Archive& archive, const Recipe& recipe) {
  // The cast is safe, because an archive that is being written only reads the recipe.
  archive.field("recipe", const_cast<Recipe&>(recipe), archive_recipe_fields);
}

}  // namespace

bool DeclaredColumn::matches(const Column& column) const {
  // A declared column keeps all of its values.
  if (column.scale() != nullptr && !column.scale()->placeholders.empty()) return false;

  const auto* const dates = std::get_if<DateColumn>(&column.reading);
  if (dates == nullptr) return kind == column.kind() || column.is_undecided();

  // Inference leaves the order to the separator unless it finds the day or the year first.
  const DateOrder order =
      dates->order == DateOrder::kBySeparator ? DateOrder::kMonthFirst : dates->order;
  return kind == column.kind() && (!date_order || date_order == order) &&
         (!first_year || first_year == dates->first_year) &&
         (!zone || (dates->zone && zone == dates->zone->name));
}

const DeclaredColumn* RecipeOptions::find_declaration(std::string_view name) const {
  const auto found = std::ranges::find(columns, name, &DeclaredColumn::name);
  return found == columns.end() ? nullptr : &*found;
}

bool RecipeOptions::names_column(const std::string& name) const {
  // A cross has the form A[@VIEW][:B[@VIEW]].
  const auto has_factor = [&name](const std::string& cross) {
    const std::string enclosed = ':' + cross + ':';
    return enclosed.contains(':' + name + ':') || enclosed.contains(':' + name + '@');
  };
  return name == label_column || find_declaration(name) != nullptr ||
         std::ranges::any_of(crosses, has_factor);
}

FeatureLayout::FeatureLayout(const Recipe& recipe) : columns(recipe.columns.size()) {
  // Gives each column the next count(column) features, and stores their start in the member
  // `first`.
  std::uint32_t next_feature = 0;
  const auto assign = [&](std::uint32_t ColumnFeatures::* first, const auto& count) {
    for (std::size_t i = 0; i < columns.size(); ++i) {
      columns[i].*first = next_feature;
      next_feature += count(recipe.columns[i]);
    }
  };

  // Numbers and dates, which have a scale, get a feature for the value and some for "missing" and
  // placeholders. Then come the hours, weekdays and months, and the `listed` categories and basis
  // functions of curves.
  const auto count_numbers = [](const Column& column) { return column.scale() ? 1U : 0U; };
  assign(&ColumnFeatures::value, count_numbers);
  assign(&ColumnFeatures::missing,
         [](const Column& column) { return column.count_features().missing; });
  assign(&ColumnFeatures::calendar,
         [](const Column& column) { return column.count_features().calendar; });
  assign(&ColumnFeatures::listed,
         [](const Column& column) { return column.count_features().listed; });

  // A cross has a feature for each cell, that is, each combination such as (Rome, Monday).
  first_cell = next_feature;
  for (const Cross& cross : recipe.crosses) {
    crosses.push_back({.term = static_cast<std::uint32_t>(columns.size() + crosses.size()),
                       .first = next_feature,
                       .count = cross.count_listed_cells(recipe.columns)});
    next_feature += crosses.back().count;
  }

  first_hashed = next_feature;
}

SpellingRules Recipe::find_spelling_rules() const {
  if (!folds_spellings) return SpellingRules::kNone;
  return keeps_codes ? SpellingRules::kKeepsCodes : SpellingRules::kFoldsCodes;
}

SpellingRules Recipe::find_spelling_rules(std::size_t index) const {
  const auto* const categories = std::get_if<CategoricalColumn>(&columns[index].reading);
  const bool keeps_case = categories != nullptr && categories->keeps_case;
  return keeps_case ? SpellingRules::kKeepsCase : find_spelling_rules();
}

bool Recipe::has_column(bool ColumnTraits::* trait) const {
  return std::ranges::any_of(columns, [=](const Column& column) { return column.traits().*trait; });
}

bool Recipe::has_text() const {
  return std::ranges::count(columns, FeatureRole::kWord, &Column::find_hashed_role) > 0;
}

std::string Recipe::term_name(std::size_t term) const {
  if (term < columns.size()) return columns[term].name;
  return crosses[term - columns.size()].format(columns);
}

std::optional<FeatureRole> Recipe::find_hashed_role(std::size_t term) const {
  if (term < columns.size()) return columns[term].find_hashed_role();
  if (!crosses[term - columns.size()].has_hashed_features(columns)) return std::nullopt;
  return FeatureRole::kProduct;
}

bool Recipe::is_plain_matrix() const {
  const auto is_plain = [](const Column& column) {
    const NumberScale* const scale = column.scale();
    const FeatureCounts counts = column.count_features();
    return (scale == nullptr || (scale->mean == 0.0 && scale->deviation == 1.0)) &&
           counts.calendar + counts.listed == 0 && !column.find_hashed_role();
  };
  return crosses.empty() && std::ranges::all_of(columns, is_plain);
}

void archive_recipe(Archive& archive, SharedRecipe& recipe) {
  if (recipe && !archive.is_reading()) {
    write_recipe_field(archive, *recipe);
    return;
  }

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
    const Column& column = recipe.columns[i];
    const std::optional<ObservedRange> seen = column.find_range();
    const std::uint64_t zone_rules = hash_zone_rules(column, seen);
    if (seen || zone_rules != 0) ranges.push_back({i, seen, zone_rules});
  }
  return ranges;
}

void widen_ranges(const std::vector<ColumnRange>& ranges, Recipe& recipe) {
  for (const ColumnRange& range : ranges) {
    if (range.seen && range.column < recipe.columns.size()) {
      recipe.columns[range.column].widen(*range.seen);
    }
  }
}

void widen_ranges(const TableStats& stats, Recipe& recipe) {
  for (std::size_t i = 0; i < stats.numbers.size(); ++i) {
    const NumberStats& numbers = stats.numbers[i];
    if (numbers.count > 0 || stats.unlisted[i] > 0) {
      recipe.columns[i].widen({numbers.range, numbers.calendar});
    }
  }
}

SharedRecipe copy_without_ranges(const SharedRecipe& recipe) {
  if (!recipe) return nullptr;
  const auto copy = std::make_shared<Recipe>(*recipe);
  for (Column& column : copy->columns) column.forget_range();
  return copy;
}

Recipe copy_without_values(Recipe recipe) {
  for (Column& column : recipe.columns) column.forget_values();
  return recipe;
}

// Maps feature ids from the recipe `from` to the recipe `to`, which is identical except that some
// newly activated columns or new placeholders have features. Ids below `first_cell` belong to
// single columns.
std::vector<std::uint32_t> translate_features(std::vector<std::uint32_t> features,
                                              const Recipe& from, const Recipe& to) {
  const FeatureLayout before(from);
  const FeatureLayout after(to);

  // Each range of a column's features keeps its length, and moves to its start in the new layout.
  std::vector<std::uint32_t> new_ids(before.first_cell);
  for (std::size_t i = 0; i < std::min(from.columns.size(), to.columns.size()); ++i) {
    const auto map_range = [&](std::uint32_t ColumnFeatures::* first, std::uint32_t count) {
      const auto range = new_ids.begin() + before.columns[i].*first;
      std::iota(range, range + count, after.columns[i].*first);
    };
    const std::uint32_t numbers = from.columns[i].scale() ? 1 : 0;
    map_range(&ColumnFeatures::value, numbers);
    map_range(&ColumnFeatures::missing, from.columns[i].count_features().missing);
    map_range(&ColumnFeatures::calendar, from.columns[i].count_features().calendar);
    map_range(&ColumnFeatures::listed, from.columns[i].count_features().listed);
  }

  // The cells of crosses and the hashed features all shift by the same amount.
  for (std::uint32_t& id : features) {
    id = id < before.first_cell ? new_ids[id] : id - before.first_cell + after.first_cell;
  }
  return features;
}

std::vector<const Column*> list_number_columns(const SharedRecipe& recipe) {
  if (!recipe) return {};

  std::vector<const Column*> columns;
  for (const Column& column : recipe->columns) {
    if (column.scale() != nullptr) columns.push_back(&column);
  }
  return columns;
}

std::vector<std::uint32_t> list_presence_features(const Recipe& recipe) {
  const FeatureLayout layout(recipe);
  std::vector<std::uint32_t> features;
  for (std::size_t i = 0; i < recipe.columns.size(); ++i) {
    if (!recipe.columns[i].is_sparse()) continue;
    const ColumnFeatures& first = layout.columns[i];
    features.push_back(recipe.columns[i].scale() != nullptr ? first.missing : first.listed);
  }
  std::ranges::sort(features);
  return features;
}

std::vector<std::string> list_class_names(const SharedRecipe& recipe) {
  return recipe ? recipe->classes : std::vector<std::string>();
}

std::string hash_recipe(const SharedRecipe& recipe) {
  if (!recipe) return {};
  Recipe definition = copy_without_values(*copy_without_ranges(recipe));
  definition.unweighted_features.clear();
  for (Column& column : definition.columns) column.forget_local_state();

  Archive archive;
  write_recipe_field(archive, definition);
  return fmt::format("{:016x}", std::move(archive).to_hash());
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
  if (!recipe) {
    return file_error(name, "the model has no recipe; expected a model trained on CSV or text");
  }
  return recipe;
}

Result<SharedRecipe> load_recipe(const std::string& path) {
  const auto text = read_model_file(path);
  if (!text) return std::unexpected(text.error());
  return parse_recipe(text->view(), path);
}

}  // namespace hogwild::sgd
