#pragma once

#include <boost/asio/io_context.hpp>
#include <boost/asio/signal_set.hpp>
#include <functional>

namespace hogwild::daemon {

/// Turns signals into requests to reload or to end. A second SIGINT ends the process at once.
/// Threads: network thread only.
class Signals {
 public:
  /// SIGHUP calls `on_reload`, unless the terminal is gone. Other signals call `on_end`.
  Signals(boost::asio::io_context& context, std::function<void()> on_reload,
          std::function<void(int)> on_end);

  void wait();
  void cancel() { set_.cancel(); }

 private:
  int terminal_;  ///< found before set_ replaces the handler of SIGHUP
  boost::asio::signal_set set_;
  std::function<void()> on_reload_;
  std::function<void(int)> on_end_;
  bool is_interrupted_ = false;
};

}  // namespace hogwild::daemon
