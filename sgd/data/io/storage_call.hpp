#pragma once

// Storage fails in two ways that a Result cannot show: a call never returns, or a probe such as
// regular_file_size() takes a fault for an answer. This file records both. The policy is in
// daemon/load/read_retry.hpp.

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

  /// Registers a call that the process `helper` serves, or else the calling thread.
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
