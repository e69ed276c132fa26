#include "daemon/os/memory_limits.hpp"

#include <fmt/format.h>
#include <linux/magic.h>
#include <sys/vfs.h>
#include <unistd.h>

#include <algorithm>
#include <chrono>
#include <condition_variable>
#include <fstream>
#include <limits>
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

/// Returns a cgroup's memory limit minus its usage. The page cache counts as free.
std::uint64_t cgroup_available_bytes(const std::filesystem::path& group) {
  // Without a limit, cgroup v2 says "max", and cgroup v1 has a number just below 2^63.
  auto limit = read_cgroup_number(group / "memory.max");
  const bool is_v2 = limit.has_value();
  if (!is_v2) limit = read_cgroup_number(group / "memory.limit_in_bytes");
  if (!limit || *limit > kUnlimited / 4) return kUnlimited;
  const auto used =
      read_cgroup_number(group / (is_v2 ? "memory.current" : "memory.usage_in_bytes"));

  std::uint64_t reclaimable = 0;
  std::ifstream stat(group / "memory.stat");
  std::uint64_t value = 0;
  for (std::string key; stat >> key >> value;) {
    if (key == "inactive_file" || key == "active_file") reclaimable += value;
  }

  const std::uint64_t in_use = used.value_or(0);
  const std::uint64_t unreclaimable = in_use - std::min(in_use, reclaimable);
  return *limit - std::min(*limit, unreclaimable);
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

  // The condition variable only provides a sleep that `stop` can interrupt.
  std::mutex mutex;
  std::unique_lock lock(mutex);
  std::condition_variable_any sleeper;

  while (!stop.stop_requested()) {
    const std::uint64_t resident = private_resident_bytes();
    std::uint64_t remaining = limit - std::min(limit, resident);

    // Before giving up, check whether other processes have freed memory since `limit` was measured.
    if (remaining < reserve) remaining = available_memory_bytes();
    if (remaining < reserve) {
      print_to(stderr,
               "hogwild: out of memory: the command needs more than the {} MiB that it has, and {} "
               "MiB are available; add memory, or use fewer features or threads\n",
               resident >> 20U, remaining >> 20U);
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
    available = std::min(available, cgroup_available_bytes(group));
  }
  return available;
}

std::filesystem::path temporary_directory() {
  return http::get_env("TMPDIR").empty() ? "/var/tmp" : http::get_env("TMPDIR");
}

bool is_tmpfs(const std::filesystem::path& directory) {
  struct statfs system {};
  return ::statfs(directory.c_str(), &system) == 0 && system.f_type == TMPFS_MAGIC;
}

std::expected<void, std::string> validate_memory(const std::string& purpose,
                                                 std::uint64_t needed_bytes,
                                                 std::uint64_t available) {
  if (needed_bytes <= available) return {};
  constexpr double kMebibyte = 1 << 20;
  return std::unexpected(fmt::format("{} needs {:.0f} MiB of memory, and {:.0f} MiB are available",
                                     purpose, static_cast<double>(needed_bytes) / kMebibyte,
                                     static_cast<double>(available) / kMebibyte));
}

std::jthread start_memory_watchdog() {
  const std::uint64_t limit =
      private_resident_bytes() + std::min(available_memory_bytes(), kUnlimited / 2);
  return std::jthread([limit](const std::stop_token& stop) { watch_resident_memory(limit, stop); });
}

}  // namespace hogwild::daemon
