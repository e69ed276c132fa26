#pragma once

#include <sys/types.h>

#include <expected>
#include <filesystem>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

struct gzFile_s;

namespace hogwild::daemon {

/// A file that is being written. commit() puts it in the place of its target; without commit(),
/// nothing changes.
///
/// Until then the content is in a file without a name in the target's directory. So nothing is left
/// behind if the process ends early, even if it is killed. Other processes find the old content or
/// the new content, also after a crash. The target's mode, owner and symbolic link are kept. A link
/// that another user made is replaced, not followed: it could lead to any file. So is a pipe, which
/// may have no reader.
///
/// Pipes, devices and standard output are written directly. Some files cannot be replaced: mount
/// points, and files in a directory that takes no new ones. commit() copies the content into them.
/// Blocks for as long as the disk takes: not for the network thread. Threads: one at a time.
class OutputFile {
 public:
  enum class CompressionMode {
    kNone,
    kByExtension  ///< packed by gzip if the name ends in `.gz`
  };

  /// Fails if `path` cannot be written, so call it before the work starts. An empty path or `-` is
  /// standard output. A new file gets `mode`, less the umask. Every error of this class reads
  /// "FILE: cannot be written: why".
  [[nodiscard]] static std::expected<std::unique_ptr<OutputFile>, std::string> open(
      const std::filesystem::path& path, CompressionMode compression = CompressionMode::kNone, mode_t mode = 0666);
  /// The same for an optional output: returns null if `path` is empty.
  [[nodiscard]] static std::expected<std::unique_ptr<OutputFile>, std::string> open_optional(
      const std::filesystem::path& path) {
    return path.empty() ? nullptr : open(path);
  }
  ~OutputFile();
  OutputFile(const OutputFile&) = delete;
  OutputFile& operator=(const OutputFile&) = delete;

  [[nodiscard]] const std::filesystem::path& path() const { return path_; }
  [[nodiscard]] std::expected<void, std::string> write(std::string_view content);
  /// The file, for content that does not come in order. Nothing if it cannot be mapped: a pipe, a
  /// device, or a file that is packed.
  [[nodiscard]] std::optional<int> descriptor() const {
    return target_.empty() || gzip_ != nullptr ? std::nullopt : std::optional(descriptor_);
  }
  /// Writes `rest`, syncs the file and puts it in the target's place. Creates the directory again
  /// if it was moved or removed since open(). REQUIRES: nothing is written afterwards.
  [[nodiscard]] std::expected<void, std::string> commit(std::string_view rest = {});

 private:
  explicit OutputFile(std::filesystem::path path) : path_(std::move(path)) {}

  [[nodiscard]] std::expected<void, std::string> open_descriptor(mode_t mode);
  [[nodiscard]] bool replace_target() const;
  [[nodiscard]] bool copy_to(const std::filesystem::path& path) const;
  [[nodiscard]] std::unexpected<std::string> write_error() const;

  std::filesystem::path path_;    ///< as the user named it
  std::filesystem::path target_;  ///< behind all links; empty: `path_` is written directly
  bool can_replace_ = true;       ///< false: the target gets the content itself
  int descriptor_ = -1;
  gzFile_s* gzip_ = nullptr;
};

/// Writes a whole file. Creates its directory if that is missing: a user may have moved it.
[[nodiscard]] std::expected<void, std::string> write_file(const std::filesystem::path& path,
                                                          std::string_view content,
                                                          mode_t mode = 0666);

/// Reads a whole file. Nothing if it cannot be read.
[[nodiscard]] std::optional<std::string> read_file(const std::filesystem::path& path);

/// Follows the symbolic links that this user or root made. Returns an empty path for an open file
/// of this process, such as /dev/fd/3.
[[nodiscard]] std::filesystem::path resolve_trusted_links(std::filesystem::path path);

/// Opens a new file without a name in `directory`. It is gone when its descriptor is closed.
/// Negative, with errno, if that fails.
[[nodiscard]] int open_anonymous_file(const std::filesystem::path& directory, mode_t mode);

}  // namespace hogwild::daemon
