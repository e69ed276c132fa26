#pragma once

#include <cstdint>
#include <expected>
#include <span>
#include <string>
#include <vector>

#include "sgd/input/table/features/row_converter.hpp"
#include "sgd/input/table/readers/table_reader.hpp"
#include "sgd/input/table/recipe/recipe.hpp"
#include "sgd/input/table/stats/bucket_probe.hpp"

namespace hogwild::sgd {

/// Statistics of a sample whose column kinds are known, used to fit the column parameters.
struct SampleSummary {
  /// The sample's statistics. Serialization includes only the numeric statistics and whether there
  /// were any misfits.
  TableStats stats{};
  std::vector<ColumnSample> columns{};  ///< One summary for each of Recipe::columns.
  std::uint64_t documents = 0;          ///< The number of rows that are not held out.
  DocumentFrequencies frequencies{};
  bool is_complete = false;    ///< True if `stats` includes the misfits from all rows.
  BucketProbe word_buckets{};  ///< The buckets that the texts of each chunk use. Not serialized.
};

/// Summarizes `sample` using only the columns and classes of `recipe`. Words in the rows selected
/// by `holdout` are not counted. The result does not depend on the number of threads. Returns the
/// same errors as RowConverter::convert().
[[nodiscard]] Result<SampleSummary> summarize_sample(const TableSample& sample,
                                                     const Recipe& recipe,
                                                     ConversionOptions options,
                                                     const std::optional<Holdout>& holdout,
                                                     unsigned threads);

/// Makes those of the fitted `columns` sparse that are empty in most rows of `summary`, if there
/// are many of them; see Column::is_sparse().
void choose_sparse_columns(const SampleSummary& summary, std::span<Column> columns);

/// Merges the summaries in `parts`. Returns an error message if they have different columns.
/// REQUIRES: `parts` is not empty.
[[nodiscard]] std::expected<SampleSummary, std::string> merge_samples(
    std::span<const SampleSummary* const> parts);

/// Encodes or decodes `summary`, depending on the direction of `codec`. Decoding validates it.
void code(Codec& codec, SampleSummary& summary);

}  // namespace hogwild::sgd
