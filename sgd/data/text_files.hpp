#pragma once

#include <cstdint>
#include <expected>
#include <string>
#include <vector>

#include "sgd/data/load_error.hpp"
#include "sgd/data/load_progress.hpp"
#include "sgd/data/row_sink.hpp"

namespace hogwild::sgd {

/// Feeds the svmlight files that `path` names (files_of()) as one text, with the weights that lie
/// beside them. Returns where each file begins. `progress` may be null.
///
/// Only one thread can unpack a file, so several packed files are read at once. The rows of later
/// files wait for their indices meanwhile, in about `memory` bytes.
/// Errors: the first one in the text; no rows; weights that do not match the rows.
[[nodiscard]] std::expected<std::vector<SourceFile>, DataError> feed_text_files(
    const std::string& path, unsigned threads, std::uint64_t memory, LoadProgress* progress,
    RowSink& sink);

}  // namespace hogwild::sgd
