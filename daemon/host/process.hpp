#pragma once

#include <sys/types.h>

#include <chrono>
#include <functional>
#include <optional>
#include <string>
#include <string_view>

/// This process among others: its children, its parent, its machine and systemd.
namespace hogwild::daemon {

/// Starts a process that does `work` and exits with what that returns. The kernel ends it when this
/// process ends, for whatever reason. Returns -1 if there cannot be one more.
/// REQUIRES: this process has one thread.
[[nodiscard]] pid_t start_child(const std::function<int()>& work);

/// Has the kernel send SIGTERM to this process when its parent ends, even if it is killed.
void exit_with_parent();

/// The name of this machine. Empty if it has none.
[[nodiscard]] std::string host_name();

/// Sends lines such as `READY=1` to the socket in NOTIFY_SOCKET, if there is one (sd_notify(3)). If
/// a message is lost, the time limits of systemd apply.
void notify_systemd(std::string_view lines);

/// The interval for `WATCHDOG=1`: half of systemd's limit. Nothing if this process has no limit.
[[nodiscard]] std::optional<std::chrono::microseconds> watchdog_interval();

}  // namespace hogwild::daemon
