#include "daemon/os/output_file.hpp"

#include <fcntl.h>
#include <fmt/format.h>
#include <sys/mman.h>
#include <sys/sendfile.h>
#include <sys/stat.h>
#include <unistd.h>
#include <zlib.h>

#include <cerrno>
#include <optional>
#include <random>
#include <utility>

#include "daemon/os/messages.hpp"
#include "daemon/os/permissions/output_access.hpp"

namespace hogwild::daemon {
namespace {

namespace fs = std::filesystem;

constexpr std::size_t kMaxWriteBytes = std::size_t{1} << 24U;  // Per call: zlib returns an int.
constexpr int kMaxSymlinks = 40;  // The limit that Linux has for a chain of symlinks.

fs::path parent_directory(const fs::path& path) {
  return path.has_parent_path() ? path.parent_path() : fs::path(".");
}

/// Returns a random hidden file name in the same directory as `path`.
fs::path make_sibling_name(const fs::path& path) {
  std::random_device random;
  return parent_directory(path) /
         fmt::format(".{}.{:08x}{:08x}", path.filename().string(), random(), random());
}

/// Returns true if the file is owned by this user or by root.
bool is_trusted(const struct stat& info) { return info.st_uid == ::geteuid() || info.st_uid == 0; }

std::optional<struct stat> try_lstat(const fs::path& path) {
  struct stat info{};
  if (::lstat(path.c_str(), &info) != 0) return std::nullopt;
  return info;
}

/// Returns true for special files, which are written directly instead of being replaced. Another
/// user's FIFO is replaced, because it may have no reader, and writing would block forever.
bool is_written_in_place(const struct stat& existing) {
  if (S_ISFIFO(existing.st_mode)) return is_trusted(existing);
  return !S_ISREG(existing.st_mode) && !S_ISLNK(existing.st_mode);
}

/// Returns true if `path` is a mount point, such as a file bind-mounted into a container.
bool is_mount_point(const fs::path& path) {
  struct statx info{};
  return ::statx(AT_FDCWD, path.c_str(), AT_SYMLINK_NOFOLLOW, 0, &info) == 0 &&
         (info.stx_attributes & STATX_ATTR_MOUNT_ROOT) != 0;
}

/// Makes a rename in `directory` durable. Best effort: some file systems cannot sync directories.
void sync_directory(const fs::path& directory) {
  const int descriptor = ::open(directory.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC);
  if (descriptor < 0) return;
  ::fsync(descriptor);
  ::close(descriptor);
}

/// Copies the owner, group and mode of `old`. If the group cannot be set, clears the group bits, so
/// that another group does not gain access.
void copy_permissions(int descriptor, const struct stat& old) {
  // The systemd unit forbids fchown(), even if it would change nothing.
  struct stat info{};
  const bool is_unchanged =
      old.st_gid == ::getegid() && ::fstat(descriptor, &info) == 0 && info.st_gid == old.st_gid;
  const bool has_group = ::fchown(descriptor, old.st_uid, old.st_gid) == 0 || is_unchanged ||
                         ::fchown(descriptor, static_cast<uid_t>(-1), old.st_gid) == 0;
  ::fchmod(descriptor, old.st_mode & (has_group ? 0777U : 0707U));
}

}  // namespace

fs::path resolve_trusted_links(fs::path path) {
  for (int links = 0; links < kMaxSymlinks; ++links) {
    std::error_code error;
    if (fs::canonical(parent_directory(path), error).string().starts_with("/proc/")) return {};

    struct stat link{};
    const bool is_followed =
        ::lstat(path.c_str(), &link) == 0 && S_ISLNK(link.st_mode) && is_trusted(link);
    if (!is_followed) break;
    path = parent_directory(path) / fs::read_symlink(path, error);
  }
  return path;
}

int open_anonymous_file(const fs::path& directory, mode_t mode) {
  const int anonymous = ::open(directory.c_str(), O_RDWR | O_TMPFILE | O_CLOEXEC, mode);
  if (anonymous >= 0) return anonymous;
  const bool is_unsupported = errno == EOPNOTSUPP || errno == EISDIR || errno == EINVAL;
  if (!is_unsupported) return -1;

  // Without support for O_TMPFILE, create a named file and unlink it immediately.
  const fs::path name = make_sibling_name(directory / "output");
  const int named = ::open(name.c_str(), O_RDWR | O_CREAT | O_EXCL | O_CLOEXEC, mode);
  if (named >= 0) ::unlink(name.c_str());
  return named;
}

std::expected<std::unique_ptr<OutputFile>, std::string> OutputFile::open(
    const fs::path& path, CompressionMode compression, mode_t mode) {
  std::unique_ptr<OutputFile> file(new OutputFile(is_standard_output(path) ? "-" : path));
  if (auto opened = file->open_descriptor(mode); !opened) {
    return std::unexpected(std::move(opened.error()));
  }

  if (compression == CompressionMode::kByExtension && path.extension() == ".gz") {
    // zlib gets a duplicate, because gzclose() closes its descriptor before commit() is done.
    // Level 1 takes about a fifth of the time of the default level, for files a quarter larger.
    file->gzip_ = ::gzdopen(::fcntl(file->descriptor_, F_DUPFD_CLOEXEC, 0), "wb1");
    if (file->gzip_ == nullptr) return file->write_error();
  }
  return file;
}

/// Opens the descriptor that write() uses: the destination itself for a stream, and otherwise an
/// anonymous file.
std::expected<void, std::string> OutputFile::open_descriptor(mode_t mode) {
  if (path_ == "-") {
    descriptor_ = STDOUT_FILENO;
    return {};
  }

  // Pipes, devices and inherited descriptors such as /dev/fd/3 are written directly.
  target_ = resolve_trusted_links(path_);
  const bool is_inherited = target_.empty();  // The links have led into /proc.
  const auto existing = try_lstat(target_);
  if (is_inherited || (existing && is_written_in_place(*existing))) {
    const int append_flag = is_inherited ? O_APPEND : 0;
    target_.clear();  // Makes is_stream() true, so that commit() replaces no file.
    descriptor_ = ::open(path_.c_str(), O_WRONLY | O_CLOEXEC | append_flag);
    if (descriptor_ < 0) return write_error();
    return {};
  }

  // Normally, the content goes to a file beside the target, which commit() renames.
  if (!is_mount_point(target_)) {
    descriptor_ = open_anonymous_file(parent_directory(target_), mode);
    if (descriptor_ >= 0) return {};
  }

  // A mount point, or a file in an unwritable directory, cannot be replaced by renaming.
  return open_for_overwrite();
}

/// Prepares to write a target that cannot be replaced. The content is collected in the temporary
/// directory or in memory, and commit() copies it over the target.
std::expected<void, std::string> OutputFile::open_for_overwrite() {
  can_replace_ = false;

  // The target must exist and be writable. If it is missing, the earlier error says why it cannot
  // be created.
  const int saved_errno = errno;
  const int old = ::open(target_.c_str(), O_WRONLY | O_NOFOLLOW | O_CLOEXEC);
  if (old < 0) {
    if (errno == ENOENT) errno = saved_errno;
    return write_error();
  }
  ::close(old);

  std::error_code error;
  descriptor_ = open_anonymous_file(fs::temp_directory_path(error), 0600);
  if (descriptor_ < 0) descriptor_ = ::memfd_create("output", MFD_CLOEXEC);
  if (descriptor_ < 0) return write_error();
  return {};
}

OutputFile::~OutputFile() {
  const int saved_errno = errno;
  if (gzip_ != nullptr) ::gzclose(gzip_);
  if (descriptor_ >= 0 && path_ != "-") ::close(descriptor_);
  errno = saved_errno;
}

std::expected<void, std::string> OutputFile::write(std::string_view content) {
  // The content may quote data, whose control characters a terminal would execute.
  std::string printable;
  if (is_stream() && ::isatty(descriptor_) != 0) {
    printable = http::to_printable_lines(content);
    content = printable;
  }

  constexpr std::size_t kMinWritebackBytes = std::size_t{1} << 16U;
  const bool is_large = content.size() >= kMinWritebackBytes;
  while (!content.empty()) {
    const std::string_view chunk = content.substr(0, kMaxWriteBytes);
    const auto written =
        gzip_ != nullptr
            ? ssize_t{::gzwrite(gzip_, chunk.data(), static_cast<unsigned>(chunk.size()))}
            : ::write(descriptor_, chunk.data(), chunk.size());
    if (written < 0 && errno == EINTR) continue;
    if (written <= 0) {
      if (errno == EPIPE && path_ == "-") exit_on_broken_pipe();
      return write_error();
    }
    content.remove_prefix(static_cast<std::size_t>(written));
  }

  // Start writeback now, so that fsync() waits less. This fails harmlessly on a pipe.
  if (is_large) ::sync_file_range(descriptor_, 0, 0, SYNC_FILE_RANGE_WRITE);
  return {};
}

std::expected<void, std::string> OutputFile::commit(std::string_view rest) {
  if (auto written = write(rest); !written) return written;
  if (gzip_ != nullptr && ::gzclose(std::exchange(gzip_, nullptr)) != Z_OK) return write_error();
  if (is_stream()) return {};
  if (::fsync(descriptor_) != 0) return write_error();

  // Prefer the atomic replacement. Fall back to overwriting the target, unless the disk is full.
  std::error_code error;
  fs::create_directories(parent_directory(target_), error);
  if (can_replace_) {
    if (replace_target()) return {};
    if (errno == ENOSPC || errno == EDQUOT) return write_error();
  }
  if (!copy_to(target_)) return write_error();
  return {};
}

/// Gives the anonymous file the target's name. Returns false, with errno set, on failure.
bool OutputFile::replace_target() const {
  const auto old = try_lstat(target_);
  if (old && S_ISREG(old->st_mode)) copy_permissions(descriptor_, *old);
  limit_access(descriptor_);

  // linkat() cannot replace a file, so link or copy the content to a temporary name first.
  const fs::path name = make_sibling_name(target_);
  const std::string anonymous = fmt::format("/proc/self/fd/{}", descriptor_);
  const bool is_staged =
      ::linkat(AT_FDCWD, anonymous.c_str(), AT_FDCWD, name.c_str(), AT_SYMLINK_FOLLOW) == 0 ||
      copy_to(name);
  if (is_staged && ::rename(name.c_str(), target_.c_str()) == 0) {
    sync_directory(parent_directory(target_));
    return true;
  }

  const int saved_errno = errno;
  ::unlink(name.c_str());
  errno = saved_errno;
  return false;
}

/// Copies the anonymous file to `path`, which is a new temporary name, or else a target that cannot
/// be replaced by renaming. Allocates the space first, so that a full disk leaves the old content
/// intact. Returns false, with errno set, on failure.
bool OutputFile::copy_to(const fs::path& path) const {
  struct stat content{};
  ::fstat(descriptor_, &content);
  const int to = ::open(path.c_str(), O_RDWR | O_CREAT | O_NOFOLLOW | O_CLOEXEC, 0600);
  if (to < 0) return false;
  const off_t old_size = ::lseek(to, 0, SEEK_END);
  const bool is_new_temporary_file = old_size == 0 && can_replace_;
  if (is_new_temporary_file) copy_permissions(to, content);
  limit_access(to);

  // posix_fallocate() returns its error instead of setting errno.
  errno = content.st_size > old_size ? ::posix_fallocate(to, 0, content.st_size) : 0;
  bool is_copied = errno == 0 && ::lseek(to, 0, SEEK_SET) == 0;

  off_t offset = 0;  // sendfile() advances it.
  while (is_copied && offset < content.st_size) {
    is_copied = ::sendfile(to, descriptor_, &offset, kMaxWriteBytes) > 0;
  }
  is_copied = is_copied && ::ftruncate(to, content.st_size) == 0 && ::fsync(to) == 0;

  // After a failure, give back the allocated space. The `!` silences glibc's warn_unused_result.
  const int saved_errno = errno;
  if (!is_copied) static_cast<void>(!::ftruncate(to, old_size));
  ::close(to);
  errno = saved_errno;
  return is_copied;
}

/// Closes the file `descriptor` to the users who may not read the content.
void OutputFile::limit_access(int descriptor) const {
  limit_output_access(descriptor, parent_directory(target_));
  if (is_private_) ::fchmod(descriptor, S_IRUSR | S_IWUSR);
}

std::unexpected<std::string> OutputFile::write_error() const {
  return file_error(path_ == "-" ? fs::path("standard output") : path_, "cannot be written");
}

std::expected<void, std::string> write_file(const fs::path& path, std::string_view content,
                                            mode_t mode) {
  std::error_code error;
  fs::create_directories(parent_directory(path), error);
  const auto file = OutputFile::open(path, OutputFile::CompressionMode::kNone, mode);
  if (!file) return std::unexpected(file.error());
  return (*file)->commit(content);
}

bool is_terminal(const std::filesystem::path& path) {
  if (is_standard_output(path)) return ::isatty(STDOUT_FILENO) != 0;
  return path == "/dev/tty" || path == "/dev/stderr";
}

bool is_standard_output(const fs::path& path) {
  return path.empty() || path == "-" || path == "/dev/stdout";
}

std::optional<std::string> read_file(const fs::path& path, int open_flags) {
  const int descriptor = ::open(path.c_str(), O_RDONLY | O_CLOEXEC | open_flags);
  if (descriptor < 0) return std::nullopt;

  std::string text;
  char chunk[4096];
  ssize_t count = 0;
  while ((count = TEMP_FAILURE_RETRY(::read(descriptor, chunk, sizeof chunk))) > 0) {
    text.append(chunk, static_cast<std::size_t>(count));
  }
  ::close(descriptor);
  return count == 0 ? std::optional(std::move(text)) : std::nullopt;
}

}  // namespace hogwild::daemon
