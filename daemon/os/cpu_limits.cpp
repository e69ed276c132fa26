#include "daemon/os/cpu_limits.hpp"

#include <sched.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <fstream>
#include <thread>

#include "daemon/os/cgroups.hpp"

namespace hogwild::daemon {
namespace {

constexpr std::size_t kMaxCpus = 8192;  // The largest NR_CPUS that Linux supports.
using CpuSet = std::array<cpu_set_t, kMaxCpus / CPU_SETSIZE>;

/// Returns the CPUs in this process's affinity mask, or an empty list on failure.
std::vector<unsigned> affinity_cpus() {
  CpuSet set{};
  if (sched_getaffinity(::getpid(), sizeof set, set.data()) != 0) return {};
  std::vector<unsigned> cpus;
  for (unsigned cpu = 0; cpu < kMaxCpus; ++cpu) {
    if (CPU_ISSET(cpu % CPU_SETSIZE, &set[cpu / CPU_SETSIZE])) cpus.push_back(cpu);
  }
  return cpus;
}

/// Returns a cgroup's quota in CPUs, or kMaxCpus if it has none. Cgroup v2 has `150000 100000` or
/// `max 100000` in one file. Cgroup v1 has two files, and -1 for no quota.
double read_cpu_quota(const std::filesystem::path& group) {
  double quota = 0;
  double period = 0;
  std::ifstream(group / "cpu.cfs_quota_us") >> quota;
  std::ifstream(group / "cpu.cfs_period_us") >> period;
  std::ifstream(group / "cpu.max") >> quota >> period;
  return quota > 0 && period > 0 ? quota / period : kMaxCpus;
}

}  // namespace

double read_cpu_limit(const std::filesystem::path& root) {
  const auto affinity_count = static_cast<unsigned>(affinity_cpus().size());
  double cpus = affinity_count > 0 ? affinity_count : std::thread::hardware_concurrency();
  for (const auto& group : cgroup_directories(root, "cpu")) {
    cpus = std::min(cpus, read_cpu_quota(group));
  }
  return cpus;
}

unsigned available_cpu_count(const std::filesystem::path& root) {
  return std::max(static_cast<unsigned>(read_cpu_limit(root)), 1U);
}

std::vector<unsigned> select_cpus_for_pinning(Pinning pinning, unsigned workers) {
  if (pinning == Pinning::kOff) return {};
  std::vector<unsigned> cpus = affinity_cpus();
  if (pinning == Pinning::kAuto && (workers < 2 || workers != cpus.size())) return {};
  return cpus;
}

std::function<void(std::size_t)> make_pinner(Pinning pinning, unsigned workers) {
  return [cpus = select_cpus_for_pinning(pinning, workers)](std::size_t worker) {
    if (cpus.empty()) return;
    const unsigned cpu = cpus[worker % cpus.size()];
    CpuSet set{};
    CPU_SET(cpu % CPU_SETSIZE, &set.at(cpu / CPU_SETSIZE));
    static_cast<void>(sched_setaffinity(0, sizeof set, set.data()));  // 0 is the calling thread.
  };
}

}  // namespace hogwild::daemon
