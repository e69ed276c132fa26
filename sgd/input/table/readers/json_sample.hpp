#pragma once

#include "sgd/input/table/readers/table_stream.hpp"

namespace hogwild::sgd {

/// Completes a `sample` of the JSON Lines in `input`, so that a recipe can be fitted on it.
///
/// The first chunk defines the table's columns, so the keys of all chunks are added to it. If
/// `options` names a key that has no value in the sample, the input is searched from the start, and
/// the first lines with that key are appended. The result depends only on the files and the
/// options.
/// Errors: unreadable or malformed input; more than JsonKeys::kMaxKeys keys.
[[nodiscard]] Result<void> complete_json_sample(const TableInput& input, const TableHints& hints,
                                                const RecipeOptions& options, TableSample& sample);

}  // namespace hogwild::sgd
