#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "sgd/base/error.hpp"
#include "sgd/data/dataset/row_store.hpp"
#include "sgd/data/io/line_reader.hpp"
#include "sgd/table/readers/table_reader.hpp"

namespace hogwild::sgd {

/// The files of one table or text, in order.
struct TableInput {
  /// One file: its name for messages, and the path from which to read it.
  struct File {
    std::string name;
    std::string path;
  };

  /// Lists the files that `path` expands to; see list_files().
  explicit TableInput(std::string path);

  /// Copies standard input and pipes to anonymous files, so that they can be sampled and read more
  /// than once. Large ones go to the files of `storage`, if it has any, and others stay in memory.
  /// Throws std::system_error if the disk is full, or if a tmpfs would take too much memory.
  [[nodiscard]] Result<void> make_seekable(const StorageLimits& storage, ProgressMeter* progress);

  std::string name;  ///< The path or pattern as the user gave it.
  std::vector<File> files;

 private:
  std::vector<std::shared_ptr<const void>> copies_;  ///< Keeps the anonymous files open.
};

/// Reads one file of CSV or text, or a part of one, as chunks of whole records.
/// Thread safety: calls must not overlap.
class TableFileReader {
 public:
  /// Opens `file` and inspects its first chunk. `first` and `progress` may be null; see
  /// inspect_table() for `first`.
  TableFileReader(const TableInput::File& file, const TableHints& hints, const TableFile* first,
                  bool is_one_of_several, ProgressMeter* progress = nullptr);
  /// Opens `segment` of the file that `file` describes, to be read in chunks of about
  /// `chunk_bytes`. REQUIRES: the segment starts and ends at records; see align_to_records().
  TableFileReader(std::shared_ptr<const TableFile> file, const TextSegment& segment,
                  std::size_t chunk_bytes = LineReader::kChunkBytes,
                  ProgressMeter* progress = nullptr);

  /// Returns the next chunk, or nullopt at the end of the file or after an error.
  [[nodiscard]] std::optional<TableChunk> next();
  /// Returns the first error of reading, decompressing or inspecting the file, or success.
  [[nodiscard]] const Result<void>& status() const { return status_; }
  /// Returns the description of the file. It is null if opening failed.
  [[nodiscard]] const std::shared_ptr<const TableFile>& file() const { return file_; }
  /// Returns the result of reading, given that of converting the chunks; see LineReader::finish().
  [[nodiscard]] Result<void> finish(Result<void> converted);

 private:
  [[nodiscard]] bool read_more();
  [[nodiscard]] std::size_t buffer_whole_records(std::size_t header_bytes);
  [[nodiscard]] std::optional<TableChunk> read_chunk();

  std::string name_;
  LineReader lines_;
  std::shared_ptr<const TableFile> file_;
  bool starts_at_header_ = true;
  TextBuffer pending_;              ///< Text that has been read but is in no chunk yet.
  std::optional<TableChunk> head_;  ///< The first chunk, until next() returns it.
  std::uint64_t line_count_ = 0;
  Result<void> status_;
};

/// Returns the error for the input `name` without rows. `has_header` says that a file has columns.
[[nodiscard]] DataError empty_table_error(const std::string& name, InputFormat format,
                                          bool has_header);

/// Moves both ends of a byte range of an uncompressed file forward to the next start of a record.
/// Adjacent ranges stay adjacent, so each record belongs to exactly one of them.
///
/// A line inside a quoted field can look like a record, so the next records, and those at the
/// next quote, must be well formed. If that test is deceived, the range before ends inside quotes,
/// and reading it fails.
[[nodiscard]] Result<TextSegment> align_to_records(const TextSegment& segment,
                                                   const TableFile& file);

/// The resources for sample_table().
struct SampleLimits {
  unsigned threads = 1;
  /// The default takes about 3 CPU seconds with zstd, or 10 with gzip.
  std::uint64_t max_decompressed_bytes = std::uint64_t{2} << 30U;
};

/// Reads a sample that depends only on the files: all of a small input, or else about 8 MiB from 64
/// evenly spaced places, including the start and the end. Compressed files are read to their end,
/// or else to their share of the `limits`, in which case the sample may not be spread. Fails if a
/// sampled file is unreadable, or if there is no text at all. REQUIRES: all files of `input` are
/// regular files.
[[nodiscard]] Result<TableSample> sample_table(const TableInput& input, const TableHints& hints,
                                               const SampleLimits& limits = {});

}  // namespace hogwild::sgd
