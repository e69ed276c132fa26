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

#include "sgd/data/input.hpp"
#include "sgd/data/loading.hpp"
#include "sgd/data/text.hpp"

namespace hogwild::sgd {

/// A part of svmlight text that can be read without the rest: a packed file, or the lines of a
/// plain file that begin in a range of bytes.
struct TextSegment {
  std::string file;
  std::uint64_t first = 0;
  std::uint64_t bytes = 0;
};

/// Whether a file that begins with `bytes` is packed with gzip, bzip2 or zstd. Four bytes show it.
[[nodiscard]] bool looks_compressed(std::string_view bytes);

/// The form of a file that hogwild cannot read, and how to convert it. Empty for all other files.
/// The first 512 bytes show it.
[[nodiscard]] std::string describe_unsupported_format(std::string_view prefix);
/// Why bytes that begin so are not plain text. Empty if they may be.
[[nodiscard]] std::expected<void, std::string> validate_text_prefix(std::string_view prefix);

/// A text that comes in order from a file, a pipe or standard input, plain or packed (known by its
/// first bytes), as blocks of whole lines. Never more of it is in memory than a block and a line.
///
/// Members of a packed file, one after the other, are one text; zero bytes may follow the last.
/// The first block goes through Text::copy_of(). Where blocks are cut depends on the text alone.
/// Threads: one at a time.
class LineReader {
 public:
  /// Bytes of a block; it is longer if a line is, and the last one is shorter.
  static constexpr std::size_t kChunkBytes = std::size_t{1} << 20U;

  /// Opens a file; "-" is standard input. `progress` counts the bytes that are read.
  explicit LineReader(std::string path, LoadProgress* progress = nullptr);
  explicit LineReader(const TextSegment& segment, std::size_t chunk_bytes = kChunkBytes);

  /// The next block, or none at the end and after an error. Each ends in a line end, but for the
  /// last perhaps. Cost: that of unpacking.
  [[nodiscard]] std::optional<TextBuffer> next();
  /// Errors: the file cannot be read; packed data that are corrupt, end early, or are followed by
  /// something else; a text_complaint() about the unpacked bytes.
  [[nodiscard]] const Result<void>& status() const { return input_.status(); }

  [[nodiscard]] const std::string& name() const { return input_.name(); }
  [[nodiscard]] bool is_compressed() const { return compression_ != nullptr; }

  /// What one step of unpacking did. No progress at all means that more packed bytes are needed.
  struct DecompressStep {
    std::size_t consumed;  ///< packed bytes
    std::size_t produced;   ///< unpacked bytes
    bool has_ended_member;
  };
  /// Unpacks one member (gzip), stream (bzip2) or frame (zstd), until the input, the room or the
  /// member ends. Error: how the data are corrupt, if the library knows.
  using Decompressor =
      std::function<std::expected<DecompressStep, std::string>(std::string_view, std::span<char>)>;
  struct Compression;

 private:
  /// Appends `count` bytes to `text`; fewer only at the end.
  void fill(TextBuffer& text, std::size_t count);
  std::size_t decompress_into(std::span<char> buffer);
  /// True if another member begins, false at the end of the file.
  bool begin_member();
  void fail(const std::string& what);

  InputFile input_;
  std::size_t chunk_bytes_ = kChunkBytes;
  const Compression* compression_ = nullptr;  ///< null for plain text
  Decompressor decompressor_;                     ///< empty between members
  bool at_end_ = false;
  std::string partial_line_;        ///< what the last block left after its last line
  std::uint64_t text_bytes_ = 0;  ///< unpacked so far
};

/// All of a file or standard input, unpacked if it is packed. Errors: those of TextBlocks.
[[nodiscard]] Result<TextBuffer> read_decompressed(const std::string& path);

}  // namespace hogwild::sgd
