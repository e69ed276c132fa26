#include <sched.h>

#include <boost/test/unit_test.hpp>
#include <map>
#include <thread>
#include <vector>

#include "daemon/host/cpu_allowance.hpp"
#include "daemon/host/memory_allowance.hpp"
#include "tests/support/temporary_directory.hpp"

namespace hogwild::daemon {
namespace {

BOOST_AUTO_TEST_SUITE(allowance)

/// The affinity of the test's process, which every answer is bounded by.
unsigned affinity() {
  cpu_set_t set;
  CPU_ZERO(&set);
  BOOST_TEST_REQUIRE(sched_getaffinity(0, sizeof set, &set) == 0);
  return static_cast<unsigned>(CPU_COUNT(&set));
}

using GroupFiles = std::map<std::string, std::string>;

/// What `ask` finds for a process in these groups, on a machine with 1000 kB available.
auto in_groups(auto ask, const std::string& groups, const GroupFiles& files) {
  const TemporaryDirectory root;
  put_file(root.path() / "proc/meminfo",
           "MemFree:  22000000 kB\nMemAvailable:  1000 kB\nHuge:  0\n");
  if (!groups.empty()) put_file(root.path() / "proc/self/cgroup", groups);
  for (const auto& [name, text] : files) put_file(root.path() / "sys/fs/cgroup" / name, text);
  return ask(root.path());
}
unsigned cpus_with(const std::string& groups, const GroupFiles& files) {
  return in_groups(allowed_cpus, groups, files);
}

BOOST_AUTO_TEST_CASE(the_tightest_quota_counts_and_else_the_affinity) {
  BOOST_TEST(cpus_with("", {}) == affinity());
  for (const auto* const quota : {"100000 100000", "199999 100000", "1000 100000"}) {
    BOOST_TEST(cpus_with("0::/a/b\n", {{"a/b/cpu.max", quota}}) == 1U, quota);
  }
  for (const auto* const text : {"max 100000", "99999999 100000", "", "x y", "-1 100000", "1 0"}) {
    BOOST_TEST(cpus_with("0::/a\n", {{"a/cpu.max", text}}) == affinity(), text);
  }
  BOOST_TEST(cpus_with("1:name=systemd:/x\n0::/a/b\n",
                       {{"a/cpu.max", "50000 100000\n"}, {"a/b/cpu.max", "max 100000\n"}}) == 1U);
  BOOST_TEST(cpus_with("0::/\n", {{"cpu.max", "100000 100000\n"}}) == 1U);
  for (const auto& [quota, cpus] : {std::pair("-1\n", affinity()), {"150000\n", 1}}) {  // cgroup v1
    BOOST_TEST(cpus_with("9:name=systemd:/x\n3:cpu,cpuacct:/a/b\n0::/x\n",
                         {{"cpu,cpuacct/a/cpu.cfs_quota_us", quota},
                          {"cpu,cpuacct/a/cpu.cfs_period_us", "100000\n"}}) == cpus);
  }
}

BOOST_AUTO_TEST_CASE(workers_are_bound_to_cpus_as_the_option_says) {
  const unsigned cpus = affinity();
  BOOST_TEST(cpus_to_keep(Pinning::kOff, cpus).empty());
  BOOST_TEST(cpus_to_keep(Pinning::kOn, 1).size() == cpus);
  BOOST_TEST(cpus_to_keep(Pinning::kAuto, cpus + 1).empty());
  BOOST_TEST(cpus_to_keep(Pinning::kAuto, 1).empty());  // another process may choose the same
  BOOST_TEST(cpus_to_keep(Pinning::kAuto, cpus).size() == (cpus > 1 ? cpus : 0U));
  const std::vector<unsigned> kept = cpus_to_keep(Pinning::kOn, cpus);
  std::jthread([&] {
    keep_to_cpu(kept.back());
    BOOST_TEST(sched_getcpu() == static_cast<int>(kept.back()));
    BOOST_TEST(affinity() == 1U);
  }).join();
  BOOST_TEST(affinity() == cpus);
}

BOOST_AUTO_TEST_CASE(memory_is_what_the_machine_and_the_tightest_group_leave) {
  const TemporaryDirectory unknown;
  BOOST_TEST(available_bytes(unknown.path()) == UINT64_MAX);
  put_file(unknown.path() / "proc/meminfo", "MemTotal: x\nnonsense\n");
  BOOST_TEST(available_bytes(unknown.path()) == UINT64_MAX);
  GroupFiles files;
  const auto with = [&](GroupFiles more) {
    more.merge(files);
    return in_groups(available_bytes, "7:memory:/a\n0::/a/b\n", files = more);
  };
  BOOST_TEST(with({{"a/b/memory.max", "max\n"}}) == 1'024'000U);
  BOOST_TEST(with({{"a/memory.max", "500000\n"}, {"a/memory.current", "100000\n"}}) == 400'000U);
  // The kernel drops pages of files when memory is needed.
  BOOST_TEST(with({{"a/memory.stat", "file 40000\ninactive_file 30000\nactive_file 10000\n"}}) ==
             440'000U);
  BOOST_TEST(with({{"memory/memory.limit_in_bytes", "9223372036854771712\n"},  // cgroup v1
                   {"memory/a/memory.limit_in_bytes", "500000\n"},
                   {"memory/a/memory.usage_in_bytes", "100000\n"},
                   {"memory/a/memory.stat", "cache 1\ninactive_file 3000\n"}}) == 403'000U);
  BOOST_TEST(with({{"a/b/memory.max", "70000\n"}, {"a/b/memory.current", "90000\n"}}) == 0U);
}

BOOST_AUTO_TEST_CASE(complaint_about_memory_has_both_figures) {
  BOOST_TEST(memory_complaint("x", 10, 10).empty());
  BOOST_TEST(memory_complaint("training", 3UL << 30U, 1UL << 20U) ==
             "training needs 3072 MiB of memory, and 1 MiB are available");
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace
}  // namespace hogwild::daemon
