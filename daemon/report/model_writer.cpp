#include "daemon/report/model_writer.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <cerrno>
#include <chrono>
#include <expected>
#include <random>
#include <string>
#include <thread>
#include <utility>

#include "daemon/os/memory_limits.hpp"
#include "daemon/os/output_file.hpp"

namespace hogwild::daemon {
namespace {

/// The time between attempts on a full disk.
constexpr std::chrono::seconds kFullDiskRetryInterval{2};
/// The interval at which a waiting writer checks whether it should give up.
constexpr std::chrono::milliseconds kStopPollInterval{50};

/// Writes `bytes` to a private file called `name`, in the first temporary directory that takes it.
/// Returns its path, or the first error.
std::expected<std::filesystem::path, std::string> write_rescue_copy(
    const sgd::SerializedModel& bytes, const std::string& name) {
  if (!bytes) return std::unexpected(bytes.error());
  std::string first_error;
  // TMPDIR is often on the disk that is full.
  const std::filesystem::path directories[] = {temporary_directory(), "/tmp", "/dev/shm"};
  for (const std::filesystem::path& directory : directories) {
    const auto written = write_file(directory / name, *bytes, 0600);
    if (written) return directory / name;
    if (first_error.empty()) first_error = written.error();
  }
  return std::unexpected(first_error);
}

}  // namespace

void ModelWriter::add_model(std::filesystem::path path, std::unique_ptr<OutputFile> opened) {
  files_.push_back({std::move(path), std::nullopt, std::move(opened)});
}

void ModelWriter::add_text(std::filesystem::path path, std::string text,
                           std::unique_ptr<OutputFile> opened) {
  files_.push_back({std::move(path), std::move(text), std::move(opened)});
}

void ModelWriter::attempt(File& file) const {
  std::error_code ignored;  // The directory may have been removed during the run.
  create_directories(file.path.parent_path(), ignored);
  errno = 0;
  const auto output = file.opened ? std::move(file.opened) : OutputFile::open(file.path);
  const bool is_stream = output && !(*output)->descriptor();  // It cannot start over.
  const sgd::WriteResult written =
      !output     ? std::unexpected(output.error())
      : file.text ? (*output)->commit(*file.text)
      : model_    ? (*output)->commit(*model_)
                  : std::unexpected(file.path.string() + ": " + model_.error());
  file.can_retry = !is_stream && (errno == ENOSPC || errno == EDQUOT);
  file.error = written ? "" : written.error();
}

// Each file is written once, so a retry on a nearly full disk needs no room for second copies.
void ModelWriter::write_remaining_files() {
  for (File& file : files_) attempt(file);
  std::erase_if(files_, [](const File& file) { return file.error.empty(); });
}

ModelWriter::Failures ModelWriter::write(
    const std::string& owner, const std::function<void(const std::string&)>& on_disk_full,
    const std::function<bool()>& should_wait) {
  const auto should_retry = [&] {
    return !files_.empty() && std::ranges::all_of(files_, &File::can_retry) && should_wait();
  };
  write_remaining_files();
  if (should_retry()) on_disk_full(files_.front().error);
  while (should_retry()) {
    for (auto polls = kFullDiskRetryInterval / kStopPollInterval; polls > 0 && should_wait();
         --polls)
      std::this_thread::sleep_for(kStopPollInterval);
    write_remaining_files();
  }
  Failures failures;
  for (const File& file : files_) {
    failures.messages.push_back(file.error);
    if (!file.text) failures.lacks_model = true;
  }
  if (!failures.lacks_model) return failures;
  const std::string name = fmt::format("hogwild-{}-{:08x}.bin", owner, std::random_device{}());
  if (const auto copy = write_rescue_copy(model_, name)) {
    failures.rescue_copy = *copy;
  } else {
    failures.messages.push_back(copy.error());
  }
  return failures;
}

}  // namespace hogwild::daemon
