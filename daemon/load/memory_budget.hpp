#pragma once

// Divides the memory of a process between its rows and its model. Rows can go to the disk and a
// model cannot, so the model comes first. But its size is known only after the rows have been read:
//
//   while rows are read     they may take two thirds of the memory, or else all go to files
//   when they are encoded   they stay in memory only if the model and the exact passes fit too
//   afterwards              further threads share what is left; see thread_limits.hpp

#include <cstdint>
#include <expected>
#include <filesystem>
#include <optional>
#include <string>

#include "daemon/os/memory_limits.hpp"
#include "daemon/os/thread_limits.hpp"
#include "sgd/job/memory_estimate.hpp"
#include "sgd/job/run_spec.hpp"
#include "sgd/rows/dataset/row_store.hpp"
#include "sgd/rows/io/progress.hpp"

namespace hogwild::daemon {

/// Returns the limits for rows that spill into `directory`. `progress`, unless it is null, gets a
/// note when they do. Their store throws std::runtime_error as soon as the size of the input shows
/// that the rows will not fit.
[[nodiscard]] sgd::StorageLimits find_storage_limits(
    sgd::ProgressMeter* progress, const std::filesystem::path& directory = temporary_directory());

/// The nodes that `hogwild local` starts after loading. They share the rows, but not the model.
struct LocalNodes {
  unsigned count = 1;
  unsigned threads = 1;  ///< The most threads that any of the nodes asks for.
};

/// Describes the processes that will train on the rows of a MemoryBudget.
struct MemoryUsers {
  unsigned threads = 1;
  bool is_node = false;
  sgd::OptionalFiles files{};
  std::optional<LocalNodes> local_nodes{};  ///< If set, these train in place of this process.
};

/// Decides how much memory the rows and the threads of one job may take. Not thread-safe.
///
/// In its functions, `freed_bytes` is the memory of the batches that are about to be encoded.
class MemoryBudget {
 public:
  MemoryBudget(const MemoryUsers& users, sgd::ProgressMeter* progress)
      : users_(users), progress_(progress), limits_(find_storage_limits(progress)) {}

  [[nodiscard]] const sgd::StorageLimits& limits() const { return limits_; }
  /// Returns the memory that was available before any rows were read.
  [[nodiscard]] std::uint64_t initial_bytes() const { return initial_bytes_; }
  /// Returns the limits for the segments of --split, which are read again if they fit nowhere.
  [[nodiscard]] sgd::StorageLimits make_split_limits(sgd::DiskFullHandler on_disk_full) const;
  /// Returns a store for the rows of `split`, which leaves room for the model once that is set.
  [[nodiscard]] sgd::RowStore make_store(sgd::DataSplit split, std::uint64_t freed_bytes = 0) const;

  /// Takes the model from the run's `spec`. Must be called before the functions below.
  void set_model(const sgd::RunSpec& spec);
  /// Fails with a message about the rows `name` if the model does not fit even with one thread.
  /// The run's encoding counts too, so call this before that is made.
  [[nodiscard]] std::expected<void, std::string> validate_model(const sgd::RunSpec& spec,
                                                                const std::string& name,
                                                                std::uint64_t freed_bytes) const;
  /// Returns the memory that remains for rows beside the model on `threads` threads.
  [[nodiscard]] std::uint64_t find_memory_for_rows(unsigned threads,
                                                   std::uint64_t freed_bytes = 0) const;
  /// Returns the number of threads whose copies of the model fit into the free memory.
  [[nodiscard]] ThreadCount choose_threads() const;

 private:
  [[nodiscard]] LocalNodes trainers() const {
    return users_.local_nodes.value_or(LocalNodes{.threads = users_.threads});
  }
  [[nodiscard]] std::uint64_t measure_free_bytes() const;

  MemoryUsers users_;
  sgd::ProgressMeter* progress_;
  sgd::StorageLimits limits_;
  std::uint64_t initial_bytes_ = available_memory_bytes();
  std::optional<ModelMemory> model_;
};

}  // namespace hogwild::daemon
