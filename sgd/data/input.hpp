#pragma once

#include <cstddef>
#include <cstdint>
#include <limits>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "sgd/data/loading.hpp"
#include "sgd/data/text.hpp"

namespace hogwild::sgd {

/// What follows the name of a file of rows in that of their weights.
inline constexpr std::string_view kWeightSuffix = ".weight";

/// Lists the files that `path` stands for, sorted by name. `path` is a file, a directory or a shell
/// pattern. Files of row weights are left out. In a directory, so are names that begin with a dot
/// or an underscore.
[[nodiscard]] std::vector<std::string> list_files(const std::string& path);

/// Whether anything has the name of the weights of `file`, even if it cannot be read.
[[nodiscard]] bool has_weight_file(const std::string& file);
/// The bytes of a regular file; 0 of anything else.
[[nodiscard]] std::uint64_t regular_file_size(const std::string& file);

/// The bytes of a file, mapped as long as a copy of the pointer lives. Reading a file that another
/// process has cut short raises SIGBUS, see main().
using MappedFile = std::shared_ptr<const std::string_view>;

/// The first bytes of a file that can be mapped, `size` of them if it has so many; else nothing.
/// A pipe is not opened: its writer would see the reader leave.
[[nodiscard]] std::string read_file_prefix(const std::string& path, std::size_t size);

/// The bytes of a file, a pipe or standard input, read in order with a look ahead.
///
/// After an error the input seems to be at its end, so check status() there. Threads: one.
class InputFile {
 public:
  /// The longest look ahead that peek() promises.
  static constexpr std::size_t kBufferBytes = std::size_t{1} << 18U;

  /// Opens `path`; "-" is standard input. `progress` counts the bytes that are read.
  explicit InputFile(std::string path, LoadProgress* progress = nullptr);
  InputFile(const InputFile&) = delete;
  InputFile& operator=(const InputFile&) = delete;
  ~InputFile();

  /// Maps the whole file. Errors: what the system reports; a pipe or an empty file.
  [[nodiscard]] Result<MappedFile> map() const;
  /// Leaves out all but the lines that begin in the bytes [first, last).
  /// REQUIRES: a regular file, of which nothing was read.
  void restrict_to_lines(std::uint64_t first, std::uint64_t last);
  /// Bytes that come next: at least `wanted` of them if the file has so many, none at its end.
  /// Valid until the next call. REQUIRES: wanted <= kBufferBytes.
  [[nodiscard]] std::string_view peek(std::size_t min_bytes);
  /// Goes on after the first `count` bytes of what peek() gave.
  void consume(std::size_t count);
  /// Takes the next bytes, as many as come at once; 0 at the end.
  [[nodiscard]] std::size_t read(std::span<char> buffer);
  /// Ends the input with an error, unless it has one.
  void fail(std::string reason);

  /// Bytes taken so far.
  [[nodiscard]] std::uint64_t offset() const { return read_bytes_ - unread_.size(); }
  [[nodiscard]] const std::string& name() const { return name_; }
  [[nodiscard]] const Result<void>& status() const { return status_; }

 private:
  [[nodiscard]] std::uint64_t find_line_start(std::uint64_t offset);
  [[nodiscard]] std::size_t read_file(std::span<char> buffer);

  // Fixed after construction.
  std::string name_;
  LoadProgress* progress_;
  int descriptor_;
  /// Of a regular file, else 0. Standard input may start in the middle of its file, so it has none.
  std::size_t size_ = 0;

  std::vector<char> buffer_;
  std::string_view unread_;  ///< in buffer_
  std::uint64_t read_bytes_ = 0;
  std::uint64_t remaining_ = std::numeric_limits<std::uint64_t>::max();  ///< bytes that may be read
  Result<void> status_;
};

}  // namespace hogwild::sgd
