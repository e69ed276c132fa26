#pragma once

// Two kinds of storage failure cannot be reported through a Result. First, a call may hang forever.
// Second, a query such as regular_file_size() may hide an error, because it returns the same value
// as for a missing file. This file records both kinds of failure, and daemon/load/read_retry.hpp
// decides how to handle them.

#include <sys/types.h>

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "sgd/base/error.hpp"

namespace hogwild::sgd {

/// Marks a scope in which a thread may block on storage, so that another thread can detect a hang.
/// Thread safety: any thread may create a StorageCall or call list_pending().
class StorageCall {
 public:
  /// A call that has not returned yet.
  struct Pending {
    std::uint64_t id;  ///< An id that is unique within this process.
    std::string file;
    clockid_t cpu_clock;  ///< A CPU clock that advances while the call makes progress.
  };

  /// Registers an access to `file`. Progress is measured by the CPU time of the child process
  /// `helper`, if one is given, and otherwise by the CPU time of the calling thread.
  explicit StorageCall(const std::string& file, std::optional<pid_t> helper = {});
  StorageCall(const StorageCall&) = delete;
  StorageCall& operator=(const StorageCall&) = delete;
  ~StorageCall();

  /// Returns the pending calls of all threads, oldest first.
  [[nodiscard]] static std::vector<Pending> list_pending();

 private:
  std::uint64_t id_;
};

/// Returns the error for a failed operation on `file`. `action` is "opened" or "read", and `number`
/// is the errno value, which determines DataError::cause. Also calls note_storage_fault().
[[nodiscard]] DataError make_storage_error(const std::string& file, const char* action, int number);

/// Records the errno value `number` for take_storage_fault(), if it indicates a storage failure.
void note_storage_fault(const std::string& file, int number);

/// Returns and clears the calling thread's most recent storage failure.
std::optional<DataError> take_storage_fault();

}  // namespace hogwild::sgd
