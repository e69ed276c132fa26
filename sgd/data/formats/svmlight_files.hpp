#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <vector>

#include "sgd/base/error.hpp"
#include "sgd/data/dataset/dataset.hpp"
#include "sgd/data/formats/svmlight.hpp"
#include "sgd/data/io/line_reader.hpp"

namespace hogwild::sgd {

/// A callback that parses a chunk of whole lines into rows, such as parse_svmlight_lines(). It must
/// be safe to call concurrently.
using ChunkParser = std::function<Result<Dataset>(const TextBuffer&, const std::string& name)>;

/// The numbers of rows and lines that were read from a text.
struct TextExtent {
  std::uint64_t rows = 0;
  std::uint64_t lines = 0;
};

/// Parses the chunks of `reader` in parallel and passes the rows to `sink`, numbered from
/// `first_row`. Returns the numbers of rows and lines read. `progress` may be null.
///
/// Each thread holds one chunk, and decompression overlaps with parsing. On failure, it returns the
/// earliest error, and `sink` may have received some rows. A decompression error shortly after a
/// parse error takes precedence, as the likely cause. Exceptions from `sink` propagate.
[[nodiscard]] Result<TextExtent> feed_chunks(LineReader& reader, const ChunkParser& parse,
                                             unsigned threads, LoadProgress* progress,
                                             RowSink& sink, std::uint64_t first_row = 0);

/// Reads the svmlight files that `path` expands to (see list_files()) and passes their rows to
/// `sink`, with the weights from any `FILE.weight`. Returns the files with their line offsets.
///
/// Decompressing a file is sequential, so several compressed files are read concurrently. Rows of
/// later files are buffered, in about `memory_bytes`, until their row numbers are known. `progress`
/// may be null. Errors: the first invalid line; no rows; a weight count that differs from the rows.
[[nodiscard]] Result<std::vector<SourceFile>> feed_text_files(const std::string& path,
                                                              unsigned threads,
                                                              std::uint64_t memory_bytes,
                                                              LoadProgress* progress,
                                                              RowSink& sink);

/// Splits regular files into segments that can be read independently. A compressed file is one
/// segment. For others, see choose_segment_bytes(). The result depends only on file sizes and magic
/// numbers.
[[nodiscard]] std::vector<TextSegment> split_text_files(const std::vector<std::string>& files);

/// Parses one segment on the calling thread and passes its rows, numbered from 0, to `sink`. There
/// may be no rows. Fails if it is cancelled or the text is invalid; line numbers refer to the file.
[[nodiscard]] Result<void> feed_segment(const TextSegment& segment, RowSink& sink,
                                        const CancelCheck& is_cancelled = {});

}  // namespace hogwild::sgd
