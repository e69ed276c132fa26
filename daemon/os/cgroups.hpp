#pragma once

#include <cstdint>
#include <filesystem>
#include <optional>
#include <string_view>
#include <vector>

namespace hogwild::daemon {

/// Returns the directories of this process's cgroups and their ancestors, from the root down, for
/// both cgroup v2 and the v1 hierarchy of `controller` (such as `cpu`). Some may not exist.
/// `root` is the directory that contains proc/ and sys/.
[[nodiscard]] std::vector<std::filesystem::path> cgroup_directories(
    const std::filesystem::path& root, std::string_view controller);

/// Returns the number in the cgroup file `path`, or nullopt if the file is missing or says "max".
[[nodiscard]] std::optional<std::uint64_t> read_cgroup_number(const std::filesystem::path& path);

}  // namespace hogwild::daemon
