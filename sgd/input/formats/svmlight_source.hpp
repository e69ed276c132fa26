#pragma once

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "sgd/input/formats/svmlight.hpp"
#include "sgd/rows/dataset/source.hpp"

namespace hogwild::sgd {

/// A callback that parses a chunk of whole lines into rows. It must be safe to call concurrently.
using ChunkParser = std::function<Result<RowBatch>(const TextBuffer&, const std::string& name)>;

/// Returns a Source that reads the svmlight `files`; see list_text_segments() for `is_divided`. If
/// FILE.weight exists, it provides the sample weights for FILE. `storage` limits the space used to
/// hold the weights.
[[nodiscard]] std::unique_ptr<Source> open_svmlight(const std::vector<std::string>& files,
                                                    bool is_divided,
                                                    ChunkParser parse = parse_svmlight_lines,
                                                    const StorageLimits& storage = {});

}  // namespace hogwild::sgd
