#pragma once

#include <sys/types.h>
#include <unistd.h>

#include <atomic>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "sgd/base/error.hpp"
#include "sgd/base/text_buffer.hpp"

namespace hogwild::sgd {

/// A Python program that runs in a child process, and answers requests about one input.
///
/// The child's standard output is a Unix socket, over which it receives a new socket for each
/// request. This lets requests run concurrently, and a request can be cancelled by closing its
/// socket. A response is a sequence of frames. Each frame has a 64-bit FrameType and a 64-bit
/// length, followed by the payload.
///
/// The child never outlives this program, even if the child is stuck and the program is killed.
/// Thread safety: after start(), request() may be called concurrently.
class PythonProcess : public std::enable_shared_from_this<PythonProcess> {
  /// Owns a file descriptor.
  struct Descriptor {
    int number = -1;

    Descriptor() = default;
    Descriptor(Descriptor&& other) noexcept : number(std::exchange(other.number, -1)) {}
    ~Descriptor() {
      if (number >= 0) ::close(number);
    }
  };

 public:
  /// The frames that answer one request.
  class Response {
   public:
    /// Creates the response to a request that could not be sent.
    explicit Response(DataError error) : status_(std::unexpected(std::move(error))) {}

    /// Returns the next frame of data, or nullopt at the end or after an error.
    [[nodiscard]] std::optional<TextBuffer> next();
    /// Returns the error reported by the child, if any. A truncated response is also an error.
    [[nodiscard]] const Result<void>& status() const { return status_; }

   private:
    friend PythonProcess;
    /// The type of a frame. The last frame of a response is either kEnd or an error. An error's
    /// payload is a file name, a zero byte and the reason.
    enum class FrameType : std::uint64_t { kData, kEnd, kInvalid, kUnreadable, kInaccessible };

    explicit Response(const PythonProcess& process) : process_(process.shared_from_this()) {}

    /// Returns the error that the child has sent as the last frame.
    [[nodiscard]] DataError parse_error_frame(FrameType type, std::string_view payload) const;

    std::shared_ptr<const PythonProcess> process_;
    Descriptor socket_;
    bool is_at_end_ = false;
    Result<void> status_;
  };

  /// Creates the object without starting the child process. `input` is the file name to use in
  /// error messages.
  explicit PythonProcess(std::string input) : input_(std::move(input)) {}
  ~PythonProcess();

  /// Runs `program`, which is Python source code, using the `python3` on the PATH. Returns 0 on
  /// success, and an errno value on failure.
  [[nodiscard]] int start(std::string_view program);
  /// Sends `message` to the child. Any failure is reported through the returned Response.
  /// REQUIRES: a std::shared_ptr owns this process.
  [[nodiscard]] Response request(std::string_view message) const;
  /// Returns true if a request has detected that the child has exited.
  [[nodiscard]] bool has_ended() const { return has_ended_; }

 private:
  /// Creates a pair of connected Unix sockets. Returns false, and sets errno, on failure.
  [[nodiscard]] static bool connect(Descriptor& parent_end, Descriptor& child_end);
  /// Terminates the child after the connection to it was lost, and returns an error that explains
  /// why the child stopped.
  [[nodiscard]] std::unexpected<DataError> ended_early_error() const;

  std::string input_;
  std::optional<pid_t> pid_;
  mutable std::atomic<bool> has_ended_ = false;
  Descriptor control_;   ///< The socket used to send each request's own socket to the child.
  Descriptor messages_;  ///< An anonymous file that captures the child's standard error.
  /// A pipe that carries no data. When it is closed, the kernel kills the child.
  Descriptor lifeline_;
};

}  // namespace hogwild::sgd
