#pragma once

#include <poll.h>
#include <sys/socket.h>
#include <unistd.h>

#include <array>
#include <boost/asio/ip/tcp.hpp>
#include <cstdint>
#include <functional>
#include <mutex>
#include <stdexcept>
#include <string>
#include <string_view>
#include <thread>
#include <utility>
#include <variant>
#include <vector>

namespace hogwild::http {

/// A blocking TCP socket that sends exactly the bytes that a test gives it. An operation throws if
/// it makes no progress for 20 s.
class RawSocket {
 public:
  /// Connects to `host`. A positive `receive_bytes` sets the size of the kernel's receive buffer.
  static RawSocket connect(std::uint16_t port, const std::string& host = "127.0.0.1",
                           int receive_bytes = 0) {
    const boost::asio::ip::tcp::endpoint to(boost::asio::ip::make_address(host), port);
    RawSocket raw(::socket(to.protocol().family(), SOCK_STREAM | SOCK_CLOEXEC, 0));
    if (receive_bytes > 0) raw.set(SO_RCVBUF, receive_bytes);
    if (::connect(raw.descriptor_, to.data(), static_cast<socklen_t>(to.size())) != 0) {
      throw std::runtime_error("cannot connect");
    }
    return raw;
  }
  /// Reserves `port` on 127.0.0.1, which then refuses connections. If `port` is 0, picks a free
  /// port and stores it in `port`.
  static RawSocket bind(std::uint16_t& port) {
    boost::asio::ip::tcp::endpoint at(boost::asio::ip::address_v4::loopback(), port);
    auto size = static_cast<socklen_t>(at.size());
    RawSocket raw(::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0));
    raw.set(SO_REUSEADDR, 1);
    raw.set(SO_RCVBUF, 64 * 1024);  // Keeps a client from sending far ahead of the reads.
    if (::bind(raw.descriptor_, at.data(), size) != 0) throw std::runtime_error("cannot bind");
    ::getsockname(raw.descriptor_, at.data(), &size);
    port = at.port();
    return raw;
  }
  /// Binds to `port` like bind(), and listens.
  static RawSocket listen(std::uint16_t& port, int backlog) {
    RawSocket raw = bind(port);
    if (::listen(raw.descriptor_, backlog) != 0) throw std::runtime_error("cannot listen");
    return raw;
  }
  explicit RawSocket(int descriptor) : descriptor_(descriptor) {
    for (const int option : {SO_RCVTIMEO, SO_SNDTIMEO}) set(option, timeval{20, 0});
  }
  RawSocket(RawSocket&& other) noexcept
      : descriptor_(std::exchange(other.descriptor_, -1)), unread_(std::move(other.unread_)) {}
  ~RawSocket() { ::close(descriptor_); }

  [[nodiscard]] int descriptor() const { return descriptor_; }
  /// Waits for a connection. The result has a negative descriptor if the listener was shut down.
  RawSocket accept() {
    const auto accepted =
        TEMP_FAILURE_RETRY(::accept4(descriptor_, nullptr, nullptr, SOCK_CLOEXEC));
    return RawSocket(static_cast<int>(accepted));
  }
  /// Sends `bytes`. If the peer has closed the connection, the rest is dropped silently.
  void send(std::string_view bytes) {
    while (!bytes.empty()) {
      const auto count = check_count(
          TEMP_FAILURE_RETRY(::send(descriptor_, bytes.data(), bytes.size(), MSG_NOSIGNAL)));
      bytes.remove_prefix(count > 0 ? count : bytes.size());
    }
  }
  void shutdown_write() { ::shutdown(descriptor_, SHUT_WR); }
  /// Closes the connection with a TCP reset.
  void reset() {
    set(SO_LINGER, linger{1, 0});
    ::close(std::exchange(descriptor_, -1));
  }

  // The next four functions throw if the peer closes the connection too early.
  std::string read(std::size_t count) {
    while (unread_.size() < count) receive_more();
    std::string text = unread_.substr(0, count);
    unread_.erase(0, count);
    return text;
  }
  std::string read_through(std::string_view delimiter) {
    while (!unread_.contains(delimiter)) receive_more();
    return read(unread_.find(delimiter) + delimiter.size());
  }
  std::string read_head() { return read_through("\r\n\r\n"); }
  /// Reads one HTTP message: the header, and a body of Content-Length bytes.
  std::string read_message() {
    const std::string head = read_head();
    const auto field = head.find("\r\nContent-Length: ");
    return field == std::string::npos ? head : head + read(std::stoul(head.substr(field + 18)));
  }

