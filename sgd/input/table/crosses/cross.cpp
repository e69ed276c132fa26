#include "sgd/input/table/crosses/cross.hpp"

#include <fmt/format.h>

#include <algorithm>

#include "sgd/base/decimal.hpp"
#include "sgd/input/table/values/tokenizer.hpp"
#include "sgd/rows/io/archive.hpp"

namespace hogwild::sgd {
namespace {

void archive_cross(Archive& archive, Cross& cross) {
  archive.field("factors", cross.factors, archive_factor);
  archive.check(cross.factors.size() == 2 ||
                (cross.factors.size() == 1 && cross.factors[0].has_points()));
}

}  // namespace

std::expected<Cross, std::string> Cross::parse(std::string_view text,
                                               const std::vector<std::string>& names) {
  // Try to split at each colon, because the name of a column may itself contain one.
  for (std::size_t colon = text.find(':'); colon != text.npos; colon = text.find(':', colon + 1)) {
    const auto first = Factor::parse(text.substr(0, colon), names);
    const auto second = Factor::parse(text.substr(colon + 1), names);
    if (first && second) return Cross{{*first, *second}};
  }

  // A single factor, such as age@8, is allowed if it has bins or values.
  if (const auto only = Factor::parse(text, names); only && only->has_points()) {
    return Cross{{*only}};
  }

  std::string message = fmt::format("--cross {}: expected A:B, where A and B are among {}", text,
                                    format_name_list(names));
  if (text.contains('@')) {
    message += fmt::format(
        "; a name may end in @N for 2 to {} bins, or in @values, @hour, @weekday or @month",
        kMaxBins);
  }
  return std::unexpected(message);
}

std::string Cross::format(std::span<const Column> columns, char separator) const {
  std::string text;
  for (const Factor& factor : factors) {
    if (!text.empty()) text += separator;
    text += factor.format(columns[factor.column]);
  }
  return text;
}

std::expected<void, std::string> Cross::validate(std::span<const Column> columns) const {
  for (const Factor& factor : factors) {
    const Column& column = columns[factor.column];
    if (const auto kinds = factor.find_expected_kinds(column)) {
      return std::unexpected(fmt::format(
          "--cross {}: column \"{}\" is {}; expected {}. Use --columns to change the column's kind",
          format(columns), column.name, column.traits().name, *kinds));
    }
  }
  return {};
}

std::uint32_t Cross::count_listed_cells(std::span<const Column> columns) const {
  std::uint64_t cells = 1;
  for (const Factor& factor : factors) cells *= factor.count_levels(columns[factor.column]);
  return cells <= kMaxListedCells ? static_cast<std::uint32_t>(cells) : 0;
}

bool Cross::has_hashed_features(std::span<const Column> columns) const {
  const auto may_have_unlisted_values = [&](const Factor& factor) {
    return factor.view == FactorView::kValues || columns[factor.column].find_hashed_role();
  };
  return count_listed_cells(columns) == 0 || std::ranges::any_of(factors, may_have_unlisted_values);
}

std::uint64_t count_listed_cells(std::span<const Cross> crosses, std::span<const Column> columns) {
  std::uint64_t cells = 0;
  for (const Cross& cross : crosses) cells += cross.count_listed_cells(columns);
  return cells;
}

void archive_crosses(Archive& archive, std::vector<Cross>& crosses,
                     std::span<const Column> columns) {
  archive.field("crosses", crosses, archive_cross);

  const auto has_column = [&](const Factor& factor) { return factor.column < columns.size(); };
  const auto is_valid = [&](const Cross& cross) {
    return std::ranges::all_of(cross.factors, has_column) && cross.validate(columns);
  };
  archive.check(!archive.error() && std::ranges::all_of(crosses, is_valid) &&
                count_listed_cells(crosses, columns) <= kMaxRecipeCells);
}

/// The level of one factor in one row.
struct CrossEncoder::Level {
  std::uint32_t index = 0;
  float multiplier = 1.0F;  ///< 0 if the row gets no feature.
  std::string_view name{};
};

CrossEncoder::CrossEncoder(const Cross& cross, std::span<const Column> columns,
                           CrossFeatures features, unsigned hash_bits)
    : features_(features),
      hash_bits_(hash_bits),
      name_(cross.format(columns)),
      seed_(murmur3(cross.format(columns, '*'))) {
  for (std::size_t i = 0; const Factor& factor : cross.factors) {
    const Column& column = columns[factor.column];
    sides_[i++] = {&factor, factor.has_slope(column), factor.list_levels(column)};
  }
}

/// Returns the level that `value`, from the lane `lane` of its column, has in the factor of `side`.
[[gnu::always_inline]] inline CrossEncoder::Level CrossEncoder::find_level(const Side& side,
                                                                           const CrossValue& value,
                                                                           std::size_t lane,
                                                                           FeatureBlock& block) {
  const bool is_slope = side.has_slope && lane == 0;
  if (is_slope) return {.index = 0, .multiplier = value.multiplier};

  const std::uint32_t index = side.factor->find_level(value.position) + value.placeholder;
  if (index != Factor::kNoLevel) {
    const std::uint32_t level = index + (side.has_slope ? 1U : 0U);  // The slope is level 0.
    return {.index = level, .name = side.names[level]};
  }

  // The recipe does not list the value, so it will be hashed by its name.
  if (side.factor->view == FactorView::kValues) {
    return {.index = Factor::kNoLevel, .name = block.keep(format_number(value.position))};
  }
  return {.index = Factor::kNoLevel, .multiplier = value.multiplier, .name = value.unlisted};
}

/// Returns the levels of one factor, with the shape (lanes, rows). Only a whole date has several
/// lanes: its trend, hour, weekday and month. The levels of a row ascend with the lanes, and so do
/// the resulting cells, as FeatureBlock requires.
std::vector<std::vector<CrossEncoder::Level>> CrossEncoder::read_lanes(const Side& side,
                                                                       FeatureBlock& block) {
  // An absent second factor is the constant 1.
  if (side.factor == nullptr) return {std::vector<Level>(block.labels().size())};

  const Factor& factor = *side.factor;
  const auto values = block.list_cross_values(factor.column);
  std::vector<std::vector<Level>> lanes;
  for (std::size_t lane = 0; lane < values.size(); ++lane) {
    const bool is_used = side.has_slope || lane == factor.find_lane();
    if (!is_used) continue;

    std::vector<Level>& levels = lanes.emplace_back(values[lane].size());
    for (std::size_t row = 0; row < levels.size(); ++row) {
      levels[row] = find_level(side, values[lane][row], lane, block);
    }
  }
  return lanes;
}

void CrossEncoder::encode(FeatureBlock& block, NameProposals& names) const {
  const auto second_lanes = read_lanes(sides_[1], block);
  for (const std::vector<Level>& first : read_lanes(sides_[0], block)) {
    for (const std::vector<Level>& second : second_lanes) multiply(first, second, block, names);
  }
}

/// Adds the feature of a cross such as city:weekday to each row of `block`. `first` and `second`
/// have each row's level in the two columns, such as Rome and Monday. The multiplier of a level is
/// 1 for a category or a bin, and the standardized value for a number.
///
/// The pairs of levels that the recipe lists form a row-major grid of features. Any other pair is
/// hashed by its names, and so are all pairs if the grid would be too large.
void CrossEncoder::multiply(std::span<const Level> first, std::span<const Level> second,
                            FeatureBlock& block, NameProposals& names) const {
  const auto width = static_cast<std::uint32_t>(sides_[1].names.size());
  const bool has_grid = features_.count > 0;
  const auto listed = has_grid ? block.add_lane(features_.first) : std::span<FeatureEntry>();
  std::span<FeatureEntry> hashed;  // Allocated when the first row needs it.

  for (std::size_t row = 0; row < first.size(); ++row) {
    const Level& a = first[row];
    const Level& b = second[row];
    const float value = a.multiplier * b.multiplier;
    const bool is_listed = has_grid && a.index != Factor::kNoLevel && b.index != Factor::kNoLevel;
    if (is_listed) {
      listed[row] = {features_.first + a.index * width + b.index, value};
    } else if (value != 0.0F) {
      if (hashed.empty()) hashed = block.add_hashed_lane();
      const std::uint32_t bucket = hash_to_bucket(b.name, hash_bits_, murmur3(a.name, seed_));
      hashed[row] = {bucket, value};
      if (names.needs_name(bucket)) {
        names.add(bucket, features_.term, {name_product(a.name, b.name)});
      }
    }
  }
}

FeatureDescription CrossEncoder::describe(std::uint32_t feature) const {
  const std::size_t cell = feature - features_.first;
  const std::size_t width = sides_[1].names.size();
  return {name_product(sides_[0].names[cell / width], sides_[1].names[cell % width]),
          FeatureRole::kProduct, features_.term};
}

/// Returns the name of the cell with the levels `a` and `b`, such as `city:size=Rome*large`. A
/// slope has no name, so a cell with slopes shows one value or none.
std::string CrossEncoder::name_product(std::string_view a, std::string_view b) const {
  const auto& [first, second] = sides_;
  const int values = int{!first.has_slope || !a.empty()} + int{!second.has_slope || !b.empty()};
  if (values == 0) return name_;

  // Between two dates, the star shows to which of them a single value belongs.
  const auto is_date = [](const Side& side) { return side.has_slope && side.names.size() > 1; };
  const bool has_star = values == 2 || (is_date(first) && is_date(second));
  return fmt::format("{}={}{}{}", name_, a, has_star ? "*" : "", b);
}

}  // namespace hogwild::sgd
