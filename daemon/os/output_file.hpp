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

/// Writes a file atomically: commit() replaces the target, and without commit() nothing changes.
///
/// Until then, the content is in an anonymous file in the target's directory, so a killed process
/// leaves nothing behind. Readers see either the old or the new content, even after a crash. The
/// target keeps its mode and owner, and symlinks to it are followed. Another user's symlink or FIFO
/// is replaced instead: the link could point to any file, and the FIFO may have no reader.
/// No file stays open to a user who cannot read the inputs of this process; see permissions/.
///
/// Two cases are not atomic. Pipes, devices and standard output are written directly. Mount points
/// and files in unwritable directories cannot be replaced, so commit() overwrites them in place.
///
/// Thread safety: none. Calls block on the disk, so do not use it on the network thread.
class OutputFile {
 public:
  /// Selects whether the content is compressed as it is written.
  enum class CompressionMode {
    kNone,
    kByExtension  ///< Compresses with gzip if the path ends in `.gz`.
  };

  /// Opens `path` for writing; an empty path or `-` means standard output. Call it before the work
  /// starts, to detect an unwritable path early. A new file gets `mode` minus the umask. All errors
  /// of this class have the form "PATH: cannot be written: REASON", and leave the cause in errno.
  [[nodiscard]] static std::expected<std::unique_ptr<OutputFile>, std::string> open(
      const std::filesystem::path& path, CompressionMode compression = CompressionMode::kNone,
      mode_t mode = 0666);
  /// Opens `path` for writing, to be replaced atomically by commit(). Returns null if `path` is
  /// empty, and an error message if it cannot be written.
  [[nodiscard]] static std::expected<std::unique_ptr<OutputFile>, std::string> open_optional(
      const std::filesystem::path& path) {
    return path.empty() ? nullptr : open(path);
  }
  ~OutputFile();
  OutputFile(const OutputFile&) = delete;
  OutputFile& operator=(const OutputFile&) = delete;

  /// Returns the path as given to open(), or `-` for standard output.
  [[nodiscard]] const std::filesystem::path& path() const { return path_; }
  /// Appends `content`. If standard output is a closed pipe, terminates the process with SIGPIPE.
  /// A terminal gets no control characters other than newlines and tabs.
  [[nodiscard]] std::expected<void, std::string> write(std::string_view content);
  /// Returns true if the content goes directly to standard output, a pipe or a device.
  [[nodiscard]] bool is_stream() const { return target_.empty(); }
  /// Lets only the owner read the file, whatever the mode of the file that it replaces.
  void make_private() { is_private_ = true; }
  /// Appends `rest`, syncs the file and replaces the target with it. Recreates the directory if it
  /// was moved or removed since open(). REQUIRES: nothing is written afterwards.
  [[nodiscard]] std::expected<void, std::string> commit(std::string_view rest = {});

 private:
  explicit OutputFile(std::filesystem::path path) : path_(std::move(path)) {}

  [[nodiscard]] std::expected<void, std::string> open_descriptor(mode_t mode);
  [[nodiscard]] std::expected<void, std::string> open_for_overwrite();
  [[nodiscard]] bool replace_target() const;
  [[nodiscard]] bool copy_to(const std::filesystem::path& path) const;
  void limit_access(int descriptor) const;
  [[nodiscard]] std::unexpected<std::string> write_error() const;

  std::filesystem::path path_;    ///< The path as the user gave it.
  std::filesystem::path target_;  ///< With symlinks resolved; empty if written directly.
  bool can_replace_ = true;       ///< False if the target must be overwritten in place.
  bool is_private_ = false;
  int descriptor_ = -1;
  gzFile_s* gzip_ = nullptr;
};

/// Atomically replaces the file at `path` with `content`. Creates its directory if it is missing.
/// After a failure, errno has the cause.
[[nodiscard]] std::expected<void, std::string> write_file(const std::filesystem::path& path,
                                                          std::string_view content,
                                                          mode_t mode = 0666);

/// Returns true if the output `path` leads to a terminal.
[[nodiscard]] bool is_terminal(const std::filesystem::path& path);

/// Returns the contents of the file at `path`, or nullopt if it cannot be read. `open_flags` are
/// additional flags for open(2).
[[nodiscard]] std::optional<std::string> read_file(const std::filesystem::path& path,
                                                   int open_flags = 0);

/// Returns true if OutputFile writes `path` to standard output.
[[nodiscard]] bool is_standard_output(const std::filesystem::path& path);

/// Follows `path` through symlinks that this user or root owns, and returns the final path. It
/// stops at a link of another user, and returns that link. Returns an empty path if it leads into
/// /proc, as /dev/fd/3 does.
[[nodiscard]] std::filesystem::path resolve_trusted_links(std::filesystem::path path);

/// Creates an unnamed file in `directory`, which is deleted when it is closed. Returns a read-write
/// descriptor, or -1 with errno set.
[[nodiscard]] int open_anonymous_file(const std::filesystem::path& directory, mode_t mode);

}  // namespace hogwild::daemon
