#pragma once

#include <cstddef>

#include "sgd/base/error.hpp"
#include "sgd/input/table/readers/table_file.hpp"
#include "sgd/rows/io/line_reader.hpp"

namespace hogwild::sgd {

/// The maximum length of a record. A longer one almost certainly has a quote that is never closed.
inline constexpr std::size_t kMaxQuotedBytes = std::size_t{64} << 20U;

/// Moves both ends of a byte range in an uncompressed file forward to the next record boundary.
/// Adjacent ranges stay adjacent, so each record belongs to exactly one of them.
///
/// A line inside a quoted field can look like a record. A boundary is therefore accepted only if
/// the records after it, and the records at the next quote, are well formed, or if the nearest
/// quotes prove that it lies in no field. If this heuristic picks a wrong boundary, the preceding
/// range ends inside quotes, and reading that range fails.
[[nodiscard]] Result<TextSegment> align_to_records(const TextSegment& segment,
                                                   const TableFile& file);

}  // namespace hogwild::sgd
