#include "daemon/os/cgroups.hpp"

#include <fstream>
#include <string>

#include "http/util/strings.hpp"

namespace hogwild::daemon {

// Lists the cgroup directories that may limit this process for `controller`, such as "memory".
// `root` is "/" except in tests.
std::vector<std::filesystem::path> cgroup_directories(const std::filesystem::path& root,
                                                      std::string_view controller) {
  const auto mounts = root / "sys/fs/cgroup";
  std::vector<std::filesystem::path> groups;
  std::ifstream file(root / "proc/self/cgroup");
  bool has_unified = false;

  // Each line is NUMBER:CONTROLLERS:/GROUP, or 0::/GROUP in the unified hierarchy (cgroup v2).
  for (std::string line; std::getline(file, line);) {
    std::string_view group = line;
    const bool is_unified = http::take_until(group, ':') == "0";
    const std::string controllers(http::take_until(group, ':'));
    const bool has_controller =
        (',' + controllers + ',').contains(',' + std::string(controller) + ',');
    if (!is_unified && !has_controller) continue;
    has_unified |= is_unified;

    // Add the root of the hierarchy, and each directory on the way down to the group.
    groups.push_back(mounts / controllers);
    for (const auto& component : std::filesystem::path(group).relative_path()) {
      groups.push_back(groups.back() / component);
    }
  }

  // Always include the root of cgroup v2, even if the file is missing or does not list it.
  if (!has_unified) groups.push_back(mounts);
  return groups;
}

std::optional<std::uint64_t> read_cgroup_number(const std::filesystem::path& path) {
  std::ifstream file(path);
  std::uint64_t number = 0;
  return file >> number ? std::optional(number) : std::nullopt;
}

}  // namespace hogwild::daemon
