#pragma once

#include <span>

#include "sgd/input/table/readers/table_file.hpp"

namespace hogwild::sgd {

/// Sets `file.decimal_separator` from the numbers in `chunks`, which are parts of that file.
///
/// Unambiguous values such as 2,5 determine the separator. If there are only ambiguous values such
/// as 2,125, and the file uses the same delimiter as the training data, it is assumed to use the
/// same decimal separator too. Otherwise, the interpretation closer to the training data is chosen,
/// and a note is added.
void detect_decimal_separator(std::span<const TableChunk> chunks, const TableHints& hints,
                              TableFile& file);

}  // namespace hogwild::sgd
