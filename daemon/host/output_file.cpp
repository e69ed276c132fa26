#include "daemon/host/output_file.hpp"

#include <fcntl.h>
#include <fmt/format.h>
#include <sys/mman.h>
#include <sys/sendfile.h>
#include <sys/stat.h>
#include <unistd.h>
#include <zlib.h>

#include <cerrno>
#include <fstream>
#include <optional>
#include <random>
#include <utility>

#include "daemon/host/messages.hpp"

namespace hogwild::daemon {
namespace {

namespace fs = std::filesystem;

constexpr std::size_t kMostWritten = std::size_t{1} << 24U;  // at once: zlib counts in an int
constexpr int kMostLinks = 40;  // that lead to each other, as Linux has it

fs::path directory_of(const fs::path& path) {
  return path.has_parent_path() ? path.parent_path() : fs::path(".");
}

/// A hidden name beside `path` that no other file has.
fs::path name_beside(const fs::path& path) {
  std::random_device random;
  return directory_of(path) /
         fmt::format(".{}.{:08x}{:08x}", path.filename().string(), random(), random());
}

/// Whether this user or root made it.
bool is_trusted(const struct stat& facts) {
  return facts.st_uid == ::geteuid() || facts.st_uid == 0;
}

std::optional<struct stat> facts_of(const fs::path& path) {
  struct stat facts {};
  if (::lstat(path.c_str(), &facts) != 0) return std::nullopt;
  return facts;
}

/// Whether the file is written in place: it is not a regular file. A pipe of another user is
/// replaced, because it may have no reader, and writing would block forever.
bool is_written_to(const struct stat& there) {
  if (S_ISFIFO(there.st_mode)) return is_trusted(there);
  return !S_ISREG(there.st_mode) && !S_ISLNK(there.st_mode);
}

/// A file that is mounted by itself cannot be replaced, as containers have it.
bool is_mount_point(const fs::path& path) {
  struct statx facts {};
  return ::statx(AT_FDCWD, path.c_str(), AT_SYMLINK_NOFOLLOW, 0, &facts) == 0 &&
         (facts.stx_attributes & STATX_ATTR_MOUNT_ROOT) != 0;
}

/// Makes the rename last through a power cut. Best effort: some file systems cannot sync
/// directories.
void sync_directory(const fs::path& directory) {
  const int descriptor = ::open(directory.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC);
  if (descriptor < 0) return;
  ::fsync(descriptor);
  ::close(descriptor);
}

/// Owner, group and mode of `old`. A group that cannot be kept must not give its rights to another.
void take_rights(int descriptor, const struct stat& old) {
  const bool has_group = ::fchown(descriptor, old.st_uid, old.st_gid) == 0 ||
                         ::fchown(descriptor, static_cast<uid_t>(-1), old.st_gid) == 0;
  ::fchmod(descriptor, old.st_mode & (has_group ? 0777U : 0707U));
}

}  // namespace

fs::path behind_links(fs::path path) {
  for (int links = 0; links < kMostLinks; ++links) {
    std::error_code error;
    if (fs::canonical(directory_of(path), error).string().starts_with("/proc/")) return {};
    struct stat link {};
    const bool is_followed =
        ::lstat(path.c_str(), &link) == 0 && S_ISLNK(link.st_mode) && is_trusted(link);
    if (!is_followed) break;
    path = directory_of(path) / fs::read_symlink(path, error);
  }
  return path;
}

int open_nameless(const fs::path& directory, mode_t mode) {
  const int nameless = ::open(directory.c_str(), O_RDWR | O_TMPFILE | O_CLOEXEC, mode);
  if (nameless >= 0 || (errno != EOPNOTSUPP && errno != EISDIR && errno != EINVAL)) return nameless;
  const fs::path name = name_beside(directory / "output");
  const int named = ::open(name.c_str(), O_RDWR | O_CREAT | O_EXCL | O_CLOEXEC, mode);
  if (named >= 0) ::unlink(name.c_str());
  return named;
}

std::expected<std::unique_ptr<OutputFile>, std::string> OutputFile::open(const fs::path& path,
                                                                         Form form, mode_t mode) {
  std::unique_ptr<OutputFile> file(
      new OutputFile(path.empty() || path == "/dev/stdout" ? "-" : path));
  if (auto begun = file->begin(mode); !begun) return std::unexpected(std::move(begun.error()));
  if (form == Form::kByName && path.extension() == ".gz") {
    file->gzip_ = ::gzdopen(::fcntl(file->descriptor_, F_DUPFD_CLOEXEC, 0), "wb6");
    if (file->gzip_ == nullptr) return file->failure();
  }
  return file;
}

std::expected<void, std::string> OutputFile::begin(mode_t mode) {
  if (path_ == "-") {
    descriptor_ = STDOUT_FILENO;
    return {};
  }
  target_ = behind_links(path_);
  const int appends = target_.empty() ? O_APPEND : 0;
  if (const auto there = facts_of(target_); target_.empty() || (there && is_written_to(*there))) {
    target_.clear();
    descriptor_ = ::open(path_.c_str(), O_WRONLY | O_CLOEXEC | appends);
    if (descriptor_ < 0) return failure();
    return {};
  }
  if (!is_mount_point(target_)) {
    descriptor_ = open_nameless(directory_of(target_), mode);
    if (descriptor_ >= 0) return {};
  }
  // Nothing can take its place: then it must be there, and take the content itself.
  const int why = errno;
  is_replaced_ = false;
  const int old = ::open(target_.c_str(), O_WRONLY | O_NOFOLLOW | O_CLOEXEC);
  if (old < 0) {
    if (errno == ENOENT) errno = why;
    return failure();
  }
  ::close(old);
  std::error_code error;
  descriptor_ = open_nameless(fs::temp_directory_path(error), 0600);
  if (descriptor_ < 0) descriptor_ = ::memfd_create("output", MFD_CLOEXEC);
  if (descriptor_ < 0) return failure();
  return {};
}

OutputFile::~OutputFile() {
  if (gzip_ != nullptr) ::gzclose(gzip_);
  if (descriptor_ >= 0 && path_ != "-") ::close(descriptor_);
}

std::expected<void, std::string> OutputFile::write(std::string_view content) {
  constexpr std::size_t kWorthTransfer = std::size_t{1} << 16U;
  const bool is_large = content.size() >= kWorthTransfer;
  while (!content.empty()) {
    const std::string_view piece = content.substr(0, kMostWritten);
    const auto written =
        gzip_ != nullptr
            ? ssize_t{::gzwrite(gzip_, piece.data(), static_cast<unsigned>(piece.size()))}
            : ::write(descriptor_, piece.data(), piece.size());
    if (written < 0 && errno == EINTR) continue;
    if (written <= 0) {
      if (errno == EPIPE && path_ == "-") end_of_pipe();
      return failure();
    }
    content.remove_prefix(static_cast<std::size_t>(written));
  }
  // The disk begins now, so that fsync() waits less. Best effort: a pipe has no such thing.
  if (is_large) ::sync_file_range(descriptor_, 0, 0, SYNC_FILE_RANGE_WRITE);
  return {};
}

std::expected<void, std::string> OutputFile::commit(std::string_view rest) {
  if (auto written = write(rest); !written) return written;
  if (gzip_ != nullptr && ::gzclose(std::exchange(gzip_, nullptr)) != Z_OK) return failure();
  if (target_.empty()) return {};
  if (::fsync(descriptor_) != 0) return failure();
  std::error_code error;
  fs::create_directories(directory_of(target_), error);
  if (is_replaced_ && replace_target()) return {};
  if (is_replaced_ && (errno == ENOSPC || errno == EDQUOT)) return failure();
  if (!copy_to(target_)) return failure();
  return {};
}

/// False, with errno, if a new file cannot have the target's name.
bool OutputFile::replace_target() const {
  const auto old = facts_of(target_);
  if (old && S_ISREG(old->st_mode)) take_rights(descriptor_, *old);
  const fs::path name = name_beside(target_);
  const std::string nameless = fmt::format("/proc/self/fd/{}", descriptor_);
  const bool is_there =
      ::linkat(AT_FDCWD, nameless.c_str(), AT_FDCWD, name.c_str(), AT_SYMLINK_FOLLOW) == 0 ||
      copy_to(name);
  if (is_there && ::rename(name.c_str(), target_.c_str()) == 0) {
    sync_directory(directory_of(target_));
    return true;
  }
  const int why = errno;
  ::unlink(name.c_str());
  errno = why;
  return false;
}

/// Room is taken before old content goes: a full disk leaves that as it is. False, with errno,
/// if it fails.
bool OutputFile::copy_to(const fs::path& path) const {
  struct stat content {};
  ::fstat(descriptor_, &content);
  const int to = ::open(path.c_str(), O_RDWR | O_CREAT | O_NOFOLLOW | O_CLOEXEC, 0600);
  if (to < 0) return false;
  const off_t old_size = ::lseek(to, 0, SEEK_END);
  if (old_size == 0 && is_replaced_) take_rights(to, content);
  errno = content.st_size > old_size ? ::posix_fallocate(to, 0, content.st_size) : 0;
  bool is_copied = errno == 0 && ::lseek(to, 0, SEEK_SET) == 0;
  for (off_t from = 0; is_copied && from < content.st_size;) {
    is_copied = ::sendfile(to, descriptor_, &from, kMostWritten) > 0;
  }
  is_copied = is_copied && ::ftruncate(to, content.st_size) == 0 && ::fsync(to) == 0;
  const int why = errno;
  if (!is_copied) static_cast<void>(!::ftruncate(to, old_size));
  ::close(to);
  errno = why;
  return is_copied;
}

std::unexpected<std::string> OutputFile::failure() const {
  return file_failure(path_ == "-" ? fs::path("standard output") : path_, "cannot be written");
}

std::expected<void, std::string> write_file(const fs::path& path, std::string_view content,
                                            mode_t mode) {
  std::error_code error;
  fs::create_directories(directory_of(path), error);
  const auto file = OutputFile::open(path, OutputFile::Form::kPlain, mode);
  if (!file) return std::unexpected(file.error());
  return (*file)->commit(content);
}

std::optional<std::string> read_file(const fs::path& path) {
  std::ifstream file(path, std::ios::binary);
  std::string text;
  for (char piece[4096]; file.read(piece, sizeof piece).gcount() > 0;) {
    text.append(piece, static_cast<std::size_t>(file.gcount()));
  }
  return file.is_open() && !file.bad() ? std::optional(text) : std::nullopt;
}

}  // namespace hogwild::daemon
