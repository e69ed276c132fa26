#include "sgd/input/table/crosses/factor.hpp"

#include <algorithm>
#include <cmath>
#include <numeric>
#include <utility>

#include "sgd/base/decimal.hpp"
#include "sgd/base/spline.hpp"
#include "sgd/input/table/values/name_index.hpp"
#include "sgd/rows/io/archive.hpp"

namespace hogwild::sgd {
namespace {

bool is_integral(double number) { return number == std::floor(number); }

/// Returns a short decimal that separates `low` from the larger `high`. Integers get an integer.
double choose_edge(double low, double high) {
  constexpr int kMaxExactExponent = 22;  // Larger powers of ten are not exact as doubles.
  const double middle = std::midpoint(low, high);
  const bool are_integers = is_integral(low) && is_integral(high);
  const double margin = high / 4 - low / 4;

  // Round the middle to ever finer powers of ten, until the result lies in the central half of the
  // gap. `power` is 10^|exponent|, because negative powers of ten are not exact.
  double power = 1e22;
  for (int exponent = kMaxExactExponent; exponent >= -kMaxExactExponent; --exponent) {
    const double edge =
        exponent >= 0 ? std::round(middle / power) * power : std::round(middle * power) / power;
    if (edge > low && std::abs(edge - middle) <= margin) return edge + 0.0;  // −0 becomes 0
    if (exponent == 0 && are_integers) break;
    power = exponent > 0 ? power / 10 : power * 10;
  }
  return high;
}

/// Returns the edges of up to `bins` bins with about equally many rows, for the ascending `values`.
std::vector<double> choose_edges(const ValueSketch& values, unsigned bins) {
  // A frequent value fills only one bin, so its excess rows do not count.
  const double max_rows = measure_moments(values).weight() / bins;
  const auto count_rows = [&](std::size_t i) { return std::min(values[i].weight, max_rows); };
  double remaining_rows = 0.0;
  for (std::size_t i = 0; i < values.size(); ++i) remaining_rows += count_rows(i);

  // Fill the bins from the left, each with an equal share of the remaining rows.
  std::vector<double> edges;
  unsigned remaining_bins = bins;
  double rows_in_bin = 0.0;
  for (std::size_t i = 1; i < values.size() && remaining_bins > 1; ++i) {
    rows_in_bin += count_rows(i - 1);
    // Value i joins the bin if over half of its rows fit, and a value is left for each later bin.
    const bool fits_in_bin = rows_in_bin + count_rows(i) / 2 < remaining_rows / remaining_bins;
    const bool has_values_to_spare = values.size() - i >= remaining_bins;
    if (fits_in_bin && has_values_to_spare) continue;

    edges.push_back(choose_edge(values[i - 1].value, values[i].value));
    remaining_rows -= rows_in_bin;
    rows_in_bin = 0.0;
    --remaining_bins;
  }
  return edges;
}

/// Returns the index of `number` among the ascending `points`, or kNoLevel. A fraction may be off
/// by the rounding error of a float, 2⁻²⁴, because file formats differ in their precision.
std::uint32_t find_point(std::span<const double> points, double number) {
  const std::uint32_t above = count_points_up_to(points, number);
  for (const std::uint32_t i : {above - 1, above}) {
    if (i >= points.size()) continue;
    const double tolerance = is_integral(number) ? 0.0 : 0x1p-24 * std::abs(number);
    if (std::abs(points[i] - number) <= tolerance) return i;
  }
  return Factor::kNoLevel;
}

/// Returns the bin of `number`. A fraction that equals the next edge rounded to a float counts as
/// that edge, so that a file of floats gives the same bins as a file of doubles.
std::uint32_t find_bin(std::span<const double> edges, double number) {
  const std::uint32_t bin = count_points_up_to(edges, number);
  const double next = bin < edges.size() ? edges[bin] : kMissingNumber;
  return number == static_cast<float>(next) && !is_integral(number) ? bin + 1 : bin;
}

std::vector<std::string> name_bins(std::span<const double> edges, const Column& source) {
  if (edges.empty()) return {"any"};
  std::vector<std::string> names{'<' + source.format_exactly(edges.front())};
  for (std::size_t i = 1; i < edges.size(); ++i) {
    names.push_back('[' + source.format_exactly(edges[i - 1]) + ", " +
                    source.format_exactly(edges[i]) + ')');
  }
  names.push_back(">=" + source.format_exactly(edges.back()));
  return names;
}

}  // namespace

// Parses one operand of --cross: a column name, alone or with a suffix as in age@8 or date@hour.
std::optional<Factor> Factor::parse(std::string_view text, std::span<const std::string> names) {
  const auto find = [](const auto& all, std::string_view name) {
    return static_cast<std::size_t>(std::ranges::find(all, name) - all.begin());
  };
  const NameIndex columns(names);
  const auto find_column = [&](std::string_view name) {
    return columns.find(columns.respell(std::string(name)));
  };
  if (const std::size_t whole = find_column(text); whole != kNoField) return Factor{whole};

  // Without an '@', this looks up the whole text again, and so fails.
  const std::size_t at = text.rfind('@');
  const std::size_t index = find_column(text.substr(0, at));
  if (index == kNoField) return std::nullopt;

  // The suffix is a number of bins, or names a FactorView from kValues on. The two earlier
  // enumerators, "whole" and "bins", are never written as a suffix.
  const std::string_view suffix = text.substr(at + 1);
  if (const auto bins = parse_number<unsigned>(suffix); bins && *bins >= 2 && *bins <= kMaxBins) {
    return Factor{index, FactorView::kBins, *bins};
  }
  const std::size_t named = find(kFactorViewNames, suffix);
  if (named < std::to_underlying(FactorView::kValues) || named == kFactorViewNames.size()) {
    return std::nullopt;
  }
  return Factor{index, static_cast<FactorView>(named)};
}

std::string Factor::format(const Column& source) const {
  if (view == FactorView::kWhole) return source.name;
  if (view == FactorView::kBins) return source.name + '@' + std::to_string(max_bins);
  return source.name + '@' + std::string(kFactorViewNames[std::to_underlying(view)]);
}

std::optional<std::string_view> Factor::find_expected_kinds(const Column& source) const {
  const bool is_calendar_view = find_lane() > 0;
  if (is_calendar_view) {
    if (source.count_features().calendar == 0) return "date";
  } else if (view == FactorView::kValues) {
    if (!source.traits().is_quantity) return "numeric";
  } else if (view == FactorView::kBins) {
    if (source.scale() == nullptr) return "numeric or date";
  } else if (!source.traits().can_cross) {
    return "numeric, date or categorical";
  }
  return std::nullopt;
}

void Factor::fit(const ColumnSample& sample) {
  points.clear();
  if (view == FactorView::kBins) points = choose_edges(sample.histogram, max_bins);
  if (view != FactorView::kValues) return;
  for (const WeightedValue each : sample.frequent_values) points.push_back(each.value);
}

std::uint32_t Factor::count_levels(const Column& source) const {
  if (find_lane() > 0) return kCalendarParts[find_lane() - 1].count;
  // Among bins or values, the levels of a missing value and of the placeholders come last.
  const FeatureCounts counts = source.count_features();
  if (view != FactorView::kWhole) return find_level(kMissingNumber) + counts.missing;
  return has_slope(source) ? 1 + counts.calendar : counts.listed;
}

std::vector<std::string> Factor::list_levels(const Column& source) const {
  std::vector<std::string> names;
  if (view == FactorView::kWhole) {
    names = source.list_levels();
    if (has_slope(source)) names.emplace(names.begin());  // The slope is an unnamed level 0.
  } else if (view == FactorView::kBins) {
    names = name_bins(points, source);
  } else if (view == FactorView::kValues) {
    for (const double point : points) names.push_back(source.format_exactly(point));
  } else {
    const auto [first, count] = kCalendarParts[find_lane() - 1];
    for (unsigned i = 0; i < count; ++i) names.push_back(format_calendar_value(first + i));
  }

  if (!has_points()) return names;

  names.emplace_back();  // The level of a missing value.
  for (std::uint32_t i = 0; i < source.scale()->placeholder_indicators; ++i) {
    names.push_back(source.format_exactly(source.scale()->placeholders[i]));
  }
  return names;
}

std::size_t Factor::find_lane() const {
  if (view < kCalendarViews.front()) return 0;
  return 1U + std::to_underlying(view) - std::to_underlying(kCalendarViews.front());
}

std::uint32_t Factor::find_level(double position) const {
  const bool is_absent = std::isnan(position);
  const auto count = static_cast<std::uint32_t>(points.size());
  if (view == FactorView::kBins) return is_absent ? count + 1 : find_bin(points, position);
  if (view == FactorView::kValues) return is_absent ? count : find_point(points, position);

  if (is_absent) return kNoLevel;
  const auto index = static_cast<std::uint32_t>(position);
  return view == FactorView::kWhole ? index : index - kCalendarParts[find_lane() - 1].first;
}

void archive_factor(Archive& archive, Factor& factor) {
  archive.field("column", factor.column);
  archive.field("view", factor.view, kFactorViewNames);

  const bool has_bins = factor.view == FactorView::kBins;
  if (has_bins) {
    archive.field("max_bins", factor.max_bins);
    archive.check(factor.max_bins >= 2 && factor.max_bins <= kMaxBins);
  }

  if (!factor.has_points()) return;
  archive.field("points", factor.points);
  archive.check(factor.points.size() <= (has_bins ? factor.max_bins - 1 : kMaxCategories) &&
                is_sorted_and_unique(factor.points));
}

}  // namespace hogwild::sgd
