#pragma once

#include <cstdint>
#include <expected>
#include <span>
#include <string>
#include <vector>

#include "sgd/table/features/row_converter.hpp"
#include "sgd/table/readers/table_reader.hpp"
#include "sgd/table/recipe/recipe.hpp"

namespace hogwild::sgd {

/// The statistics of a sample whose column kinds are known. The columns fit their parameters to it.
struct SampleSummary {
  TableStats stats{};  ///< Only its numbers, and whether there are misfits, are encoded.
  std::vector<ColumnSample> columns{};  ///< Parallel to Recipe::columns.
  std::uint64_t documents = 0;          ///< The rows that are not held out.
  DocumentFrequencies frequencies{};
  bool is_complete = false;  ///< True if `stats` has the misfits of all rows.
};

/// Reads `sample` by the columns and classes of `recipe`, whose other parameters do not matter. The
/// words of the rows that `holdout` selects do not count. The result does not depend on the number
/// of threads. Fails like RowConverter::convert().
[[nodiscard]] Result<SampleSummary> summarize_sample(const TableSample& sample,
                                                     const Recipe& recipe,
                                                     ConversionOptions options,
                                                     const std::optional<Holdout>& holdout,
                                                     unsigned threads);

/// Returns the summary of all `parts` together, or a message if they have different columns.
/// REQUIRES: there is a part.
[[nodiscard]] std::expected<SampleSummary, std::string> merge_samples(
    std::span<const SampleSummary* const> parts);

/// Encodes or decodes `summary`, depending on the direction of `codec`. Decoding validates it.
void code(Codec& codec, SampleSummary& summary);

}  // namespace hogwild::sgd
