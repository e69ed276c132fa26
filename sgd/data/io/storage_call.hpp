#pragma once

// Storage can fail in two ways that no Result reports. A call may never return. And a query such as
// regular_file_size() may hide a fault, because it answers as it would for a missing file. This
// file records both kinds of failure, and daemon/load/read_retry.hpp decides how to react.

#include <sys/types.h>

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "sgd/base/error.hpp"

namespace hogwild::sgd {

/// Marks a scope in which a thread may block on storage, so that another thread can find a hang.
/// Thread safety: any thread may create one, or call list_pending().
class StorageCall {
 public:
  /// A call that has not returned yet.
  struct Pending {
    std::uint64_t id;  ///< Unique in this process.
    std::string file;
    clockid_t cpu_clock;  ///< Advances while the call makes progress.
  };

  /// Registers an access to `file`. Its progress is measured by the CPU time of the process
  /// `helper`, if a child process does the work, and otherwise by that of the calling thread.
  explicit StorageCall(const std::string& file, std::optional<pid_t> helper = {});
  StorageCall(const StorageCall&) = delete;
  StorageCall& operator=(const StorageCall&) = delete;
  ~StorageCall();

  /// Returns the pending calls of all threads, the oldest first.
  [[nodiscard]] static std::vector<Pending> list_pending();

 private:
  std::uint64_t id_;
};

/// Returns the error for a `file` that cannot be "opened" or "read" (`action`) because of the errno
/// value `number`, which determines its cause. Also calls note_storage_fault().
[[nodiscard]] DataError make_storage_error(const std::string& file, const char* action, int number);

/// Records the errno value `number` for take_storage_fault(), if it shows a fault of the storage.
void note_storage_fault(const std::string& file, int number);

/// Returns and forgets the last fault of the storage that the calling thread has met.
std::optional<DataError> take_storage_fault();

}  // namespace hogwild::sgd
