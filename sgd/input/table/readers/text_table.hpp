#pragma once

#include <memory>

#include "sgd/input/table/readers/table_reader.hpp"
#include "sgd/input/table/readers/table_stream.hpp"

namespace hogwild::sgd {

/// Returns a reader for the CSV, JSON Lines or text files of `input`, which must outlive it. If
/// `is_divided` is true, large files are split into several segments.
[[nodiscard]] std::unique_ptr<TableReader> make_text_reader(const TableInput& input,
                                                            const TableHints& hints,
                                                            bool is_divided,
                                                            unsigned sample_threads);

}  // namespace hogwild::sgd
