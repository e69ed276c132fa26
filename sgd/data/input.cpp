#include "sgd/data/input.hpp"

#include <fcntl.h>
#include <glob.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cassert>
#include <cerrno>
#include <cstring>
#include <filesystem>
#include <system_error>
#include <utility>

namespace hogwild::sgd {

std::expected<OpenFile, DataError> OpenFile::open(const std::string& path) {
  const bool is_standard_input = path == "-";
  OpenFile file(is_standard_input ? STDIN_FILENO : ::open(path.c_str(), O_RDONLY | O_CLOEXEC));
  struct stat status {};
  if (file.descriptor_ < 0 || fstat(file.descriptor_, &status) != 0) {
    return std::unexpected(DataError{
        .file = path, .reason = "cannot be opened: " + std::generic_category().message(errno)});
  }
  if (S_ISREG(status.st_mode) && status.st_size > 0) {
    file.size_ = static_cast<std::size_t>(status.st_size);
    if (!is_standard_input) file.mappable_size_ = file.size_;
  }
  return file;
}

OpenFile::OpenFile(OpenFile&& other) noexcept
    : descriptor_(std::exchange(other.descriptor_, -1)),
      mappable_size_(other.mappable_size_),
      size_(other.size_) {}

bool OpenFile::has_shrunk() const {
  struct stat now {};
  return mappable_size_ && fstat(descriptor_, &now) == 0 &&
         static_cast<std::size_t>(now.st_size) < *mappable_size_;
}

OpenFile::~OpenFile() {
  if (descriptor_ > STDIN_FILENO) close(descriptor_);
}

std::vector<std::string> files_of(const std::string& path) {
  namespace fs = std::filesystem;
  std::vector<std::string> files;
  std::error_code error;
  if (fs::is_directory(path, error)) {
    for (const auto& entry : fs::directory_iterator(path, error)) {
      const std::string name = entry.path().filename();
      const bool is_hidden = name.starts_with('.') || name.starts_with('_');
      if (!is_hidden && entry.is_regular_file(error)) files.push_back(entry.path());
    }
    std::ranges::sort(files);
  } else if (path != "-" && !fs::exists(path, error)) {
    glob_t found{};
    if (glob(path.c_str(), 0, nullptr, &found) == 0) {
      files.assign(found.gl_pathv, found.gl_pathv + found.gl_pathc);
    }
    globfree(&found);
  }
  std::erase_if(files, [&](const std::string& file) {
    return file.ends_with(kWeightEnding) &&
           fs::exists(file.substr(0, file.size() - kWeightEnding.size()), error);
  });
  if (files.empty()) files.push_back(path);
  return files;
}

std::uint64_t size_of(const std::string& file) {
  std::error_code error;
  const auto size = std::filesystem::file_size(file, error);
  return error ? 0 : size;
}

std::expected<std::shared_ptr<const Text>, DataError> map_file(const std::string& path) {
  const auto file = OpenFile::open(path);
  if (!file) return std::unexpected(file.error());
  const auto size = file->mappable_size();
  if (!size) {
    return std::unexpected(DataError{
        .file = path,
        .reason = "cannot be mapped; expected the name of a regular file that is not empty"});
  }
  auto text = Text::map(file->descriptor(), *size);
  if (!text) {
    return std::unexpected(
        DataError{.file = path,
                  .reason = "cannot be read: " + std::generic_category().message(text.error())});
  }
  return std::make_shared<const Text>(std::move(*text));
}

std::string mappable_beginning(const std::string& path, std::size_t size) {
  std::error_code error;
  if (path == "-" || !std::filesystem::is_regular_file(path, error)) return {};
  const auto file = OpenFile::open(path);
  if (!file || !file->mappable_size()) return {};
  std::string bytes(size, '\0');
  const ssize_t got = pread(file->descriptor(), bytes.data(), size, 0);
  bytes.resize(got > 0 ? static_cast<std::size_t>(got) : 0);
  return bytes;
}

Input::Input(OpenFile file, std::string name, LoadProgress* progress)
    : file_(std::move(file)), name_(std::move(name)), progress_(progress), buffer_(kBufferBytes) {
  if (progress_ != nullptr) progress_->total_bytes += file_.size().value_or(0);
}

/// The first beginning of a line from `offset` on, or the end of the file.
std::uint64_t Input::line_from(std::uint64_t offset) {
  constexpr std::size_t kAtOnce = 4096;
  if (offset == 0) return 0;
  for (--offset;;) {
    const ssize_t got =
        pread(file_.descriptor(), buffer_.data(), kAtOnce, static_cast<off_t>(offset));
    if (got < 0 && errno == EINTR) continue;
    if (got < 0) error_ = errno;
    if (got <= 0) return offset;
    const std::string_view bytes(buffer_.data(), static_cast<std::size_t>(got));
    if (bytes.contains('\n')) return offset + bytes.find('\n') + 1;
    offset += bytes.size();
  }
}

void Input::keep_lines(std::uint64_t first, std::uint64_t last) {
  offset_ = line_from(first);
  left_ = std::max(line_from(last), offset_) - offset_;
  if (lseek(file_.descriptor(), static_cast<off_t>(offset_), SEEK_SET) < 0) error_ = errno;
}

std::expected<std::string_view, DataError> Input::peek(std::size_t wanted) {
  assert(wanted <= kBufferBytes);
  if (last_ - first_ < wanted && first_ > 0) {
    std::memmove(buffer_.data(), buffer_.data() + first_, last_ - first_);
    last_ -= std::exchange(first_, 0);
  }
  while (last_ - first_ < wanted) {
    const auto got = read_file({buffer_.data() + last_, kBufferBytes - last_});
    if (!got) return std::unexpected(got.error());
    if (*got == 0) break;
    last_ += *got;
  }
  return std::string_view(buffer_.data() + first_, last_ - first_);
}

std::expected<std::size_t, DataError> Input::read(std::span<char> room) {
  if (first_ == last_) {
    const auto got = read_file(room);
    if (got) offset_ += *got;
    return got;
  }
  const std::size_t count = std::min(last_ - first_, room.size());
  std::memcpy(room.data(), buffer_.data() + first_, count);
  take(count);
  return count;
}

std::expected<std::size_t, DataError> Input::read_file(std::span<char> room) {
  ssize_t got = -1;
  do {
    got = ::read(file_.descriptor(), room.data(), std::min<std::uint64_t>(room.size(), left_));
  } while (got < 0 && errno == EINTR);
  if (got < 0) error_ = errno;
  if (error_ != 0) {
    return std::unexpected(DataError{
        .file = name_, .reason = "cannot be read: " + std::generic_category().message(error_)});
  }
  left_ -= static_cast<std::uint64_t>(got);
  if (got == 0 && file_.has_shrunk()) {
    return std::unexpected(DataError{.file = name_, .reason = "became shorter while it was read"});
  }
  if (progress_ != nullptr) progress_->bytes += static_cast<std::uint64_t>(got);
  return static_cast<std::size_t>(got);
}

void Input::take(std::size_t count) {
  assert(count <= last_ - first_);
  first_ += count;
  offset_ += count;
}

}  // namespace hogwild::sgd
