#pragma once

#include <cstddef>
#include <cstdint>
#include <expected>
#include <functional>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "sgd/base/error.hpp"
#include "sgd/base/text_buffer.hpp"
#include "sgd/rows/io/input_file.hpp"

namespace hogwild::sgd {

/// A part of a text input that can be read independently. It is either a whole file or pipe, or the
/// lines of an uncompressed file that start in the byte range [first, first + bytes).
struct TextSegment {
  std::string file;
  std::uint64_t first = 0;
  std::uint64_t bytes = 0;
  /// True if the segment is a whole file or pipe. In that case, `bytes` holds the size (0 for a
  /// pipe) but does not limit how much is read.
  bool is_whole = false;
};

/// Returns one segment per file. If `is_divided` is true, uncompressed files are split into several
/// segments; see choose_segment_bytes(). The result depends only on file sizes and magic numbers.
[[nodiscard]] std::vector<TextSegment> list_text_segments(const std::vector<std::string>& files,
                                                          bool is_divided);

/// Returns true if `bytes` starts with the magic number of gzip, bzip2, xz or zstd. The check needs
/// at least 4 bytes.
[[nodiscard]] bool looks_compressed(std::string_view bytes);

/// Returns true if `path` is a regular file that is compressed with gzip, bzip2, xz or zstd.
[[nodiscard]] bool is_compressed_file(const std::string& path);

/// Detects unsupported file formats (such as zip, lz4 or UTF-16) from a file's first 512 bytes.
/// Returns a message that explains how to convert the file, or "" if no such format is detected.
[[nodiscard]] std::string describe_unsupported_format(std::string_view prefix);
/// Checks whether a file that starts with `prefix` could be plain text. Returns an error message if
/// the file is compressed, is a row file, or is in a known unsupported format.
[[nodiscard]] std::expected<void, std::string> validate_text_prefix(std::string_view prefix);

/// Reads a file, a pipe or standard input as a sequence of chunks that consist of whole lines.
///
/// It detects gzip, bzip2, xz and zstd from the first bytes and decompresses on the fly, holding
/// only one chunk and one partial line in memory. Concatenated compressed members are read as a
/// single text. Zero padding is allowed after the last member and after any xz stream. The first
/// chunk is normalized by TextBuffer::copy_of(). Chunk boundaries depend only on the text.
/// Thread safety: calls must not overlap.
class LineReader {
 public:
  /// The target chunk size. A chunk that contains a very long line may be larger, and the last
  /// chunk may be much smaller.
  static constexpr std::size_t kChunkBytes = std::size_t{1} << 20U;
  /// The maximum length of a line of data. Converting a line takes many times its length in memory.
  static constexpr std::size_t kMaxLineBytes = std::size_t{64} << 20U;

  /// Opens `segment` for reading in chunks of about `chunk_bytes`. The file name "-" means standard
  /// input. If `progress` is not null, it is advanced by the number of bytes read.
  explicit LineReader(const TextSegment& segment, std::size_t chunk_bytes = kChunkBytes,
                      ProgressMeter* progress = nullptr);

  /// Returns the next chunk, or nullopt at the end of the input or after an error. Every chunk but
  /// the last ends in a newline.
  [[nodiscard]] std::optional<TextBuffer> next();
  /// Returns the whole input unchanged, in place of next(). If the input does not start with
  /// `magic`, reads and returns only its first bytes.
  [[nodiscard]] TextBuffer read_all_if(std::string_view magic);
  /// Returns the first error: the file is unreadable; the compressed data is corrupt, truncated or
  /// followed by garbage; or the decompressed data is in a binary or unsupported format; or a line
  /// is too long. The number of that line counts from the start of the file.
  [[nodiscard]] const Result<void>& status() const {
    return input_.status() ? line_status_ : input_.status();
  }
  /// Returns the number of newlines in the chunks so far.
  [[nodiscard]] std::uint64_t newline_count() const { return newline_count_; }

  /// Combines `parsed`, the result of parsing the chunks so far, with status().
  ///
  /// Corrupt compressed data can produce garbage before the checksum error is detected. After a
  /// syntax error in a compressed file, this function therefore continues reading for about a
  /// second, and reports the corruption instead if it finds any.
  [[nodiscard]] Result<void> finish(Result<void> parsed);
  /// Returns true if the entire input has been returned.
  [[nodiscard]] bool is_at_end() const { return at_end_; }
  /// Returns true if the input is compressed. Valid after the first call to next().
  [[nodiscard]] bool is_compressed() const { return compression_ != nullptr; }

  /// The numbers of bytes consumed and produced by one Decompressor call. If both are 0, the
  /// decompressor needs more input.
  struct DecompressStep {
    std::size_t consumed;  ///< compressed bytes read
    std::size_t produced;  ///< decompressed bytes written
    bool has_ended_member;
  };
  /// The reason why a Decompressor call failed.
  struct DecompressError {
    /// If the data is corrupt, this is the compression library's error message, which may be empty.
    /// For any other failure, it is a complete error message.
    std::string detail;
    bool is_corrupt = true;
  };
  /// Decompresses one member (a gzip member, bzip2 or xz stream, or zstd frame) incrementally. Each
  /// call runs until the input is used up, the output is full or the member ends.
  using Decompressor = std::function<std::expected<DecompressStep, DecompressError>(
      std::string_view, std::span<char>)>;
  /// Describes one compression format.
  struct Compression;

 private:
  /// Reads about one chunk, and keeps an incomplete last line in partial_line_ for the next call.
  [[nodiscard]] TextBuffer read_whole_lines();
  /// Records that the last line of `text`, which is the next chunk, is too long.
  void reject_long_line(std::string_view text);
  /// Reads `count` bytes and appends them to `text`. Appends fewer if the input ends first.
  void fill(TextBuffer& text, std::size_t count);
  std::size_t decompress_into(std::span<char> buffer);
  /// Starts decompressing the next member. Returns false at the end of the file or on an error.
  bool begin_member();
  /// Records an error in the compressed data. `what` is a phrase such as "is truncated".
  void fail(const std::string& what);

  TextSegment segment_;
  InputFile input_;
  std::size_t chunk_bytes_ = kChunkBytes;
  std::uint64_t newline_count_ = 0;
  Result<void> line_status_;
  const Compression* compression_ = nullptr;  ///< The compression format, or null for plain text.
  /// The decompressor for the current member (a gzip member, a stream or a frame). Empty between
  /// members.
  Decompressor decompressor_;
  bool starts_file_ = true;  ///< True if the next chunk is the first chunk of the file.
  bool at_end_ = false;
  /// An incomplete last line, carried over to the start of the next chunk.
  std::string partial_line_;
  std::uint64_t text_bytes_ = 0;  ///< decompressed bytes read so far
};

/// Reads a whole file, or standard input for "-", into memory, and decompresses it if necessary.
/// Fails in the same cases as LineReader.
[[nodiscard]] Result<TextBuffer> read_decompressed(const std::string& path);

/// Reads a model file like read_decompressed(). Of any other file, returns only the first bytes,
/// from which an Archive can tell what is wrong.
[[nodiscard]] Result<TextBuffer> read_model_file(const std::string& path);

/// Converts the line number in `error` from segment-relative to file-relative. This reads the file
/// up to the start of the segment.
[[nodiscard]] DataError locate_error(const TextSegment& segment, DataError error);

}  // namespace hogwild::sgd
