#pragma once

#include <chrono>
#include <optional>
#include <string>
#include <string_view>

namespace hogwild::daemon {

/// Notifies systemd that this process is ready, works, is alive and stops. Does nothing if systemd
/// did not start the process. Source: sd_notify(3): datagrams of `KEY=VALUE` lines to the socket in
/// NOTIFY_SOCKET. Threads: one at a time.
class ServiceManager {
 public:
  /// Reads NOTIFY_SOCKET, WATCHDOG_USEC and WATCHDOG_PID, and takes them out of the environment, so
  /// that no child speaks for this process. REQUIRES: no other thread reads the environment.
  static ServiceManager from_environment();

  /// `socket`: a path, or an abstract name with @ in front. Empty: no service manager.
  ServiceManager(std::string socket, std::optional<std::chrono::microseconds> watchdog)
      : socket_(std::move(socket)), watchdog_(watchdog) {}

  /// Sends lines such as `READY=1\nSTATUS=...`. If a message is lost, the time limits of systemd
  /// apply.
  void tell(std::string_view lines) const;

  [[nodiscard]] bool is_there() const { return !socket_.empty(); }

  /// The interval for WATCHDOG=1: half of the manager's limit. Nothing if there is no limit.
  [[nodiscard]] std::optional<std::chrono::microseconds> watchdog_interval() const;

 private:
  std::string socket_;
  std::optional<std::chrono::microseconds> watchdog_;
};

}  // namespace hogwild::daemon
