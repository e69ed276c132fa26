#pragma once

#include <cstdint>
#include <filesystem>
#include <functional>
#include <vector>

namespace hogwild::daemon {

/// Returns the CPUs that this process can keep busy: the size of its affinity mask, capped by the
/// lowest CPU quota of its cgroups, v1 or v2. `root` is the directory that contains proc/ and sys/.
[[nodiscard]] double read_cpu_limit(const std::filesystem::path& root = "/");
/// Returns read_cpu_limit(), rounded down, but at least 1. More workers than this harm convergence,
/// because a descheduled worker delays its updates.
[[nodiscard]] unsigned available_cpu_count(const std::filesystem::path& root = "/");

/// Selects whether each worker thread is pinned to a CPU (--pin). kAuto pins only if there are
/// several workers, and exactly one per CPU in the affinity mask. With fewer workers, another
/// process could pick the same CPUs.
enum class Pinning : std::uint8_t { kAuto, kOn, kOff };

/// Returns the CPUs to pin `workers` threads to, round-robin. Empty if they should not be pinned.
[[nodiscard]] std::vector<unsigned> select_cpus_for_pinning(Pinning pinning, unsigned workers);
/// Returns a function that pins the calling thread, given its index among `workers`, to its CPU of
/// select_cpus_for_pinning(), if any. That function ignores failure.
[[nodiscard]] std::function<void(std::size_t)> make_pinner(Pinning pinning, unsigned workers);

}  // namespace hogwild::daemon
