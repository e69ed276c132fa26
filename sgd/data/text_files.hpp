#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <vector>

#include "sgd/data/dataset.hpp"
#include "sgd/data/loading.hpp"
#include "sgd/data/svmlight.hpp"
#include "sgd/data/text_blocks.hpp"

namespace hogwild::sgd {

/// Makes rows of some lines, as parse_svmlight_lines() does. Threads: several at a time.
using ChunkParser = std::function<Result<Dataset>(const TextBuffer&, const std::string& name)>;

/// How much of a text was read.
struct TextExtent {
  std::uint64_t rows = 0;
  std::uint64_t lines = 0;
};

/// Feeds the rows of a text to `sink`, the first of them as row `first_row`. Each thread holds one
/// block, and unpacking runs beside parsing. `progress` may be null.
///
/// Errors: the first of the text. If a packed text has a bad line, damage that is found after
/// it is the error instead. The sink then has some of the rows. Throws what `sink` throws.
[[nodiscard]] Result<TextExtent> feed_chunks(LineReader& reader, const ChunkParser& parse,
                                             unsigned threads, LoadProgress* progress,
                                             RowSink& sink, std::uint64_t first_row = 0);

/// Feeds the svmlight files that `path` names (files_of()) as one text, with the weights that lie
/// beside them. Returns where each file begins. `progress` may be null.
///
/// Only one thread can unpack a file, so several packed files are read at once. The rows of later
/// files wait for their indices meanwhile, in about `memory` bytes.
/// Errors: the first one in the text; no rows; weights that do not match the rows.
[[nodiscard]] Result<std::vector<SourceFile>> feed_text_files(const std::string& path,
                                                              unsigned threads,
                                                              std::uint64_t memory_bytes,
                                                              LoadProgress* progress,
                                                              RowSink& sink);

/// Cuts regular files into segments. Plain text gives some hundred, of 64 KiB to 64 MiB, or larger
/// ones beyond a terabyte. The result depends only on the sizes and the first bytes of the files.
[[nodiscard]] std::vector<TextSegment> split_text_files(const std::vector<std::string>& files);

/// Feeds the rows of a segment, perhaps none, on this thread. The first one is row 0.
/// Errors: those of feed_blocks(), with the line in the file; it was cancelled.
[[nodiscard]] Result<void> feed_segment(const TextSegment& segment, RowSink& sink,
                                   const CancelCheck& is_cancelled = {});

/// Returns the first rows of up to 32 segments from all over the text, 1 to 8 MiB of it together.
/// Their line numbers have no meaning. Errors: as feed_segment().
[[nodiscard]] Result<Dataset> sample_segments(const std::vector<TextSegment>& segments);

/// Turns a line in a segment into the line in its file. Cost: reads the file up to the segment.
[[nodiscard]] DataError locate_error(const TextSegment& segment, DataError error);

}  // namespace hogwild::sgd
