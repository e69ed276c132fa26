#include "sgd/rows/io/storage_call.hpp"

#include <pthread.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <ctime>
#include <mutex>
#include <system_error>
#include <utility>

namespace hogwild::sgd {
namespace {

constinit std::mutex storage_calls_mutex;  // Guards the next two variables.
constinit std::vector<StorageCall::Pending> storage_calls;
constinit std::uint64_t storage_call_count = 0;

thread_local std::optional<DataError> last_storage_fault;

/// Returns the error for the errno value `number`; see make_storage_error().
DataError describe_errno(const std::string& file, const std::string& action, int number) {
  // These errors point to a wrong or forbidden path. All others count as faults of the storage.
  constexpr std::array kNameErrors = {ENOENT,       ENOTDIR, EISDIR, ELOOP, EACCES, EPERM,
                                      ENAMETOOLONG, ENOTSUP, ENXIO,  EBADF, EINVAL, ESPIPE};
  return {.file = file,
          .reason = "cannot be " + action + ": " + std::generic_category().message(number),
          .cause = std::ranges::count(kNameErrors, number) > 0 ? DataError::Cause::kInaccessible
                                                               : DataError::Cause::kUnreadable};
}

}  // namespace

StorageCall::StorageCall(const std::string& file, std::optional<pid_t> helper) {
  clockid_t cpu_clock{};
  const bool has_helper_clock = helper && ::clock_getcpuclockid(*helper, &cpu_clock) == 0;
  if (!has_helper_clock) {
    ::pthread_getcpuclockid(::pthread_self(), &cpu_clock);
  }

  const std::lock_guard lock(storage_calls_mutex);
  id_ = ++storage_call_count;
  storage_calls.push_back({id_, file, cpu_clock});
}

StorageCall::~StorageCall() {
  const std::lock_guard lock(storage_calls_mutex);
  storage_calls.erase(std::ranges::find(storage_calls, id_, &Pending::id));
}

std::vector<StorageCall::Pending> StorageCall::list_pending() {
  const std::lock_guard lock(storage_calls_mutex);
  return storage_calls;
}

DataError make_storage_error(const std::string& file, const char* action, int number) {
  note_storage_fault(file, number);
  return describe_errno(file, action, number);
}

void note_storage_fault(const std::string& file, int number) {
  if (number == 0) return;
  DataError error = describe_errno(file, "read", number);
  if (error.cause == DataError::Cause::kUnreadable) last_storage_fault = std::move(error);
}

std::optional<DataError> take_storage_fault() { return std::exchange(last_storage_fault, {}); }

}  // namespace hogwild::sgd
