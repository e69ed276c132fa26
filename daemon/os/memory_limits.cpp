#include "daemon/os/memory_limits.hpp"

#include <fmt/format.h>
#include <linux/magic.h>
#include <malloc.h>
#include <sys/vfs.h>
#include <unistd.h>

#include <algorithm>
#include <chrono>
#include <condition_variable>
#include <fstream>
#include <limits>
#include <map>
#include <mutex>
#include <optional>

#include "daemon/os/cgroups.hpp"
#include "daemon/os/exit_code.hpp"
#include "daemon/os/messages.hpp"
#include "http/util/strings.hpp"

namespace hogwild::daemon {
namespace {

constexpr std::uint64_t kUnlimited = std::numeric_limits<std::uint64_t>::max();

/// Returns MemAvailable from `meminfo` in bytes, or kUnlimited if it is missing.
std::uint64_t read_mem_available(const std::filesystem::path& meminfo) {
  std::ifstream file(meminfo);
  std::string key;
  std::uint64_t kibibytes = 0;
  for (std::string unit; file >> key >> kibibytes; std::getline(file, unit)) {
    if (key == "MemAvailable:" && kibibytes < kUnlimited / 1024) return kibibytes * 1024;
  }
  return kUnlimited;
}

/// Returns the counters in the file memory.stat of the cgroup `group`, by name.
std::map<std::string, std::uint64_t> read_memory_stat(const std::filesystem::path& group) {
  std::map<std::string, std::uint64_t> counters;
  std::ifstream file(group / "memory.stat");
  std::uint64_t value = 0;
  for (std::string key; file >> key >> value;) counters[key] = value;
  return counters;
}

/// Returns the unused part of `limit`. The `reclaimable` part of `usage` counts as unused.
std::uint64_t subtract_usage(std::uint64_t limit, std::uint64_t usage, std::uint64_t reclaimable) {
  const std::uint64_t unreclaimable = usage - std::min(usage, reclaimable);
  return limit - std::min(limit, unreclaimable);
}

/// Returns true if the v1 cgroup `group` is mounted as the top of its hierarchy although it is not
/// the root, as in a container. Only the real root has the file release_agent.
bool has_hidden_ancestors(const std::filesystem::path& group) {
  return group.parent_path().native().ends_with("sys/fs/cgroup") &&
         ::access((group / "release_agent").c_str(), F_OK) != 0;
}

/// Returns the available memory of the v1 cgroup `group`, whose memory.limit_in_bytes is `limit`.
/// Source: Documentation/admin-guide/cgroup-v1/memory.rst in Linux.
std::uint64_t cgroup_v1_available_bytes(const std::filesystem::path& group, std::uint64_t limit) {
  constexpr std::uint64_t kMaxLimit = kUnlimited / 4;  // "No limit" is a number just below 2^63.
  // Avoid memory.stat if possible, because reading it noticeably slows down small jobs.
  if (limit > kMaxLimit && !has_hidden_ancestors(group)) return kUnlimited;

  auto stat = read_memory_stat(group);
  if (const auto inherited = stat.find("hierarchical_memory_limit"); inherited != stat.end()) {
    limit = std::min(limit, inherited->second);
  }
  if (limit > kMaxLimit) return kUnlimited;

  // The usage includes all descendants. Of the counters, only those named total_* include them.
  return subtract_usage(limit, read_cgroup_number(group / "memory.usage_in_bytes").value_or(0),
                        stat["total_inactive_file"] + stat["total_active_file"]);
}

/// Returns the available memory of `group`, or kUnlimited unless it is a limited v2 cgroup.
/// Source: Documentation/admin-guide/cgroup-v2.rst in Linux.
std::uint64_t cgroup_v2_available_bytes(const std::filesystem::path& group) {
  // Above memory.high, a process is not killed, but is throttled so much that it barely runs.
  const std::uint64_t limit =
      std::min(read_cgroup_number(group / "memory.max").value_or(kUnlimited),
               read_cgroup_number(group / "memory.high").value_or(kUnlimited));
  if (limit == kUnlimited) return kUnlimited;

  // All counters include the descendants. The counter "file" is unsuitable, because it includes
  // files on a tmpfs, which cannot be reclaimed without swap.
  auto stat = read_memory_stat(group);
  return subtract_usage(limit, read_cgroup_number(group / "memory.current").value_or(0),
                        stat["inactive_file"] + stat["active_file"] + stat["slab_reclaimable"]);
}

/// Returns the resident memory of this process, excluding mapped files.
std::uint64_t private_resident_bytes() {
  std::uint64_t size = 0;
  std::uint64_t resident = 0;
  std::uint64_t shared = 0;
  std::ifstream("/proc/self/statm") >> size >> resident >> shared;
  return (resident - std::min(resident, shared)) * static_cast<std::uint64_t>(::getpagesize());
}

/// Polls the memory of this process until `stop` is requested, and exits with a message if memory
/// is about to run out. `limit` is the expected maximum of private_resident_bytes().
void watch_resident_memory(std::uint64_t limit, const std::stop_token& stop) {
  constexpr std::uint64_t kMaxGrowthBytesPerUs = (8U << 20U) / 1000;  // 8 MiB per millisecond.
  constexpr std::uint64_t kMaxPauseUs = 60'000'000;
  const std::uint64_t reserve = (4U << 20U) + limit / 200;  // 4 MiB plus 0.5%.

  // Temporary files on a tmpfs take memory, but do not count as resident.
  const bool has_files_in_memory = is_tmpfs(temporary_directory());

  // The condition variable only provides a sleep that `stop` can interrupt.
  std::mutex mutex;
  std::unique_lock lock(mutex);
  std::condition_variable_any sleeper;

  while (!stop.stop_requested()) {
    const std::uint64_t resident = private_resident_bytes();
    std::uint64_t remaining = limit - std::min(limit, resident);

    // Before giving up, check whether other processes have freed memory since `limit` was measured.
    if (remaining < reserve || has_files_in_memory) remaining = available_memory_bytes();
    if (remaining < reserve) {
      print_to(stderr,
               "hogwild: out of memory: the command is using {} MiB and needs more, but only {} "
               "MiB are available; add memory, or use fewer features or threads{}\n",
               resident >> 20U, remaining >> 20U,
               has_files_in_memory ? ", or set TMPDIR to a disk instead of a tmpfs" : "");
      ::_exit(kFailed);
    }

    // Sleep for as long as the remaining memory would last at the fastest plausible growth.
    const std::chrono::microseconds pause(std::min(remaining / kMaxGrowthBytesPerUs, kMaxPauseUs));
    sleeper.wait_for(lock, stop, pause, [] { return false; });
  }
}

}  // namespace

std::uint64_t available_memory_bytes(const std::filesystem::path& root) {
  std::uint64_t available = read_mem_available(root / "proc/meminfo");
  for (const auto& group : cgroup_directories(root, "memory")) {
    const auto v1_limit = read_cgroup_number(group / "memory.limit_in_bytes");
    available = std::min(available, v1_limit ? cgroup_v1_available_bytes(group, *v1_limit)
                                             : cgroup_v2_available_bytes(group));
  }
  return available;
}

MemorySnapshot MemorySnapshot::take() {
  return {.available_bytes = std::min(available_memory_bytes(), kUnlimited / 2),
          .own_bytes = private_resident_bytes()};
}

bool is_memory_contended(const MemorySnapshot& start, const MemorySnapshot& now) {
  const std::uint64_t taken_by_others =
      start.total_bytes() - std::min(start.total_bytes(), now.total_bytes());

  // Other processes are assumed to need as much again as they have taken, up to the third of the
  // memory that a single job also keeps free of rows.
  return now.available_bytes < std::min(taken_by_others, start.available_bytes / 3);
}

std::filesystem::path temporary_directory() {
  return http::get_env("TMPDIR").empty() ? "/var/tmp" : http::get_env("TMPDIR");
}

bool is_tmpfs(const std::filesystem::path& directory) {
  struct statfs system{};
  return ::statfs(directory.c_str(), &system) == 0 && system.f_type == TMPFS_MAGIC;
}

std::expected<void, std::string> validate_memory(const std::string& purpose,
                                                 std::uint64_t needed_bytes,
                                                 std::uint64_t available) {
  if (needed_bytes <= available) return {};
  constexpr double kMebibyte = 1 << 20;
  return std::unexpected(fmt::format(
      "{} needs {:.0f} MiB of memory, but only {:.0f} MiB are available", purpose,
      static_cast<double>(needed_bytes) / kMebibyte, static_cast<double>(available) / kMebibyte));
}

void keep_memory_of_batches() {
  constexpr int kKeptBytes = 16 << 20;
  ::malloc_trim(0);
  ::mallopt(M_MMAP_THRESHOLD, kKeptBytes);
  ::mallopt(M_TRIM_THRESHOLD, kKeptBytes);
}

std::jthread start_memory_watchdog() {
  const std::uint64_t limit = MemorySnapshot::take().total_bytes();
  return std::jthread([limit](const std::stop_token& stop) { watch_resident_memory(limit, stop); });
}

}  // namespace hogwild::daemon
