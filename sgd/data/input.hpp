#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <expected>
#include <limits>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "sgd/data/load_error.hpp"
#include "sgd/data/load_progress.hpp"
#include "sgd/data/text.hpp"

namespace hogwild::sgd {

/// An open file or standard input, closed at the end of its scope (standard input is left open).
class OpenFile {
 public:
  /// Opens `path` for reading; "-" is standard input. Error: what the system says.
  [[nodiscard]] static std::expected<OpenFile, DataError> open(const std::string& path);

  OpenFile(OpenFile&& other) noexcept;
  OpenFile& operator=(OpenFile&&) = delete;
  ~OpenFile();

  [[nodiscard]] int descriptor() const { return descriptor_; }
  /// Bytes of a regular file that can be mapped; none for all else: a pipe, standard input, which
  /// may start in its middle, and files that report no size but may have contents (/proc).
  [[nodiscard]] std::optional<std::size_t> mappable_size() const { return mappable_size_; }
  /// Bytes of a regular file, standard input included; none where nobody knows.
  [[nodiscard]] std::optional<std::size_t> size() const { return size_; }
  /// Whether the file became shorter since it was opened, so that data is missing.
  [[nodiscard]] bool has_shrunk() const;

 private:
  explicit OpenFile(int descriptor) : descriptor_(descriptor) {}

  int descriptor_;
  std::optional<std::size_t> mappable_size_;
  std::optional<std::size_t> size_;
};

/// What follows the name of a file of rows in that of their weights.
inline constexpr std::string_view kWeightEnding = ".weight";

/// The files that `path` names: itself, all files of a directory, or those that match a pattern of
/// the shell. They are sorted by name. Weights of rows are left out, and in a directory also what
/// begins with a dot or an underscore.
[[nodiscard]] std::vector<std::string> files_of(const std::string& path);

/// The bytes of a regular file; 0 of anything else.
[[nodiscard]] std::uint64_t size_of(const std::string& file);

/// Maps a whole file. Errors: what the system reports; a pipe or an empty file.
[[nodiscard]] std::expected<std::shared_ptr<const Text>, DataError> map_file(
    const std::string& path);

/// The first bytes of a file that can be mapped, `size` of them if it has so many; else nothing.
/// A pipe is not opened: its writer would see the reader leave.
[[nodiscard]] std::string mappable_beginning(const std::string& path, std::size_t size);

/// The bytes of a file, a pipe or standard input, read in order with a look ahead. Threads: one.
class Input {
 public:
  /// The longest look ahead that peek() promises.
  static constexpr std::size_t kBufferBytes = std::size_t{1} << 18U;

  /// `progress` counts the bytes that are read; it may be null.
  Input(OpenFile file, std::string name, LoadProgress* progress);

  /// Leaves out all but the lines that begin in the bytes [first, last).
  /// REQUIRES: a regular file, of which nothing was read.
  void keep_lines(std::uint64_t first, std::uint64_t last);

  /// Bytes that come next: at least `wanted` of them where the file has so many, none at its end.
  /// Valid until the next call. REQUIRES: wanted <= kBufferBytes.
  [[nodiscard]] std::expected<std::string_view, DataError> peek(std::size_t wanted);
  /// Takes the next bytes, as many as come at once; 0 at the end.
  [[nodiscard]] std::expected<std::size_t, DataError> read(std::span<char> room);
  /// Goes on behind the first `count` bytes of what peek() gave.
  void take(std::size_t count);
  /// Bytes taken so far.
  [[nodiscard]] std::uint64_t offset() const { return offset_; }
  [[nodiscard]] const std::string& name() const { return name_; }

 private:
  [[nodiscard]] std::uint64_t line_from(std::uint64_t offset);
  std::expected<std::size_t, DataError> read_file(std::span<char> room);

  OpenFile file_;
  std::string name_;
  LoadProgress* progress_;
  std::vector<char> buffer_;
  std::size_t first_ = 0;
  std::size_t last_ = 0;
  std::uint64_t offset_ = 0;
  std::uint64_t left_ = std::numeric_limits<std::uint64_t>::max();  ///< bytes that may be read
  int error_ = 0;                                                   ///< errno of a call that failed
};

}  // namespace hogwild::sgd
