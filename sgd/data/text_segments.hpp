#pragma once

#include <cstddef>
#include <cstdint>
#include <expected>
#include <string>
#include <vector>

#include "sgd/data/dataset.hpp"
#include "sgd/data/load_error.hpp"
#include "sgd/data/row_sink.hpp"

namespace hogwild::sgd {

/// A part of svmlight text that can be read without the rest: a packed file, or the lines of a
/// plain file that begin in a range of bytes.
struct TextSegment {
  std::string file;
  std::uint64_t first = 0;
  std::uint64_t bytes = 0;
};

/// Cuts regular files into segments. Plain text gives some hundred, of 64 KiB to 64 MiB, or larger
/// ones beyond a terabyte. The result depends only on the sizes and the first bytes of the files.
[[nodiscard]] std::vector<TextSegment> text_segments(const std::vector<std::string>& files);

/// Feeds the rows of a segment, perhaps none, on this thread. The first one is row 0.
/// Errors: those of feed_svmlight_file(), with the line in the file; it was cancelled.
[[nodiscard]] std::expected<void, DataError> feed_segment(const TextSegment& segment, RowSink& sink,
                                                          const IsCancelled& is_cancelled = {});

/// Returns the first rows of up to 32 segments from all over the text, 1 to 8 MiB of it together.
/// Their line numbers have no meaning. Errors: as feed_segment().
[[nodiscard]] std::expected<Dataset, DataError> sample_of(const std::vector<TextSegment>& segments);

/// Turns a line in a segment into the line in its file. Cost: reads the file up to the segment.
[[nodiscard]] DataError located_in(const TextSegment& segment, DataError error);

}  // namespace hogwild::sgd
