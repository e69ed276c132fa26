#pragma once

#include <filesystem>
#include <string_view>
#include <vector>

namespace hogwild::daemon {

/// Returns the directories of this process's cgroups and their ancestors, from the root down, for
/// both cgroup v2 and the v1 hierarchy of `controller` (`cpu` or `memory`). Some may not exist.
/// `root` is the directory that contains proc/ and sys/.
[[nodiscard]] std::vector<std::filesystem::path> cgroup_directories(
    const std::filesystem::path& root, std::string_view controller);

}  // namespace hogwild::daemon
