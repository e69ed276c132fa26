#include "sgd/base/memory_fault.hpp"

#include <csetjmp>

namespace hogwild::sgd {
namespace {

/// The place at which a thread continues after a fault, for as long as this object exists.
struct RecoveryPoint {
  RecoveryPoint() { innermost = this; }
  ~RecoveryPoint() { innermost = outer; }

  static inline thread_local RecoveryPoint* innermost = nullptr;
  RecoveryPoint* const outer = innermost;
  sigjmp_buf registers;
  volatile int signal = 0;
};

}  // namespace

std::optional<int> catch_memory_fault(const std::function<void()>& read) {
  RecoveryPoint point;
  // Saving the signal mask would take a system call. With SA_NODEFER, the mask does not change.
  if (sigsetjmp(point.registers, /*savemask=*/0) != 0) return int{point.signal};
  read();
  return std::nullopt;
}

void recover_from_memory_fault(int signal) {
  if (RecoveryPoint::innermost == nullptr) return;
  RecoveryPoint::innermost->signal = signal;
  siglongjmp(RecoveryPoint::innermost->registers, 1);
}

}  // namespace hogwild::sgd
