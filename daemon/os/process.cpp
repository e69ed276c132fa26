#include "daemon/os/process.hpp"

#include <fcntl.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include <boost/asio/steady_timer.hpp>
#include <cerrno>
#include <csignal>
#include <cstddef>
#include <cstdio>

#include "daemon/os/exit_code.hpp"
#include "http/util/format.hpp"
#include "http/util/strings.hpp"

namespace hogwild::daemon {

void exit_with_parent() { ::prctl(PR_SET_PDEATHSIG, SIGTERM); }

pid_t start_child(const std::function<int()>& work) {
  const pid_t parent = ::getpid();
  std::fflush(nullptr);  // Otherwise both processes would write the buffered output.
  const pid_t pid = ::fork();
  if (pid != 0) return pid;

  // This is the child. It asks for SIGKILL, which also ends a process that is stopped or stuck.
  // The parent may have exited before the request took effect.
  ::prctl(PR_SET_PDEATHSIG, SIGKILL);
  if (::getppid() != parent) ::_exit(kTerminated);
  ::setpgid(0, 0);  // Ctrl-C should reach only the parent, which stops its children.

  // An exception must not unwind the frames that the child has inherited from its parent.
  const int exit_code = [&]() noexcept { return work(); }();
  std::fflush(nullptr);
  ::_exit(exit_code);
}

void set_sighup_blocked(bool is_blocked) {
  sigset_t sighup;
  ::sigemptyset(&sighup);
  ::sigaddset(&sighup, SIGHUP);
  ::pthread_sigmask(is_blocked ? SIG_BLOCK : SIG_UNBLOCK, &sighup, nullptr);
}

bool is_signal_ignored(int signal) {
  struct sigaction action{};
  ::sigaction(signal, nullptr, &action);
  return action.sa_handler == SIG_IGN;
}

void add_daemon_signals(boost::asio::signal_set& signals) {
  signals.add(SIGTERM);
  signals.add(SIGHUP);
  if (!is_signal_ignored(SIGINT)) signals.add(SIGINT);
}

Terminal::Terminal() {
  if (is_signal_ignored(SIGHUP)) return;

  descriptor_ = ::open("/dev/tty", O_RDONLY | O_NOCTTY | O_CLOEXEC);
  if (descriptor_ < 0) descriptor_ = STDERR_FILENO;
}

bool Terminal::has_hung_up() const { return ::isatty(descriptor_) == 0 && errno == EIO; }

void protect_secrets() { static_cast<void>(::prctl(PR_SET_DUMPABLE, 0, 0, 0, 0)); }

std::string host_name() {
  char name[256] = {};
  return ::gethostname(name, sizeof name - 1) == 0 ? name : "";
}

void notify_systemd(std::string_view lines) {
  const std::string_view name = http::get_env("NOTIFY_SOCKET");
  if (!name.starts_with('/') && !name.starts_with('@')) return;

  sockaddr_un address{.sun_family = AF_UNIX, .sun_path = {}};
  if (name.size() >= sizeof address.sun_path) return;
  name.copy(address.sun_path, name.size());
  if (name.starts_with('@')) address.sun_path[0] = '\0';  // An abstract socket address.

  const int socket = ::socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0);
  const auto length = static_cast<socklen_t>(offsetof(sockaddr_un, sun_path) + name.size());
  static_cast<void>(::sendto(socket, lines.data(), lines.size(), MSG_NOSIGNAL | MSG_DONTWAIT,
                             reinterpret_cast<const sockaddr*>(&address), length));
  ::close(socket);
}

std::optional<std::chrono::microseconds> watchdog_interval() {
  const auto limit =
      http::parse_integer<std::int64_t>(http::get_env("WATCHDOG_USEC"), 1, INT64_MAX);
  const std::string_view watched = http::get_env("WATCHDOG_PID");
  if (!limit || (!watched.empty() && watched != std::to_string(::getpid()))) return std::nullopt;
  return std::chrono::microseconds(*limit / 2);
}

void feed_watchdog(boost::asio::io_context& loop) {
  const auto interval = watchdog_interval();
  if (!interval) return;
  notify_systemd("WATCHDOG=1");
  const auto timer = std::make_shared<boost::asio::steady_timer>(loop, *interval);
  timer->async_wait([&loop, timer](const boost::system::error_code&) { feed_watchdog(loop); });
}

}  // namespace hogwild::daemon
