#pragma once

#include "sgd/table/readers/table_stream.hpp"

namespace hogwild::sgd {

/// Completes a `sample` of the JSON Lines in `input`, so that a recipe can be fitted on it.
///
/// The first chunk, which names the columns of a table, gets the keys of all chunks. If `options`
/// name a key that has no value in the sample, the input is searched from its start, and the first
/// lines with that key are appended. The result depends only on the files and the options.
/// Errors: unreadable or malformed input; more than JsonKeys::kMaxKeys keys.
[[nodiscard]] Result<void> complete_json_sample(const TableInput& input, const TableHints& hints,
                                                const RecipeOptions& options, TableSample& sample);

}  // namespace hogwild::sgd
