#include "daemon/host/cpu_allowance.hpp"

#include <sched.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <fstream>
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

/// The quota of a group, in CPUs. Cgroup v2 has `150000 100000` or `max 100000` in one file. Cgroup
/// v1 has two files, and -1 for no quota.
double cpus_of_group(const std::filesystem::path& group) {
  double quota = 0;
  double period = 0;
  std::ifstream(group / "cpu.cfs_quota_us") >> quota;
  std::ifstream(group / "cpu.cfs_period_us") >> period;
  std::ifstream(group / "cpu.max") >> quota >> period;
  return quota > 0 && period > 0 ? quota / period : kMostCpus;
}

}  // namespace

unsigned allowed_cpus(const std::filesystem::path& root) {
  const auto of_affinity = static_cast<unsigned>(cpus_of_affinity().size());
  double cpus = of_affinity > 0 ? of_affinity : std::thread::hardware_concurrency();
  for (const auto& group : control_groups(root, "cpu")) cpus = std::min(cpus, cpus_of_group(group));
  return std::max(static_cast<unsigned>(cpus), 1U);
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
