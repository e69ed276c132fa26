#include "daemon/log/log_file.hpp"

#include <fcntl.h>
#include <fmt/format.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <utility>

#include "daemon/os/messages.hpp"
#include "daemon/os/output_file.hpp"

namespace hogwild::daemon {
namespace {

constexpr std::size_t kMaxBufferedBytes = 1U << 16U;  // The flush threshold of an open file.

/// Returns true if `path` names the file that is open as `descriptor`.
bool is_same_file(const std::filesystem::path& path, int descriptor) {
  struct stat named {};
  struct stat opened {};
  return ::lstat(path.c_str(), &named) == 0 && ::fstat(descriptor, &opened) == 0 &&
         named.st_dev == opened.st_dev && named.st_ino == opened.st_ino;
}

/// Opens `path` for appending. Does not follow a symlink, which another user who owns the directory
/// could point at any of our files.
int open_to_append(const std::filesystem::path& path, int extra_flags) {
  return ::open(path.c_str(), O_RDWR | O_CREAT | O_APPEND | O_NOFOLLOW | O_CLOEXEC | extra_flags,
                0666);
}

}  // namespace

LogFile::~LogFile() {
  flush();
  if (is_open()) ::close(descriptor_);
}

std::expected<void, std::string> LogFile::open(const std::filesystem::path& path) {
  if (is_open()) {
    flush();
    ::close(descriptor_);
    bytes_ = 0;
    has_failed_ = false;
  }
  ::unlink(path.c_str());  // It may be a link to a file that must not be truncated.
  descriptor_ = open_to_append(path, O_TRUNC);
  if (!is_open()) return file_error(path, "cannot open");
  path_ = path;
  dropped_lines_ += std::exchange(dropped_before_open_, 0);
  flush();
  return {};
}

std::expected<void, std::string> LogFile::finish() {
  if (!is_open()) return std::unexpected(std::string("the file was never opened"));
  flush();
  if (has_failed_) {
    return std::unexpected(fmt::format("{}: some lines could not be written", path_.string()));
  }
  if (::fsync(descriptor_) != 0) return file_error(path_, "cannot sync");
  if (is_same_file(path_, descriptor_)) return {};
  return restore();
}

std::expected<void, std::string> LogFile::restore() {
  std::error_code error;
  std::filesystem::create_directories(path_.parent_path(), error);
  const auto copy = OutputFile::open(path_);
  if (!copy) return std::unexpected(copy.error());
  std::string chunk(kMaxBufferedBytes, '\0');
  ssize_t count = 0;
  for (off_t offset = 0; (count = ::pread(descriptor_, chunk.data(), chunk.size(), offset)) > 0;
       offset += count) {
    const std::string_view read(chunk.data(), static_cast<std::size_t>(count));
    if (auto written = (*copy)->write(read); !written) return written;
  }
  if (count < 0) return file_error(path_, "cannot be copied");
  if (auto committed = (*copy)->commit(); !committed) return committed;
  const int reopened = open_to_append(path_, 0);
  if (reopened < 0) return file_error(path_, "cannot open");
  ::close(std::exchange(descriptor_, reopened));
  return {};
}

void LogFile::append(LogLevel level, std::string_view line) {
  if (!has_capacity(level, line.size() + 1)) {
    ++(is_open() ? dropped_lines_ : dropped_before_open_);
    return;
  }
  bytes_ += line.size() + 1;
  pending_.append(line).push_back('\n');
  if (pending_.size() > kMaxBufferedBytes) flush();
}

void LogFile::flush() {
  if (!is_open()) return;
  std::string_view rest = pending_;
  while (!rest.empty()) {
    const ssize_t written = ::write(descriptor_, rest.data(), rest.size());
    if (written < 0 && errno == EINTR) continue;
    if (written <= 0) break;
    rest.remove_prefix(static_cast<std::size_t>(written));
  }
  if (!rest.empty()) {
    has_failed_ = true;
    const std::string_view written(pending_.data(), pending_.size() - rest.size());
    const std::size_t partial_line_bytes = written.size() - (written.rfind('\n') + 1);
    const off_t end = ::lseek(descriptor_, 0, SEEK_END);
    if (partial_line_bytes > 0)
      static_cast<void>(!::ftruncate(descriptor_, end - static_cast<off_t>(partial_line_bytes)));
  }
  pending_.clear();
}

bool LogFile::has_capacity(LogLevel level, std::size_t bytes) const {
  if (!is_open()) return bytes_ + bytes <= kMaxPendingBytes;
  return bytes_ + bytes <= (level == LogLevel::kTraffic ? max_bytes_ : 2 * max_bytes_);
}

}  // namespace hogwild::daemon
