#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "sgd/input/table/columns/column.hpp"

namespace hogwild::sgd {

/// Specifies how a Factor divides its column into levels.
enum class FactorView : std::uint8_t {
  /// `COLUMN`: the standardized value, if the column has one, followed by Column::list_levels().
  kWhole,
  kBins,    ///< `COLUMN@N`: up to N bins with similar row counts, followed by "missing".
  kValues,  ///< `COLUMN@values`: each distinct number in the sample, followed by "missing".
  // Each of the following views selects one entry of kCalendarParts.
  kHour,
  kWeekday,
  kMonth,
};

/// The names of the FactorView values in options and model files.
inline constexpr std::array<std::string_view, 6> kFactorViewNames{"whole", "bins",    "values",
                                                                  "hour",  "weekday", "month"};
/// The FactorView that corresponds to each entry of kCalendarParts.
inline constexpr std::array kCalendarViews{FactorView::kHour, FactorView::kWeekday,
                                           FactorView::kMonth};

/// One side of a Cross: a column, viewed as a list of levels. In all methods, the `source` argument
/// is that column.
struct Factor {
  /// The level assigned to a value that is not listed in the recipe.
  static constexpr std::uint32_t kNoLevel = ~std::uint32_t{0};

  std::size_t column = 0;  ///< An index into Recipe::columns.
  FactorView view = FactorView::kWhole;
  unsigned max_bins = 0;  ///< The maximum number of bins for kBins, from 2 to kMaxBins.
  /// Sorted numbers in the column's unit: the values for kValues, or the bin edges for kBins. Edge
  /// i is the lower bound of bin i + 1. The first and last bins are unbounded.
  std::vector<double> points{};

  /// Parses `COLUMN` or `COLUMN@VIEW`, where COLUMN must be one of `names`. The result's `points`
  /// are left empty.
  [[nodiscard]] static std::optional<Factor> parse(std::string_view text,
                                                   std::span<const std::string> names);
  /// Formats the factor in the syntax that parse() accepts.
  [[nodiscard]] std::string format(const Column& source) const;
  /// Returns nullopt if `source` supports this view. Otherwise, returns a description of the column
  /// kinds that do, such as "numeric or date".
  [[nodiscard]] std::optional<std::string_view> find_expected_kinds(const Column& source) const;

  /// Computes `points` from a `sample` of the column. The sample must include the summaries that
  /// this view needs; see NumberUses.
  void fit(const ColumnSample& sample);

  /// Returns true if the levels are defined by `points`, rather than by the column's own features.
  [[nodiscard]] bool has_points() const {
    return view == FactorView::kBins || view == FactorView::kValues;
  }
  /// Returns true if level 0 represents the standardized value rather than an indicator.
  [[nodiscard]] bool has_slope(const Column& source) const {
    return view == FactorView::kWhole && source.scale() != nullptr;
  }
  [[nodiscard]] std::uint32_t count_levels(const Column& source) const;
  /// Returns the name of each level. The name is empty for a slope or a missing value.
  [[nodiscard]] std::vector<std::string> list_levels(const Column& source) const;

  /// Returns the index of the CrossValue lane that the factor reads. If has_slope() is true, the
  /// factor reads all lanes of its column instead.
  [[nodiscard]] std::size_t find_lane() const;
  /// Returns the level for `position`, a CrossValue::position from the lane given by find_lane().
  /// Returns kNoLevel if there is no such level. Among bins or values, the levels of the
  /// placeholders follow the level of a missing value, so add CrossValue::placeholder.
  [[nodiscard]] std::uint32_t find_level(double position) const;

  friend bool operator==(const Factor&, const Factor&) = default;
};

/// Writes or reads the fields of `factor` in a model file, and validates all of them except
/// `column`.
void archive_factor(Archive& archive, Factor& factor);

}  // namespace hogwild::sgd
