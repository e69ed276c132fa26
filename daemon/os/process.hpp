#pragma once

// daemon/os/ wraps the Linux facilities that the program needs. The headers are independent of each
// other, and know nothing of the cluster protocol:
//
//   process.hpp              child processes, signals, the host name, and systemd notifications
//   interrupt_tracker.hpp    detection of a second Ctrl-C
//   exit_code.hpp            the program's exit codes
//   cpu_limits.hpp           the CPUs available under affinity and cgroup limits; thread pinning
//   memory_limits.hpp        the available memory; the out-of-memory watchdog
//   cgroups.hpp              the cgroup directories from which both limits are read
//   output_file.hpp          atomic file replacement, used for models, reports and checkpoints
//   thread_limits.hpp        how many threads fit into the memory and the limits of the host
//   messages.hpp             printing that ignores write errors; formatting of file errors
//   coroutine.hpp            a sequence of steps that the event loop polls
//   task.hpp                 a function that one thread hands to another
//   wake_signal.hpp          an eventfd with which other threads wake the network thread
//   clocks.hpp, version.hpp  the wall clock; the versions of the program and its protocol
//
// Functions that read /proc and /sys take a `root` directory, so that tests can supply fake files.

#include <sys/types.h>

#include <boost/asio/io_context.hpp>
#include <boost/asio/signal_set.hpp>
#include <chrono>
#include <functional>
#include <optional>
#include <string>
#include <string_view>

namespace hogwild::daemon {

/// Forks a child that runs `work` and exits with its result. The child gets its own process group,
/// and is killed when this process exits. Returns the child's pid, or -1 if fork() fails.
/// REQUIRES: this process is single-threaded, and `work` does not throw.
[[nodiscard]] pid_t start_child(const std::function<int()>& work);

/// Asks the kernel to send SIGTERM to this process when its parent exits or is killed.
void exit_with_parent();

/// Blocks or unblocks SIGHUP in this thread and in the threads that it starts later. A blocked
/// signal stays pending, so a process can postpone it until it has installed a handler.
void set_sighup_blocked(bool is_blocked);

/// Returns true if this process ignores `signal`. nohup ignores SIGHUP, and a script starts its
/// background commands with SIGINT ignored.
[[nodiscard]] bool is_signal_ignored(int signal);

/// Adds SIGTERM and SIGHUP to `signals`, and SIGINT unless this process ignores it.
void add_daemon_signals(boost::asio::signal_set& signals);

/// The terminal that started this process. Its state shows whether a SIGHUP is a real hangup or a
/// request to reload.
class Terminal {
 public:
  /// Finds the terminal. REQUIRES: no handler for reloads has been installed for SIGHUP yet.
  Terminal();
  /// Returns true if the terminal is gone. Always false if SIGHUP was ignored (nohup), because the
  /// process should then outlive the terminal.
  [[nodiscard]] bool has_hung_up() const;

 private:
  int descriptor_ = -1;  ///< Stays open for the life of the process.
};

/// Disables core dumps, and ptrace by other processes of this user, for a process with secrets.
void protect_secrets();

/// Returns this machine's host name, or "" on failure.
[[nodiscard]] std::string host_name();

/// Sends status lines such as `READY=1` to systemd, as sd_notify(3) does. Does nothing if
/// NOTIFY_SOCKET is not set. Never blocks, and ignores errors.
void notify_systemd(std::string_view lines);

/// Returns how often to send `WATCHDOG=1` to systemd: half of WATCHDOG_USEC. Returns nullopt if the
/// watchdog is not enabled for this process.
[[nodiscard]] std::optional<std::chrono::microseconds> watchdog_interval();

/// Sends `WATCHDOG=1` regularly from `loop`, so that systemd restarts a process whose loop hangs.
void feed_watchdog(boost::asio::io_context& loop);

}  // namespace hogwild::daemon
