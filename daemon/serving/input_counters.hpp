#pragma once

#include <atomic>
#include <cstdint>
#include <map>
#include <mutex>
#include <string>

#include "http/api/prometheus.hpp"
#include "sgd/input/table/recipe/recipe.hpp"

namespace hogwild::daemon {

/// Counts the rows that a process has predicted, and the values in them that its model did not
/// know, so that an operator sees bad input even if the clients ignore their warnings. The counts
/// continue when the model is replaced.
///
/// Thread safety: all methods may be called concurrently.
class InputCounters {
 public:
  /// Counts the `rows` of an answered request.
  void add_rows(std::uint64_t rows) { rows_ += rows; }
  /// Counts the unknown values in the `stats` of an answered request, which `recipe` has converted.
  void add_values(const sgd::Recipe& recipe, const sgd::TableStats& stats);

  /// Writes the counts. Each column of the current `recipe`, which may be null, gets a sample even
  /// if it is 0, because Prometheus would miss the first increase of a new series.
  void write_to(http::MetricsWriter& out, const sgd::Recipe* recipe) const;

 private:
  std::atomic<std::uint64_t> rows_{0};
  mutable std::mutex mutex_;                             ///< Guards `unknown_values_`.
  std::map<std::string, std::uint64_t> unknown_values_;  ///< By the name of the column.
};

}  // namespace hogwild::daemon
