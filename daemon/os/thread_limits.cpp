#include "daemon/os/thread_limits.hpp"

#include <fmt/core.h>
#include <malloc.h>
#include <pthread.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <sys/sysinfo.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <fstream>

#include "daemon/os/cgroups.hpp"
#include "daemon/os/memory_limits.hpp"
#include "sgd/base/strings.hpp"

namespace hogwild::daemon {
namespace {

constexpr std::string_view kMemoryLimitName = "the available memory";
constexpr std::string_view kAddressLimitName = "the limit on virtual memory (ulimit -v or -d)";
constexpr std::string_view kTaskLimitName = "the limit on processes (ulimit -u or pids.max)";

/// The threads that a node has beside its workers, such as those for the log and for the disk.
/// The other commands have fewer.
constexpr std::uint64_t kServiceThreads = 12;

std::uint64_t subtract_or_zero(std::uint64_t total, std::uint64_t used) {
  return total - std::min(total, used);
}

/// Returns the soft limit on `resource`, or UINT64_MAX if there is none.
std::uint64_t read_soft_limit(int resource) {
  rlimit limit{};
  const bool is_limited = ::getrlimit(resource, &limit) == 0 && limit.rlim_cur != RLIM_INFINITY;
  return is_limited ? limit.rlim_cur : UINT64_MAX;
}

/// Returns how many more bytes this process may map.
std::uint64_t measure_spare_address_bytes(const std::filesystem::path& root) {
  // The first field of statm counts all mapped pages, and the sixth counts data and stack pages.
  std::array<std::uint64_t, 6> pages{};
  std::ifstream statm(root / "proc/self/statm");
  for (std::uint64_t& field : pages) statm >> field;

  const auto page_bytes = static_cast<std::uint64_t>(::getpagesize());
  return std::min(subtract_or_zero(read_soft_limit(RLIMIT_AS), pages.front() * page_bytes),
                  subtract_or_zero(read_soft_limit(RLIMIT_DATA), pages.back() * page_bytes));
}

/// Returns the number of threads in all visible processes of this user.
std::uint64_t count_user_tasks(const std::filesystem::path& root) {
  std::uint64_t count = 0;
  std::error_code ignored;
  for (const auto& process : std::filesystem::directory_iterator(root / "proc", ignored)) {
    if (process.is_symlink(ignored)) continue;  // Such as /proc/self.

    // The directory of tasks has two links, and one more for each thread.
    struct stat tasks{};
    const bool is_process = ::stat((process.path() / "task").c_str(), &tasks) == 0;
    if (is_process && tasks.st_uid == ::getuid()) count += subtract_or_zero(tasks.st_nlink, 2);
  }
  return count;
}

/// Returns how many more tasks RLIMIT_NPROC allows, or slightly fewer.
std::uint64_t count_spare_user_tasks(const std::filesystem::path& root) {
  if (::getuid() == 0) return UINT64_MAX;  // The limit does not apply to root.
  const std::uint64_t limit = read_soft_limit(RLIMIT_NPROC);

  // Usually the tasks of all users are far below the limit, which saves the search through /proc.
  struct sysinfo machine{};
  const bool is_far_below = ::sysinfo(&machine) == 0 && machine.procs < limit / 16;
  return subtract_or_zero(limit, is_far_below ? machine.procs : count_user_tasks(root));
}

/// Returns how many more threads and processes the limits of the user and of the cgroups allow.
std::uint64_t count_spare_tasks(const std::filesystem::path& root) {
  std::uint64_t spare = count_spare_user_tasks(root);
  for (const auto& group : cgroup_directories(root, "pids")) {
    const auto limit = read_cgroup_number(group / "pids.max");
    if (!limit) continue;
    const std::uint64_t used = read_cgroup_number(group / "pids.current").value_or(0);
    spare = std::min(spare, subtract_or_zero(*limit, used));
  }
  return spare;
}

/// Returns the size of a new thread's stack, which follows `ulimit -s`.
std::uint64_t read_default_stack_bytes() {
  pthread_attr_t attributes;
  std::size_t bytes = 0;
  ::pthread_attr_init(&attributes);
  ::pthread_attr_getstacksize(&attributes, &bytes);
  ::pthread_attr_destroy(&attributes);
  return bytes;
}

/// Returns how many threads can train `model` in `available_bytes`, if each additional thread uses
/// `thread_bytes`.
std::uint64_t count_training_threads(const ModelMemory& model, std::uint64_t available_bytes,
                                     std::uint64_t thread_bytes) {
  const bool can_lead_refinement = model.refinement_bytes <= available_bytes;
  const std::uint64_t needed_bytes =
      std::max(model.base_bytes, can_lead_refinement ? model.refinement_bytes : 0);

  // Half of the spare memory remains for rows that arrive later, and for other processes.
  const std::uint64_t spare_bytes = subtract_or_zero(available_bytes, needed_bytes);
  return 1 + spare_bytes / 2 / std::max<std::uint64_t>(thread_bytes, 1);
}

}  // namespace

Headroom measure_headroom(unsigned processes, const std::filesystem::path& root) {
  return {.memory_bytes = available_memory_bytes(root) / processes,
          .address_bytes = measure_spare_address_bytes(root),
          .tasks = count_spare_tasks(root) / processes,
          .stack_bytes = read_default_stack_bytes()};
}

void ThreadCount::limit_to(std::uint64_t max_threads, std::string_view limit) {
  if (max_threads >= count_) return;
  count_ = std::max(static_cast<unsigned>(max_threads), 1U);
  limit_ = limit;
}

std::string ThreadCount::describe_reduction() const {
  return fmt::format("using at most {} instead of {}, to stay within {}",
                     sgd::format_count(count_, "thread"), requested_, limit_);
}

ThreadCount fit_threads_to_host(unsigned requested, const Headroom& headroom) {
  // A reading thread holds a chunk of 1 MiB of text, with its fields and its rows. These buffers
  // get an eighth of the memory, because the rows may take two thirds; see memory_budget.hpp.
  constexpr std::uint64_t kBufferBytes = 8U << 20U;
  ThreadCount threads(requested);
  threads.limit_to(headroom.memory_bytes / 8 / kBufferBytes, kMemoryLimitName);
  threads.limit_to(headroom.address_bytes / 8 / (kBufferBytes + headroom.stack_bytes),
                   kAddressLimitName);

  // Two sets of threads may run at the same time, for example when a node loads test rows while its
  // workers train.
  threads.limit_to(subtract_or_zero(headroom.tasks, kServiceThreads) / 2, kTaskLimitName);
  return threads;
}

std::expected<void, std::string> validate_node_tasks(unsigned nodes) {
  // A node has eight permanent threads, a worker, and a thread that loads rows or evaluates.
  constexpr std::uint64_t kMinNodeThreads = 10;
  const std::uint64_t needed = nodes * kMinNodeThreads;
  const std::uint64_t spare = count_spare_tasks("/");
  if (needed <= spare) return {};
  return std::unexpected(fmt::format(
      "running {} needs {} threads, but only {} more can be started; use fewer nodes, or raise {}",
      sgd::format_count(nodes, "node"), needed, spare, kTaskLimitName));
}

ThreadCount fit_threads_to_model(unsigned requested, const ModelMemory& model,
                                 const Headroom& headroom) {
  ThreadCount threads(requested);
  threads.limit_to(count_training_threads(model, headroom.memory_bytes, model.thread_bytes),
                   kMemoryLimitName);
  threads.limit_to(count_training_threads(model, headroom.address_bytes,
                                          model.thread_bytes + headroom.stack_bytes),
                   kAddressLimitName);
  return threads;
}

void limit_malloc_arenas(unsigned threads, const Headroom& headroom) {
  // glibc gives each thread an arena, which reserves 64 MiB of addresses. It may also keep that
  // much freed memory, which other threads cannot use. The arenas get a sixteenth of the headroom.
  constexpr std::uint64_t kArenaBytes = 64U << 20U;
  const std::uint64_t spare_bytes = std::min(headroom.memory_bytes, headroom.address_bytes);
  const std::uint64_t max_arenas = 1 + spare_bytes / 16 / kArenaBytes;
  if (max_arenas < threads + kServiceThreads) ::mallopt(M_ARENA_MAX, static_cast<int>(max_arenas));
}

}  // namespace hogwild::daemon
