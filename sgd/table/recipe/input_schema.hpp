#pragma once

#include <cstdint>
#include <expected>
#include <optional>
#include <string>

#include "sgd/data/dataset/row_batch.hpp"
#include "sgd/table/recipe/recipe.hpp"

namespace hogwild::sgd {

/// Describes how an input identifies its features: by names or words, by their position in an
/// array, or by sparse ids. The first member that is set decides.
struct InputSchema {
  std::optional<InputFormat> format{};  ///< Set for CSV and text, which a Recipe converts.
  std::uint32_t array_columns = 0;      ///< The width of an array, or 0.
  std::uint32_t feature_count = 0;      ///< The highest one-based id, or 0 if it is unknown.
  std::uint64_t rows = 0;  ///< With `nonzeros`, it shows if sparse rows are really a full table.
  std::uint64_t nonzeros = 0;

  /// Adds the rows of `batch`, which are already numbers.
  void add(const RowBatch& batch) {
    array_columns = batch.array_columns;
    feature_count = std::max(feature_count, batch.feature_count);
    rows += batch.row_count();
    nonzeros += batch.rows.nonzero_count();
  }
  /// Returns the schema of `batches`.
  [[nodiscard]] static InputSchema from_rows(std::span<const RowBatch> batches) {
    InputSchema schema;
    for (const RowBatch& batch : batches) schema.add(batch);
    return schema;
  }
};

/// Checks that a model which was trained on `trained` can read `given`, or returns a message that
/// names both. The names of a table's columns are checked later, when RowConverter looks them up.
///
///   trained on     accepts
///   CSV or text    the same format, and sparse rows if `is_converted` by its recipe
///   an array       an array of the same width, and sparse rows with no id beyond that width
///   sparse rows    sparse rows, and an array with a column for each id
[[nodiscard]] std::expected<void, std::string> validate_input(const InputSchema& trained,
                                                              const InputSchema& given,
                                                              bool is_converted = false);

/// Returns a note on what validate_input() assumes when it accepts `given`, but cannot check.
[[nodiscard]] std::optional<std::string> describe_input_assumption(const InputSchema& trained,
                                                                   const InputSchema& given);

}  // namespace hogwild::sgd
