#pragma once

// Recovers from a fault in a mapped file that another process has changed.
//
// Reading a truncated file raises SIGBUS, and an index from an overwritten file may raise SIGSEGV.
// The handler jumps out of the loop that was reading. Mapping zeros over the file was rejected,
// because the loop would compute with them. Parking the thread would block all who join it.

#include <functional>
#include <optional>

namespace hogwild::sgd {

/// Calls `read`. Returns the signal that cut it short, or std::nullopt if it ran to its end.
/// REQUIRES: `read` owns no lock, thread or other resource, because a fault runs no destructors.
[[nodiscard]] std::optional<int> catch_memory_fault(const std::function<void()>& read);

/// Makes this thread's catch_memory_fault() return `signal`. Returns only if there is no such call.
/// REQUIRES: the caller is a handler of `signal` that was installed with SA_NODEFER.
void recover_from_memory_fault(int signal);

}  // namespace hogwild::sgd
