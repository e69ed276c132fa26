#include "daemon/host/cpu_allowance.hpp"

#include <sched.h>

#include <boost/test/unit_test.hpp>
#include <map>
#include <thread>
#include <vector>

#include "tests/temporary_directory.hpp"

namespace hogwild::daemon {
namespace {

BOOST_AUTO_TEST_SUITE(cpu_allowance)

/// The affinity of the test's process, which every answer is bounded by.
unsigned affinity() {
  cpu_set_t set;
  CPU_ZERO(&set);
  BOOST_TEST_REQUIRE(sched_getaffinity(0, sizeof set, &set) == 0);
  return static_cast<unsigned>(CPU_COUNT(&set));
}

/// allowed_cpus() of a process in these groups, whose files have these texts.
unsigned cpus_with(const std::string& groups, const std::map<std::string, std::string>& files) {
  const TemporaryDirectory root;
  if (!groups.empty()) put_file(root.path() / "proc/self/cgroup", groups);
  for (const auto& [name, text] : files) put_file(root.path() / "sys/fs/cgroup" / name, text);
  return allowed_cpus(root.path());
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

BOOST_AUTO_TEST_CASE(workers_keep_to_cpus_where_they_are_to) {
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

BOOST_AUTO_TEST_SUITE_END()

}  // namespace
}  // namespace hogwild::daemon
