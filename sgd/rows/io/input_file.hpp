#pragma once

// sgd/rows/io/ turns paths into bytes and lines. It is independent of rows and features.
//
// list_files() expands a path, directory or glob pattern into file names. InputFile reads a file, a
// pipe or standard input sequentially, and also supports random access to regular files. LineReader
// is built on InputFile. It detects gzip, bzip2, xz and zstd by their magic numbers, decompresses
// as it reads, and returns chunks of about 1 MiB that end at line boundaries, so that the parsers
// in sgd/input/formats/ can work on several chunks in parallel:
//
//   path -> list_files() -> InputFile -> (decompressor) -> LineReader -> TextBuffer chunks
//
// A TextSegment is a byte range of a file that can be read independently, so that each node needs
// to read only its own part of a large input.
//
// file_type.hpp defines the magic numbers of hogwild's binary data files, so that a text reader can
// recognize and reject them. StorageCall marks calls that may hang on faulty storage, and Archive
// reads and writes the container format of model files. ProgressMeter reports the progress of
// reading, and of the later stages of a job, to the display.
//
// Errors are sticky: after one, a reader behaves as if its input had ended, and status() returns
// the error. Always check status() at the end of the input.

#include <cstddef>
#include <cstdint>
#include <limits>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "sgd/base/error.hpp"
#include "sgd/base/text_buffer.hpp"
#include "sgd/rows/io/progress.hpp"

namespace hogwild::sgd {

/// The suffix of a row-weight file: the weights for the data file `FILE` are in `FILE.weight`.
inline constexpr std::string_view kWeightSuffix = ".weight";

/// Expands `path` (a file, a directory or a glob pattern) into a sorted list of files.
///
/// Subdirectories are searched too. Row-weight files are skipped, and so are README and LICENSE
/// files if there are other files. Names that start with '.' or '_' are skipped unless `path`
/// contains that character explicitly.
/// Never returns an empty list: if nothing matches, it returns `path` itself, so that opening it
/// reports the error.
[[nodiscard]] std::vector<std::string> list_files(const std::string& path);

/// Returns true if `path` is in an object store.
[[nodiscard]] bool is_bucket_url(std::string_view path);
/// Returns true if `file` should be read as Parquet, based on its name or magic number. Files in an
/// object store are always read as Parquet.
[[nodiscard]] bool is_parquet(const std::string& file);

/// A snapshot of a file's metadata, used to detect changes.
struct FileStamp {
  std::string path;
  bool is_regular;
  std::uint64_t bytes;
  /// The modification time. Use it only for comparison with another stamp.
  std::uint64_t modified_ns;
  /// When the file last changed. This time advances even if the file is replaced by an older one.
  std::uint64_t changed_unix_ms;
};

/// Returns a FileStamp for `path`, where "-" means standard input. Does not open the file, but
/// fails in the same cases in which InputFile would fail to open it.
[[nodiscard]] Result<FileStamp> stamp_file(const std::string& path);
/// Returns the error for a `file` that has changed while it was in use.
[[nodiscard]] std::unexpected<DataError> changed_file_error(const std::string& file);

/// Returns true if `FILE.weight` exists, even if it is unreadable or a broken link.
[[nodiscard]] bool has_weight_file(const std::string& file);
/// Returns the size of `file` in bytes, or 0 if it is missing or not a regular file.
[[nodiscard]] std::uint64_t regular_file_size(const std::string& file);
/// Returns the segment size to use when dividing `files` among nodes. Normally this yields a few
/// hundred segments of 64 KiB to 64 MiB. Inputs above 16 GiB get more segments, and inputs above
/// 1 TiB get larger segments.
[[nodiscard]] std::uint64_t choose_segment_bytes(const std::vector<std::string>& files);

/// Returns up to `size` leading bytes of a regular file, or an empty string for any other path.
/// It never opens a pipe, because closing it again would break the pipe for the writer.
[[nodiscard]] std::string read_file_prefix(const std::string& path, std::size_t size);

/// Reads a file, a pipe or standard input sequentially, with a buffer for peeking ahead.
///
/// After an error, the input appears to have ended, so check status() at the end.
/// Thread safety: not thread-safe.
class InputFile {
 public:
  /// The size of the internal buffer, which is also the maximum size for peek().
  static constexpr std::size_t kBufferBytes = std::size_t{1} << 18U;

  /// Opens `path`, where "-" means standard input. A failure is reported by status(). If `progress`
  /// is not null, it is advanced by the number of bytes read. For standard input, the input size is
  /// also added to the total work, if the size is known.
  explicit InputFile(std::string path, ProgressMeter* progress = nullptr);
  InputFile(const InputFile&) = delete;
  InputFile& operator=(const InputFile&) = delete;
  ~InputFile();

  /// Fills `buffer` with the bytes at offset `position`, or returns an error. Thread-safe.
  [[nodiscard]] Result<void> read_at(std::uint64_t position, std::span<std::byte> buffer) const;
  /// Returns the offset of the first line that starts at or after `offset`, or the offset of the
  /// end of the file if there is no such line.
  [[nodiscard]] std::uint64_t find_line_start(std::uint64_t offset);
  /// Limits the input to the lines whose first byte lies in the byte range [first, last).
  /// REQUIRES: the input is a regular file, and nothing has been read yet.
  void restrict_to_lines(std::uint64_t first, std::uint64_t last);
  /// Returns the next bytes of the input without consuming them. The result has at least
  /// `min_bytes` bytes unless the input ends first. The view is valid until the next call.
  /// REQUIRES: min_bytes <= kBufferBytes.
  [[nodiscard]] std::string_view peek(std::size_t min_bytes);
  /// Advances past the first `count` bytes that peek() returned.
  void consume(std::size_t count);
  /// Moves the read position to byte offset `position`. REQUIRES: the input is a regular file.
  void seek(std::uint64_t position);
  /// Reads into `buffer` and returns the number of bytes read. This is less than the buffer size
  /// only at the end of the input or after an error.
  [[nodiscard]] std::size_t read(std::span<char> buffer);
  /// Records an error, which ends the input. Only the first error is kept.
  void fail(std::string reason);

  /// Returns the number of bytes consumed so far.
  [[nodiscard]] std::uint64_t offset() const { return read_bytes_ - unread_.size(); }
  [[nodiscard]] const std::string& name() const { return name_; }
  /// Returns the first error, or success if there was none.
  [[nodiscard]] const Result<void>& status() const { return status_; }

 private:
  [[nodiscard]] std::size_t read_file(std::span<char> buffer);
  /// Like fail(), but builds the error from `errno`. `action` is "opened" or "read"; see
  /// make_storage_error().
  void fail_with_errno(const char* action);

  // Fixed after construction.
  std::string name_;
  ProgressMeter* progress_;
  int descriptor_ = -1;
  /// The file size in bytes, or 0 if the input is not a regular file. Always 0 for standard input,
  /// which may be positioned in the middle of a file.
  std::size_t size_ = 0;

  std::vector<char> buffer_;
  std::string_view unread_;  ///< the peeked but unconsumed bytes in buffer_
  std::uint64_t read_bytes_ = 0;
  /// The number of bytes that may still be read before the read limit is reached.
  std::uint64_t remaining_ = std::numeric_limits<std::uint64_t>::max();
  Result<void> status_;
};

}  // namespace hogwild::sgd
