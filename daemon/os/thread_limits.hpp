#pragma once

// --threads is a maximum: a job that runs on one core must also run on a hundred. This file decides
// how many threads a process can afford. It does so twice, because the size of the model is known
// only after the rows have been read:
//
//   fit_threads_to_host()    before a command starts, for the stacks and the input buffers
//   fit_threads_to_model()   before training, for the threads' copies of the weights

#include <cstdint>
#include <expected>
#include <filesystem>
#include <string>
#include <string_view>

namespace hogwild::daemon {

/// The resources that remain for more threads. A resource without a limit has a huge value.
struct Headroom {
  std::uint64_t memory_bytes = UINT64_MAX;
  std::uint64_t address_bytes = UINT64_MAX;  ///< Under `ulimit -v` and `ulimit -d`.
  std::uint64_t tasks = UINT64_MAX;  ///< Threads and processes, under `ulimit -u` and pids.max.
  std::uint64_t stack_bytes = 0;     ///< The address space that each thread takes.
};

/// Returns the headroom of each of `processes` processes like this one, which share the memory and
/// the tasks. `root` is the directory that contains proc/ and sys/.
[[nodiscard]] Headroom measure_headroom(unsigned processes,
                                        const std::filesystem::path& root = "/");

/// A number of threads, with the limit that has reduced it.
class ThreadCount {
 public:
  explicit ThreadCount(unsigned requested) : requested_(requested), count_(requested) {}

  /// Reduces the count to `max_threads`, but not below 1. `limit` is a literal that names the
  /// cause.
  void limit_to(std::uint64_t max_threads, std::string_view limit);

  [[nodiscard]] unsigned count() const { return count_; }
  [[nodiscard]] bool is_reduced() const { return count_ < requested_; }
  /// Returns the sentence that tells the user of the reduction. REQUIRES: is_reduced().
  [[nodiscard]] std::string describe_reduction() const;

 private:
  unsigned requested_;
  unsigned count_;
  std::string_view limit_;
};

/// Returns how many of the `requested` threads can start, and read input, within `headroom`.
[[nodiscard]] ThreadCount fit_threads_to_host(unsigned requested, const Headroom& headroom);

/// Checks that the limits on tasks allow `nodes` more nodes with one worker each.
[[nodiscard]] std::expected<void, std::string> validate_node_tasks(unsigned nodes);

/// The memory that a process needs for a model, beside its rows.
struct ModelMemory {
  std::uint64_t base_bytes = 0;        ///< For training on one thread.
  std::uint64_t refinement_bytes = 0;  ///< For leading the exact passes on one thread.
  std::uint64_t thread_bytes = 0;      ///< Memory per additional thread.
};

/// Returns how many of the `requested` threads can train `model` within `headroom`. They never take
/// memory that the exact passes need.
[[nodiscard]] ThreadCount fit_threads_to_model(unsigned requested, const ModelMemory& model,
                                               const Headroom& headroom);

/// Makes threads share the heaps of malloc() if `headroom` is too small for one heap for each of
/// the `threads`. REQUIRES: no other thread is running.
void limit_malloc_arenas(unsigned threads, const Headroom& headroom);

}  // namespace hogwild::daemon
