#include "sgd/job/advice/outlier_warning.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <cmath>
#include <map>
#include <vector>

#include "sgd/base/text_buffer.hpp"
#include "sgd/input/table/recipe/recipe.hpp"

namespace hogwild::sgd {
namespace {

// The thresholds in this file are heuristics that trade missed outliers against needless warnings.

/// Converts the feature `value` back to the original number or date in `column`, and formats it.
std::string format_source_value(const Column& column, float value) {
  const NumberScale& scale = *column.scale();
  return column.format_number(scale.mean + scale.divisor() * static_cast<double>(value));
}

/// Returns true if the `value` of `column` is a whole number in a table, and thus may be a code.
bool may_be_integer_code(const Column& column, std::string_view value) {
  const auto number = parse_formatted_number(value);
  return !column.name.empty() && number && *number > 0 && *number == std::floor(*number);
}

/// Returns the range of each of the first `feature_count` features in the batch `index` of `rows`.
/// A range includes 0, which a row may omit.
std::vector<NumberRange> measure_batch_ranges(const RowSelection& rows, std::size_t index,
                                              std::size_t feature_count) {
  std::vector<NumberRange> ranges(feature_count);
  rows.for_each_row(index, [&](const RowBatch& batch, std::size_t row, std::uint64_t) {
    batch.rows.for_each_nonzero(row, [&](std::uint32_t id, double value) {
      if (id < feature_count) ranges[id].merge({value, value});
    });
  });
  return ranges;
}

/// Returns the range of plausible values, by feature id, for each of the `columns` that also
/// contains implausible values. A value is plausible if it is near the range of the `training`
/// rows. The ranges are standardized like the features.
std::map<std::uint32_t, NumberRange> find_exceeded_ranges(const RowSelection& training,
                                                          std::span<const Column* const> columns,
                                                          unsigned threads) {
  std::vector<NumberRange> ranges(columns.size());
  std::map<std::uint32_t, NumberRange> exceeded;

  // Each round measures one batch per thread.
  for (std::size_t first = 0; first < training.batches().size(); first += threads) {
    const std::size_t count = std::min<std::size_t>(threads, training.batches().size() - first);
    const auto measure = [&](std::size_t i, std::size_t /*last*/) {
      return measure_batch_ranges(training, first + i, ranges.size());
    };
    for (const auto& part : parallel_map_ranges(count, /*step=*/1, threads, measure)) {
      for (std::size_t id = 0; id < ranges.size(); ++id) ranges[id].merge(part[id]);
    }

    exceeded.clear();
    for (std::uint32_t id = 0; id < columns.size(); ++id) {
      const NumberScale& scale = *columns[id]->scale();
      if (!scale.range) continue;
      const NumberRange plausible = ranges[id].widen(kFarRangeWidths * ranges[id].width());
      if (plausible.excludes(scale.standardize(scale.range->min)) ||
          plausible.excludes(scale.standardize(scale.range->max))) {
        exceeded.emplace(id, plausible);
      }
    }
    // More rows can only widen the ranges, so most tables end after their first round.
    if (exceeded.empty()) break;
  }

  // A column that is constant in training gets no weight.
  std::erase_if(exceeded, [](const auto& entry) { return entry.second.width() == 0.0; });
  return exceeded;
}

}  // namespace

std::vector<std::string> describe_held_out_outliers(const RowSelection& training,
                                                    const SharedRecipe& recipe, unsigned threads) {
  constexpr std::size_t kMaxWarnings = 5;
  const std::vector<const Column*> columns = list_number_columns(recipe);
  if (columns.empty()) return {};
  std::map<std::uint32_t, NumberRange> unreported =
      find_exceeded_ranges(training, columns, threads);
  if (unreported.empty()) return {};

  // Each range of rows finds its first outlier in each column.
  struct Outlier {
    const RowBatch* batch;
    std::size_t row;
    std::uint32_t id;
    float value;
  };
  using Outliers = std::vector<Outlier>;
  const auto collect = [&](Outliers& found, const RowBatch& batch, std::size_t row, std::uint64_t) {
    batch.rows.for_each_nonzero(row, [&](std::uint32_t id, float value) {
      const auto plausible = unreported.find(id);
      if (plausible == unreported.end() || !plausible->second.excludes(double{value})) return;
      if (std::ranges::count(found, id, &Outlier::id) == 0) {
        found.push_back({&batch, row, id, value});
      }
    });
  };
  const RowSelection held_out = training.complement();

  std::vector<std::string> warnings;
  for (const Outliers& found : held_out.fold_ranges<Outliers>(threads, collect)) {
    for (const auto [batch, row, id, value] : found) {
      if (warnings.size() == kMaxWarnings || unreported.erase(id) == 0) continue;
      const std::string reason = fmt::format(
          "the held-out value {} of column {} is far outside the range of the training rows. This "
          "can distort the test result and suppress later warnings about out-of-range values. If "
          "the value is a mistake, leave the field empty",
          format_source_value(*columns[id], value), quote_value(columns[id]->name));
      warnings.push_back(batch->row_error(row, reason).error().message());
    }
  }
  return warnings;
}

std::string describe_outliers(std::span<const OutlierFeature> outliers,
                              std::span<const std::uint32_t> feature_ids,
                              const SharedRecipe& recipe) {
  constexpr float kMinReportedRatio = 2;
  if (outliers.empty()) return {};
  const std::vector<const Column*> columns = list_number_columns(recipe);
  const Column unnamed{.reading = NumericColumn()};

  // Sort the features into those with extreme values, and those with too little precision.
  std::vector<std::string> findings;
  std::vector<std::string> blurred;
  std::string code_advice;
  for (const OutlierFeature& outlier : outliers) {
    const std::uint32_t id = feature_ids[outlier.index];
    const Column& column = id < columns.size() ? *columns[id] : unnamed;
    const std::string name =
        column.name.empty() ? std::to_string(id + 1) : quote_value(column.name);
    const std::string value = format_source_value(column, outlier.extreme);

    if (outlier.is_blurred) {
      blurred.push_back(name);
      continue;
    }

    if (outlier.ratio >= kMinReportedRatio) {
      findings.push_back(fmt::format(
          "feature {} has a few values that are much larger than the rest (for example, {})", name,
          value));
    } else if (outlier.gap > 0.0F && !recipe) {  // A table has reported its own placeholders.
      findings.push_back(fmt::format(
          "the value {} of feature {} is far from all other values of that feature", value, name));
    } else {
      continue;
    }
    if (code_advice.empty() && may_be_integer_code(column, value)) {
      code_advice = fmt::format(". If the numbers are ids or codes, use --columns '{}=categorical'",
                                column.name);
    }
  }

  // Each of the two kinds gets one warning, with its remedy.
  std::vector<std::string> warnings;
  if (!findings.empty()) {
    warnings.push_back(
        format_name_list(findings) +
        ". Such values are used unchanged and can distort the model. If they are mistakes or "
        "placeholders for missing values, remove them (in a table, leave the fields empty)" +
        code_advice);
  }
  if (!blurred.empty()) {
    warnings.push_back(fmt::format(
        "the values of feature {} are identical in roughly their first six digits, so their "
        "differences are lost in single precision; subtract a typical value from the feature",
        format_name_list(blurred)));
  }
  return fmt::format("{}", fmt::join(warnings, "; "));
}

}  // namespace hogwild::sgd
