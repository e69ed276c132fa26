#pragma once

// Describes sgd::TermChart to http/util/json.hpp, for `data.charts` of report.json. These
// declarations are found by argument-dependent lookup, so they are in the namespace of the types.

#include <array>
#include <boost/describe/class.hpp>
#include <string_view>
#include <utility>

#include "sgd/model/explanation/term_charts.hpp"

namespace hogwild::sgd {

/// Returns the names of all values of AxisKind, in order.
constexpr std::array<std::string_view, 5> enum_names(AxisKind /*tag*/) {
  return {"categories", "steps", "numbers", "dates", "times"};
}

/// Returns the name of `kind`. A kind from a report of another version counts as categories.
constexpr std::string_view enum_name(AxisKind kind) {
  const auto names = enum_names(kind);
  return std::to_underlying(kind) < names.size() ? names[std::to_underlying(kind)] : names[0];
}

BOOST_DESCRIBE_STRUCT(ChartLevel, (), (name, position))
BOOST_DESCRIBE_STRUCT(ChartAxis, (), (name, kind, unit, levels, omitted))
BOOST_DESCRIBE_STRUCT(ChartSeries, (), (label, scores))
BOOST_DESCRIBE_STRUCT(TermChart, (), (term, axes, series, unseen_cells))

}  // namespace hogwild::sgd
