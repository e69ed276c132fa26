#include "daemon/host/cpu_allowance.hpp"

#include <sched.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <fstream>
#include <optional>
#include <thread>

#include "daemon/host/control_groups.hpp"

namespace hogwild::daemon {
namespace {

constexpr std::size_t kMostCpus = 8192;  // what Linux can be built for
using CpuSet = std::array<cpu_set_t, kMostCpus / CPU_SETSIZE>;

/// The CPUs that this process may run on. Empty if the system does not report them.
std::vector<unsigned> cpus_of_affinity() {
  CpuSet set{};
  if (sched_getaffinity(::getpid(), sizeof set, set.data()) != 0) return {};
  std::vector<unsigned> cpus;
  for (unsigned cpu = 0; cpu < kMostCpus; ++cpu) {
    if (CPU_ISSET(cpu % CPU_SETSIZE, &set[cpu / CPU_SETSIZE])) cpus.push_back(cpu);
  }
  return cpus;
}

/// Quota and period, which may come from one stream, in CPUs rounded down.
std::optional<unsigned> cpus_in(std::istream& quota_file, std::istream& period_file) {
  double quota = 0;
  double period = 0;
  if (!(quota_file >> quota) || !(period_file >> period) || quota <= 0 || period <= 0) {
    return std::nullopt;
  }
  const double cpus = std::min(quota / period, static_cast<double>(kMostCpus));
  return std::max(static_cast<unsigned>(cpus), 1U);
}

/// The quota of one `cpu.max` (`150000 100000`, or `max 100000`).
std::optional<unsigned> cpus_of_quota(const std::filesystem::path& cpu_max) {
  std::ifstream file(cpu_max);
  return cpus_in(file, file);
}

/// The quota of a group in CPUs, rounded down: v1 has it in two files, and -1 for none.
std::optional<unsigned> cpus_of_group(const std::filesystem::path& group) {
  if (const auto cpus = cpus_of_quota(group / "cpu.max")) return cpus;
  std::ifstream quota(group / "cpu.cfs_quota_us");
  std::ifstream period(group / "cpu.cfs_period_us");
  return cpus_in(quota, period);
}

}  // namespace

unsigned allowed_cpus(const std::filesystem::path& root) {
  const auto of_affinity = static_cast<unsigned>(cpus_of_affinity().size());
  unsigned cpus = std::max(of_affinity > 0 ? of_affinity : std::thread::hardware_concurrency(), 1U);
  for (const auto& group : control_groups(root, "cpu")) {
    cpus = std::min(cpus, cpus_of_group(group).value_or(cpus));
  }
  return cpus;
}

std::vector<unsigned> cpus_to_keep(Pinning pinning, unsigned workers) {
  if (pinning == Pinning::kOff) return {};
  std::vector<unsigned> cpus = cpus_of_affinity();
  if (pinning == Pinning::kAuto && (workers < 2 || workers != cpus.size())) return {};
  return cpus;
}

void keep_to_cpu(unsigned cpu) {
  CpuSet set{};
  CPU_SET(cpu % CPU_SETSIZE, &set.at(cpu / CPU_SETSIZE));
  static_cast<void>(sched_setaffinity(0, sizeof set, set.data()));  // of the calling thread
}

}  // namespace hogwild::daemon
