#include "daemon/serving/input_counters.hpp"

#include <algorithm>

#include "sgd/input/table/columns/shrunk_unit.hpp"

namespace hogwild::daemon {

void InputCounters::add_values(const sgd::Recipe& recipe, const sgd::TableStats& stats) {
  for (const auto& [index, values] : stats.unexpected) {
    const sgd::Column& column = recipe.columns[index];
    const sgd::NumberScale* const scale = column.scale();
    const bool has_shrunk = scale != nullptr && sgd::has_shrunk(*scale, stats.column(index));

    const std::lock_guard lock(mutex_);
    unknown_values_[column.name] +=
        std::max(values.count_unknown(), has_shrunk ? values.small.count : 0);
  }
}

void InputCounters::write_to(http::MetricsWriter& out, const sgd::Recipe* recipe) const {
  out.counter("hogwild_predicted_rows_total", "Rows for which predictions were made.")
      .sample(rows_.load());
  if (recipe == nullptr || recipe->format != sgd::InputFormat::kTable) return;

  const std::lock_guard lock(mutex_);
  out.counter("hogwild_unknown_values_total",
              "Input values that were unusual compared with the training data, by column.");
  for (const sgd::Column& column : recipe->columns) {
    if (!column.traits().has_features()) continue;
    const auto found = unknown_values_.find(column.name);
    out.sample(found == unknown_values_.end() ? 0 : found->second, {{"column", column.name}});
  }
}

}  // namespace hogwild::daemon
