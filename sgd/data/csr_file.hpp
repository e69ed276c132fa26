#pragma once

#include <string>
#include <string_view>

#include "sgd/data/dataset.hpp"
#include "sgd/data/loading.hpp"

namespace hogwild::sgd {

/// A file of compressed sparse rows (`.csr`): the arrays that NumPy and SciPy hold in memory, one
/// after the other. Another program can write them without a conversion. Little-endian:
///
///   u8[8]    kCsrMagic
///   u64      rows
///   u64      nonzeros
///   u64      1 if rows have weights, else 0
///   u64[rows + 1]   where each row begins in the next two arrays, and their size
///   u32[nonzeros]   features from 0 to 2³¹ − 2; they ascend within a row
///   f32[nonzeros]   values
///   f32[rows]       labels; NaN for none
///   f32[rows]       how much each row counts, if there are weights
///
/// Feature j is the id j + 1 of svmlight text, and equal rows have equal fingerprints.
inline constexpr std::string_view kCsrMagic = "\x89HWR\r\n\x1a\n";

/// True if a file that begins with `bytes` has compressed sparse rows, perhaps damaged ones.
[[nodiscard]] inline bool looks_like_csr(std::string_view bytes) {
  return bytes.starts_with(kCsrMagic.substr(0, 4));
}

/// Feeds the rows of a file, which is mapped. `progress` may be null.
/// Errors: what is wrong with the file, and in which row. `sink` then has some of the rows.
/// Cost: one pass over the rows beside what `sink` does.
[[nodiscard]] Result<void> feed_csr_file(const std::string& path, unsigned threads,
                                    LoadProgress* progress, RowSink& sink);

}  // namespace hogwild::sgd
