#include <sched.h>

#include <boost/test/unit_test.hpp>
#include <map>
#include <thread>
#include <vector>

#include "daemon/os/cpu_limits.hpp"
#include "daemon/os/memory_limits.hpp"
#include "daemon/os/thread_limits.hpp"
#include "tests/support/temporary_directory.hpp"

namespace hogwild::daemon {
namespace {

BOOST_AUTO_TEST_SUITE(resource_limits)

/// Returns the number of CPUs in the calling thread's affinity mask, which bounds every result.
unsigned affinity() {
  cpu_set_t set;
  CPU_ZERO(&set);
  BOOST_TEST_REQUIRE(sched_getaffinity(0, sizeof set, &set) == 0);
  return static_cast<unsigned>(CPU_COUNT(&set));
}

using GroupFiles = std::map<std::string, std::string>;

/// Runs `query` on a fake root with the given cgroups and files, and 1000 kB of available memory.
auto query_with_cgroups(auto query, const std::string& groups, const GroupFiles& files) {
  const TemporaryDirectory root;
  write_string_to_file(root.path() / "proc/meminfo",
                       "MemFree:  22000000 kB\nMemAvailable:  1000 kB\nHuge:  0\n");
  if (!groups.empty()) write_string_to_file(root.path() / "proc/self/cgroup", groups);
  for (const auto& [name, text] : files) {
    write_string_to_file(root.path() / "sys/fs/cgroup" / name, text);
  }
  return query(root.path());
}
unsigned cpus_with(const std::string& groups, const GroupFiles& files) {
  return query_with_cgroups(available_cpu_count, groups, files);
}

BOOST_AUTO_TEST_CASE(cpu_count_is_the_lowest_cgroup_quota_or_the_affinity) {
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

BOOST_AUTO_TEST_CASE(workers_are_pinned_according_to_the_pinning_mode) {
  const unsigned cpus = affinity();
  BOOST_TEST(select_cpus_for_pinning(Pinning::kOff, cpus).empty());
  BOOST_TEST(select_cpus_for_pinning(Pinning::kOn, 1).size() == cpus);
  BOOST_TEST(select_cpus_for_pinning(Pinning::kAuto, cpus + 1).empty());
  BOOST_TEST(select_cpus_for_pinning(Pinning::kAuto, 1).empty());  // It could share a CPU.
  BOOST_TEST(select_cpus_for_pinning(Pinning::kAuto, cpus).size() == (cpus > 1 ? cpus : 0U));
  const std::vector<unsigned> pinned = select_cpus_for_pinning(Pinning::kOn, cpus);
  std::jthread([&] {
    make_pinner(Pinning::kOn, cpus)(pinned.size() - 1);
    BOOST_TEST(sched_getcpu() == static_cast<int>(pinned.back()));
    BOOST_TEST(affinity() == 1U);
  }).join();
  BOOST_TEST(affinity() == cpus);
}

BOOST_AUTO_TEST_CASE(available_memory_is_the_minimum_of_the_machine_and_its_cgroups) {
  const TemporaryDirectory unknown;
  BOOST_TEST(available_memory_bytes(unknown.path()) == UINT64_MAX);
  write_string_to_file(unknown.path() / "proc/meminfo", "MemTotal: x\nnonsense\n");
  BOOST_TEST(available_memory_bytes(unknown.path()) == UINT64_MAX);
  GroupFiles files;
  const auto with = [&](GroupFiles more) {
    more.merge(files);
    return query_with_cgroups(available_memory_bytes, "7:memory:/a\n0::/a/b\n", files = more);
  };
  BOOST_TEST(with({{"a/b/memory.max", "max\n"}}) == 1'024'000U);
  BOOST_TEST(with({{"a/memory.max", "500000\n"}, {"a/memory.current", "100000\n"}}) == 400'000U);
  // The page cache counts as free, because the kernel can reclaim it.
  BOOST_TEST(with({{"a/memory.stat", "file 40000\ninactive_file 30000\nactive_file 10000\n"}}) ==
             440'000U);
  BOOST_TEST(with({{"memory/memory.limit_in_bytes", "9223372036854771712\n"},  // cgroup v1
                   {"memory/a/memory.limit_in_bytes", "500000\n"},
                   {"memory/a/memory.usage_in_bytes", "100000\n"},
                   {"memory/a/memory.stat", "cache 1\ntotal_inactive_file 3000\n"}}) == 403'000U);
  BOOST_TEST(with({{"a/b/memory.max", "70000\n"}, {"a/b/memory.current", "90000\n"}}) == 0U);
}

/// Returns the available memory on a machine whose only limits are the cgroup `files`.
std::uint64_t memory_with(const std::string& groups, const GroupFiles& files) {
  const auto query = [](const std::filesystem::path& root) {
    std::filesystem::remove(root / "proc/meminfo");
    return available_memory_bytes(root);
  };
  return query_with_cgroups(query, groups, files);
}

BOOST_AUTO_TEST_CASE(cgroup_v1_counts_the_cache_of_descendants_and_the_limits_of_hidden_ancestors) {
  const std::string stat =
      "inactive_file 0\nactive_file 0\nhierarchical_memory_limit 200000\n"
      "total_inactive_file 150000\ntotal_active_file 40000\n";
  BOOST_TEST(memory_with("7:memory:/job/task\n", {{"memory/job/memory.limit_in_bytes", "200000\n"},
                                                  {"memory/job/memory.usage_in_bytes", "200000\n"},
                                                  {"memory/job/memory.stat", stat}}) == 190'000U);
  BOOST_TEST(memory_with("7:memory:/\n", {{"memory/memory.limit_in_bytes", "9223372036854771712\n"},
                                          {"memory/memory.usage_in_bytes", "200000\n"},
                                          {"memory/memory.stat", stat}}) == 190'000U);
}

BOOST_AUTO_TEST_CASE(cgroup_v2_has_the_lower_of_its_two_limits_minus_the_unreclaimable_memory) {
  // The counters of a Kubernetes container, from a kernel log.
  const std::string recorded =
      "anon 348016640\nfile 7502163968\nkernel 146997248\nkernel_stack 327680\n"
      "pagetables 2224128\nsock 4096\nshmem 0\nfile_mapped 112041984\nfile_dirty 1181028352\n"
      "inactive_anon 350756864\nactive_anon 36864\ninactive_file 3614003200\n"
      "active_file 3888070656\nunevictable 0\nslab_reclaimable 143692600\n"
      "slab_unreclaimable 545120\nslab 144237720\nworkingset_activate_file 2318\n";
  const auto with = [](const std::string& max, const std::string& high, const std::string& stat) {
    return memory_with("0::/pod/task\n", {{"pod/memory.max", max},
                                          {"pod/memory.high", high},
                                          {"pod/memory.current", "8000000000\n"},
                                          {"pod/memory.stat", stat},
                                          {"pod/task/memory.max", "max\n"}});
  };
  BOOST_TEST(with("max\n", "max\n", recorded) == UINT64_MAX);
  BOOST_TEST(with("8000000000\n", "max\n", recorded) == 7'645'766'456U);
  BOOST_TEST(with("max\n", "8000000000\n", recorded) == 7'645'766'456U);
  BOOST_TEST(with("9000000000\n", "8000000000\n", recorded) == 7'645'766'456U);
  BOOST_TEST(with("max\n", "300000000\n", recorded) == 0U);

  // Files on a tmpfs cannot be reclaimed.
  BOOST_TEST(with("8000000000\n", "max\n", "file 9000\nshmem 8000\nactive_file 1000\n") == 1000U);
}

BOOST_AUTO_TEST_CASE(memory_is_contended_only_if_other_processes_have_made_it_scarce) {
  const MemorySnapshot start{.available_bytes = 900, .own_bytes = 10};
  BOOST_TEST(!is_memory_contended(start, {.available_bytes = 50, .own_bytes = 850}));
  BOOST_TEST(!is_memory_contended(start, {.available_bytes = 400, .own_bytes = 10}));
  BOOST_TEST(!is_memory_contended(start, {.available_bytes = 100, .own_bytes = 2000}));
  BOOST_TEST(is_memory_contended(start, {.available_bytes = 290, .own_bytes = 200}));
}

BOOST_AUTO_TEST_CASE(memory_error_states_needed_and_available_sizes) {
  BOOST_TEST(validate_memory("x", 10, 10).has_value());
  BOOST_TEST(validate_memory("training", 3UL << 30U, 1UL << 20U).error() ==
             "training needs 3072 MiB of memory, but only 1 MiB are available");
}

BOOST_AUTO_TEST_CASE(the_tightest_limit_of_the_host_decides_the_threads) {
  BOOST_TEST(!fit_threads_to_host(1024, Headroom()).is_reduced());
  BOOST_TEST(!fit_threads_to_host(1, {.memory_bytes = 0}).is_reduced());
  BOOST_TEST(fit_threads_to_host(64, {.tasks = 0}).count() == 1U);
  BOOST_TEST(fit_threads_to_host(64, {.memory_bytes = 1U << 30U, .tasks = 20}).count() == 4U);
  BOOST_TEST(
      fit_threads_to_host(64, {.memory_bytes = 1U << 30U, .tasks = 99}).describe_reduction() ==
      "using at most 16 threads instead of 64, to stay within the available memory");
}

BOOST_AUTO_TEST_CASE(threads_leave_room_for_the_exact_passes_if_those_fit) {
  const auto count_threads = [](std::uint64_t memory_bytes) {
    const ModelMemory model{.base_bytes = 100, .refinement_bytes = 300, .thread_bytes = 10};
    return fit_threads_to_model(64, model, {.memory_bytes = memory_bytes}).count();
  };
  BOOST_TEST(count_threads(50) == 1U);
  BOOST_TEST(count_threads(200) == 6U);
  BOOST_TEST(count_threads(300) == 1U);
  BOOST_TEST(count_threads(400) == 6U);
  BOOST_TEST(count_threads(UINT64_MAX) == 64U);
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace
}  // namespace hogwild::daemon