  /// Reads until the peer closes or resets the connection.
  std::string read_rest() {
    while (receive()) {
    }
    return std::exchange(unread_, {});
  }
  /// Relays bytes between this socket and `other` until either closes, like a proxy tunnel.
  void relay(RawSocket& other) {
    for (bool is_open = true; is_open;) {
      std::array sides{pollfd{descriptor_, POLLIN, 0}, pollfd{other.descriptor_, POLLIN, 0}};
      is_open = ::poll(sides.data(), sides.size(), 20'000) > 0 &&
                (sides[0].revents == 0 || receive()) && (sides[1].revents == 0 || other.receive());
      other.send(std::exchange(unread_, {}));
      send(std::exchange(other.unread_, {}));
    }
  }

 private:
  void set(int option, const auto& value) {
    ::setsockopt(descriptor_, SOL_SOCKET, option, &value, sizeof value);
  }
  static std::size_t check_count(ssize_t count) {
    if (count < 0 && errno == EAGAIN) throw std::runtime_error("no progress for 20 s");
    return count < 0 ? 0 : static_cast<std::size_t>(count);
  }
  bool receive() {
    std::array<char, 65536> buffer;
    const auto count =
        check_count(TEMP_FAILURE_RETRY(::recv(descriptor_, buffer.data(), buffer.size(), 0)));
    unread_.append(buffer.data(), count);
    return count > 0;
  }
  void receive_more() {
    if (!receive()) throw std::runtime_error("closed too early");
  }

  int descriptor_;
  std::string unread_;
};

/// A scripted TCP server. It serves its n-th connection with the n-th script, and all later
/// connections with the last script.
class RawServer {
 public:
  /// The behavior for one connection: either a function, or the response to send after reading one
  /// request. In the second case, requests() records the request.
  using Script = std::variant<std::string, std::function<void(RawSocket&)>>;
  /// Reads until the client closes, and sends nothing. Use it as a Script.
  static void never_respond(RawSocket& client) { client.read_rest(); }

  explicit RawServer(std::vector<Script> scripts, std::uint16_t port = 0)
      : port_(port), thread_([this, scripts] { serve(scripts); }) {}
  /// Stops accepting, and waits for the running script to finish.
  ~RawServer() { ::shutdown(listener_.descriptor(), SHUT_RDWR); }

  [[nodiscard]] std::uint16_t port() const { return port_; }
  [[nodiscard]] std::string url() const { return "http://127.0.0.1:" + std::to_string(port_); }
  [[nodiscard]] std::vector<std::string> requests() {
    const std::scoped_lock lock(mutex_);
    return requests_;
  }

 private:
  void serve(const std::vector<Script>& scripts) {
    for (std::size_t n = 0;; ++n) {
      RawSocket client = listener_.accept();
      if (client.descriptor() < 0) return;
      const Script& script = scripts[std::min(n, scripts.size() - 1)];
      try {
        if (const auto* const response = std::get_if<std::string>(&script)) {
          const std::string request = client.read_message();
          const std::scoped_lock lock(mutex_);
          requests_.push_back(request);
          client.send(*response);
        } else {
          std::get<1>(script)(client);
        }
      } catch (const std::runtime_error&) {
        // The client may disconnect; the test checks its result.
      }
    }
  }

  std::uint16_t port_;
  RawSocket listener_ = RawSocket::listen(port_, 16);
  std::mutex mutex_;
  std::vector<std::string> requests_;
  std::jthread thread_;  // Declared last, because it uses all other members.
};

/// A local port that refuses connections, and that the kernel gives to no other program.
struct ClosedPort {
  std::uint16_t port = 0;
  RawSocket reservation = RawSocket::bind(port);
};

/// Returns the body of an HTTP message, which follows the first empty line.
inline std::string extract_body(const std::string& message) {
  return message.substr(message.find("\r\n\r\n") + 4);
}

}  // namespace hogwild::http
