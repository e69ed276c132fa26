#include "daemon/commands/local/parent_signals.hpp"

#include "daemon/os/process.hpp"

namespace hogwild::daemon {

void ParentSignals::block() {
  ::sigemptyset(&signals_);
  for (const int signal : {SIGCHLD, SIGTERM}) ::sigaddset(&signals_, signal);
  for (const int signal : {SIGINT, SIGHUP}) {
    // Linux queues a blocked signal even if it is ignored, which would defeat nohup.
    if (!is_signal_ignored(signal)) ::sigaddset(&signals_, signal);
  }
  ::sigprocmask(SIG_BLOCK, &signals_, &previous_mask_);
}

int ParentSignals::wait(std::chrono::milliseconds timeout) {
  constexpr std::chrono::seconds kSecond(1);
  const timespec time{timeout / kSecond, std::chrono::nanoseconds(timeout % kSecond).count()};
  const int signal = ::sigtimedwait(&signals_, nullptr, &time);
  if (signal <= 0) return 0;

  if (signal != SIGCHLD && termination_ == 0) termination_ = signal;
  if (signal == SIGINT && interrupts_.record() == InterruptKind::kSecond) should_abort_ = true;
  return signal;
}

}  // namespace hogwild::daemon
