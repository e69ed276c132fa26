#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "sgd/base/error.hpp"
#include "sgd/input/table/readers/table_reader.hpp"
#include "sgd/rows/dataset/row_store.hpp"
#include "sgd/rows/io/line_reader.hpp"

namespace hogwild::sgd {

/// The ordered list of files that make up one table or text input.
struct TableInput {
  /// One file, with a display name for messages and the path used to read it.
  struct File {
    std::string name;
    std::string path;
  };

  /// Lists the files that `path` expands to; see list_files().
  explicit TableInput(std::string path);

  /// Copies standard input and pipes to anonymous files, so that they can be sampled and read more
  /// than once. Large inputs are spilled to disk if `storage` allows it; otherwise, the copies stay
  /// in memory. Throws std::system_error if the disk is full, or if a tmpfs would use too much
  /// memory.
  [[nodiscard]] Result<void> make_seekable(const StorageLimits& storage, ProgressMeter* progress);

  std::string name;  ///< The path or pattern exactly as the user typed it.
  std::vector<File> files;

 private:
  std::vector<std::shared_ptr<const void>> copies_;  ///< Keeps the anonymous files open.
};

/// Reads all or part of a CSV or text file as chunks of complete records.
/// Thread safety: calls must not overlap.
class TableFileReader {
 public:
  /// Opens `file` and inspects its first chunk. `first` and `progress` may be null; see
  /// inspect_table() for `first`.
  TableFileReader(const TableInput::File& file, const TableHints& hints, const TableFile* first,
                  bool is_one_of_several, ProgressMeter* progress = nullptr);
  /// Opens `segment` of `file`, to be read in chunks of about `chunk_bytes`.
  /// REQUIRES: the segment starts and ends at record boundaries; see align_to_records().
  TableFileReader(std::shared_ptr<const TableFile> file, const TextSegment& segment,
                  std::size_t chunk_bytes = LineReader::kChunkBytes,
                  ProgressMeter* progress = nullptr);

  /// Returns the next chunk, or nullopt at the end of the file or after an error.
  [[nodiscard]] std::optional<TableChunk> next();
  /// Returns the first error that occurred while reading, decompressing or inspecting the file, if
  /// any.
  [[nodiscard]] const Result<void>& status() const { return status_; }
  /// Returns the description of the file. It is null if opening failed.
  [[nodiscard]] const std::shared_ptr<const TableFile>& file() const { return file_; }
  /// Returns the final status, given the result of converting the chunks; see LineReader::finish().
  [[nodiscard]] Result<void> finish(Result<void> converted);

 private:
  [[nodiscard]] bool read_more();
  [[nodiscard]] std::size_t buffer_whole_records(std::size_t header_bytes);
  [[nodiscard]] std::optional<TableChunk> read_chunk();

  std::string name_;
  LineReader lines_;
  std::shared_ptr<const TableFile> file_;
  bool starts_at_header_ = true;
  TextBuffer pending_;              ///< Text that has been read but not yet assigned to a chunk.
  std::optional<TableChunk> head_;  ///< The first chunk, until next() returns it.
  std::uint64_t line_count_ = 0;
  Result<void> status_;
};

/// Returns the error to report if the input `name` has no rows. `has_header` is true if a file
/// contained column names.
[[nodiscard]] DataError empty_table_error(const std::string& name, InputFormat format,
                                          bool has_header);

/// Resource limits for sample_table().
struct SampleLimits {
  unsigned threads = 1;
  /// The maximum number of bytes to decompress. The default takes about 3 CPU seconds with zstd, or
  /// 10 with gzip.
  std::uint64_t max_decompressed_bytes = std::uint64_t{2} << 30U;
};

/// Reads a sample that depends only on the files. A small input is read completely. For a larger
/// input, about 8 MiB is read from 64 evenly spaced offsets, including the start and the end. A
/// compressed file is read until it ends or until its portion of the byte limit is used up. If the
/// limit is reached, the sample may not be evenly spread. Fails if a sampled file is unreadable, or
/// if there is no text at all.
/// REQUIRES: all files of `input` are regular files.
[[nodiscard]] Result<TableSample> sample_table(const TableInput& input, const TableHints& hints,
                                               const SampleLimits& limits = {});

}  // namespace hogwild::sgd
