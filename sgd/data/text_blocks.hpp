#pragma once

#include <cstddef>
#include <cstdint>
#include <expected>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "sgd/data/input.hpp"
#include "sgd/data/loading.hpp"
#include "sgd/data/text.hpp"
#include "sgd/data/unpacker.hpp"

namespace hogwild::sgd {

/// A part of svmlight text that can be read without the rest: a packed file, or the lines of a
/// plain file that begin in a range of bytes.
struct TextSegment {
  std::string file;
  std::uint64_t first = 0;
  std::uint64_t bytes = 0;
};

/// A text that comes in order from a file, a pipe or standard input, plain or packed (told by its
/// first bytes), as blocks of whole lines. Never more of it is in memory than a block and a line.
///
/// Members of a packed file, one behind the other, are one text; zero bytes may follow the last. A
/// byte order mark at the beginning is dropped. Where blocks are cut depends on the text alone.
/// Threads: one at a time.
class TextBlocks {
 public:
  /// Bytes of a block; it is longer where a line is, and the last one is shorter.
  static constexpr std::size_t kBlockBytes = std::size_t{1} << 20U;

  /// Opens a file; "-" is standard input. `progress` counts the bytes that are read.
  explicit TextBlocks(std::string path, LoadProgress* progress = nullptr);
  explicit TextBlocks(const TextSegment& segment, std::size_t block_bytes = kBlockBytes);

  /// The next block, or none at the end and after an error. Each ends in a line end, but for the
  /// last perhaps. Cost: that of unpacking: gzip about 3 ns a byte of text.
  [[nodiscard]] std::optional<Text> next();
  /// Errors: the file cannot be read; packed data that are corrupt, end early, or are followed by
  /// something else.
  [[nodiscard]] const Checked& status() const { return input_.status(); }

  [[nodiscard]] const std::string& name() const { return input_.name(); }
  [[nodiscard]] bool is_packed() const { return unpacker_ != nullptr; }
  /// The first bytes of the file. REQUIRES: next() was not called.
  [[nodiscard]] std::string_view beginning() { return input_.peek(kPackingBytes); }

 private:
  /// Appends `count` bytes to `text`; fewer only at the end.
  void fill(Text& text, std::size_t count);
  std::size_t read_packed(std::span<char> room);
  /// True where another member begins, false at the end of the file.
  bool begin_member();
  void fail(const std::string& what);

  Input input_;
  std::size_t block_bytes_ = kBlockBytes;
  const Packing* packing_ = nullptr;
  std::unique_ptr<Unpacker> unpacker_;  ///< none for plain text
  bool is_in_member_ = false;
  bool is_over_ = false;
  std::string begun_line_;        ///< what the last block left behind its last line
  std::uint64_t text_bytes_ = 0;  ///< unpacked so far
};

/// All of a file or standard input, unpacked where it is packed; or of several files, one after the
/// other.
[[nodiscard]] std::expected<Text, DataError> read_unpacked(const std::vector<std::string>& paths);

}  // namespace hogwild::sgd
