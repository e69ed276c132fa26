#pragma once

#include <sys/mman.h>
#include <sys/wait.h>

#include <array>
#include <atomic>
#include <chrono>
#include <csignal>
#include <cstdint>
#include <memory>
#include <new>
#include <optional>
#include <string>

#include "sgd/cluster/member/local_member.hpp"

namespace hogwild::daemon {

/// The silence after which a node that was suspended, as by SIGSTOP, counts as hung.
inline constexpr std::chrono::seconds kMaxSuspendedSilence{2};
/// The silence after which any other node counts as hung. It allows for a slow disk or a busy host.
inline constexpr std::chrono::seconds kMaxNodeSilence{30};

/// Creates a value that this process shares with the children that it forks afterwards.
template <typename T>
std::shared_ptr<T> share_with_children() {
  void* memory =
      ::mmap(nullptr, sizeof(T), PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
  if (memory == MAP_FAILED) throw std::bad_alloc();
  return {new (memory) T(), [](T* value) { ::munmap(value, sizeof(T)); }};
}

/// Measures how long the event loop of a node has been silent. It lives in shared memory: the
/// parent advances it, and the node resets it. Unlike a timestamp, it excludes any time for which
/// the parent was frozen too, as in a paused container.
class SilenceTimer {
 public:
  void advance(std::chrono::milliseconds time) { elapsed_ms_ += time.count(); }
  void reset() { elapsed_ms_ = 0; }
  [[nodiscard]] std::chrono::milliseconds elapsed() const {
    return std::chrono::milliseconds(elapsed_ms_.load());
  }

 private:
  std::atomic<std::chrono::milliseconds::rep> elapsed_ms_ = 0;
};

/// Status information that a node reports to its parent process.
struct NodeFacts {
  std::array<char, 64> id;  ///< The member id, as text that ends with a zero byte.
  std::atomic<std::uint16_t> http_port;
  std::atomic<std::uint16_t> gossip_port;  ///< Set last, when the node has started.
  std::atomic<sgd::Phase> phase;           ///< The latest phase that the node has ever reached.
  std::atomic<bool> has_result;            ///< Set when the node exits.
  std::atomic<bool> has_exited;            ///< Set by the parent.
  SilenceTimer silence;
  std::atomic<unsigned> reachable;    ///< The members that the node can reach, including itself.
  std::atomic<unsigned> unreachable;  ///< The members that it cannot reach over UDP.

  /// Returns true if the node has delivered a result, or is still working on it.
  [[nodiscard]] bool can_deliver() const {
    return has_result || (!has_exited && silence.elapsed() < kMaxSuspendedSilence);
  }
};

/// The child process that runs one node.
struct NodeProcess {
  std::string name;
  pid_t pid = 0;
  std::optional<int> exit_code;  ///< As in a shell: 128 + N if killed by signal N.
  bool is_suspended = false;     ///< True between a stop signal, such as SIGSTOP, and SIGCONT.
  bool was_killed_as_hung = false;
  std::shared_ptr<NodeFacts> facts = share_with_children<NodeFacts>();

  [[nodiscard]] bool is_running() const { return pid > 0 && !exit_code; }
  [[nodiscard]] bool is_awake() const { return is_running() && !is_suspended; }

  [[nodiscard]] bool is_hung() const {
    const std::chrono::seconds limit = is_suspended ? kMaxSuspendedSilence : kMaxNodeSilence;
    return is_running() && facts->silence.elapsed() >= limit;
  }

  /// Fetches the state of the process from the kernel. Returns true if it has just exited.
  bool update_state() {
    if (!is_running()) return false;
    int status = 0;
    if (::waitpid(pid, &status, WNOHANG | WUNTRACED | WCONTINUED) <= 0) return false;

    is_suspended = WIFSTOPPED(status);
    if (WIFCONTINUED(status)) facts->silence.reset();
    if (is_suspended || WIFCONTINUED(status)) return false;

    exit_code = WIFSIGNALED(status) ? 128 + WTERMSIG(status) : WEXITSTATUS(status);
    facts->has_exited = true;
    return true;
  }

  /// Sends `signal` to the process, unless it has exited.
  void send(int signal) const {
    if (is_running()) ::kill(pid, signal);
  }

  /// Kills the process if it hangs.
  void kill_if_hung() {
    if (!is_hung()) return;
    was_killed_as_hung = true;
    send(SIGKILL);
  }
};

}  // namespace hogwild::daemon
