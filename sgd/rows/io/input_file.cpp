#include "sgd/rows/io/input_file.hpp"

#include <fcntl.h>
#include <glob.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <bit>
#include <cassert>
#include <cerrno>
#include <cstring>
#include <expected>
#include <filesystem>
#include <system_error>
#include <utility>

#include "sgd/base/strings.hpp"
#include "sgd/rows/io/file_type.hpp"
#include "sgd/rows/io/input_sizes.hpp"
#include "sgd/rows/io/storage_call.hpp"

namespace hogwild::sgd {

namespace {

/// Returns the error for a directory in place of a file. It has the same cause as a missing file,
/// because a file system that is no longer mounted leaves an empty directory.
std::unexpected<DataError> directory_error(const std::string& path) {
  return std::unexpected(DataError{.file = path,
                                   .reason = "is a directory; expected a file (only DATA may be a "
                                             "directory, and it must not be empty)",
                                   .cause = DataError::Cause::kInaccessible});
}

/// Records an error that glob() has met, and returns 0 to let the search continue.
int note_glob_error(const char* directory, int number) {
  note_storage_fault(directory, number);
  return 0;
}

bool is_hidden_name(const std::filesystem::path& name) {
  return name.native().starts_with('.') || name.native().starts_with('_');
}

/// Returns true for a README or a licence. A name such as license.csv may be a shard.
bool is_documentation(const std::filesystem::path& file) {
  const std::string stem = to_lower(file.stem().native());
  const std::string ending = to_lower(file.extension().native());
  return (stem == "readme" || stem == "license" || stem == "licence") &&
         (ending.empty() || ending == ".md" || ending == ".rst" || ending == ".txt");
}

/// Appends `path` to `files`, or the files below it if it is a directory. Broken links and
/// unreadable directories count as files, so that reading them reports the error.
void append_files(const std::filesystem::path& path, std::vector<std::string>& files) {
  std::error_code error;
  std::filesystem::directory_iterator entry(path, error);
  const std::filesystem::directory_iterator end;
  for (; !error && entry != end; entry.increment(error)) {
    // is_other() is true for pipes, sockets and devices.
    if (!is_hidden_name(entry->path().filename()) && !entry->is_other(error)) {
      append_files(entry->path(), files);
    }
  }

  // A plain file also ends up here, because it cannot be listed.
  if (error) files.push_back(path);
  note_storage_fault(path, error.value());
}

/// Appends the files that match the glob `pattern`, and the files below matching directories.
void append_glob_matches(const std::string& pattern, std::vector<std::string>& files) {
  const auto count_hidden_names = [](const std::filesystem::path& path) {
    return std::ranges::count_if(path, is_hidden_name);
  };

  glob_t found{};
  if (glob(pattern.c_str(), /*flags=*/0, note_glob_error, &found) == 0) {
    for (const char* match : std::span(found.gl_pathv, found.gl_pathc)) {
      // Accept the hidden names that the pattern spells out, but none that a wildcard has matched.
      if (count_hidden_names(match) == count_hidden_names(pattern)) append_files(match, files);
    }
  }
  globfree(&found);
}

}  // namespace

bool is_bucket_url(std::string_view path) {
  return path.starts_with("s3://") || path.starts_with("gs://");
}

bool is_parquet(const std::string& file) {
  return is_bucket_url(file) || file.ends_with(".parquet") ||
         read_file_prefix(file, kParquetMagic.size()) == kParquetMagic;
}

std::vector<std::string> list_files(const std::string& path) {
  namespace fs = std::filesystem;
  std::error_code error;
  const StorageCall call(path);
  const fs::file_status status = fs::status(path, error);
  note_storage_fault(path, error.value());

  std::vector<std::string> files;
  if (fs::is_directory(status)) {
    append_files(path, files);
  } else if (path != "-" && !fs::exists(status)) {
    append_glob_matches(path, files);
  }
  std::ranges::sort(files);

  // Downloaded data sets come with documentation. But if there is nothing else, the user means it.
  if (!std::ranges::all_of(files, is_documentation)) std::erase_if(files, is_documentation);

  // FILE.weight holds the sample weights of FILE, and is not data itself.
  std::erase_if(files, [&](const std::string& file) {
    return file.ends_with(kWeightSuffix) &&
           fs::exists(file.substr(0, file.size() - kWeightSuffix.size()), error);
  });

  // If nothing was listed, `path` is a plain file, standard input, or a mistake that opening it
  // will report.
  if (files.empty()) files.push_back(path);
  return files;
}

bool has_weight_file(const std::string& file) {
  std::error_code error;
  const std::string path = file + std::string(kWeightSuffix);
  const StorageCall call(path);
  const auto status = std::filesystem::symlink_status(path, error);
  note_storage_fault(path, error.value());
  return exists(status);
}

std::uint64_t regular_file_size(const std::string& file) {
  std::error_code error;
  const StorageCall call(file);
  const auto size = std::filesystem::file_size(file, error);
  note_storage_fault(file, error.value());
  return error ? 0 : size;
}

std::uint64_t choose_segment_bytes(const std::vector<std::string>& files) {
  // These limits are heuristics. More segments divide the work more evenly, but each segment has a
  // fixed cost.
  constexpr std::uint64_t kUsualSegmentCount = 256;
  constexpr std::uint64_t kMaxSegmentCount = 16'384;
  constexpr std::uint64_t kMaxUsualBytes = 64U << 20U;

  std::uint64_t total = 0;
  for (const std::string& file : files) total += regular_file_size(file);

  const std::uint64_t usual_bytes = std::clamp(std::bit_floor(total / kUsualSegmentCount),
                                               get_input_sizes().min_segment_bytes, kMaxUsualBytes);
  return std::max(usual_bytes, total / kMaxSegmentCount);
}

std::string read_file_prefix(const std::string& path, std::size_t size) {
  if (path == "-" || regular_file_size(path) == 0) return {};
  std::string bytes(size, '\0');
  bytes.resize(InputFile(path).read(bytes));
  return bytes;
}

InputFile::InputFile(std::string path, ProgressMeter* progress)
    : name_(std::move(path)), progress_(progress) {
  const StorageCall call(name_);
  descriptor_ = name_ == "-" ? STDIN_FILENO : ::open(name_.c_str(), O_RDONLY | O_CLOEXEC);

  struct stat file{};
  if (descriptor_ < 0 || fstat(descriptor_, &file) != 0) {
    fail_with_errno("opened");
  } else if (S_ISDIR(file.st_mode)) {
    status_ = directory_error(name_);
  } else if (S_ISREG(file.st_mode)) {
    const auto size = static_cast<std::size_t>(file.st_size);
    if (name_ != "-") {
      size_ = size;
    } else if (progress_ != nullptr) {
      // The caller adds up the sizes of named files, but cannot know the size of standard input.
      progress_->add_work(size);
    }
  }
}

InputFile::~InputFile() {
  const StorageCall call(name_);
  if (descriptor_ > STDIN_FILENO) close(descriptor_);
}

void InputFile::fail(std::string reason) {
  if (status_) status_ = file_error(name_, std::move(reason));
}

void InputFile::fail_with_errno(const char* action) {
  if (status_) status_ = std::unexpected(make_storage_error(name_, action, errno));
}

Result<void> InputFile::read_at(std::uint64_t position, std::span<std::byte> buffer) const {
  while (status_ && !buffer.empty()) {
    const StorageCall call(name_);
    const ssize_t got = TEMP_FAILURE_RETRY(
        pread(descriptor_, buffer.data(), buffer.size(), static_cast<off_t>(position)));
    if (got < 0) return std::unexpected(make_storage_error(name_, "read", errno));
    if (got == 0) return file_error(name_, "the file is truncated");

    buffer = buffer.subspan(static_cast<std::size_t>(got));
    position += static_cast<std::uint64_t>(got);
    advance_stage(progress_, static_cast<std::uint64_t>(got));
  }
  return status_;
}

std::uint64_t InputFile::find_line_start(std::uint64_t offset) {
  if (offset == 0) return 0;

  // A line starts exactly at `offset` if the previous byte is a newline, so search from that byte.
  --offset;
  while (true) {
    char page[4096];
    const StorageCall call(name_);
    const ssize_t got =
        TEMP_FAILURE_RETRY(pread(descriptor_, page, sizeof page, static_cast<off_t>(offset)));
    if (got < 0) fail_with_errno("read");
    if (got <= 0) return offset;

    const std::string_view bytes(page, static_cast<std::size_t>(got));
    if (bytes.contains('\n')) return offset + bytes.find('\n') + 1;
    offset += bytes.size();
  }
}

void InputFile::restrict_to_lines(std::uint64_t first, std::uint64_t last) {
  const std::uint64_t begin = find_line_start(first);
  remaining_ = std::max(find_line_start(last), begin) - begin;
  seek(begin);
}

std::string_view InputFile::peek(std::size_t min_bytes) {
  assert(min_bytes <= kBufferBytes);
  buffer_.resize(kBufferBytes);

  while (unread_.size() < min_bytes) {
    // Move the unread bytes to the front of the buffer, and read more bytes behind them.
    if (!unread_.empty()) std::memmove(buffer_.data(), unread_.data(), unread_.size());
    const std::size_t got = read_file(std::span(buffer_).subspan(unread_.size()));
    unread_ = {buffer_.data(), unread_.size() + got};
    if (got == 0) break;
  }
  return unread_;
}

void InputFile::consume(std::size_t count) {
  assert(count <= unread_.size());
  unread_.remove_prefix(count);
}

void InputFile::seek(std::uint64_t position) {
  unread_ = {};
  read_bytes_ = position;
  if (lseek(descriptor_, static_cast<off_t>(position), SEEK_SET) < 0) fail_with_errno("read");
}

std::size_t InputFile::read(std::span<char> buffer) {
  // The bytes that peek() has buffered come first.
  std::size_t count = unread_.copy(buffer.data(), buffer.size());
  consume(count);

  while (count < buffer.size()) {
    const std::size_t got = read_file(buffer.subspan(count));
    if (got == 0) break;
    count += got;
  }
  return count;
}

/// Reads into `buffer` with a single read() call. Returns the number of bytes, which is 0 at the
/// end of the input or after an error.
std::size_t InputFile::read_file(std::span<char> buffer) {
  if (!status_) return 0;

  const StorageCall call(name_);
  const std::size_t wanted = std::min<std::uint64_t>(buffer.size(), remaining_);
  const ssize_t got = TEMP_FAILURE_RETRY(::read(descriptor_, buffer.data(), wanted));
  if (got < 0) fail_with_errno("read");

  // Do not mistake a file that another process has truncated for a complete input.
  struct stat now{};
  if (got == 0 && fstat(descriptor_, &now) == 0 && std::cmp_less(now.st_size, size_)) {
    fail("was truncated while it was being read");
  }

  const auto count = static_cast<std::size_t>(std::max<ssize_t>(got, 0));
  remaining_ -= count;
  read_bytes_ += count;
  advance_stage(progress_, count);
  return count;
}

Result<FileStamp> stamp_file(const std::string& path) {
  const StorageCall call(path);
  struct stat file{};
  const bool is_readable = path == "-"
                               ? ::fstat(STDIN_FILENO, &file) == 0
                               : ::stat(path.c_str(), &file) == 0 &&
                                     ::faccessat(AT_FDCWD, path.c_str(), R_OK, AT_EACCESS) == 0;
  if (!is_readable) return std::unexpected(make_storage_error(path, "opened", errno));
  if (S_ISDIR(file.st_mode)) return directory_error(path);

  const auto to_ns = [](const timespec& time) {
    return static_cast<std::uint64_t>(time.tv_sec) * 1'000'000'000 +
           static_cast<std::uint64_t>(time.tv_nsec);
  };
  return FileStamp{.path = path,
                   .is_regular = S_ISREG(file.st_mode),
                   .bytes = static_cast<std::uint64_t>(file.st_size),
                   .modified_ns = to_ns(file.st_mtim),
                   .changed_unix_ms = to_ns(file.st_ctim) / 1'000'000};
}

std::unexpected<DataError> changed_file_error(const std::string& file) {
  return file_error(file, "has changed since it was opened; the files must not change");
}

}  // namespace hogwild::sgd
