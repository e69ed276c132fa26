#pragma once

#include <cstdint>
#include <filesystem>
#include <vector>

namespace hogwild::daemon {

/// How many CPUs this process may keep busy: its affinity mask, and the tightest `cpu.max` of its
/// cgroup (v2) and of those above it, rounded down; at least 1. More workers than that ruin
/// convergence, since a worker that waits for a CPU holds its examples back.
/// `root` is where /proc and /sys are looked for.
[[nodiscard]] unsigned available_cpu_count(const std::filesystem::path& root = "/");

/// Whether each worker is bound to a CPU. kAuto binds if there are as many workers as CPUs that the
/// process may use, and more than one. With fewer workers, another process could choose the same
/// CPU.
enum class Pinning : std::uint8_t { kAuto, kOn, kOff };

/// The CPUs to bind `workers` workers to, in turn. Empty: they are not bound.
[[nodiscard]] std::vector<unsigned> select_cpus_for_pinning(Pinning pinning, unsigned workers);
/// Binds the calling thread to this CPU, if the system allows it.
void pin_to_cpu(unsigned cpu);

}  // namespace hogwild::daemon
