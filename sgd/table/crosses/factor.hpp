#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "sgd/table/columns/column.hpp"

namespace hogwild::sgd {

/// Says how a Factor divides its column into levels.
enum class FactorView : std::uint8_t {
  /// `COLUMN`: its standardized number if it has one, and then its Column::list_levels().
  kWhole,
  kBins,    ///< `COLUMN@N`: up to N ranges with about equally many rows, and then "missing".
  kValues,  ///< `COLUMN@values`: each number that the sample has, and then "missing".
  // One entry of kCalendarParts.
  kHour,
  kWeekday,
  kMonth,
};

/// The names of the FactorView values in options and model files.
inline constexpr std::array<std::string_view, 6> kFactorViewNames{"whole", "bins",    "values",
                                                                  "hour",  "weekday", "month"};
/// The view of each entry of kCalendarParts.
inline constexpr std::array kCalendarViews{FactorView::kHour, FactorView::kWeekday,
                                           FactorView::kMonth};

/// One side of a Cross: a column, seen as a list of levels. The argument `source` of each member is
/// that column.
struct Factor {
  /// The level of a value that the recipe does not list.
  static constexpr std::uint32_t kNoLevel = ~std::uint32_t{0};

  std::size_t column = 0;  ///< An index of Recipe::columns.
  FactorView view = FactorView::kWhole;
  unsigned max_bins = 0;  ///< For kBins, 2 to kMaxBins.
  /// Ascending numbers in the unit of the column: the values of kValues, or the edges of kBins. Bin
  /// i + 1 starts at edge i, and the outer bins have no end.
  std::vector<double> points{};

  /// Parses `COLUMN` or `COLUMN@VIEW`, where COLUMN is among `names`. The result has no points.
  [[nodiscard]] static std::optional<Factor> parse(std::string_view text,
                                                   std::span<const std::string> names);
  /// Returns the text that parse() takes.
  [[nodiscard]] std::string format(const Column& source) const;
  /// Returns nullopt if `source` can have this view, and otherwise the kinds that can.
  [[nodiscard]] std::optional<std::string_view> find_expected_kinds(const Column& source) const;

  /// Sets the points from a `sample` of the column, whose NumberUses must cover the view.
  void fit(const ColumnSample& sample);

  /// Returns true if the levels come from `points`, and so are not features of the column already.
  [[nodiscard]] bool has_points() const {
    return view == FactorView::kBins || view == FactorView::kValues;
  }
  /// Returns true if level 0 stands for the standardized number, and not for an indicator.
  [[nodiscard]] bool has_slope(const Column& source) const {
    return view == FactorView::kWhole && source.scale() != nullptr;
  }
  [[nodiscard]] std::uint32_t count_levels(const Column& source) const;
  /// Returns the name of each level. That of a slope or of a missing value is empty.
  [[nodiscard]] std::vector<std::string> list_levels(const Column& source) const;

  /// Returns the index of the lane of CrossValue that the factor reads, unless it has_slope(). It
  /// then reads all lanes of its column.
  [[nodiscard]] std::size_t find_lane() const;
  /// Returns the level of a CrossValue::position in that lane, or kNoLevel.
  [[nodiscard]] std::uint32_t find_level(double position) const;

  friend bool operator==(const Factor&, const Factor&) = default;
};

/// Writes or reads the fields of `factor` in a model file, and validates all but its column.
void archive_factor(Archive& archive, Factor& factor);

}  // namespace hogwild::sgd
