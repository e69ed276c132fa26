#pragma once

#include <sys/eventfd.h>

#include <boost/asio/io_context.hpp>
#include <boost/asio/posix/stream_descriptor.hpp>
#include <cerrno>
#include <functional>
#include <system_error>
#include <utility>

namespace hogwild::daemon {

/// Lets any thread wake the network thread without taking a lock. Wraps an eventfd.
class WakeSignal {
 public:
  /// Creates the eventfd. Throws std::system_error on failure.
  explicit WakeSignal(boost::asio::io_context& context)
      : descriptor_(context), handle_(::eventfd(0, EFD_NONBLOCK | EFD_CLOEXEC)) {
    if (handle_ < 0) throw std::system_error(errno, std::generic_category(), "eventfd");
    descriptor_.assign(handle_);
  }

  /// Starts calling `on_wake` on the network thread after raise(). Wake-ups may be coalesced.
  void start(std::function<void()> on_wake) {
    auto on_ready = [this, on_wake = std::move(on_wake)](boost::system::error_code error) mutable {
      if (error) return;
      eventfd_t count = 0;
      ::eventfd_read(handle_, &count);
      on_wake();
      start(std::move(on_wake));
    };
    descriptor_.async_wait(boost::asio::posix::stream_descriptor::wait_read, std::move(on_ready));
  }
  /// Wakes the network thread, with one non-blocking system call. Any thread may call it.
  void raise() { ::eventfd_write(handle_, 1); }
  /// Closes the eventfd, which stops the calls to `on_wake`. Call it on the network thread.
  void close() { descriptor_.close(); }

 private:
  boost::asio::posix::stream_descriptor descriptor_;
  const int handle_;
};

}  // namespace hogwild::daemon
