#include "daemon/log/log_file.hpp"

#include <fcntl.h>
#include <fmt/format.h>
#include <unistd.h>

#include <cassert>
#include <cerrno>
#include <utility>

#include "daemon/os/messages.hpp"

namespace hogwild::daemon {
namespace {

constexpr std::size_t kMaxBufferedBytes = 1U << 16U;  // The flush threshold of an open file.

}  // namespace

LogFile::~LogFile() {
  flush();
  if (is_open()) ::close(descriptor_);
}

std::expected<void, std::string> LogFile::open(const std::filesystem::path& path) {
  assert(!is_open());
  ::unlink(path.c_str());  // It may be a link to a file that must not be truncated.
  // Another user who owns the directory could point a symlink at any of our files.
  descriptor_ =
      ::open(path.c_str(), O_WRONLY | O_CREAT | O_TRUNC | O_APPEND | O_NOFOLLOW | O_CLOEXEC, 0666);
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
  return {};
}

void LogFile::append(LogLevel level, std::string_view line) {
  if (!has_capacity(level, line.size() + 1)) {
    std::uint64_t& dropped = is_open() ? dropped_lines_ : dropped_before_open_;
    ++dropped;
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

  // If a write has failed, as on a full disk, cut off the partial line at the end of the file.
  if (!rest.empty()) {
    has_failed_ = true;
    const std::string_view written(pending_.data(), pending_.size() - rest.size());
    const std::size_t whole_line_bytes = written.rfind('\n') + 1;  // npos + 1 is 0.
    const std::size_t partial_line_bytes = written.size() - whole_line_bytes;
    const off_t end = ::lseek(descriptor_, 0, SEEK_END);
    if (partial_line_bytes > 0) {
      // The `!` silences glibc's warn_unused_result.
      static_cast<void>(!::ftruncate(descriptor_, end - static_cast<off_t>(partial_line_bytes)));
    }
  }
  pending_.clear();
}

bool LogFile::has_capacity(LogLevel level, std::size_t bytes) const {
  if (!is_open()) return bytes_ + bytes <= kMaxPendingBytes;
  return bytes_ + bytes <= (level == LogLevel::kTraffic ? max_bytes_ : 2 * max_bytes_);
}

}  // namespace hogwild::daemon
