#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <span>
#include <vector>

#include "sgd/data/training/column_scale.hpp"
#include "sgd/data/training/standardization.hpp"

namespace hogwild::sgd {

/// The sums over the entries of one column.
struct ColumnSums {
  double rows = 0.0;  ///< The number of rows that have the column.
  double sum = 0.0;
  double squares = 0.0;
};

/// The sums of the columns of a data set, over all its rows or a sample of them.
struct SampleSums {
  double rows = 0.0;     ///< The number of rows that were summed.
  double entries = 0.0;  ///< Their number of entries, in all columns.
  std::vector<ColumnSums> columns{};
};

/// The size of a data set, and the meaning of its columns.
struct DataShape {
  std::uint64_t rows = 0;
  std::uint64_t nonzeros = 0;
  /// The feature id of each column. Frequent features come first.
  std::span<const std::uint32_t> feature_ids{};
  double one = 1.0;            ///< The value that an input value of 1 has in the columns.
  bool has_unit_rows = false;  ///< True if the longest row of the input has a norm from ½ to 1.
};

/// Measures a data set for fit_standardization(). One implementation reads rows. Another reads the
/// merged summaries of rows that are on several nodes, so that the same rules apply to both.
class ColumnStatistics {
 public:
  /// Returns true for the index of a column that is to be measured.
  using ColumnFilter = std::function<bool(std::uint32_t)>;

  virtual ~ColumnStatistics() = default;

  [[nodiscard]] virtual DataShape shape() const = 0;
  /// Returns the sums of the first `count` columns.
  [[nodiscard]] virtual SampleSums sum_columns(std::uint32_t count) const = 0;
  /// Returns the scales of the ascending `columns`. It need not read more than `max_rows` rows.
  [[nodiscard]] virtual std::vector<ColumnScale> measure_scales(
      std::span<const std::uint32_t> columns, std::uint64_t max_rows) const = 0;
  /// Returns the largest magnitude in each column that `is_rare` selects, if it exceeds `limit`.
  [[nodiscard]] virtual std::map<std::uint32_t, double> find_huge_values(
      double limit, const ColumnFilter& is_rare) const = 0;
  /// Returns the norm of a typical row after `standardization`, or 0 if all rows are then zero.
  [[nodiscard]] virtual double measure_typical_norm(
      const Standardization& standardization) const = 0;
};

/// Chooses the columns to centre or rescale in the data set that `statistics` describes.
[[nodiscard]] Standardization fit_standardization(const ColumnStatistics& statistics,
                                                  const StandardizationOptions& options);

}  // namespace hogwild::sgd
