#include "daemon/host/memory_allowance.hpp"

#include <fmt/format.h>
#include <linux/magic.h>
#include <sys/vfs.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <chrono>
#include <condition_variable>
#include <fstream>
#include <limits>
#include <mutex>
#include <optional>
#include <system_error>
#include <utility>

#include "daemon/host/control_groups.hpp"
#include "daemon/host/exit_code.hpp"
#include "daemon/host/messages.hpp"
#include "daemon/host/output_file.hpp"
#include "http/text.hpp"
#include "sgd/data/source.hpp"

namespace hogwild::daemon {
namespace {

constexpr std::uint64_t kUnlimited = std::numeric_limits<std::uint64_t>::max();

/// `MemAvailable:   12345 kB` of /proc/meminfo.
std::uint64_t available_on_machine(const std::filesystem::path& meminfo) {
  std::ifstream file(meminfo);
  std::string key;
  std::uint64_t kibibytes = 0;
  for (std::string unit; file >> key >> kibibytes; std::getline(file, unit)) {
    if (key == "MemAvailable:" && kibibytes < kUnlimited / 1024) return kibibytes * 1024;
  }
  return kUnlimited;
}

std::optional<std::uint64_t> number_in(const std::filesystem::path& path) {
  std::ifstream file(path);
  std::uint64_t number = 0;
  return file >> number ? std::optional(number) : std::nullopt;
}

/// What a group leaves; pages of files count as used, though the kernel would drop them first.
std::uint64_t left_in_group(const std::filesystem::path& group) {
  auto most = number_in(group / "memory.max");  // "max" is no number
  auto used = number_in(group / "memory.current");
  if (!used) {  // cgroup v1
    most = number_in(group / "memory.limit_in_bytes");
    used = number_in(group / "memory.usage_in_bytes");
  }
  if (!most) return kUnlimited;
  std::uint64_t droppable = 0;
  std::ifstream stat(group / "memory.stat");
  std::uint64_t value = 0;
  for (std::string key; stat >> key >> value;) {
    if (key == "inactive_file" || key == "active_file") droppable += value;
  }
  const std::uint64_t in_use = used.value_or(0);
  return *most - std::min(*most, in_use - std::min(in_use, droppable));
}

std::filesystem::path or_temporary(std::filesystem::path directory) {
  if (!directory.empty()) return directory;
  return http::variable("TMPDIR").empty() ? "/var/tmp" : http::variable("TMPDIR");
}

/// The memory of this process, without the files that it has mapped.
std::uint64_t own_bytes() {
  std::uint64_t size = 0;
  std::uint64_t resident = 0;
  std::uint64_t shared = 0;
  std::ifstream("/proc/self/statm") >> size >> resident >> shared;
  return (resident - std::min(resident, shared)) * static_cast<std::uint64_t>(::getpagesize());
}

/// Free bytes in a directory, whose files may be in memory (tmpfs). Nothing if that cannot be
/// known.
std::optional<std::uint64_t> disk_bytes(const std::filesystem::path& directory) {
  struct statfs system {};
  if (::statfs(directory.c_str(), &system) != 0) return std::nullopt;
  const std::uint64_t free = system.f_bavail * static_cast<std::uint64_t>(system.f_bsize);
  return system.f_type == TMPFS_MAGIC ? std::min(free, available_bytes()) : free;
}

}  // namespace

std::uint64_t available_bytes(const std::filesystem::path& root) {
  std::uint64_t available = available_on_machine(root / "proc/meminfo");
  for (const auto& group : control_groups(root, "memory")) {
    available = std::min(available, left_in_group(group));
  }
  return available;
}

sgd::RowRoom room_for_rows(std::filesystem::path directory) {
  // What is left is for text and rows at hand, what each row takes beside its values, and the
  // model.
  constexpr std::uint64_t kAtHand = std::uint64_t{32} << 20U;
  const std::uint64_t available = available_bytes();
  const auto new_file = [directory = or_temporary(std::move(directory))] {
    const int file = open_nameless(directory, 0600);
    if (file >= 0) return file;
    throw std::system_error(errno, std::generic_category(),
                            "rows that do not fit into memory wait in " + directory.string());
  };
  return {.memory = (available - std::min(available, kAtHand)) / 3 * 2, .new_file = new_file};
}

std::expected<sgd::RowRoom, std::string> room_for_rows(const sgd::DataSource& source,
                                                       std::filesystem::path directory) {
  directory = or_temporary(std::move(directory));
  sgd::RowRoom room = room_for_rows(directory);
  const std::uint64_t rows = sgd::estimated_bytes(source, room.memory);
  room.expected = rows;
  const std::uint64_t on_disk = 2 * rows;  // they wait there, and are then laid out
  const std::uint64_t free = disk_bytes(directory).value_or(kUnlimited);
  if (rows <= room.memory || on_disk <= free) return room;
  return std::unexpected(fmt::format(
      "the rows of {} take about {} MiB, and {} MiB of memory are available for them; on disk they "
      "take {} MiB for a while, and {} has {} MiB; expected more room, see TMPDIR",
      source.text, rows >> 20U, room.memory >> 20U, on_disk >> 20U, directory.string(),
      free >> 20U));
}

std::string disk_complaint(const std::string& what, std::uint64_t needed) {
  const std::filesystem::path directory = or_temporary({});
  if (::access(directory.c_str(), W_OK | X_OK) != 0) {
    return fmt::format("{} is kept in {}, which cannot be written; see TMPDIR", what,
                       directory.string());
  }
  const std::uint64_t available = disk_bytes(directory).value_or(0);
  if (needed <= available) return "";
  return fmt::format("{} takes {} MiB on disk, and {} has {} MiB; expected more room, see TMPDIR",
                     what, (needed >> 20U) + 1, directory.string(), available >> 20U);
}

std::string memory_complaint(const std::string& purpose, std::uint64_t needed,
                             std::uint64_t available) {
  if (needed <= available) return "";
  constexpr double kMebibyte = 1 << 20;
  return fmt::format("{} needs {:.0f} MiB of memory, and {:.0f} MiB are available", purpose,
                     static_cast<double>(needed) / kMebibyte,
                     static_cast<double>(available) / kMebibyte);
}

std::jthread watch_memory() {
  const std::uint64_t most = own_bytes() + std::min(available_bytes(), kUnlimited / 2);
  return std::jthread([most](const std::stop_token& stop) {
    constexpr std::uint64_t kFastestBytesPerMs = 8U << 20U;
    const std::uint64_t reserve = (4U << 20U) + most / 200;
    std::mutex mutex;
    std::unique_lock lock(mutex);
    std::condition_variable_any never;
    while (!stop.stop_requested()) {
      const std::uint64_t own = own_bytes();
      std::uint64_t left = most - std::min(most, own);
      if (left < reserve) left = available_bytes();  // other processes may have given some back
      if (left < reserve) {
        say(stderr,
            "hogwild: out of memory: the command needs more than the {} MiB that it has, and {} "
            "MiB are available; expected more memory, or fewer features or threads\n",
            own >> 20U, left >> 20U);
        ::_exit(kFailed);
      }
      const std::chrono::microseconds pause(
          std::min<std::uint64_t>(left / (kFastestBytesPerMs / 1000), 60'000'000));
      never.wait_for(lock, stop, pause, [] { return false; });
    }
  });
}

}  // namespace hogwild::daemon
