#pragma once

#include <cstdint>
#include <expected>
#include <filesystem>
#include <string>
#include <thread>

namespace hogwild::daemon {

/// Returns how many more bytes this process can use: the minimum of the machine's MemAvailable and
/// the headroom in each of its cgroups (v1 or v2). Returns UINT64_MAX if unknown.
///
/// Linux overcommits and kills the process later, so check large allocations against this first.
/// `root` is the directory that contains proc/ and sys/.
[[nodiscard]] std::uint64_t available_memory_bytes(const std::filesystem::path& root = "/");

/// The memory situation of this process at one moment.
struct MemorySnapshot {
  std::uint64_t available_bytes = 0;
  std::uint64_t own_bytes = 0;  ///< Resident memory, excluding mapped files.

  [[nodiscard]] static MemorySnapshot take();
  /// Returns the size to which this process can grow.
  [[nodiscard]] std::uint64_t total_bytes() const { return available_bytes + own_bytes; }
};

/// Returns true if memory is running low because other processes have grown since `start`.
/// The growth of this process alone never makes it true.
[[nodiscard]] bool is_memory_contended(const MemorySnapshot& start, const MemorySnapshot& now);

/// Returns the directory for large temporary files: TMPDIR, or else /var/tmp, since /tmp may be a
/// tmpfs.
[[nodiscard]] std::filesystem::path temporary_directory();

/// Returns true if the files in `directory` take memory instead of disk space.
[[nodiscard]] bool is_tmpfs(const std::filesystem::path& directory);

/// Checks that `needed_bytes` does not exceed `available` bytes of memory. The error message gives
/// `purpose` and both sizes.
[[nodiscard]] std::expected<void, std::string> validate_memory(const std::string& purpose,
                                                               std::uint64_t needed_bytes,
                                                               std::uint64_t available);

/// Releases the memory that loading a model has freed, and makes malloc() keep the memory of one
/// batch of rows for the next. Mapping it anew would take up to a fifth of the time to predict.
void keep_memory_of_batches();

/// Starts a thread that prints an error and exits with code 1 just before memory runs out, where
/// the OOM killer would give no explanation. It covers needs that cannot be estimated in advance,
/// such as the number of features in a text file. Destroying the returned thread stops it.
[[nodiscard]] std::jthread start_memory_watchdog();

}  // namespace hogwild::daemon
