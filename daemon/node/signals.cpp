#include "daemon/node/signals.hpp"

#include <fcntl.h>
#include <unistd.h>

#include <cerrno>
#include <csignal>
#include <utility>

#include "daemon/host/exit_code.hpp"

namespace hogwild::daemon {
namespace {

/// The terminal that this node was started from. -1 if the node should survive it (nohup).
int find_terminal() {
  struct sigaction hang_up {};
  ::sigaction(SIGHUP, nullptr, &hang_up);
  if (hang_up.sa_handler == SIG_IGN) return -1;
  const int terminal = ::open("/dev/tty", O_RDONLY | O_NOCTTY | O_CLOEXEC);
  return terminal >= 0 ? terminal : STDERR_FILENO;
}

bool has_hung_up(int terminal) { return ::isatty(terminal) == 0 && errno == EIO; }

}  // namespace

Signals::Signals(boost::asio::io_context& context, std::function<void()> on_reload,
                 std::function<void(int)> on_end)
    : terminal_(find_terminal()),
      set_(context, SIGTERM, SIGINT, SIGHUP),
      on_reload_(std::move(on_reload)),
      on_end_(std::move(on_end)) {}

void Signals::wait() {
  set_.async_wait([this](const boost::system::error_code& error, int signal) {
    if (error) return;
    if (signal == SIGINT && std::exchange(is_interrupted_, true)) ::_exit(kInterrupted);
    if (signal == SIGHUP && !has_hung_up(terminal_)) {
      on_reload_();
    } else {
      on_end_(signal);
    }
    wait();
  });
}

}  // namespace hogwild::daemon
